//! Starts members of etcd that have no data: those of a new cluster, and one that has lost it.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::apply::destroy::STOP_LIMIT;
use crate::apply::{ApplyError, Run, step};
use crate::cluster::{ComponentName, Endpoint, Node, NodeName};
use crate::component::{self, Gate, Moment};
use crate::health::{ClusterState, Finding};
use crate::host::{Command, Host};
use crate::message::{Message, msg, phrase};
use crate::plan::{Action, Verb};

/// How long the others may find themselves too unwell to take a member in: etcd wants to have seen all of them for five seconds.
const PATIENCE: Duration = Duration::from_secs(20);
/// How they say so: one is away, one that was just added has not started yet, or the one that led has just left.
const REFUSALS: [&str; 3] = ["unhealthy cluster", "not enough started members", "no leader"];
/// How long one request may take: to defragment some gigabytes takes its time.
const LIMIT: Duration = Duration::from_secs(60);

/// How long members may take to copy their data, some gigabytes at most, and to start with it.
const RECOVERY_LIMIT: Duration = Duration::from_secs(300);

/// By how many bytes the data of two members may differ that hold the same.
const SLACK: u64 = 4 << 20;

/// Arguments: settings with which a member without data finds its cluster. Its unit starts an empty one only if this file is there.
const JOINS: &str = r#"
mkdir -p /run/quorate && printf 'ETCD_INITIAL_%s\n' "$@" >/run/quorate/etcd-joins"#;

/// Whether a text has only what URLs of members have.
fn is_url(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|one| one.is_ascii_alphanumeric() || "-.:/[]".contains(one))
}

impl Run<'_> {
    /// Lets a member without data start as one of a new cluster; any other needs nothing.
    pub(crate) async fn founds(&self, host: &Host) -> Result<(), ApplyError> {
        let seen = self.observation.hosts.get(&host.name);
        if seen.and_then(|seen| seen.has_data(ComponentName::Etcd)) != Some(false) {
            return Ok(());
        }
        step(
            self.events,
            host,
            Command::new("etcd-joins", msg!("preparing etcd to bootstrap a new cluster"), JOINS)
                .arg("CLUSTER_STATE=new"),
        )
        .await
        .map(drop)
    }

    /// Puts a new member in the place of one that has lost its data: a member that forgot how it voted must not vote again.
    pub(crate) async fn join(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        let host = self.on(node)?;
        let folder = self.context.cluster.etcd.data_dir.display().to_string();
        let seen = &self.observation.cluster_state;
        let state = if seen.voters.removed.contains(node) { "removed" } else { "listed" };
        let former = seen.is_stranger(node).then(|| ComponentName::Patroni.unit());
        let script = concat!(include_str!("../account.sh"), include_str!("empty-voter.sh"));
        step(
            self.events,
            host,
            Command::new("empty-voter", msg!("stopping the previous etcd member"), script)
                .args([folder, state.to_owned()].into_iter().chain(former))
                .timeout(STOP_LIMIT),
        )
        .await?;
        let other = &self.another_voter(node).await?;
        let peer = self.url(Endpoint::EtcdPeer, node)?;
        // All that are to join anew go first: some releases of etcd take nobody in while one of their members is away.
        let serving = self.cluster_state().await.voters.serving;
        let joins = |name: &str| {
            let later = self.observation.plan.actions.iter().skip_while(|one| one.id != action.id).skip(1);
            let actions = later.filter(|one| one.verb == Verb::Join);
            let mut waiting = actions.filter_map(|one| one.node.as_ref()).filter(|node| !serving.contains(*node));
            waiting.any(|node| node.as_str() == name)
        };
        let mut added = false;
        // Those that there are, and no others: a second one that has lost its data is not among them until its turn comes.
        let mut cluster = vec![format!("{node}={peer}")];
        for member in self.members(other).await? {
            let is = |key: &str| member.pointer(key).and_then(Value::as_str).unwrap_or_default();
            if is("/name") != node.as_str() && is("/peerURLs/0") != peer && !joins(is("/name")) {
                // Another host says this, and root reads it here. Names are compared by nobody; URLs have letters, digits and these.
                let url = is("/peerURLs/0");
                if !is_url(url) {
                    return Err(ApplyError::Moved(msg!(
                        "the etcd member list on {other} contains an invalid peer URL"
                    )));
                }
                cluster.push(format!("member{}={url}", cluster.len()));
                continue;
            }
            // One without a name was added by a run that died, and never started: it has nothing to forget.
            if is("/name").is_empty() {
                added = true;
            } else {
                self.membership(other, msg!("removing the lost etcd member"), "remove", &json!({"ID": is("/ID")}))
                    .await?;
            }
        }
        if !added {
            self.membership(other, msg!("adding the new etcd member"), "add", &json!({"peerURLs": [peer]})).await?;
        }
        let settings = ["CLUSTER_STATE=existing".to_owned(), format!("CLUSTER={}", cluster.join(","))];
        step(
            self.events,
            host,
            Command::new("etcd-joins", msg!("preparing etcd to join the existing cluster"), JOINS).args(settings),
        )
        .await?;
        self.start_now(host, action).await?;
        self.taken_in(node, other).await
    }

    /// Lets the one member that has its data go on without the others.
    pub(crate) async fn recover(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        // Somebody may have brought the others back while we asked.
        if !self.cluster_state().await.voters.serving.is_empty() {
            return Err(ApplyError::Stale(msg!("etcd has a leader again")));
        }
        let folder = self.context.cluster.etcd.data_dir.display().to_string();
        let script = concat!(include_str!("../account.sh"), include_str!("recover-etcd.sh"));
        let command = Command::new("alone", msg!("restarting etcd as a single-member cluster"), script).arg(folder);
        step(self.events, self.on(node)?, command.timeout(RECOVERY_LIMIT)).await.map(drop)
    }

    /// Returns a voter that serves; this run may have started it just now.
    async fn another_voter(&self, than: &NodeName) -> Result<NodeName, ApplyError> {
        let serves = |state: &ClusterState| state.voters.serving.iter().find(|other| *other != than).cloned();
        let found = serves(&self.known(RECOVERY_LIMIT, |state| serves(state).is_some()).await);
        found.ok_or_else(|| ApplyError::Gate {
            until: msg!("a healthy etcd member that {node} can join", node = than),
            seconds: RECOVERY_LIMIT.as_secs(),
            missing: vec![Finding::down("etcd.health", "cluster", msg!("no other etcd voting member is healthy"))],
            journal: String::new(),
        })
    }

    /// Waits until a new member has found the others: before that, it takes no other list of them than the one that it was started with. One
    /// that they have never heard of counts as a voter that is down, so it is taken out again.
    async fn taken_in(&self, node: &NodeName, other: &NodeName) -> Result<(), ApplyError> {
        let until = Instant::now() + LIMIT;
        let work = async {
            while !self.cluster_state().await.voters.serving.contains(node) {
                if Instant::now() > until {
                    return Ok::<_, ApplyError>(false);
                }
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
            Ok(true)
        };
        let joined = msg!("{node} to join the etcd cluster");
        if self.events.step(node.as_str(), crate::apply::waiting_for(&joined), work).await? {
            return Ok(());
        }
        let port = self.context.cluster.port(Endpoint::EtcdPeer);
        let open_port = msg!("Allow connections between the nodes on port {port}.");
        let text = msg!("the etcd members on {other} and {node} cannot reach each other");
        let alone = self.cluster_state().await.voters.serving.is_empty();
        // With a second member that is down, one that was alone has no majority any more: nobody could take the new one out.
        let recover =
            alone.then(|| msg!("Then run `quorate etcd recover --survivor {other}`, followed by `quorate apply`."));
        let remedy = Message::sentences([open_port].into_iter().chain(recover));
        let missing = vec![Finding::degraded("etcd.peers", node, text).remedy(remedy)];
        let journal = crate::apply::wait::health::journal(self.on(node)?, ComponentName::Etcd.as_str()).await;
        let failed = ApplyError::Gate { until: joined, seconds: LIMIT.as_secs(), missing, journal };
        if alone {
            return Err(failed);
        }
        let peer = self.url(Endpoint::EtcdPeer, node)?;
        let is = |member: &Value, key: &str, text: &str| member.pointer(key).is_some_and(|value| value == text);
        let members = self.members(other).await?;
        let Some(own) = members.iter().find(|member| is(member, "/peerURLs/0", &peer)) else { return Ok(()) };
        if own.get("name").is_some_and(|name| name != "") {
            // The gate behind this says what it lacks.
            return Ok(());
        }
        self.membership(
            other,
            msg!("removing the etcd member that could not join"),
            "remove",
            &json!({"ID": own.get("ID")}),
        )
        .await?;
        Err(failed)
    }

    /// Tells the members by which URL one of them can be reached once it has restarted, if that is another one than before. Until then they
    /// still hear it: it calls them.
    pub(crate) async fn announce(&self, node: &NodeName) -> Result<(), ApplyError> {
        let peer = self.url(Endpoint::EtcdPeer, node)?;
        let members = self.members(node).await?;
        let own = members.iter().find(|member| member.get("name").is_some_and(|name| name == node.as_str()));
        let Some(own) = own.filter(|own| own.pointer("/peerURLs/0").is_some_and(|url| *url != peer)) else {
            return Ok(());
        };
        let body = json!({"ID": own.get("ID"), "peerURLs": [peer]});
        self.membership(node, msg!("updating the peer URL of the etcd member"), "update", &body).await
    }

    /// Moves etcd's lead to a follower before its leader is restarted.
    pub(crate) async fn move_store_leader(&self, leader: &NodeName) -> Result<(), ApplyError> {
        // The list has those too that are down: to one of them etcd would wait in vain.
        let serving = self.cluster_state().await.voters.serving;
        let serves = |name: &str| name != leader.as_str() && serving.iter().any(|one| one.as_str() == name);
        let target = self
            .members(leader)
            .await?
            .into_iter()
            .find(|member| member.get("name").and_then(serde_json::Value::as_str).is_some_and(serves));
        let Some(id) = target.and_then(|member| member.get("ID").cloned()) else { return Ok(()) };
        let asked = json!({"targetID": id});
        self.ask_etcd(
            leader,
            msg!("transferring the etcd leadership to another member"),
            "/v3/maintenance/transfer-leadership",
            &asked,
        )
        .await?;
        let gate = component::of(ComponentName::Etcd).rollout.gate_after_change(Moment::Restarted);
        self.wait(Gate { until: phrase!("etcd to have a new leader"), seconds: 30, ..gate }, "etcd").await
    }

    /// Makes etcd demand a login, or none any more.
    pub(crate) async fn switch_auth(&self, action: &Action) -> Result<(), ApplyError> {
        let aside =
            if action.verb == Verb::EnableAuth { component::etcd::ENABLE_AUTH } else { component::etcd::DISABLE_AUTH };
        // Of a new cluster none served when the run began, and all do by now.
        let serving = &self.observation.cluster_state.voters.serving;
        let Some(host) = self.fleet.hosts().min_by_key(|host| !serving.contains(&host.name)) else { return Ok(()) };
        step(self.events, host, self.aside(host, aside).timeout(LIMIT)).await.map(drop)
    }

    /// If etcd's database is full, compacts it, defragments each member and clears the alarm.
    pub(crate) async fn compact(&self) -> Result<(), ApplyError> {
        // All of them run by now, and one that was away has a full database too.
        let members: Vec<&NodeName> = self.fleet.hosts().map(|host| &host.name).collect();
        let Some(first) = members.first().copied() else { return Ok(()) };
        if self.full(first).await?.is_empty() {
            return Ok(());
        }
        let status = self.maintain(first, msg!("reading etcd's current revision"), "status", &json!({})).await?;
        let revision = status.pointer("/header/revision").cloned().unwrap_or_default();
        let body = json!({"revision": revision, "physical": true});
        match self.ask_etcd(first, msg!("compacting etcd's revision history"), "/v3/kv/compaction", &body).await {
            // Somebody, or a run that died, did it just before.
            Err(ApplyError::Step(failure)) if failure.said.contains("compacted") => {}
            answer => drop(answer?),
        }
        let live = self.size_in_use(first).await?;
        for node in members {
            // The first one has answered once it had forgotten. The others do so by and by, and only what is forgotten by then is given back.
            let until = Instant::now() + PATIENCE;
            while self.size_in_use(node).await? > live + SLACK && Instant::now() < until {
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
            self.maintain(node, msg!("defragmenting etcd's database"), "defragment", &json!({})).await?;
        }
        for member in self.full(first).await? {
            let body = json!({"action": "DEACTIVATE", "alarm": "NOSPACE", "memberID": member});
            self.maintain(first, msg!("clearing etcd's NOSPACE alarm"), "alarm", &body).await?;
        }
        Ok(())
    }

    /// Returns how many bytes of a member's database hold data.
    async fn size_in_use(&self, on: &NodeName) -> Result<u64, ApplyError> {
        let status = self.maintain(on, msg!("checking the size of etcd's database"), "status", &json!({})).await?;
        // Numbers of 64 bits are texts there.
        let size = status.get("dbSizeInUse").and_then(Value::as_str).and_then(|size| size.parse().ok());
        Ok(size.unwrap_or_default())
    }

    /// Returns the members, by their ids, that have raised the alarm that their database is full.
    async fn full(&self, on: &NodeName) -> Result<Vec<Value>, ApplyError> {
        let alarms = self.maintain(on, msg!("checking etcd's alarms"), "alarm", &json!({"action": "GET"})).await?;
        let raised = alarms.get("alarms").and_then(Value::as_array).into_iter().flatten();
        let full = raised.filter(|alarm| alarm.get("alarm").and_then(Value::as_str) == Some("NOSPACE"));
        Ok(full.filter_map(|alarm| alarm.get("memberID").cloned()).collect())
    }

    async fn maintain(&self, node: &NodeName, title: Message, verb: &str, body: &Value) -> Result<Value, ApplyError> {
        let answer = self.ask_etcd(node, title, &format!("/v3/maintenance/{verb}"), body).await?;
        Ok(serde_json::from_str(&answer).unwrap_or_default())
    }

    /// The members of etcd, as a node's own lists them.
    pub(crate) async fn members(&self, on: &NodeName) -> Result<Vec<Value>, ApplyError> {
        let answer = self.ask_etcd(on, msg!("listing the etcd members"), "/v3/cluster/member/list", &json!({})).await?;
        let list: Value = serde_json::from_str(&answer).unwrap_or_default();
        Ok(list.pointer("/members").and_then(Value::as_array).cloned().unwrap_or_default())
    }

    /// Takes a node out of the members for good.
    pub(crate) async fn forget(&self, on: &NodeName, node: &NodeName) -> Result<(), ApplyError> {
        let url = self.url(Endpoint::EtcdPeer, node).unwrap_or_default();
        for member in self.members(on).await? {
            let is = |key: &str, text: &str| member.pointer(key).and_then(Value::as_str) == Some(text);
            // One that never started is listed without a name, and where it was to run may not be in the inventory any more.
            let known = |node: &Node| self.url(Endpoint::EtcdPeer, &node.name).is_ok_and(|url| is("/peerURLs/0", &url));
            let nameless = member.get("name").is_none_or(|name| name == "");
            let stranger = nameless && !self.context.cluster.nodes.iter().any(known);
            if is("/name", node.as_str()) || is("/peerURLs/0", &url) || stranger {
                let title = msg!("removing {node} from the etcd cluster");
                self.membership(on, title, "remove", &json!({"ID": member.get("ID")})).await?;
            }
        }
        Ok(())
    }

    /// Changes the list of members; the others refuse that for some seconds after one of them came or went.
    async fn membership(&self, on: &NodeName, title: Message, verb: &str, body: &Value) -> Result<(), ApplyError> {
        let asked = self.to_etcd(on, &format!("/v3/cluster/member/{verb}"), body)?;
        let (host, until) = (self.on(on)?, Instant::now() + PATIENCE);
        let work = async {
            loop {
                match self.tried(host, title.clone(), &asked, LIMIT).await {
                    Err(ApplyError::Step(failure))
                        if REFUSALS.iter().any(|one| failure.said.contains(one)) && Instant::now() < until =>
                    {
                        tokio::time::sleep(Duration::from_millis(500)).await;
                    }
                    answer => return answer.map(drop),
                }
            }
        };
        self.events.step(on.as_str(), title.clone(), work).await
    }

    /// Takes some of Patroni's keys out of the store.
    pub(crate) async fn forget_keys(&self, on: &NodeName, keys: &[&str]) -> Result<(), ApplyError> {
        for key in keys {
            let title = msg!("deleting Patroni's key `{key}` from etcd");
            self.ask_etcd(on, title, "/v3/kv/deleterange", &json!({"key": self.key(key)})).await?;
        }
        Ok(())
    }

    /// A key of Patroni, as the store takes it.
    fn key(&self, name: &str) -> String {
        let cluster = self.context.cluster;
        STANDARD.encode(format!("/{}/{}/{name}", cluster.patroni.namespace, cluster.name))
    }

    /// One request to a node's own etcd.
    pub(crate) async fn ask_etcd(
        &self,
        node: &NodeName,
        title: Message,
        path: &str,
        body: &Value,
    ) -> Result<String, ApplyError> {
        Ok(self.call(self.on(node)?, title, &self.to_etcd(node, path, body)?, LIMIT).await?.body)
    }

    fn to_etcd(&self, node: &NodeName, path: &str, body: &Value) -> Result<Value, ApplyError> {
        let url = self.url(Endpoint::EtcdClient, node)? + path;
        let socket = Endpoint::ETCD_SOCKET;
        Ok(json!({"method": "POST", "url": url, "body": body, "timeout": LIMIT.as_secs(), "socket": socket}))
    }
}

#[cfg(test)]
mod tests {
    use super::is_url;

    #[test]
    fn what_another_host_names_is_an_address_or_nothing() {
        for url in ["http://192.0.2.1:2380", "https://[2001:db8::1]:2380", "https://db-01.example:2380"] {
            assert!(is_url(url), "{url}");
        }
        for text in ["", "http://192.0.2.1:2380\nPATH=/tmp", "http://x,b=http://y", "a b", "$(id)"] {
            assert!(!is_url(text), "{text}");
        }
    }
}
