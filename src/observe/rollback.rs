//! Chooses and reads the configuration generation that `quorate rollback` applies.

use std::collections::BTreeSet;

use super::access;
use super::collect::all_or_error;
use super::error::ObserveError;
use super::history::{JOURNAL_LINES, kept, parse_generations, parse_journals};
use crate::cluster::{AccessModes, Cluster, Daemon, NodeName, TlsOrigin, exit};
use crate::component;
use crate::host::{Fleet, Output, PastRun, generations, journal, last_change, runs};
use crate::message::{Message, ToMessage, impl_error, msg};

/// An earlier generation on which all hosts agree.
#[derive(Debug)]
pub struct RollbackTarget {
    /// The number of the generation.
    pub number: u32,
    /// The text of its inventory.
    pub inventory: String,
    /// Its record, which has the software versions, as JSON.
    record: String,
    /// The record of the current generation.
    current_record: String,
}

impl RollbackTarget {
    /// Reads the generation `requested`. The default is the previous one, or the current one if a later run did not complete.
    pub async fn read(fleet: &Fleet, requested: Option<u32>) -> Result<Self, RollbackError> {
        let outputs = all_or_error(fleet.ask_all(|_| generations::current()).await)?;
        let hosts = parse_generations(&outputs);
        let kept = kept(&hosts);
        let newest =
            hosts.iter().rev().max_by_key(|generation| generation.number).ok_or(RollbackError::NoGeneration)?;
        let current = newest.number;

        let journals = all_or_error(fleet.ask_all(|_| journal::last(JOURNAL_LINES)).await)?;
        let runs = runs(&parse_journals(journals), &BTreeSet::new());
        let made_no_generation = |run: &&PastRun| run.generation.is_none() && !run.command.contains("--undo");
        if let (None, Some(run)) = (requested, last_change(&runs).filter(made_no_generation)) {
            return Err(RollbackError::NotUndoable(run.command.clone()));
        }
        // An unfinished run has recorded no generation, so returning to the current generation undoes it.
        let is_unfinished = runs.iter().find(|run| run.generation.is_some()).is_some_and(PastRun::is_unfinished);
        // The intermediate stages of a change are not states that the operator asked for.
        let is_stage = |number: u32| hosts.iter().any(|generation| generation.steps.contains(&number));
        let is_default = |number: &u32| (*number < current || is_unfinished) && !is_stage(*number);
        let number = requested.or_else(|| kept.iter().copied().rfind(is_default));
        let number = number.ok_or(RollbackError::NoEarlierGeneration(current))?;
        if !kept.contains(&number) {
            return Err(RollbackError::NotKept { number, current, kept });
        }

        // A host lacks the generation if it was off, or if its disk was full.
        let has_it = |name: &NodeName| {
            outputs
                .get(name)
                .and_then(|output| generations::parse(&output.stdout))
                .is_some_and(|host| host.kept.contains(&number))
        };
        let inventories =
            all_or_error(fleet.ask_some(|host| has_it(&host.name).then(|| generations::inventory(number))).await)?;
        let records =
            all_or_error(fleet.ask_some(|host| has_it(&host.name).then(|| generations::record(number))).await)?;
        let mut inventories: BTreeSet<String> = inventories.values().map(Output::text).collect();
        let inventory = inventories.pop_first().filter(|_| inventories.is_empty());
        // The record has the software versions, so a rollback without it would install the default versions.
        let is_readable = |record: &String| serde_json::from_str::<serde_json::Value>(record).is_ok();
        let record = records.values().map(Output::text).find(is_readable).ok_or_else(|| {
            ObserveError::Unreadable(msg!("could not read the record of configuration generation {number} on any host"))
        })?;
        Ok(Self {
            number,
            inventory: inventory.ok_or(RollbackError::HostsDisagree(number))?,
            record,
            current_record: newest.record.clone(),
        })
    }

    /// Sets the access modes and the software versions of this generation in `earlier`, its parsed inventory. Returns a note for each version that stays.
    pub fn prepare(&self, current: &Cluster, earlier: &mut Cluster) -> Result<Vec<Message>, RollbackError> {
        let nodes = |cluster: &Cluster| -> BTreeSet<_> {
            cluster.nodes.iter().map(|node| (node.name.clone(), node.address)).collect()
        };
        if nodes(current) != nodes(earlier) || current.name != earlier.name {
            return Err(RollbackError::OtherNodes(self.number));
        }
        // An omitted key would keep the current mode.
        let modes = access::of_generation(&self.record, &self.inventory);
        earlier.firewall.mode = Some(modes.firewall);
        if earlier.tls_origin == TlsOrigin::Default {
            let is_recorded =
                serde_json::from_str(&self.record).is_ok_and(|record| AccessModes::of_record(&record).is_some());
            earlier.tls = modes.tls;
            earlier.tls_origin = if is_recorded { TlsOrigin::Inventory } else { TlsOrigin::Generation };
        }
        Ok(component::ask_for_versions(earlier, &self.record, &self.current_record))
    }

    /// Returns the inventory keys that pin the versions of this generation. They are needed if another release of quorate, which
    /// may have other default versions, recorded it.
    pub fn versions_to_pin(&self, current: &Cluster, earlier: &Cluster) -> Vec<String> {
        let record: serde_json::Value = serde_json::from_str(&self.record).unwrap_or_default();
        if record.get("quorate").and_then(serde_json::Value::as_str) == Some(env!("CARGO_PKG_VERSION")) {
            return Vec::new();
        }
        let unpinned = Daemon::ALL.into_iter().filter(|daemon| current.asked(*daemon).1.is_none());
        unpinned.filter_map(|daemon| Some(format!("{daemon}: {{ version: {} }}", earlier.asked(daemon).1?))).collect()
    }
}

/// Why a rollback is not possible. Nothing was changed.
#[derive(Debug)]
pub enum RollbackError {
    /// The hosts could not be queried.
    Observe(ObserveError),
    /// No run has completed yet.
    NoGeneration,
    /// The hosts store no generation before this one, which is the current.
    NoEarlierGeneration(u32),
    /// The last change was this command, which records no generation.
    NotUndoable(String),
    /// No host stores the requested generation.
    NotKept {
        /// The requested generation.
        number: u32,
        /// The current generation.
        current: u32,
        /// The generations that the hosts store.
        kept: Vec<u32>,
    },
    /// The hosts store different inventories for this generation.
    HostsDisagree(u32),
    /// This generation has other nodes or another cluster name.
    OtherNodes(u32),
}

impl From<ObserveError> for RollbackError {
    fn from(error: ObserveError) -> Self {
        Self::Observe(error)
    }
}

impl ToMessage for RollbackError {
    fn to_message(&self) -> Message {
        let unchanged = |reason: Message| msg!("{reason}; nothing was changed");
        match self {
            Self::Observe(error) => error.to_message(),
            Self::NoGeneration => {
                unchanged(msg!("no configuration generation exists yet, because no run has completed on this cluster"))
            }
            Self::NoEarlierGeneration(current) => {
                unchanged(msg!("the hosts store no configuration generation before the current generation {current}"))
            }
            Self::NotUndoable(command) => {
                msg!("the last change was \"quorate {command}\", which a rollback cannot undo")
            }
            Self::NotKept { number, current, kept } => msg!(
                "configuration generation {number} is not stored on all hosts (current generation: {current}; available: {kept})",
                kept = kept.iter().map(u32::to_string).collect::<Vec<_>>().join(", ")
            ),
            Self::HostsDisagree(number) => {
                unchanged(msg!("the hosts store different inventories for configuration generation {number}"))
            }
            Self::OtherNodes(number) => {
                msg!("the nodes or the cluster name of configuration generation {number} differ from the inventory")
            }
        }
    }
}

impl_error!(RollbackError);

impl RollbackError {
    /// Returns the exit code, as listed in `docs/reference/exit-codes.md`.
    pub fn exit_code(&self) -> u8 {
        if let Self::Observe(error) = self { error.exit_code() } else { exit::REFUSED }
    }

    /// Returns what to do next.
    pub fn hints(&self) -> Vec<Message> {
        vec![match self {
            Self::Observe(error) => return error.hints(),
            Self::NoGeneration | Self::NoEarlierGeneration(_) | Self::HostsDisagree(_) => msg!(
                "Run `quorate history` to list the configuration generations. You can also apply an earlier inventory from your version control system."
            ),
            Self::NotUndoable(command) if command.starts_with("restore") => {
                msg!("Run `quorate restore --undo` to undo the restore.")
            }
            Self::NotUndoable(_) => msg!(
                "Run `quorate upgrade --to RELEASE` to return to an earlier minor version of PostgreSQL, or `quorate rollback N` to return to configuration generation N."
            ),
            Self::NotKept { .. } => msg!("Run `quorate history` to list the configuration generations."),
            Self::OtherNodes(_) => {
                msg!(
                    "A rollback cannot add or remove nodes. Check that `-i FILE` selects the inventory of this cluster."
                )
            }
        }]
    }
}
