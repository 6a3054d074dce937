//! Finds the roles of the hosts without quorate. Any host may be off, cut off or frozen.

use std::collections::BTreeMap;

use serde_json::Value;

use super::sequence::Node;
use crate::change::stage::{Stage, VIP};
use crate::harness::{Lab, fed};
use crate::safety::ROLE;

/// Runs a psql script as the superuser in the clients' database. Returns `None` if it fails or takes longer than `seconds`.
pub(super) fn sql(lab: &Lab, host: &str, seconds: u32, script: &str) -> Option<String> {
    let psql = format!(
        "cd / && exec timeout {seconds} setpriv --reuid=postgres --regid=postgres --init-groups /usr/lib/postgresql/*/bin/psql \
         -XAtq -v ON_ERROR_STOP=1 -h /var/run/postgresql -d {ROLE}"
    );
    let run = fed(&mut lab.shell(host, &psql), script);
    (run.code == 0).then(|| run.out.trim().to_owned())
}

/// Returns the nodes of the inventory.
pub(super) fn nodes(stage: &Stage) -> Vec<Value> {
    stage.get("nodes").as_array().expect("a list of nodes").clone()
}

/// Returns their names.
pub(super) fn names(stage: &Stage) -> Vec<String> {
    nodes(stage).iter().map(|node| node["name"].as_str().expect("a name").to_owned()).collect()
}

/// Returns the names of the nodes that have a role in the inventory.
pub(super) fn with_role(stage: &Stage, role: &str) -> Vec<String> {
    let has_role = |node: &Value| node["roles"].as_array().is_none_or(|roles| roles.contains(&role.into()));
    nodes(stage).into_iter().filter(has_role).map(|node| node["name"].as_str().expect("a name").to_owned()).collect()
}

/// Returns the primary. If there are several, returns the one that has the newest row of the writers.
pub(super) fn leader(stage: &Stage) -> Option<String> {
    let newest_row = |host: String| {
        let row = sql(stage.lab(), &host, 3, "SELECT max(id) FROM ledger WHERE NOT pg_is_in_recovery()")?;
        Some((row.parse::<u64>().ok()?, host))
    };
    with_role(stage, "postgresql").into_iter().filter_map(newest_row).max().map(|(_, host)| host)
}

/// Resolves the [`Node`]s of the steps.
#[derive(Default)]
pub(super) struct Names {
    given: BTreeMap<String, String>,
    /// The database nodes when the cluster last had a leader: that leader, then the standbys in the order of their promotion.
    ranking: Vec<String>,
}

impl Names {
    pub(super) fn give(&mut self, name: &str, host: String) {
        self.given.insert(name.to_owned(), host);
    }

    /// Returns the selected host. Without a leader, it uses the last known roles.
    pub(super) fn resolve(&mut self, stage: &Stage, node: &Node) -> String {
        let first = |role: &str, test: &dyn Fn(&str) -> bool| {
            let hosts = with_role(stage, role);
            hosts.iter().find(|host| test(host)).unwrap_or(&hosts[0]).clone()
        };
        let output = |host: &str, script: &str| stage.lab().root(host, script).out;
        match node {
            Node::Leader => self.ranked(stage, 0),
            Node::Standby => self.ranked(stage, 1),
            Node::Replica => self.ranked(stage, 2),
            Node::Proxy => first("haproxy", &|host| output(host, "ip -o -4 addr show").contains(&format!(" {VIP}/"))),
            Node::EtcdLeader => first("etcd", &|host| {
                let status = output(host, "timeout 3 etcdctl endpoint status -w json");
                let status = &serde_json::from_str::<Value>(&status).unwrap_or_default()[0]["Status"];
                status["leader"].is_u64() && status["leader"] == status["header"]["member_id"]
            }),
            Node::Named(name) => {
                let host = self.given.get(name).unwrap_or(name);
                assert!(
                    stage.lab().nodes().contains(host),
                    "`{name}` is no host of the lab, and no step has given that name"
                );
                host.clone()
            }
        }
    }

    fn ranked(&mut self, stage: &Stage, rank: usize) -> String {
        self.refresh(stage);
        self.ranking[rank.min(self.ranking.len() - 1)].clone()
    }

    /// Queries the roles again. Returns the leader.
    pub(super) fn refresh(&mut self, stage: &Stage) -> Option<String> {
        const STANDBYS: &str =
            "SELECT application_name FROM pg_stat_replication ORDER BY sync_state NOT IN ('sync', 'quorum'), 1";
        let leader = leader(stage)?;
        let streaming = sql(stage.lab(), &leader, 3, STANDBYS).unwrap_or_default();
        self.ranking = with_role(stage, "postgresql");
        self.ranking.sort_by_key(|host| {
            (*host != leader, streaming.lines().position(|name| name == host).unwrap_or(usize::MAX))
        });
        Some(leader)
    }
}
