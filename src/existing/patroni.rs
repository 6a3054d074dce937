//! An existing Patroni: the files and variables of one member, and what its REST API reports.

use serde::Deserialize;
use serde_json::{Value, json};

use super::host::Records;
use super::{EtcdContents, Leftover, LeftoverKind, host_and_port, is_listed};
use crate::cluster::{Durability, Secret, Version};
use crate::health::{plain, truth};

/// The place of a key of the dynamic configuration.
const DYNAMIC: &str = "patronictl show-config";

/// The keys of the dynamic configuration that the inventory keeps, or that have no effect on clients and data.
const SHARED: &str = "ttl loop_wait retry_timeout maximum_lag_on_failover master_start_timeout primary_start_timeout failsafe_mode \
    synchronous_mode synchronous_mode_strict synchronous_node_count check_timeline slots ignore_slots member_slots_ttl \
    max_timelines_history pause standby_cluster";

/// The same for the keys that only a member's file can set, and for sections that only matter when a cluster is created.
const LOCAL: &str = "scope namespace name log ctl etcd etcd3 consul zookeeper exhibitor raft citus thread_pool_size thread_stack_size \
    restapi.listen restapi.connect_address restapi.auth restapi.authentication restapi.allowlist restapi.allowlist_include_members \
    restapi.request_queue_size restapi.thread_pool_size restapi.certfile restapi.keyfile restapi.keyfile_password restapi.cafile \
    restapi.verify_client watchdog.mode tags.nofailover tags.noloadbalance tags.clonefrom tags.nosync tags.sync_priority \
    tags.failover_priority tags.replicatefrom bootstrap initdb pg_hba users dcs";

/// The same for the section `postgresql`. The server itself reports its parameters and its rules.
const POSTGRESQL: &str = "listen connect_address proxy_address data_dir config_dir bin_dir pgpass use_unix_socket use_unix_socket_repl \
    parameters recovery_conf pg_hba pg_ident use_pg_rewind use_slots pg_ctl_timeout remove_data_directory_on_* cluster_name \
    authentication.superuser authentication.replication.username \
    authentication.replication.password authentication.rewind.username authentication.rewind.password basebackup.max-rate \
    basebackup.checkpoint basebackup.verbose basebackup.progress basebackup.waldir";

/// The keys whose values are commands that Patroni runs at an event.
const CALLBACKS: &str = "postgresql.callbacks.* postgresql.pre_promote postgresql.before_stop";

/// What the members of an existing cluster share.
#[derive(Clone, Default)]
pub struct OldPatroni {
    /// The name of the cluster.
    pub scope: String,
    /// The response to `GET /config`. It may hold secrets.
    pub dynamic: Value,
    /// The members, as `GET /cluster` lists them.
    pub members: Vec<ListedMember>,
    /// Whether a switchover or a restart is scheduled.
    pub has_schedule: bool,
    /// What its etcd has reported. `None` for another DCS.
    pub etcd: Option<EtcdContents>,
}

/// A member in the response to `GET /cluster`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ListedMember {
    /// Its name.
    pub name: String,
    /// `leader`, `sync_standby`, `replica` and so on.
    pub role: String,
    /// `running`, `streaming` and so on.
    pub state: String,
    /// The host of its `postgresql.connect_address`.
    pub host: String,
}

/// The Patroni of one host.
#[derive(Clone, Default)]
pub struct OldMember {
    /// Its files, merged with its `PATRONI_*` variables. It holds secrets.
    pub configuration: Value,
    /// Its version, if its REST API has responded.
    pub version: Option<Version>,
    /// What its REST API has reported about the cluster.
    pub shared: Option<OldPatroni>,
}

fn merge(into: &mut Value, from: Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            for (key, value) in from {
                merge(into.entry(key).or_insert(Value::Null), value);
            }
        }
        (into, from) => *into = from,
    }
}

/// Expands YAML's merge keys, and turns a list of options, which `basebackup` accepts, into a mapping.
fn normalize(value: &mut Value) {
    let Value::Object(map) = value else { return };
    map.values_mut().for_each(normalize);
    if let Some(Value::Array(options)) = map.get("basebackup") {
        let mut merged = json!({});
        for option in options {
            merge(&mut merged, option.as_str().map_or_else(|| option.clone(), |flag| json!({flag: true})));
        }
        map.insert("basebackup".to_owned(), merged);
    }
    if let Some(Value::Object(inherited)) = map.remove("<<") {
        for (key, value) in inherited {
            map.entry(key).or_insert(value);
        }
    }
}

/// Returns the configuration that a variable without its prefix `PATRONI_` sets.
fn variable(name: &str, value: &str) -> Option<Value> {
    let name = name.to_lowercase();
    Some(match name.split_once('_') {
        None if is_listed("name namespace scope", &name) => json!({name: value}),
        Some((role @ ("superuser" | "replication" | "rewind"), key)) => {
            json!({"postgresql": {"authentication": {role: {key: value}}}})
        }
        Some(("restapi", key @ ("username" | "password"))) => json!({"restapi": {"authentication": {key: value}}}),
        Some((section, key)) if is_listed("restapi postgresql etcd etcd3 consul citus", section) => {
            json!({section: {key: value}})
        }
        _ => return None,
    })
}

/// Returns whether a key has the value that means the same as its absence.
fn is_default(key: &str, value: &Value) -> bool {
    let text = plain(value);
    match key {
        "postgresql.create_replica_methods" | "postgresql.create_replica_method" => {
            // Debian's method runs pg_basebackup too.
            value
                .as_array()
                .is_some_and(|all| all.iter().all(|method| method == "basebackup" || method == "pg_clonecluster"))
        }
        "postgresql.authentication.replication.sslmode" | "postgresql.authentication.rewind.sslmode" => {
            is_listed("disable allow prefer", &text)
        }
        "postgresql.callbacks" | "postgresql.authentication" | "postgresql.basebackup" | "postgresql.bin_name" => {
            value.is_null()
        }
        "postgresql.database" => text == "postgres",
        "watchdog.device" => text == "/dev/watchdog",
        "watchdog.safety_margin" => text == "5",
        "maximum_lag_on_syncnode" => text == "-1" || text == "0",
        "master_stop_timeout" | "primary_stop_timeout" | "tags.nostream" => truth(&text) == Some(false),
        // Any other section of `postgresql` is a method for new replicas, which has no effect unless `create_replica_methods` lists it.
        _ if value.is_object() => key.strip_prefix("postgresql.").is_some_and(|name| !name.contains('.')),
        _ => matches!(text.as_str(), "null" | "" | "[]"),
    }
}

fn collect(key: &str, value: &Value, place: &str, left: &mut Vec<Leftover>) {
    let in_postgresql = key.strip_prefix("postgresql.").is_some_and(|key| is_listed(POSTGRESQL, key));
    if in_postgresql || is_listed(SHARED, key) || is_listed(LOCAL, key) || is_default(key, value) {
        return;
    }
    let Value::Object(map) = value else {
        let kind = if is_listed(CALLBACKS, key) { LeftoverKind::Callback } else { LeftoverKind::Patroni };
        return left.push(Leftover::new(kind, place, key));
    };
    for (name, value) in map {
        collect(&if key.is_empty() { name.clone() } else { format!("{key}.{name}") }, value, place, left);
    }
}

fn text(value: &Value, path: &str) -> Option<String> {
    value.pointer(path).filter(|value| !value.is_null()).map(plain)
}

impl OldMember {
    pub(super) fn read(process: &Records, left: &mut Vec<Leftover>) -> Option<Self> {
        let mut texts: Vec<&str> = process.files().map(|(_, text)| text).collect();
        let whole = process.environment().find(|(name, _)| *name == "PATRONI_CONFIGURATION");
        texts.extend(whole.map(|(_, text)| text).filter(|_| texts.is_empty()));
        let mut configuration = json!({});
        for text in texts {
            let mut file: Value = serde_yaml::from_str(text).ok()?;
            normalize(&mut file);
            if file.is_object() {
                merge(&mut configuration, file);
            }
        }
        for (name, value) in process.environment().filter(|(_, value)| !value.is_empty()) {
            if let Some(setting) = name.strip_prefix("PATRONI_").and_then(|name| variable(name, value)) {
                merge(&mut configuration, setting);
            }
        }
        collect("", &configuration, &process.place(), left);
        Some(Self { configuration, ..Self::default() })
    }

    /// Adds the output of `src/observe/existing/api.py`.
    pub fn add_responses(&mut self, responses: &Value) {
        let mut dynamic = responses.get("config").cloned().unwrap_or_default();
        normalize(&mut dynamic);
        let members = responses.pointer("/cluster/members").and_then(Value::as_array).into_iter().flatten();
        self.version = text(responses, "/status/patroni/version").and_then(|version| Version::parse(&version).ok());
        self.shared = Some(OldPatroni {
            scope: text(responses, "/status/patroni/scope").or_else(|| self.get("/scope")).unwrap_or_default(),
            dynamic,
            has_schedule: responses.pointer("/cluster/scheduled_switchover").is_some()
                || members.clone().any(|member| member.get("scheduled_restart").is_some()),
            members: members.filter_map(|member| ListedMember::deserialize(member).ok()).collect(),
            etcd: responses.get("etcd").and_then(|etcd| EtcdContents::deserialize(etcd).ok()),
        });
    }

    /// Returns the value at a JSON pointer, such as `/restapi/listen`, as text.
    pub fn get(&self, path: &str) -> Option<String> {
        text(&self.configuration, path)
    }

    /// Like [`Self::get`], for a key that the dynamic configuration can set too.
    pub fn effective(&self, path: &str) -> Option<String> {
        self.get(path).or_else(|| self.shared.as_ref()?.get(path))
    }

    /// Returns whether a Boolean key is true.
    pub fn is_on(&self, path: &str) -> bool {
        self.get(path).and_then(|text| truth(&text)) == Some(true)
    }

    /// Returns the port of its REST API.
    pub fn api_port(&self) -> u16 {
        self.get("/restapi/listen").and_then(|listen| host_and_port(&listen).1).unwrap_or(8008)
    }

    /// Returns the URL at which its own host reaches its REST API, without a path.
    pub fn api_url(&self) -> String {
        let listen = self.get("/restapi/listen").unwrap_or_default();
        let host = match host_and_port(&listen).0 {
            "" | "*" | "0.0.0.0" => "127.0.0.1".to_owned(),
            "::" => "[::1]".to_owned(),
            host if host.contains(':') => format!("[{host}]"),
            host => host.to_owned(),
        };
        let scheme = if self.get("/restapi/certfile").is_some() { "https" } else { "http" };
        format!("{scheme}://{host}:{}", self.api_port())
    }

    /// Returns the user and the password that its REST API requires for a change.
    pub fn api_login(&self) -> Option<(String, Secret)> {
        let separate = self.get("/restapi/authentication/username").zip(self.get("/restapi/authentication/password"));
        let joined =
            || self.get("/restapi/auth")?.split_once(':').map(|(user, word)| (user.to_owned(), word.to_owned()));
        separate.or_else(joined).map(|(user, password)| (user, Secret::new(password)))
    }

    /// Returns the role that Patroni uses for `superuser`, `replication` or `rewind`.
    pub fn role(&self, purpose: &str) -> Option<String> {
        self.get(&format!("/postgresql/authentication/{purpose}/username"))
    }

    /// Returns the password of that role.
    pub fn password(&self, purpose: &str) -> Option<Secret> {
        self.get(&format!("/postgresql/authentication/{purpose}/password")).map(Secret::new)
    }
}

impl OldPatroni {
    /// Returns the value at a JSON pointer of the dynamic configuration as text.
    pub fn get(&self, path: &str) -> Option<String> {
        text(&self.dynamic, path)
    }

    /// Returns whether a Boolean key of the dynamic configuration is true.
    pub fn is_on(&self, path: &str) -> bool {
        self.get(path).and_then(|text| truth(&text)) == Some(true)
    }

    /// Returns the replication mode.
    pub fn durability(&self) -> Durability {
        let is_quorum = self.get("/synchronous_mode").is_some_and(|mode| mode.eq_ignore_ascii_case("quorum"));
        match (is_quorum, self.is_on("/synchronous_mode"), self.is_on("/synchronous_mode_strict")) {
            (true, _, false) => Durability::Quorum,
            (true, _, true) => Durability::QuorumStrict,
            (false, false, _) => Durability::Async,
            (false, true, false) => Durability::Sync,
            (false, true, true) => Durability::SyncStrict,
        }
    }

    /// Returns the keys of the dynamic configuration that quorate does not keep.
    pub fn leftovers(&self) -> Vec<Leftover> {
        let mut left = Vec::new();
        collect("", &self.dynamic, DYNAMIC, &mut left);
        left
    }
}
