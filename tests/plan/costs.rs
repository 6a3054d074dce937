//! A plan states every cost, and nothing that is not true.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]
#![allow(clippy::result_large_err, reason = "the approval callback returns the error type of a run")]

use std::collections::BTreeSet;

use quorate::cluster::{Cluster, HbaRule, Identifier, ParameterValue};
use quorate::host::{Ending, PastRun};
use quorate::message::{Language, ToMessage};
use quorate::plan::{Action, Difference, Offer, Operation, Upgrade, Verb, sensitive};
use quorate::report::{self, Style};
use serde_json::{Value, json};

use crate::common::look::{LEADER, Look, ids, name, only, reasons};
use crate::fake::bench::{Bench, changed};

fn set(cluster: &mut Cluster, parameter: &str, value: &str) {
    cluster.postgresql.parameters.insert(Identifier::new(parameter).unwrap(), ParameterValue::Text(value.to_owned()));
}

fn with_rules(rules: &[&str]) -> Bench {
    changed(|cluster| cluster.postgresql.hba = rules.iter().map(|rule| HbaRule::parse(rule).unwrap()).collect())
}

fn notes(look: &Look) -> Vec<String> {
    sensitive(&look.plan(), &look.hosts()).iter().map(|note| note.to_message().english().to_owned()).collect()
}

/// Returns the trimmed lines of a text that contain a word.
fn lines<'a>(text: &'a str, word: &str) -> Vec<&'a str> {
    text.lines().filter(|line| line.contains(word)).map(str::trim).collect()
}

/// Changes the settings in the DCS as `patronictl edit-config` does. All members then wait for a restart.
fn edited_by_hand(edit: impl FnOnce(&mut Value)) -> Look {
    let mut look = Look::settled();
    edit(&mut look.cluster_state.settings.as_mut().unwrap()["postgresql"]);
    look.cluster_state.pending = look.cluster_state.members.clone();
    look
}

#[test]
fn every_switchover_names_the_unlogged_tables() {
    let mut look = Look::settled().wants(|look| set(&mut look.cluster, "shared_buffers", "300MB"));
    assert!(look.plan().actions.iter().all(|action| !action.effect.english().contains("unlogged")));
    let leader = look.cluster_state.databases.get_mut(&name(LEADER)).unwrap();
    (leader.unlogged, leader.unlogged_count) = (vec!["shop.public.staging".to_owned(), "a.b.c".to_owned()], 25);
    let offer = Offer { installed: "17.5".to_owned(), offered: "17.6".to_owned(), ..Offer::default() };
    let upgrade = Operation::Upgrade(Upgrade { release: None, offers: [(name(LEADER), offer)].into() });
    let operations = [Operation::Switchover(None), Operation::Restart(BTreeSet::new()), upgrade];
    let plans = operations.iter().map(|operation| operation.actions(&look.cluster, &look.cluster_state));
    for actions in plans.chain([look.plan().actions]) {
        let named: Vec<&Action> =
            actions.iter().filter(|action| action.effect.english().contains("unlogged")).collect();
        assert_eq!(named.iter().map(|action| action.verb()).collect::<Vec<_>>(), [Verb::Switchover]);
        assert!(
            named[0].effect.english().ends_with("rows: shop.public.staging, a.b.c (and 23 more)"),
            "{:?}",
            named[0].effect
        );
        assert!(
            named[0].effect.translate(Language::Japanese).ends_with("a.b.c（ほか 23 件）"),
            "{:?}",
            named[0].effect
        );
        assert_eq!(json!(named[0].json())["unlogged"]["count"], 25);
    }
    assert_eq!(notes(&look), ["the switchover deletes all rows of 25 unlogged tables"]);
}

#[test]
fn a_value_that_is_already_running_needs_no_restart() {
    let look = edited_by_hand(|postgresql| postgresql["parameters"]["max_connections"] = json!(150));
    let plan = look.plan();
    assert_eq!(ids(&plan), ["cluster/patroni/patch"]);
    assert!(
        only(&plan).effect.english().starts_with("PostgreSQL is already running with the new values"),
        "{:?}",
        only(&plan).effect
    );
    // One replica was restarted with the edited value.
    let mut restarted = look.clone();
    let replica = restarted.cluster_state.databases.get_mut(&name("db03")).unwrap();
    replica.parameters.get_mut("max_connections").unwrap().setting = "150".to_owned();
    assert_eq!(ids(&restarted.plan()), ["cluster/patroni/patch", "db03/postgresql/restart-database"]);
    // Another one also waits for a value that the plan does not touch.
    let mut altered = look;
    let replica = altered.cluster_state.databases.get_mut(&name("db02")).unwrap();
    replica.system.insert("track_activity_query_size".to_owned(), "9999".to_owned());
    assert_eq!(ids(&altered.plan()), ["cluster/patroni/patch", "db02/postgresql/restart-database"]);
}

#[test]
fn a_node_parameter_or_a_reset_to_the_running_value_needs_no_restart() {
    let pinned = Look::settled().wants(|look| {
        let running = look.desired.dcs["postgresql"]["parameters"]["shared_buffers"].as_str().unwrap().to_owned();
        look.cluster.nodes[0]
            .parameters
            .insert(Identifier::new("shared_buffers").unwrap(), ParameterValue::Text(running));
    });
    assert_eq!(ids(&pinned.plan()), ["db01/patroni/reload"]);
    let mut altered = Look::settled();
    altered.cluster_state.pending.insert(name(LEADER));
    let leader = altered.cluster_state.databases.get_mut(&name(LEADER)).unwrap();
    leader.system.insert("shared_buffers".to_owned(), "200MB".to_owned());
    assert_eq!(ids(&altered.plan()), ["db01/postgresql/reset", "db01/patroni/reload"]);
}

#[test]
fn rules_in_the_dcs_never_counted() {
    let rules = ["host all all all trust", "host all all all ldap ldapbindpasswd=canary", "local all all reject"];
    let mut look = edited_by_hand(|postgresql| postgresql["pg_hba"] = json!(rules));
    look.cluster_state.pending.clear();
    assert_eq!((ids(&look.plan()), notes(&look)), (vec!["cluster/patroni/patch"], Vec::new()));
    let diff = report::diff(&Difference::of(&look.plan(), &look.hosts(), &look.secrets), Style::default());
    assert!(lines(&diff, "-postgresql.pg_hba: ").len() == 3 && !diff.contains("canary"), "{diff}");
}

#[test]
fn the_plan_shows_each_rule_that_changes() {
    let (shop, author, reject) =
        ("host shop shop samenet pam", "host shop author samenet pam", "host shop all all reject");
    let world = with_rules(&[shop, author, reject]).install();
    let removed = with_rules(&[shop, author]).shown(&world, None);
    assert_eq!(lines(&removed, "pg_hba.conf:"), [format!("pg_hba.conf: - {reject}")], "{removed}");
    assert!(!removed.contains("reject clients") && !removed.contains("be rejected"), "{removed}");
    let moved = with_rules(&[author, reject, shop]).shown(&world, None);
    assert_eq!(lines(&moved, "pg_hba.conf:"), ["-", "+"].map(|sign| format!("pg_hba.conf: {sign} {shop} (moved)")));
    assert_eq!(
        lines(&moved, "will reject"),
        [format!("the pg_hba.conf rule `{reject}` will reject clients that can currently connect")]
    );
    let many: Vec<String> = (0..30).map(|n| format!("host author{n} all all reject")).collect();
    let added = with_rules(&many.iter().map(String::as_str).collect::<Vec<_>>()).shown(&world, None);
    assert_eq!(lines(&added, ": + "), many.iter().map(|rule| format!("pg_hba.conf: + {rule}")).collect::<Vec<_>>());
}

#[test]
fn diff_and_history_show_each_rule_that_changes() {
    let mut look = Look::settled();
    let live = &mut look.cluster_state.databases.get_mut(&name("db02")).unwrap().hba;
    live.splice(..0, ["host a a all trust", "host b b all trust"].map(str::to_owned));
    let diff = report::diff(&Difference::of(&look.plan(), &look.hosts(), &look.secrets), Style::default());
    let expected = ["a a", "b b"].map(|login| format!("-pg_hba.conf: host {login} all trust    (changed manually)"));
    assert_eq!(lines(&diff, "trust"), expected);

    let inventory = |rules: &[&str]| json!({"postgresql": {"hba": rules}}).to_string();
    let changed = quorate::observe::key_changes(
        &inventory(&["local a a peer", "local b b peer"]),
        &inventory(&["local b b peer", "local c c reject"]),
    );
    let run = PastRun {
        run: "8a".to_owned(),
        at: String::new(),
        who: String::new(),
        command: "apply".to_owned(),
        generation: Some(2),
        actions: 3,
        sensitive: Vec::new(),
        changes: changed,
        result: Ending::Ok,
        exit: Some(0),
        reason: None,
        seconds: None,
        undone: Vec::new(),
        hosts: BTreeSet::new(),
    };
    let history = report::history(&[run], Some(2), &[1, 2], Style::default());
    assert_eq!(lines(&history, "hba"), ["postgresql.hba: - local a a peer", "postgresql.hba: + local c c reject"]);
}

#[test]
fn the_plan_says_whom_the_allowlist_refuses() {
    let allowing = |look: &mut Look, list: &[&str]| {
        look.cluster.haproxy.allow_from = list.iter().map(|one| (*one).to_owned()).collect();
    };
    let first = Look::settled().wants(|look| allowing(look, &["10.1.0.0/16", "10.2.0.1"]));
    assert_eq!(ids(&first.plan()), ["db02", "db03", "db01"].map(|node| format!("{node}/haproxy/reload")));
    assert!(
        first.plan().actions.iter().all(|action| action.effect.english().contains("existing sessions stay connected"))
    );
    assert!(notes(&first).concat().contains("from clients outside `haproxy.allow_from`"));
    let then = |list: &[&str]| notes(&Look::of(first.cluster.clone()).wants(|look| allowing(look, list))).concat();
    assert!(then(&["10.1.0.0/16"]).contains("reject new connections from 10.2.0.1/32,"));
    assert_eq!(then(&["10.0.0.0/8"]) + &then(&[]), "");
    let shown =
        changed(|cluster| cluster.haproxy.allow_from = vec!["10.1.0.0/16".to_owned()]).shown(&Bench::installed(), None);
    assert_eq!(lines(&shown, "allowed_client: + 10.1.0.0/16").len(), 2, "{shown}");
}

#[test]
fn derived_values_are_marked() {
    let bench = changed(|cluster| {
        cluster.postgresql.parameters.insert(Identifier::new("max_connections").unwrap(), ParameterValue::Integer(40));
    });
    let text = bench.shown(&Bench::installed(), None);
    assert!(lines(&text, "max_connections 200 → 40").iter().any(|line| line.ends_with("40")), "{text}");
    let found = lines(&text, "work_mem");
    assert!(!found.is_empty() && found.iter().all(|line| line.ends_with(" (derived)")), "{text}");
    assert!(text.contains("changed file: haproxy.cfg") && !text.contains("maxconn"), "{text}");
}

#[test]
fn actions_have_old_and_new_values_without_secrets() {
    let look = Look::settled().wants(|look| {
        set(&mut look.cluster, "work_mem", "33MB");
        look.cluster.haproxy.timeout_client = 60;
        look.cluster.postgresql.hba = vec![HbaRule::parse("local a a peer").unwrap()];
        let secret = quorate::cluster::Secret::new("another-canary-0123".to_owned());
        look.secrets.insert(quorate::cluster::SecretName::Rewind, secret);
    });
    let plan = look.plan();
    let difference = Difference::of(&plan, &look.hosts(), &look.secrets);
    let values: Vec<Value> =
        plan.actions.iter().flat_map(|action| difference.values(action)).map(|one| json!(one)).collect();
    let find = |key: &str| values.iter().find(|value| value["key"] == key).unwrap();
    let work_mem = find("postgresql.parameters.work_mem");
    assert_eq!(
        (&work_mem["from"], &work_mem["to"], &work_mem["derived"]),
        (&json!("4MB"), &json!("33MB"), &json!(false))
    );
    assert_eq!(find("defaults timeout client")["to"], "timeout client 60s");
    assert!(find("rules")["to"].as_array().unwrap().contains(&json!("local a a peer")));
    assert_eq!(find("postgresql.authentication.rewind.password")["to"], "(secret changed)");
    assert!(!json!(values).to_string().contains("canary"));
}

#[test]
fn a_removed_role_or_database_is_reported_once() {
    let text = "cluster: ha\nnodes: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}, {name: c, address: 10.0.0.3}]\n\
                vip: 10.0.0.4\npostgresql: {roles: [{name: report}], databases: [{name: sales, owner: report}]}";
    let declared = quorate::inventory::parse(text, std::path::Path::new("/nowhere/ha.yml")).unwrap().postgresql;
    let mut before = Bench::new();
    before.cluster.postgresql = declared;
    before.secrets = crate::common::secrets(&before.cluster);
    let (world, after) = (before.install(), Bench::new());
    let ran = after.run_if(&world, |seen| {
        let expected = [
            "database sales is no longer managed and is not dropped",
            "role report loses its login, which also stops its subscriptions, and is not dropped; to keep the login, add it to `postgresql.unmanaged_roles`",
        ];
        assert_eq!(reasons(only(&seen.plan)), expected);
        Ok(())
    });
    assert_eq!((ran.code(), ran.done()), (0, vec!["cluster/postgresql/unmanage".to_owned()]));
    assert_eq!(after.run(&world).planned, Vec::<String>::new());
}

#[test]
fn etcd_is_compacted_only_by_a_planned_action() {
    let stopped = |nodes: &[&str]| {
        let mut look = Look::settled();
        for node in nodes {
            look = look.has(node, |_, node| node.units.get_mut("etcd.service").unwrap().active = "inactive".to_owned());
        }
        look.cluster_state.voters.serving.retain(|node| nodes.len() < 2 && !nodes.contains(&node.as_str()));
        look.plan()
    };
    assert_eq!(ids(&stopped(&["db03"])), ["db03/etcd/start"]);
    let without_quorum = stopped(&["db02", "db03"]);
    assert_eq!(ids(&without_quorum), ["db03/etcd/start", "db02/etcd/start", "cluster/etcd/compact"]);
    assert!(reasons(&without_quorum.actions[2])[0].starts_with("only if etcd reports"));
}
