//! Whatever the inventory lacks needs consent, and no value is shown.

use quorate::plan::adoption::{CONSENTS, is_obstacle};
use serde_json::json;

use super::fixture::{Old, assert_fails, assert_passes};

#[test]
fn each_loss_is_reported_by_its_key() {
    let old = Old::article;
    let archive = |command| old().parameters(&[("archive_mode", "on"), ("archive_command", command)]);
    let rule = |rule: &str| old().with(|old| old.server["rules"] = json!([rule, "host all all all md5"]));
    let cases = [
        (rule("host all all 127.0.0.1 255.255.255.255 md5"), "hba", "127.0.0.1/32"),
        (rule("local all all md5"), "hba", "only the operating system user postgres"),
        (old().record("pgbouncer", "pid", "9"), "hba", "pgbouncer"),
        (old().replace("keepalived", "10.0.0.9", "10.0.0.9 dev ens192 label ens192:0"), "keepalived", "label"),
        (old().append("patroni", "    callbacks: {on_stop: /bin/canary}"), "callbacks", "postgresql.callbacks.on_stop"),
        (
            old().with(|old| old.api["config"]["postgresql"]["pre_promote"] = json!("canary")),
            "callbacks",
            "pre_promote",
        ),
        (old().append("keepalived", "notify_master /bin/canary"), "callbacks", "notify_master"),
        (archive("cp %p /archive/%f"), "archiving", "archive_command"),
        (archive("AWS_SECRET_ACCESS_KEY=canary wal-g wal-push %p"), "archiving", "archive_command"),
        (
            old().append("patroni", "    recovery_conf: {restore_command: 'PGPASSWORD=canary get %f'}"),
            "archiving",
            "restore_command",
        ),
        (rule("local all all trust"), "hba", "local all all trust"),
        (rule("host all all all ldap ldapserver=a ldapbindpasswd=canary"), "hba", "host all all,postgres all ldap"),
        (rule("host replication replicator 10.9.0.1 255.255.255.255 md5"), "hba", "10.9.0.1/32"),
        (old().with(|old| old.server["maps"] = json!(["operators"])), "hba", "operators"),
        (old().parameters(&[("fsync", "off")]), "parameters", "fsync"),
        (old().parameters(&[("app.jwt_secret", "canary")]), "parameters", "app.jwt_secret"),
        (old().record("patroni", "environment", "LANG=C\0WALG_S3_PREFIX=canary"), "environment", "WALG_S3_PREFIX"),
        (
            old().record("patroni", "unit_text", "# /etc/systemd/system/patroni.service\nType=simple\nMemoryMax=1G"),
            "environment",
            "MemoryMax",
        ),
        (old().append("patroni", "new_feature: {token: canary}"), "settings", "new_feature.token"),
        (old().append("patroni", "    create_replica_methods: [wal_g]"), "settings", "create_replica_methods"),
        (
            old().with(|old| old.api["config"]["maximum_lag_on_syncnode"] = json!(4096)),
            "settings",
            "maximum_lag_on_syncnode",
        ),
        (old().record("etcd", "environment", "ETCD_CERT_FILE=/canary"), "settings", "cert-file"),
        (old().append("haproxy", "    tcp-request content reject if canary"), "haproxy", "tcp-request"),
        (old().replace("haproxy", "r3 10.0.0.3:5432", "r3 10.0.0.3:5432 backup"), "haproxy", "server backup"),
        (old().replace("haproxy", "    server r3 10.0.0.3:5432 check port 8008\n", ""), "haproxy", "member3"),
        (old().append("haproxy", "    server r4 10.0.0.4:5432"), "haproxy", "10.0.0.4"),
        (old().replace("haproxy", "OPTIONS/replica", "GET /replica?tag_zone=canary"), "haproxy", "tag_zone"),
        (old().replace("keepalived", "killall -0 haproxy", "/bin/canary"), "keepalived", "track_script chk_haproxy"),
        (old().append("keepalived", "virtual_routes {\n10.1.0.0/16 via canary\n}"), "keepalived", "virtual_routes"),
    ];
    for (old, id, mention) in cases {
        let (findings, id) = (old.findings(), format!("adopt.{id}"));
        assert_fails(&findings, &id, mention);
        assert!(CONSENTS.contains(&id.as_str()) && !findings.iter().any(is_obstacle));
    }
}

#[test]
fn what_has_no_effect_or_is_kept_is_no_loss() {
    let old = Old::article;
    for old in [
        old().append(
            "patroni",
            "    callbacks: {}\n    wal_e: {command: canary}\n    watchdog: {mode: required}\nttl: 5\npg_hba: [canary]",
        ),
        old().append("patroni", "    create_replica_methods: [pg_clonecluster]"),
        old().parameters(&[("archive_command", "cp %p /canary/%f")]),
        old().parameters(&[("archive_mode", "on"), ("archive_command", "/bin/true")]),
        old().parameters(&[("archive_mode", "on"), ("archive_command", "pgbackrest --stanza=shop archive-push %p")]),
        old().parameters(&[("synchronous_standby_names", "member2"), ("primary_conninfo", "password=canary")]),
    ] {
        assert_passes(&old.findings());
    }
    let limit = old().record("patroni", "unit_text", "# /etc/systemd/system/patroni.service\nLimitMEMLOCK=infinity");
    assert_passes(&limit.findings_after("patroni:\n", "patroni:\n  unit: [LimitMEMLOCK=infinity]\n"));
    let rules = json!([
        "local all postgres peer",
        "local all all md5",
        "host all all ::1/128 md5",
        "host replication all 127.0.0.1/32 md5"
    ]);
    let unused =
        old().parameters(&[("listen_addresses", "10.0.0.1,10.0.0.2,10.0.0.3")]).record("pgbouncer", "pid", "9");
    assert_passes(&unused.with(|old| old.server["rules"] = rules).findings());
}

#[test]
fn an_edit_of_the_inventory_is_compared_with_the_hosts() {
    let old = Old::article().with(|old| {
        old.server["slots"] = json!([{"name": "barman"}]);
        old.server["rules"] = json!(["host secrets all all reject", "host all all all md5"]);
    });
    for (from, to, id, mention) in [
        ("work_mem: \"8MB\"", "work_mem: 4MB", "adopt.parameters", "work_mem"),
        ("failsafe_mode: false", "failsafe_mode: true", "adopt.settings", "failsafe_mode"),
        ("  replica_max_lag: 1TB\n", "", "adopt.haproxy", "16MB"),
        ("{name: \"barman\"}", "other", "adopt.slots", "barman"),
        ("    - \"host secrets all all reject\"\n", "", "adopt.hba", "host secrets all all reject"),
        ("durability: sync-strict", "durability: sync", "adopt.inventory", "sync-strict"),
        ("data_dir: /srv/data", "data_dir: /srv/other", "adopt.inventory", "/srv/data"),
        ("tls: off", "tls: allow", "adopt.inventory", "tls"),
        ("replica_port: 5001", "replica_port: 5005", "adopt.proxy", "5001"),
        ("etcd:\n", "etcd:\n  data_dir: /var/lib/etcd\n", "adopt.etcd", "default.etcd"),
    ] {
        assert_fails(&old.findings_after(from, to), id, mention);
    }
}
