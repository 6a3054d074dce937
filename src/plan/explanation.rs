//! A plan in the terms of the inventory: the protection that it removes, its changes, and their effect on applications.

mod changes;
mod effects;
mod objects;

pub(super) use objects::object_of;

use super::edits::{Edits, InventoryValues};
use super::{Difference, Plan, PlanInputs, ProtectionLoss, protection};
use crate::cluster::Secrets;
use crate::message::Message;

/// The explanation of a plan. It is empty for an installation and for an operator's request, whose actions explain themselves.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The protection that the plan disables or weakens.
    pub losses: Vec<ProtectionLoss>,
    /// The effects that need a separate confirmation, and that only the former inventory shows.
    pub lockouts: Vec<Message>,
    /// The changes, one sentence each.
    pub changes: Vec<Message>,
    /// The effects that applications notice. There is at least one unless the explanation is empty.
    pub effects: Vec<Message>,
    /// Whether `changes` lists the changed entries of `haproxy.allow_from`.
    pub lists_allowed_clients: bool,
}

impl Explanation {
    /// Explains the plan for an inventory. `situation` has the final cluster, even if the plan is only one stage of the change.
    /// `read` converts the text of an inventory, which this module cannot parse.
    pub fn of(
        situation: PlanInputs<'_>,
        plan: &Plan,
        secrets: &Secrets,
        inventory: &str,
        read: fn(&str) -> Option<InventoryValues>,
    ) -> Self {
        if plan.bootstrap.is_some() {
            return Self::default();
        }
        let difference = Difference::of(plan, situation.hosts, secrets);
        let edits = Edits::of(situation, inventory, secrets, read);
        let objects = objects::describe(situation, plan, &difference, &edits);
        let lockouts = objects::lockouts(situation.cluster, &edits);
        Self {
            losses: protection::losses(situation, plan, &difference, &edits),
            changes: changes::describe(situation, plan, &difference, &edits, objects.changes),
            effects: effects::describe(situation, plan, &edits, [objects.effects, lockouts.clone()].concat()),
            lockouts,
            lists_allowed_clients: edits.get("haproxy.allow_from").is_some(),
        }
    }

    /// Returns whether the plan may be applied only with `--remove-protection`.
    pub const fn needs_option(&self) -> bool {
        !self.losses.is_empty()
    }
}

/// Removes repeated sentences, and keeps the order of the others.
fn distinct(mut sentences: Vec<Message>) -> Vec<Message> {
    let mut seen = std::collections::BTreeSet::new();
    sentences.retain(|sentence| seen.insert(sentence.clone()));
    sentences
}
