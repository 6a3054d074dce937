//! Restores and their recovery targets. Debian 13.

mod damaged_wal;
mod owners;
mod pooled;

use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{backups, recovery_target, restore_jobs, restores};

#[test]
fn restore_jobs() {
    Stage::copy("restore-jobs").play(parts![
        restore_jobs::on_a_replica,
        restore_jobs::canceled,
        restore_jobs::throttled,
        restore_jobs::tablespaces::run,
        restore_jobs::in_place::run
    ]);
}

#[test]
fn recovery_targets() {
    Stage::copy_with_backups("target").play(parts![
        recovery_target::invalid_database,
        recovery_target::failing_queries,
        recovery_target::long_archive,
        recovery_target::dropped_database
    ]);
}

#[test]
fn damaged_wal_and_pooled_clients() {
    Stage::copy_with_backups("damaged-wal").play(parts![damaged_wal::truncated_segment, pooled::idle_client]);
}

#[test]
fn database_with_a_past() {
    Stage::copy("past").play(parts![restores::with_a_past]);
}

#[test]
fn undo() {
    Stage::copy_with_backups("mistake").play(parts![backups::a_mistake, restores::interrupted, restores::two_restores]);
}

#[test]
fn killed_restores() {
    Stage::copy_with_backups("restores").play(parts![restores::killed_restores]);
}

#[test]
fn under_a_writer_and_into_a_new_cluster() {
    Stage::copy_with_backups("points").play(parts![
        backups::targets_under_a_writer,
        restores::waiting_commits,
        restores::another_cluster
    ]);
}

#[test]
fn lost_cluster() {
    Stage::copy_with_backups("lost").play(parts![restores::lost_cluster]);
}

#[test]
fn many_files() {
    Stage::copy("many-files").play(parts![restore_jobs::many_files::replica, restore_jobs::many_files::restore]);
}

#[test]
fn one_owner_of_a_repository() {
    owners::run();
}
