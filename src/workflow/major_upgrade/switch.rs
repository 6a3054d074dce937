//! The pause: stops the old version, upgrades the files and starts the new version. A failure before that start is rolled back.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use super::afterwards::{on_primary, upgraded};
use super::steps::{self, UPGRADE_JOB, databases, others, perform, query};
use super::{Remark, Upgrade};
use crate::apply::database::pause;
use crate::apply::database::shutdown::reporting_force;
use crate::apply::members::client;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::{ApplyError, client_hold, routing};
use crate::backup::TIME_LIMIT;
use crate::cluster::NodeName;
use crate::host::Command;
use crate::message::{Message, msg};
use crate::observe::Observation;
use crate::plan::{self, MajorUpgrade, UpgradePhase};
use crate::protocol::{IndexFailure, StoppedLeader, UpgradeRole, UpgradeStage, UpgradeStep};
use crate::workflow::release::describe_failures;
use crate::workflow::{Cause, Enclosed, Session, Stage, StageKind};

/// Patroni's keys that describe the data of the other version. The dynamic configuration is kept.
const STALE_KEYS: [&str; 7] = ["status", "sync", "failover", "failsafe", "leader", "history", "initialize"];

const DOWNLOAD: &str = "cat /var/lib/quorate/upgrade/standby.tar.gz";
/// The node verifies the checksum in the archive.
const UPLOAD: &str = "cat >/var/lib/quorate/upgrade/standby.tar.gz";

impl Upgrade {
    /// Returns the observation whose programs are running, or were when the pause began.
    fn observation(&self) -> Option<&Rc<Observation>> {
        self.old.as_ref().or(self.new.as_ref())
    }

    fn run<'a>(&'a self, session: &Session<'a>) -> Result<Run<'a>, ApplyError> {
        session.run_with(self.observation().map(Rc::as_ref))
    }

    /// Returns whether a node has yet to create the files of the new version.
    fn lacks_new_files(&self, node: &NodeName) -> bool {
        let record = self.states.get(node).and_then(|state| state.progress.as_ref());
        record.is_none_or(|record| record.stage <= UpgradeStage::Stopped)
    }
}

/// Keeps Patroni from starting or failing over.
pub(super) struct HoldCluster;

impl Stage<Upgrade> for HoldCluster {
    const NAME: &'static str = "hold-cluster";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase != UpgradePhase::NotStarted)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let run = &upgrade.run(session)?;
        perform(run.events, databases(run.fleet), msg!("keeping Patroni from starting again"), &UpgradeStep::Hold)
            .await?;
        Box::pin(pause::pause_all_members(run)).await
    }

    /// The nodes know whether a failed start of the new version has opened their files, and the rollback asks them.
    async fn undo(&self, upgrade: &mut Upgrade, session: &Session<'_>, _: Cause) -> Result<(), ApplyError> {
        upgrade.is_rolled_back = Box::pin(roll_back(&upgrade.run(session)?)).await?;
        Ok(())
    }
}

/// Fails if an earlier run was interrupted too early to continue, so that the old version returns.
pub(super) struct RequirePgUpgrade;

impl Stage<Upgrade> for RequirePgUpgrade {
    const NAME: &'static str = "require-pg-upgrade";
    const KIND: StageKind = StageKind::Check;

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase != UpgradePhase::Interrupted)
    }

    async fn run(&self, _: &mut Upgrade, _: &Session<'_>) -> Result<(), ApplyError> {
        let problem = msg!("an earlier run was interrupted before pg_upgrade had finished");
        Err(ApplyError::ServiceDefect { problem, hint: Message::default() })
    }
}

/// Lets pooled clients wait until the new version has started, or the old one has returned.
pub(super) struct PausePools;

impl Stage<Upgrade> for PausePools {
    const NAME: &'static str = "pause-pools";
    const KIND: StageKind = StageKind::Enclosing;

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase != UpgradePhase::NotStarted)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        Box::pin(client_hold::prepare_pause(&upgrade.run(session)?, &upgrade.roles()?.leader)).await
    }

    async fn enclose(
        &self,
        upgrade: &mut Upgrade,
        session: &Session<'_>,
        stages: &dyn Enclosed<Upgrade>,
    ) -> Result<(), ApplyError> {
        let (observation, leader) = (upgrade.observation().cloned(), upgrade.roles()?.leader.clone());
        let run = &session.run_with(observation.as_deref())?;
        let paused = async {
            let started = Instant::now();
            Box::pin(client_hold::pause(run, &leader)).await?.during(stages.run(upgrade)).await?;
            upgrade.pause = Some(started.elapsed());
            Ok(())
        };
        client_hold::pause_reads(run).await?.during(Box::pin(paused)).await
    }
}

/// Stops all servers and runs `pg_upgrade`, or waits for the job of an earlier run.
pub(super) struct UpgradeLeader;

impl Stage<Upgrade> for UpgradeLeader {
    const NAME: &'static str = "upgrade-leader";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(plan::has_started(&upgrade.states))
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let (run, leader) = (&upgrade.run(session)?, &upgrade.roles()?.leader);
        if upgrade.phase == UpgradePhase::NotStarted {
            upgrade.may_need_rebuild = stop_and_upgrade(run, leader).await?;
            return Ok(());
        }
        if upgrade.lacks_new_files(leader) {
            run_pg_upgrade(run, leader).await?;
        }
        delete_stale_keys(run).await
    }
}

/// The standbys stop while `pg_upgrade` runs. Its own servers accept no connection, so the standbys get no further WAL.
/// Returns whether a collation may have changed.
async fn stop_and_upgrade(run: &Run<'_>, leader: &NodeName) -> Result<bool, ApplyError> {
    let stopped = query(run.events, run.host(leader)?, msg!("stopping the leader"), &UpgradeStep::StopLeader).await;
    // A forced shutdown leaves no checkpoint, so this step fails after it.
    let StoppedLeader { checkpoint, has_collations } =
        if stopped.is_ok() { stopped } else { reporting_force(run, leader, async { stopped }).await }?;
    let stop_standbys = async {
        let title = msg!("stopping the standby at the leader's last checkpoint");
        perform(run.events, others(run.fleet, leader), title, &UpgradeStep::StopStandby { checkpoint }).await?;
        delete_stale_keys(run).await
    };
    tokio::try_join!(Box::pin(run_pg_upgrade(run, leader)), Box::pin(stop_standbys)).map(|_| has_collations)
}

async fn run_pg_upgrade(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    steps::run_job(run.events, run.host(leader)?, UPGRADE_JOB, msg!("running pg_upgrade"), &UpgradeStep::RunPgUpgrade)
        .await
}

/// Builds the new cluster on the standbys, and starts Patroni with the new version on all upgraded nodes.
pub(super) struct UpgradeStandbys;

impl Stage<Upgrade> for UpgradeStandbys {
    const NAME: &'static str = "upgrade-standbys";

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let roles = upgrade.roles()?;
        let needs_files = roles.standbys.iter().any(|node| upgrade.lacks_new_files(node));
        Box::pin(link_and_swap(&upgrade.run(session)?, roles, needs_files)).await
    }
}

/// Starts the new version, which changes the files that it shares with the old one.
pub(super) struct StartNewVersion;

impl Stage<Upgrade> for StartNewVersion {
    const NAME: &'static str = "start-new-version";
    const KIND: StageKind = StageKind::PointOfNoReturn;

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase == UpgradePhase::Completed)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        if !lead(&upgrade.run(session)?, &upgrade.roles()?.leader, true).await? {
            let warning = msg!("writes have resumed before the leader had a synchronous standby");
            upgrade.reports.push(Remark::Warning(warning));
        }
        if upgrade.may_need_rebuild { Box::pin(rebuild_indexes(upgrade, session)).await } else { Ok(()) }
    }
}

/// The databases with a changed collation have been closed since `pg_upgrade`. Pooled readers wait until the standbys have opened too.
async fn rebuild_indexes(upgrade: &Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
    let (hosts, title) = (upgraded(upgrade, session)?, msg!("rebuilding the indexes whose collation has changed"));
    let failures: Vec<IndexFailure> = on_primary(session, hosts.clone(), title, &UpgradeStep::RebuildIndexes).await?;
    if !failures.is_empty() {
        let problem = msg!(
            "the databases with a changed collation stay closed, because these indexes could not be rebuilt: {failures}",
            failures = describe_failures(&failures)
        );
        let hint = msg!("A superuser can still log in with `quorate psql`. Correct the rows, or drop the index.");
        return Err(ApplyError::ServiceDefect { problem, hint });
    }
    perform(session.events, hosts, msg!("waiting until the node has the rebuilt indexes"), &UpgradeStep::AwaitIndexes)
        .await
}

async fn link_and_swap(run: &Run<'_>, roles: &MajorUpgrade, needs_files: bool) -> Result<(), ApplyError> {
    let (events, leader, major) = (run.events, run.host(&roles.leader)?, roles.to);
    let swap = async |host| {
        perform(events, [host], msg!("starting Patroni with PostgreSQL {major}"), &UpgradeStep::Swap).await
    };
    let standbys = async {
        let title = msg!("copying the files that pg_upgrade has created");
        let download = Command::new("upgrade-files", title.clone(), DOWNLOAD).with_files().timeout(TIME_LIMIT);
        let files = Arc::new(if needs_files { step(events, leader, download).await?.stdout } else { Vec::new() });
        let upgraded = roles.standbys.iter().map(async |name| {
            let host = run.host(name)?;
            if needs_files {
                let upload = Command::new("upgrade-files", title.clone(), UPLOAD).shared_stdin(Arc::clone(&files));
                step(events, host, upload.timeout(TIME_LIMIT)).await?;
                perform(events, [host], msg!("linking the standby's own files"), &UpgradeStep::Link).await?;
            }
            swap(host).await
        });
        join_all(upgraded).await.into_iter().collect::<Result<(), ApplyError>>()
    };
    let (swapped, upgraded, reconnected) =
        tokio::join!(Box::pin(swap(leader)), Box::pin(standbys), Box::pin(routing::reconnect(run)));
    swapped.and(upgraded).and(reconnected)
}

/// Starts PostgreSQL on a node whose Patroni is running, and routes HAProxy to it. Returns whether it has its synchronous standbys.
pub(super) async fn lead(run: &Run<'_>, node: &NodeName, is_new: bool) -> Result<bool, ApplyError> {
    let title = msg!("starting PostgreSQL as the leader");
    let has_standbys: Option<bool> = query(run.events, run.host(node)?, title, &UpgradeStep::Lead { is_new }).await?;
    // If another node has become the leader meanwhile, HAProxy's own health checks find it.
    let _ = tokio::time::timeout(Duration::from_secs(5), Box::pin(routing::follow(run, node, None))).await;
    Ok(has_standbys.unwrap_or(true))
}

/// No Patroni may be the leader meanwhile, because it would write the keys again.
pub(super) async fn delete_stale_keys(run: &Run<'_>) -> Result<(), ApplyError> {
    let members: Vec<String> =
        run.context.cluster.database_nodes().map(|node| format!("members/{}", node.name)).collect();
    let keys: Vec<&str> = STALE_KEYS.into_iter().chain(members.iter().map(String::as_str)).collect();
    client::delete_keys(run, &client::voter(run, None)?.name, &keys).await
}

/// Starts the old version on each node's own files. Returns false, and changes nothing, if the new version has started.
pub(super) async fn roll_back(run: &Run<'_>) -> Result<bool, ApplyError> {
    let (Run { fleet, events, .. }, states) = (*run, steps::read_all(run.fleet).await?);
    if plan::has_started(&states) {
        return Ok(false);
    }
    steps::forget_job(fleet, UPGRADE_JOB).await?;
    let is_leader = |name: &&NodeName| {
        states
            .get(*name)
            .and_then(|state| state.progress.as_ref())
            .is_some_and(|record| record.role == UpgradeRole::Leader)
    };
    // The records are deleted last, so without the leader's only that step remains. If its host is left out, Patroni elects a leader.
    let substitute = states.iter().find(|(_, state)| state.progress.is_some() && !fleet.left_out().is_empty());
    if let Some(leader) = states.keys().find(is_leader).or(substitute.map(|(name, _)| name)) {
        let title = msg!("returning to the files of the old version");
        // The leader goes first. If the new version is starting there, the other nodes stay as they are.
        perform(events, [run.host(leader)?], title.clone(), &UpgradeStep::Revert).await?;
        perform(events, others(fleet, leader), title, &UpgradeStep::Revert).await?;
        // Without the leader, the keys say which standby has all commits.
        if is_leader(&leader) && steps::read_all(fleet).await?.values().all(|state| !state.is_running) {
            delete_stale_keys(run).await?;
        }
        perform(events, databases(fleet), msg!("starting Patroni"), &UpgradeStep::StartPatroni).await?;
        lead(run, leader, false).await?;
    }
    forget(run).await?;
    Ok(true)
}

pub(super) async fn forget(run: &Run<'_>) -> Result<(), ApplyError> {
    steps::forget_job(run.fleet, UPGRADE_JOB).await?;
    perform(run.events, databases(run.fleet), msg!("removing the record of the operation"), &UpgradeStep::Forget).await
}
