//! An outdated inventory.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::harness::Run;

const UPDATE_FIRST: &str = "Update the outdated inventory first.";

#[test]
fn an_outdated_inventory_is_recognized() {
    Stage::copy("outdated").play(parts![two_copies_of_the_file, a_file_with_a_replaced_node]);
}

fn run_on(stage: &Stage, inventory: &Path, arguments: &[&str]) -> Run {
    Run::of(stage.command_on(inventory, arguments).env_remove("SUDO_USER").env("USER", "colleague"))
}

/// A colleague applies a change, and the operator's copy lacks it.
fn two_copies_of_the_file(stage: &mut Stage) {
    let before = stage.remembered();
    stage.set("postgresql.parameters.work_mem", json!("9MB"));
    let theirs = stage.written("theirs");
    let text = format!("# 本番\tcluster\r\n{}", fs::read_to_string(&theirs).expect("the inventory"));
    fs::write(&theirs, &text).expect("the inventory can be written");
    let applied = run_on(stage, &theirs, &["apply", "--yes"]).exits(0);
    assert!(!applied.err.contains("outdated"), "{}", applied.err);

    stage.restore(before.clone());
    for command in ["plan", "diff", "check"] {
        let run = stage.run(&[command]).exits(0);
        let lines: Vec<&str> = run.err.lines().skip_while(|line| !line.starts_with("warning:")).collect();
        assert!(lines[0].contains("inventory.yml is outdated: it equals configuration generation"), "{}", run.err);
        assert!(lines[1].contains("colleague@") && lines[1].contains("postgresql.parameters.work_mem"), "{}", run.err);
        assert!(!run.err.contains("next:"), "{}", run.err);
    }
    let verified = stage.run(&["verify"]).exits(11);
    assert!(verified.out.contains(UPDATE_FIRST) && !verified.out.contains("quorate apply"), "{}", verified.out);

    stage.set("postgresql.parameters.temp_buffers", json!("9MB"));
    let retry = stage.run(&["plan", "--json"]).exits(0);
    let outdated = &retry.records("outdated")[0];
    assert_eq!(outdated["equals"], Value::Null);
    assert_eq!(outdated["undoes"][0]["keys"], json!(["postgresql.parameters.work_mem"]));
    assert!(retry.out.find("\"outdated\"") < retry.out.find("\"action\""), "{}", retry.out);

    // The secrets file is not needed.
    let own = stage.written("without-secrets");
    fs::remove_file(stage.work().join("without-secrets.secrets.yml")).expect("a secrets file");
    assert_eq!(run_on(stage, &own, &["inventory"]).exits(0).out, text);
    let current = outdated["current"].as_u64().expect("a generation");
    let earlier = run_on(stage, &own, &["inventory", &(current - 1).to_string()]).exits(0);
    assert!(earlier.out.contains("db03") && !earlier.out.contains("work_mem"), "{}", earlier.out);
    run_on(stage, &own, &["inventory", &(current + 1).to_string()]).exits(5);

    stage.set("postgresql.parameters.work_mem", json!("9MB"));
    assert!(stage.run(&["plan", "--json"]).exits(0).records("outdated").is_empty());
    stage.restore(before);
    assert!(stage.run(&["rollback", "--yes", "--json"]).exits(0).records("outdated").is_empty());
    assert!(stage.run(&["plan", "--json"]).exits(0).records("outdated").is_empty());
}

/// The first generation is rewritten so that it had a node db09 in the place of db03.
fn a_file_with_a_replaced_node(stage: &mut Stage) {
    stage.set("haproxy.timeout_queue", json!("11s"));
    stage.run(&["apply", "--yes"]).exits(0);
    let current = stage.remembered();
    stage.set("haproxy.timeout_queue", Value::Null);
    stage.set("nodes.2.name", json!("db09"));
    let old = stage.written("old");
    stage.restore(current);
    fs::copy(&old, stage.shared().join("old.yml")).expect("the shared directory can be written");
    for node in NODES {
        stage.root(node, "cp /mnt/shared/old.yml $(find /var/lib/quorate/generations -path '*/1/inventory.yml')");
    }
    let assert_harmless = |arguments: &[&str]| {
        let run = run_on(stage, &old, arguments);
        let all = format!("{}{}", run.err, run.out);
        eprintln!("$ quorate {}\n{all}", arguments.join(" "));
        assert!(run.code != 0 && all.contains("old.yml is outdated") && all.contains("nodes[db03], nodes[db09]"));
        let mut hints = all.lines().filter(|line| line.trim_start().starts_with("hint:"));
        let harmless = [UPDATE_FIRST, "Run `quorate inventory", "--ignore inventory.outdated"];
        assert!(hints.all(|hint| harmless.iter().any(|text| hint.contains(text))));
        run.code
    };
    assert_eq!(assert_harmless(&["plan"]), 5);
    assert_eq!(assert_harmless(&["check"]), 5);
    assert_harmless(&["status"]);
    assert_harmless(&["verify"]);
    let deliberate = run_on(stage, &old, &["plan", "--ignore", "inventory.outdated"]).exits(5);
    assert!(deliberate.err.contains("quorate node remove db03"), "{}", deliberate.err);

    stage.root("db03", "systemctl stop ssh.socket; systemctl stop ssh");
    for arguments in [&["plan"][..], &["apply", "--yes"], &["switchover", "--yes"]] {
        assert_eq!(assert_harmless(arguments), 4);
    }
    let printed = run_on(stage, &old, &["inventory"]).exits(0);
    assert!(printed.out.contains("db03") && printed.out.contains("timeout_queue"), "{}", printed.out);
    stage.root("db03", "systemctl start ssh");
}
