//! What adoption refuses.

use quorate::cluster::{FileOrigin, SecretName};
use quorate::existing::Existing;
use quorate::plan::adoption::{self, is_obstacle};
use serde_json::json;

use super::fixture::{Old, assert_fails, assert_passes};

#[test]
fn each_obstacle_is_refused() {
    let old = Old::article;
    let web = "listen web\n bind :8080\n server web 10.0.5.5:80";
    let cases = [
        (old().with(|old| old.api["config"]["pause"] = json!(true)), "health", "paused"),
        (old().with(|old| old.api["cluster"]["scheduled_switchover"] = json!({})), "health", "scheduled"),
        (old().with(|old| old.api["cluster"]["members"][2]["state"] = json!("start failed")), "health", "member3"),
        (old().with(|old| old.api["cluster"]["members"][1]["role"] = json!("replica")), "health", "synchronous"),
        (old().with(|old| old.server["pending_restart"] = json!(["shared_buffers"])), "health", "shared_buffers"),
        (old().with(|old| old.server["bin_dir"] = json!("/usr/local/pgsql/bin")), "server", "/usr/local/pgsql/bin"),
        (old().parameters(&[("unix_socket_directories", "/tmp")]), "server", "socket"),
        (old().parameters(&[("listen_addresses", "127.0.0.1")]), "server", "listen"),
        (
            old().with(|old| {
                old.server["slots"] = json!([{"name": "a", "database": "app"}, {"name": "b", "database": "app"}]);
            }),
            "server",
            "at least 6",
        ),
        (old().replace("patroni", "username: replicator", "username: standby"), "role", "standby"),
        (old().record("patroni", "unit", "cron.service"), "unit", "no systemd unit"),
        (old().record("patroni", "user", "dba"), "unit", "dba"),
        (old().record("etcd", "properties", "RequiredBy=patroni.service"), "unit", "patroni.service"),
        (old().record("patroni", "properties", "BoundBy=shop.service multi-user.target"), "unit", "shop.service"),
        (old().record("vip-manager", "pid", "9"), "unit", "vip-manager"),
        (old().append("patroni", "citus: {group: 0}"), "patroni", "citus"),
        (old().append("patroni", "consul: {register_service: yes}"), "patroni", "Consul"),
        (old().replace("patroni", "restapi: {", "restapi: {certfile: /a.pem, "), "patroni", "TLS"),
        (old().with(|old| old.api["config"]["standby_cluster"] = json!({"host": "a"})), "patroni", "standby cluster"),
        (old().with(|old| old.api["etcd"]["foreign_keys"] = json!(1)), "etcd", "other users"),
        (old().with(|old| old.api["etcd"]["foreign_keys"] = json!(null)), "etcd", "cannot list"),
        (old().append("haproxy", web), "proxy", "web"),
        (old().replace("haproxy", "one 10.0.0.1:5432", "one 10.0.0.1:6432"), "proxy", "6432"),
        (old().replace("haproxy", "option httpchk OPTIONS/master", "option pgsql-check"), "proxy", "health check"),
        (old().replace("keepalived", "10.0.0.9", "10.0.0.9\n10.0.0.10"), "proxy", "one address"),
        (old().replace("keepalived", "10.0.0.9", "10.0.0.8").replace("haproxy", "10.0.0.9", "*"), "proxy", "10.0.0.8"),
        (old().append("keepalived", "unicast_peer {\n10.0.0.7\n}"), "host", "10.0.0.7"),
    ];
    for (old, id, mention) in cases {
        let findings: Vec<_> = old.findings().into_iter().filter(is_obstacle).collect();
        assert_fails(&findings, &format!("adopt.{id}"), mention);
    }
}

#[test]
fn the_state_of_each_host_is_checked() {
    type Change = fn(&mut Existing);
    let cases: [(Old, Change, &str, &str); 9] = [
        (
            Old::single(),
            |old| old.hosts[1].enabled_units.extend(["patroni.service".to_owned()]),
            "adopt.unit",
            "enabled",
        ),
        (
            Old::single(),
            |old| {
                let catalog = old.hosts[0].postgresql.as_mut().unwrap().catalog.as_mut().unwrap();
                catalog.origins.insert(catalog.program(), FileOrigin::Package("vendor-postgresql-17".to_owned()));
            },
            "adopt.server",
            "the package postgresql-17",
        ),
        (Old::article(), |old| old.hosts[1].owner = Some("shop".to_owned()), "adopt.installed", "shop"),
        (
            Old::article(),
            |old| old.foreign_passwords.push(("replicator", SecretName::Replication)),
            "adopt.role",
            "replication",
        ),
        (
            Old::article(),
            |old| old.hosts[2].postgresql.as_mut().unwrap().identifier.push('2'),
            "adopt.server",
            "identifier",
        ),
        (
            Old::article(),
            |old| old.hosts[2].postgresql.as_mut().unwrap().data_dir.push('2'),
            "adopt.inventory",
            "/srv/data2",
        ),
        (Old::single(), |old| old.hosts[1].machine.push_str("aarch64"), "adopt.host", "aarch64"),
        (Old::single(), |old| old.hosts[1].ports.extend([5000]), "adopt.port", "5000"),
        (Old::single(), |old| drop(old.hosts.pop()), "adopt.host", "could not be read"),
    ];
    for (old, change, id, mention) in cases {
        let mut existing = old.existing();
        assert_passes(&adoption::findings(&existing, &old.cluster()));
        change(&mut existing);
        assert_fails(&adoption::findings(&existing, &old.cluster()), id, mention);
    }
}

#[test]
fn no_inventory_is_written_for_hosts_that_cannot_be_described() {
    let broken = Old::article().append("patroni", "  canary: [");
    assert_fails(&adoption::undescribable(&broken.existing()), "adopt.host", "could not parse /etc/patroni.yml");
    let alone = Old::single().with(|old| old.hosts.truncate(1));
    assert_fails(&adoption::undescribable(&alone.existing()), "adopt.host", "three hosts");
}

#[test]
fn a_superuser_with_an_md5_password_is_not_locked_out() {
    let old = Old::article().with(|old| old.server["superuser_hash"] = json!("md5"));
    assert_passes(&old.findings());
    assert_fails(&old.findings_after("  md5_passwords: yes\n", ""), "adopt.role", "`postgres`");
}
