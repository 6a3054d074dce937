//! The tag `failover_priority`.

use crate::cluster::Daemon;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::message::msg;

/// Returns the node's tag. Fails if the node's Patroni would ignore it.
pub(super) fn of(node: &NodeInputs) -> Result<Option<u32>, RenderError> {
    let (priority, version) = (node.node.tags.failover_priority, node.version(Daemon::Patroni));
    if priority.is_some() && !version.at_least(3, 2) {
        return Err(RenderError::TooOld {
            node: node.node.name.clone(),
            reason: msg!(
                "the tag `failover_priority` requires Patroni 3.2 or later, but the selected version is {version}; change `patroni.version` or `patroni.install`, or remove the tag"
            ),
        });
    }
    Ok(priority)
}
