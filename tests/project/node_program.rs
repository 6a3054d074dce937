//! The slow tests of the node program. `python3 -m unittest` does not find them, because their names start with `long_`.

#[cfg(test)]
fn run(test: &str) {
    let mut python = std::process::Command::new("python3");
    let output = python.args(["-B", "-m", "unittest", test]).current_dir("node").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "waits for a delayed recovery: `make test-full SHARD=offline`"]
fn a_rehearsal_ends_although_the_archive_keeps_growing() {
    run("tests.test_restore.Restore.long_a_rehearsal_ends_although_the_archive_keeps_growing");
}

#[test]
#[ignore = "takes minutes: `make test-full SHARD=offline`"]
fn a_recovery_that_ends_at_damaged_wal_has_failed() {
    run("tests.long_damaged_wal");
}

#[test]
#[ignore = "takes a minute: `make test-full SHARD=offline`"]
fn the_copy_of_an_extraction_is_placed_and_deleted_safely() {
    run("tests.long_extract_copy");
}

#[test]
#[ignore = "takes minutes: `make test-full SHARD=offline`"]
fn extracted_tables_and_old_databases_can_be_loaded() {
    run("tests.long_extract_dump");
}

#[test]
#[ignore = "takes minutes: `make test-full SHARD=offline`"]
fn a_mistake_is_found_in_the_archive_and_left_out() {
    run("tests.long_find");
}

#[test]
#[ignore = "takes minutes: `make test-full SHARD=offline`"]
fn a_replica_keeps_its_files_after_a_restore() {
    run("tests.long_rewind");
}

#[test]
#[ignore = "takes a minute: `make test-full SHARD=offline`"]
fn a_restore_to_a_time_replays_no_later_statement() {
    run("tests.long_recovery_targets");
}
