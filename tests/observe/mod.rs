//! The inventories that the hosts store, and their comparison with the operator's file.

mod history;
mod inventories;
mod outdated;
