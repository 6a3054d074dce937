//! Restarts of PostgreSQL: by Patroni, which alone may start it.

use std::time::Duration;

use serde_json::json;

use crate::apply::wait::progress::{LONGEST_START, Patience};
use crate::apply::{ApplyError, FailureKind, Run, StepFailure, step};
use crate::cluster::{ComponentName, NodeName};
use crate::component::{Gate, patroni, rules};
use crate::health::{ClusterState, Finding, Scope};
use crate::host::Command;
use crate::message::{Message, msg, phrase};
use crate::observe::probe::{self, Depth};
use crate::observe::{Event, millis};
use crate::plan::{Action, Impact, Verb};
use crate::verify;

/// How long the leader's PostgreSQL may take to stop and start again.
const RESTART_LIMIT: Duration = Duration::from_secs(300);

/// How long a replica that is to copy may do neither that, nor start, nor replay.
const COPY_PATIENCE: Duration = Duration::from_secs(300);

/// Argument: PostgreSQL's data folder. Prints something if a run of the last day has had it replaced, and was cut off before that was done. What
/// ended long ago is no work to go on with, whatever became of it.
const COPY_BEGUN: &str = r#"
mark=/run/quorate/copying
[ -n "$(find "$1/backup_manifest" -newer "$mark" -mmin +10 2>/dev/null)" ] || find "$mark" -mmin -1440 2>/dev/null
true"#;
const MARK_COPY: &str = "mkdir -p /run/quorate && touch /run/quorate/copying";
/// While this file exists, `templates/patroni/copy` deletes the files of the previous data in the tablespace locations.
const ALLOW_COPY: &str = "touch /run/quorate-reinit";

/// Argument: a file. The generation that was proven last has its former content.
const FORMER: &str = r#"
kept=/var/lib/quorate/generations/current/files$1 new=${1%/*}/.quorate-new-${1##*/}~ mark=/run/quorate/reloaded/patroni.service
cp -p "$kept" "$new" && flush "$new" && touch "$new" && mv -fT "$new" "$1" && flush "${1%/*}" &&
    touch "$mark.new" && systemctl reload patroni && mv -f "$mark.new" "$mark""#;

/// Arguments: PostgreSQL's program folder and port. Standard input: SQL, run as the account postgres. It finds no functions but the
/// system's own: others might be traps for a superuser.
const PSQL: &str = r#"
PGCLIENTENCODING=UTF8 PGOPTIONS='-c search_path=pg_catalog' exec setpriv --reuid=postgres --regid=postgres --init-groups "$1/psql" -XAtq -v ON_ERROR_STOP=1 -h /var/run/postgresql -p "$2" -d postgres"#;

impl Run<'_> {
    /// How the cluster stands now.
    pub(crate) async fn cluster_state(&self) -> ClusterState {
        let probes = probe::ask(self.context, self.fleet, &self.observation.hosts, Depth::Health).await;
        verify::cluster_state(self.context.cluster, &probes)
    }

    /// Who leads now; a plan is only as good as that.
    pub(crate) async fn leader(&self) -> Result<NodeName, ApplyError> {
        if let Some(leader) = self.cluster_state().await.leader {
            return Ok(leader);
        }
        self.somebody_leads().await?;
        self.cluster_state()
            .await
            .leader
            .ok_or_else(|| ApplyError::Bug(msg!("the cluster lost its leader again right after an election")))
    }

    /// Waits until a member leads.
    pub(crate) async fn somebody_leads(&self) -> Result<(), ApplyError> {
        let leads = Gate::new(phrase!("the cluster to have a leader"), Scope::Leader, &["patroni.leader"], 60);
        self.wait(leads, ComponentName::Patroni.as_str()).await
    }

    /// Takes back what `ALTER SYSTEM` has set over the inventory's values.
    pub(crate) async fn reset(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        let found = self.observation.plan.running.get(node).into_iter().flatten();
        // A name with a point in it is an extension's, and quoted in two parts.
        let names = found.filter(|one| one.by_system).map(|one| one.name.replace('.', "\".\""));
        let resets: Vec<String> = names.map(|name| format!("ALTER SYSTEM RESET \"{name}\";\n")).collect();
        let statements = format!("{}SELECT pg_catalog.pg_reload_conf();\n", resets.concat());
        let command = self.psql(
            node,
            "reset-parameters",
            msg!("resetting parameters that were set with ALTER SYSTEM"),
            statements,
        );
        step(self.events, self.on(node)?, command).await.map(drop)
    }

    /// Statements as the superuser, on the node itself.
    pub(crate) fn psql(&self, node: &NodeName, id: &'static str, title: Message, statements: String) -> Command {
        let bin = self.observation.hosts.get(node).map(|host| host.programs.clone()).unwrap_or_default();
        let port = self.context.cluster.postgresql.port.to_string();
        Command::new(id, title, PSQL).args([bin, port]).stdin(statements)
    }

    /// Restarts PostgreSQL on one node; the settings go back if it does not come up.
    pub(crate) async fn restart_database(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        self.all_well(60).await?;
        if action.impact != Impact::RestartLeader && self.leader().await? == *node {
            return self.restart_a_new_leader(action, node).await;
        }
        // A restart that an operator requested has no new parameters to wait for or to roll back.
        let asked = action.requested;
        if action.expects_pending_restart() {
            self.waits(node).await?;
        }
        let result = async {
            self.restart_now(node).await?;
            self.well_again(90).await
        }
        .await;
        match result {
            Ok(()) => Ok(()),
            Err(error) if asked => Err(self.with_log(node, error).await),
            Err(error) => Err(self.parameters_back(action, node, error).await),
        }
    }

    /// Takes back the parameters with which a node's PostgreSQL does not start.
    pub(crate) async fn parameters_back(&self, action: &Action, node: &NodeName, error: ApplyError) -> ApplyError {
        if matches!(error, ApplyError::Lost(_)) {
            return error;
        }
        let error = self.with_log(node, error).await;
        match self.own_parameters_back(node).await {
            Ok(()) => self.patch_back(&action.id, error).await,
            Err(again) => ApplyError::RollbackFailed {
                action: action.id.clone(),
                place: Message::verbatim(node),
                cause: Box::new(error),
                again: Box::new(again),
            },
        }
    }

    /// Ends with an error if a node's PostgreSQL refuses its `pg_hba.conf`: it keeps the former lines then, and would not start again.
    pub(crate) async fn takes_login_lines(&self, node: &NodeName) -> Result<(), ApplyError> {
        let question = "SELECT 'pg_hba.conf, line ' || line_number || ': ' || coalesce(error, 'invalid authentication option or value') FROM pg_hba_file_rules WHERE type IS NULL;\n";
        let command = self.psql(node, "login-lines", msg!("checking pg_hba.conf for errors"), question.to_owned());
        let host = self.on(node)?;
        let output = host.run(&command).await.map_err(ApplyError::Lost)?;
        // One that does not run reads them when it starts.
        if !output.success() || output.text().trim().is_empty() {
            return Ok(());
        }
        Err(ApplyError::Step(Box::new(StepFailure {
            kind: FailureKind::InvalidHba,
            ..crate::apply::failure(host, &command, &output)
        })))
    }

    /// A replica has become the leader since the plan was made. To restart it in place was not approved; to hand its lead over is no more than
    /// what the plan does to the former leader, if it does that.
    async fn restart_a_new_leader(&self, action: &Action, node: &NodeName) -> Result<(), ApplyError> {
        if !self.observation.plan.actions.iter().any(|action| action.verb == Verb::Switchover) {
            let text =
                msg!("{node} has become the leader, and the approved plan does not include restarting the leader");
            return Err(ApplyError::Moved(text));
        }
        self.switchover(&Action { node: Some(node.clone()), ..action.clone() }).await
    }

    /// Puts a node's former file of Patroni back if this run gave the node parameters of its own: the reload that brought them
    /// was well, only the restart was not.
    async fn own_parameters_back(&self, node: &NodeName) -> Result<(), ApplyError> {
        let parameters = rules::of_file(patroni::CONFIGURATION, "postgresql.parameters").map(|rule| rule.id);
        let mut actions = self.observation.plan.actions.iter();
        let brought = actions.any(|action| {
            action.component == ComponentName::Patroni
                && action.parts.contains_key(node)
                && action.rules.iter().any(|id| Some(*id) == parameters)
        });
        if !brought {
            return Ok(());
        }
        let command = Command::new("former-parameters", msg!("restoring the previous patroni.yml"), FORMER)
            .arg(patroni::CONFIGURATION);
        step(self.events, self.on(node)?, command).await.map(drop)
    }

    /// Adds what PostgreSQL itself said: Patroni only says that it failed.
    async fn with_log(&self, node: &NodeName, error: ApplyError) -> ApplyError {
        let ApplyError::Step(mut failure) = error else { return error };
        let script = r"journalctl -u patroni --since '-90s' -o cat --no-pager | grep -E 'FATAL|PANIC|HINT|DETAIL' | grep -v 'terminating connection' | tail -n 4";
        if let Some(host) = self.fleet.host(node)
            && let Ok(output) =
                host.run(&Command::new("log", msg!("reading errors from the PostgreSQL log"), script)).await
        {
            failure.said = format!("{}\n{}", failure.said, output.text().trim_end());
        }
        ApplyError::Step(failure)
    }

    pub(crate) async fn restart_now(&self, node: &NodeName) -> Result<(), ApplyError> {
        let leader = self.cluster_state().await.leader;
        let leads = leader.as_ref() == Some(node);
        // Nobody waits for a replica that has much to replay. A short stop needs a checkpoint before it.
        let limit = if leads { RESTART_LIMIT } else { LONGEST_START };
        let _ = self.checkpoint(node).await;
        let body = json!({"timeout": limit.as_secs()});
        let restart = self.patroni(node, msg!("restarting PostgreSQL"), "POST", "/restart", Some(body), limit);
        if leads {
            restart.await?;
            // HAProxy's checks need seconds to believe that it is back.
            return self.follow(node, None).await;
        }
        // A synchronous standby that goes away makes commits wait until the leader's Patroni has chosen another: it is woken for that.
        let restarted = async {
            tokio::select! {
                result = restart => result.map(drop),
                () = self.keep_awake(leader.as_ref()) => Ok(()),
            }
        };
        restarted.await
    }

    /// Wakes the leader's Patroni again and again, or all where none is known; never ends by itself.
    async fn keep_awake(&self, leader: Option<&NodeName>) {
        loop {
            tokio::time::sleep(Duration::from_millis(150)).await;
            self.nudge(leader).await;
        }
    }

    /// Waits until Patroni on the node knows that a restart is due: only then it has the settings that the restart is for. It may
    /// never: a value that is written in another way than the running one is no difference to Patroni.
    pub(crate) async fn waits(&self, node: &NodeName) -> Result<bool, ApplyError> {
        let until = tokio::time::Instant::now() + Duration::from_secs(30);
        while !self.cluster_state().await.pending.contains(node) {
            if tokio::time::Instant::now() > until {
                return Ok(false);
            }
            self.nudge(Some(node)).await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        Ok(true)
    }

    /// Lets a replica copy the leader's data anew, and waits until it streams.
    pub(crate) async fn reinit(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        if self.leader().await? == *node {
            return Err(ApplyError::Moved(msg!("{node} has become the leader, so it was not reinitialized")));
        }
        let host = self.on(node)?;
        // A run that was cut off may have begun it: then this one goes on with that, whether it copies, replays or streams by now.
        let folders = self.observation.hosts.get(node).map(|host| &host.folders);
        let data = folders.and_then(|folders| folders.get(&ComponentName::Postgresql)).cloned().unwrap_or_default();
        let command =
            Command::new("copy-begun", msg!("checking for a reinitialization in progress"), COPY_BEGUN).arg(data);
        let is_copying = self.member(node, "state").await.is_some_and(|state| state.starts_with("creating"));
        let begun = is_copying || !step(self.events, host, command).await?.text().trim().is_empty();
        let before = if begun { None } else { self.database_began(node).await };
        step(
            self.events,
            host,
            Command::new("allow-copy", msg!("allowing the copy to replace tablespace files"), ALLOW_COPY),
        )
        .await?;
        if !begun {
            let body = Some(json!({"force": true}));
            let title = msg!("starting to copy the data from the leader");
            self.patroni(node, title, "POST", "/reinitialize", body, Duration::from_secs(60)).await?;
            let mark = Command::new("mark-copy", msg!("recording the start of the reinitialization"), MARK_COPY);
            step(self.events, host, mark).await?;
        }
        let copied = self.copied(node, before.as_deref()).await;
        // Only a run that is cut off leaves the next one something to go on with.
        let unmark = Command::new(
            "unmark-copy",
            msg!("recording the end of the reinitialization"),
            "rm -f /run/quorate/copying /run/quorate-reinit",
        );
        copied.and(step(self.events, host, unmark).await.map(drop))
    }

    /// Waits until a replica streams whose server began at another time than `before`. One that has to copy a second time won't end well.
    async fn copied(&self, node: &NodeName, before: Option<&str>) -> Result<(), ApplyError> {
        let (until, began) = (msg!("{node} to copy the data and start streaming"), tokio::time::Instant::now());
        let mut patience = Patience::new(began);
        let mut told = began;
        let wait = async {
            loop {
                let state = self.cluster_state().await;
                // Its former server is listed as streaming for a while: only another start is the new one's.
                let other = self.database_began(node).await.is_some_and(|start| Some(&*start) != before);
                if other && state.streaming.contains(node) {
                    return Ok(());
                }
                if let Some(lost) = crate::apply::wait::health::lost(self.fleet, &until) {
                    return Err(lost);
                }
                patience.look(&state, |name| name == node);
                if patience.spent() > COPY_PATIENCE {
                    let mut missing = self.rejoin_failures(node).await;
                    missing.push(Finding::degraded(
                        "patroni.replicas",
                        node,
                        msg!("the copy from the leader has not finished"),
                    ));
                    let (until, seconds) = (until.clone(), COPY_PATIENCE.as_secs());
                    let journal =
                        crate::apply::wait::health::journal(self.on(node)?, ComponentName::Patroni.as_str()).await;
                    return Err(ApplyError::Gate { until, seconds, missing, journal });
                }
                if told.elapsed() > Duration::from_secs(15) {
                    told = tokio::time::Instant::now();
                    let (until, ms) = (until.clone(), millis(began.elapsed()));
                    let missing = self.rejoin_failures(node).await.into_iter().map(|finding| finding.text).collect();
                    self.events.send(Event::Waiting { until, missing, ms });
                }
                self.nudge(None).await;
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        };
        self.events.step(node.as_str(), crate::apply::waiting_for(&until), wait).await
    }

    /// Returns why a node's last attempt to rejoin failed, if it did.
    async fn rejoin_failures(&self, node: &NodeName) -> Vec<Finding> {
        let probes = probe::ask(self.context, self.fleet, &self.observation.hosts, Depth::Database).await;
        let mut findings = self.observation.judge(self.context, &probes, Scope::Everything);
        findings.retain(|finding| finding.id == patroni::REJOIN && finding.subject == node.as_str());
        findings
    }

    /// When a node's PostgreSQL began, by its own Patroni's word.
    async fn database_began(&self, node: &NodeName) -> Option<String> {
        self.member(node, "postmaster_start_time").await
    }

    /// What a node's Patroni says of it.
    async fn member(&self, node: &NodeName, field: &str) -> Option<String> {
        let probes = probe::ask_one(self.context, self.fleet, &self.observation.hosts, node).await;
        let body = &probes.get(node)?.as_ref().ok()?.patroni.ok()?.body;
        body.get(field)?.as_str().map(str::to_owned)
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::COPY_BEGUN;

    /// A copy that ended long ago is no work to go on with.
    #[test]
    fn only_a_copy_that_was_cut_off_is_gone_on_with() {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().to_str().unwrap();
        let script = COPY_BEGUN.replace("/run/quorate", place);
        let begun = |setup: &str| {
            let script = format!("cd {place} && rm -f * && {setup}\n{script}");
            let output = Command::new("sh").args(["-c", &script, "sh", place]).output().unwrap();
            !output.stdout.is_empty()
        };
        assert!(!begun("true"), "nobody has begun one");
        assert!(begun("touch -d -2hours copying"), "it copies still");
        assert!(begun("touch -d -2hours copying && touch backup_manifest"), "it has just ended");
        assert!(
            begun("touch -d -3hours backup_manifest && touch -d -2hours copying"),
            "the manifest is the former data's"
        );
        assert!(!begun("touch -d -2hours copying && touch -d -1hour backup_manifest"), "it ended long ago");
        assert!(!begun("touch -d -2days copying"), "nobody means that one any more");
    }
}
