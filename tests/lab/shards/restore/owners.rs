//! Two clusters of the same name with one backup repository: production on the first three hosts, and another one on the rest.

use serde_json::{Value, json};

use crate::base::hosts_with_packages;
use crate::change::backups::with_backups;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::change::workload::Background;
use crate::harness::{Run, until, wait_until_healthy};

const RESTORE: &[&str] = &["restore", "--latest", "--yes"];
const INSERT: &str = "INSERT INTO orders VALUES (1); SELECT pg_switch_wal()";

#[track_caller]
fn assert_says(run: &Run, text: &str) {
    let said = format!("{} {}", run.out, run.err).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.contains(text), "{text:?} is missing in: {said}");
}

fn other_leader(stage: &Stage) -> &'static str {
    let leads = |node: &&str| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    until("a leader", || ["db04", "db05", "db06"].into_iter().find(leads))
}

#[track_caller]
fn sql(stage: &Stage, node: &str, statement: &str) -> String {
    stage.sql_in("lab", node, statement).expect(statement)
}

/// Returns the names of the repository's files that match a pattern.
fn files(stage: &Stage, pattern: &str) -> String {
    let mut find = std::process::Command::new("sh");
    find.args(["-c", r#"find "$0" -type f -name "$1" | sort"#]).arg(stage.shared()).arg(pattern);
    Run::of(&mut find).exits(0).out
}

pub(super) fn run() {
    let mut stage = Stage::for_clients(hosts_with_packages("owners", 6));
    let Value::Array(nodes) = stage.get("nodes") else { panic!("a list of nodes") };
    stage.short_loop();
    stage.set("nodes", json!(nodes[..3]));
    with_backups(&mut stage);
    sql(&stage, stage.leader(), &format!("CREATE TABLE orders (n int); {INSERT}"));
    stage.run(&["backup", "now"]).exits(0);
    let production = stage.remembered();

    stage.set("nodes", json!(nodes[3..]));
    stage.set("vip", json!("none"));
    copy_only_reads(&mut stage);
    takeover(&mut stage);

    // The replaced cluster returns.
    stage.restore(production);
    let archived = files(&stage, "00000001*");
    stage.boot();
    until("a commit", || stage.sql_in("lab", stage.leader(), INSERT));
    assert_says(&stage.run(&["backup", "now"]), "has taken it over");
    until("a refused upload", || {
        stage.sql(stage.leader(), "SELECT failed_count > 0 FROM pg_stat_archiver").filter(|is| is == "t")
    });
    assert_eq!(files(&stage, "00000001*"), archived);

    // The hint gives the repository back.
    for node in ["db04", "db05", "db06"] {
        stage.switch_off(node);
    }
    stage.root("db01", "patronictl edit-config --force -s quorate_repository_claimed_at=$(date +%s)");
    until("a backup", || (stage.run(&["backup", "now"]).code == 0).then_some(()));
    assert_ne!(files(&stage, "00000001*"), archived);
    stage.down();
}

fn copy_only_reads(stage: &mut Stage) {
    stage.set("backup.read_only", json!(true));
    stage.run(APPLY).exits(0);
    let backups = files(stage, "backup.manifest");
    // The second restore refreshes the copy.
    for rows in 1..=2 {
        assert_says(&stage.run(RESTORE).exits(0), "does not write to the backup repository");
        assert_eq!(sql(stage, other_leader(stage), "SELECT count(*) FROM orders"), rows.to_string());
        sql(stage, other_leader(stage), &format!("INSERT INTO orders VALUES (2), (3); {INSERT}"));
        stage.run(&["restore", "--forget", "--yes"]).exits(0);
        let segment = sql(
            stage,
            stage.leader(),
            "BEGIN; INSERT INTO orders VALUES (1); COMMIT; SELECT pg_walfile_name(pg_switch_wal())",
        );
        until("the archived segment", || (!files(stage, &format!("{segment}-*")).is_empty()).then_some(()));
    }
    wait_until_healthy(&stage.written("inventory"), |verb| stage.run(verb));
    stage.run(&["backup", "now"]).exits(2);

    // Removing the key does not make the copy an owner.
    stage.set("backup.read_only", Value::Null);
    assert_says(&stage.run(APPLY).exits(9), "the backup repository belongs to the original");
    assert_eq!((files(stage, "0000000[2-9]*"), files(stage, "backup.manifest")), (String::new(), backups));
    stage.run(&["destroy", "--confirm", "lab"]).exits(0);
}

fn takeover(stage: &mut Stage) {
    stage.run(APPLY).exits(9);
    let script =
        format!("for _ in $(seq 600); do runuser -u postgres -- psql -Xqd lab -c '{INSERT}' >/dev/null; sleep 2; done");
    let writer = Background::start(stage.inside(stage.leader(), &["sh", "-c", &script]));
    assert_says(&stage.run(RESTORE).exits(5), "is still writing to the backup repository");
    drop(writer);

    for node in NODES {
        stage.switch_off(node);
    }
    // This waits until the lease of the old cluster has expired.
    stage.run(RESTORE).exits(0);
    stage.run(APPLY).exits(0);
    stage.run(&["backup", "now"]).exits(0);
}
