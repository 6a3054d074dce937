//! PostgreSQL's minor releases: they come with the packages, and no inventory names one. Pure.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, ActionKind, Impact, Operation, Origin, extensions};
use crate::cluster::{Cluster, NodeName};
use crate::health::{ClusterState, Finding};
use crate::message::{Message, msg};

/// What an operator asks of PostgreSQL's packages.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Upgrade {
    /// The release that nodes shall have, as `17.5` or in full; none is the newest.
    pub release: Option<String>,
    /// These nodes, and what each is offered; all if none is named.
    pub offers: BTreeMap<NodeName, Offer>,
}

/// Which release of PostgreSQL's packages a node has, and which one it could have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Offer {
    /// The installed one.
    pub installed: String,
    /// The one that is asked for, in full; empty where it is not to be had.
    pub offered: String,
    /// Whether somebody keeps the package from changing.
    pub held: bool,
    /// All that are to be had, where a certain one is asked for.
    pub all: Vec<String>,
    /// Whether the installed release could not be installed again: it is neither in a repository nor kept on the host.
    pub irreversible: bool,
    /// The offers for the packages of the extensions, by package. They are queried only if the newest release is asked for.
    pub extensions: BTreeMap<String, Self>,
}

impl Offer {
    /// Reads what `PackageManager::offer_script` prints.
    pub fn parse(answer: &str) -> Option<Self> {
        let mut fields = answer.trim_end_matches('\n').split('\t');
        let (installed, offered) = (fields.next()?.to_owned(), fields.next()?.to_owned());
        let held = fields.next()? == "held";
        let all: Vec<String> = fields.next().unwrap_or_default().split(' ').map(str::to_owned).collect();
        let known = !installed.is_empty() && (!offered.is_empty() || all != [""]);
        known.then_some(Self { installed, offered, held, all, ..Self::default() })
    }

    /// Returns the packages of extensions that have a newer version and are not on hold.
    pub(super) fn newer_extensions(&self) -> impl Iterator<Item = (&String, &Self)> {
        self.extensions.iter().filter(|(_, offer)| offer.is_another() && !offer.held)
    }

    fn is_another(&self) -> bool {
        !self.offered.is_empty() && self.offered != self.installed
    }
}

/// Returns what brings that release to those nodes: other packages right before each restart. A server whose program was replaced before
/// restarts too.
pub(super) fn actions(cluster: &Cluster, state: &ClusterState, Upgrade { release, offers }: &Upgrade) -> Vec<Action> {
    let another = |name: &NodeName| offers.get(name).filter(|offer| offer.is_another());
    let replaced = |name: &NodeName| state.databases.get(name).is_some_and(|database| database.replaced);
    let of_extensions = |name: &NodeName| extensions::upgrade(name, offers.get(name)?);
    let is_due = |name: &&NodeName| another(name).is_some() || replaced(name) || of_extensions(name).is_some();
    let due: BTreeSet<NodeName> = offers.keys().filter(is_due).cloned().collect();
    let update = release.is_none().then(|| extensions::update(cluster, state, offers)).flatten();
    // For a restart nobody named means all.
    if due.is_empty() {
        return update.into_iter().collect();
    }
    let mut actions = Vec::new();
    for restart in Operation::Restart(due).actions(cluster, state) {
        if let Some((name, offer)) = restart.node().and_then(|name| Some((name, another(name)?))) {
            let change = Message::verbatim(format!("{} → {}", offer.installed, offer.offered));
            let reason = if offer.irreversible {
                msg!(
                    "{change}; this cannot be undone, because {installed} is neither in the package repositories nor cached on the host",
                    installed = offer.installed
                )
            } else {
                change
            };
            let release = release.as_ref().map(|_| offer.offered.clone());
            let packages =
                Action::new(ActionKind::Upgrade { node: name.clone(), release }, Origin::Operator, Impact::None)
                    .because(reason)
                    .harmless_effect(msg!("clients are not affected: the server keeps running until its restart"));
            actions.push(packages);
        }
        actions.extend(restart.node().and_then(of_extensions));
        actions.push(restart);
    }
    actions.extend(update);
    actions
}

/// Returns the nodes that can't have it: nobody offers it, or somebody keeps their packages from changing.
pub(super) fn refusals(Upgrade { release, offers }: &Upgrade) -> Vec<Finding> {
    let refusal = |(name, offer): (&NodeName, &Offer)| {
        if offer.offered.is_empty() {
            let wanted = release.as_deref().unwrap_or_default();
            let text = msg!("PostgreSQL {wanted} is neither in the package repositories nor cached on this host");
            let remedy = msg!("Choose one of the available versions: {versions}.", versions = offer.all.join(", "));
            return Some(Finding::down("change.release", name, text).remedy(remedy));
        }
        let text = msg!(
            "the PostgreSQL package is on hold at {installed}, so {offered} cannot be installed",
            installed = offer.installed,
            offered = offer.offered
        );
        let remedy = msg!(
            "Run `apt-mark showhold` on that node to list the held packages. If the hold is no longer needed, release it with `apt-mark unhold`."
        );
        (offer.held && offer.is_another()).then(|| Finding::down("change.held", name, text).remedy(remedy))
    };
    offers.iter().filter_map(refusal).collect()
}
