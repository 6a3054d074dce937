//! What the logs of the daemons report.
