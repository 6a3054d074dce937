//! The inventories that the hosts store, their comparison with the operator's file, and the wait for a healthy cluster.

mod assumed;
mod healthy;
mod history;
mod inventories;
mod outdated;
