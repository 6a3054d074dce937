//! The stages after the pause. Clients use the new version meanwhile.

use std::time::Duration;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use super::{Remark, Upgrade, steps};
use crate::apply::ApplyError;
use crate::apply::wait::state;
use crate::health::{AWAITS_FINISH, ClusterState};
use crate::host::Host;
use crate::message::{Message, Phrase, ToMessage, msg, phrase};
use crate::plan::{self, UpgradePhase};
use crate::protocol::{FailedUpdate, UpgradeStep};
use crate::workflow::{Session, Stage};

const STREAMING_LIMIT: Duration = Duration::from_secs(120);

/// Returns the nodes with the new version. The leader can have changed since the pause.
pub(super) fn upgraded<'a>(upgrade: &Upgrade, session: &Session<'a>) -> Result<Vec<&'a Host>, ApplyError> {
    let fallback = upgrade.roles()?.fallback.as_ref();
    Ok(steps::databases(session.fleet).filter(|host| Some(&host.name) != fallback).collect())
}

/// Performs a step that only a primary performs, and returns its result.
pub(super) async fn on_primary<T: DeserializeOwned>(
    session: &Session<'_>,
    hosts: Vec<&Host>,
    title: Message,
    step: &UpgradeStep,
) -> Result<Vec<T>, ApplyError> {
    let results = join_all(hosts.into_iter().map(|host| steps::query(session.events, host, title.clone(), step))).await;
    let results: Vec<Option<Vec<T>>> = results.into_iter().collect::<Result<_, _>>()?;
    results.into_iter().flatten().next().ok_or_else(|| ApplyError::Moved(plan::no_leader().text))
}

/// Keeps the subscriptions that have lost their position from being enabled.
pub(super) struct DetachSubscriptions;

impl Stage<Upgrade> for DetachSubscriptions {
    const NAME: &'static str = "detach-subscriptions";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase == UpgradePhase::Completed || upgrade.roles()?.keeps_consumers())
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let (hosts, title) = (upgraded(upgrade, session)?, msg!("checking the subscriptions"));
        let names: Vec<String> = on_primary(session, hosts, title, &UpgradeStep::DetachSubscriptions).await?;
        if !names.is_empty() {
            let text =
                msg!("these subscriptions are disabled, and lose their position: {names}", names = names.join(", "));
            upgrade.reports.push(Remark::Warning(Message::lines([text, plan::subscribe_again()])));
        }
        Ok(())
    }
}

pub(super) const ADOPTING: Phrase = phrase!("upgrading the backup repository, and starting a full backup");

/// WAL archiving fails from the first start until this stage, and PostgreSQL keeps the WAL meanwhile.
pub(super) struct AdoptBackups;

impl Stage<Upgrade> for AdoptBackups {
    const NAME: &'static str = "adopt-backups";

    async fn is_complete(&self, upgrade: &Upgrade, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase == UpgradePhase::Completed || session.cluster.backup.is_none())
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let title = ADOPTING.to_message();
        on_primary::<()>(session, upgraded(upgrade, session)?, title, &UpgradeStep::AdoptBackups).await.map(drop)
    }
}

/// A standby that does not stream is only a warning, because `quorate reinit` can repair it once the upgrade is finished.
pub(super) struct AwaitStandbys;

impl Stage<Upgrade> for AwaitStandbys {
    const NAME: &'static str = "await-standbys";
    const TITLE: Option<Phrase> = Some(phrase!("waiting for the upgraded standbys to stream"));

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase == UpgradePhase::Completed)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let (run, hosts) = (session.run_with(upgrade.new.as_deref())?, upgraded(upgrade, session)?);
        let are_well = |state: &ClusterState| hosts.iter().all(|host| state.is_well(&host.name));
        if !are_well(&Box::pin(state::wait_for(&run, STREAMING_LIMIT, are_well)).await?) {
            upgrade
                .reports
                .push(Remark::Warning(msg!("an upgraded standby is not streaming; run `quorate status` to see why")));
        }
        Ok(())
    }
}

pub(super) struct UpdateExtensions;

impl Stage<Upgrade> for UpdateExtensions {
    const NAME: &'static str = "update-extensions";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase == UpgradePhase::Completed)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let failed = on_primary(
            session,
            upgraded(upgrade, session)?,
            msg!("updating the extensions"),
            &UpgradeStep::UpdateExtensions,
        )
        .await?;
        upgrade.reports.extend(failed.into_iter().map(|FailedUpdate { database, extension, error }| {
            Remark::Warning(msg!(
                "the extension {extension} in database {database} keeps its previous version: {error}"
            ))
        }));
        Ok(())
    }
}

/// Replaces the rough statistics of the pause. PostgreSQL 18 keeps most statistics, but not the extended ones.
pub(super) struct Analyze;

impl Stage<Upgrade> for Analyze {
    const NAME: &'static str = "analyze";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase == UpgradePhase::Completed)
    }

    /// A failure does not stop the upgrade: it can come from one index expression, and it would recur in every run.
    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        match on_primary::<()>(
            session,
            upgraded(upgrade, session)?,
            msg!("collecting the planner statistics"),
            &UpgradeStep::Analyze,
        )
        .await
        {
            Err(ApplyError::Step(failure)) => {
                let warning =
                    msg!("ANALYZE has failed, so some tables may lack statistics: {error}", error = failure.said);
                upgrade.reports.push(Remark::Warning(warning));
                Ok(())
            }
            other => other.map(drop),
        }
    }
}

/// The old directories share their tables with the new ones, so they are no way back.
pub(super) struct RemoveOldFiles;

impl Stage<Upgrade> for RemoveOldFiles {
    const NAME: &'static str = "remove-old-files";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase == UpgradePhase::Completed)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        steps::forget_job(session.fleet, steps::UPGRADE_JOB).await?;
        let title = msg!("removing the links of the old version");
        steps::perform(session.events, upgraded(upgrade, session)?, title, &UpgradeStep::Complete).await?;
        upgrade.phase = UpgradePhase::Completed;
        Ok(())
    }
}

/// Only leaves its name in the record, which then offers `--finish` and `--undo`.
pub(super) struct AwaitFinish;

impl Stage<Upgrade> for AwaitFinish {
    const NAME: &'static str = AWAITS_FINISH;

    async fn run(&self, _: &mut Upgrade, _: &Session<'_>) -> Result<(), ApplyError> {
        Ok(())
    }
}
