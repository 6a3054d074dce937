//! The answers to `observe::existing`: the units, the members and the owner of each host, but no configuration.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::cluster::NodeName;
use quorate::protocol::AdoptedService::Etcd;
use serde_json::{Value, json};

use super::Origin;
use crate::fake::World;

const DATA: &str = "/var/lib/postgresql/17/main";

impl World {
    pub(super) fn describe_existing(&self, name: &NodeName, id: &str) -> Option<String> {
        let adoption = self.adoption.as_ref()?;
        let node = &adoption.nodes[name];
        Some(match id {
            "existing-host" => {
                let (address, owner) = (self.addresses[name].clone(), self.machines[name].owner.clone());
                let mut records = vec![("name", name.to_string()), ("addresses", address), ("owner", owner)];
                records.push(("os", "debian\n13".to_owned()));
                let running = node.services.keys().filter(|service| node.running(**service).is_some());
                let programs = running.map(|service| format!("{service:?}").to_lowercase());
                let server = node.server.iter().filter(|server| server.is_running).map(|_| "postgresql".to_owned());
                for program in programs.chain(server) {
                    let unit = format!("old-{program}.service");
                    records.extend([("process", program), ("unit", unit), ("port", "5432".to_owned())]);
                }
                let line = |(key, value)| format!("{key} {}\n", STANDARD.encode::<String>(value));
                records.into_iter().map(line).collect()
            }
            "existing-patroni" => {
                let member = |other: &NodeName| {
                    let role = if adoption.nodes[other].is_primary() { "leader" } else { "replica" };
                    json!({"name": other, "role": role, "state": "running", "host": self.addresses[other]})
                };
                let members: Vec<Value> = adoption.nodes.keys().map(member).collect();
                let voters = adoption.nodes.iter().filter(|(_, node)| node.running(Etcd).is_some());
                let urls: Vec<String> = voters.map(|(name, _)| format!("http://{}:2379", self.addresses[name])).collect();
                let etcd = (adoption.origin != Origin::ExternalDcs).then(|| json!({"members": urls, "foreign_keys": 0}));
                let config = json!({"pause": adoption.is_failover_off()});
                json!({"config": config, "cluster": {"members": members}, "etcd": etcd}).to_string()
            }
            "existing-server" => json!({
                "is_primary": node.is_primary(), "is_streaming": adoption.source(name).is_some(), "data_dir": DATA, "major": 17, "port": 5432,
            })
            .to_string(),
            "source-catalog" => "{}\n".to_owned(),
            "existing-wal" | "file-origins" | "unreadable-files" => String::new(),
            _ => return None,
        })
    }
}
