//! A Patroni cluster that was built by hand on db04 to db06, from the packages of Debian 11: PostgreSQL 13, Patroni 2.0, etcd's v2 API,
//! MD5 passwords even on the socket, and no TLS.

use std::fs;

use serde_json::json;

use super::{CUTOVER, assert_refused, finish, follow_source, inspect, is_promoted, new_hosts};
use crate::change::kills::killed_when;
use crate::change::stage::{NODES, Stage};
use crate::harness::{fed, until};
use crate::safety::{PASSWORD, Target};

const HOSTS: [&str; 3] = ["db04", "db05", "db06"];
const PATRONICTL: &str = "patronictl -c /etc/patroni/config.yml";
const DATA: &str = "/var/lib/postgresql/13/data";

/// Takes the host's name, its address and etcd's member list.
const INSTALL: &str = r"set -e; export DEBIAN_FRONTEND=noninteractive; install='apt-get install -qy --no-install-recommends'
    apt-get -q update; $install postgresql-common
    echo 'create_main_cluster = false' >>/etc/postgresql-common/createcluster.conf
    $install postgresql-13 patroni python3-etcd etcd-server
    systemctl stop etcd; systemctl disable postgresql; rm -rf /var/lib/etcd/*
    printf '%s\n' ETCD_NAME=$0 ETCD_LISTEN_PEER_URLS=http://$1:2380 ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$1:2380 \
        ETCD_LISTEN_CLIENT_URLS=http://$1:2379 ETCD_ADVERTISE_CLIENT_URLS=http://$1:2379 ETCD_INITIAL_CLUSTER=$2 >/etc/default/etcd
    install -d -o postgres /var/lib/postgresql/13 /var/lib/postgresql/13/archive
    cat >/etc/patroni/config.yml <<END
scope: postgres-cluster
namespace: /db/
name: $0
restapi: {listen: '0.0.0.0:8008', connect_address: '$1:8008'}
etcd: {hosts: '$1:2379'}
bootstrap:
  dcs:
    ttl: 30
    loop_wait: 3
    retry_timeout: 10
    synchronous_mode: on
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        wal_level: replica
        max_wal_senders: 5
        max_replication_slots: 5
        checkpoint_timeout: 30
        synchronous_commit: 'on'
        archive_mode: 'on'
        archive_command: 'test ! -f /var/lib/postgresql/13/archive/%f && cp %p /var/lib/postgresql/13/archive/%f'
        archive_timeout: 300
  initdb: [encoding: UTF8, data-checksums]
  pg_hba: [host replication replicator samenet md5, host all all samenet md5]
  users:
    admin: {password: adm-postgres, options: [createrole, createdb]}
postgresql:
  listen: $1:5432
  connect_address: $1:5432
  data_dir: /var/lib/postgresql/13/data
  bin_dir: /usr/lib/postgresql/13/bin
  pgpass: /var/lib/postgresql/pgpass
  authentication:
    replication: {username: replicator, password: rep-postgres}
    superuser: {username: postgres, password: pos-postgres}
  parameters: {unix_socket_directories: /var/run/postgresql, shared_buffers: 64MB, work_mem: 8MB}
END
    systemctl enable --now --no-block etcd patroni";

/// Runs psql with the superuser's password, and the script on standard input.
const PSQL: &str = "PGPASSWORD=pos-postgres psql -XAtq -v ON_ERROR_STOP=1 -U postgres";

fn primary(stage: &Stage) -> &'static str {
    // Until Patroni has chosen a standby, the setting is `*`, which `migrate inspect` refuses.
    let is_chosen = "sync_state = 'sync' AND current_setting('synchronous_standby_names') <> '*'";
    let query = format!("{PSQL} -c \"SELECT count(*) FROM pg_stat_replication WHERE {is_chosen}\"");
    until("a primary with its standby", || {
        HOSTS.into_iter().find(|host| stage.lab().root(host, &query).out.trim() == "1")
    })
}

/// Returns the address of the source's primary.
fn entry(stage: &Stage) -> Target {
    Target { hosts: vec![stage.lab().host_field(primary(stage), "address")], port: 5432 }
}

fn prepend_rules(stage: &Stage, rules: &str) {
    let script = format!(
        "cd {DATA} && cat - pg_hba.conf >/tmp/hba && cat /tmp/hba >pg_hba.conf && kill -HUP $(head -n 1 postmaster.pid)"
    );
    for host in HOSTS {
        fed(&mut stage.lab().shell(host, &script), rules).exits(0);
    }
}

fn build_source(stage: &Stage) {
    let lab = stage.lab();
    let addresses = HOSTS.map(|host| lab.host_field(host, "address"));
    let members: Vec<String> =
        HOSTS.iter().zip(&addresses).map(|(host, address)| format!("{host}=http://{address}:2380")).collect();
    std::thread::scope(|threads| {
        for (host, address) in HOSTS.iter().zip(&addresses) {
            let members = members.join(",");
            threads.spawn(move || fed(lab.shell(host, INSTALL).args([host, address.as_str(), &members]), "").exits(0));
        }
    });
    let count = format!("{PSQL} -c 'SELECT count(*) FROM pg_stat_replication'");
    until("both standbys", || (lab.root(primary(stage), &count).out.trim() == "2").then_some(()));
    lab.watch_through(entry(stage));
    prepend_rules(stage, "local all all md5\n");
}

fn prepare(stage: &mut Stage) {
    let (address, password) = (stage.lab().host_field(primary(stage), "address"), stage.work().join("password"));
    fs::write(&password, "pos-postgres\n").expect("a file of ours");
    let password = password.to_str().expect("a path of ours");
    assert!(inspect(stage, &[&address]).exits(5).err.contains("--password-file"));
    let options = [&address, "--password-file", password, "--json"];
    assert_eq!(inspect(stage, &options).exits(5).finding_ids(&["down"]), ["migration.role"]);
    assert_eq!(stage.get("migrate.source").as_array().map(Vec::len), Some(3));
    stage.secret("replication", "rep-postgres");
    let steps = inspect(stage, &options).exits(0).records("result").remove(0);
    fed(&mut stage.lab().shell(primary(stage), PSQL), steps["sql"].as_str().expect("SQL")).exits(0);
    stage.root(HOSTS[0], &steps["slot_command"].as_str().expect("a command").replace("patronictl", PATRONICTL));
    let rules: Vec<&str> = steps["hba"].as_array().expect("a list").iter().filter_map(|rule| rule.as_str()).collect();
    prepend_rules(stage, &(rules.join("\n") + "\n"));
}

/// Selects Patroni 3, which calls a primary `master`. It runs with the dependencies of the default release.
fn pin_patroni_3(stage: &mut Stage) {
    const VERSION: &str = "3.3.11";
    const SHA256: &str = "0379f5c99dc465acd753437aa148f47f7c2dc9417338e101a4f5432ea6f53f4b";
    let requirements = include_str!("../../../../templates/build/patroni-4.1.6.txt");
    let file = stage.work().join("patroni-3.txt");
    let pinned = requirements.replace("patroni==4.1.6", &format!("patroni=={VERSION} --hash=sha256:{SHA256}"));
    fs::write(&file, pinned).expect("a file of ours");
    stage.set("patroni.version", json!(VERSION));
    stage.set(
        "artifacts.pins",
        json!([{"component": "patroni", "version": VERSION, "kind": "requirements", "file": file}]),
    );
}

#[test]
fn patroni_cluster() {
    let mut stage = new_hosts("migrate-hand", &["--nodes", "6", "--suite", "bullseye"]);
    pin_patroni_3(&mut stage);
    stage.set("haproxy.install", json!("package"));
    stage.set("keepalived.install", json!("package"));
    // The shared backup repository needs the same UID on all nodes. The host that builds would install its packages in another order.
    for node in NODES {
        stage.root(
            node,
            "useradd --system --uid 800 --user-group --home /var/lib/postgresql --shell /bin/bash postgres",
        );
    }
    build_source(&stage);
    prepare(&mut stage);
    follow_source(&mut stage);

    let former = primary(&stage);
    let synchronous = stage.root(
        former,
        &format!("{PSQL} -c \"SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'\""),
    );
    stage.root(former, &format!("{PATRONICTL} switchover --force --master {former} --candidate {synchronous}"));
    until("the switchover", || (primary(&stage) != former).then_some(()));
    stage.safety().follow(entry(&stage));
    stage.wait_until_healthy();

    assert_refused(&stage, &["migration.autostart", "migration.manager", "migration.running"]);
    let last = primary(&stage);
    stage.root(last, &format!("{PATRONICTL} pause --wait"));
    for host in HOSTS {
        stage.root(host, "systemctl disable --now patroni");
    }
    stage.writer().good();
    stage.root(
        last,
        &format!("cd / && runuser -u postgres -- /usr/lib/postgresql/13/bin/pg_ctl stop -m fast -D {DATA}"),
    );
    stage.switch_off(former);
    assert_refused(&stage, &["migration.unseen"]);
    let confirmed = [&CUTOVER[..], &["--source-is-off"]].concat();
    killed_when(&stage, &confirmed, |line| line.contains("promoting the cluster"));
    let resumed = until("the lock", || Some(stage.run(&confirmed)).filter(|run| run.code != 6));
    assert!(matches!(resumed.code, 0 | 11), "{resumed:?}");
    assert!(is_promoted(&stage));

    let mut stage = finish(stage, &["postgresql.md5"]);
    let change =
        format!("ALTER ROLE lab PASSWORD '{}'; ALTER ROLE admin PASSWORD 'adm-postgres'", PASSWORD.replace('\'', "''"));
    stage.lab().psql(stage.leader(), "postgres", &change).exits(0);
    stage.set("postgresql.md5_passwords", serde_json::Value::Null);
    stage.run(&["apply", "--yes"]).exits(0);
    stage.client(crate::safety::Mode::Login, 5000, 1).good();
    stage.down();
}
