//! The text output of `quorate plan` and `quorate status`.

mod plan;
mod status;
mod topologies;
