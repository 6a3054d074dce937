//! The inventories that the hosts store, and their comparison with the operator's file.

mod assumed;
mod history;
mod inventories;
mod outdated;
