//! Installs the new version and tests it on every node, while the old one serves clients.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::{Upgrade, steps, survey};
use crate::apply::ApplyError;
use crate::apply::install::prepare;
use crate::apply::run::Run;
use crate::cluster::{ComponentName, Endpoint, NodeName};
use crate::message::msg;
use crate::observe::Observation;
use crate::plan::{self, SettingsChange, UpgradePhase};
use crate::protocol::{InstalledVersion, Password, UpgradeSetup, UpgradeStep};
use crate::workflow::session::out_of_order;
use crate::workflow::{Cause, Session, Stage};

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

/// Tests the configuration, the extensions and the collations on each node, and runs `pg_upgrade --check` on the leader.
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
        let shared = &*upgrade;
        let prepared = steps::databases(session.fleet).map(async |host| {
            let (setup, files) = (setup(shared, session, &host.name)?, changed_files(shared, &host.name));
            let title = msg!("checking the cluster with PostgreSQL {major}", major = setup.new.major);
            let locales: Vec<String> =
                steps::query(session.events, host, title, &UpgradeStep::Prepare { setup, files }).await?;
            Ok(plan::collation_refusal(&host.name, &locales))
        });
        let refusals = join_all(prepared).await.into_iter().collect::<Result<Vec<_>, ApplyError>>()?;
        let refusals = refusals.into_iter().flatten().take(1).collect();
        if upgrade.rehearsal.is_some() {
            survey::warn(upgrade, refusals);
            return Ok(());
        }
        steps::permit(session, refusals)
    }

    /// The next run repeats a cleanup that fails, and the first error matters more.
    async fn undo(&self, upgrade: &mut Upgrade, session: &Session<'_>, cause: Cause) -> Result<(), ApplyError> {
        if cause == Cause::OwnFailure {
            let _ = DiscardPreparation.run(upgrade, session).await;
        }
        Ok(())
    }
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
    let run: Run<'_> = session.run_with(Some(old))?;
    Ok(Box::new(UpgradeSetup {
        role: upgrade.roles()?.role(node),
        old: version(old, new)?,
        new: version(new, old)?,
        port: session.cluster.postgresql.port,
        patroni_url: run.url(Endpoint::Patroni, node)?,
        patroni_python: old.python(node),
        synchronous_standbys: plan::synchronous_standbys(session.cluster),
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
