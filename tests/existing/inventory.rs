//! The inventory and the secrets describe the old cluster.

use quorate::cluster::{Durability, NodeRole, Readers, Secret, Watchdog};
use quorate::existing::{NO_LAG_LIMIT, Program};
use quorate::health::Verifier;
use quorate::inventory;
use serde_json::json;

use super::fixture::{Old, assert_passes};

fn secrets(old: &Old, given: Option<&str>) -> String {
    let given = given.map(|password| Secret::new(password.to_owned()));
    String::from_utf8(inventory::existing_secrets(&old.existing(), &old.cluster(), given.as_ref()).unwrap()).unwrap()
}

#[test]
fn the_article_is_described_without_a_loss() {
    let old = Old::article();
    assert_passes(&old.findings());
    let cluster = old.cluster();
    let names: Vec<&str> = cluster.vip_candidates().map(|node| node.name.as_str()).collect();
    assert_eq!(names, ["member3", "member2", "member1"]);
    assert_eq!((cluster.name.as_str(), cluster.patroni.namespace.as_str()), ("shop", "db"));
    assert_eq!(
        (cluster.durability, cluster.timings.ttl, cluster.primary_start_timeout()),
        (Durability::SyncStrict, 30, 300)
    );
    assert_eq!((cluster.patroni.failsafe_mode, cluster.patroni.watchdog), (false, Watchdog::Off));
    assert_eq!((cluster.haproxy.replica_max_lag, cluster.haproxy.timeout_client), (NO_LAG_LIMIT, 1800));
    assert_eq!((cluster.vip().unwrap().address.to_string(), cluster.keepalived.router_id), ("10.0.0.9".to_owned(), 51));
    assert!(cluster.nodes.iter().all(|node| node.interface.as_ref().unwrap().as_str() == "ens192"));
    assert_eq!(
        cluster.postgresql.hba.iter().map(ToString::to_string).collect::<Vec<_>>(),
        ["host all all,postgres 10.0.0.0/24 scram-sha-256"]
    );
    assert!(old.inventory().contains("autovacuum: \"on\"") && cluster.postgresql.max_connections() == 100);
}

#[test]
fn variables_override_patronis_file() {
    let variables =
        "PATRONI_NAME=other@\0PATRONI_RESTAPI_LISTEN=0.0.0.0:8010\0PATRONI_REPLICATION_PASSWORD=from-the-unit";
    let old = Old::article().record("patroni", "environment", variables);
    assert_eq!((old.cluster().nodes[0].name.as_str(), old.cluster().patroni.port), ("other3", 8010));
    assert!(secrets(&old, None).contains("replication: \"from-the-unit\""));
}

#[test]
fn tags_further_ports_and_the_copy_rate_are_kept() {
    let route = "listen any\n bind :5002\n option httpchk GET /read-only?lag=10MB\n server a 10.0.0.1:5432\n server b 10.0.0.2:5432";
    let old = Old::article()
        .append("haproxy", route)
        .append("patroni", "    basebackup: [verbose, {max-rate: 100M}]\nwatchdog: {mode: required}")
        .replace("patroni", "nofailover: false", "failover_priority: @");
    assert_passes(&old.findings());
    let cluster = old.cluster();
    let route = &cluster.haproxy.routes[0];
    assert_eq!((route.port, route.to, route.max_lag, route.nodes.len()), (5002, Readers::Any, Some(10 << 20), 2));
    assert_eq!((cluster.patroni.copy_rate, cluster.patroni.watchdog), (Some(100 << 20), Watchdog::Required));
    assert_eq!(cluster.nodes[0].tags.failover_priority, Some(3));
}

#[test]
fn a_logical_slot_becomes_permanent_without_a_new_limit() {
    let old = Old::article().with(|old| {
        old.server["slots"] = json!([{"name": "member2"}, {"name": "cdc", "database": "app", "plugin": "wal2json"}]);
    });
    assert_passes(&old.findings());
    let postgresql = old.cluster().postgresql;
    assert_eq!(postgresql.slots.iter().map(|slot| slot.name.as_str()).collect::<Vec<_>>(), ["cdc"]);
    assert_eq!(postgresql.number("max_slot_wal_keep_size"), Some(-1));
}

#[test]
fn tls_keeps_its_files_and_stays_required() {
    let old = Old::article()
        .parameters(&[("ssl", "on"), ("ssl_cert_file", "server.crt"), ("ssl_key_file", "/etc/ssl/key.pem")])
        .with(|old| old.server["rules"] = json!(["hostssl all all 0.0.0.0 0.0.0.0 md5"]));
    assert_passes(&old.findings());
    assert!(old.inventory().contains("ssl_cert_file: \"/srv/data/server.crt\""));
    assert_eq!(old.cluster().postgresql.hba.last().unwrap().to_string(), "hostnossl all all all reject");
}

#[test]
fn another_dcs_is_left_alone_and_etcd_gets_free_ports() {
    let old = Old::article()
        .record("etcd", "unit", "shared-etcd.service")
        .with(|old| old.api["etcd"]["foreign_keys"] = json!(4));
    let mut existing = old.existing();
    assert!(existing.hosts.iter().all(|host| host.service(Program::Etcd).is_none()));
    existing.hosts[1].ports.extend([2379, 2380]);
    let settings = existing.settings();
    assert_eq!(settings.iter().find(|setting| setting.key == "etcd.client_port").unwrap().value, "2389");
}

#[test]
fn the_other_hosts_are_found() {
    let old = Old::article().append("keepalived", "unicast_peer {\n10.0.0.7\n}").with(|old| old.hosts.truncate(1));
    assert_eq!(old.existing().missing_hosts(), ["10.0.0.2", "10.0.0.3", "10.0.0.7"]);
}

#[test]
fn a_witness_and_a_separate_proxy_keep_their_roles() {
    let old = Old::article().with(|old| {
        old.hosts[2].retain(|program, _| matches!(*program, "etcd" | "haproxy"));
        old.hosts[..2]
            .iter_mut()
            .for_each(|host| host.retain(|program, _| !matches!(*program, "haproxy" | "keepalived")));
    });
    let roles: Vec<Vec<NodeRole>> =
        old.cluster().nodes.into_iter().map(|node| node.roles.into_iter().collect()).collect();
    let database = vec![NodeRole::Voter, NodeRole::Database];
    assert_eq!(roles, [database.clone(), database, vec![NodeRole::Voter, NodeRole::Proxy]]);
}

#[test]
fn no_password_changes() {
    let text = secrets(&Old::article(), None);
    assert!(text.contains("superuser: \"canary-postgres\"") && text.contains("replication: \"canary-replicator\""));
    let verifier = Verifier::text_for("the-real-one", b"salt");
    let single = Old::single().with(|old| old.server["verifiers"] = json!({"postgres": verifier}));
    assert_passes(&single.findings());
    assert_eq!(single.existing().hosts[0].service(Program::Postgresql).unwrap().unit, "postgresql@17-main.service");
    assert!(secrets(&single, None).contains(&verifier) && secrets(&single, Some("a-wrong-one")).contains(&verifier));
    assert!(secrets(&single, Some("the-real-one")).contains("superuser: \"the-real-one\""));
}
