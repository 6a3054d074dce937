//! The output of `quorate plan`, `quorate status` and `quorate drill run`.

mod drill;
mod explanation;
mod plan;
mod status;
mod topologies;
