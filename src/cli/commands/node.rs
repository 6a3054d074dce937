//! `quorate node`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::backup;
use quorate::cluster::{Cluster, InvalidName, NodeName, NodeRole};
use quorate::health::{KeptData, SetAsideKind};
use quorate::message::{Message, msg, phrase};
use quorate::plan::Operation;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::{self, Request};
use crate::cli::options::InvalidValue;
use crate::cli::skip::Skip;

/// Verbs of `node`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Node {
    /// Remove nodes from a running cluster, permanently or to replace them
    Remove(Remove),
}

/// Options of `node remove`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Remove {
    /// The nodes to remove
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<String>,
    /// Remove only this role, `etcd` or `postgresql`, from one node; the node keeps its other roles
    #[arg(long, value_name = "ROLE", value_parser = role)]
    role: Option<NodeRole>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The services on these nodes are stopped permanently, and the nodes lose their cluster membership. Their data is not deleted. To add a node, list it in the inventory and run `quorate apply`."
        )],
        &[
            ("quorate node remove db04 db05", phrase!("Reduce the cluster from five nodes to three")),
            ("quorate node remove db02 --skip-unreachable db02", phrase!("Remove a node whose host is lost")),
            ("quorate node remove db03 --role postgresql", phrase!("Stop running PostgreSQL on db03")),
        ],
    )
}

/// Parses `--role`. The roles without data need no command, because `apply` removes them.
fn role(text: &str) -> Result<NodeRole, InvalidValue> {
    NodeRole::of_word(text).filter(|role| role.holds_data()).ok_or_else(|| {
        InvalidValue(msg!(
            "expected `etcd` or `postgresql`; to remove `haproxy` or `keepalived`, edit the inventory and run `quorate apply`"
        ))
    })
}

/// Removes one role from a node. The planner refuses a role that the inventory does not give the node.
fn remove_role(context: &Context, cluster: &Cluster, verb: &Remove, role: NodeRole) -> Result<ExitCode, Failure> {
    let [name] = verb.nodes.as_slice() else {
        return Err(Failure::usage(
            msg!("`--role` accepts only one node"),
            msg!("Run the command once for each node."),
        ));
    };
    let node = Context::node_of(cluster, name)?;
    let words = format!("node remove {node} --role {role}");
    let (operation, ignored, skip) = (Operation::RemoveRole(node.clone(), role), BTreeSet::new(), &verb.skip);
    let request = Request { words: &words, operation, yes: verb.yes, ignored, skip };
    let code = remove(context, cluster, &request, &BTreeSet::from([node.clone()]), Some(role))?;
    let keeps_a_role = cluster.node(&node).is_some_and(|node| node.roles.iter().any(|other| *other != role));
    context.hint(if keeps_a_role {
        msg!("In the inventory, set the `roles` of {node} to a list without `{role}`, then run `quorate apply`.")
    } else {
        edit_inventory(node.as_str())
    });
    Ok(code)
}

/// Removes the nodes, or `only` one role, and names the data that stays on their hosts.
fn remove(
    context: &Context,
    cluster: &Cluster,
    request: &Request<'_>,
    nodes: &BTreeSet<NodeName>,
    only: Option<NodeRole>,
) -> Result<ExitCode, Failure> {
    let (mut kept, mut unknown) = (Vec::new(), Vec::new());
    for name in nodes {
        let listed = context.step(backup::FINDING, async { Ok::<_, Failure>(kept_data(cluster, name, only).await) })?;
        match listed {
            Some(data) => kept.extend(data),
            None => unknown.push(name),
        }
    }
    let ends_undo = |data: &&KeptData| {
        let loses_database = cluster.has_role(&data.node, NodeRole::Database) && only != Some(NodeRole::Voter);
        loses_database && data.kind == SetAsideKind::BeforeRestore
    };
    for data in kept.iter().filter(ends_undo) {
        context.warning(msg!(
            "{node} has the data from before a restore; `quorate restore --undo` can use it only while {node} runs PostgreSQL",
            node = data.node
        ));
    }
    let fields = vec![("set_aside", json!(kept)), ("set_aside_unknown", json!(unknown))];
    let code = operate::run_with_fields(context, request, fields)?;
    for data in &kept {
        context.remark(data.text());
    }
    for node in unknown {
        context.remark(msg!("no data was deleted on {node}, and quorate could not list the data that stays there"));
    }
    Ok(code)
}

/// Returns the data that will stay on a host; `None` if that is unknown. A lost host must not prevent its removal.
async fn kept_data(cluster: &Cluster, name: &NodeName, only: Option<NodeRole>) -> Option<Vec<KeptData>> {
    let node = cluster.node(name)?;
    Some(backup::set_aside_on(cluster, node).await.ok()?.after_removal(node, only))
}

/// Returns the hint for nodes that have been removed from the cluster, but are still in the inventory.
fn edit_inventory(names: &str) -> Message {
    msg!("Delete or replace {names} in the inventory, then run `quorate apply` to update the other nodes.")
}

/// Changes which nodes belong to the cluster.
pub(crate) fn run(context: &Context, verb: &Node) -> Result<ExitCode, Failure> {
    let Node::Remove(verb) = verb;
    let cluster = context.cluster_to_ask()?;
    if let Some(role) = verb.role {
        return remove_role(context, &cluster, verb, role);
    }
    let name = |name: &String| {
        let wrong = |error: InvalidName| {
            Failure::usage(msg!("invalid node name `{name}`: {error}"), msg!("Specify a node name such as `db02`."))
        };
        Context::node_of(&cluster, name).or_else(|_| NodeName::new(name).map_err(wrong))
    };
    let nodes: BTreeSet<NodeName> = verb.nodes.iter().map(name).collect::<Result<_, _>>()?;
    let names = nodes.iter().map(NodeName::as_str).collect::<Vec<_>>().join(" ");
    let words = format!("node remove {names}");
    let listed = nodes.iter().any(|name| cluster.node(name).is_some());
    let (operation, ignored, skip) = (Operation::Remove(nodes.clone()), BTreeSet::new(), &verb.skip);
    let request = Request { words: &words, operation, yes: verb.yes, ignored, skip };
    let code = remove(context, &cluster, &request, &nodes, None)?;
    if listed {
        context.hint(edit_inventory(&names));
    } else {
        context.next("apply");
    }
    context.hint(msg!("The cluster still accepts the certificates stored on {names}. If others may gain access to those disks, run `quorate secrets rotate certificates` and then `quorate apply` to replace all certificates."));
    Ok(code)
}
