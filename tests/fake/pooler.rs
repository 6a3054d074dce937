//! PgBouncer: which pools are paused, and whether the leader changed while they were not.

use std::collections::BTreeSet;

use quorate::cluster::NodeName;
use quorate::protocol::{PoolerOperation, PoolerRequest, Response};
use serde_json::{Value, json};

use super::World;

#[derive(Debug, Clone, Default)]
pub(crate) struct Poolers {
    /// The proxies whose pools for writes are paused.
    pub(crate) paused: BTreeSet<NodeName>,
    /// How many more attempts to pause fail on the holder of the VIP.
    pub(crate) busy_attempts: usize,
    /// The pauses, drains and resumes of that proxy, each with the leader at that time.
    pub(crate) history: Vec<String>,
}

impl World {
    pub(super) fn serve_pooler(&mut self, host: &NodeName, request: &PoolerRequest) -> Response {
        if !self.runs(host, &format!("{}.service", request.service)) {
            return Response::Skipped;
        }
        let (has_clients, poolers) = (self.vip.as_ref() == Some(host), &mut self.poolers);
        let (event, response) = match &request.operation {
            PoolerOperation::Pause { .. } if has_clients && poolers.busy_attempts > 0 => {
                poolers.busy_attempts -= 1;
                ("busy".to_owned(), Response::Pending)
            }
            PoolerOperation::Pause { .. } => {
                poolers.paused.insert(host.clone());
                ("pause".to_owned(), Response::Done)
            }
            PoolerOperation::Drain { server, .. } => (format!("drain {server}"), Response::Done),
            PoolerOperation::Resume { server: Some(server), .. } => (format!("undrain {server}"), Response::Done),
            PoolerOperation::Resume { .. } if poolers.paused.remove(host) => ("resume".to_owned(), Response::Done),
            _ => return Response::Done,
        };
        if has_clients {
            poolers.history.push(format!("{event} under {}", self.leader.as_ref().map_or("none", NodeName::as_str)));
        }
        response
    }

    pub(super) fn pools(&self, host: &NodeName, service: &str) -> Value {
        if !self.runs(host, &format!("{service}.service")) {
            return json!({"error": format!("{service} is not running")});
        }
        json!({"ok": {
            "is_paused": service == "pgbouncer-rw" && self.poolers.paused.contains(host), "has_resume_timer": false, "paused_databases": [],
            "clients": 0, "waiting": 0, "longest_wait_ms": 0, "servers": 0, "busy_pids": [], "login": {"ok": null},
        }})
    }
}
