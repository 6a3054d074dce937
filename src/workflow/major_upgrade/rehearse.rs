//! Upgrades a copy of a standby, and predicts the pause from it.

use std::time::Duration;

use super::{Upgrade, prepare, steps};
use crate::apply::{ApplyError, job};
use crate::cluster::NodeName;
use crate::health::Finding;
use crate::message::msg;
use crate::plan::UPGRADE_OBSTACLE;
use crate::protocol::{Rehearsed, UpgradeStep};
use crate::workflow::release::describe_failures;
use crate::workflow::session::out_of_order;
use crate::workflow::{Session, Stage};

/// The part of the pause that does not depend on the database: stopping and starting Patroni and PostgreSQL on all nodes.
const RESTART_MS: u64 = 7000;

/// The options of a rehearsal.
#[derive(Debug, Clone)]
pub struct RehearsalRequest {
    /// A query to run on the upgraded copy.
    pub query: Option<String>,
    /// Its database.
    pub database: String,
}

/// The result of a rehearsal.
#[derive(Debug, Clone)]
pub struct Prediction {
    /// The node that had the copy.
    pub node: NodeName,
    /// The measurements, and the result of the query.
    pub measured: Rehearsed,
}

impl Prediction {
    /// Returns the expected pause. A standby copies, unpacks and syncs the files in turn, in about three times the time of packing them.
    pub const fn pause(&self) -> Duration {
        let Rehearsed { upgrade_ms, pack_ms, analyze_ms, .. } = self.measured;
        let files_ms = upgrade_ms.saturating_add(pack_ms.saturating_mul(4));
        let started_ms = analyze_ms.saturating_add(self.measured.rebuilt.milliseconds);
        Duration::from_millis(files_ms.saturating_add(started_ms).saturating_add(RESTART_MS))
    }
}

/// Uses the fallback node if there is one, because no commit waits for it.
pub(super) struct UpgradeCopy;

impl Stage<Upgrade> for UpgradeCopy {
    const NAME: &'static str = "upgrade-copy";

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let (roles, request) = (upgrade.roles()?, upgrade.rehearsal.clone().ok_or_else(out_of_order)?);
        let node = roles.fallback.as_ref().or(roles.standbys.first()).unwrap_or(&roles.leader).clone();
        let host = session.fleet.host(&node).ok_or_else(|| ApplyError::not_connected(&node))?;
        let setup = prepare::setup(upgrade, session, &node)?;
        let step = UpgradeStep::Rehearse { setup, database: request.database, query: request.query };
        let title = msg!("upgrading a copy while the cluster keeps running");
        let measured = steps::run_job(session.events, host, steps::REHEARSAL_JOB, title, &step).await;
        let forgotten = job::forget(host, steps::REHEARSAL_JOB).await;
        let measured: Rehearsed = measured?;
        if !measured.rebuilt.failures.is_empty() {
            let text = msg!(
                "these indexes could not be rebuilt on a copy: {failures}",
                failures = describe_failures(&measured.rebuilt.failures)
            );
            let hint = msg!("Correct the cause on the leader, or drop the index.");
            return Err(steps::refuse(Finding::down(UPGRADE_OBSTACLE, &node, text).remedy(hint)));
        }
        upgrade.prediction = Some(Prediction { node, measured });
        forgotten
    }
}
