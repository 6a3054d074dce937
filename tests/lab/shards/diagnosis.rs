//! Mistakes by hand that `verify`, `status` and the operations must report with their cause. Debian 13.

mod backups;
mod client;
mod healthy;
mod logs;
mod resources;
mod runtime;
mod startup;
