//! Zones, delayed replicas and cascading replicas.

use super::Context;
use crate::cluster::{Cluster, Node, NodeRole};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::schema::is_off_word;
use crate::inventory::value::{Take, Value, get, list, parameters, text};
use crate::message::{Message, msg};

pub(super) fn check(context: &mut Context<'_>) {
    if !context.refused.is_empty() {
        return;
    }
    let cluster = context.cluster;
    for written in list(Some(context.root), "nodes") {
        let node = cluster.database_nodes().find(|node| Some(node.name.as_str()) == text(Some(written), "name"));
        for (value, title, help) in node.map_or_default(|node| conflicts(context, node, written)) {
            context.report(Diagnostic::new(Code::REPLICA, value.span, title).help(help));
        }
        if let Some(delay) = get(Some(written), "delay") {
            context.problems.extend(misread_delay(written, delay).into_iter().map(Diagnostic::warning));
        }
    }
    for title in zone_risks(cluster) {
        let help = msg!("Spread the nodes over three zones, so that no zone has a majority of the etcd voters.");
        let problem = context.about(Code::ZONES, &["nodes"], title).help(help);
        context.report(problem.warning());
    }
}

/// Reports a delay that PostgreSQL would read differently, and the parameters and tags of its node that it overrides.
fn misread_delay(node: &Value, delay: &Value) -> Vec<Diagnostic> {
    let is_overridden = |parameter: &&Parameter| match parameter.name.as_str() {
        "hot_standby_feedback" => !is_off_word(&parameter.value.to_string()),
        name => name == "recovery_min_apply_delay",
    };
    let overridden = parameters(Some(node)).iter().filter(is_overridden).map(|parameter| {
        let title = msg!("`delay` overrides `{name}`", name = parameter.name.as_str());
        Diagnostic::new(Code::MISREAD, parameter.span, title).help(msg!("Remove the parameter."))
    });
    let bare = delay.text().filter(|text| text.bytes().all(|byte| byte.is_ascii_digit())).map(|number| {
        Diagnostic::new(Code::MISREAD, delay.span, msg!("`delay` is read as {number} seconds"))
            .why(msg!("PostgreSQL reads `recovery_min_apply_delay` without a unit as milliseconds."))
            .help(msg!("Add a unit, such as `s`, `min` or `h`."))
    });
    let tags = ["nofailover", "nosync", "noloadbalance"].into_iter().filter_map(|name| {
        let tag = get(get(Some(node), "tags"), name).filter(|tag| bool::take(Some(tag)) == Some(false))?;
        Some(Diagnostic::new(Code::MISREAD, tag.span, msg!("`delay` overrides `{name}`")).help(msg!("Delete the key.")))
    });
    overridden.chain(tags).chain(bare).collect()
}

/// Returns each value of a database node that contradicts another one, with a title and a help.
fn conflicts<'a>(context: &Context<'_>, node: &Node, written: &'a Value) -> Vec<(&'a Value, Message, Message)> {
    let cluster = context.cluster;
    let (delay, tags) = (get(Some(written), "delay"), get(Some(written), "tags"));
    let (source, mut found) = (get(tags, "replicatefrom"), Vec::new());
    let remove = || msg!("Remove one of the two keys.");
    if let Some(priority) = get(tags, "sync_priority").filter(|_| node.tags.nosync) {
        found.push((
            priority,
            msg!("`sync_priority` cannot be combined with `nosync`, `delay` or `replicatefrom`"),
            remove(),
        ));
    }
    if let Some(priority) = get(tags, "failover_priority").filter(|_| delay.is_some()) {
        found.push((priority, msg!("`failover_priority` cannot be combined with `delay`"), remove()));
    }
    if let Some(tag) = get(tags, "clonefrom").filter(|_| delay.is_some() && node.tags.clonefrom) {
        found.push((tag, msg!("`clonefrom` cannot be combined with `delay`"), remove()));
    }
    if let Some(value) = delay.or(source).filter(|_| cluster.can_be_standby()) {
        found.push((
            value,
            msg!("a cluster with `site` or `migrate` cannot have delayed or cascading replicas"),
            remove(),
        ));
    }
    let Some(source) = source else { return found };
    let source_of =
        |node: &&Node| cluster.database_nodes().find(|other| Some(&other.name) == node.tags.replicatefrom.as_ref());
    let mut chain = std::iter::successors(source_of(&node), source_of).take(cluster.nodes.len());
    let title = match source_of(&node) {
        None => Some(msg!("`replicatefrom` names no database node")),
        Some(other) if other.delay.is_some() => Some(msg!("`replicatefrom` names a delayed replica")),
        Some(_) => chain.any(|other| other.name == node.name).then(|| msg!("`replicatefrom` leads back to this node")),
    };
    let help = || msg!("Name a database node that gets its WAL from the leader.");
    found.extend(
        title.map(|title| (source, title, context.with_nearest_node(source.text().unwrap_or_default(), help()))),
    );
    found
}

/// Describes what the loss of one zone would cost, whichever node is the leader.
fn zone_risks(cluster: &Cluster) -> Vec<Message> {
    let zones = cluster.zones();
    let without: Vec<&str> =
        cluster.nodes.iter().filter(|node| node.zone.is_none()).map(|node| node.name.as_str()).collect();
    let mut risks = Vec::new();
    if !zones.is_empty() && !without.is_empty() {
        risks.push(msg!("these nodes have no zone: {nodes}", nodes = without.join(", ")));
    }
    let entry = cluster.entry_role();
    for zone in zones.into_keys() {
        let others = |role| cluster.with_role(role).filter(move |node| node.zone.as_ref() != Some(zone));
        if others(NodeRole::Voter).count() < cluster.quorum() {
            risks.push(msg!("the loss of the zone {zone} would cost etcd's quorum"));
        }
        if others(entry).next().is_none() {
            risks.push(msg!("the loss of the zone {zone} would cost all proxies"));
        }
        if others(NodeRole::Database).all(|node| !cluster.can_promote(node)) {
            risks.push(msg!("the loss of the zone {zone} would cost all nodes that can be the leader"));
        }
    }
    risks
}
