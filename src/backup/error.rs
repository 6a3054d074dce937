//! The errors of backups and restores, with their exit codes and hints.

use crate::apply::{ApplyError, FailureKind, StepFailure};
use crate::cluster::{NodeName, exit};
use crate::health::SetAsideData;
use crate::host::HostError;
use crate::message::{Message, Phrase, ToMessage, impl_error, msg, phrase};
use crate::observe::ObserveError;
use crate::protocol::{Notice, Resolution, RestorePurpose};

/// The purpose of a script on the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// Taking a backup.
    Backup,
    /// Checking the repository and the WAL archive.
    Check,
    /// Deleting the oldest backups.
    Expire,
    /// Restoring a copy from a backup.
    Restore,
    /// Restoring over the leader's data.
    RestoreInPlace,
    /// Preparing the data from before the last restore as the copy.
    Undo,
    /// Keeping or deleting the copy.
    CleanUp,
    /// Deleting the data from before the last restore.
    Forget,
}

impl Task {
    const fn is_restore(self) -> bool {
        !matches!(self, Self::Backup | Self::Check | Self::Expire)
    }
}

/// A task of the node program that has failed.
#[derive(Debug)]
pub struct ScriptFailure {
    task: Task,
    node: NodeName,
    title: Phrase,
    /// The cause, if the node program knows it.
    reason: Option<Box<Notice>>,
    /// The errors of other programs.
    detail: String,
}

impl ScriptFailure {
    pub(crate) fn new(task: Task, node: &NodeName, title: Phrase, stderr: &str) -> Self {
        Self { task, node: node.clone(), title, reason: None, detail: stderr.trim().to_owned() }
    }

    pub(super) fn with_reason(self, reason: Notice) -> Self {
        Self { reason: Some(Box::new(reason)), ..self }
    }

    pub(super) fn with_error(self, error: &str) -> Self {
        Self { detail: format!("{}\n{error}", self.detail).trim().to_owned(), ..self }
    }

    /// Returns the cause with its hint, and the errors of other programs.
    pub(crate) fn cause(&self) -> Message {
        let reason = self.reason.iter().flat_map(|reason| [Some(reason.to_message()), reason.hint()]).flatten();
        Message::lines(reason.chain([Message::verbatim(&self.detail)]))
    }

    /// Converts the failure into that of a step of a plan.
    pub(crate) fn into_step_error(self) -> ApplyError {
        let (host, step, said) = (self.node.to_string(), self.title.to_message(), self.cause().english().to_owned());
        ApplyError::Step(Box::new(StepFailure { host, step, kind: FailureKind::Exit, code: 1, said }))
    }

    fn message(&self) -> Message {
        let node = &self.node;
        let summary = match self.task {
            Task::Backup => msg!("backup failed on {node}"),
            Task::Check => msg!("backup check failed on {node}"),
            Task::Expire => msg!("could not delete the oldest backups on {node}"),
            Task::Restore | Task::RestoreInPlace => msg!("could not restore on {node}"),
            Task::Undo => msg!("could not undo the restore on {node}"),
            Task::CleanUp => msg!("could not clean up the restored copy on {node}"),
            Task::Forget => msg!("could not delete the data from before the restore on {node}"),
        };
        match &self.reason {
            Some(reason) => msg!("{summary}: {reason}", reason = reason.to_message()),
            None => summary,
        }
    }

    fn hint(&self) -> Option<Message> {
        match self.reason.as_ref().and_then(|reason| reason.hint()) {
            Some(hint) => Some(hint),
            _ if !self.task.is_restore() || self.task == Task::Forget => Some(RUN_AGAIN.to_message()),
            _ if self.task == Task::Restore && !self.detail.is_empty() => Some(msg!(
                "Correct the problem shown above, then run the command again; it reuses the files that are already restored. To delete them instead, run `quorate restore --cancel`."
            )),
            _ => None,
        }
    }
}

/// A restore that is running, or whose work is kept for the run that was interrupted.
#[derive(Debug)]
pub struct OtherRestore {
    pub(crate) node: NodeName,
    pub(crate) purpose: RestorePurpose,
    pub(crate) target: String,
    pub(crate) timeline: Option<u32>,
    pub(crate) resolution: Option<Resolution>,
    /// Whether recovery has reached the target.
    pub(crate) is_finished: bool,
}

impl OtherRestore {
    fn message(&self) -> Message {
        let node = &self.node;
        if self.is_finished {
            msg!("another restore has prepared a restored copy on {node} and is waiting for confirmation")
        } else {
            msg!("another restore is unfinished on {node}")
        }
    }

    fn hint(&self) -> Message {
        let target = match self.target.as_str() {
            word @ ("latest" | "undo") => format!("--{word}"),
            time => format!("--time '{time}'"),
        };
        let target = match (&self.resolution, self.timeline) {
            (Some(Resolution { options, limit: Some(_) }), _) => options.clone(),
            (_, Some(timeline)) => format!("{target} --timeline {timeline}"),
            (_, None) => target,
        };
        let options = match self.purpose {
            RestorePurpose::Replace => target,
            RestorePurpose::InPlace => format!("{target} --in-place"),
            RestorePurpose::Rehearsal | RestorePurpose::Scheduled => format!("{target} --rehearse"),
        };
        msg!("Run `quorate restore {options}` to continue that restore, or `quorate restore --cancel` to discard it.")
    }
}

/// The hint for a restore in place that has not finished.
pub const STILL_STOPPED: Phrase = phrase!(
    "The cluster stays stopped. Run `quorate restore --time TIME --in-place` again with the same or another target, or run `quorate restore --cancel` to start the cluster on the data of the replicas."
);

/// The hint for a restore whose job quorate no longer follows.
pub const CONTINUES: Phrase = phrase!(
    "The restored files are kept, and a running restore continues on the host. Run the same command again to finish it, or `quorate restore --cancel` to discard it."
);

const RUN_AGAIN: Phrase = phrase!("Correct the problem shown above, then run the command again.");

/// Why a backup or a restore failed.
#[derive(Debug)]
pub enum BackupError {
    /// The hosts could not be reached or locked.
    Hosts(Box<ApplyError>),
    /// A script failed on a node.
    Script(Box<ScriptFailure>),
    /// Every node responded, but none of them is the leader.
    NoLeader(Task),
    /// No node could read the repository. Contains the error of each node.
    UnreadableRepository(Message),
    /// The recovery target is not a time with a UTC offset.
    InvalidTime(String),
    /// The recovery target is in the future.
    FutureTime(String),
    /// No node has data from before a restore.
    NothingToUndo,
    /// The data from before a restore is in these paths on a node without the role `postgresql`.
    UndoWithoutRole(NodeName, String),
    /// These paths have only a replica's data from before a restore, or the rest of an interrupted deletion.
    UnusableUndo(NodeName, String),
    /// A host could not list the data that was set aside, for this reason.
    UnknownData(NodeName, Message),
    /// Data still exists after its deletion.
    NotDeleted(NodeName, SetAsideData),
    /// A node that the restore needs is unreachable.
    Unreachable(NodeName),
    /// The node of a rehearsal does not have the role `postgresql`.
    NotDatabaseNode(NodeName),
    /// Another restore must be finished or canceled first.
    OtherRestore(Box<OtherRestore>),
    /// The copy is on this node, which has stopped being the leader.
    NotLeader(NodeName),
    /// A restore in place has ended, but was interrupted before it started Patroni.
    StillHeld,
    /// A restore in place cannot be canceled, because no replica has data.
    OnlyCopy,
    /// The connection to the job was lost, or the job ended without a result.
    Unfinished(Box<ApplyError>),
    /// The inspection program failed on a node. Contains its standard error.
    Inspection(NodeName, String),
    /// An unfinished `DROP DATABASE` has left these databases invalid in the copy.
    InvalidDatabases(Vec<String>),
    /// The `--show` query failed with this error.
    QueryFailed(String),
    /// The query waited for a lock of a transaction that was open at the recovery target.
    QueryBlocked(String),
    /// The query exceeded its time limit.
    QueryTimedOut {
        /// The limit, as `--show-timeout` takes it.
        timeout: String,
        /// PostgreSQL's error.
        error: String,
    },
    /// No role can safely run the query in this database.
    NoQueryRole(String),
}

impl ToMessage for BackupError {
    fn to_message(&self) -> Message {
        match self {
            Self::Hosts(error) | Self::Unfinished(error) => error.to_message(),
            Self::Script(failure) => failure.message(),
            Self::NoLeader(Task::Backup) => msg!("could not take a backup: the cluster has no leader"),
            Self::NoLeader(Task::Check) => msg!("could not check the WAL archive: the cluster has no leader"),
            Self::NoLeader(Task::CleanUp) => {
                msg!("the restore was canceled and Patroni was started, but no node has become the leader")
            }
            Self::NoLeader(_) => msg!("could not restore: the cluster has no leader"),
            Self::UnreadableRepository(_) => msg!("no node could read the backup repository"),
            Self::InvalidTime(time) => msg!("{time} is not a valid time", time = format!("{time:?}")),
            Self::FutureTime(time) => msg!("recovery target {time} is in the future", time = format!("{time:?}")),
            Self::NothingToUndo => msg!("there is nothing to undo: no node has data from before a restore"),
            Self::UndoWithoutRole(node, paths) => msg!(
                "cannot undo the restore: the data from before it is in {paths} on {node}, which no longer has the role `postgresql`"
            ),
            Self::UnusableUndo(node, paths) => {
                msg!("cannot undo the restore: the data in {paths} on {node} is incomplete, or belonged to a replica")
            }
            Self::UnknownData(node, reason) => msg!("could not list the data that was set aside on {node}: {reason}"),
            Self::NotDeleted(node, data) => msg!("could not delete {paths} on {node}", paths = data.paths.join(", ")),
            Self::Unreachable(node) => msg!("could not restore: {node} is unreachable"),
            Self::NotDatabaseNode(node) => msg!("{node} is not a database node"),
            Self::OtherRestore(other) => other.message(),
            Self::NotLeader(node) => msg!("the restored copy is on {node}, which is not the leader"),
            Self::StillHeld => msg!("an interrupted restore in place keeps Patroni stopped"),
            Self::OnlyCopy => msg!("cannot cancel the restore: no replica has data to start the cluster on"),
            Self::Inspection(node, _) => msg!("could not inspect the restored copy on {node}"),
            Self::InvalidDatabases(names) => {
                Message::lines(names.iter().map(|name| msg!("database \"{name}\" is invalid in the restored copy")))
            }
            Self::QueryFailed(_) => msg!("the --show query failed"),
            Self::QueryBlocked(_) => msg!(
                "the --show query is blocked by a lock of a transaction that was open or prepared at the recovery target"
            ),
            Self::QueryTimedOut { timeout, .. } => msg!("the --show query did not finish within {timeout}"),
            Self::NoQueryRole(database) => msg!(
                "no role can run the --show query in database \"{database}\": its objects belong to roles without LOGIN, and querying them as a superuser is not safe"
            ),
        }
    }
}

impl_error!(BackupError);

impl From<ApplyError> for BackupError {
    fn from(error: ApplyError) -> Self {
        Self::Hosts(Box::new(error))
    }
}

impl From<ScriptFailure> for BackupError {
    fn from(failure: ScriptFailure) -> Self {
        Self::Script(Box::new(failure))
    }
}

impl From<Vec<HostError>> for BackupError {
    fn from(errors: Vec<HostError>) -> Self {
        Self::Hosts(Box::new(ObserveError::Hosts(errors).into()))
    }
}

impl From<HostError> for BackupError {
    fn from(error: HostError) -> Self {
        vec![error].into()
    }
}

impl BackupError {
    /// Marks an error of a restore in place as one that has left the cluster running on its data.
    pub(crate) fn before_any_change(mut self) -> Self {
        if let Self::Script(failure) = &mut self {
            failure.task = Task::Restore;
        }
        self
    }

    /// Returns the exit code, as listed in `docs/reference/exit-codes.md`.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Hosts(error) | Self::Unfinished(error) => error.exit_code(),
            Self::InvalidTime(_) | Self::FutureTime(_) => exit::USAGE,
            Self::Script(failure) if !failure.task.is_restore() || failure.task == Task::RestoreInPlace => {
                exit::HALF_WAY
            }
            Self::NoLeader(Task::Backup | Task::Check | Task::CleanUp) | Self::UnreadableRepository(_) => {
                exit::HALF_WAY
            }
            _ => exit::REFUSED,
        }
    }

    /// Returns what to do next.
    pub fn hints(&self) -> Vec<Message> {
        let unchanged = || msg!("The cluster's live data was not changed.");
        match self {
            Self::Hosts(error) => error.hints(),
            Self::Script(failure) if failure.task == Task::RestoreInPlace => {
                failure.hint().into_iter().chain([STILL_STOPPED.to_message()]).collect()
            }
            Self::Unreachable(_) | Self::UnknownData(..) => vec![RUN_AGAIN.to_message()],
            Self::UndoWithoutRole(node, _) => vec![msg!(
                "Give {node} the role `postgresql` again and run `quorate apply`, then run `quorate switchover --to {node}` and repeat the command. To delete the data instead, run `quorate restore --forget`."
            )],
            Self::NotDeleted(node, _) => vec![msg!(
                "If the inventory has changes for {node}, run `quorate apply` first. Then run the command again."
            )],
            Self::NotDatabaseNode(_) => vec![msg!("Choose a node that has the role `postgresql` in the inventory.")],
            Self::OtherRestore(other) => vec![other.hint()],
            Self::NotLeader(node) => vec![msg!(
                "Run `quorate switchover --to {node}`, then repeat the command. To discard the copy instead, run `quorate restore --cancel`."
            )],
            Self::StillHeld => {
                vec![msg!("Run `quorate restore --cancel` to start Patroni. It deletes no data that is in use.")]
            }
            Self::OnlyCopy => vec![msg!("Run `quorate restore --time TIME --in-place` again to finish the restore.")],
            Self::Unfinished(_) => vec![CONTINUES.to_message()],
            Self::Script(failure) => {
                failure.hint().into_iter().chain(failure.task.is_restore().then(unchanged)).collect()
            }
            Self::NoLeader(_) => vec![msg!("Run `quorate verify` to find out why the cluster has no leader.")],
            Self::UnreadableRepository(_) => {
                vec![msg!("Run `quorate backup now`, which reports the cause in more detail.")]
            }
            Self::InvalidTime(_) => vec![msg!(
                "Give the date, the time and the UTC offset, as in '2026-12-01 14:03:00+09:00'. For UTC, write '2026-12-01 05:03:00Z'. The seconds are optional, and '10 minutes ago' works too."
            )],
            Self::FutureTime(_) => {
                vec![msg!("Choose a time at least a few seconds in the past, and check the UTC offset.")]
            }
            Self::NothingToUndo | Self::UnusableUndo(..) => {
                vec![msg!("Use `quorate restore --time TIME` to restore to any time that the backups cover.")]
            }
            Self::Inspection(..) => vec![RUN_AGAIN.to_message(), unchanged()],
            Self::InvalidDatabases(_) => vec![
                msg!(
                    "DROP DATABASE was in progress at the recovery target. Choose a --time before it began. If you do not need the database, add --allow-invalid-databases."
                ),
                unchanged(),
            ],
            Self::QueryFailed(_) => vec![msg!("Check the query, --database and the recovery target."), unchanged()],
            Self::QueryBlocked(_) => vec![
                msg!("Query another table, or choose a --time before that transaction began or after it ended."),
                unchanged(),
            ],
            Self::QueryTimedOut { .. } => {
                vec![msg!("Use a faster query, or allow more time with --show-timeout."), unchanged()]
            }
            Self::NoQueryRole(_) => vec![msg!("Choose another --database, or omit --show."), unchanged()],
        }
    }

    /// Returns the output of the failed program.
    pub fn detail(&self) -> Option<Message> {
        match self {
            Self::Hosts(error) | Self::Unfinished(error) => error.detail().map(Message::verbatim),
            Self::Script(failure) => (!failure.detail.is_empty()).then(|| Message::verbatim(&failure.detail)),
            Self::UnreadableRepository(errors) => Some(errors.clone()),
            Self::Inspection(_, error)
            | Self::QueryFailed(error)
            | Self::QueryBlocked(error)
            | Self::QueryTimedOut { error, .. } => Some(Message::verbatim(error)),
            _ => None,
        }
    }
}
