//! The records that `--json` prints.
