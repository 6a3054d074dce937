//! A plan names its changes in the terms of the inventory, and reports the protection that it removes.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]
#![allow(clippy::result_large_err, reason = "the approval callback returns the error type of a run")]

use quorate::cluster::{Cluster, Secret, SecretName};
use quorate::component::haproxy;
use quorate::inventory::{cluster_settings, flatten};
use quorate::message::Message;
use quorate::plan::{Difference, Explanation, PlanInputs, ProtectionKind};
use quorate::report::{self, Style};
use serde_json::json;

use crate::common::look::{LEADER, Look, name};
use crate::fake::bench::Bench;

const BACKUP: &str = "backup: {repository: /mnt/backup}";
const SHOP: &str = "postgresql: {roles: [app], databases: [{name: shop, owner: app}]}";

/// Returns the inventory of three nodes with further keys.
fn text(keys: &str) -> String {
    let nodes: Vec<String> = (1..=3).map(|n| format!("{{name: db0{n}, address: 192.168.13.{}}}", 44 + n)).collect();
    format!("cluster: ha\nnodes: [{}]\nvip: 192.168.13.48\n{keys}\n", nodes.join(", "))
}

fn parsed(keys: &str) -> Cluster {
    crate::common::pinned(&text(keys))
}

/// Returns a cluster that has the inventory `from`, and is to get the inventory `to`.
fn changing(from: &str, to: &str) -> Look {
    let mut look = Look::of(parsed(from));
    for node in look.nodes.values_mut() {
        let applied = node.applied.as_mut().unwrap();
        (applied.inventory, applied.sums) = (text(from), node.sums.clone());
    }
    look.wants(|look| {
        look.cluster = parsed(to);
        look.secrets = crate::common::secrets(&look.cluster);
    })
}

fn explain(look: &Look, to: &str) -> Explanation {
    let Look { cluster, desired, cluster_state, .. } = look;
    let situation = PlanInputs { cluster, desired, hosts: &look.hosts(), cluster_state };
    Explanation::of(situation, &look.plan(), &look.secrets, &text(to), cluster_settings)
}

fn between(from: &str, to: &str) -> Explanation {
    explain(&changing(from, to), to)
}

fn english(sentences: &[Message]) -> Vec<&str> {
    sentences.iter().map(Message::english).collect()
}

fn bench(keys: &str) -> Bench {
    let mut bench = Bench::of(parsed(keys));
    bench.operator.inventory = text(keys);
    bench
}

#[test]
fn spellings_and_defaults_are_not_changes() {
    let written = "tls: ALLOW\nfirewall: {mode: manage}\nhaproxy: {timeout_client: 28800}\netcd: {auth: yes}";
    assert_eq!(flatten(&text(written)), flatten(&text("tls: allow\nfirewall: manage")));
    let local = "ssh: {user: aki}\nsecrets: {file: mine.yml}\npostgresql: {roles: [{name: a, password: {file: a}}]}";
    assert_eq!(cluster_settings(&text(local)), cluster_settings(&text("postgresql: {roles: [a]}")));
    let damaged = flatten(&text("tls: false\nfuture: 1\nhaproxy: {primary_port: many}")).unwrap();
    assert_eq!(damaged["tls"], "off");
    assert_eq!(flatten("{"), None);
}

#[test]
fn every_key_has_a_sentence() {
    let role = |keys: &str| format!("postgresql: {{roles: [{{name: 'a.b]', {keys}}}]}}");
    for (from, to, expected) in [
        ("", "haproxy: {timeout_client: 22min}", "haproxy.timeout_client 8h → 22min"),
        ("", "postgresql: {parameters: {work_mem: 16MB}}", "work_mem 4MB → 16MB"),
        ("", "monitoring: {allow_from: 10.0.0.9}", "enables metrics (adds 10.0.0.9 to `monitoring.allow_from`)"),
        ("", BACKUP, "enables backups: WAL archiving and a daily backup at 01:30 to /mnt/backup"),
        (BACKUP, "", "disables backups"),
        ("tls: off", "", "enables TLS (tls off → allow)"),
        ("", "firewall: close", "enables the firewall (firewall.mode manage → close)"),
        ("", "postgresql: {slots: [barman]}", "adds barman to `postgresql.slots`"),
        ("", "postgresql: {hba: [local a a peer]}", "adds the pg_hba.conf rule `local a a peer`"),
        ("", SHOP, "creates database shop"),
        (SHOP, "", "database shop is no longer managed and is not dropped"),
        (&role("createdb: no"), &role("createdb: yes"), "role a.b]: createdb off → on"),
    ] {
        let explanation = between(from, to);
        assert!(english(&explanation.changes).contains(&expected), "{to}: {explanation:?}");
    }
}

#[test]
fn a_password_in_a_rule_is_masked() {
    let rule = |password: &str| {
        let options = format!("ldapserver=a ldapbasedn=b ldapbinddn=c ldapbindpasswd={password}");
        text(&format!("postgresql: {{hba: ['host a a samenet ldap {options}']}}"))
    };
    let mut look = changing("", "");
    for applied in look.nodes.values_mut().filter_map(|node| node.applied.as_mut()) {
        applied.inventory = rule("canary-one");
    }
    assert!(!format!("{:?}", explain(&look, "")).contains("canary"));
}

#[test]
fn each_way_to_remove_protection_is_reported() {
    use ProtectionKind::{Authentication, Backups, Durability, Firewall, Tls};
    let parameters =
        |keys: &str| format!("durability: async\npatroni: {{watchdog: off}}\npostgresql: {{parameters: {{{keys}}}}}");
    let role = |keys: &str| {
        format!(
            "durability: async\npatroni: {{watchdog: off}}\npostgresql: {{roles: [{{name: a, parameters: {{{keys}}}}}]}}"
        )
    };
    let archive = parameters("archive_mode: on, archive_command: 'wal-g wal-push %p'");
    for (from, to, kind) in [
        (BACKUP, "", Backups),
        (BACKUP, "backup: {repository: /mnt/backup, keep: 2d}", Backups),
        (BACKUP, "backup: {repository: /mnt/backup, archive_queue_max: 1GB}", Backups),
        (&archive, "durability: async\npatroni: {watchdog: off}", Backups),
        ("", "tls: off", Tls),
        ("tls: require", "", Tls),
        ("firewall: close", "", Firewall),
        ("firewall: close", "firewall: {mode: close, allow_from: 0.0.0.0/0}", Firewall),
        ("haproxy: {allow_from: 10.0.0.0/8}", "", Firewall),
        ("", "durability: async\npatroni: {watchdog: off}", Durability),
        ("", "durability: sync", Durability),
        ("durability: sync-strict", "durability: quorum", Durability),
        ("patroni: {synchronous_node_count: 2}", "", Durability),
        ("durability: async\npatroni: {watchdog: off}", &parameters("synchronous_commit: off"), Durability),
        (&role(""), &role("synchronous_commit: off"), Durability),
        ("", "etcd: {auth: off}", Authentication),
    ] {
        let explanation = between(from, to);
        assert_eq!(explanation.losses.iter().map(|loss| loss.kind).collect::<Vec<_>>(), [kind], "{from} → {to}");
        assert!(explanation.needs_option(), "{from} → {to}");
        assert_eq!(between(to, from).losses, [], "{to} → {from}");
    }
    for harmless in ["durability: sync-strict", "firewall: leave", "postgresql: {parameters: {archive_mode: off}}"] {
        assert_eq!(between("", harmless).losses, [], "{harmless}");
    }
}

#[test]
fn a_new_repository_needs_the_option_whatever_protect_says() {
    let moved = between(BACKUP, "protect: no\nbackup: {repository: /mnt/other}");
    assert!(moved.needs_option() && moved.losses[0].text.english().contains("/mnt/backup with /mnt/other"));
    assert!(!between("protect: true", "").needs_option());
}

#[test]
fn an_unreadable_former_inventory_hides_no_loss() {
    let to = "tls: off\ndurability: async\npatroni: {watchdog: off}";
    let mut look = changing(&format!("firewall: close\n{BACKUP}"), to);
    look.nodes.values_mut().filter_map(|node| node.applied.as_mut()).for_each(|applied| applied.inventory.clear());
    let kinds: Vec<_> = explain(&look, to).losses.iter().map(|loss| loss.kind.as_str()).collect();
    assert_eq!(kinds, ["backups", "tls", "firewall", "durability"]);
}

#[test]
fn removing_the_site_is_a_loss_while_its_standby_streams() {
    for (is_streaming, expected) in [(Some(true), true), (None, true), (Some(false), false)] {
        let mut look = changing("", "");
        for applied in look.nodes.values_mut().filter_map(|node| node.applied.as_mut()) {
            applied.sums.insert(quorate::component::patroni::site::GUARD.to_owned(), String::new());
        }
        match is_streaming {
            Some(active) => {
                let slots = &mut look.cluster_state.databases.values_mut().next().unwrap().replication.slots;
                slots.entry("quorate_site".to_owned()).or_default().active = active;
            }
            None => look.cluster_state.databases.clear(),
        }
        let explanation = explain(&look, "");
        let is_lost = explanation.losses.iter().any(|loss| loss.kind == ProtectionKind::Site);
        assert_eq!((is_lost, explanation.needs_option()), (expected, expected), "{is_streaming:?}");
    }
}

#[test]
fn a_removed_role_is_named_unless_it_becomes_unmanaged() {
    let lockout = "these roles can no longer log in, and their sessions are terminated: app";
    let effects = |to: &str| english(&between("postgresql: {roles: [app, report]}", to).effects).contains(&lockout);
    assert!(effects("postgresql: {roles: [report]}"));
    assert!(!effects("postgresql: {roles: [report], unmanaged_roles: [app]}"));
}

#[test]
fn only_a_changed_password_is_announced() {
    let limited = "postgresql: {roles: [{name: app, connection_limit: 5}], databases: [{name: shop, owner: app}]}";
    let on_leader = |look: &mut Look, is_wrong: bool| {
        let leader = look.cluster_state.databases.get_mut(&name(LEADER)).unwrap();
        leader.roles.insert("app".to_owned(), vec![true, true, false, false, false, false, false]);
        leader.wrong_passwords.extend(is_wrong.then(|| "app".to_owned()));
    };
    let mut look = changing(SHOP, limited);
    on_leader(&mut look, false);
    assert!(!format!("{:?}", explain(&look, limited)).contains("password"));
    let secret = Secret::new("another-password".to_owned());
    let mut look = changing(SHOP, SHOP).wants(|look| look.secrets.insert(SecretName::Role("app".to_owned()), secret));
    on_leader(&mut look, true);
    let explanation = explain(&look, SHOP);
    assert!(english(&explanation.changes).contains(&"changes the password of app: clients need the new one"));
    assert!(english(&explanation.effects).concat().contains("the old password stops working"), "{explanation:?}");
}

#[test]
fn manual_changes_are_named() {
    let mut look = changing(SHOP, SHOP);
    let leader = look.cluster_state.databases.get_mut(&name(LEADER)).unwrap();
    leader.databases.insert("shop".to_owned(), "app".to_owned());
    leader.closed.insert("shop".to_owned());
    leader.roles.insert("app".to_owned(), vec![true, true, true, false, false, false, false]);
    look.cluster_state.settings.as_mut().unwrap()["ttl"] = json!(99);
    let look = look.has("db02", |_, node| {
        node.sums.remove(haproxy::CONFIGURATION);
        node.entries.remove(haproxy::CONFIGURATION);
    });
    assert_eq!(
        english(&explain(&look, SHOP).changes),
        [
            "reverts a manual change of the dynamic configuration: ttl 99 → 30",
            "allows connections to shop again",
            "corrects this difference: role app has the SUPERUSER attribute, which the inventory does not grant",
            "restores haproxy.cfg on db02, which was deleted",
        ]
    );
}

#[test]
fn the_lines_of_files_are_left_to_diff() {
    let monitoring = "monitoring: {allow_from: 10.0.0.9}";
    let plan = bench(monitoring).shown(&bench("").install(), None);
    assert!(plan.lines().all(|line| line.len() < 160) && plan.contains("\n  nothing: open sessions"), "{plan}");
    let look = changing("", monitoring);
    let diff = report::diff(&Difference::of(&look.plan(), &look.hosts(), &look.secrets), Style::default());
    assert!(diff.contains("servers that pass their health check") && diff.contains("srv_conn"), "{diff}");
}

#[test]
fn a_new_default_of_durability_is_named() {
    let mut look = changing("durability: sync", "");
    look.nodes.values_mut().filter_map(|node| node.applied.as_mut()).for_each(|applied| applied.inventory = text(""));
    let explained = format!("{:?}", explain(&look, ""));
    assert!(explained.contains("makes commits wait") && explained.contains("quorum-strict"), "{explained}");
}

#[test]
fn changes_of_who_may_connect_need_approval() {
    let shop =
        |keys: &str| format!("postgresql: {{roles: [app, report], databases: [{{name: shop, owner: app, {keys}}}]}}");
    let lockout = ["these roles lose their sessions, and can no longer connect to database shop: report"];
    for admitted in ["connect: [report]", "connect: [], grants: [{role: report, access: read}]"] {
        assert_eq!(english(&between(&shop(admitted), &shop("connect: []")).lockouts), lockout, "{admitted}");
        let opened = between(&shop(admitted), &shop(""));
        assert!(opened.needs_option() && opened.lockouts.is_empty(), "{admitted}");
    }
    assert_eq!(
        between(&shop("connect: [report]"), &shop("connect: [], grants: [{role: report, access: read}]")).lockouts,
        []
    );
}

#[test]
fn a_role_that_leaves_connect_raises_the_impact() {
    let shop = |connect: &str| {
        format!("postgresql: {{roles: [app, report], databases: [{{name: shop, owner: app, connect: [{connect}]}}]}}")
    };
    let update = |from: &str, to: &str, admitted: &[&str]| {
        let mut look = changing(&shop(from), &shop(to));
        let leader = look.cluster_state.databases.get_mut(&name(LEADER)).unwrap();
        leader.restricted.insert("shop".to_owned(), admitted.iter().map(ToString::to_string).collect());
        look.plan().actions.into_iter().find(|action| action.verb() == quorate::plan::Verb::Sql).unwrap()
    };
    let revokes = update("report", "", &["app", "report"]);
    assert_eq!(revokes.impact, quorate::plan::Impact::RestartReplica);
    assert!(revokes.effect.english().ends_with("are terminated"), "{}", revokes.effect.english());
    assert_eq!(update("", "report", &["app"]).impact, quorate::plan::Impact::None);
}

#[test]
fn a_former_owner_or_member_is_named_as_locked_out() {
    let inventory = |member_of: &str, owner: &str| {
        let roles = format!("[app, readers, {{name: report, member_of: [{member_of}]}}]");
        format!("postgresql: {{roles: {roles}, databases: [{{name: shop, owner: {owner}, connect: [readers]}}]}}")
    };
    let lockouts = between(&inventory("readers", "app"), &inventory("", "readers")).lockouts;
    assert_eq!(
        english(&lockouts),
        ["these roles lose their sessions, and can no longer connect to database shop: app, report"]
    );
}

#[test]
fn the_members_of_a_group_that_leaves_connect_are_named() {
    let inventory = |connect: &str| {
        let roles = "[app, readers, {name: team, member_of: [readers]}, {name: report, member_of: [team]}]";
        format!("postgresql: {{roles: {roles}, databases: [{{name: shop, owner: app, connect: [{connect}]}}]}}")
    };
    let lockouts = english(&between(&inventory("readers"), &inventory("")).lockouts).concat();
    assert!(lockouts.ends_with("database shop: readers, report, team"), "{lockouts}");
}

#[test]
fn the_start_of_the_pool_reset_is_a_risk() {
    let mentions_reset =
        |from, to| english(&between(from, to).effects).concat().contains("lose their session state after");
    assert!(mentions_reset("pgbouncer: {reset: off}", "pgbouncer: on"));
    assert!(!mentions_reset("pgbouncer: on", "pgbouncer: {reset: off}") && !mentions_reset("", "pgbouncer: on"));
}
