//! The node program's requests to the services.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::cluster::NodeName;
use quorate::host::Command;
use quorate::protocol::{
    EtcdOperation, EtcdRequest, HaproxyOperation, HttpResponse, JobOperation, PatroniOperation, PatroniRequest,
    PostgresqlOperation, Request, Response, UnitAction,
};
use serde_json::{Value, json};

use super::World;
use super::patroni::{IDS, Member, UNSTARTED};

/// The exit code, the response as JSON, and the duration.
type Outcome = (i32, String, Duration);

fn done(succeeded: bool, seconds: f64) -> Outcome {
    (i32::from(!succeeded), String::new(), Duration::from_secs_f64(seconds))
}

fn http((status, body, seconds): (u16, String, f64)) -> Outcome {
    let response = Response::Http(HttpResponse { status, body, gap_ms: None });
    (0, serde_json::to_string(&response).unwrap(), Duration::from_secs_f64(seconds))
}

fn member_with_id(id: &str) -> NodeName {
    NodeName::new(IDS.iter().find(|(_, known)| *known == id).unwrap().0).unwrap()
}

/// Returns the id under which a request is recorded.
pub(super) const fn command_id(request: &Request) -> &'static str {
    match request {
        Request::Probe(_) => "probe",
        Request::Job(JobOperation::Start { .. }) => "start-job",
        Request::Job(_) => "job",
        Request::StoreBytecode {} => "store-bytecode",
        Request::Rehearse(_) => "rehearse",
        Request::ValidateCertificates(_) => "validate-certificates",
        Request::Patroni(PatroniRequest { operation: PatroniOperation::Wake, .. }) => "wake",
        Request::Patroni(PatroniRequest { operation: PatroniOperation::Restart { .. }, .. }) => "restart-postgresql",
        Request::Systemd { action: UnitAction::Enable | UnitAction::Resume, .. } => "start",
        Request::Systemd { action: UnitAction::StartInBackground, .. } => "backup",
        _ => "call",
    }
}

impl World {
    pub(super) fn serve(&mut self, host: &NodeName, command: &Command) -> Outcome {
        match serde_json::from_slice(&command.stdin).unwrap() {
            Request::Job(operation) => {
                (0, serde_json::to_string(&self.serve_job(host, operation)).unwrap(), Duration::ZERO)
            }
            Request::Patroni(request) => self.serve_patroni(host, &request),
            Request::Etcd(request) => self.serve_etcd(host, &request),
            Request::Haproxy(operation) => self.serve_haproxy(host, &operation),
            Request::Pgbouncer(request) => (0, json!(self.serve_pooler(host, &request)).to_string(), Duration::ZERO),
            Request::Postgresql(request) => {
                let response = match request.operation {
                    PostgresqlOperation::Execute { script, primary_only: true } => self.sql(host, &script.0),
                    PostgresqlOperation::FindPendingReload if self.members[host].stale => Response::Pending,
                    PostgresqlOperation::FindPendingReload => Response::Done,
                    PostgresqlOperation::Execute { .. } => Response::Rows(String::new()),
                    PostgresqlOperation::UnlockLogins { .. } => Response::Skipped,
                };
                (0, json!(response).to_string(), Duration::ZERO)
            }
            Request::Systemd { unit, action } => {
                let code = match action {
                    UnitAction::Enable | UnitAction::Resume | UnitAction::Restart => self.start(host, &unit),
                    UnitAction::Suspend => self.suspend(host, &unit),
                    UnitAction::Reload => self.reload_by_hand(host, &unit),
                    // Only a restore uses these. The answers to probes do not change.
                    UnitAction::Start | UnitAction::Stop => {
                        self.control_patroni(host, action);
                        0
                    }
                    UnitAction::StartInBackground => 0,
                };
                done(code == 0, 0.0)
            }
            other => panic!("the fake does not know {other:?}"),
        }
    }

    fn node_of_url(&self, url: &str) -> NodeName {
        let socket: std::net::SocketAddr = url.split('/').nth(2).unwrap().parse().unwrap();
        self.node_at(&socket.ip().to_string()).unwrap()
    }

    fn serve_patroni(&mut self, host: &NodeName, request: &PatroniRequest) -> Outcome {
        let node = self.node_of_url(&request.url);
        assert!(self.machines[host].programs.keys().any(|root| request.python.starts_with(root.as_str())));
        match &request.operation {
            PatroniOperation::PrepareSwitchover { .. } => {
                assert!(self.poolers.paused.is_empty(), "pooled clients wait for the preparation");
                done(true, 0.0)
            }
            _ if !self.patroni_answers(&node) => done(false, 0.0),
            PatroniOperation::PatchConfig { patch } => http(self.patch(&node, patch)),
            PatroniOperation::Wake => http(self.patch(&node, &json!({}))),
            PatroniOperation::Restart { .. } => {
                let shutdown = self.slow.take_if(|_| self.leader.as_ref() == Some(&node)).map_or(0.0, |slow| slow.1);
                let limit = Duration::from_secs(request.seconds).as_secs_f64();
                let (status, body, seconds) = self.restart_postgresql(&node);
                if shutdown > limit { done(false, limit) } else { http((status, body, shutdown + seconds)) }
            }
            PatroniOperation::Reinitialize => {
                assert!(self.leader.as_ref() != Some(&node), "the leader's data is deleted");
                http(self.restart_postgresql(&node))
            }
            PatroniOperation::Switchover { candidate, .. }
                if self.sync.is_some() && !self.is_synchronous(&NodeName::new(candidate).unwrap()) =>
            {
                http((412, "candidate name does not match with sync_standby".to_owned(), 0.0))
            }
            PatroniOperation::Switchover { leader, candidate, .. } => http(self.change_leader(leader, candidate)),
            PatroniOperation::Failover { candidate } => {
                self.lock_expired = 0.0..0.0;
                http(self.change_leader(&self.leader.as_ref().unwrap().to_string(), candidate))
            }
        }
    }

    fn serve_etcd(&mut self, host: &NodeName, request: &EtcdRequest) -> Outcome {
        match &request.operation {
            EtcdOperation::EnableAuth { access } => {
                let given = access.as_ref().map(|access| access.login.password.0.clone());
                let login = given.or_else(|| self.members[host].login.clone());
                return done(login.is_some() && self.switch_auth(host, login), 0.0);
            }
            EtcdOperation::DisableAuth => return done(self.switch_auth(host, None), 0.0),
            EtcdOperation::ForceSnapshot | EtcdOperation::Downgrade { .. } | EtcdOperation::EndDowngrade => {
                return done(self.etcd_healthy(host), 1.0);
            }
            _ if !self.etcd_healthy(host) => return done(false, 0.0),
            EtcdOperation::ListMembers => return http((200, json!({"members": self.etcd_members()}).to_string(), 0.0)),
            EtcdOperation::ReadKeys { .. } if request.seconds < self.etcd_delay.into() => {
                return (1, String::new(), Duration::from_secs(request.seconds));
            }
            EtcdOperation::ReadKeys { prefix } if !prefix.ends_with("/members/") => {
                let (key, value) = (format!("{prefix}failover"), self.failover_key().to_string());
                let keys = json!([{"key": STANDARD.encode(key), "value": STANDARD.encode(value)}]);
                return http((200, json!({"responses": [{"response_range": {"kvs": keys}}]}).to_string(), 0.0));
            }
            EtcdOperation::ReadKeys { prefix } => {
                return http((200, self.member_keys(prefix).to_string(), self.etcd_delay.into()));
            }
            EtcdOperation::RemoveMember { id } if id == UNSTARTED => self.unstarted = false,
            EtcdOperation::RemoveMember { id } => _ = self.taken_out.insert(member_with_id(id)),
            EtcdOperation::AddMember { peer_url } => {
                let node = self.node_of_url(peer_url);
                self.taken_out.remove(&node);
                self.never_voters.remove(&node);
                self.awaited.insert(node);
            }
            EtcdOperation::TransferLeadership { id } => self.etcd_leader = Some(member_with_id(id)),
            EtcdOperation::UpdateMember { .. }
            | EtcdOperation::StatusWithoutTls
            | EtcdOperation::ListAlarms
            | EtcdOperation::DeleteKey { .. } => {}
            other => panic!("the fake does not know {other:?}"),
        }
        http((200, "{}".to_owned(), 0.0))
    }

    /// Returns the keys of Patroni's members, which show the mode of their HA loops.
    fn member_keys(&self, prefix: &str) -> Value {
        let key = |(name, member): (&NodeName, &Member)| {
            let state = if member.paused() { json!({"pause": true}) } else { json!({}) };
            json!({"key": STANDARD.encode(format!("{prefix}{name}")), "value": STANDARD.encode(state.to_string())})
        };
        let keys: Vec<Value> = self
            .members
            .iter()
            .filter(|(_, member)| member.has_key(self.clock) && !self.has_custom_prefix)
            .map(key)
            .collect();
        json!({"responses": [{"response_range": {"kvs": keys}}]})
    }

    /// Returns whether it succeeded. The node program retries for longer than a member takes to start.
    fn switch_auth(&mut self, host: &NodeName, login: Option<String>) -> bool {
        let runs = self.machines[host].units.get("etcd.service").is_some_and(|unit| unit.active && !unit.sick);
        if runs {
            self.login = login;
        }
        runs
    }

    fn serve_haproxy(&mut self, host: &NodeName, operation: &HaproxyOperation) -> Outcome {
        if !self.runs(host, "haproxy.service") {
            return done(false, 0.0);
        }
        let serving =
            self.leader.as_ref().filter(|node| !self.members[*node].is_away(self.clock) && !self.is_between_leaders());
        let haproxy = &mut self.machines.get_mut(host).unwrap().haproxy;
        match operation {
            HaproxyOperation::SaveState => haproxy.kept = Some(haproxy.worker),
            HaproxyOperation::WaitForReload if haproxy.kept == Some(haproxy.worker) => return done(false, 10.0),
            HaproxyOperation::WaitForReload => haproxy.kept = None,
            HaproxyOperation::HoldServer { .. } => return done(true, 2.0),
            HaproxyOperation::WaitUntilDown { .. } | HaproxyOperation::CloseSessions { .. } => {}
            HaproxyOperation::FollowLeader { leader, .. } if serving.is_none_or(|node| node.as_str() != leader) => {
                return (0, json!(Response::Pending).to_string(), Duration::from_secs(10));
            }
            HaproxyOperation::FollowLeader { .. } => haproxy.blind_until = 0.0,
        }
        done(true, 0.0)
    }
}
