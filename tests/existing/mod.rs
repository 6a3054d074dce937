//! Clusters that run without quorate: the readers, the inventory that describes them, and the findings of the comparison.

#![allow(clippy::unwrap_used, reason = "a fixture that cannot be read is a failure")]

mod fixture;
mod inventory;
mod losses;
mod obstacles;
mod script;
