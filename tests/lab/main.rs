//! The lab suite: the real binary against real systemd hosts. Needs root; run by `make test` and `make test-full`.
//!
//! [`TESTS`] names every test with what it needs. Each has labs of its own, so that what one leaves behind can't help another. Up to
//! three labs run beside each other; those that measure gaps and times get the processors first (`cores`).
//! A test that is not about the install itself starts from a copy of a cluster that this very run has installed (`base`).

#![allow(
    clippy::expect_used,
    clippy::format_collect,
    clippy::panic,
    clippy::print_stderr,
    clippy::unwrap_used,
    reason = "a test ends by panicking, and says on standard error what takes long"
)]

mod base;
mod bundle;
mod change;
mod cores;
mod destroy;
mod dist;
mod faults;
mod fingerprint;
mod forecast;
mod harness;
mod host;
mod install;
mod packages;
mod pgdg;
mod records;
mod rhel;
mod rhel_outdated;
mod runner;
mod self_test;
mod smoke;
mod stalls;
mod status;
mod topology;
mod ubuntu;
mod variants;

use runner::How::{Alone, Beside, Timed};
use runner::Test;

/// A test under its own path.
macro_rules! test {
    ($how:ident $run:path) => {
        Test::new(stringify!($run), $how, $run)
    };
}

/// What `make test` runs: the timed ones one after another, and the others beside them, the long ones first so that the last ones end together.
/// Whoever changes a line waits for it, so of each kind it has what finds most in the least time; the rest is in [`FULL`].
const TESTS: &[Test] = &[
    // Most others wait for this cluster.
    test!(Timed base::current),
    test!(Timed change::encryption),
    test!(Timed change::the_table),
    test!(Timed status::a_colleague_without_secrets_sees_what_is_wrong),
    test!(Timed change::a_restart_of_the_leader_is_seen),
    test!(Timed change::sessions),
    test!(Timed change::drills::short),
    test!(Beside change::production),
    test!(Beside rhel::rhel9),
    test!(Beside topology::witness),
    test!(Beside topology::application),
    test!(Beside change::truth),
    test!(Beside change::backups),
    test!(Beside change::client_rules::run),
    test!(Beside change::applications::run),
    test!(Beside install::bare_hosts_become_a_verified_cluster_that_survives),
    test!(Beside host::a_lock_a_fence_and_a_change_that_undoes_itself),
    test!(Beside change::writer::silences_are_measured_between_acknowledged_writes),
    // It compares the outages of two clients with little margin.
    test!(Alone change::operations),
];

/// What `make test-full` runs besides.
const FULL: &[Test] = &[
    test!(Timed change::long_encryption),
    test!(Timed change::long_members),
    test!(Timed change::pools),
    test!(Timed change::drills::long),
    test!(Timed change::long_slots),
    test!(Timed change::long_slots_before_17),
    test!(Timed change::previous::gets_the_new_defaults),
    test!(Beside topology::long_dedicated),
    test!(Beside topology::long_extensions),
    test!(Beside topology::long_move_proxies),
    test!(Beside topology::long_separate_proxies),
    test!(Beside topology::long_reboot),
    test!(Beside topology::long_reboot_with_updates),
    test!(Beside topology::long_connection_and_logs),
    test!(Beside topology::long_two_subnets),
    test!(Beside topology::long_ipv6),
    test!(Beside topology::long_monitoring),
    test!(Beside topology::long_replace_host),
    test!(Beside topology::long_locales_and_roles),
    test!(Beside topology::long_storage),
    test!(Timed topology::long_vip_check),
    test!(Beside topology::long_application),
    test!(Beside topology::long_lab_hosts),
    test!(Beside change::long_replicas),
    test!(Beside change::long_failovers),
    test!(Beside change::long_rejoin),
    test!(Beside change::recovery_target::run),
    test!(Beside change::recovery_target::long),
    test!(Beside change::client_rules::long),
    test!(Beside change::applications::long),
    test!(Beside change::applications::long_host_names),
    test!(Beside change::long_truth),
    test!(Beside change::long_mistake),
    test!(Beside change::long_ports),
    test!(Beside rhel::long_rhel9),
    test!(Beside base::vacated_and_older),
    test!(Beside faults::what_is_wrong_with_archives_and_programs_activates_nothing),
    test!(Alone change::long_production_quorum),
    test!(Alone change::long_production_strict),
    test!(Alone change::long_table),
    test!(Beside faults::bare_hosts_are_left_as_they_were),
    test!(Beside faults::a_failed_build_and_refused_files_activate_nothing),
    test!(Beside faults::a_build_continues_when_quorate_is_killed),
    test!(Timed change::what_can_not_work),
    test!(Alone change::long_what_can_not_work),
    test!(Alone change::long_operations),
    test!(Alone change::long_odd_logins),
    test!(Alone change::long_nodes),
    test!(Alone change::long_broken_off),
    test!(Alone change::long_canaries),
    test!(Alone change::long_conversions),
    test!(Alone change::long_killed_conversions),
    test!(Alone change::long_cut_conversions),
    test!(Alone change::long_lost_leader),
    test!(Alone change::long_store),
    test!(Alone change::long_soak),
    test!(Alone change::long_releases_of_etcd),
    test!(Beside smoke::hosts_look_like_rhel_9),
    test!(Beside smoke::hosts_look_like_rhel_8),
    test!(Timed change::reloads_and_a_full_port),
    test!(Alone change::long_reloads),
    test!(Beside rhel::long_rhel8),
    test!(Alone change::long_vanished),
    test!(Beside destroy::a_cluster_is_gone_and_comes_again),
    test!(Beside bundle::debian_is_installed_with_everything_cut_off),
    test!(Beside bundle::rhel_is_installed_with_everything_cut_off),
    test!(Beside variants::five_nodes),
    test!(Beside variants::bookworm),
    test!(Beside variants::bullseye),
    test!(Beside variants::packages),
    test!(Beside variants::options),
    test!(Beside packages::a_mirror_and_packages_on_hosts_like_rhel),
    test!(Beside packages::the_project_s_archive_on_debian),
    test!(Beside change::long_faults),
    test!(Beside change::long_company),
    test!(Beside change::long_ufw),
    test!(Beside change::long_pinned_etcd),
    test!(Beside change::etcd_gateway::long),
    test!(Beside change::stalled_loop::long_restart),
    test!(Beside change::stalled_loop::long_failed_pause),
    test!(Beside change::stalled_loop::long_reload),
    test!(Beside change::stalled_loop::long_unreported_restarts),
    test!(Beside change::unmanaged_primary::long),
    test!(Beside change::unmanaged_primary::long_unresponsive),
    test!(Beside change::unmanaged_primary::long_unreachable),
    test!(Beside change::unmanaged_primary::long_timer),
    test!(Beside change::normalized::long),
    test!(Beside change::long_backlog),
    test!(Beside change::slow_promotion::long_switchover),
    test!(Beside change::slow_promotion::long_failover),
    test!(Beside change::long_unarchived_wal),
    test!(Beside change::long_backups),
    test!(Timed change::long_repositories),
    test!(Beside change::long_recovery_points),
    test!(Beside change::long_many_files),
    test!(Beside change::long_backups_like_rhel),
    test!(Beside change::long_killed_restores),
    test!(Beside change::long_restores),
    test!(Beside change::long_previous_backups),
    test!(Beside change::long_full_disk),
    test!(Alone change::long_upgrade_in_steps),
    test!(Beside change::guarded),
    test!(Beside change::long_guarded),
    test!(Beside change::long_held),
    test!(Beside change::long_nobody_comes_back),
    test!(Alone change::long_interrupted_and_disturbed),
    test!(Alone change::long_clients),
    test!(Alone change::long_drivers),
    test!(Alone change::long_older_haproxies),
    test!(Alone change::long_durability),
    test!(Beside change::updates::long),
    test!(Beside host::long_idle_connection),
    test!(Beside self_test::long),
    test!(Beside dist::deb),
    test!(Beside dist::rpm),
    test!(Beside dist::cargo_install),
    test!(Beside rhel_outdated::packages_on_outdated_hosts),
    test!(Beside forecast::with_apt_and_dnf),
    test!(Beside ubuntu::ubuntu_24_04),
    test!(Beside ubuntu::ubuntu_26_04),
    test!(Beside pgdg::debian_11_gets_the_key_and_the_archive_server),
    // Two labs of its own.
    test!(Alone smoke::two_labs_live_side_by_side_survive_reboots_and_leave_nothing),
];

fn main() -> std::process::ExitCode {
    if host::hold_the_lock() {
        return std::process::ExitCode::SUCCESS;
    }
    runner::run(TESTS, FULL)
}
