//! The options that limit and approve a plan, and the confirmation prompts of `apply` and `rollback`.

use std::collections::BTreeSet;

use clap::builder::PossibleValuesParser;
use quorate::apply::ApplyError;
use quorate::cluster::{Cluster, NodeName};
use quorate::component::Sensitive;
use quorate::message::{Message, ToMessage, msg};
use quorate::observe::Observation;
use quorate::plan::{self, Explanation, Impact, Plan, Summary};

use super::context::Context;
use super::skip::Skip;

/// The limits of a run.
#[derive(Debug, clap::Args)]
pub(crate) struct Limits {
    /// Refuse a plan whose impact on clients is higher than this; `apply` and `rollback` run any other plan without confirmation, unless it has a risk that needs a separate confirmation
    #[arg(long, value_name = "CLASS", value_parser = PossibleValuesParser::new(Impact::WORDS))]
    max_impact: Option<String>,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(IGNORABLE))]
    ignore: Vec<String>,
    #[command(flatten)]
    pub(crate) skip: Skip,
}

/// The limits of a run, and the options that approve it.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent option")]
pub(crate) struct Approval {
    #[command(flatten)]
    pub(crate) limits: Limits,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Allow all internal passwords of the cluster to change at once; without this option, such a change is refused because it suggests a wrong secrets file
    #[arg(long)]
    rotate_secrets: bool,
    /// Allow a plan that disables or weakens backups, TLS, the firewall, etcd authentication, durability or the standby site
    #[arg(long)]
    remove_protection: bool,
    /// After a successful run, delete old passwords and keys from the copies of earlier configurations that the hosts keep
    #[arg(long, conflicts_with = "skip_unreachable")]
    pub(crate) forget_old: bool,
}

/// The advisory checks, and one that only the operator can decide. Other checks that protect data, addresses or the quorum cannot be ignored.
pub(crate) const IGNORABLE: [&str; 20] = [
    "memory.shared_buffers",
    "disk.space",
    "clock.offset",
    "data.others",
    "host.fapolicyd",
    "package.available",
    "change.transaction",
    "change.lag",
    "change.slot_sync",
    "change.collation",
    "change.roles",
    "change.extensions",
    "change.archive",
    "change.backup",
    "change.startup",
    "change.dropped_proxy",
    "change.standby",
    "inventory.outdated",
    quorate::plan::migration::LIBC,
    quorate::apply::connections::ID,
];

impl Limits {
    pub(crate) fn ignored(&self) -> BTreeSet<String> {
        self.ignore.iter().cloned().collect()
    }

    fn ceiling(&self) -> Option<Impact> {
        self.max_impact.as_deref().and_then(Impact::of_word)
    }

    /// Returns the refusal if the plan has actions above `--max-impact`.
    pub(crate) fn above(&self, plan: &Plan) -> Option<Message> {
        let ceiling = self.ceiling()?;
        let above = plan.actions.iter().filter(|action| action.impact > ceiling);
        let ids: Vec<&str> = above.map(|action| action.id.as_str()).collect();
        let (ceiling, actions) = (ceiling.to_string(), ids.join(", "));
        (!ids.is_empty()).then(|| msg!("these actions exceed `--max-impact {ceiling}`: {actions}"))
    }
}

impl Approval {
    /// Returns the approval of a plan that the user has confirmed in another command.
    pub(crate) fn confirmed(skip: Skip, remove_protection: bool) -> Self {
        let limits = Limits { max_impact: None, ignore: Vec::new(), skip };
        Self { limits, yes: true, rotate_secrets: false, remove_protection, forget_old: false }
    }

    pub(crate) fn ignored(&self) -> BTreeSet<String> {
        self.limits.ignored()
    }

    /// Approves or refuses a plan. At a terminal, every change needs a confirmation. Without one, an impact above `reload` needs an
    /// option, and a risk needs `--yes`. A saved plan is already approved, except for the removal of protection.
    #[expect(clippy::result_large_err, reason = "an approval returns the error type of a run")]
    pub(crate) async fn ask(
        &self,
        context: &Context,
        cluster: &Cluster,
        observation: &Observation,
        explanation: &Explanation,
        saved: bool,
    ) -> Result<(), ApplyError> {
        let plan = &observation.plan;
        if explanation.needs_option() && !self.remove_protection {
            let kinds: BTreeSet<_> = explanation.losses.iter().map(|loss| loss.kind).collect();
            return Err(ApplyError::RemovesProtection(Message::list(kinds.into_iter().map(Message::verbatim))));
        }
        if let Some(above) = self.limits.above(plan) {
            return Err(ApplyError::NotApproved(above));
        }
        let sensitive = plan::sensitive(plan, &observation.hosts);
        if Sensitive::is_every_password(&sensitive) && !self.rotate_secrets {
            return Err(ApplyError::OtherSecrets);
        }
        if self.yes || saved || plan.is_empty() {
            return Ok(());
        }
        // The losses include every reduction of durability.
        let is_allowed = |risk: &Sensitive| {
            matches!(risk, Sensitive::Durability(_)) || (self.rotate_secrets && matches!(risk, Sensitive::Password(_)))
        };
        let risks = sensitive.iter().filter(|risk| !is_allowed(risk)).map(ToMessage::to_message);
        // An outdated inventory can give a removed role its login back.
        let outdated = context.outdated().map(|outdated| context.headline(outdated));
        let risks: Vec<Message> = risks.chain(explanation.lockouts.clone()).chain(outdated).collect();
        if self.limits.ceiling().is_some() && risks.is_empty() {
            return Ok(());
        }
        let summary = Summary::of(&plan.actions);
        if !context.can_ask() {
            return match plan.recovery_hint(cluster) {
                Some(hint) => {
                    let losses = plan.risks().filter(|risk| risk.hides_loss()).map(ToMessage::to_message);
                    Err(ApplyError::HidesLoss { losses: Message::clauses(losses), hint })
                }
                None if !risks.is_empty() => Err(ApplyError::NotApproved(msg!(
                    "this plan requires confirmation or `--yes`: {risks}",
                    risks = Message::clauses(risks)
                ))),
                None if summary.impact > Impact::Reload => Err(ApplyError::NotApproved(msg!(
                    "a plan with impact `{impact}` requires confirmation, but no terminal is available",
                    impact = summary.impact.to_string()
                ))),
                None => Ok(()),
            };
        }
        let risks = explanation.losses.iter().map(|loss| loss.text.clone()).chain(risks);
        for question in [question(plan, summary)].into_iter().chain(risks.map(|change| msg!("{change}. Are you sure?")))
        {
            if context.confirm(&question).await != Some(true) {
                return Err(ApplyError::Declined);
            }
        }
        Ok(())
    }
}

fn question(plan: &Plan, summary: Summary) -> Message {
    if plan.bootstrap.is_some() {
        let nodes: Vec<&str> = plan.nodes.keys().map(NodeName::as_str).collect();
        msg!("Install the cluster on {nodes}?", nodes = nodes.join(", "))
    } else if summary.impact == Impact::None {
        msg!("No connection will be closed. Continue?")
    } else {
        // The line above says what clients will notice.
        msg!("Continue?")
    }
}

#[cfg(test)]
mod tests {
    use quorate::message::Language;
    use quorate::report::explained;

    #[test]
    fn every_check_that_can_be_ignored_is_explained() {
        for id in super::IGNORABLE {
            assert!(explained(id, Language::English).is_some(), "{id}");
        }
    }
}
