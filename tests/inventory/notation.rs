//! Input that has only one meaning is accepted, and gives the same cluster as the usual notation.

use std::fmt::Write as _;
use std::path::Path;

use quorate::cluster::{Cluster, member_slot};
use quorate::inventory;

pub(super) const MINIMAL: &str = include_str!("../inventories/valid/minimal.yml");

pub(super) fn cluster(text: &str) -> Cluster {
    inventory::parse(text, Path::new("/prod.yml")).unwrap_or_else(|error| panic!("{text}\n{error}"))
}

fn assert_same(written: &Cluster, usual: &Cluster) {
    assert_eq!(format!("{written:?}"), format!("{usual:?}"));
}

fn with(extra: &str) -> Cluster {
    cluster(&format!("{MINIMAL}{extra}\n"))
}

#[test]
fn other_notations_give_the_same_cluster() {
    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAICqF1K5sDv4HzmI5DbvVNnuN3Ya1V52ZZYQPwWb4VMO7";
    for (written, usual) in [
        (
            "postgresql: {version: \"17\", port: '6432', parameters: {max_connections: \"300\"}}",
            "postgresql: {version: 17, port: 6432, parameters: {max_connections: '300'}}",
        ),
        ("patroni: {failsafe_mode: \"False\"}", "patroni: {failsafe_mode: off}"),
        (
            "durability: Async\ntls: false\npatroni: {watchdog: off}",
            "durability: async\ntls: off\npatroni: {watchdog: off}",
        ),
        (
            "postgresql: {parameters: {TimeZone: Asia/Tokyo, DateStyle: 'iso, ymd', Auto_Explain.Log_Analyze: on}}",
            "postgresql: {parameters: {timezone: Asia/Tokyo, datestyle: 'iso, ymd', auto_explain.log_analyze: on}}",
        ),
        (
            "backup: {repository: /mnt/b, at: 2:05, keep: 3 weeks}",
            "backup: {repository: /mnt/b, at: '02:05', keep: 21d}",
        ),
        ("backup: {repository: /mnt/b, at: 22:00:00}", "backup: {repository: /mnt/b, at: '22:00'}"),
        (
            "haproxy: {timeout_connect: 3000ms, timeout_client: 2 hours}",
            "haproxy: {timeout_connect: 3s, timeout_client: 2h}",
        ),
        (
            "etcd: {version: v3.5.35, quota: 4G, data_dir: /srv/etcd/}",
            "etcd: {version: 3.5.35, quota: 4GB, data_dir: /srv/etcd}",
        ),
        ("firewall: {allow_from: 10.1.0.0/16}", "firewall: {allow_from: [10.1.0.0/16]}"),
        ("keepalived: {order: [DB03, db01, Db02]}", "keepalived: {order: [db03, db01, db02]}"),
        ("postgresql: {roles: [app, !!str 2024]}", "postgresql: {roles: [{name: app}, {name: '2024'}]}"),
        (&format!("ssh: {{host_key: {KEY} root@db01}}"), &format!("ssh: {{host_key: {KEY}}}")),
        ("# 👩‍💻 ❤️‍🔥 🏴\u{e0067}\u{e0062}\u{e0065}\u{e006e}\u{e0067}\u{e007f}\n---", ""),
    ] {
        assert_same(&with(written), &with(usual));
    }
}

#[test]
fn addresses_may_have_a_prefix_length() {
    let vip = |value: &str| cluster(&MINIMAL.replace("192.168.13.48", value));
    let usual = vip("{address: 192.168.13.48, prefix: 24}");
    assert_eq!(usual.vip().and_then(|vip| vip.prefix), Some(24));
    for written in ["192.168.13.48/24", "{address: 192.168.13.48/24}", "{address: 192.168.13.48/24, prefix: 24}"] {
        assert_same(&vip(written), &usual);
    }
    assert_same(&cluster(&MINIMAL.replace("192.168.13.45", "192.168.13.45/24")), &cluster(MINIMAL));
}

#[test]
fn roles_and_databases_keep_their_names() {
    let longest = "あ".repeat(21);
    for name in ["AppUser", "my-app", "営業", "it's \"a\", b\\c", " a ", "2024", "Public", "a{{b", "x: #y", &longest]
    {
        let quoted = serde_json::to_string(name).expect("JSON");
        let postgresql = with(&format!(
            "postgresql: {{parameters: {{wal_level: logical}}, roles: [{{name: {quoted}}}],\n  \
             databases: [{{name: {quoted}, owner: {quoted}}}], slots: [{{name: cdc, database: {quoted}}}]}}"
        ))
        .postgresql;
        let (database, slot) =
            (&postgresql.databases[0], postgresql.slots[0].decoding.as_ref().expect("a logical slot"));
        let names = [&postgresql.roles[0].name, &database.name, &database.owner, &slot.database];
        assert_eq!(names.map(ToString::to_string), [name; 4]);
    }
    let databases = with("postgresql: {databases: [2024, 007, 1.10, yes, Sales, sales, pg_app]}").postgresql.databases;
    let names: Vec<&str> = databases.iter().map(|database| database.name.as_str()).collect();
    assert_eq!(names, ["2024", "007", "1.10", "yes", "Sales", "sales", "pg_app"]);
}

#[test]
fn node_names_keep_their_spelling_and_get_the_slot_that_patroni_uses() {
    for (name, slot) in [("DB01", "db01"), ("db01.example.com", "db01_example_com"), ("Pg-1.Corp_A", "pg_1_corp_a")] {
        let node = cluster(&MINIMAL.replace("db01", name)).nodes.remove(0);
        assert_eq!((node.name.as_str(), member_slot(&node.name).as_str()), (name, slot));
        assert_eq!(node.ssh.host, "192.168.13.45");
    }
    assert_eq!(cluster(&MINIMAL.replace("pg-prod", "PG-Prod")).name.as_str(), "PG-Prod");
}

#[test]
fn directory_logins_are_accepted() {
    for user in
        ["first.last@corp.example", "CORP\\first.last", "CORP+ops", "First Last@subdomain.corporation.example.com"]
    {
        assert_eq!(with(&format!("ssh: {{user: {user}}}")).nodes[0].ssh.user.as_deref(), Some(user));
    }
}

#[test]
fn aliases_and_merge_keys_are_expanded() {
    let text = "x-a: &a {user: ops, port: 2222}\nx-b: &b {user: other, agent: yes}\ncluster: &name pg\nnodes:\n\
        - {name: db01, address: 10.0.0.1, ssh: *a}\n\
        - {name: db02, address: 10.0.0.2, ssh: {port: 22, <<: *a}}\n\
        - {name: db03, address: 10.0.0.3, ssh: {<<: [*a, *b], port: 23}}\n\
        vip: 10.0.0.9\npostgresql: {databases: [*name]}\n";
    let cluster = cluster(text);
    let logins: Vec<_> =
        cluster.nodes.iter().map(|node| (node.ssh.user.as_deref(), node.ssh.port, node.ssh.agent)).collect();
    let ops = Some("ops");
    assert_eq!(logins, [(ops, Some(2222), false), (ops, Some(22), false), (ops, Some(23), true)]);
    assert_eq!(cluster.postgresql.databases[0].name.as_str(), "pg");
}

/// Returns an inventory with as many roles as databases, all with long names and parameters.
pub(super) fn many(count: usize) -> String {
    let mut text = format!("{MINIMAL}postgresql:\n  roles:\n");
    let parameters = "      parameters: {statement_timeout: 30s, work_mem: 16MB, search_path: 'app, public'}";
    for number in 0..count {
        writeln!(text, "    - name: Role {number:058}\n      createdb: yes\n{parameters}").expect("a string");
    }
    text.push_str("  databases:\n");
    for number in 0..count {
        writeln!(text, "    - name: Base {number:058}\n      owner: Role {number:058}\n{parameters}")
            .expect("a string");
    }
    text
}

#[test]
fn five_thousand_roles_and_databases_are_read() {
    let postgresql = cluster(&many(5000)).postgresql;
    assert_eq!((postgresql.roles.len(), postgresql.databases.len()), (5000, 5000));
    assert_eq!(postgresql.databases[4999].owner, postgresql.roles[4999].name);
}
