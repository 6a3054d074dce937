//! Warns about an outdated inventory, and withholds the hints that were derived from it.
//!
//! A command that plans a change compares the file with the stored generations as soon as it has connected. Any other command does so
//! only if it has a problem to report, so that it costs nothing on a healthy cluster.

use jiff::Timestamp;
use quorate::cluster::{Cluster, exit};
use quorate::health::{Finding, Level};
use quorate::host::Fleet;
use quorate::inventory::{self, Purpose};
use quorate::message::{Message, Phrase, ToMessage, msg, phrase};
use quorate::observe::{Inventories, Operator, Outdated, UndoneChange};
use serde::Serialize;

use super::context::Context;
use super::failure::Failure;
use super::{output, run_input, signals};

/// The number of keys that the warning lists for one generation.
const LISTED_KEYS: usize = 8;

/// Replaces the hints that were derived from an outdated inventory.
const UPDATE_FIRST: Phrase =
    phrase!("Update the outdated inventory first. `quorate inventory` prints the current one.");

/// The fields of the JSON record `outdated`.
#[derive(Serialize)]
pub(super) struct OutdatedRecord<'a> {
    message: Message,
    hints: [Message; 1],
    #[serde(flatten)]
    outdated: &'a Outdated,
}

impl Context {
    /// Turns the comparison off, for a run that is meant to apply an earlier inventory.
    pub(super) fn accept_outdated(&self) {
        let _ = self.comparison.result.set(None);
    }

    /// Returns how the file is outdated, if the comparison has shown that.
    pub(super) fn outdated(&self) -> Option<&Outdated> {
        self.comparison.result.get()?.as_ref()
    }

    /// Compares the file with the generations on the connected hosts. A host that fails is reported by the command's own queries.
    pub(crate) async fn compare_inventory(&self, fleet: &Fleet) {
        if let Some(cluster) = self.uncompared_cluster() {
            self.compare_with(Box::pin(Inventories::read(fleet, &cluster.name)).await.ok());
        }
    }

    /// Replaces the remedies of the findings if the file is outdated. It makes the comparison only if a finding reports a problem.
    pub(crate) async fn review_remedies(&self, findings: &mut [Finding]) {
        if findings.iter().any(|finding| finding.level != Level::Ok) {
            self.compare_after_problem().await;
            self.withhold_remedies(findings);
        }
    }

    /// Replaces the remedies of the findings if the file is known to be outdated.
    pub(crate) fn withhold_remedies(&self, findings: &mut [Finding]) {
        for finding in findings.iter_mut().filter(|finding| self.outdated().is_some() && !finding.remedy.is_empty()) {
            finding.remedy = UPDATE_FIRST.to_message();
        }
    }

    /// Replaces the hints of a failure that an outdated file may have caused. A run that has begun to change the hosts keeps its hints.
    pub(super) fn review_failure(&self, mut failure: Failure) -> Failure {
        let is_refusal = failure.code == exit::REFUSED && !failure.findings.is_empty();
        if is_refusal || failure.code == exit::UNREACHABLE {
            // A signal ends only the comparison, so that the failure is still reported.
            let _ = signals::block_on(async {
                self.compare_after_problem().await;
                Ok(())
            });
        }
        let changed_nothing = (exit::USAGE..=exit::REFUSED).contains(&failure.code) && !failure.is_declined;
        let Some(outdated) = self.outdated().filter(|_| changed_nothing) else { return failure };
        if is_refusal || (failure.code == exit::UNREACHABLE && outdated.has_other_hosts()) {
            self.withhold_remedies(&mut failure.findings);
            let deliberate = msg!(
                "If you intend to undo the later changes, `quorate plan --ignore inventory.outdated` shows the hints for that."
            );
            failure.hints = (self.purpose == Purpose::Change).then_some(deliberate).into_iter().collect();
        }
        failure.hints.insert(0, UPDATE_FIRST.to_message());
        failure
    }

    /// Prints the warning, unless it was printed before.
    pub(crate) fn show_outdated(&self) {
        let Some(outdated) = self.outdated().filter(|_| !self.comparison.is_shown.replace(true)) else { return };
        self.warning(self.headline(outdated));
        for change in &outdated.undoes {
            output::note(&self.err.lines(2, &self.err.translate(describe(change))).join("\n"));
        }
        self.hint(self.advice());
    }

    /// Returns the JSON record, unless it was returned before.
    pub(super) fn unwritten_outdated(&self) -> Option<OutdatedRecord<'_>> {
        let outdated = self.outdated().filter(|_| !self.comparison.is_written.replace(true))?;
        Some(OutdatedRecord { message: self.headline(outdated), hints: [self.advice()], outdated })
    }

    fn uncompared_cluster(&self) -> Option<&Cluster> {
        self.comparison.file.get().filter(|_| self.comparison.result.get().is_none()).map(|(cluster, _)| cluster)
    }

    async fn compare_after_problem(&self) {
        if let Some(cluster) = self.uncompared_cluster() {
            self.compare_with(Box::pin(Inventories::read_from_reached_hosts(cluster)).await);
        }
    }

    fn compare_with(&self, inventories: Option<Inventories>) {
        let outdated = self.comparison.file.get().zip(inventories).and_then(|((_, text), inventories)| {
            let operator = Operator { file: self.inventory_path(), ..run_input::operator("", text) };
            let modified = std::fs::metadata(&self.inventory).and_then(|file| file.modified()).ok();
            let modified = modified.and_then(|time| Timestamp::try_from(time).ok());
            Outdated::find(&operator, modified, &inventories, inventory::cluster_settings)
        });
        let _ = self.comparison.result.set(outdated);
    }

    /// Returns the path that identifies this copy of the inventory.
    pub(super) fn inventory_path(&self) -> String {
        std::fs::canonicalize(&self.inventory).as_ref().unwrap_or(&self.inventory).display().to_string()
    }

    pub(super) fn headline(&self, outdated: &Outdated) -> Message {
        let (file, current) = (self.inventory.display(), outdated.current);
        match outdated.equals {
            Some(number) => msg!(
                "{file} is outdated: it equals configuration generation {number}, but the cluster has generation {current}"
            ),
            None => {
                msg!("{file} may be outdated: it undoes changes that were applied from another copy of the inventory")
            }
        }
    }

    fn advice(&self) -> Message {
        msg!(
            "Run `quorate inventory` to print the current inventory. Save it under another name, repeat your own edits in it, and then replace {file} with it. Apply {file} as it is only if you intend to undo these changes.",
            file = self.inventory.display()
        )
    }
}

fn describe(UndoneChange { run, keys }: &UndoneChange) -> Message {
    let shown = Message::list(keys.iter().take(LISTED_KEYS).map(Message::verbatim));
    let keys = match keys.len().saturating_sub(LISTED_KEYS) {
        0 => shown,
        count => msg!("{shown} and {count} more"),
    };
    msg!(
        "{who} changed {keys} at {time} UTC (generation {number}, \"quorate {command}\")",
        who = run.who,
        time = minute(&run.at),
        number = run.generation,
        command = run.command
    )
}

/// Shortens an RFC 3339 time to the form that `quorate history` shows.
pub(crate) fn minute(time: &str) -> String {
    time.get(..16).unwrap_or(time).replace('T', " ")
}
