//! A plan without hosts is the plan that hosts with the former inventory would give.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::collections::BTreeSet;
use std::path::Path;

use quorate::component::rules;
use quorate::health::Level;
use quorate::inventory::{self, cluster_settings};
use quorate::observe::{AssumedCluster, Events, Extent, Observation, ObserveError, RunContext, observe};
use quorate::plan::Explanation;

use crate::fake::Shared;
use crate::fake::bench::Bench;

/// Returns an inventory with three nodes. An item of `edits` is a line, or `db0N KEYS` for a new node or more keys of a node.
fn text(edits: &[&str]) -> String {
    let node = |number: u8| {
        let keys = edits.iter().find_map(|edit| edit.strip_prefix(&format!("db0{number} ")));
        let address = if number <= 3 { 44 + number } else { 45 + number };
        (number <= 3 || keys.is_some())
            .then(|| format!("{{name: db0{number}, address: 192.168.13.{address}, {}}}", keys.unwrap_or_default()))
    };
    let mut lines = vec![format!("nodes: [{}]", (1..=5).filter_map(node).collect::<Vec<_>>().join(", "))];
    for line in edits.iter().filter(|edit| !edit.starts_with("db0")).chain(&["cluster: ha", "vip: 192.168.13.48"]) {
        let key = line.split_inclusive(':').next().unwrap();
        if !lines.iter().any(|other| other.starts_with(key)) {
            lines.push((*line).to_owned());
        }
    }
    lines.join("\n")
}

fn bench(edits: &[&str]) -> Bench {
    let text = text(edits);
    let mut bench =
        Bench::of(inventory::parse(&text, Path::new("/nowhere/ha.yml")).unwrap_or_else(|error| panic!("{error}")));
    bench.operator.inventory = text;
    bench
}

/// Returns the refusals of a plan, or else its actions with their impact and the protection that it removes.
fn outcome(context: &RunContext<'_>, observation: &Observation, permitted: Result<(), ObserveError>) -> Vec<String> {
    if let Err(ObserveError::Refused(findings)) = permitted {
        let refusals =
            findings.iter().filter(|finding| finding.level == Level::Down && finding.id.starts_with("change."));
        let refusals: Vec<String> = refusals.map(|finding| format!("{} {}", finding.id, finding.subject)).collect();
        if !refusals.is_empty() {
            return refusals;
        }
    }
    let (situation, plan) = (observation.situation(context), &observation.plan);
    let losses =
        Explanation::of(situation, plan, context.secrets, &context.operator.inventory, cluster_settings).losses;
    let mut lines: Vec<String> = plan.actions.iter().map(|action| format!("{} {}", action.id, action.impact)).collect();
    // The order of the etcd members depends on which of them is the leader.
    lines.sort();
    lines.extend(losses.iter().map(|loss| format!("loses {}", loss.kind)));
    lines.extend(observation.detour.map(|detour| format!("{detour:?}")));
    lines
}

/// Compares both plans for each change of an installed inventory. Returns the rows of the table of changes that they have used.
fn compare(installed: &[&str], changes: &[&[&str]]) -> BTreeSet<&'static str> {
    let old = bench(installed);
    let (hosts, mut rows, mut differences) = (old.world(), BTreeSet::new(), Vec::new());
    hosts.with(|world| world.archive = Some((world.clock, |_| "backup|full|60|".to_owned())));
    old.run(&hosts).outcome.unwrap();
    for change in changes {
        let new = bench(&[change, installed].concat());
        let world = Shared::of(hosts.with(|world| world.clone()));
        world.with(|world| world.add_hosts(&new.cluster));
        new.within(&world, async |context| {
            let real = observe(context, &world.fleet(), &Events::channel().0, Extent::Plan).await.unwrap();
            let cluster = AssumedCluster::new(context, &old.cluster, &old.operator.inventory, None).unwrap();
            let assumed = cluster.observe(context).await.unwrap();
            rows.extend(real.plan.actions.iter().flat_map(|action| &action.rules));
            rows.extend(real.plan.refused.iter().map(|refusal| refusal.rule));
            let real = outcome(context, &real, real.permitted(context));
            let assumed = outcome(context, &assumed, assumed.permitted_change(context));
            if real != assumed {
                differences.push(format!("{change:?}\n  hosts:   {real:?}\n  assumed: {assumed:?}"));
            }
        });
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    rows
}

#[test]
fn the_usual_changes_have_the_same_plan_without_hosts() {
    let changes: &[&[&str]] = &[
        &[],
        &["postgresql: {parameters: {shared_buffers: 512MB}}"],
        &["postgresql: {version: 18, packages: pgdg}"],
        &["haproxy: {primary_port: 15000}"],
        &["durability: async\npatroni: {watchdog: off}"],
    ];
    assert!(compare(&[], changes).contains("settings.restart"));
}

const OF_THE_DEFAULTS: &[&[&str]] = &[
    &["cluster: other"],
    &["vip: 192.168.13.60"],
    &["vip: none"],
    &["protect: yes"],
    &["durability: quorum"],
    &["durability: sync-strict", "postgresql: {parameters: {huge_pages: off}}"],
    &["tls: off"],
    &["tls: require"],
    &["firewall: close"],
    &["monitoring: {allow_from: 192.168.13.10, postgres_exporter: on, haproxy_exporter: on}"],
    &["timings: {preset: safe}"],
    &["timings: {advert_interval: 2s}"],
    &["etcd: {data_dir: /srv/etcd}"],
    &["etcd: {client_port: 12379}"],
    &["etcd: {quota: 4GB}"],
    &["etcd: {auth: off}"],
    &["etcd: {unit: [NoNewPrivileges=no]}"],
    &["etcd: {install: release}"],
    &["etcd: {version: 3.5.35}"],
    &["postgresql: {parameters: {work_mem: 77MB}}"],
    &["postgresql: {parameters: {statement_timeout: 1min}}"],
    &["postgresql: {parameters: {max_connections: 500}}"],
    &["postgresql: {parameters: {max_connections: 120}}"],
    &["postgresql: {parameters: {max_prepared_transactions: 10}}"],
    &["postgresql: {parameters: {track_activity_query_size: 4096}}"],
    &["postgresql: {parameters: {ssl_cert_file: /etc/ssl/own.crt, ssl_key_file: /etc/ssl/own.key}}"],
    &["postgresql: {parameters: {ssl_ca_file: /etc/ssl/clients.crt}}"],
    &["postgresql: {parameters: {wal_level: logical}, databases: [app], slots: [{name: cdc, database: app}]}"],
    &["postgresql: {roles: [app], databases: [{name: app, owner: app, extensions: [pg_stat_statements]}]}"],
    &["postgresql: {hba: ['host app all samenet scram-sha-256']}"],
    &["postgresql: {port: 5433}"],
    &["postgresql: {data_dir: /srv/pg/data}"],
    &["postgresql: {wal_dir: /srv/wal}"],
    &["patroni: {namespace: db}"],
    &["patroni: {port: 18008}"],
    &["patroni: {version: 4.1.4}"],
    &["patroni: {watchdog: automatic}"],
    &["patroni: {copy_rate: 100MB}"],
    &["patroni: {failsafe_mode: off}"],
    &["patroni: {unit: [NoNewPrivileges=no]}"],
    &["haproxy: {allow_from: 10.0.0.0/8}"],
    &["haproxy: {timeout_client: 1h}"],
    &["haproxy: {unit: [NoNewPrivileges=no]}"],
    &["haproxy: {version: 3.2.26}"],
    &["haproxy: {routes: [{name: reports, port: 5002, to: replicas, nodes: db03, exclusive: yes}]}"],
    &["keepalived: {router_id: 7}"],
    &["keepalived: {order: [db03, db02, db01]}"],
    &["keepalived: {unit: [NoNewPrivileges=no]}"],
    &["keepalived: {version: 2.2.8}"],
    &["pgbouncer: on"],
    &["backup: {repository: /mnt/backup}"],
    &["db01 parameters: {shared_buffers: 256MB}"],
    &["db03 parameters: {shared_buffers: 256MB}"],
    &["db03 parameters: {work_mem: 64MB}"],
    &["db03 parameters: {statement_timeout: 1h}"],
    &["db03 tags: {noloadbalance: yes}"],
    &["db03 delay: 4h"],
    &["db01 delay: 4h"],
    &["db03 roles: [etcd, postgresql]"],
    &["db03 roles: [etcd]"],
    &["db04 roles: [postgresql]"],
    &["db04 ", "db05 "],
];

const WITH_FEATURES: &[&str] = &[
    "protect: yes",
    "firewall: close",
    "pgbouncer: on",
    "monitoring: {allow_from: 192.168.13.10, postgres_exporter: on}",
    "backup: {repository: /mnt/backup}",
    "haproxy: {health_port: 8404, routes: [{name: reports, port: 5002, to: replicas}]}",
    "postgresql: {roles: [app], databases: [app], parameters: {max_prepared_transactions: 10, huge_pages: off}}",
];

const OF_FEATURES: &[&[&str]] = &[
    &[],
    &["protect: no"],
    &["tls: off"],
    &["tls: require"],
    &["firewall: leave"],
    &["firewall: {mode: close, allow_from: 10.0.0.0/8}"],
    &["pgbouncer: off"],
    &["pgbouncer: {primary_port: 16432}"],
    &["pgbouncer: {mode: session}"],
    &["pgbouncer: {max_clients: 5000}"],
    &["pgbouncer: {unit: [NoNewPrivileges=no]}"],
    &["monitoring: {}"],
    &["monitoring: {allow_from: 192.168.13.10, postgres_exporter: on, postgres_exporter_port: 19187}"],
    &["backup: {repository: /mnt/backup, keep: 7d, at: '03:00', rehearse_every: 7d}"],
    &["backup: {repository: /mnt/other}"],
    &["haproxy: {health_port: 8406, allow_from: 10.0.0.0/8}"],
    &["haproxy: {primary_port: 15000, health_port: 8404, routes: [{name: reports, port: 5002, to: any}]}"],
    &["postgresql: {roles: [app], databases: [app], parameters: {huge_pages: off}}"],
    &["postgresql: {roles: [app], databases: [app], parameters: {max_prepared_transactions: 10}}"],
    &[
        "postgresql: {roles: [{name: app, createdb: yes}], parameters: {max_prepared_transactions: 10, huge_pages: off}}",
    ],
];

/// The rows that the first stage of these changes does not reach. They need a firewall on the host, other secrets or certificate files,
/// a second site, a later stage, or the files of another release of quorate.
const NOT_REACHED: &str = "firewalld.policy ufw.rules ufw.unit ufw.boot etcd.initial etcd.trusted patroni.loopback patroni.tls
    patroni.bootstrap patroni.trusted patroni.signed patroni.site_guard patroni.site_condition patroni.site_guard_unit patroni.rewind
    patroni.sysctl patroni.slots patroni.client_encoding patroni.control haproxy.watcher haproxy.lifecycle pgbouncer.sockets
    pgbouncer.password pgbouncer.admin keepalived.reload_check keepalived.member exporter.queries backup.key backup.ca backup.service
    backup.timer";

#[test]
#[ignore = "slow"]
fn each_row_of_the_table_of_changes_has_the_same_plan_without_hosts() {
    let rows = [
        compare(&[], OF_THE_DEFAULTS),
        compare(WITH_FEATURES, OF_FEATURES),
        compare(&["tls: off"], &[&[], &["tls: allow"]]),
        compare(&["tls: off", "pgbouncer: on"], &[&["tls: allow"]]),
    ];
    let unused = rules::all().map(|rule| rule.id).filter(|id| !rows.iter().any(|rows| rows.contains(id)));
    assert_eq!(unused.collect::<Vec<_>>(), NOT_REACHED.split_whitespace().collect::<Vec<_>>());
}
