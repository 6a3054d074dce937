//! Backups and WAL archiving after a failover, or with a faulty repository.

use crate::change::archiving::{HIDE_REPOSITORY, SHOW_REPOSITORY};
use crate::change::backups::with_backups;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::workload::until_true;
use crate::harness::{Run, until};

#[test]
fn faulty_repository_and_rewind() {
    Stage::copy("repo-faults").play(parts![failed_expiry, no_symbolic_links, copied_ready_files]);
}

fn first_backup(stage: &mut Stage) {
    with_backups(stage);
    stage.run(&["backup", "now"]).exits(0);
}

/// A file that `postgres` cannot delete fails the expiry, but not the backup.
fn failed_expiry(stage: &mut Stage) {
    const FOREIGN: &str = "/mnt/shared/backup/lab/20200101-000000F";
    first_backup(stage);
    let leader = stage.leader();
    stage.root(leader, &format!("mkdir -m 755 {FOREIGN} && touch {FOREIGN}/x"));
    let taken = stage.run(&["backup", "now", "--json"]).exits(0).records("result");
    assert_eq!(taken[0]["findings"][0]["id"], "backup.expire", "{taken:?}");
    let mut warnings = stage.run(&["verify", "--json"]).exits(11).records("finding");
    warnings.retain(|finding| finding["level"] != "ok");
    let [warning] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(warning["id"] == "backup.expire" && warning["text"].to_string().contains(FOREIGN), "{warning}");

    let backups = || stage.run(&["backup", "list", "--json"]).records("backup").len();
    let before = backups();
    stage.run_services(leader, "quorate-backup");
    assert_eq!(backups(), before, "the timer repeated the backup");

    stage.root(leader, &format!("rm -r {FOREIGN}"));
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
}

/// A system call filter gives pgBackRest the error of an SMB share that is mounted without `mfsymlinks`.
fn no_symbolic_links(stage: &mut Stage) {
    first_backup(stage);
    let filter = "SystemCallFilter=~symlink:EOPNOTSUPP symlinkat:EOPNOTSUPP";
    let service = ["systemd-run", "-q", "--wait", "--pipe", "--uid=postgres", "-p", filter];
    let run = |command: &[&str]| Run::of(&mut stage.inside(stage.leader(), &[&service[..], command].concat()));
    let plain = run(&["pgbackrest", "--stanza=lab", "backup"]);
    assert!(
        plain.code != 0 && format!("{}{}", plain.out, plain.err).contains("not supported"),
        "{}{}",
        plain.out,
        plain.err
    );
    let taken = run(&["/usr/local/sbin/quorate-backup", "full"]).exits(0);
    assert!(taken.out.contains("backup completed") && taken.err.is_empty(), "{}{}", taken.out, taken.err);
    stage.run(&["restore", "--latest", "--rehearse"]).exits(0);
}

/// `pg_rewind` copies the new leader's `.ready` files. Only that leader may upload them, even if the rewound node is stopped.
fn copied_ready_files(stage: &mut Stage) {
    const SWITCH: &str = "SELECT pg_walfile_name(pg_switch_wal()) FROM pg_logical_emit_message(false, 'a', 'b')";
    first_backup(stage);
    let former = stage.leader();
    let others = || NODES.into_iter().filter(|node| *node != former);
    for node in NODES {
        stage.root(node, "systemctl stop quorate-backup.timer quorate-backup.service");
    }
    others().for_each(|node| drop(stage.root(node, HIDE_REPOSITORY)));
    stage.line(former, false);
    stage.sql(former, SWITCH).expect("the isolated leader");
    let is_leader = |node: &&str| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    let leader = until("a new leader", || others().find(is_leader));
    let segment = stage.sql(leader, SWITCH).expect("a leader");
    stage.line(former, true);
    until_true(
        stage,
        former,
        "SELECT count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming' AND received_tli > 1",
    );
    stage.root(
        former,
        &format!("systemctl stop patroni; ls /var/lib/postgresql/*/lab/pg_wal/archive_status/{segment}.ready"),
    );

    stage.run_services(former, "quorate-backup");
    let archived = || stage.root(former, &format!("find /mnt/shared/archive -name '{segment}-*'"));
    assert_eq!(archived(), "", "the rewound node uploaded the leader's segment");

    stage.root(former, "systemctl start patroni");
    others().for_each(|node| drop(stage.root(node, SHOW_REPOSITORY)));
    until("the leader has archived its segment", || (!archived().is_empty()).then_some(()));
    for node in NODES {
        stage.root(node, "systemctl start quorate-backup.timer");
    }
    stage.wait_until_healthy();
    stage.run(&["backup", "check"]).exits(0);
}
