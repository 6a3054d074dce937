//! Three hosts with the article's configuration, as the scripts would report them. `@` stands for the number of the host.

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::cluster::{Catalog, Cluster, EntryAddress, NodeName};
use quorate::existing::{Existing, ExistingHost, OldPostgresql};
use quorate::health::{Finding, Level};
use quorate::inventory::{self, AdoptionChoices};
use quorate::plan::adoption;
use serde_json::{Value, json};

const PATRONI: &str = "
scope: shop
namespace: /db/
name: member@
restapi: {listen: '0.0.0.0:8008', connect_address: '10.0.0.@:8008'}
etcd:
        hosts: '10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379'
bootstrap:
    dcs: {ttl: 99, synchronous_mode: on}
    users: {admin: {password: canary-admin}}
tags: {nofailover: false, nosync: off}
postgresql:
    listen: 10.0.0.@:5432
    data_dir: /srv/data
    authentication:
        replication: {username: replicator, password: canary-replicator}
        superuser: {username: postgres, password: canary-postgres}
";

const HAPROXY: &str = "
global
    maxconn 100
defaults
    mode tcp
    timeout client 30m
    timeout connect 4s
    timeout server 30m
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
listen stats
    mode http
    bind *:7000
    stats enable
listen production
    bind *:5000
    option httpchk OPTIONS/master
    server one 10.0.0.1:5432 check port 8008
    server two 10.0.0.2:5432 check port 8008
    server three 10.0.0.3:5432 check port 8008
frontend reads
    bind 10.0.0.9:5001
    default_backend standby
backend standby
    option httpchk OPTIONS/replica
    server r1 10.0.0.1:5432 check port 8008
    server r2 10.0.0.2:5432 check port 8008
    server r3 10.0.0.3:5432 check port 8008
";

/// The article leaves two blocks open, and has a full-width space before a comment.
const KEEPALIVED: &str = "
global_defs {
}
vrrp_script chk_haproxy {
    script \"killall -0 haproxy\"
    interval 2

vrrp_instance VI_1 {
    interface ens192\u{3000}# change it
    priority 10@
    virtual_router_id 51
    authentication {
        auth_pass canary-vrrp
    }
    virtual_ipaddress {
        10.0.0.9
    }
    track_script {
        chk_haproxy
    }
";

const ETCD: &str = "etcd --enable-v2=true --name etcd@ --data-dir=/var/lib/etcd/default.etcd --listen-client-urls=http://10.0.0.@:2379";

/// A daemon's records, by key.
pub(super) type Process = BTreeMap<&'static str, String>;

pub(super) struct Old {
    /// The daemons of each host, by program.
    pub(super) hosts: Vec<BTreeMap<&'static str, Process>>,
    /// What Patroni's REST API and etcd respond.
    pub(super) api: Value,
    /// What each server reports.
    pub(super) server: Value,
}

fn process(program: &str, path: &str, text: &str) -> Process {
    let records = [("unit", format!("{program}.service")), ("user", "postgres".to_owned()), ("pid", "7".to_owned())];
    let file = [("path", path.to_owned()), ("text", text.to_owned())].into_iter().filter(|_| !path.is_empty());
    records.into_iter().chain(file).collect()
}

impl Old {
    pub(super) fn article() -> Self {
        let mut etcd = process("etcd", "", "");
        etcd.insert("arguments", ETCD.replace(' ', "\0"));
        let host = BTreeMap::from([
            ("patroni", process("patroni", "/etc/patroni.yml", PATRONI)),
            ("haproxy", process("haproxy", "/etc/haproxy/haproxy.cfg", HAPROXY)),
            ("keepalived", process("keepalived", "/etc/keepalived/keepalived.conf", KEEPALIVED)),
            ("etcd", etcd),
            ("postgresql", Process::from([("port", "5432".to_owned()), ("unit", "patroni.service".to_owned())])),
        ]);
        let member = |number, role| json!({"name": format!("member{number}"), "role": role, "state": "running", "host": format!("10.0.0.{number}")});
        let api = json!({
            "status": {"patroni": {"version": "3.0.2", "scope": "shop"}},
            "cluster": {"members": [member(1, "leader"), member(2, "sync_standby"), member(3, "replica")]},
            "config": {"ttl": 30, "synchronous_mode": "on", "synchronous_mode_strict": true, "postgresql": {"use_pg_rewind": true}},
            "etcd": {"members": ["http://10.0.0.1:2379", "http://10.0.0.2:2379", "http://10.0.0.3:2379"], "foreign_keys": 0},
        });
        let server = json!({
            "data_dir": "/srv/data", "hba_file": "/srv/data/pg_hba.conf", "major": 17, "port": 5432, "identifier": "1",
            "bin_dir": "/usr/lib/postgresql/17/bin", "is_streaming": true,
            "configured": {"checkpoint_timeout": "30s", "autovacuum": "True", "wal_level": "hot_standby", "port": "5432"},
            "running": {
                "max_connections": "100", "shared_buffers": "2GB", "max_wal_senders": "5", "max_replication_slots": "5",
                "wal_level": "logical", "logging_collector": "off", "work_mem": "8MB", "maintenance_work_mem": "64MB",
                "effective_cache_size": "4GB", "max_slot_wal_keep_size": "-1", "archive_mode": "off", "ssl": "off", "autovacuum": "on",
                "listen_addresses": "*", "unix_socket_directories": "/var/run/postgresql",
            },
            "rules": ["host replication replicator 10.0.0.2 255.255.255.255 md5", "host all all 10.0.0.0 255.255.255.0 md5"],
            "slots": [{"name": "member2"}, {"name": "member3"}],
        });
        Self { hosts: vec![host; 3], api, server }
    }

    /// A server with its own unit, and two empty hosts.
    pub(super) fn single() -> Self {
        let mut server = process("postgresql@17-main", "", "");
        server.insert("port", "5432".to_owned());
        let mut old = Self {
            hosts: vec![BTreeMap::from([("postgresql", server)]), BTreeMap::new(), BTreeMap::new()],
            ..Self::article()
        };
        old.server["slots"] = json!([]);
        old
    }

    /// Sets a record of a daemon on all hosts.
    pub(super) fn record(mut self, program: &'static str, key: &'static str, value: &str) -> Self {
        for host in &mut self.hosts {
            host.entry(program).or_default().insert(key, value.to_owned());
        }
        self
    }

    /// Replaces text in a daemon's file on all hosts.
    pub(super) fn replace(self, program: &'static str, from: &str, to: &str) -> Self {
        let text = self.hosts[0][program]["text"].clone();
        assert!(text.contains(from), "{from}");
        self.record(program, "text", &text.replacen(from, to, 1))
    }

    pub(super) fn append(self, program: &'static str, lines: &str) -> Self {
        let text = format!("{}{lines}\n", self.hosts[0][program]["text"]);
        self.record(program, "text", &text)
    }

    pub(super) fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    pub(super) fn parameters(mut self, parameters: &[(&str, &str)]) -> Self {
        for (name, value) in parameters {
            self.server["configured"][name] = json!(value);
            self.server["running"][name] = json!(value);
        }
        self
    }

    pub(super) fn existing(&self) -> Existing {
        let host = |(daemons, number): (&BTreeMap<&str, Process>, u8)| {
            let holds_vip = daemons.contains_key("keepalived") && number == 1;
            let addresses = if holds_vip { "10.0.0.9/32 10.0.0.@/24" } else { "10.0.0.@/24" };
            let mut records = vec![("name", "host@"), ("os", "debian\n13\n"), ("addresses", addresses)];
            for (program, process) in daemons {
                records.push(("process", *program));
                records.extend(process.iter().map(|(key, value)| (*key, value.as_str())));
            }
            let line = |(key, value): (&str, &str)| {
                let value = if key == "unit" { value.to_owned() } else { value.replace('@', &number.to_string()) };
                format!("{key} {}", STANDARD.encode(value))
            };
            let output = records.into_iter().map(line).collect::<Vec<_>>().join("\n");
            let mut host = ExistingHost::parse(NodeName::new("new").unwrap(), &output);
            host.name = NodeName::new(&host.member_name()).unwrap();
            if let Some(member) = &mut host.member {
                member.add_responses(&self.api);
            }
            if daemons.contains_key("postgresql") {
                let server: OldPostgresql = serde_json::from_value(self.server.clone()).unwrap();
                let role = json!({"name": "postgres", "attributes": ["login", "superuser"], "password": self.server["superuser_hash"]});
                let catalog = json!({"major": server.major, "roles": [role]});
                let catalog = (number == 1).then(|| serde_json::from_value::<Catalog>(catalog).unwrap());
                host.postgresql = Some(OldPostgresql { is_primary: number == 1, catalog, ..server });
            }
            host
        };
        Existing::of(self.hosts.iter().zip(1..).map(host).collect())
    }

    pub(super) fn inventory(&self) -> String {
        let choices = AdoptionChoices {
            name: "pg".to_owned(),
            entry: EntryAddress::Proxies,
            ssh: Vec::new(),
            ssh_of_nodes: BTreeMap::new(),
        };
        inventory::describe(&self.existing(), &choices, Path::new("/nonexistent/quorate.yml")).unwrap().text
    }

    pub(super) fn cluster(&self) -> Cluster {
        load(&self.inventory())
    }

    /// Returns the findings for the generated inventory.
    pub(super) fn findings(&self) -> Vec<Finding> {
        self.findings_after("", "")
    }

    /// Returns the findings after the user has replaced some text in that inventory. None of them may show a secret.
    pub(super) fn findings_after(&self, from: &str, to: &str) -> Vec<Finding> {
        let text = self.inventory();
        assert!(text.contains(from) && !text.contains("canary"), "{from}\n{text}");
        let findings = adoption::findings(&self.existing(), &load(&text.replacen(from, to, 1)));
        assert!(!serde_json::to_string(&findings).unwrap().contains("canary"), "{findings:?}");
        findings
    }
}

fn load(text: &str) -> Cluster {
    inventory::parse(text, Path::new("/nonexistent/quorate.yml")).unwrap()
}

fn failures(findings: &[Finding]) -> Vec<(&str, &str)> {
    let mut all: Vec<_> =
        findings.iter().filter(|one| one.level == Level::Down).map(|one| (one.id, one.text.english())).collect();
    all.dedup();
    all
}

#[track_caller]
pub(super) fn assert_passes(findings: &[Finding]) {
    assert_eq!(failures(findings), []);
}

/// Asserts that only this check fails, and that it mentions a text.
#[track_caller]
pub(super) fn assert_fails(findings: &[Finding], id: &str, mention: &str) {
    let all = failures(findings);
    assert!(
        all.iter().all(|(found, _)| *found == id) && all.iter().any(|(_, text)| text.contains(mention)),
        "{id} {mention}: {all:#?}"
    );
}
