//! Failures under a production workload, replication slots, and replicas that rejoin. Debian 13.

use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{production, rejoin, slots, slow_promotion};

#[test]
fn production_sync() {
    Stage::copy("production").play(&[("scenario", |stage| production::scenario(stage, "sync"))]);
}

#[test]
fn production_quorum() {
    Stage::copy("quorum").play(&[("scenario", |stage| production::scenario(stage, "quorum-strict"))]);
}

#[test]
fn production_strict() {
    Stage::copy("strict").play(&[("scenario", |stage| production::scenario(stage, "sync-strict"))]);
}

#[test]
fn slow_promotions() {
    Stage::copy("slow").play(parts![slow_promotion::switchover, slow_promotion::failover]);
}

#[test]
fn lagging_standbys() {
    Stage::copy("failovers").play(parts![
        production::failover_with_lag,
        rejoin::former_leader,
        production::host_settings,
        production::status_with_lag
    ]);
}

#[test]
fn rejoining_replicas() {
    Stage::copy("rejoin").play(parts![
        rejoin::broken_copy,
        rejoin::absent_replica,
        rejoin::almost_full_disk,
        rejoin::failed_rewind,
        rejoin::beyond_the_limit
    ]);
}

#[test]
fn replication_slots() {
    Stage::copy("slots").play(parts![
        slots::logical_wal_and_manual_slots,
        slots::permanent_slots,
        slots::undeclared_slots,
        slots::paused_clients
    ]);
}
