//! Data that quorate set aside, on a node that becomes a witness.

use serde_json::json;

use crate::change::backups::with_backups;
use crate::change::restores::finish_backup;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;

const FORGET: &[&str] = &["restore", "--forget", "--yes"];

const DATA: &str = "/var/lib/postgresql/17/lab";
const PREVIOUS: &str = "/var/lib/postgresql/17/lab.before-restore";

/// Each part continues with the state of the one before it.
#[test]
fn a_witness_keeps_the_data_from_before_a_restore() {
    Stage::copy("set-aside").play(parts![restore_and_undo, become_a_witness, forget_without_backups, former_replica]);
}

/// Returns the node and the kind of everything that `status` lists.
fn listed(stage: &Stage) -> Vec<String> {
    let nodes = stage.run(&["status", "--json", "--timeout", "30"]).records("node");
    assert_eq!(nodes.len(), NODES.len());
    let data = nodes.iter().flat_map(|node| node["set_aside"].as_array().expect("a list"));
    let data = data.filter(|data| data["kind"] != "unarchived_wal");
    data.map(|data| format!("{} {}", data["node"], data["kind"]).replace('"', "")).collect()
}

fn has(stage: &Stage, node: &str, path: &str) -> bool {
    stage.root(node, &format!("[ ! -e {path} ] || echo yes")) == "yes"
}

/// Returns the node that was the leader during the restore.
fn keeper(stage: &Stage) -> &'static str {
    NODES.into_iter().find(|node| has(stage, node, PREVIOUS)).expect("data from before the restore")
}

fn restore_and_undo(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    stage.short_loop();
    with_backups(stage);
    finish_backup(stage);
    assert_eq!(listed(stage), Vec::<String>::new());
    stage.run(&["restore", "--latest", "--yes"]).exits(0);
    finish_backup(stage);
    let undone = stage.run(&["restore", "--undo", "--yes"]).exits(0).err;
    eprintln!("{undone}");
    assert!(undone.contains("no backup is restored"), "{undone}");
    assert!(
        !["restored a copy", "restoring a copy", "first backup"].iter().any(|text| undone.contains(text)),
        "{undone}"
    );
    finish_backup(stage);
    assert_eq!(listed(stage), [format!("{} before_restore", stage.leader())]);
}

fn become_a_witness(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    let node = keeper(stage);
    stage.run(&["switchover", "--yes"]).exits(0);
    let removed = stage.run(&["node", "remove", node, "--role", "postgresql", "--yes"]).exits(0).err;
    eprintln!("{removed}");
    for text in ["can use it only while", PREVIOUS, &format!("`rm -rf {DATA}`")] {
        assert!(removed.contains(text), "{text}: {removed}");
    }
    let index = NODES.iter().position(|name| *name == node).expect("a node");
    stage.set(&format!("nodes.{index}.roles"), json!(["etcd", "haproxy", "keepalived"]));
    stage.run(APPLY).exits(0);

    assert_eq!(listed(stage), ["before_restore", "postgresql"].map(|kind| format!("{node} {kind}")));
    let screen = stage.run(&["status", "--timeout", "30"]).out;
    eprintln!("{screen}");
    assert!(screen.contains(PREVIOUS) && screen.contains("quorate restore --forget"), "{screen}");
    let refused = stage.run(&["restore", "--undo", "--yes"]).exits(5).err;
    assert!(refused.contains(&format!("{PREVIOUS} on {node}, which no longer has the role")), "{refused}");
    let steps = stage.run(&["destroy", "--dry-run", "--json"]).exits(0).records("step");
    let step = steps.iter().find(|step| step["id"] == format!("{node}/data/remove")).expect("a step").to_string();
    assert!([DATA, PREVIOUS].iter().all(|path| step.contains(&format!("\"{path}\""))), "{step}");
}

fn forget_without_backups(stage: &mut Stage) {
    let node = keeper(stage);
    // The user postgres cannot empty a directory of root.
    stage.root(node, &format!("mkdir -p {PREVIOUS}/of-root/inside"));
    let failed = stage.run(FORGET).exits(5).err;
    assert!(failed.contains(&format!("could not delete the data from before the restore on {node}")), "{failed}");
    assert!(listed(stage).contains(&format!("{node} before_restore")));
    stage.root(node, &format!("rm -r {PREVIOUS}/of-root"));

    stage.set("backup", json!(null));
    stage.run(APPLY).exits(0);
    let leader = stage.leader();
    stage.root(leader, &format!("install -d -o postgres {DATA}.restored"));
    stage.run(&["restore", "--cancel", "--yes"]).exits(0);
    assert!(!has(stage, leader, &format!("{DATA}.restored")) && has(stage, node, PREVIOUS));
    let forget = || stage.run(&[FORGET, &["--json"]].concat()).exits(0).records("result").remove(0);
    assert_eq!(forget()["deleted"], json!([{"node": node, "path": PREVIOUS}]));
    assert!(!has(stage, node, PREVIOUS) && has(stage, node, DATA));
    assert_eq!(forget()["changed"], false);
}

/// The command that `status` prints deletes the data directory of the removed role.
fn former_replica(stage: &mut Stage) {
    let nodes = stage.run(&["status", "--json", "--timeout", "30"]).records("node");
    for data in nodes.iter().flat_map(|node| node["set_aside"].as_array().expect("a list")) {
        assert_eq!(data["runs_on_host"], true, "{data}");
        stage.root(data["node"].as_str().expect("a node"), data["command"].as_str().expect("a command"));
    }
    assert_eq!(listed(stage), Vec::<String>::new());
    assert_eq!(NODES.iter().filter(|node| has(stage, node, DATA)).count(), 2);
}
