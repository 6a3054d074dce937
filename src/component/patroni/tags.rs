//! The tags that only newer versions of Patroni, and of the template, know.

use crate::cluster::{Daemon, Standing};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::templates::TemplateError;
use crate::message::msg;

/// Fails if the node's Patroni would ignore one of its tags, or if `text`, its `patroni.yml`, lacks one.
pub(super) fn check(node: &NodeInputs, text: &str) -> Result<(), RenderError> {
    let standing = &node.facts.standing;
    let (tags, version) = (standing.applied_to(&node.node.tags), node.version(Daemon::Patroni));
    // Before 4.0, Patroni does not advance the leader's slot of a cascading replica.
    let uses = [
        (tags.failover_priority.is_some(), "nodes[].tags.failover_priority", "failover_priority", (3, 2)),
        (tags.sync_priority.is_some(), "nodes[].tags.sync_priority", "sync_priority", (4, 1)),
        (tags.replicatefrom.is_some(), "nodes[].tags.replicatefrom", "replicatefrom", (4, 0)),
        (node.node.delay.is_some(), "nodes[].delay", "delay", (3, 3)),
        (standing.duty_tag().is_some(), "quorate os", Standing::DUTY_TAG, (0, 0)),
        (standing.indexed_with.is_some(), "quorate os", Standing::LIBRARIES_TAG, (0, 0)),
    ];
    for (_, key, variable, (major, minor)) in uses.into_iter().filter(|(is_used, ..)| *is_used) {
        if !version.at_least(major, minor) {
            let oldest = format!("{major}.{minor}");
            let reason = msg!(
                "the tag `{variable}` requires Patroni {oldest} or later, but the selected version is {version}; change `patroni.version` or `patroni.install`, or remove the tag"
            );
            return Err(RenderError::TooOld { node: node.node.name.clone(), reason });
        }
        if !text.contains(&format!(" {variable}:")) {
            return Err(TemplateError::Ignores { name: "patroni/patroni.yml", key, variable }.into());
        }
    }
    Ok(())
}
