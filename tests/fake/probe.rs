//! What the probe prints on a host.

use std::fmt::Write as _;

use quorate::cluster::{ComponentName, NodeName};
use quorate::component::parts::program_version;
use quorate::host::Command;
use quorate::protocol::{ProbeRequest, Request, Response};
use serde_json::{Value, json};

use super::patroni::{IDS, UNSTARTED};
use super::{Reads, Replication, World};
use crate::common::postgres::{gucs, may, owner};

fn http(body: &Value) -> Value {
    json!({"ok": {"status": 200, "text": body.to_string()}})
}

fn id(name: &NodeName) -> &'static str {
    IDS.iter().find(|(node, _)| *node == name.as_str()).unwrap().1
}

impl World {
    /// Returns the response as JSON.
    pub(super) fn probe(&self, name: &NodeName, command: &Command) -> String {
        let Ok(Request::Probe(request)) = serde_json::from_slice(&command.stdin) else { panic!("not a probe") };
        if self.overloaded.as_ref().is_some_and(|(host, from)| host == name && self.clock >= *from) {
            return json!(Response::Failed { message: "can't start new thread".to_owned() }).to_string();
        }
        json!(self.told(name, &request).map_or(Response::NoPatroni, Response::Probe)).to_string()
    }

    fn told(&self, name: &NodeName, request: &ProbeRequest) -> Option<Value> {
        let machine = &self.machines[name];
        let is_built = machine.programs.keys().any(|root| root.starts_with("/opt/quorate/patroni-"));
        let has_patroni = is_built || machine.packages.contains("patroni");
        if request.patroni_url.is_some() && !has_patroni && machine.generations.is_empty() {
            return None;
        }
        let refused = json!({"error": "connection refused"});
        let mut told = json!({"sql": Value::Null});
        told["set_aside"] = json!({"ok": {"has_restore_program": true, "data": []}});
        let record = self.workflows.records.get(name);
        told["workflow"] = json!({"ok": record.map(|(_, text)| json!({"age": 0, "text": text}))});
        if let Some(answer) = request.site.as_ref().and_then(|_| self.site_answer(name)) {
            told["site"] = answer;
        }
        if request.vip.is_some() {
            told["vip"] = json!({"ok": self.vip.as_ref() == Some(name)});
        }
        if request.etcd.is_some() {
            let questions = ["etcd_health", "etcd_status", "etcd_members", "etcd_alarms"];
            for (question, answer) in questions.into_iter().zip(self.etcd_answers(name)) {
                told[question] = answer.map_or_else(|| refused.clone(), |body| http(&body));
            }
        }
        if request.patroni_url.is_some() {
            told["os_release"] = json!({"ok": {"ID": "debian", "VERSION_ID": self.release_of(name)}});
            let questions = ["patroni", "patroni_cluster", "patroni_config"];
            for (question, answer) in questions.into_iter().zip(self.patroni_says(name)) {
                told[question] = answer.map_or_else(|| refused.clone(), |body| http(&body));
            }
        }
        let login = request.etcd.as_ref().and_then(|etcd| etcd.login.as_ref());
        if let Some(login) = login.filter(|_| self.etcd_healthy(name) && self.etcd_leader.is_some()) {
            let no = |why: &str| json!({"ok": {"status": 400, "text": json!({"message": why}).to_string()}});
            told["etcd_login"] = match &self.login {
                None => no("etcdserver: authentication is not enabled"),
                Some(password) if json!(login.password) == **password => http(&Value::Null),
                Some(_) => no("etcdserver: authentication failed, invalid user ID or password"),
            };
        }
        if request.haproxy.is_some() {
            told["haproxy"] =
                if self.runs(name, "haproxy.service") { json!({"ok": self.routes(name)}) } else { refused.clone() };
        }
        for pooler in &request.poolers {
            told[&pooler.service] = self.pools(name, &pooler.service);
        }
        if !request.units.is_empty() {
            let mut units = json!({});
            for unit in &request.units {
                let state = machine.units.get(unit).cloned().unwrap_or_default();
                units[unit] = json!({
                    "active": if state.active { "active" } else { "inactive" },
                    "enabled": if state.enabled { "enabled" } else { "disabled" },
                    "restarts": 0,
                    "is_held": unit == "patroni.service" && self.is_held(name),
                });
            }
            told["units"] = json!({"ok": units});
        }
        if let Some(query) = &request.database {
            let wanted = query.parameters.split(',').collect::<Vec<_>>();
            told["postgresql"] = self.database(name, &wanted).unwrap_or_else(|| refused.clone());
            let is_running = told["postgresql"] != refused;
            told["runs_as_primary"] = json!({"ok": is_running && self.leader.as_ref() == Some(name)});
        }
        if let Some(error) = self.rewind_error
            && request.database.is_some()
            && self.state(name) == "stopped"
        {
            told["rejoin"] = json!({"ok": {"rewinding": false, "failure": {"rewind": error}}});
        }
        if request.backups.is_some() {
            told["backups"] = self.database(name, &[]).unwrap_or_else(|| refused.clone());
        }
        if request.write_test.is_some() {
            told["sql"] = self.through_entry().unwrap_or(refused);
        }
        for (query, _) in self.timeouts.iter().filter(|(_, from)| self.clock >= *from) {
            if let Some(result) = told.get_mut(query) {
                *result = json!({"error": "no response within 4 s"});
            }
        }
        Some(told)
    }

    fn is_held(&self, name: &NodeName) -> bool {
        self.restores.get(name).is_some_and(|node| node.is_held)
            || self.upgrades.nodes.get(name).is_some_and(|node| node.is_held)
    }

    fn etcd_answers(&self, name: &NodeName) -> [Option<Value>; 4] {
        if !self.etcd_healthy(name) {
            return [None, None, None, None];
        }
        let header = json!({"cluster_id": "1", "member_id": id(name)});
        let leader = self.etcd_leader.as_ref().map_or("0", id);
        let program = &self.machines[name].units["etcd.service"].program;
        let version = program_version(ComponentName::Etcd, program).map(|version| version.to_string());
        [
            Some(json!({"health": self.etcd_leader.is_some().to_string(), "reason": ""})),
            Some(json!({"header": header, "leader": leader, "raftTerm": "2", "version": version})),
            Some(json!({"header": header, "members": self.etcd_members()})),
            Some(json!({"header": header})),
        ]
    }

    /// The members that etcd lists.
    pub(super) fn etcd_members(&self) -> Vec<Value> {
        let nodes = IDS.iter().map(|(node, id)| (NodeName::new(node).unwrap(), id));
        let listed = nodes.filter(|(node, _)| self.etcd_listed().any(|listed| listed == node));
        let member = |(node, id): (NodeName, _)| {
            let peer = std::net::SocketAddr::new(self.addresses[&node].parse().unwrap(), 2380);
            let name = if self.awaited.contains(&node) { "" } else { node.as_str() };
            json!({"ID": id, "name": name, "peerURLs": [format!("http://{peer}")]})
        };
        // etcd leaves out what is empty: its name.
        let unstarted = self.unstarted.then(|| json!({"ID": UNSTARTED, "peerURLs": ["http://10.0.0.4:2380"]}));
        listed.map(member).chain(unstarted).collect()
    }

    pub(super) fn patroni_says(&self, name: &NodeName) -> [Option<Value>; 3] {
        if !self.patroni_answers(name) {
            return [None, None, None];
        }
        let leads = self.leader.as_ref() == Some(name);
        let state = self.state(name);
        let mut own = json!({
            "state": if state == "streaming" { "running" } else { state },
            "timeline": self.timeline,
            "pending_restart": self.members[name].pending(),
            "role": if leads { "primary" } else { "replica" },
            "database_system_identifier": "7711128231223579477",
            "postmaster_start_time": format!("start {}", self.members[name].restarts),
        });
        if state == "streaming" {
            own["replication_state"] = json!(state);
        }
        if self.releases.is_some() {
            own["tags"] = self.members[name].tags.clone();
        }
        if !self.stale.is_empty() || self.releases.is_some() {
            let position: u64 = if self.replication(name) == Some(Replication::Lagging) { 1 << 24 } else { 1 << 34 };
            own["xlog"] = json!({if leads { "location" } else { "replayed_location" }: position});
        }
        if leads {
            self.show_stage(&mut own);
        }
        self.show_site(&mut own, leads);
        // The REST API reports this before the HA loop has read it.
        if self.dcs["pause"] == true {
            own["pause"] = json!(true);
        }
        let members: Vec<Value> = self
            .members
            .iter()
            .filter(|(_, member)| member.joined())
            .map(|(node, member)| {
                let leads = self.leader.as_ref() == Some(node) && self.is_locked();
                let state = self.state(node);
                let role = match (leads, self.is_synchronous(node)) {
                    (true, _) => "leader",
                    (_, true) if self.is_quorum() => "quorum_standby",
                    (_, true) => "sync_standby",
                    _ => "replica",
                };
                let mut told = json!({"name": node, "role": role, "state": state, "timeline": self.timeline, "lag": 0});
                if member.pending() {
                    told["pending_restart"] = json!(true);
                }
                told
            })
            .collect();
        [Some(own), Some(json!({"members": members})), Some(self.dcs.clone())]
    }

    /// What a member's PostgreSQL does, in Patroni's words.
    fn state(&self, name: &NodeName) -> &'static str {
        let (member, leads) = (&self.members[name], self.leader.as_ref() == Some(name));
        match (member.failed, member.is_away(self.clock), leads) {
            (true, ..) => "start failed",
            (_, true, _) => "starting",
            (_, _, true) => "running",
            _ if self.streams(name) => "streaming",
            _ if self.stale_reads(name).is_some() => "running",
            _ => "stopped",
        }
    }

    /// Returns the current state of a node, if it is one of the stale replicas.
    fn stale_state(&self, name: &NodeName) -> Option<(Replication, Reads)> {
        let stale = self.stale.iter().find(|stale| stale.node == *name)?;
        Some(if self.was_locked() { stale.after } else { stale.before })
    }

    fn was_locked(&self) -> bool {
        self.seen.iter().any(|(_, command)| command.id == "lock")
    }

    pub(super) fn replication(&self, name: &NodeName) -> Option<Replication> {
        self.stale_state(name).map(|(replication, _)| replication)
    }

    fn stale_reads(&self, name: &NodeName) -> Option<Reads> {
        self.stale_state(name).map(|(_, reads)| reads)
    }

    fn is_unrouted(&self, name: &NodeName) -> bool {
        self.releases.is_some() && self.has_tag(name, "noloadbalance")
    }

    /// HAProxy's servers, as one host's checks see them.
    fn routes(&self, name: &NodeName) -> Vec<Value> {
        let machine = &self.machines[name];
        let blind = machine.haproxy.blind_until > self.clock || machine.units["haproxy.service"].sick;
        let mut rows = Vec::new();
        for (section, primary) in [("primary", true), ("replicas", false)] {
            for node in self.database_nodes() {
                let leads = self.leader.as_ref() == Some(node) && !self.members[node].is_away(self.clock);
                let serves_reads = self.stale_reads(node).map_or(self.streams(node), |reads| reads != Reads::Excluded)
                    && !self.is_unrouted(node);
                let up = !blind && if primary { leads && !self.is_standby() } else { serves_reads };
                rows.push(json!({
                    "pxname": section, "svname": node, "status": if up { "UP" } else { "DOWN" },
                    "check_status": "L7OK", "check_code": "200", "addr": "",
                }));
            }
        }
        rows
    }

    fn through_entry(&self) -> Option<Value> {
        if self.has_vip {
            self.vip.as_ref()?;
        } else {
            self.machines.keys().find(|name| self.runs(name, "haproxy.service"))?;
        }
        let leader = self
            .leader
            .as_ref()
            .filter(|name| !self.members[*name].is_away(self.clock) && !self.is_between_leaders())?;
        let stale = self.members.keys().find(|name| self.stale_reads(name) == Some(Reads::TestRead));
        let is_routed = |name: &&NodeName| {
            self.streams(name) && self.stale_reads(name) != Some(Reads::Excluded) && !self.is_unrouted(name)
        };
        // HAProxy falls back to the leader if it excludes all replicas.
        let fallback = (!self.stale.is_empty() || self.releases.is_some()).then_some(leader);
        let reader = stale.or_else(|| self.members.keys().find(is_routed)).or(fallback)?;
        let server = |name: &NodeName, recovery| json!({"in_recovery": recovery, "address": self.addresses[name], "version": "17"});
        Some(json!({"ok": {
            "primary": server(leader, false), "write_ms": 5, "replica": server(reader, reader != leader), "seen": stale.is_none(), "read_ms": 5,
        }}))
    }

    /// What PostgreSQL says of itself; nothing while it is away.
    fn database(&self, name: &NodeName, asked: &[&str]) -> Option<Value> {
        let member = &self.members[name];
        if !member.joined() || member.is_away(self.clock) || self.site.fenced.contains(name) {
            return None;
        }
        let mut text = String::new();
        let mut row = |fields: &[&str]| writeln!(text, "{}", json!(fields)).unwrap();
        let truth = |is: bool| if is { "true" } else { "false" };
        row(&["server", truth(self.leader.as_ref() != Some(name) || self.is_standby())]);
        if let Some((since, rows)) = self.archive.filter(|_| self.leader.as_ref() == Some(name)) {
            let rows = rows(std::time::Duration::from_secs_f64(self.clock - since).as_secs());
            rows.lines().for_each(|line| row(&line.split('|').collect::<Vec<_>>()));
        }
        for (name, guc) in gucs() {
            let value = member.value(name);
            if guc.source == "default" && value == guc.setting && !asked.contains(&name.as_str()) {
                continue;
            }
            let context = if guc.postmaster { "postmaster" } else { "sighup" };
            row(&["parameter", name, &value, &guc.unit, &guc.kind, context, "configuration file", &guc.setting]);
        }
        for (name, statement) in &self.roles {
            let may: Vec<&str> = may(statement).into_iter().map(truth).collect();
            row(&[&["role", name], may.as_slice()].concat());
        }
        self.databases.iter().for_each(|(name, statement)| row(&["database", name, owner(statement)]));
        member.hba.iter().for_each(|line| row(&["hba", line]));
        if let Some(leader) =
            self.leader.as_ref().filter(|leader| self.streams(name) && !self.members[*leader].is_away(self.clock))
        {
            let replication = json!({"slots": {}, "waits_for_wal": false, "archive_lacks_wal": false, "sender_host": self.addresses[leader]});
            writeln!(text, "{}", json!(["replication", replication])).unwrap();
        }
        if self.leader.as_ref() == Some(name) {
            for row in &self.leader_rows[usize::from(self.was_locked())] {
                writeln!(text, "{row}").unwrap();
            }
        }
        Some(json!({"ok": text}))
    }

    /// What `live.sh` would print.
    pub(super) fn live(&self, name: &NodeName, paths: &[String]) -> String {
        let mut text = String::new();
        for path in paths {
            let machine = &self.machines[name];
            let file = match path.strip_prefix("/var/lib/quorate/generations/current/files") {
                Some(path) => machine.generations.last_key_value().and_then(|(_, kept)| kept.files.get(path)),
                None => machine.live.get(path),
            };
            let body = file.map_or_default(super::machine::Live::text);
            let body = body.trim_end_matches('\n');
            writeln!(text, "={path} {} {}\n{body}", i32::from(file.is_none()), body.len()).unwrap();
        }
        text
    }
}
