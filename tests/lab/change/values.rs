//! Values that can't work: refused by a daemon's own check, by the preflight, or by a start that fails on one replica alone.

use std::collections::BTreeMap;

use serde_json::json;

use super::actions::Plan;
use super::processes::Processes;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::safety::Mode;

/// Every file that is rendered, on every host: its sum.
const SUMS: &str = "cd / && sha256sum etc/etcd/* etc/patroni/* etc/haproxy/* etc/keepalived/* usr/libexec/keepalived/* \
    etc/systemd/system/{etcd,patroni,haproxy,keepalived}.service etc/default/patroni 2>/dev/null; true";

/// Lists the staged files. It skips the large trees of the packages, in which quorate writes nothing.
pub(crate) const FIND_STAGED: &str = "find / -xdev -regextype egrep \
    -regex '/usr/(share|include|lib/(gcc|python3[^/]*|[^/]*-linux-gnu))|/var/lib/dpkg|.*/site-packages/[^/]*' -type d -prune \
    -o -name '.quorate-new-*' -print 2>/dev/null";

/// What is live: the files of all hosts, and the settings in the DCS.
pub(crate) fn live(stage: &Stage) -> BTreeMap<String, String> {
    let mut live: BTreeMap<String, String> =
        NODES.into_iter().map(|node| (node.to_owned(), stage.root(node, &format!("{FIND_STAGED}; {SUMS}")))).collect();
    let (_, settings) = stage.patroni(stage.leader(), "GET", "/config", None);
    live.insert("dcs".to_owned(), settings.to_string());
    live
}

/// The templates that make a file its daemon refuses: name, what is put in place of what, and what is said.
const BROKEN: &[(&str, &str, &str, &[&str])] = &[
    ("haproxy/haproxy.cfg", "mode tcp\n", "mode tpc\n", &["/etc/haproxy/haproxy.cfg", "unknown proxy mode 'tpc'"]),
    (
        "keepalived/keepalived.conf",
        "state BACKUP\n",
        "state BACKUP\n    virtual_ruoter_id 7\n",
        &["/etc/keepalived/keepalived.conf", "virtual_ruoter_id"],
    ),
    ("patroni/patroni.yml", "level: 'INFO'", "level: 'LOUD'", &["/etc/patroni/patroni.yml", "log.level"]),
    (
        "haproxy/haproxy.service",
        "[Service]\n",
        "[Service]\nExecStart=haproxy-of-nowhere -Ws\n",
        &["/etc/systemd/system/haproxy.service"],
    ),
];

/// A file that its daemon refuses goes live nowhere; the good part of the same change doesn't either.
pub(crate) fn refused_files(stage: &mut Stage) {
    let (writer, connector) = (stage.writer(), stage.client(Mode::Connect, 5000, 1));
    let (before, was) = (Processes::of(stage), live(stage));
    let (begin, first) = (writer.good(), connector.good());
    let remembered = stage.remembered();
    stage.set("haproxy.timeout_connect", json!("7s"));
    for (name, from, to, said) in BROKEN {
        stage.template(name, from, to);
        let run = stage.run(APPLY).exits(8);
        for text in [*said, &["no service was started or reconfigured", "quorate apply"]].concat() {
            assert!(run.err.contains(text) || run.out.contains(text), "{name}: {text:?} is not said:\n{}", run.err);
        }
        stage.built_in(name);
        assert_eq!(live(stage), was, "{name}: something went live");
    }
    assert_eq!(Processes::of(stage), before, "a process is another");
    stage.restore(remembered);
    writer.since(begin).assert_uninterrupted();
    connector.since(first).assert_uninterrupted();
}

/// Values that only a running PostgreSQL rejects reach no node.
pub(crate) fn refused_by_postgresql(stage: &mut Stage) {
    let (before, was) = (Processes::of(stage), live(stage));
    let leader = NODES.iter().position(|node| *node == stage.leader()).expect("a node");
    let library = format!("nodes.{leader}.parameters.session_preload_libraries");
    let line = "host app /[ samenet scram-sha-256";
    let statements = json!({"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.max": 5});
    for (key, value, said) in [
        ("postgresql.hba", json!([line]), "invalid regular expression"),
        (
            "postgresql.parameters.ssl_ca_file",
            json!("/nowhere.pem"),
            "/nowhere.pem: the postgres user could not read the file",
        ),
        (&*library, json!("auto_explainn"), "could not access file \"auto_explainn\""),
        ("postgresql.parameters.shared_preload_libraries", json!("/nowhere/library"), "/nowhere/library"),
        ("postgresql.parameters", statements, "5 is outside the valid range for parameter \"pg_stat_statements.max\""),
        ("postgresql.parameters", json!({"auto_explain.log_format": "jsn"}), "rejects auto_explain.log_format = 'jsn'"),
        ("postgresql.roles.1.parameters", json!({"timezone": "Asia/Tokio"}), "\"Asia/Tokio\""),
    ] {
        let remembered = stage.remembered();
        stage.set(key, value);
        let run = stage.run(APPLY).exits(8);
        assert!(run.err.contains(said), "{key}: {said:?} is not said:\n{}", run.err);
        stage.restore(remembered);
    }
    assert_eq!(live(stage), was, "something went live");
    assert_eq!(Processes::of(stage), before, "a process is another");
    stage.run(&["verify"]).exits(0);
    assert_eq!(stage.root("db01", "ls /var/tmp | grep rehearsal || true"), "", "the temporary instance is left");
}

/// A parameter with which PostgreSQL does not start is tried on one replica, and taken back. [`above_the_ceiling`] then
/// performs the restart that is left pending.
pub(crate) fn cannot_start(stage: &mut Stage) {
    let writer = stage.writer();
    // The temporary instance can load this library. Patroni's unit has a private /dev, so the real server cannot.
    for node in NODES {
        stage.root(node, "ln -sf /usr/lib/postgresql/*/lib/auto_explain.so /dev/library.so");
    }
    // PostgreSQL takes a parameter that goes from its file for one that waits for a restart, even if it runs with the default.
    for (name, parameters, after) in [
        ("more memory than there is", json!({"shared_buffers": "900GB"}), 0),
        ("a library that the server cannot read", json!({"shared_preload_libraries": "/dev/library"}), 11),
    ] {
        let remembered = stage.remembered();
        let (before, was, leader) = (Processes::of(stage), live(stage), stage.leader());
        let begin = writer.good();
        for (key, value) in parameters.as_object().expect("a mapping") {
            stage.set(&format!("postgresql.parameters.{key}"), value.clone());
        }
        let run = stage.run(&[APPLY, &["--ignore", "memory.shared_buffers"]].concat()).exits(10);
        if parameters.get("shared_buffers").is_some() {
            // The trial start finds this fault before the replica is stopped.
            assert!(run.err.contains("PostgreSQL was not stopped"), "{name}: {}", run.err);
            assert!(Processes::of(stage).restarted(&before).is_empty(), "{name}");
        } else {
            let replica = restarted_alone(stage, &before, leader);
            assert!(run.err.contains(&replica), "{name}: the replica {replica} is not named:\n{}", run.err);
        }
        stage.restore(remembered);
        let verified = stage.run(&["verify", "--wait", if after == 0 { "300" } else { "10" }]).exits(after);
        assert!(after == 0 || verified.out.contains("WARN  patroni.pending_restart"), "{name}: {}", verified.out);
        assert!(after == 0 || verified.out.contains(" 0 fail"), "{name}: {}", verified.out);
        assert_eq!(live(stage), was, "{name}: not as before");
        writer.since(begin).assert_uninterrupted();
    }
}

/// Demands that PostgreSQL is another on one replica at most, and nothing else is; the replica's name.
fn restarted_alone(stage: &Stage, before: &Processes, leader: &str) -> String {
    let restarted: Vec<String> = Processes::of(stage).restarted(before).into_iter().collect();
    let [one] = &restarted[..] else { panic!("not one process restarted: {restarted:?}") };
    let replica = one.strip_prefix("postgres ").unwrap_or_else(|| panic!("{one} restarted"));
    assert_ne!(replica, leader, "the leader was restarted");
    replica.to_owned()
}

/// A node cannot be renamed. `tests/apply/apply_fake.rs` has the other changes that are refused for the same reason.
pub(crate) fn renamed_node(stage: &mut Stage) {
    let (before, was, remembered) = (Processes::of(stage), live(stage), stage.remembered());
    stage.set("nodes.2.name", json!("db04"));
    stage.set("nodes.2.ssh", json!({"host": "db03"}));
    let refusals = stage.run(&[APPLY, &["--json"]].concat()).exits(5).finding_ids(&["down"]);
    assert!(refusals.iter().any(|id| id.starts_with("change.")), "{refusals:?}");
    assert_eq!(live(stage), was, "something went live");
    assert_eq!(Processes::of(stage), before, "a process is another");
    stage.restore(remembered);
}

/// Without a terminal and without a word of consent nothing above a reload is done.
pub(crate) fn above_the_ceiling(stage: &mut Stage) {
    let (before, was) = (Processes::of(stage), live(stage));
    stage.set("postgresql.parameters.shared_buffers", json!("170MB"));
    for flags in [&["apply"][..], &["apply", "--yes", "--max-impact", "restart-replica"]] {
        let run = stage.run(flags).exits(5);
        assert!(run.err.contains("switchover"), "{}", run.err);
    }
    stage.run(&["plan", "--max-impact", "reload"]).exits(5);
    // A plan that was saved is done as long as nothing moved, and refused when something did.
    let file = stage.work().join("saved.plan");
    let file = file.to_str().expect("a path of ours");
    stage.run(&["plan", "-o", file]).exits(0);
    let moved = stage.remembered();
    stage.set("postgresql.parameters.shared_buffers", json!("171MB"));
    stage.run(&[&["apply", file], &APPLY[1..]].concat()).exits(6);
    stage.restore(moved);
    stage.root("db03", "echo '# by hand' >>/etc/haproxy/haproxy.cfg");
    stage.run(&[&["apply", file], &APPLY[1..]].concat()).exits(6);
    stage.root("db03", "sed -i '$d' /etc/haproxy/haproxy.cfg");
    assert_eq!(live(stage), was, "something went live");
    assert_eq!(Processes::of(stage), before, "a process is another");
    stage.run(&["plan", "-o", file]).exits(0);
    stage.run(&[&["apply", file], &APPLY[1..]].concat()).exits(0);
    assert_eq!(stage.everywhere("SHOW shared_buffers"), NODES.map(|_| "170MB".to_owned()));
    assert!(Plan::of(stage).ids.is_empty());
}
