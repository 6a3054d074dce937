//! Changes what serves, node by node: gate, change with a way back on the host itself, gate, confirm; or back it goes.

use std::time::Duration;

use crate::apply::wait::health::Wait;
use crate::apply::{ApplyError, Run, step};
use crate::cluster::{ComponentName, Identifier, NodeName, Version};
use crate::component::{self, Aside, Gate, Moment, etcd, haproxy, keepalived, patroni};
use crate::health::{ClusterState, Finding, Scope};
use crate::host::{self, Command, FileDate, Host, Mode, UnitChange};
use crate::message::{Message, msg, phrase};
use crate::observe::probe;
use crate::plan::{Action, Impact, Verb};

/// How much longer than its gate a host waits before it takes a change back by itself.
const GRACE: Duration = Duration::from_secs(15);

/// What a member does before it goes to another version ends by itself after 4 minutes.
const STEP_LIMIT: Duration = Duration::from_secs(300);

/// The mark's time is taken first: whatever is written after it is newer than what this reload reads. The mark itself counts
/// only once the reload is done: one that failed, or was cut off before it, must be made by the next run.
const RELOAD: &str = r#"
mark=/run/quorate/reloaded/$1
mkdir -p "${mark%/*}" && touch "$mark.new" && systemctl daemon-reload && systemctl reload "$1" && mv -f "$mark.new" "$mark""#;

/// Stops a service for a while: the host starts it again if nobody does.
const STAND_BACK: &str = r#"
again=quorate-again-${1%.*}
systemctl stop "$again.timer" 2>/dev/null
systemd-run --quiet --collect --unit="$again" --on-active=150 systemctl start "$1" && systemctl stop "$1""#;
const STAND_BY: &str =
    r#"systemctl start "$1" && { systemctl stop "quorate-again-${1%.*}.timer" 2>/dev/null || true; }"#;

/// Makes a running unit read its files anew.
pub(crate) fn reload(unit: &str) -> Command {
    Command::new("reload", msg!("reloading {service}", service = unit.trim_end_matches(".service")), RELOAD).arg(unit)
}

impl Run<'_> {
    /// One action on one node that runs.
    pub(crate) async fn change(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        let host = self.on(node)?;
        if action.verb == Verb::Restart {
            // Nothing is restarted while something else is not well.
            self.wait_around(gate_of(action)).await?;
            if action.component == ComponentName::Etcd {
                self.announce(node).await?;
            }
        }
        if let Some(aside) = self.before_version_change(action, node) {
            step(self.events, host, self.aside(host, aside).timeout(STEP_LIMIT)).await?;
        }
        let stopped = self.move_away(action, node).await?;
        let change = UnitChange { stays: self.ends_the_way_back(action, node), ..self.change_of(action, host) };
        let mut done = self.go_over(action, host, &change).await;
        let no_way_back = done.is_ok() && change.stays;
        if done.is_ok() {
            done = self.is_well(action, host).await;
        }
        let done = match done {
            Err(error) if !no_way_back => Err(self.back(&[host], &change.unit, action, error).await),
            Ok(()) if !no_way_back => step(self.events, host, host::confirm(&change.unit)).await.map(drop),
            done => done,
        };
        if let Some(holder) = stopped {
            // However it went: this node has to be able to hold the VIP again.
            self.start_again(host, holder).await?;
            self.wait_around(component::of(holder).rollout.gate_after_change(Moment::Restarted)).await?;
        }
        done
    }

    /// Returns the preparation for a restart that changes the version of an etcd member.
    fn before_version_change(&self, action: &Action, node: &NodeName) -> Option<Aside> {
        let runs = self
            .observation
            .cluster_state
            .voters
            .versions
            .get(node)
            .filter(|_| action.verb == Verb::Restart && action.component == ComponentName::Etcd)?;
        let programs = &self.observation.desired.nodes.get(node)?.programs;
        let wanted = programs.iter().find(|program| program.component == action.component)?.version;
        etcd::before_version_change(*runs, wanted)
    }

    /// Makes a change on one host, with what its service is told before and after a reload.
    async fn go_over(&self, action: &Action, host: &Host, change: &UnitChange) -> Result<(), ApplyError> {
        let reloads_haproxy = action.component == ComponentName::Haproxy && change.mode == Mode::Reload;
        if reloads_haproxy {
            step(self.events, host, self.aside(host, haproxy::BEFORE_RELOAD)).await?;
        }
        step(self.events, host, change.command()).await?;
        if reloads_haproxy {
            step(self.events, host, self.aside(host, haproxy::AFTER_RELOAD)).await?;
        }
        Ok(())
    }

    /// Whether this is the last voter that goes to another minor release: its former program would not start on what all of them agree on then.
    fn ends_the_way_back(&self, action: &Action, node: &NodeName) -> bool {
        let restarts = |other: &&Action| other.component == action.component && other.verb == Verb::Restart;
        let is_last = self.observation.plan.actions.iter().rfind(restarts).is_some_and(|last| last.id == action.id);
        let wanted = self.observation.desired.nodes.get(node);
        let wanted = wanted.and_then(|wanted| wanted.programs.iter().find(|one| one.component == action.component));
        let runs = self.observation.cluster_state.voters.versions.get(node);
        let line = |version: &Version| (version.major(), version.minor());
        // Who goes back to what the others run may turn round again. Who is away holds the others' common version down.
        is_last
            && self.fleet.left_out().is_empty()
            && action.component == ComponentName::Etcd
            && wanted.map(|wanted| wanted.version).zip(runs).is_some_and(|(new, old)| line(&new) > line(old))
    }

    /// Waits until all is well after a change on one host.
    async fn is_well(&self, action: &Action, host: &Host) -> Result<(), ApplyError> {
        // Before there is a cluster, nobody can be asked whether its nodes reach each other.
        let nobody = action.component.is_firewall() && !self.serves();
        if action.verb == Verb::Write || nobody {
            return Ok(());
        }
        if action.component == ComponentName::Patroni {
            self.took_over(&host.name).await?;
            self.takes_login_lines(&host.name).await?;
        }
        let wait = self.around(gate_of(action), Some(&host.name));
        wait.wait(self.context, self.fleet, self.observation, self.events).await.map(drop)
    }

    /// Waits until a Patroni that was told to reload has gone through a whole turn since: only there it reads its file, and gives
    /// a replica's connection a new password. It tells in seconds when it last saw the DCS, which it does in every turn.
    async fn took_over(&self, node: &NodeName) -> Result<(), ApplyError> {
        let until = msg!("Patroni to reload its configuration");
        let mut first = None;
        let turns = self.poll(until.clone(), Duration::from_secs(30), Some(node), async || {
            let probes = probe::ask_one(self.context, self.fleet, &self.observation.hosts, node).await;
            let body = probes.get(node).and_then(|probe| probe.as_ref().ok()?.patroni.ok());
            let seen = body.and_then(|http| http.body.get("dcs_last_seen")).and_then(serde_json::Value::as_i64);
            let turned = seen.is_some_and(|seen| seen > *first.get_or_insert(seen));
            let missing = || {
                Finding::degraded(
                    "patroni.reload",
                    node,
                    msg!("Patroni has not completed a cycle of its HA loop since the reload"),
                )
            };
            if turned { Ok(()) } else { Err(vec![missing()]) }
        });
        self.events.step(node.as_str(), crate::apply::waiting_for(&until), turns).await
    }

    /// An action that all nodes take at the same moment.
    pub(crate) async fn change_together(&self, action: &Action) -> Result<(), ApplyError> {
        let hosts: Vec<&Host> = self.fleet.hosts().filter(|host| action.parts.contains_key(&host.name)).collect();
        let unit = &action.component.unit();
        let results = crate::apply::all(
            hosts.iter().map(|host| async move { self.go_over(action, host, &self.change_of(action, host)).await }),
        )
        .await;
        let mut done: Result<(), ApplyError> = results.into_iter().collect();
        if done.is_ok() {
            done = self.wait_around(gate_of(action)).await;
        }
        match done {
            Ok(()) => {
                crate::apply::on_all(self.fleet, |host| async {
                    step(self.events, host, host::confirm(unit)).await.map(drop)
                })
                .await
            }
            Err(error) => Err(self.back(&hosts, unit, action, error).await),
        }
    }

    /// Takes a change back on some hosts, and says how that went.
    pub(crate) async fn back(&self, hosts: &[&Host], unit: &str, action: &Action, error: ApplyError) -> ApplyError {
        if matches!(error, ApplyError::Lost(_)) {
            // The host can't be reached or answers no more; it takes the change back by itself.
            return error;
        }
        if action.component == ComponentName::Patroni {
            // Patroni cannot apply its former file while a parameter of the node locks it out.
            let nodes = self.context.cluster.nodes.iter().filter(|node| action.parts.contains_key(&node.name));
            let names: Vec<&str> = nodes.flat_map(|node| node.parameters.keys()).map(Identifier::as_str).collect();
            self.unlock_logins(hosts.iter().copied(), &names).await;
        }
        let undone: Result<Vec<_>, ApplyError> = crate::apply::all(
            hosts.iter().map(|host| async move { step(self.events, host, host::undo_now(unit)).await }),
        )
        .await
        .into_iter()
        .collect();
        let moment = if action.verb == Verb::PauseRestart { Moment::RestartedPaused } else { Moment::Restarted };
        let judged = match undone {
            // Who streams is judged once the pause has ended.
            Ok(_) if moment == Moment::RestartedPaused => {
                let gate = component::of(action.component).rollout.gate_after_change(moment);
                self.wait_excusing(gate, patroni::OF_REPLICAS, action.component.as_str()).await
            }
            Ok(_) => self.former_again(hosts, action.component, moment).await,
            // Lost on the way back: it takes the change back by itself.
            Err(lost @ ApplyError::Lost(_)) => return lost,
            Err(error) => Err(error),
        };
        let (place, cause) = (Message::list(hosts.iter().map(|host| Message::verbatim(&host.name))), Box::new(error));
        match judged {
            Ok(()) => ApplyError::RolledBack { action: action.id.clone(), place, cause },
            Err(again) => {
                ApplyError::RollbackFailed { action: action.id.clone(), place, cause, again: Box::new(again) }
            }
        }
    }

    /// Waits until all is well with the former files, and the services have read them.
    async fn former_again(&self, hosts: &[&Host], component: ComponentName, moment: Moment) -> Result<(), ApplyError> {
        if component == ComponentName::Patroni {
            for host in hosts {
                self.took_over(&host.name).await?;
            }
        }
        self.wait_around(component::of(component).rollout.gate_after_change(moment)).await
    }

    /// Waits until all nodes say that it is well.
    async fn wait_around(&self, gate: Gate) -> Result<(), ApplyError> {
        self.around(gate, None).wait(self.context, self.fleet, self.observation, self.events).await.map(drop)
    }

    /// A gate around a change, `node` being the one that was changed.
    fn around<'a>(&'a self, gate: Gate, node: Option<&'a NodeName>) -> Wait<'a> {
        let (excused, known) = (self.unsettled(), crate::apply::wait::health::known(self.observation));
        Wait { gate, excused, known, unit: "", nudge: gate.scope == Scope::Members, node }
    }

    /// What a node's host has to do for an action.
    pub(crate) fn change_of(&self, action: &Action, host: &Host) -> UnitChange {
        let part = action.parts.get(&host.name).cloned().unwrap_or_default();
        let mode = match action.verb {
            Verb::Reload => Mode::Reload,
            Verb::Restart | Verb::PauseRestart => Mode::Restart,
            _ => Mode::None,
        };
        let mut limit = Duration::from_secs(gate_of(action).seconds);
        if action.verb == Verb::PauseRestart {
            // All are confirmed at the end; and whatever is taken back must be before the pause ends by itself.
            let nodes = u32::try_from(action.parts.len()).unwrap_or(u32::MAX);
            limit = limit.saturating_mul(nodes).min(Duration::from_secs(225));
        }
        let node = self.observation.state(&host.name);
        let stale = node.and_then(|node| node.units.get(&action.component.unit())).is_some_and(|unit| unit.stale);
        UnitChange {
            unit: action.component.unit(),
            mode,
            reload: component::of(action.component).rollout.reload_command(),
            // It takes longer than all the rest, so only where a unit changes.
            daemon_reload: stale || part.files.iter().any(|file| file.path.starts_with("/etc/systemd/")),
            paths: part
                .files
                .into_iter()
                .map(|file| (file.path, if file.keep_date { FileDate::Kept } else { FileDate::Now }))
                .collect(),
            links: part.links,
            undo_after: limit + GRACE,
            run: self.id.clone(),
            ..UnitChange::default()
        }
    }

    /// How the cluster stands, once that is known of it: an answer that was lost must not pass for "nobody". What nobody says for
    /// some time, nobody is.
    pub(crate) async fn known(&self, limit: Duration, told: impl Fn(&ClusterState) -> bool) -> ClusterState {
        let limit = tokio::time::Instant::now() + limit;
        loop {
            let cluster_state = self.cluster_state().await;
            if told(&cluster_state) || tokio::time::Instant::now() > limit {
                return cluster_state;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn start_again(&self, host: &Host, holder: ComponentName) -> Result<(), ApplyError> {
        let start = Command::new("start", msg!("starting {service}", service = holder), STAND_BY).arg(holder.unit());
        step(self.events, host, start).await.map(drop)
    }

    /// Moves etcd's leadership or the VIP away from a node before its etcd or HAProxy restarts. Returns the service that was stopped for that.
    async fn move_away(&self, action: &Action, node: &NodeName) -> Result<Option<ComponentName>, ApplyError> {
        if action.verb != Verb::Restart || !matches!(action.component, ComponentName::Etcd | ComponentName::Haproxy) {
            return Ok(None);
        }
        let rollout = component::of(action.component).rollout;
        let cluster_state = self.known(Duration::from_secs(10), |state| rollout.changed_last(state).is_some()).await;
        if rollout.changed_last(&cluster_state) != Some(node) {
            return Ok(None);
        }
        if action.component == ComponentName::Etcd {
            return self.move_store_leader(node).await.map(|()| None);
        }
        let holder = ComponentName::Keepalived;
        let moves_vip = |one: &Action| one.impact >= Impact::Switchover && keepalived::vip_depends_on(one.component);
        if !self.observation.plan.actions.iter().any(moves_vip) {
            let text = msg!("{node} now holds the VIP, and the approved plan does not include moving the VIP");
            return Err(ApplyError::Moved(text));
        }
        let stop = Command::new("stop", msg!("stopping {service}", service = holder), STAND_BACK).arg(holder.unit());
        step(self.events, self.on(node)?, stop).await?;
        let left = Gate::new(phrase!("the VIP to move to another node"), Scope::Everything, &["vip.holder"], 20);
        if let Err(error) = self.wait_around(left).await {
            // Nobody else can: better here than nowhere.
            self.start_again(self.on(node)?, holder).await?;
            return Err(error);
        }
        Ok(Some(holder))
    }
}

/// What must be well after an action on a service that runs.
fn gate_of(action: &Action) -> Gate {
    component::of(action.component).rollout.gate_after_change(match action.verb {
        Verb::PauseRestart => Moment::RestartedPaused,
        Verb::Restart => Moment::Restarted,
        _ => Moment::Reloaded,
    })
}

#[cfg(test)]
mod tests {
    use super::{RELOAD, STAND_BACK, STAND_BY};

    #[test]
    fn a_service_that_stands_back_is_started_again_by_its_host() {
        let run = |script: &str| {
            // A function's name has no hyphen.
            let calls = "systemctl() { echo \"$@\"; }; systemd_run() { echo run \"$@\"; }";
            let script = format!("{calls}\n{}", script.replace("systemd-run", "systemd_run"));
            let output = std::process::Command::new("sh").args(["-c", &script, "sh", "x.service"]).output().unwrap();
            String::from_utf8(output.stdout).unwrap()
        };
        let calls = run(STAND_BACK);
        let timer = "run --quiet --collect --unit=quorate-again-x --on-active=150 systemctl start x.service\n";
        assert!(calls.ends_with(&format!("{timer}stop x.service\n")), "{calls}");
        assert_eq!(run(STAND_BY), "start x.service\nstop quorate-again-x.timer\n");
    }

    #[test]
    fn only_a_reload_that_was_made_leaves_its_mark() {
        let folder = tempfile::tempdir().unwrap();
        let run = |systemctl: &str| {
            let script = RELOAD.replace("/run/quorate", folder.path().to_str().unwrap());
            let script = format!("systemctl() {{ {systemctl}; }}\n{script}");
            std::process::Command::new("sh").args(["-c", &script, "sh", "x.service"]).status().unwrap().success()
        };
        let mark = folder.path().join("reloaded/x.service");
        assert!(!run(r#"[ "$1" != reload ]"#) && !mark.exists(), "a refused reload counts as made");
        assert!(!run(r#"[ "$1" != reload ] || exit 1"#) && !mark.exists(), "a reload that was cut off counts as made");
        assert!(run("true") && mark.exists());
    }
}
