//! Restores and their undo, which replace the cluster's rows on purpose.

use super::hosts;
use super::invariant::Invariant;
use super::moments::{self, DIGEST};
use super::operations::{is_refusal, is_success};
use super::run::Soak;
use crate::harness::{DEADLINE, Run, poll, until};
use crate::safety::{Pause, ROLE};

#[derive(Default)]
pub(super) struct Restores {
    pending: Option<Replacement>,
    /// The digest of the data that `--undo` would return to.
    kept: Option<String>,
}

/// A restore or an undo whose result has not been checked yet. The numbered writers pause meanwhile, so that the result is exact.
struct Replacement {
    _writers: Pause,
    before: String,
    target: String,
    /// Whether a command has reported that it replaced the data.
    has_succeeded: bool,
}

impl Soak {
    /// Starts a restore. Returns whether the cluster has a leader to start it on.
    pub(super) fn restore(&mut self, age: usize) -> bool {
        let moment = self.moments.get(age);
        if self.restores.pending.is_none() && self.restores.kept.is_some() {
            self.execute(&["restore", "--forget"]);
        }
        self.replace_data(moment.digest, &["restore", "--time", &moment.time])
    }

    pub(super) fn undo(&mut self) -> bool {
        self.check_replacement_if_writable();
        self.restores.kept.clone().is_some_and(|kept| self.replace_data(kept, &["restore", "--undo"]))
    }

    fn replace_data(&mut self, target: String, words: &[&str]) -> bool {
        if self.restores.pending.is_some() {
            return false;
        }
        self.wait_for_backups();
        // The restore will remove rows, so earlier losses must be found now.
        let Some(leader) = hosts::leader(&self.stage) else { return false };
        let Some(_) = moments::digest(self.stage.lab(), &leader) else { return false };
        let writers = self.stage.safety().pause();
        if self.faults.is_empty() {
            self.check_rows();
        }
        let before = until("the digest of the leader", || moments::digest(self.stage.lab(), &leader));
        self.restores.pending = Some(Replacement { _writers: writers, before, target, has_succeeded: false });
        self.begin(words)
    }

    /// Waits until no backup is running, because quorate refuses some operations meanwhile. Under a fault, a backup can hang.
    pub(super) fn wait_for_backups(&self) {
        let is_idle = |host: &String| {
            self.stage.lab().root(host, "systemctl is-active quorate-backup").out.trim() != "activating"
        };
        poll(DEADLINE, || {
            (!self.faults.is_empty() || hosts::with_role(&self.stage, "postgresql").iter().all(is_idle)).then_some(())
        });
    }

    /// Records the result of a command, if it is a restore.
    pub(super) fn record_restore(&mut self, words: &[String], code: i32) {
        match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["restore", "--forget", ..] if !is_refusal(code) => self.restores.kept = None,
            ["restore", "--time", _] | ["restore", "--undo"] if is_success(code) => {
                self.restores.pending.as_mut().expect("a restore").has_succeeded = true;
                self.check_replacement_if_writable();
            }
            _ => {}
        }
    }

    /// Returns whether an interrupted restore has already replaced the data. Running an undo again would then reverse it.
    pub(super) fn is_data_replaced(&self) -> bool {
        let digest = || moments::digest(self.stage.lab(), &hosts::leader(&self.stage)?);
        self.restores.pending.as_ref().is_some_and(|pending| digest().as_ref() == Some(&pending.target))
    }

    fn check_replacement_if_writable(&mut self) {
        if self.faults.is_empty() && self.restores.pending.as_ref().is_some_and(|pending| pending.has_succeeded) {
            self.check_replacement();
        }
    }

    /// Requires the target's rows after a successful restore, and starts the writers again. After a failed one, the previous rows
    /// are allowed too, and the check for lost rows covers them.
    pub(super) fn check_replacement(&mut self) {
        let Some(pending) = self.restores.pending.take() else { return };
        let digest =
            until("the digest of the leader", || moments::digest(self.stage.lab(), &hosts::leader(&self.stage)?));
        if digest == pending.target {
            self.stage.safety().accept_missing_rows(self.stage.lab());
            self.restores.kept = Some(pending.before);
        } else if pending.has_succeeded {
            Invariant::Restore
                .violated(format!("the count and the sum of the rows are {digest} instead of {}", pending.target));
        }
    }

    /// Requires that a rehearsal gives exactly the rows of a moment. It may be refused if the archive has a gap, which is a known limit.
    /// Without a moment, requires that `--latest` includes the newest one.
    pub(super) fn rehearse(&mut self, age: Option<usize>) {
        let newest = self.moments.get(0);
        if let Some(age) = age {
            let moment = self.moments.get(age);
            let run = self.run_rehearsal(&["--time", &moment.time], DIGEST);
            let gap = (!is_success(run.code)).then(|| self.moments.gap_before(&self.stage, &moment)).flatten();
            let Some(segment) = gap else { return require_output(&run, &moment.digest) };
            // quorate promises a new backup after a gap.
            self.note(&format!("    the archive lacks {segment}, so the end of the archive is rehearsed instead"));
            self.operations.unfinished = None;
        }
        let run = self.run_rehearsal(&["--latest"], &format!("SELECT count(*) FROM moments WHERE id = {}", newest.id));
        require_output(&run, "1");
    }

    fn run_rehearsal(&mut self, target: &[&str], query: &str) -> Run {
        self.execute(&[&["restore", "--rehearse"], target, &["--database", ROLE, "--show", query]].concat())
    }
}

fn require_output(rehearsal: &Run, expected: &str) {
    let shown = rehearsal.records("query").pop().unwrap_or_default();
    if !is_success(rehearsal.code) || shown["output"].as_str().map(str::trim) != Some(expected) {
        Invariant::Restore
            .violated(format!("the rehearsal's query should print {expected}: {shown}\n{}", rehearsal.err));
    }
}
