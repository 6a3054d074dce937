//! The planner and the preflight checks.

mod actions;
mod admission;
mod costs;
mod difference;
mod drills;
mod extensions;
mod firewall;
mod host_answers;
mod host_checks;
mod ipv6;
mod locales;
mod major_upgrade;
mod memberships;
mod migration;
mod pooler;
mod preflight;
mod priority;
mod reboot;
mod removal;
mod replicas;
mod saved;
mod shapes;
mod sites;
mod slots;
mod storage;
mod unreported_restarts;
