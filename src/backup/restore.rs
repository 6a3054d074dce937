//! Creates and deletes the restored copy, and deletes the data from before a restore. The comment at the top of
//! `templates/pgbackrest/quorate-restore` describes the arguments of the script.

use super::error::{BackupError, Task};
use super::inspection::{self, Checks, Inspection};
use super::nodes::{self, Nodes};
use super::script;
use super::target::Target;
use crate::apply;
use crate::cluster::{Cluster, NodeName};
use crate::component::pgbackrest::RESTORE;
use crate::host::Fleet;
use crate::message::{Message, Phrase, phrase};
use crate::observe::Operator;

/// The title of [`check_replaceable`].
pub const CHECKING_DATA: Phrase = phrase!("checking that the data directory can be replaced");
/// The title of [`restore_copy`].
pub const RESTORING: Phrase = phrase!("restoring a copy while the cluster keeps running");
/// The title of [`RestoredCopy::keep`].
pub const KEEPING: Phrase = phrase!("keeping the restored copy for another attempt");
/// The title of [`RestoredCopy::discard`] and [`discard_unfinished`].
pub const DISCARDING: Phrase = phrase!("cleaning up the restored copy");
/// The title of [`forget`].
pub const FORGETTING: Phrase = phrase!("deleting the data from before the restore");

/// A restored copy of the data, with a temporary read-only server.
#[derive(Debug)]
pub struct RestoredCopy {
    /// The node that has the copy. It was the leader when the restore began.
    pub node: NodeName,
    /// The time that recovery reached. It identifies the copy.
    pub time: String,
    /// The script's notes about the copy, such as the last replayed transaction.
    pub notes: Vec<Message>,
}

/// A copy that the next restore to the same target reuses.
#[derive(Debug)]
pub struct KeptCopy {
    /// The node that has the copy.
    pub node: NodeName,
    /// Whether that node is a replica by now. The restore then needs a switchover first.
    pub is_replica: bool,
}

/// Checks that the data directory of every node can be replaced, and that no backup is running.
pub async fn check_replaceable(cluster: &Cluster) -> Result<(), BackupError> {
    let outputs = nodes::run(cluster, Nodes::All, CHECKING_DATA, &[RESTORE, "possible", "quiet"]).await?;
    outputs.successful(Task::Restore).map(drop)
}

/// Restores a copy on the leader. A rehearsal needs only the leader to be reachable.
pub async fn restore_copy(cluster: &Cluster, target: &Target, is_rehearsal: bool) -> Result<RestoredCopy, BackupError> {
    let needed = if is_rehearsal { Nodes::Reachable } else { Nodes::All };
    let task = if *target == Target::Undo { Task::Undo } else { Task::Restore };
    // The script of an earlier release expects a database and a query.
    let argv = [RESTORE, "beside", target.as_str(), "postgres", ""];
    let outputs = nodes::run(cluster, needed, RESTORING, &argv).await?.successful(task);
    // The copy on a busy node belongs to the other restore.
    if matches!(&outputs, Err(BackupError::Script(failure)) if !failure.is_busy()) {
        let _ = discard_unfinished(cluster).await;
    }
    let Some((node, output)) = outputs?.acting_node()? else {
        return Err(if task == Task::Undo { BackupError::NothingToUndo } else { BackupError::NoLeader(task) });
    };
    let (time, notes) = output.split_once('\n').unwrap_or((&output, ""));
    Ok(RestoredCopy { node, time: time.to_owned(), notes: script::messages(notes).collect() })
}

/// Deletes the copy of a [`restore_copy`] that failed or was interrupted.
pub async fn discard_unfinished(cluster: &Cluster) -> Result<(), BackupError> {
    nodes::run(cluster, Nodes::Reachable, DISCARDING, &[RESTORE, "drop"]).await?.successful(Task::CleanUp).map(drop)
}

impl RestoredCopy {
    /// Runs the checks and the `--show` query on the temporary server.
    pub async fn inspect(&self, cluster: &Cluster, checks: &Checks<'_>) -> Result<Inspection, BackupError> {
        inspection::run(cluster, &self.node, checks).await
    }

    /// Keeps the copy for another attempt. If it is no longer usable, deletes it and returns `None`.
    pub async fn keep(&self, cluster: &Cluster) -> Result<Option<KeptCopy>, BackupError> {
        let outputs = nodes::run(cluster, Nodes::Reachable, KEEPING, &[RESTORE, "keep", &self.time]).await?;
        let kept = outputs.successful(Task::CleanUp)?.acting_node()?;
        Ok(kept.map(|(node, output)| KeptCopy { node, is_replica: output.trim() == "follows" }))
    }

    /// Deletes the copy, unless it has replaced the data.
    pub async fn discard(&self, cluster: &Cluster) -> Result<(), BackupError> {
        let outputs = nodes::run(cluster, Nodes::Reachable, DISCARDING, &[RESTORE, "drop", &self.time]).await?;
        outputs.successful(Task::CleanUp).map(drop)
    }
}

/// Deletes the data from before the last restore on all nodes, under the cluster lock and with an entry in the run history.
pub async fn forget(operator: &Operator, fleet: &mut Fleet) -> Result<(), BackupError> {
    apply::locked_and_recorded(operator, fleet, "cluster/postgresql/forget", BackupError::exit_code, async |fleet| {
        nodes::run_on(fleet, FORGETTING, &[RESTORE, "forget"]).await?.successful(Task::Forget).map(drop)
    })
    .await
}
