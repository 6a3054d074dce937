//! The archive backlog, dropped WAL, the space for a restore and scheduled rehearsals.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::component::pgbackrest::restore_space;
use quorate::health::{ClusterState, Database, Finding, Level, Status};
use quorate::report::{Style, nagios, prometheus};
use serde_json::json;

use super::findings::{ASYNC, LEADER, Lab, SYNC};

/// Converts `kind|field|field` lines to the output of `backup.sql`. The size of a segment is written as `SEGMENT`.
fn rows(text: &str) -> String {
    let row = |row: &str| json!(row.split('|').collect::<Vec<_>>()).to_string();
    text.replace("SEGMENT", "16777216").lines().map(row).collect::<Vec<_>>().join("\n")
}

/// Returns the status of a cluster that has a recent backup, with more `keys` in its `backup` section.
fn status(keys: &str, answers: &[(&str, &str)]) -> Status {
    let mut lab = Lab::healthy().set_on_all("/postgresql", &json!(null)).set_on_all("/sql", &json!(null));
    lab.cluster.backup = crate::common::with_backup(&format!("repository: /mnt/backup, {keys}")).backup;
    for (node, text) in answers {
        let in_recovery = *node != LEADER;
        lab = lab.set(
            node,
            "/backups",
            json!({"ok": super::client::commits_row(&json!({})) + &rows(&format!("server|{in_recovery}\nbackup|full|60|\n{text}"))}),
        );
    }
    quorate::verify::status(&lab.cluster, &lab.probes())
}

#[track_caller]
fn finding(status: &Status) -> (&'static str, Level, &str) {
    let [finding] = &status.findings[..] else { panic!("{:?}", status.findings) };
    (finding.id, finding.level, finding.text.english())
}

#[test]
fn the_backlog_is_on_the_screen_in_json_and_in_the_metrics() {
    let status = status("", &[(LEADER, "waiting|100|50|SEGMENT|120|20\nwal_free|1000"), (SYNC, "waiting|3|9|SEGMENT")]);
    assert_eq!(status.findings, [], "a burst of writes is no fault");
    assert_eq!(
        json!(status)["archive"],
        json!({"failing": false, "segments": 100, "bytes": 1600 << 20, "oldest_seconds": 50,
            "growth_bytes_per_minute": 800 << 20, "disk_full_seconds": null, "former_leader_segments": 3})
    );
    let screen = quorate::report::status(&status, Style { width: Some(300), ..Style::default() });
    let line = "archive  100 WAL segments (1600 MiB) are waiting to be archived, the oldest for 50 s; \
                the backlog is growing by 800 MiB per minute; 3 segments are waiting on a former leader; \
                this WAL is archived automatically, so no action is needed";
    assert!(screen.contains(line), "{screen}");
    let metrics = prometheus(&status, 0);
    let value = |name: &str| {
        let line = metrics.lines().find(|line| line.starts_with(&format!("quorate_archive_{name}{{")))?;
        line.rsplit(' ').next()
    };
    assert_eq!([value("backlog_segments"), value("backlog_age_seconds")], [Some("100"), Some("50")]);
    assert_eq!([value("failing"), value("disk_full_seconds")], [Some("0"), None]);
    assert!(nagios(&status).0.contains(" archive_backlog=1677721600B"));
}

#[test]
fn a_leader_that_did_not_report_its_backlog_has_none_in_the_status() {
    assert_eq!(status("", &[(LEADER, "")]).archive, None);
}

#[test]
fn a_failing_archive_becomes_a_failure_two_hours_before_the_disk_is_full() {
    let with = |keys: &str, gigabytes: u64| {
        let text = format!("archiver|true|0007\nwaiting|640|600|SEGMENT|128|0\nwal_free|{}", gigabytes << 30);
        status(keys, &[(LEADER, &text)])
    };
    let (ample, short) = (with("", 600), with("", 100));
    assert_eq!(
        finding(&ample),
        (
            "backup.archive",
            Level::Degraded,
            "WAL archiving is failing at segment 0007; 640 WAL segments (10 GiB) are waiting to be archived, the oldest for 10 min; \
             the backlog is growing by 1024 MiB per minute; \
             the 600 GiB of free space on db01 will be used up in about 10 h, and PostgreSQL will then stop"
        )
    );
    assert_eq!((finding(&short).1, short.archive.unwrap().disk_full_seconds), (Level::Down, Some(6000)));
    let limited = with("archive_queue_max: 40GB", 100);
    assert!(
        finding(&limited).1 == Level::Degraded && finding(&limited).2.contains("archive_queue_max` in about 30 min")
    );
    for ineffective in ["archive_queue_max: 400GB", "archive_queue_max: 1GB"] {
        assert_eq!(finding(&with(ineffective, 100)).1, Level::Down, "{ineffective}");
    }
}

#[test]
fn only_a_growing_backlog_has_a_forecast() {
    let of = |backlog: &str| status("", &[(LEADER, &format!("waiting|{backlog}\nwal_free|{}", 1 << 30))]);
    let shrinking = of("900|1200|SEGMENT|10|50");
    assert!(finding(&shrinking).1 == Level::Degraded && finding(&shrinking).2.contains("shrinking by 320 MiB"));
    // No segment was completed in the last two minutes, so the average since the oldest one applies.
    assert_eq!(of("100|1200|SEGMENT|0|0").archive.unwrap().growth_bytes_per_minute, 80 << 20);
    assert_eq!(
        finding(&of("100|90|SEGMENT|150|50")).1,
        Level::Down,
        "the disk is full before the backlog is 5 min old"
    );
}

#[test]
fn the_first_backup_hides_only_a_young_and_harmless_backlog() {
    let first = |oldest: u64, free_megabytes: u64| {
        let text = format!(
            "backup|began|900|full\narchiver|true|01\nwaiting|9|{oldest}|SEGMENT|1|0\nwal_free|{}",
            free_megabytes << 20
        );
        let database = Database::parse(&rows(&text)).unwrap();
        let cluster = crate::common::with_backup("repository: /mnt/backup");
        let leader = &cluster.nodes[0].name;
        let findings =
            quorate::component::pgbackrest::backup_findings(&cluster, leader, &[(leader, &database.archive)].into());
        findings.iter().any(|finding| finding.id == "backup.archive")
    };
    assert_eq!([first(30, 3000), first(800, 3000), first(30, 300)], [false, true, true]);
}

#[test]
fn wal_on_a_former_leader_and_dropped_wal_are_reported() {
    let former = status("", &[(LEADER, ""), (SYNC, "waiting|100|400|SEGMENT")]);
    assert!(finding(&former).2.starts_with("db02 has WAL from its time as the leader: 100 WAL segments"));
    let dropped = status("", &[(LEADER, "dropped|120|")]);
    assert!(finding(&dropped).0 == "backup.dropped" && finding(&dropped).2.contains("WAL 2 min ago"));
}

#[test]
fn the_newest_rehearsal_of_all_nodes_counts() {
    let result = |age: u64, ok: bool| {
        format!(
            "rehearsal|{age}|{}",
            json!({"finished": 1, "ok": ok, "seconds": 600, "time": null, "error": "no\nspace"})
        )
    };
    let of = |sync: &str, other: &str| status("rehearse_every: 1d", &[(LEADER, ""), (SYNC, sync), (ASYNC, other)]);
    assert_eq!(of(&result(60, true), &result(900, false)).findings, []);
    assert_eq!(
        finding(&of(&result(900, true), &result(60, false))),
        ("backup.rehearsal", Level::Degraded, "the scheduled rehearsal on db03 failed 1 min ago: no space")
    );
    assert_eq!(of(&result(90_500, true), "").findings, []);
    assert!(finding(&of(&result(92_000, true), "")).2.ends_with("the next one is overdue"));
    assert!(finding(&of("rehearsal|5|{", "")).2.starts_with("could not read the result"));
    // The second cluster has not been applied yet.
    assert_eq!([of("scheduled|600|", "").findings, of("", "").findings], [[], []]);
    let silent = status("rehearse_every: 1d", &[(LEADER, "scheduled|99000|"), (SYNC, "")]);
    assert_eq!(finding(&silent).2, "no scheduled rehearsal has finished yet; the result on db03 is unknown");
    assert_eq!(status("", &[(LEADER, &result(60, false))]).findings, [], "rehearsals are switched off");
}

#[test]
fn a_restore_needs_a_fifth_more_than_the_database_on_each_file_system() {
    let of = |text: &str| -> Option<Finding> {
        let leader = crate::common::cluster(3).nodes.remove(0).name;
        let databases = [(leader.clone(), Database::parse(&rows(text)).unwrap())].into();
        restore_space(&ClusterState { leader: Some(leader), databases, ..ClusterState::default() })
    };
    assert_eq!(of(""), None);
    assert_eq!(of("file_system|/data|1200|1000|1000").unwrap().level, Level::Ok);
    let short = of("file_system|/data|9000|0|1000\nfile_system|/fast|1199|1000|1000").unwrap();
    assert_eq!(
        (short.level, short.text.english()),
        (
            Level::Degraded,
            "a restored copy would not fit next to /fast on db01: it needs at least 1200 B, and 1199 B are free"
        )
    );
    assert!(short.remedy.english().contains("--in-place"));
    assert!(of("file_system|/data|1199|10|1000").unwrap().text.english().contains("may not fit"));
}
