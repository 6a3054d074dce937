//! Reports the problems that [`review`] finds in the effect of `postgresql.hba`.

use crate::cluster::hba::{Fault, Problem, review};
use crate::cluster::{Cluster, HbaRule, NodeRole};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::rules::Context;
use crate::inventory::rules::components::{CLIENT_ALLOWLIST, PROXY_HIDES_CLIENTS, allowlist_setting};
use crate::inventory::tree::Span;
use crate::message::{Message, ToMessage, msg};

/// Reports an error or a warning for each rule that cannot do what it says. `spans` has the place of each rule.
pub(super) fn check(context: &mut Context<'_>, spans: &[Span]) {
    if !context.known(&["postgresql.hba", "nodes", "tls", CLIENT_ALLOWLIST, "firewall", "postgresql.direct_from"]) {
        return;
    }
    let cluster = context.cluster;
    let entry = entry_name(cluster);
    let describe = |(index, problem): (usize, Problem)| {
        let (rule, span) = (cluster.postgresql.hba.get(index)?, *spans.get(index)?);
        let mut diagnostic = unused(cluster, rule, span, &problem)
            .or_else(|| skips_direct_clients(span, &problem))
            .or_else(|| by_address(cluster, rule, span, &problem))?;
        if let Some(other) = problem.other.as_ref().and_then(|(_, index)| spans.get((*index)?)) {
            let label = match problem.fault {
                Fault::Shadowed => msg!("this rule matches first"),
                Fault::AcceptsAllClients => msg!("this rule does not reject clients of {entry}"),
                _ => msg!("this rule matches the clients instead"),
            };
            diagnostic = diagnostic.also(*other, label);
        }
        Some(if problem.is_error { diagnostic } else { diagnostic.warning() })
    };
    context.problems.extend(review(cluster).into_iter().filter_map(describe));
}

/// Returns what clients connect to, as messages name it.
fn entry_name(cluster: &Cluster) -> Message {
    if cluster.proxy_vip().is_some() { msg!("the VIP") } else { Message::verbatim(NodeRole::Proxy.component().title()) }
}

/// Describes a rule that matches no connection.
fn unused(cluster: &Cluster, rule: &HbaRule, span: Span, problem: &Problem) -> Option<Diagnostic> {
    let (why, help) = match (problem.fault, &problem.other) {
        (Fault::NeedsTls, _) => (
            msg!("A `hostssl` rule requires TLS, but the inventory has `tls: off`."),
            msg!("Set `tls: allow`, or remove the rule."),
        ),
        (Fault::LacksTls, _) => (
            msg!("A `hostnossl` rule matches connections without TLS, but the inventory has `tls: require`."),
            msg!("Set `tls: allow`, or remove the rule."),
        ),
        (Fault::Unreachable, _) if cluster.is_ipv6() => (
            msg!("PostgreSQL listens only on the node's IPv6 address and on its Unix-domain socket."),
            msg!(
                "Write an IPv6 network, `samenet` or `all` as the address. For programs that run on a node, use a `local` rule."
            ),
        ),
        (Fault::Unreachable, _) => (
            msg!("PostgreSQL listens only on the node's IPv4 address and on its Unix-domain socket."),
            if rule.rejects() {
                msg!("Remove the rule.")
            } else {
                msg!("Remove the rule. For programs that run on a node, use a `local` rule.")
            },
        ),
        (Fault::Shadowed, Some((other, None))) => (
            msg!("quorate's built-in pg_hba.conf rule `{other}` comes first and cannot be overridden."),
            msg!("Remove the rule, or use another role."),
        ),
        (Fault::Shadowed, _) => (
            msg!("PostgreSQL uses the first rule that matches a connection."),
            msg!("Move this rule up, or remove it."),
        ),
        _ => return None,
    };
    Some(Diagnostic::new(Code::HBA_UNUSED, span, msg!("this pg_hba.conf rule never matches")).why(why).help(help))
}

/// Describes a restriction that direct clients would bypass.
fn skips_direct_clients(span: Span, problem: &Problem) -> Option<Diagnostic> {
    (problem.fault == Fault::SkipsDirectClients).then(|| {
        Diagnostic::new(Code::DIRECT, span, msg!("this rule does not apply to the clients in `postgresql.direct_from`"))
            .why(msg!("These clients have their own addresses, so the default rule accepts them with a password."))
            .help(msg!(
                "Write `all` as the rule's address, or add a rule for each network in `postgresql.direct_from`."
            ))
    })
}

/// Describes a rule whose address has another meaning for clients of HAProxy.
fn by_address(cluster: &Cluster, rule: &HbaRule, span: Span, problem: &Problem) -> Option<Diagnostic> {
    let entry = entry_name(cluster);
    let network = problem.network.filter(|network| !network.is_all());
    let list = network.map_or_else(|| "[ADDRESS, ...]".to_owned(), |network| format!("[{network}]"));
    // Options are left out: they are long, and stay as they are.
    let for_nodes =
        HbaRule { address: Some("samenet".to_owned()), method: rule.method_name().to_owned(), ..rule.clone() };
    let for_nodes = format!("{for_nodes}{}", if rule.options().is_empty() { "" } else { " ..." });
    let setting = allowlist_setting(&list);
    let restrict = msg!("Write the rule as `{for_nodes}`, and restrict client addresses with `{setting}`.");
    let or_direct =
        msg!("If the rule's clients connect to a node directly, add `firewall: {{allow_from: {list}}}` instead.");
    let accept = Message::sentences([restrict.clone()].into_iter().chain(network.map(|_| or_direct.clone())));
    let (code, title, help) = match (problem.fault, &problem.other) {
        (Fault::RejectsEverything, _) => (
            Code::HBA_REJECT,
            msg!("this rule rejects all clients of {entry}"),
            msg!("Before this rule, add rules that accept clients, such as `host app app samenet scram-sha-256`."),
        ),
        (Fault::LockedOut, other) => {
            let place = matches!(other, Some((_, Some(_)))).then(|| {
                msg!("The pg_hba.conf rule that accepts the clients must come before the rule that rejects them.")
            });
            (
                Code::HBA_REJECT,
                msg!("the clients that this rule accepts are rejected when they connect through {entry}"),
                Message::sentences([if problem.is_error { restrict } else { accept }].into_iter().chain(place)),
            )
        }
        (Fault::RejectsAllClients, _) => (
            Code::HBA_REJECT,
            msg!("this rule rejects clients of {entry} from every address, because its network contains the nodes"),
            msg!(
                "To reject these clients from every address, write the rule as `{for_nodes}`. Otherwise, remove the rule and list the allowed clients in `haproxy.allow_from`."
            ),
        ),
        (Fault::NotRejected, _) => (
            Code::HBA_CLIENT_ADDRESS,
            msg!("the clients that this rule rejects can still log in through {entry}"),
            msg!(
                "Remove the rule and list the allowed clients in `haproxy.allow_from`. To reject this database and role for all clients, write the address `all`."
            ),
        ),
        (Fault::OtherMethod, Some((other, _))) => (
            Code::HBA_CLIENT_ADDRESS,
            msg!(
                "this rule does not match clients of {entry}, so another rule authenticates them with `{method}`",
                method = other.method
            ),
            accept,
        ),
        (Fault::DoesNotRestrict, _) => (
            Code::HBA_CLIENT_ADDRESS,
            msg!(
                "this rule does not match clients of {entry}, so they can also log in from addresses that it does not list"
            ),
            accept,
        ),
        (Fault::AcceptsAllClients, _) => (
            Code::HBA_CLIENT_ADDRESS,
            msg!("this rule accepts clients of {entry} from every address, because its network contains the nodes"),
            restrict,
        ),
        (Fault::DependsOnNode, _) if cluster.proxy_vip().is_none() => (
            Code::HBA_CLIENT_ADDRESS,
            msg!(
                "this rule matches only some proxies, so its effect on clients depends on which proxy they connect to"
            ),
            msg!("Write the rule as `{for_nodes}` to match all nodes."),
        ),
        (Fault::DependsOnNode, _) => (
            Code::HBA_CLIENT_ADDRESS,
            msg!("this rule matches only some nodes, so its effect on clients depends on which node holds the VIP"),
            msg!("Write the rule as `{for_nodes}` to match all nodes."),
        ),
        (Fault::NotAllowed, _) => (
            Code::HBA_CLIENT_ADDRESS,
            msg!(
                "this rule does not match clients of {entry}, and `haproxy.allow_from` does not include the rule's addresses"
            ),
            Message::sentences([
                msg!("Add the rule's addresses to `haproxy.allow_from` and write the rule as `{for_nodes}`."),
                or_direct,
            ]),
        ),
        _ => return None,
    };
    let shares_one_subnet = cluster.nodes.iter().all(|node| cluster.vip_of(node).is_some());
    let subnets = (!shares_one_subnet && problem.fault != Fault::NotRejected).then(|| {
        msg!("`samenet` matches only the subnets of the database node. If a proxy is in another subnet, write one rule for the address of each proxy instead.")
    });
    let help = Message::sentences([help].into_iter().chain(subnets));
    Some(Diagnostic::new(code, span, title).why(PROXY_HIDES_CLIENTS.to_message()).help(help))
}
