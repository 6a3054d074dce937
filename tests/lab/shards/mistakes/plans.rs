//! Plans for ordinary changes, and the refusal of a plan that removes protection.

use serde_json::{Value, json};

use crate::change::backups::with_backups;
use crate::change::scenario::parts;
use crate::change::stage::Stage;

const APPLY: &[&str] = &["apply", "--yes"];
const NOTHING: &str = "What applications notice\n  nothing";
const STAYS: &str = "What applications notice\n  open sessions stay connected";
const RESTARTS: &str = "What applications notice\n  writes stop for a few seconds; all sessions on the leader";
const WARNING: &str = "WARNING: this plan removes protection, and is refused without `--remove-protection`\n";
const LAB_RULE: &str = "host lab lab samenet scram-sha-256";

#[test]
fn plans() {
    let mut stage = Stage::copy("plans");
    stage.set("postgresql.hba", json!([LAB_RULE, "host app app 10.30.0.0/16 scram-sha-256"]));
    stage.set("haproxy.allow_from", json!([subnet(&stage), "10.20.0.0/16"]));
    with_backups(&mut stage);
    stage.wait_until_healthy();
    stage.play(parts![ordinary_changes, refusals, manual_changes, sessions_survive_a_new_port, stages]);
}

/// Returns the network of the nodes, in which the lab's clients are too.
fn subnet(stage: &Stage) -> String {
    format!("{}.0/24", stage.address("db01").rsplit_once('.').expect("an IPv4 address").0)
}

fn append(stage: &mut Stage, key: &str, item: Value) {
    let mut list = stage.get(key);
    list.as_array_mut().expect("a list").push(item);
    stage.set(key, list);
}

/// Prints the plan for a change, checks that it has the sentences, and reverts the inventory.
#[track_caller]
fn says(stage: &mut Stage, title: &str, sentences: &[&str], change: impl FnOnce(&mut Stage)) {
    let before = stage.remembered();
    change(stage);
    let plan = stage.run(&["plan"]).exits(0).out;
    eprintln!("=== plan: {title}\n{plan}=== end");
    for sentence in sentences {
        assert!(plan.contains(sentence), "the plan lacks {sentence:?}");
    }
    assert_eq!(plan.starts_with(WARNING), sentences.contains(&WARNING));
    assert!(!plan.contains("(secret)") && !plan.contains("(changed)") && !plan.contains("/bin/true"));
    stage.restore(before);
}

fn ordinary_changes(stage: &mut Stage) {
    says(stage, "reload parameter", &["work_mem ", " → 23MB", NOTHING], |stage| {
        stage.set("postgresql.parameters.work_mem", json!("23MB"));
    });
    says(stage, "restart parameter", &[" → 200MB", RESTARTS], |stage| {
        stage.set("postgresql.parameters.shared_buffers", json!("200MB"));
    });
    says(stage, "new role and database", &["creates role report", "creates database sales", NOTHING], |stage| {
        append(stage, "postgresql.roles", json!({"name": "report"}));
        append(stage, "postgresql.databases", json!({"name": "sales", "owner": "report"}));
        stage.secret("role_report", "the-password-of-report");
    });
    says(stage, "password", &["changes the password of app: clients need the new one", STAYS], |stage| {
        stage.secret("role_app", "the-second-password-of-app");
    });
    says(stage, "pg_hba rule", &["removes the pg_hba.conf rule `host app app", "will be rejected", STAYS], |stage| {
        stage.set("postgresql.hba", json!([LAB_RULE]));
    });
    says(stage, "allow_from", &["reject new connections from 10.20.0.0/16", STAYS], |stage| {
        stage.set("haproxy.allow_from", json!([subnet(stage)]));
    });
    says(stage, "port", &["haproxy.primary_port 5000 → 6432", "must use port 6432", STAYS], |stage| {
        stage.set("haproxy.primary_port", json!(6432));
    });
    says(stage, "monitoring", &["enables metrics", NOTHING], |stage| {
        stage.set("monitoring.allow_from", json!(["10.40.0.9"]));
    });
    says(stage, "async", &[WARNING, "disables synchronous replication", "commits no longer wait"], |stage| {
        stage.set_durability("async");
    });
    says(stage, "TLS off", &[WARNING, "disables TLS", "clients that require TLS"], |stage| {
        stage.set("tls", json!("off"));
    });
    says(stage, "extension", &["pg_stat_statements", "shared_preload_libraries", RESTARTS], |stage| {
        stage.set("postgresql.databases.1.extensions", json!(["pg_stat_statements"]));
    });
    says(stage, "backups off", &[WARNING, "disables backups", "stop backups", NOTHING], |stage| {
        stage.set("backup", Value::Null);
    });
}

fn manual_changes(stage: &mut Stage) {
    stage.sql(stage.leader(), "ALTER DATABASE app ALLOW_CONNECTIONS false").expect("a leader");
    stage.root("db02", "echo true >>/usr/libexec/keepalived/quorate-release");
    let sentences = ["allows connections to app again", "reverts a manual change of quorate-release on db02\n"];
    says(stage, "manual changes", &sentences, |_| ());
    stage.run(APPLY).exits(0);
}

/// The plan for a new port promises that open sessions stay connected.
fn sessions_survive_a_new_port(stage: &mut Stage) {
    let writer = stage.writer();
    let mark = writer.good();
    stage.set("haproxy.primary_port", json!(6432));
    stage.run(APPLY).exits(0);
    writer.good();
    writer.since(mark).assert_uninterrupted();
    stage.set("haproxy.primary_port", Value::Null);
    stage.run(APPLY).exits(0);
}

#[track_caller]
fn is_refused(stage: &Stage, command: &[&str], kinds: &str) {
    let refused = crate::harness::Run::of(&mut stage.command_on(&stage.written("inventory"), command)).exits(5);
    assert!(refused.err.contains(&format!("refusing to remove protection ({kinds})")), "{}", refused.err);
    assert!(refused.err.contains(WARNING), "{}", refused.err);
}

fn refusals(stage: &mut Stage) {
    let current = stage.remembered();
    // An old copy of the inventory lacks the backups.
    stage.set("backup", Value::Null);
    is_refused(stage, &["apply", "--max-impact", "reload"], "backups");
    let file = stage.work().join("old.plan").display().to_string();
    let plan = stage.run(&["plan", "--json", "-o", &file]).exits(0);
    assert_eq!(plan.records("protection")[0]["kind"], "backups");
    assert_eq!(plan.records("summary")[0]["needs_remove_protection"], true);
    is_refused(stage, &["apply", &file], "backups");
    stage.restore(current);
    let generations = stage.run(&["history", "--json"]).exits(0).records("generations");
    let oldest = generations[0]["kept"][0].to_string();
    is_refused(stage, &["rollback", &oldest, "--yes"], "backups, firewall");
    stage.run(&["plan", "--exit-code"]).exits(0);
}

/// Every stage of a change is refused without the option.
fn stages(stage: &mut Stage) {
    stage.set("tls", json!("off"));
    let file = stage.work().join("tls.plan").display().to_string();
    stage.run(&["plan", "-o", &file]).exits(0);
    is_refused(stage, &["apply", &file], "tls");
    assert!(stage.run(&["apply", &file, "--remove-protection"]).exits(0).err.contains("more stages"));
    is_refused(stage, APPLY, "tls");
    eprintln!("{}", stage.run(&["apply", "--yes", "--remove-protection"]).exits(0).err);
}
