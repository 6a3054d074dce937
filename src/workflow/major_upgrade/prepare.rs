//! Installs the new version and tests it on every node, while the old one serves clients.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use serde::Deserialize;

use super::{Remark, Upgrade, steps, survey};
use crate::apply::ApplyError;
use crate::apply::database::sql;
use crate::apply::install::prepare;
use crate::apply::run::Run;
use crate::cluster::{ComponentName, Endpoint, Identifier, NodeName};
use crate::health::{Dependent, Finding};
use crate::message::{ToMessage, msg};
use crate::observe::{Observation, ObserveError};
use crate::plan::{self, SettingsChange, UpgradePhase};
use crate::protocol::{InstalledVersion, Notice, Password, UpgradeSetup, UpgradeStep};
use crate::workflow::session::out_of_order;
use crate::workflow::{Cause, Session, Stage, task};

/// Installs the packages of the new version and of its extensions, and creates its directories.
pub(super) struct InstallPackages;

impl Stage<Upgrade> for InstallPackages {
    const NAME: &'static str = "install-packages";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase != UpgradePhase::NotStarted)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        Box::pin(prepare::hosts_only(&session.run_with(upgrade.new.as_deref())?)).await
    }
}

/// The result of the checks on a node.
#[derive(Deserialize)]
struct Prepared {
    /// The reasons why the upgrade would fail.
    obstacles: Vec<Notice>,
    /// The objects whose collation changes.
    objects: Vec<Dependent>,
}

/// Tests the new version, the replay and the archiving, and refuses the upgrade with all obstacles that this run has found.
pub(super) struct PrepareNodes;

impl Stage<Upgrade> for PrepareNodes {
    const NAME: &'static str = "check-nodes";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase != UpgradePhase::NotStarted)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        for job in [steps::UPGRADE_JOB, steps::REHEARSAL_JOB] {
            steps::forget_job(session.fleet, job).await?;
        }
        let (shared, roles) = (&*upgrade, upgrade.roles()?.clone());
        // `pg_upgrade --check` stops at a prepared transaction, which a standby does not show.
        let has_prepared = shared.states.values().any(|state| !state.prepared.is_empty());
        let checker = roles.standbys.first().filter(|_| has_prepared).unwrap_or(&roles.leader);
        let prepared = steps::databases(session.fleet).map(async |host| {
            let (setup, files) = (setup(shared, session, &host.name)?, changed_files(shared, &host.name));
            let title = msg!("checking the cluster with PostgreSQL {major}", major = setup.new.major);
            let step = UpgradeStep::Prepare { setup, files, runs_check: host.name == *checker };
            let Prepared { obstacles, objects } = steps::query(session.events, host, title, &step).await?;
            Ok((findings(&host.name, &obstacles), (host.name.clone(), objects)))
        });
        let (found, collations): (Vec<_>, Vec<_>) =
            join_all(prepared).await.into_iter().collect::<Result<_, ApplyError>>()?;
        let changed = collations.iter().find(|(_, objects)| !objects.is_empty());
        let refusal = changed.map(|(node, objects)| plan::collation_refusal(node, objects));
        let found = found.into_iter().flatten().chain(refusal).collect();
        let mut obstacles = [upgrade.obstacles.clone(), survey::unaccepted(upgrade, session, found)?].concat();
        let run = &session.run_with(upgrade.old.as_deref())?;
        if obstacles.is_empty() && upgrade.rehearsal.is_none() {
            let unrepaired = changed.and_then(|(_, objects)| plan::unrepaired_objects(objects));
            upgrade.reports.extend(unrepaired.map(Remark::Warning));
            Box::pin(checkpoints(run, &roles.leader)).await?;
        }
        obstacles.extend(Box::pin(wal_obstacles(run, &roles.leader)).await?);
        if obstacles.is_empty() { Ok(()) } else { Err(ObserveError::Refused(obstacles).into()) }
    }

    /// The next run repeats a cleanup that fails, and the first error matters more.
    async fn undo(&self, upgrade: &mut Upgrade, session: &Session<'_>, cause: Cause) -> Result<(), ApplyError> {
        if cause == Cause::OwnFailure {
            let _ = DiscardPreparation.run(upgrade, session).await;
        }
        Ok(())
    }
}

fn findings(node: &NodeName, obstacles: &[Notice]) -> Vec<Finding> {
    let finding = |notice: &Notice| {
        Finding::down(plan::UPGRADE_OBSTACLE, node, notice.to_message()).remedy(notice.hint().unwrap_or_default())
    };
    obstacles.iter().map(finding).collect()
}

/// They shorten the pause. They can take an hour, so they run while Patroni can still fail over.
async fn checkpoints(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    sql::checkpoint(run, leader).await?;
    join_all(steps::others(run.fleet, leader).map(|host| sql::checkpoint(run, &host.name))).await.into_iter().collect()
}

/// The pause waits until the leader has archived its last WAL, and until each standby has replayed it.
async fn wal_obstacles(run: &Run<'_>, leader: &NodeName) -> Result<Vec<Finding>, ApplyError> {
    let title = &msg!("checking that new WAL is archived and replayed");
    let position = Box::pin(task::send(run.host(leader)?, title, &UpgradeStep::WriteWal)).await?;
    let step = &UpgradeStep::AwaitWal { position };
    let waits = steps::databases(run.fleet).map(async |host| {
        let obstacles: Vec<Notice> = steps::query(run.events, host, title.clone(), step).await?;
        Ok(findings(&host.name, &obstacles))
    });
    Ok(join_all(waits).await.into_iter().collect::<Result<Vec<_>, ApplyError>>()?.concat())
}

/// Deletes the empty cluster of the new version.
pub(super) struct DiscardPreparation;

impl Stage<Upgrade> for DiscardPreparation {
    const NAME: &'static str = "discard-preparation";

    async fn run(&self, _: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        discard(session).await
    }
}

pub(super) async fn discard(session: &Session<'_>) -> Result<(), ApplyError> {
    let title = msg!("removing the files of the checks");
    steps::perform(session.events, steps::databases(session.fleet), title, &UpgradeStep::Discard).await
}

/// Returns the facts that a node stores.
pub(super) fn setup(
    upgrade: &Upgrade,
    session: &Session<'_>,
    node: &NodeName,
) -> Result<Box<UpgradeSetup>, ApplyError> {
    let (old, new) = upgrade.old.as_deref().zip(upgrade.new.as_deref()).ok_or_else(out_of_order)?;
    let version = |own: &Observation, other: &Observation| {
        let host = own.hosts.get(node).ok_or_else(|| ApplyError::not_connected(node))?;
        Ok::<_, ApplyError>(InstalledVersion {
            major: host.postgresql,
            bin_dir: host.programs.clone(),
            data_dir: host.folder(ComponentName::Postgresql).to_owned(),
            settings: SettingsChange::between(&own.desired.dcs, &other.desired.dcs, Some(&other.desired.dcs)).patch,
        })
    };
    let [old_values, new_values] = [old, new].map(|one| &one.desired.dcs["postgresql"]["parameters"]);
    let names = session.cluster.postgresql.parameters.keys().map(Identifier::as_str);
    let new_names = names.filter(|name| old_values.get(name).is_none());
    let new_parameters = new_names.filter_map(|name| Some((name.to_owned(), new_values.get(name)?.clone()))).collect();
    let run: Run<'_> = session.run_with(Some(old))?;
    Ok(Box::new(UpgradeSetup {
        role: upgrade.roles()?.role(node),
        old: version(old, new)?,
        new: version(new, old)?,
        port: session.cluster.postgresql.port,
        patroni_url: run.url(Endpoint::Patroni, node)?,
        patroni_python: old.python(node),
        synchronous_standbys: plan::synchronous_standbys(session.cluster),
        new_parameters,
    }))
}

/// Returns the new content of the files that depend on the version.
fn changed_files(upgrade: &Upgrade, node: &NodeName) -> BTreeMap<String, Password> {
    let [old, new] = [&upgrade.old, &upgrade.new].map(|observation| {
        let files = observation.iter().filter_map(|one| one.desired.nodes.get(node)).flat_map(|desired| &desired.files);
        files.map(|file| (&file.path, file.content.expose())).collect::<BTreeMap<_, _>>()
    });
    let changed = new.into_iter().filter(|(path, text)| old.get(path).is_some_and(|former| former != text));
    changed.map(|(path, text)| (path.clone(), Password(text.to_owned()))).collect()
}
