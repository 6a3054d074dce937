//! The option `--skip-unreachable`.

use std::collections::BTreeSet;

use quorate::cluster::{Cluster, NodeName};
use quorate::host::{Fleet, Unreachable, connect_skipping};
use quorate::message::msg;

use super::context::Context;
use super::failure::Failure;

/// The nodes that a command may skip.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct Skip {
    /// Skip this node if it is unreachable (can be repeated); a later `apply` updates the skipped node
    #[arg(long, value_name = "NODE")]
    skip_unreachable: Vec<String>,
}

impl Skip {
    /// Returns whether the option names this node.
    pub(crate) fn leaves_out(&self, node: &str) -> bool {
        self.skip_unreachable.iter().any(|name| name.eq_ignore_ascii_case(node))
    }

    /// Returns whether the option names no node.
    pub(crate) const fn is_empty(&self) -> bool {
        self.skip_unreachable.is_empty()
    }

    /// Prints that the plan is empty. `has_next_stage` means that a further stage needs the skipped hosts.
    pub(crate) fn nothing_to_do(&self, context: &Context, has_next_stage: bool) {
        context.remark(if has_next_stage {
            msg!("nothing to do now: the next stage of this change requires all hosts")
        } else if self.is_empty() {
            msg!("nothing to do: every host matches the inventory")
        } else {
            msg!("nothing to do: every reachable host matches the inventory")
        });
    }

    /// Returns the nodes that the option names.
    pub(crate) fn nodes(&self, cluster: &Cluster) -> Result<BTreeSet<NodeName>, Failure> {
        self.skip_unreachable.iter().map(|name| Context::node_of(cluster, name)).collect()
    }

    /// Connects to all nodes. Fails if a node is unreachable that the option does not name.
    pub(crate) async fn fleet(&self, cluster: &Cluster) -> Result<Fleet, Failure> {
        connect_skipping(cluster, &self.nodes(cluster)?).await.map_err(|Unreachable { errors, to_skip }| {
            let mut failure = Failure::from(errors);
            if !to_skip.is_empty() {
                let options =
                    to_skip.iter().map(|name| format!("--skip-unreachable {name}")).collect::<Vec<_>>().join(" ");
                failure.hints.push(msg!(
                    "Add `{options}` to continue with the reachable hosts only, if the operation allows it."
                ));
            }
            failure
        })
    }
}
