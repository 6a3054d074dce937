//! The mistakes of a team: a lost secrets file, an outdated inventory, a change that removes protection, forgotten data. Debian 13.

mod damage;
mod kept_data;
mod operations;
mod outdated;
mod plans;
mod secrets;
mod set_aside;
