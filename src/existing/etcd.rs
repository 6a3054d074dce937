//! An existing etcd: its options, and what it stores.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::host::Records;
use super::{Leftover, LeftoverKind, host_and_port, is_listed};
use crate::health::plain;

/// The options that are kept, that describe the old members, or for which quorate has a value of its own.
const CONSUMED: &str = "name data-dir wal-dir config-file listen-client-urls listen-peer-urls advertise-client-urls initial-* \
    heartbeat-interval election-timeout enable-v2 enable-grpc-gateway auto-compaction-* snapshot-count max-snapshots max-wals \
    quota-backend-bytes log* debug strict-reconfig-check unsupported-arch";

/// The options of one etcd member.
#[derive(Debug, Clone, Default)]
pub struct OldEtcd {
    /// The port for clients.
    pub client_port: u16,
    /// The port for the other members.
    pub peer_port: u16,
    /// The data directory.
    pub data_dir: String,
    /// `heartbeat-interval`, if it is set.
    pub heartbeat_ms: Option<u32>,
    /// `election-timeout`, if it is set.
    pub election_ms: Option<u32>,
}

/// What the etcd in Patroni's configuration has reported.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct EtcdContents {
    /// A client URL of each member.
    pub members: Vec<String>,
    /// The number of keys outside the cluster's prefix. `None` if Patroni's login cannot list them.
    pub foreign_keys: Option<u64>,
}

impl OldEtcd {
    pub(super) fn read(process: &Records, left: &mut Vec<Leftover>) -> Self {
        let mut options = BTreeMap::new();
        for (name, value) in process.environment() {
            options.extend(
                name.strip_prefix("ETCD_").map(|name| (name.to_lowercase().replace('_', "-"), value.to_owned())),
            );
        }
        let mut arguments = process.arguments().peekable();
        while let Some(argument) = arguments.next() {
            let Some(option) = argument.strip_prefix('-').map(|option| option.trim_start_matches('-')) else {
                continue;
            };
            let separate = || (option, arguments.next_if(|next| !next.starts_with('-')).unwrap_or("true"));
            let (name, value) = option.split_once('=').unwrap_or_else(separate);
            options.insert(name.to_owned(), value.to_owned());
        }
        // With a configuration file, etcd ignores its flags and its environment.
        if let Some(Ok(Value::Object(file))) = process.files().next().map(|(_, text)| serde_yaml::from_str(text)) {
            let is_set = |value: &Value| match value {
                Value::Object(section) => {
                    section.values().any(|value| value == true || value.as_str().is_some_and(|text| !text.is_empty()))
                }
                other => !other.is_null(),
            };
            options = file
                .into_iter()
                .filter(|(_, value)| is_set(value))
                .map(|(name, value)| (name, plain(&value)))
                .collect();
        }
        options.retain(|_, value| !matches!(value.as_str(), "" | "false"));
        let unknown = options.keys().filter(|name| !is_listed(CONSUMED, name));
        left.extend(unknown.map(|name| Leftover::new(LeftoverKind::Etcd, &process.place(), name)));
        let port = |name: &str| options.get(name).and_then(|urls| host_and_port(urls.split(',').next()?).1);
        let number = |name: &str| options.get(name).and_then(|number| number.parse().ok());
        let default = || format!("{}.etcd", options.get("name").map_or("default", String::as_str));
        let data_dir = options.get("data-dir").cloned().unwrap_or_else(default);
        Self {
            client_port: port("listen-client-urls").unwrap_or(2379),
            peer_port: port("listen-peer-urls").unwrap_or(2380),
            data_dir: std::path::Path::new(process.get("directory")).join(data_dir).display().to_string(),
            heartbeat_ms: number("heartbeat-interval"),
            election_ms: number("election-timeout"),
        }
    }
}
