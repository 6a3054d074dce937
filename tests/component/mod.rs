//! Rendered files, the cost of changes, and known bugs of releases.

mod backup_settings;
mod certificates;
mod durability;
mod hba_rules;
mod host_files;
mod ipv6;
mod monitoring;
mod redeploy;
mod render;
mod roles;
mod routes;
mod rules;
mod seed;
mod seed_commands;
mod systemd;
mod timeline_scripts;
mod values;
mod versions;
