//! The table of changes: one case for each row, and what must hold for any change at all.
//!
//! A case is a cluster that is as its inventory says, a change of the inventory or of what lives, and what the plan must be.

#![allow(clippy::unwrap_used, reason = "a case that can't be set up has failed")]

use std::collections::BTreeSet;

use proptest::prelude::*;
use quorate::cluster::{
    Backup, ComponentName, FirewallMode, HbaRule, Identifier, Namespace, ParameterValue, Repository, Secret,
    SecretName, Server, Version, Watchdog,
};
use quorate::component::rules::{self, Cost};
use quorate::component::{changed, firewalld};
use quorate::plan::{Impact, Plan, Verb};

use crate::common;
use crate::common::look::{LEADER, Look, OTHER, ids, name, reasons};

const ETCD_ENV: &str = "/etc/etcd/etcd.env";
const PATRONI_YML: &str = "/etc/patroni/patroni.yml";
const KEEPALIVED_CONF: &str = "/etc/keepalived/keepalived.conf";

/// The look of a cluster that is as desired; rendered once.
fn settled() -> Look {
    static SETTLED: std::sync::LazyLock<Look> = std::sync::LazyLock::new(Look::settled);
    SETTLED.clone()
}

/// Text that stands in a live file in place of another, on every host.
fn live(path: &str, wanted: &str, there: &str) -> Look {
    differing(settled(), path, wanted, there)
}

fn differing(mut look: Look, path: &str, wanted: &str, there: &str) -> Look {
    for node in ["db01", "db02", "db03"] {
        let text = look.live.get_mut(&name(node)).unwrap().get_mut(path).unwrap();
        assert!(text.contains(wanted), "{path} has no {wanted:?}");
        *text = text.replacen(wanted, there, 1);
        let sum = quorate::cluster::sha256(text.as_bytes());
        look = look.has(node, |_, host| drop(host.sums.insert(path.to_owned(), sum)));
    }
    look
}

fn unit(component: &str) -> Look {
    live(&format!("/etc/systemd/system/{component}.service"), "[Service]\n", "[Service]\nNice=1\n")
}

fn wants(change: impl FnOnce(&mut Look)) -> Look {
    settled().wants(change)
}

fn vip(look: &mut Look) -> &mut quorate::cluster::Vip {
    let quorate::cluster::EntryAddress::Vip(vip) = &mut look.cluster.entry else { panic!("the cluster has no VIP") };
    vip
}

fn set(look: &mut Look, parameter: &str, value: i64) {
    look.cluster.postgresql.parameters.insert(Identifier::new(parameter).unwrap(), ParameterValue::Integer(value));
}

fn certificate(look: &mut Look) {
    let path = ParameterValue::Text("/etc/ssl/a.pem".to_owned());
    look.cluster.postgresql.parameters.insert(Identifier::new("ssl_cert_file").unwrap(), path);
}

fn local(look: &mut Look, node: usize, parameter: &str, value: i64) {
    look.cluster.nodes[node].parameters.insert(Identifier::new(parameter).unwrap(), ParameterValue::Integer(value));
}

const EACH: [&str; 3] = ["db02", "db03", "db01"];

/// The ids of one verb on all nodes, the leader or holder of the default look last.
fn each(component: &str, verb: &str) -> Vec<String> {
    EACH.iter().map(|node| format!("{node}/{component}/{verb}")).collect()
}

/// The same for etcd, which db02 leads.
fn etcd() -> Vec<String> {
    ["db01", "db03", "db02"].iter().map(|node| format!("{node}/etcd/restart")).collect()
}

fn prepare() -> Vec<String> {
    ["db01", "db02", "db03"].iter().map(|node| format!("{node}/host/prepare")).collect()
}

fn one(id: &str) -> Vec<String> {
    vec![id.to_owned()]
}

fn restarts() -> Vec<String> {
    [
        "cluster/patroni/patch",
        "db02/postgresql/restart-database",
        "db03/postgresql/restart-database",
        "db01/postgresql/switchover",
    ]
    .map(str::to_owned)
    .to_vec()
}

/// What a row promises: the actions by id, and the worst that clients notice.
enum Promise {
    Does(Vec<String>, Impact),
    Nothing,
    Refuses,
}

/// A whole network that may log in.
fn network() -> HbaRule {
    let all = || "all".to_owned();
    HbaRule {
        kind: "host".to_owned(),
        database: all(),
        user: all(),
        address: Some("10.0.0.0/8".to_owned()),
        method: "scram-sha-256".to_owned(),
    }
}

/// How a certificate begins.
const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----\n";
/// The same, behind another one.
const BESIDE: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n-----BEGIN CERTIFICATE-----\n";

/// The case of a row about the addresses on which PostgreSQL listens.
fn listening(id: &str) -> Option<(Look, Promise)> {
    let (mut look, impact) = match id {
        "patroni.wildcard" => (crate::plan::direct::settled(), Impact::Switchover),
        "patroni.own_address" => (settled(), Impact::Outage),
        _ => return None,
    };
    for node in look.cluster.nodes.clone() {
        let (own, all) = (format!("listen: '{}:5432'", node.address), "listen: '0.0.0.0:5432'");
        let text = look.live.get_mut(&node.name).unwrap().get_mut(PATRONI_YML).unwrap();
        *text = if text.contains(all) { text.replace(all, &own) } else { text.replace(&own, all) };
        let sum = quorate::cluster::sha256(text.as_bytes());
        look = look.has(node.name.as_str(), |_, host| drop(host.sums.insert(PATRONI_YML.to_owned(), sum)));
    }
    Some((look, Promise::Does([each("patroni", "reload"), restarts().split_off(1)].concat(), impact)))
}

/// The case of a row about certificates, and who shows them.
fn encryption(id: &str) -> Option<(Look, Promise)> {
    use Promise::{Does, Refuses};
    let write = || ["db01", "db03", "db02"].map(|node| format!("{node}/etcd/write")).to_vec();
    Some(match id {
        "etcd.tls" => {
            (live(ETCD_ENV, "LISTEN_PEER_URLS=https:", "LISTEN_PEER_URLS=http:"), Does(etcd(), Impact::RestartReplica))
        }
        "etcd.socket" => (live(ETCD_ENV, ",unix://", ",unix://former"), Does(etcd(), Impact::RestartReplica)),
        "etcd.authority" | "patroni.authority" => {
            let other = || Secret::new("another-0123456789".to_owned());
            (wants(|look| look.secrets.insert(SecretName::Certificates, other())), Refuses)
        }
        "etcd.trusted" => (live("/etc/etcd/tls/ca.pem", CERTIFICATE, BESIDE), Does(etcd(), Impact::RestartReplica)),
        "patroni.trusted" => {
            (live("/etc/patroni/tls/ca.pem", CERTIFICATE, BESIDE), Does(each("patroni", "reload"), Impact::Reload))
        }
        "etcd.certificate" => (
            live("/etc/etcd/tls/etcd.pem", CERTIFICATE, "-----BEGIN CERTIFICATE-----\nAAAA\n"),
            Does(write(), Impact::None),
        ),
        "etcd.root" => (live("/etc/etcd/tls/root.pem", CERTIFICATE, BESIDE), Does(write(), Impact::None)),
        "etcd.tokens" => (live("/etc/etcd/tls/token.key", "-----END", "A"), Does(etcd(), Impact::RestartReplica)),
        "patroni.login" => (
            wants(|look| look.cluster.etcd.auth = false),
            Does([one("cluster/etcd/disable-auth"), each("patroni", "reload")].concat(), Impact::Reload),
        ),
        "patroni.signed" => {
            let look = Look::of(common::cluster(3).showing(Some(CERTIFICATE.to_owned())));
            (
                differing(look, "/etc/patroni/tls/server.pem", CERTIFICATE, BESIDE),
                Does(each("patroni", "reload"), Impact::Reload),
            )
        }
        "etcd.client" => (live("/usr/local/sbin/etcdctl", "#!", "# live\n#!"), Does(write(), Impact::None)),
        "etcd.member" => (live("/usr/local/sbin/quorate-member", "#!", "# live\n#!"), Does(write(), Impact::None)),
        "patroni.tls" => (
            live("/etc/patroni/patroni.yml", "  certfile: '/etc/patroni/tls/postgresql.pem'\n", ""),
            Does(each("patroni", "reload"), Impact::Reload),
        ),
        "haproxy.trusted" => {
            (live("/etc/haproxy/ca.pem", CERTIFICATE, BESIDE), Does(each("haproxy", "reload"), Impact::Reload))
        }
        "patroni.client" | "patroni.server" => {
            let file = if id == "patroni.client" { "etcd" } else { "postgresql" };
            let path = format!("/etc/patroni/tls/{file}.pem");
            (
                live(&path, CERTIFICATE, "-----BEGIN CERTIFICATE-----\nAAAA\n"),
                Does(each("patroni", "reload"), Impact::Reload),
            )
        }
        _ => return None,
    })
}

/// The case of a row of scripts and of additions to units, that are only written.
fn script(id: &str) -> Option<(Look, Promise)> {
    if let Some(component) = id.strip_suffix(".member").filter(|component| *component != "etcd") {
        let path = format!("/etc/systemd/system/{component}.service.d/quorate-member.conf");
        let look = live(&path, "[Service]\n", "[Service]\nNice=1\n");
        return Some((look, Promise::Does(each(component, "write"), Impact::None)));
    }
    let started_by_reload = match id {
        "haproxy.watcher" => Some(("/usr/local/sbin/quorate-haproxy-watch", "import os\n", "")),
        "haproxy.lifecycle" => {
            Some(("/etc/systemd/system/haproxy.service.d/quorate-lifecycle.conf", "echo 1", "echo 2"))
        }
        _ => None,
    };
    if let Some((path, from, to)) = started_by_reload {
        return Some((live(path, from, to), Promise::Does(each("haproxy", "reload"), Impact::Reload)));
    }
    let read_at_start = match id {
        "patroni.runtime" => Some(("/etc/systemd/system/patroni.service.d/quorate-runtime.conf", "=5s", "=6s")),
        "patroni.sysctl" => Some(("/etc/sysctl.d/60-quorate.conf", "= 6", "= 7")),
        "patroni.slots" => Some(("/etc/patroni/slots.py", "import sys\n", "")),
        "patroni.slots_unit" => Some(("/etc/systemd/system/quorate-slots.service", "RestartSec=5", "RestartSec=6")),
        "patroni.client_encoding" => Some(("/etc/patroni/sitecustomize.py", "import os\n", "")),
        "patroni.api_guard" => Some(("/etc/patroni/api-guard", "sleep 2", "sleep 3")),
        "patroni.api_guard_unit" => {
            Some(("/etc/systemd/system/quorate-api-guard.service", "RestartSec=5", "RestartSec=6"))
        }
        "patroni.threads" => Some(("/etc/patroni/patroni.yml", "thread_pool_size: 256", "thread_pool_size: 5")),
        _ => None,
    };
    if let Some((path, from, to)) = read_at_start {
        let restart = vec!["cluster/patroni/pause-restart".to_owned()];
        let mut cluster = common::cluster(3);
        cluster.patroni.version = id.starts_with("patroni.api_guard").then(|| Version::new(4, 1, 5));
        cluster.postgresql.encoding =
            quorate::cluster::Encoding::parse("SQL_ASCII").filter(|_| id == "patroni.client_encoding");
        return Some((differing(Look::of(cluster), path, from, to), Promise::Does(restart, Impact::RestartReplica)));
    }
    let (path, component) = match id {
        "haproxy.release" => ("/usr/libexec/keepalived/quorate-release", "haproxy"),
        "patroni.handover" => ("/etc/patroni/handover", "patroni"),
        "patroni.prepare_stop" => ("/etc/patroni/prepare-stop", "patroni"),
        "patroni.check_position" => ("/etc/patroni/check-position.py", "patroni"),
        "patroni.reserve_timelines" => ("/etc/patroni/reserve-timelines.py", "patroni"),
        "patroni.release_timelines" => ("/etc/patroni/release-timelines", "patroni"),
        "patroni.copy" => ("/etc/patroni/copy", "patroni"),
        "patroni.control" => ("/usr/local/sbin/patronictl", "patroni"),
        "haproxy.leader_check" => ("/usr/libexec/keepalived/quorate-check-leader", "haproxy"),
        "haproxy.question" => ("/usr/libexec/keepalived/quorate-check", "haproxy"),
        _ => return None,
    };
    Some((live(path, "#!", "# live\n#!"), Promise::Does(each(component, "write"), Impact::None)))
}

/// The case of a row of backups, which a settled cluster has none of.
fn backup(id: &str) -> Option<(Look, Promise)> {
    let (path, line) = match id {
        "backup.settings" => ("/etc/pgbackrest/pgbackrest.conf", "[global]\n"),
        "backup.read_only" => ("/etc/pgbackrest/read-only", "# Managed"),
        "backup.key" => ("/etc/pgbackrest/sftp.key", "-----END"),
        "backup.ca" => ("/etc/pgbackrest/s3-ca.crt", "-----END"),
        "patroni.fetch_wal" => ("/etc/patroni/fetch-wal", "set -u\n"),
        "patroni.storage" => ("/etc/patroni/storage", "umask 077\n"),
        "patroni.mounts" => ("/etc/systemd/system/patroni.service.d/quorate-storage.conf", "[Unit]\n"),
        "backup.program" => ("/usr/local/sbin/quorate-backup", "import sys\n"),
        "backup.service" => ("/etc/systemd/system/quorate-backup.service", "[Service]\n"),
        "backup.timer" => ("/etc/systemd/system/quorate-backup.timer", "[Timer]\n"),
        "backup.rehearsal_service" => ("/etc/systemd/system/quorate-rehearsal.service", "[Service]\n"),
        "backup.rehearsal_timer" => ("/etc/systemd/system/quorate-rehearsal.timer", "[Timer]\n"),
        "backup.rehearsal_start" => ("/etc/systemd/system/quorate-backup.service.d/quorate-rehearsal.conf", "[Unit]\n"),
        _ => return None,
    };
    let mut cluster = common::cluster(3);
    let server = Server::read("sftp://pg@nas.example/backup").unwrap();
    let (repository, host_key) = (Repository::Server(server), Some("ssh-ed25519 AAAA".to_owned()));
    cluster.backup = Some(Backup { host_key, rehearse_every: Some(86_400), ..common::backup(repository) });
    cluster.postgresql.wal_dir = matches!(id, "patroni.storage" | "patroni.mounts").then(|| "/srv/wal".into());
    if id == "backup.read_only" {
        cluster = common::with_backup("repository: /mnt/backup, read_only: yes");
    }
    if id == "backup.ca" {
        cluster = common::with_backup("repository: 's3://s3.example/pg', s3: {ca_file: ca.crt, credentials: instance}");
        let file = cluster.backup.as_mut()?.s3.ca_file.as_mut()?;
        file.certificates = Some("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n".to_owned());
    }
    let of_pgbackrest = ["db01", "db02", "db03"].map(|node| format!("{node}/pgbackrest/write")).to_vec();
    let writes = if id.starts_with("patroni.") { each("patroni", "write") } else { of_pgbackrest };
    Some((differing(Look::of(cluster), path, line, "# live\n"), Promise::Does(writes, Impact::None)))
}

/// The case of a row that only a cluster with two sites or a migration has.
fn site(id: &str) -> Option<(Look, Promise)> {
    let (path, line) = match id {
        "patroni.site_guard" => ("/etc/patroni/site-guard.py", "import sys\n"),
        "patroni.site_condition" => ("/etc/systemd/system/patroni.service.d/quorate-site.conf", "[Service]\n"),
        "patroni.site_guard_unit" => ("/etc/systemd/system/quorate-site-guard.service", "[Service]\n"),
        "patroni.rewind" => ("/etc/patroni/rewind", "restore || exit\n"),
        _ => return None,
    };
    let mut cluster = common::tokyo();
    if id == "patroni.rewind" {
        (cluster.site, cluster.migrate) =
            (None, common::cluster_with("migrate: {source: [192.168.13.60], data_dir: /srv/old}").migrate);
    }
    let (verb, impact) =
        if path.starts_with("/etc/systemd/") { ("reload", Impact::Reload) } else { ("write", Impact::None) };
    Some((differing(Look::of(cluster), path, line, "# live\n"), Promise::Does(each("patroni", verb), impact)))
}

/// The case of a row of `postgres_exporter`.
fn exporter(id: &str) -> Option<(Look, Promise)> {
    let (path, line) = match id {
        "exporter.queries" => ("/etc/quorate-exporter/queries.yml", "  master: true\n"),
        "exporter.unit" => ("/etc/systemd/system/quorate-exporter.service", "RestartSec=5\n"),
        _ => return None,
    };
    let mut cluster = common::cluster(3);
    (cluster.monitoring.allow_from, cluster.monitoring.postgres_exporter) = (vec!["192.168.13.10".to_owned()], true);
    let restarts = ["db01", "db02", "db03"].map(|node| format!("{node}/postgres-exporter/restart"));
    Some((differing(Look::of(cluster), path, line, "# live\n"), Promise::Does(restarts.into(), Impact::RestartReplica)))
}

/// The case of a row of the ports that are closed, which a settled cluster leaves open.
fn closed(id: &str) -> Option<(Look, Promise)> {
    let (path, line) = match id {
        "ufw.rules" => ("/etc/quorate/ufw", "set -eu\n"),
        "ufw.unit" => ("/etc/systemd/system/quorate-ufw.service", "[Service]\n"),
        "ufw.boot" => ("/etc/systemd/system/multi-user.target.d/quorate-ufw.conf", "[Unit]\n"),
        "nftables.table" => ("/etc/quorate/firewall.nft", "5432 }"),
        "nftables.unit" => ("/etc/systemd/system/quorate-firewall.service", "[Service]\n"),
        "nftables.reloaded" => ("/etc/systemd/system/nftables.service.d/quorate-firewall.conf", "[Service]\n"),
        "nftables.boot" => ("/etc/systemd/system/multi-user.target.d/quorate-firewall.conf", "[Unit]\n"),
        _ => return None,
    };
    let mut cluster = common::cluster(3);
    cluster.firewall.mode = Some(FirewallMode::Close);
    let component = id.split('.').next()?;
    let look = if component == "ufw" { Look::behind_ufw() } else { Look::of(cluster) };
    let reloads = ["db01", "db02", "db03"].map(|node| format!("{node}/{component}/reload")).to_vec();
    Some((differing(look, path, line, "# live\n"), Promise::Does(reloads, Impact::Reload)))
}

/// The case of a row of keepalived.
fn keepalived(id: &str) -> Option<(Look, Promise)> {
    use Impact::{Outage, Reload, Switchover};
    use Promise::Does;
    Some(match id {
        "keepalived.reload_check" => (
            live(KEEPALIVED_CONF, "    vrrp_garp", "    reload_check_config\n    vrrp_garp"),
            Does(each("keepalived", "restart"), Switchover),
        ),
        "keepalived.address" => (
            wants(|look| vip(look).address = "192.168.13.49".parse().unwrap()),
            // PostgreSQL's certificates name the VIP, and so does the script that ends its sessions.
            Does(
                [each("patroni", "reload"), each("haproxy", "write"), one("cluster/keepalived/reload")].concat(),
                Outage,
            ),
        ),
        "keepalived.together" => {
            (wants(|look| look.cluster.keepalived.router_id = 77), Does(one("cluster/keepalived/reload"), Switchover))
        }
        "patroni.ident" => (
            live("/etc/patroni/patroni.yml", "'quorate postgres replicator'", "'# none'"),
            Does(one("cluster/patroni/pause-restart"), Impact::RestartReplica),
        ),
        "keepalived.scripts" => (
            live("/etc/keepalived/keepalived.conf", "        haproxy_has_leader\n", ""),
            Does(each("keepalived", "reload"), Reload),
        ),
        "keepalived.configuration" => (
            live(KEEPALIVED_CONF, "vrrp_garp_master_refresh 60", "vrrp_garp_master_refresh 61"),
            Does(each("keepalived", "reload"), Reload),
        ),
        "keepalived.unit" => (unit("keepalived"), Does(each("keepalived", "restart"), Switchover)),
        "keepalived.program" => (
            wants(|look| look.cluster.keepalived.version = Some(quorate::cluster::Version::new(2, 3, 99))),
            Does([prepare(), each("keepalived", "restart")].concat(), Switchover),
        ),
        _ => return None,
    })
}

/// The case of a row.
fn pgbouncer(id: &str) -> Option<(Look, Promise)> {
    const INI: &str = "/etc/pgbouncer-rw/pgbouncer.ini";
    let (path, wanted, there, impact) = match id.strip_prefix("pgbouncer.")? {
        "ports" => (INI, "listen_port = 6432", "listen_port = 1", Impact::Outage),
        "sockets" => (INI, "listen_backlog = 4096", "listen_backlog = 1", Impact::Switchover),
        "upstream" => (INI, "port=5000", "port=1", Impact::Reload),
        "pools" => (INI, "pool_mode = transaction", "pool_mode = session", Impact::Reload),
        "client_tls" => (INI, "= allow", "= require", Impact::Reload),
        "server_tls" => (INI, "= verify-ca", "= prefer", Impact::Reload),
        "configuration" => (INI, "= 2000", "= 10", Impact::Reload),
        "password" => ("/etc/pgbouncer-rw/userlist", "quorate_pooler", "other", Impact::Reload),
        "allow_from" => ("/etc/pgbouncer-rw/hba", "::/0 scram", "::1/128 scram", Impact::Reload),
        "admin" => ("/etc/pgbouncer-rw/ident", "admin root", "admin other", Impact::Reload),
        "certificates" => ("/etc/pgbouncer-rw/pgbouncer.pem", "-----\nM", "-----\nX", Impact::Reload),
        "unit" => {
            ("/etc/systemd/system/pgbouncer-rw.service", "[Service]\n", "[Service]\nNice=1\n", Impact::Switchover)
        }
        _ => return None,
    };
    let verb = if impact == Impact::Reload { "reload" } else { "restart" };
    let look = differing(Look::of(common::cluster_with("pgbouncer: on")), path, wanted, there);
    Some((look, Promise::Does(EACH.map(|node| format!("{node}/pgbouncer-rw/{verb}")).into(), impact)))
}

fn case(id: &str) -> Option<(Look, Promise)> {
    use Impact::{None as Unnoticed, Outage, Reload, RestartReplica, Switchover};
    use Promise::{Does, Nothing, Refuses};
    Some(match id {
        "firewalld.policy" => (
            differing(Look::behind_firewalld(), firewalld::POLICY, "<port port=\"5001\"", "<port port=\"22\""),
            Does(["db01", "db02", "db03"].map(|node| format!("{node}/firewalld/reload")).to_vec(), Reload),
        ),
        "etcd.state" => (
            live(ETCD_ENV, "CLUSTER_STATE=existing", "CLUSTER_STATE=new"),
            Does(["db01", "db03", "db02"].map(|node| format!("{node}/etcd/write")).to_vec(), Unnoticed),
        ),
        "etcd.initial" => (live(ETCD_ENV, "CLUSTER_TOKEN=ha", "CLUSTER_TOKEN=other"), Nothing),
        "etcd.identity" => (wants(|look| look.cluster.etcd.data_dir = "/srv/etcd".into()), Refuses),
        "etcd.urls" => (wants(|look| look.cluster.etcd.peer_port = 12380), Refuses),
        "etcd.metrics" => (
            live(ETCD_ENV, "ETCD_PRE_VOTE=", "ETCD_LISTEN_METRICS_URLS=http://192.168.13.45:2381\nETCD_PRE_VOTE="),
            Does(etcd(), RestartReplica),
        ),
        "etcd.runtime" => (wants(|look| look.cluster.etcd.heartbeat_ms += 50), Does(etcd(), RestartReplica)),
        "etcd.unit" => (unit("etcd"), Does(etcd(), RestartReplica)),
        "etcd.program" => (
            wants(|look| look.cluster.etcd.version = Some(quorate::cluster::Version::new(3, 6, 99))),
            Does([prepare(), etcd()].concat(), RestartReplica),
        ),
        "roles" => (
            wants(|look| look.secrets.insert(SecretName::Probe, Secret::new("another-0123456789".to_owned()))),
            Does(one("cluster/postgresql/sql"), Unnoticed),
        ),
        "patroni.identity" => {
            (wants(|look| look.cluster.patroni.namespace = Namespace::new("other").unwrap()), Refuses)
        }
        "patroni.loopback" => {
            let listen = "had taken one of the two.\n  listen: '";
            let patroni = live(PATRONI_YML, listen, &format!("{listen}127.0.0.1,"));
            let restarts =
                ["db02/postgresql/restart-database", "db03/postgresql/restart-database", "db01/postgresql/switchover"];
            (patroni, Does([each("patroni", "reload"), restarts.map(str::to_owned).to_vec()].concat(), Switchover))
        }
        "patroni.addresses" => (wants(|look| look.cluster.postgresql.port = 5433), Refuses),
        "patroni.bootstrap" => {
            let patroni = live(PATRONI_YML, "\nwatchdog:", "\nbootstrap:\n  dcs:\n    ttl: 30\n\nwatchdog:");
            (patroni, Does(each("patroni", "write"), Unnoticed))
        }
        "patroni.members" => {
            (live(PATRONI_YML, "    - '192.168.13.47:2379'\n", ""), Does(each("patroni", "write"), Unnoticed))
        }
        "patroni.store" => (
            live(PATRONI_YML, "\n  protocol: 'https'\n", "\n  protocol: 'http'\n"),
            Does(one("cluster/patroni/pause-restart"), RestartReplica),
        ),
        "patroni.clients" => (
            live(PATRONI_YML, "    'ssl_ca_file': '/etc/patroni/tls/ca.pem'\n", ""),
            Does(each("patroni", "reload"), Reload),
        ),
        "patroni.shown" => (
            live(PATRONI_YML, "      sslcert: '/etc/patroni/tls/etcd.pem'\n", ""),
            Does(each("patroni", "reload"), Reload),
        ),
        "patroni.limits" => {
            let actions = [one("cluster/postgresql/sql"), one("db03/patroni/reload")].concat();
            (wants(|look| local(look, 2, "statement_timeout", 9999)), Does(actions, RestartReplica))
        }
        "patroni.parameters" => {
            (wants(|look| local(look, 2, "work_mem", 9999)), Does(one("db03/patroni/reload"), Reload))
        }
        "patroni.reload" => (
            wants(|look| look.cluster.nodes.iter_mut().for_each(|node| node.tags.nosync = true)),
            Does(each("patroni", "reload"), Reload),
        ),
        "patroni.unit" => (unit("patroni"), Does(one("cluster/patroni/pause-restart"), RestartReplica)),
        "patroni.program" => (
            wants(|look| look.cluster.patroni.version = Some(OTHER)),
            Does([prepare(), one("cluster/patroni/pause-restart")].concat(), RestartReplica),
        ),
        "patroni.hba" => {
            (wants(|look| look.cluster.postgresql.hba.push(network())), Does(each("patroni", "reload"), Reload))
        }
        "haproxy.ports" => {
            (wants(|look| look.cluster.haproxy.primary_port = 6000), Does(one("cluster/haproxy/reload"), Outage))
        }
        "haproxy.allow_from" => {
            let allow = |look: &mut Look| look.cluster.haproxy.allow_from = vec!["10.0.0.0/8".to_owned()];
            (wants(allow), Does(each("haproxy", "reload"), Reload))
        }
        "haproxy.health_port" => {
            (wants(|look| look.cluster.haproxy.health_port = Some(8404)), Does(each("haproxy", "reload"), Reload))
        }
        "haproxy.configuration" => {
            (wants(|look| look.cluster.haproxy.timeout_client += 60), Does(each("haproxy", "reload"), Reload))
        }
        "haproxy.unit" => (unit("haproxy"), Does(each("haproxy", "restart"), Switchover)),
        "haproxy.update" => (with_haproxy(99), Does([prepare(), each("haproxy", "reload")].concat(), Reload)),
        "haproxy.program" => (with_haproxy(10), Does([prepare(), each("haproxy", "restart")].concat(), Switchover)),
        _ => return of_settings(id),
    })
}

/// The same for the settings that the members share.
fn of_settings(id: &str) -> Option<(Look, Promise)> {
    use Impact::{None as Unnoticed, Reload, RestartReplica, Switchover};
    use Promise::Does;
    Some(match id {
        "settings.ordered" => (wants(|look| set(look, "max_wal_senders", 20)), Does(restarts(), Switchover)),
        "settings.restart" => (wants(|look| set(look, "max_replication_slots", 20)), Does(restarts(), Switchover)),
        "settings.certificate" => {
            // The nodes ask for other ones, too.
            let all = [each("patroni", "reload"), one("cluster/patroni/patch")].concat();
            (wants(certificate), Does(all, Reload))
        }
        "settings.parameter" => {
            (wants(|look| set(look, "tcp_keepalives_idle", 50)), Does(one("cluster/patroni/patch"), Unnoticed))
        }
        "settings.limits" => (
            wants(|look| set(look, "idle_session_timeout", 60_000)),
            // The cluster's own roles are exempted first.
            Does([one("cluster/postgresql/sql"), one("cluster/patroni/patch")].concat(), RestartReplica),
        ),
        "settings.durability" => (
            wants(|look| look.cluster.durability = quorate::cluster::Durability::Async),
            Does(one("cluster/patroni/patch"), Unnoticed),
        ),
        "settings.dynamic" => {
            (wants(|look| look.cluster.timings.loop_wait = 7), Does(one("cluster/patroni/patch"), Unnoticed))
        }
        _ => return None,
    })
}

#[test]
fn every_row_does_what_it_says() {
    let mut seen = BTreeSet::new();
    for rule in rules::all() {
        assert!(seen.insert(rule.id), "two rows are called {}", rule.id);
        let cases = [encryption, script, backup, closed, keepalived, pgbouncer, site, exporter, listening, case];
        let case = cases.into_iter().find_map(|case| case(rule.id));
        let (look, promise) = case.unwrap_or_else(|| panic!("the row {} has no case", rule.id));
        let plan = look.plan();
        let worst = plan.actions.iter().map(|action| action.impact).max().unwrap_or_default();
        let told = plan.actions.iter().any(|action| action.rules.contains(&rule.id));
        match promise {
            Promise::Does(expected, impact) => {
                assert_eq!(ids(&plan), expected, "{}", rule.id);
                assert_eq!(worst, impact, "{}", rule.id);
                assert!(told, "{} is not told as the reason: {:?}", rule.id, plan.actions);
                assert!(plan.refused.is_empty(), "{}: {:?}", rule.id, plan.refused);
                let effects: Vec<&str> = plan.actions.iter().map(|action| action.effect.english()).collect();
                assert!(
                    effects.contains(&rule.effect.english().as_str())
                        || rule.cost > Cost::Patch && rule.cost < Cost::Sql,
                    "{}: {effects:?}",
                    rule.id
                );
            }
            Promise::Nothing => assert!(plan.is_empty() && plan.refused.is_empty(), "{}: {:?}", rule.id, ids(&plan)),
            Promise::Refuses => {
                let refused: Vec<_> = plan.refused.iter().filter(|refusal| refusal.rule == rule.id).collect();
                let nodes: BTreeSet<&str> = refused.iter().map(|refusal| refusal.node.as_str()).collect();
                assert_eq!(nodes.len(), 3, "{}: {:?}", rule.id, plan.refused);
                assert!(refused.iter().all(|refusal| !refusal.key.is_empty() && refusal.instead == rule.effect));
                assert!(!told, "{} is refused and done", rule.id);
            }
        }
    }
}

/// Every cost that the code knows is some row's.
#[test]
fn no_cost_is_without_a_row() {
    let costs: BTreeSet<Cost> = rules::all().map(|rule| rule.cost).collect();
    assert_eq!(costs.len(), 11, "{costs:?}");
}

/// Impact and order of PostgreSQL's restarts where limits grow, shrink or do both.
#[test]
fn limits_grow_on_replicas_first_and_shrink_on_the_leader_first() {
    use Impact::{RestartLeader, RestartReplica, Switchover};
    let database = |look: &Look| -> Vec<(String, Impact)> {
        let plan = look.plan();
        let those = plan.actions.iter().filter(|action| action.component() == Some(ComponentName::Postgresql));
        those.map(|action| (action.id.replace("postgresql/", ""), action.impact)).collect()
    };
    let own = |list: &[(&str, Impact)]| list.iter().map(|(id, impact)| ((*id).to_owned(), *impact)).collect::<Vec<_>>();
    for parameter in quorate::component::postgresql::ORDERED {
        let now: i64 = common::postgres::running(&settled().desired.dcs)[*parameter].setting.parse().unwrap();
        let raised = wants(|look| set(look, parameter, now + 10));
        let grow = [
            ("db02/restart-database", RestartReplica),
            ("db03/restart-database", RestartReplica),
            ("db01/switchover", Switchover),
        ];
        assert_eq!(database(&raised), own(&grow), "{parameter} raised");
        if now > 0 {
            let lowered = wants(|look| set(look, parameter, now - 1));
            let shrink = [
                ("db01/restart-database", RestartLeader),
                ("db02/restart-database", RestartReplica),
                ("db03/restart-database", RestartReplica),
            ];
            assert_eq!(database(&lowered), own(&shrink), "{parameter} lowered");
        }
    }
    let mixed = wants(|look| {
        set(look, "max_connections", 300);
        set(look, "max_wal_senders", 8);
    });
    assert_eq!(
        database(&mixed),
        own(&[
            ("db02/restart-database", RestartReplica),
            ("db03/restart-database", RestartReplica),
            ("db01/restart-database", RestartLeader),
            ("db02/restart-database-2", RestartReplica),
            ("db03/restart-database-2", RestartReplica),
        ])
    );
    // A standby follows what another one demands: lowered in one run, whoever leads.
    let mut lowered = wants(|look| set(look, "max_connections", 50));
    lowered.cluster_state.leader = Some(name("db03"));
    lowered.cluster_state.streaming = [name("db01"), name("db02")].into();
    let order: Vec<String> = database(&lowered).into_iter().map(|(id, _)| id).collect();
    assert_eq!(order, ["db03/restart-database", "db01/restart-database", "db02/restart-database"]);
    // A run that died after the leader's restart: the replicas are what is left.
    let leader = lowered.cluster_state.databases.get_mut(&name("db03")).unwrap();
    "50".clone_into(&mut leader.parameters.get_mut("max_connections").unwrap().setting);
    let left: Vec<String> = database(&lowered).into_iter().map(|(id, _)| id).collect();
    assert_eq!(left, ["db01/restart-database", "db02/restart-database"]);
}

/// `HAProxy` brings no more connections than a server takes, also while that changes.
#[test]
fn haproxy_learns_of_fewer_connections_first_and_of_more_last() {
    for (connections, first, then) in
        [(50, "haproxy/reload", "patroni/patch"), (300, "patroni/patch", "haproxy/reload")]
    {
        let plan = wants(|look| set(look, "max_connections", connections)).plan();
        let ids = ids(&plan);
        let place = |part: &str| ids.iter().position(|id| id.contains(part)).unwrap();
        assert!(place(first) < place(then), "{connections}: {ids:?}");
    }
}

/// A limit that ends sessions is told, though the restart for another setting is told below it.
#[test]
fn what_ends_sessions_is_told_beside_a_restart() {
    for (timeout, told) in [
        (None, "some parameters take effect only after"),
        (Some(5000), "sessions and statements that exceed the new timeout or limit"),
    ] {
        let look = wants(|look| {
            set(look, "max_files_per_process", 2000);
            if let Some(timeout) = timeout {
                set(look, "statement_timeout", timeout);
            }
        });
        let patch = look.plan().actions.into_iter().find(|action| action.verb() == quorate::plan::Verb::Patch).unwrap();
        assert!(patch.effect.english().starts_with(told), "{:?}", patch.effect);
    }
}

/// What all nodes have to get at once is not torn apart by a restart of the same service, node by node.
#[test]
fn a_change_of_all_nodes_at_once_does_not_go_with_a_restart() {
    let refused = |look: &Look| -> Vec<&str> { look.plan().refused.iter().map(|one| one.rule).collect() };
    let mut look = unit("keepalived");
    assert_eq!(refused(&look), Vec::<&str>::new());
    look = look.wants(|look| look.cluster.keepalived.router_id = 77);
    assert_eq!(refused(&look), ["keepalived.together"; 3]);
    assert_eq!(refused(&wants(|look| look.cluster.keepalived.router_id = 77)), Vec::<&str>::new());
}

/// One node's own parameter restarts that node alone.
#[test]
fn a_parameter_of_one_node_concerns_that_node_alone() {
    let plan = wants(|look| local(look, 1, "shared_buffers", 4000)).plan();
    assert_eq!(ids(&plan), ["db02/patroni/reload", "db02/postgresql/restart-database"]);
    assert_eq!(reasons(&plan.actions[1]), ["shared_buffers"]);
    let plan = wants(|look| local(look, 0, "shared_buffers", 4000)).plan();
    assert_eq!(ids(&plan), ["db01/patroni/reload", "db01/postgresql/switchover"]);
}

/// The device is Patroni's by its unit, so it has to be started anew, and only then may its file ask for the device.
#[test]
fn the_watchdog_is_armed_by_a_restart_under_a_pause() {
    let plan = wants(|look| look.cluster.patroni.watchdog = Watchdog::Required).plan();
    // The hosts get the udev rule first.
    let expected = ["db01/host/prepare", "db02/host/prepare", "db03/host/prepare", "cluster/patroni/pause-restart"];
    assert_eq!(ids(&plan), expected);
}

type Change = fn(&mut Look, u16);

/// Changes of an inventory, each with a number to vary it by.
const CHANGES: &[Change] = &[
    |look, n| look.cluster.etcd.heartbeat_ms = 100 + u32::from(n % 9),
    |look, n| look.cluster.etcd.election_ms = 1000 + u32::from(n),
    |look, n| look.cluster.etcd.quota += u64::from(n),
    |look, n| look.cluster.etcd.client_port = 2379 + n % 3,
    |look, n| look.cluster.etcd.version = (n % 2 == 0).then_some(OTHER),
    |look, n| look.cluster.timings.ttl = 30 + u32::from(n % 5),
    |look, n| look.cluster.timings.check_interval = 1000 + u32::from(n),
    |look, n| look.cluster.timings.advert_interval = 1 + u32::from(n % 3),
    |look, n| look.cluster.patroni.maximum_lag_on_failover += u64::from(n),
    |look, n| look.cluster.patroni.failsafe_mode = n % 2 == 0,
    |look, n| look.cluster.patroni.port = 8008 + n % 2,
    |look, n| look.cluster.patroni.version = (n % 2 == 0).then_some(OTHER),
    |look, n| look.cluster.haproxy.timeout_server += u32::from(n),
    |look, n| look.cluster.haproxy.max_connections = Some(1000 + 7 * u32::from(n)),
    |look, n| look.cluster.haproxy.replica_port = 5001 + n % 2,
    |look, n| look.cluster.haproxy.stats_port = 7000 + n % 2,
    |look, n| look.cluster.haproxy.version = (n % 2 == 0).then_some(OTHER),
    |look, n| look.cluster.keepalived.router_id = 48 + u8::try_from(n % 3).unwrap(),
    |look, n| look.cluster.keepalived.version = (n % 2 == 0).then_some(OTHER),
    |look, n| vip(look).address = std::net::Ipv4Addr::new(192, 168, 13, 48 + u8::try_from(n % 2).unwrap()).into(),
    |look, n| vip(look).prefix = Some(20 + u8::try_from(n % 5).unwrap()),
    |look, n| look.cluster.nodes[usize::from(n % 3)].tags.noloadbalance = true,
    |look, n| look.cluster.nodes[usize::from(n % 3)].tags.nofailover = true,
    |look, n| look.cluster.postgresql.port = 5432 + n % 2,
    |look, n| set(look, "max_connections", 60 + i64::from(n % 90)),
    |look, n| set(look, "max_worker_processes", 4 + i64::from(n % 9)),
    |look, n| set(look, "max_replication_slots", 10 + i64::from(n % 9)),
    |look, n| set(look, "work_mem", 4096 + i64::from(n)),
    |look, n| local(look, usize::from(n % 3), "shared_buffers", 4000 + i64::from(n)),
    |look, n| local(look, usize::from(n % 3), "maintenance_work_mem", 4000 + i64::from(n)),
    |look, n| look.memory = (4 << 30) + (u64::from(n % 5) << 28),
    |look, n| look.secrets.insert(SecretName::Superuser, Secret::new(format!("superuser-0123456789-{n}"))),
    |look, n| look.secrets.insert(SecretName::RestApi, Secret::new(format!("restapi-0123456789-{n}"))),
    |look, n| look.secrets.insert(SecretName::HaproxyStats, Secret::new(format!("stats-0123456789-{n}"))),
];

/// What must hold for whatever changes.
fn holds(look: &Look, plan: &Plan) -> Result<(), TestCaseError> {
    // Every key that differs has a row.
    let before = settled();
    for (node, wanted) in &look.desired.nodes {
        for file in &wanted.files {
            let live = &before.live[node][&file.path];
            for key in changed(&file.path, live, file.content.expose()) {
                prop_assert!(rules::of_file(&file.path, &key).is_some(), "{}: {key} has no row", file.path);
            }
        }
    }
    for change in &plan.settings.changes {
        for postmaster in [true, false] {
            prop_assert!(rules::of_setting(&change.path, postmaster).is_some(), "{} has no row", change.path);
        }
    }
    let together = |id: &str| {
        rules::all().any(|rule| rule.id == id && matches!(rule.cost, Cost::ReloadTogether | Cost::RestartAlone))
    };
    for action in &plan.actions {
        // More than one node in one action: by a rule alone, and never a voter of etcd.
        if action.parts().len() > 1 {
            prop_assert!(action.component() != Some(ComponentName::Etcd), "{} takes several voters", action.id);
            prop_assert!(action.rules.iter().any(|id| together(id)), "{}: {:?}", action.id, action.rules);
        }
        prop_assert!(!action.why.is_empty() && !action.effect.is_empty(), "{} has no reason", action.id);
        let same = plan.actions.iter().filter(|other| other.id == action.id).count();
        prop_assert_eq!(same, 1, "{} stands {} times", &action.id, same);
    }
    let place = |id: &str| plan.actions.iter().position(|action| action.id == id);
    // The leader's pause comes once, after the canaries; what shrinks is the leader's first.
    let pauses = plan
        .actions
        .iter()
        .filter(|action| matches!(action.impact, Impact::Switchover | Impact::RestartLeader))
        .filter(|action| action.component() == Some(ComponentName::Postgresql));
    prop_assert!(pauses.count() <= 1, "{:?}", ids(plan));
    let leads = plan.actions.iter().position(|action| {
        action.node() == Some(&name(LEADER)) && matches!(action.verb(), Verb::Switchover | Verb::RestartDatabase)
    });
    for replica in ["db02", "db03"] {
        let first = place(&format!("{replica}/postgresql/restart-database"));
        let again = place(&format!("{replica}/postgresql/restart-database-2"));
        if let (Some(leads), Some(first)) = (leads, first) {
            let why = &plan.actions[first].why;
            let ordered = |parameter: &quorate::plan::Reason| {
                quorate::component::postgresql::ORDERED.contains(&parameter.text.english())
            };
            let shrinks = why.iter().all(ordered);
            prop_assert!(first < leads || shrinks, "{:?}", ids(plan));
        }
        prop_assert!(again.is_none_or(|again| Some(again) > leads && first < leads), "{:?}", ids(plan));
    }
    for (component, last) in [("etcd", "db02"), ("patroni", LEADER), ("haproxy", LEADER)] {
        let of = |node: &str| {
            let start = format!("{node}/{component}/");
            plan.actions
                .iter()
                .position(|action| action.id.starts_with(&start) && action.impact >= Impact::RestartReplica)
        };
        if let Some(last_place) = of(last) {
            for node in ["db01", "db02", "db03"].iter().filter(|node| **node != last) {
                prop_assert!(of(node).is_none_or(|at| at < last_place), "{:?}", ids(plan));
            }
        }
    }
    // Settings are there before anything restarts for them.
    let patch = place("cluster/patroni/patch");
    let restart = plan.actions.iter().position(|action| action.verb() == Verb::RestartDatabase);
    prop_assert!(patch.is_none() || restart.is_none() || patch < restart);
    Ok(())
}

proptest! {
    #![proptest_config(crate::common::seeded(24))]

    #[test]
    fn any_change_is_covered_and_ordered(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u16>()), 0..6)
    ) {
        let look = wants(|look| {
            for (index, n) in &changes {
                CHANGES[index.index(CHANGES.len())](look, *n);
            }
        });
        let plan = look.plan();
        holds(&look, &plan)?;
        if changes.is_empty() {
            prop_assert!(plan.is_empty());
        }
    }

    /// Whatever an inventory says: a cluster that is so needs nothing.
    #[test]
    fn what_is_as_desired_needs_nothing(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u16>()), 0..6)
    ) {
        let changed = wants(|look| {
            for (index, n) in &changes {
                CHANGES[index.index(CHANGES.len())](look, *n);
            }
        });
        let plan = Look::of(changed.cluster).plan();
        prop_assert!(plan.is_empty() && plan.refused.is_empty(), "{:?} {:?}", ids(&plan), plan.refused);
    }
}

#[test]
fn only_a_patroni_without_a_stop_hook_gets_a_fixed_stop_timeout() {
    for (patch, has_timeout) in [(2, true), (3, false)] {
        let mut cluster = common::cluster(3);
        cluster.ask_for(quorate::cluster::Daemon::Patroni, Version::new(3, 0, patch));
        assert_eq!(Look::of(cluster).desired.dcs.get("primary_stop_timeout").is_some(), has_timeout, "3.0.{patch}");
    }
}

/// Returns a cluster that is to get this release of HAProxy 3.0.
fn with_haproxy(patch: u16) -> Look {
    Look::settled().wants(|look| look.cluster.haproxy.version = Some(quorate::cluster::Version::new(3, 0, patch)))
}
