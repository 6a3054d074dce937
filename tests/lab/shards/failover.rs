//! Failovers, switchovers, maintenance mode and drills. Debian 13.

use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{drills, lost_disks, operations, unmanaged_primary, vanished};

#[test]
fn drills() {
    Stage::copy("drills").play(parts![drills::basic, drills::under_load, drills::slow_promotion, drills::killed]);
}

#[test]
fn lost_disks() {
    Stage::copy("lost-disks").play(parts![
        lost_disks::during_a_switchover,
        lost_disks::right_after_a_switchover,
        lost_disks::while_both_replicas_are_down,
        lost_disks::canceled_commit
    ]);
}

#[test]
fn primary_without_patroni() {
    Stage::copy("unmanaged").play(parts![
        unmanaged_primary::without_patroni,
        unmanaged_primary::unreachable,
        unmanaged_primary::unresponsive
    ]);
}

#[test]
fn operator_commands() {
    Stage::copy("operations").play(parts![
        operations::looks,
        operations::switchovers,
        operations::adverts,
        operations::members,
        operations::given_up,
        operations::an_ill_replica
    ]);
}

#[test]
fn absent_hosts() {
    Stage::copy("away").play(parts![operations::packages, operations::a_host_away, operations::after_a_cut]);
}

#[test]
fn isolated_hosts() {
    Stage::copy("vanished").play(parts![
        vanished::replicas,
        vanished::former_holder,
        vanished::leader,
        vanished::no_standby,
        vanished::isolated_leader,
        vanished::standby
    ]);
}

#[test]
fn status_without_secrets() {
    crate::status::a_colleague_without_secrets_sees_what_is_wrong();
}
