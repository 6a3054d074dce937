//! Runs the stages of a restore, with the confirmations between them.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::backup::{
    self, BackupError, Canceled, Checks, InvalidatedSlot, Order, RestorePurpose, RestoredCopy, Start, Target,
};
use quorate::cluster::{Cluster, NodeName, exit};
use quorate::host::{Fleet, HostError, connect_all};
use quorate::message::{Message, Phrase, ToMessage, msg};
use quorate::observe::{Events, Operator};
use quorate::plan::Operation;
use serde_json::{Value, json};

use super::{results, slots};
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::operate::{self, Request};
use crate::cli::skip::Skip;
use crate::cli::{progress, run_input, signals};

/// One `quorate restore` command. Each stage connects again, because a confirmation can take long.
pub(super) struct Session<'a> {
    context: &'a Context,
    cluster: &'a Cluster,
    /// The command with its arguments.
    words: &'a str,
    yes: bool,
    skip: Skip,
}

/// The nodes that a stage needs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Needs {
    All,
    Reachable,
}

impl<'a> Session<'a> {
    pub(super) fn new(context: &'a Context, cluster: &'a Cluster, words: &'a str, yes: bool) -> Self {
        Self { context, cluster, words, yes, skip: Skip::default() }
    }

    pub(super) fn restore(&self, order: &Order, checks: &Checks<'_>) -> Result<ExitCode, Failure> {
        let is_rehearsal = order.purpose == RestorePurpose::Rehearsal;
        let needs = if is_rehearsal { Needs::Reachable } else { Needs::All };
        let start =
            self.step(backup::CHECKING_DATA, needs, async |fleet| match backup::locate(fleet, order).await {
                Err(BackupError::NothingToUndo) => Err(backup::explain_missing_undo(self.cluster, fleet).await),
                other => other,
            })?;
        if !is_rehearsal && order.target != Target::Undo && !start.is_stopped {
            operate::preflight(
                self.context,
                &self.request(Operation::Restore(order.target.as_str().to_owned()), self.yes),
            )?;
        }
        if order.purpose == RestorePurpose::InPlace {
            return self.restore_in_place(order, &start, checks);
        }
        let copy =
            self.follow(needs, async |fleet, events| backup::restore_copy(fleet, events, order, &start).await)?;
        let discard = || self.step(backup::DISCARDING, Needs::Reachable, async |fleet| copy.discard(fleet).await);
        if is_rehearsal {
            let inspected = self.inspect(&copy, checks, &[]);
            self.context.remark(if inspected.and(discard())? {
                msg!(
                    "the restore test succeeded; the restored copy was deleted, and the cluster's data was not changed"
                )
            } else {
                msg!("the restore test succeeded, and the cluster's data was not changed")
            });
            return self.succeeded(false, None);
        }
        let replaced = self.invalidated_slots(order, &copy.node).and_then(|slots| {
            self.inspect(&copy, checks, &slots)?;
            slots::announce(self.context, &slots)?;
            if copy.is_other_cluster {
                self.context.warning(msg!("the replication slots of the lost cluster are not in its backups; set up all of its subscribers and other replication clients again"));
            }
            self.replace_data(&self.request(Operation::Restore(copy.time.clone()), self.yes), &slots)
        });
        match replaced {
            Ok(code) => {
                let _ = discard();
                self.context.remark(results::kept_data(
                    &copy.node,
                    order.target == Target::Undo,
                    !copy.is_other_cluster,
                ));
                Ok(code)
            }
            Err(failure) => {
                // The copy may have taken hours to restore, and the cause of the failure may be temporary.
                if failure.is_declined {
                    let _ = discard();
                } else if let Some(kept) = self.keep(&copy) {
                    self.context.remark(results::how_to_resume(&kept, &self.context.command(self.words)));
                }
                Err(failure)
            }
        }
    }

    fn restore_in_place(&self, order: &Order, start: &Start, checks: &Checks<'_>) -> Result<ExitCode, Failure> {
        if !start.is_stopped {
            self.follow(Needs::All, async |fleet, events| backup::plan_in_place(fleet, events, order, start).await)?;
        }
        let slots = self.invalidated_slots(order, &start.node)?;
        slots::announce(self.context, &slots)?;
        if !start.is_stopped {
            self.context.warning(msg!(
                "a restore in place overwrites the data on {node} and cannot be undone; the cluster is down until the restore has finished",
                node = start.node
            ));
            self.confirm(msg!("To stop the cluster and overwrite its data, type the cluster name:"))?;
        }
        let operator = self.operator()?;
        let copy = self.follow(Needs::All, async |fleet, events| {
            backup::restore_in_place(&operator, fleet, events, order, start).await
        })?;
        // The cluster is down, so quorate asks again only if there is a query result to check.
        let request = self.request(
            Operation::RestoreInPlace(copy.node.clone(), copy.time.clone()),
            self.yes || checks.query.is_none(),
        );
        let inspected = self.inspect(&copy, checks, &slots).map_err(|failure| Failure { hints: Vec::new(), ..failure });
        match inspected.and_then(|()| self.replace_data(&request, &slots)) {
            Ok(code) => {
                let _ = self.step(backup::DISCARDING, Needs::Reachable, async |fleet| copy.discard(fleet).await);
                Ok(code)
            }
            Err(mut failure) => {
                failure.hints.extend(self.keep(&copy).map(|_| backup::STILL_STOPPED.to_message()));
                Err(failure)
            }
        }
    }

    pub(super) fn cancel(&self) -> Result<ExitCode, Failure> {
        self.confirm(msg!("To stop the restore and delete its restored files, type the cluster name:"))?;
        let operator = self.operator()?;
        let canceled = progress::follow(self.context, "restore", async |events| {
            let cancel = async |fleet: &mut Fleet| backup::cancel(self.cluster, &operator, fleet, events).await;
            Ok(self.connected(Needs::All, cancel).await?)
        });
        let (canceled, _) = canceled?;
        self.context.remark(match canceled {
            Canceled::Restore => msg!("the restore was canceled, and its restored files were deleted"),
            Canceled::Undo => msg!("the undo was canceled; the data from before the last restore is still kept"),
            Canceled::Nothing => msg!("no restore is in progress"),
        });
        self.succeeded(canceled != Canceled::Nothing, None)
    }

    pub(super) fn forget(&self) -> Result<ExitCode, Failure> {
        self.confirm(msg!("To delete the data from before the last restore permanently, type the cluster name:"))?;
        let operator = self.operator()?;
        let deleted = self
            .step(backup::FORGETTING, Needs::All, async |fleet| backup::forget(self.cluster, &operator, fleet).await)?;
        for (node, path) in &deleted {
            self.context.remark(msg!("deleted {path} on {node}"));
        }
        self.context.remark(if deleted.is_empty() {
            msg!("nothing to do: no node has data from before a restore")
        } else {
            msg!("no data from before a restore remains on the nodes")
        });
        let records = deleted.iter().map(|(node, path)| json!({"node": node, "path": path}));
        self.succeeded(!deleted.is_empty(), Some(records.collect()))
    }

    fn inspect(&self, copy: &RestoredCopy, checks: &Checks<'_>, slots: &[InvalidatedSlot]) -> Result<(), Failure> {
        results::show_copy(self.context, copy)?;
        results::inspect(self.context, self.cluster, copy, checks, slots)
    }

    fn invalidated_slots(&self, order: &Order, leader: &NodeName) -> Result<Vec<InvalidatedSlot>, Failure> {
        self.step(backup::LISTING_SLOTS, Needs::All, async |fleet| {
            backup::invalidated_slots(self.cluster, fleet, order, leader).await
        })
    }

    /// Asks for confirmation, replaces the data of all nodes, and names the slots in the result.
    fn replace_data(&self, request: &Request<'_>, slots: &[InvalidatedSlot]) -> Result<ExitCode, Failure> {
        let code = operate::run_with_fields(self.context, request, slots::result_fields(self.context, slots))?;
        slots::show_result(self.context, slots);
        Ok(code)
    }

    fn keep(&self, copy: &RestoredCopy) -> Option<backup::KeptCopy> {
        self.step(backup::KEEPING, Needs::Reachable, async |fleet| copy.keep(fleet).await).ok().flatten()
    }

    fn request(&self, operation: Operation, yes: bool) -> Request<'_> {
        Request { words: self.words, operation, yes, ignored: BTreeSet::new(), skip: &self.skip }
    }

    fn operator(&self) -> Result<Operator, Failure> {
        Ok(run_input::operator(self.words, &quorate::inventory::read_text(&self.context.inventory)?))
    }

    /// Asks for the cluster name, unless `--yes` was given.
    fn confirm(&self, question: Message) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }
        let typed =
            signals::block_on(async { Ok(self.context.name_typed(self.cluster.name.as_str(), question).await) })?;
        typed.map_err(|error| operate::not_approved(self.context, self.words, error))
    }

    /// Runs a short stage.
    fn step<T>(
        &self,
        title: Phrase,
        needs: Needs,
        work: impl AsyncFnOnce(&mut Fleet) -> Result<T, BackupError>,
    ) -> Result<T, Failure> {
        self.context.step(title, self.connected(needs, work))
    }

    /// Runs a stage with a job, and shows its progress. A signal ends only the display.
    fn follow<T>(
        &self,
        needs: Needs,
        work: impl AsyncFnOnce(&mut Fleet, &Events) -> Result<T, BackupError>,
    ) -> Result<T, Failure> {
        let followed = progress::follow(self.context, "restore", async |events| {
            Ok(self.connected(needs, async |fleet| work(fleet, events).await).await?)
        });
        match followed {
            Ok((result, _)) => Ok(result),
            Err(failure) if failure.code >= exit::SIGNALS => {
                Err(Failure { hints: vec![backup::CONTINUES.to_message()], ..failure })
            }
            Err(failure) => Err(failure),
        }
    }

    async fn connected<T>(
        &self,
        needs: Needs,
        work: impl AsyncFnOnce(&mut Fleet) -> Result<T, BackupError>,
    ) -> Result<T, BackupError> {
        let (mut fleet, unreachable): (Fleet, Vec<HostError>) = if needs == Needs::All {
            (connect_all(self.cluster).await?, Vec::new())
        } else {
            let (fleet, unreachable) = Fleet::connect(self.cluster).await?;
            (fleet, unreachable.into_values().collect())
        };
        let result = Box::pin(work(&mut fleet)).await;
        fleet.close().await;
        match result {
            // The missing node may be one of those that did not respond.
            Err(BackupError::NoLeader(_) | BackupError::UnknownData(..) | BackupError::Unreachable(_))
                if !unreachable.is_empty() =>
            {
                Err(unreachable.into())
            }
            other => other,
        }
    }

    /// Ends a run that did not replace the data.
    fn succeeded(&self, changed: bool, deleted: Option<Value>) -> Result<ExitCode, Failure> {
        if self.context.json {
            let mut result = json!({"exit": 0, "changed": changed, "findings": []});
            if let Some(deleted) = deleted {
                result["deleted"] = deleted;
            }
            self.context.json_lines("restore")?.record("result", &result)?;
        }
        Ok(ExitCode::SUCCESS)
    }
}
