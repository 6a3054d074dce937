//! The standbys' `restore_command` and the cleanup after a promotion, run on a data directory with a timeline history.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use quorate::component::Templates;
use serde_json::json;

/// Returns whether the script requests a segment from the archive. Timeline 1 ends within segment 1/05, and timeline 2 at the start of 1/08.
fn fetches(history: &str, segment: &str, server_runs: bool) -> bool {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    fs::create_dir(path("pg_wal")).unwrap();
    File::create(path("pg_wal/000000010000000100000001")).unwrap().set_len(16 << 20).unwrap();
    for (name, text) in [
        ("pg_wal/00000002.history", "1\t1/50000A0\treason\n"),
        ("pg_wal/00000003.history", history),
        ("pg_wal/00000004.history", ""),
        ("postgresql.conf", ""),
        ("quorate-wal-catching-up", ""),
        ("pgbackrest", "#!/bin/sh\n"),
    ] {
        fs::write(path(name), text).unwrap();
    }
    fs::set_permissions(path("pgbackrest"), fs::Permissions::from_mode(0o755)).unwrap();
    if server_runs {
        fs::write(path("postmaster.pid"), "").unwrap();
    }
    let context = json!({"data_dir": directory.path(), "socket_dir": directory.path(), "cluster": "lab"});
    let script = Templates::embedded().unwrap().render("patroni/fetch-wal", &context).unwrap();
    let mut command = Command::new("/bin/sh");
    command.args(["-c", &script, "fetch-wal", "archive-get", segment, "destination"]);
    command.env("PATH", format!("{}:/usr/bin:/bin", directory.path().display())).status().unwrap().success()
}

const HISTORY: &str = "1\t1/50000A0\treason\n\n2\t1/8000000\treason\n";

#[test]
fn a_restore_to_an_earlier_timeline_ends_that_timeline() {
    let history = "1\t1/50000A0\treason\n\n2\t1/20000A0\tafter LSN 1/2000028\n";
    assert!(fetches(history, "000000010000000100000001", true));
    assert!(!fetches(history, "000000010000000100000003", true));
}

#[test]
fn a_standby_gets_no_segment_from_after_the_end_of_its_timeline() {
    for (segment, is_in_history) in [
        ("0000000100000000000000FF", true),
        ("000000010000000100000004", true),
        ("000000010000000100000005", false),
        ("000000010000000200000000", false),
        ("000000020000000100000007", true),
        ("000000020000000100000008", false),
        ("000000030000000100000008", true),
    ] {
        assert_eq!(fetches(HISTORY, segment, true), is_in_history, "{segment}");
    }
}

#[test]
fn pg_rewind_gets_the_abandoned_segments() {
    assert!(fetches(HISTORY, "000000010000000100000005", false));
}

#[test]
fn only_the_reserved_timelines_of_an_unfinished_promotion_are_released() {
    let directory = tempfile::tempdir().unwrap();
    let history = |timeline: u32| directory.path().join(format!("pg_wal/{timeline:08X}.history"));
    fs::create_dir(directory.path().join("pg_wal")).unwrap();
    for (timeline, text) in [(2, ""), (3, "1\t0/50000A0\treason\n"), (4, ""), (5, "")] {
        fs::write(history(timeline), text).unwrap();
    }
    let context = json!({"data_dir": directory.path()});
    let script = Templates::embedded().unwrap().render("patroni/release-timelines", &context).unwrap();
    assert!(Command::new("/bin/sh").args(["-c", &script]).status().unwrap().success());
    assert_eq!([2, 3, 4, 5].map(|timeline| history(timeline).exists()), [true, true, false, false]);
}
