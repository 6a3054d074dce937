//! Restarts of Patroni itself while the cluster is paused: PostgreSQL runs on, and no failover happens meanwhile.

use std::time::Duration;

use serde_json::json;

use crate::apply::call::CALL;
use crate::apply::{ApplyError, Run, step};
use crate::cluster::{ComponentName, Endpoint, NodeName};
use crate::component::{self, Moment, patroni};
use crate::health::{Level, Scope};
use crate::host::{self, Command, Host};
use crate::message::{Message, msg};
use crate::observe::probe::{self, Depth};
use crate::plan::Action;

const PAUSE_UNMARK: &str = "systemctl stop quorate-undo-pause.timer 2>/dev/null; rm -rf /var/lib/quorate/undo/pause";

/// What is thought of a member that does not answer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Silent {
    /// It reads in the DCS how things are, once it is back.
    Passes,
    /// Its answer is waited for: it is about to be restarted.
    Waits,
}

impl Run<'_> {
    /// Restarts Patroni on all nodes named while the cluster is paused: PostgreSQL runs on.
    pub(crate) async fn pause_restart(&self, action: &Action) -> Result<(), ApplyError> {
        let hosts: Vec<&Host> = self.fleet.hosts().filter(|host| action.parts.contains_key(&host.name)).collect();
        // A member may not stream for want of what this brings it: a password that was changed while it was away.
        let well = |host: &Host| self.observation.cluster_state.is_well(&host.name);
        let excused = if hosts.iter().all(|host| well(host)) { self.unsettled() } else { patroni::OF_REPLICAS };
        self.wait_excusing(patroni::all_well(60), excused, ComponentName::Patroni.as_str()).await?;
        let leader = self.leader().await?;
        self.pause(&leader).await?;
        let unit = &ComponentName::Patroni.unit();
        let result = async {
            // Replicas first, those that do not stream first of all, each until it answers again; a bad one stops the rest.
            let mut order = hosts.clone();
            order.sort_by_key(|host| (host.name == leader, well(host)));
            for host in order {
                let restart = async {
                    step(self.events, host, self.change_of(action, host).command()).await?;
                    let answers = component::of(action.component).rollout.gate_after_change(Moment::RestartedPaused);
                    self.wait_excusing(answers, excused, action.component.as_str()).await
                };
                if host.name == leader {
                    let (restarted, held) = tokio::join!(restart, self.hold_up(&leader));
                    restarted.and(held)?;
                } else {
                    restart.await?;
                }
            }
            Ok::<_, ApplyError>(())
        }
        .await;
        let outcome = match result {
            Ok(()) => {
                let confirm = |host| async move { step(self.events, host, host::confirm(unit)).await.map(drop) };
                match crate::apply::on_all(self.fleet, confirm).await {
                    Err(lost @ ApplyError::Lost(_)) => return Err(lost),
                    confirmed => confirmed,
                }
            }
            Err(lost @ ApplyError::Lost(_)) => {
                // That host takes its change back by itself, and needs the pause for it: the hosts end that later. The others do it now.
                crate::apply::all(hosts.iter().map(|host| step(self.events, host, host::undo_now(unit)))).await;
                return Err(lost);
            }
            Err(error) => Err(self.back(&hosts, unit, action, error).await),
        };
        match (outcome, self.resume().await) {
            (Err(ApplyError::RolledBack { action, place, cause }), Err(again)) => {
                Err(ApplyError::RollbackFailed { action, place, cause, again: Box::new(again) })
            }
            // Why the change failed says more than what that does to the end of the pause.
            (outcome, resumed) => outcome.and(resumed),
        }
    }

    async fn pause(&self, leader: &NodeName) -> Result<(), ApplyError> {
        crate::apply::on_all(self.fleet, |host| async move {
            // Its own Patroni: the password stays on the host, and no other has to serve then.
            let url = self.url(Endpoint::Patroni, &host.name)? + "/config";
            let request = json!({"method": "PATCH", "url": url, "body": {"pause": null}, "login": true, "timeout": 10});
            let program = CALL;
            let interpreter = self.observation.python(&host.name);
            let command = Command::new(
                "mark-pause",
                msg!("setting a timer that ends maintenance mode"),
                include_str!("mark-pause.sh"),
            )
            .args(["300".to_owned(), interpreter, program.len().to_string()])
            .stdin(format!("{program}{request}"));
            step(self.events, host, command).await.map(drop)
        })
        .await?;
        self.begin_pause(leader).await?;
        self.everywhere(msg!("all members to enter maintenance mode"), true, Silent::Waits).await
    }

    /// Pauses the cluster.
    async fn begin_pause(&self, leader: &NodeName) -> Result<(), ApplyError> {
        // Patroni drops unknown slots when a pause ends. A cluster from an earlier release does not have `ignore_slots` yet.
        let body = Some(json!({"pause": true, "ignore_slots": patroni::ignored_slots()}));
        self.patroni(leader, msg!("enabling maintenance mode"), "PATCH", "/config", body, Duration::from_secs(10))
            .await
            .map(drop)
    }

    /// Ends a pause of ours; all is well then.
    pub(crate) async fn resume(&self) -> Result<(), ApplyError> {
        self.end_pause().await?;
        self.all_well(60).await
    }

    /// Ends any pause. Any member can do it, and one has to: if the leader is lost in a pause, nobody takes over before its end.
    pub(crate) async fn end_pause(&self) -> Result<(), ApplyError> {
        // A Patroni that has just restarted does not answer yet.
        let until = tokio::time::Instant::now() + Duration::from_secs(30);
        for host in self.fleet.hosts().cycle() {
            let body = Some(json!({"pause": null}));
            let title = msg!("disabling maintenance mode");
            match self.patroni(&host.name, title, "PATCH", "/config", body, Duration::from_secs(10)).await {
                Ok(_) => break,
                Err(error) if tokio::time::Instant::now() > until => return Err(error),
                Err(_) => tokio::time::sleep(Duration::from_millis(300)).await,
            }
        }
        // A host whose disk takes nothing any more keeps its mark.
        let _ = self.unmark_pause().await;
        self.everywhere(msg!("all members to leave maintenance mode"), false, Silent::Passes).await
    }

    /// Ends a pause that an operator asks to end. A run that died in it may have left changes of Patroni to the hosts' timers: without a pause, those
    /// would restart PostgreSQL too.
    pub(crate) async fn resume_for_an_operator(&self) -> Result<(), ApplyError> {
        let unit = &ComponentName::Patroni.unit();
        let open = |host: &&Host| self.observation.state(&host.name).is_some_and(|node| node.undo.contains(unit));
        let undone = self.fleet.hosts().filter(open).map(|host| step(self.events, host, host::undo_now(unit)));
        crate::apply::all(undone).await.into_iter().try_for_each(|one| one.map(drop))?;
        self.end_pause().await
    }

    /// Pauses the cluster until an operator ends it. A mark that a run has left on a host that was away would let the next `apply` end it.
    pub(crate) async fn pause_for_an_operator(&self) -> Result<(), ApplyError> {
        self.unmark_pause().await?;
        self.begin_pause(&self.leader().await?).await?;
        self.everywhere(msg!("all members to enter maintenance mode"), true, Silent::Passes).await
    }

    async fn unmark_pause(&self) -> Result<(), ApplyError> {
        crate::apply::on_all(self.fleet, |host| async {
            step(
                self.events,
                host,
                Command::new("unmark-pause", msg!("removing the timer that ends maintenance mode"), PAUSE_UNMARK),
            )
            .await
            .map(drop)
        })
        .await
    }

    /// Waits until every member says whether it is paused.
    async fn everywhere(&self, until: Message, paused: bool, silent: Silent) -> Result<(), ApplyError> {
        let says = |probe: &Result<crate::health::Probe, _>| {
            let http = probe.as_ref().ok().and_then(|probe| probe.patroni.ok());
            http.map_or(silent == Silent::Passes, |http| {
                http.body.get("pause").is_some_and(|pause| pause == true) == paused
            })
        };
        self.poll(until, Duration::from_secs(30), None, async || {
            let mut probes = probe::ask(self.context, self.fleet, &self.observation.hosts, Depth::Health).await;
            let outside = crate::apply::wait::health::outside(self.context, self.observation, self.events);
            probes.retain(|name, _| !self.fleet.left_out().contains_key(name) && !outside.contains(&name));
            if probes.values().all(says) {
                return Ok(());
            }
            let findings = self.observation.judge(self.context, &probes, Scope::Members);
            Err(findings.into_iter().filter(|finding| finding.level != Level::Ok).collect())
        })
        .await
    }
}
