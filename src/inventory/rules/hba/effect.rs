//! Reports the problems that [`review`] finds in the effect of `postgresql.hba`.

use crate::cluster::HbaRule;
use crate::cluster::hba::{Fault, Name, Network, Problem, review};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::rules::Context;
use crate::inventory::rules::components::{CLIENT_ALLOWLIST, PROXY_HIDES_CLIENTS, allowlist_setting};
use crate::inventory::tree::Span;

/// Reports an error or a warning for each rule that cannot do what it says. `spans` has the place of each rule.
pub(super) fn check(context: &mut Context<'_>, spans: &[Span]) {
    if !context.known(&["postgresql.hba", "nodes", "tls", CLIENT_ALLOWLIST, "firewall"]) {
        return;
    }
    let cluster = context.cluster;
    let describe = |(index, problem): (usize, Problem)| {
        let (rule, span) = (cluster.postgresql.hba.get(index)?, *spans.get(index)?);
        let mut diagnostic = unused(rule, span, &problem).or_else(|| by_address(rule, span, &problem))?;
        if let Some(other) = problem.other.as_ref().and_then(|(_, index)| spans.get((*index)?)) {
            let label = match problem.fault {
                Fault::Shadowed => "this rule matches first",
                Fault::AcceptsAllClients => "this rule does not stop them",
                _ => "this rule matches them instead",
            };
            diagnostic = diagnostic.also(*other, label);
        }
        Some(if problem.is_error { diagnostic } else { diagnostic.warning() })
    };
    context.problems.extend(review(cluster).into_iter().filter_map(describe));
}

/// Describes a rule that matches no connection.
fn unused(rule: &HbaRule, span: Span, problem: &Problem) -> Option<Diagnostic> {
    let (why, help) = match (problem.fault, &problem.other) {
        (Fault::NeedsTls, _) => (
            "a `hostssl` rule requires TLS, and the inventory has `tls: off`".to_owned(),
            "set `tls: allow`, or delete the rule",
        ),
        (Fault::Unreachable, _) => (
            "PostgreSQL listens only on the node's IPv4 address and on its socket".to_owned(),
            if rule.rejects() {
                "delete the rule"
            } else {
                "delete the rule; programs on a node can use a `local` rule"
            },
        ),
        (Fault::Shadowed, Some((other, None))) => (
            format!("quorate's own rule `{other}` comes first and cannot be overridden"),
            "delete the rule, or use another role",
        ),
        (Fault::Shadowed, _) => {
            ("PostgreSQL uses the first rule that matches a connection".to_owned(), "move this rule up, or delete it")
        }
        _ => return None,
    };
    Some(Diagnostic::new(Code::HBA_UNUSED, span, "this pg_hba.conf rule never matches").why(why).help(help))
}

/// Describes a rule whose address has another meaning for clients of HAProxy.
fn by_address(rule: &HbaRule, span: Span, problem: &Problem) -> Option<Diagnostic> {
    let network = problem.network.filter(|network| *network != Network::ALL);
    let list = network.map_or_else(|| "[ADDRESS, ...]".to_owned(), |network| format!("[{network}]"));
    // Options are left out: they are long, and stay as they are.
    let for_nodes =
        HbaRule { address: Some("samenet".to_owned()), method: rule.method_name().to_owned(), ..rule.clone() };
    let for_nodes = format!("{for_nodes}{}", if rule.options().is_empty() { "" } else { " ..." });
    // The inventory's rules come before the one that keeps the superuser off the network.
    let guard = if rule.roles().contains(&Name::All) { " after `host all postgres all reject`" } else { "" };
    let restrict =
        format!("write `{for_nodes}`{guard}, and restrict client addresses with `{}`", allowlist_setting(&list));
    let or_direct =
        format!("if these clients connect to a node directly, add `firewall: {{allow_from: {list}}}` instead");
    let accept = if network.is_some() { format!("{restrict}; {or_direct}") } else { restrict.clone() };
    let exclude = format!("delete the rule, and list the clients that may connect in `{CLIENT_ALLOWLIST}`");
    let (code, title, help) = match (problem.fault, &problem.other) {
        (Fault::RejectsEverything, _) => (
            Code::HBA_REJECT,
            "this rule rejects all clients of the VIP".to_owned(),
            "add rules that accept clients before it, such as `host app app samenet scram-sha-256`".to_owned(),
        ),
        (Fault::LockedOut, other) => {
            let place = if matches!(other, Some((_, Some(_)))) { "before the rule that rejects them, " } else { "" };
            let title = "the clients that this rule accepts are rejected when they connect through the VIP";
            (
                Code::HBA_REJECT,
                title.to_owned(),
                format!("{place}{}", if problem.is_error { &restrict } else { &accept }),
            )
        }
        (Fault::RejectsAllClients, _) => (
            Code::HBA_REJECT,
            "this rule rejects clients of the VIP from every address, because its network contains the nodes"
                .to_owned(),
            format!("write `{for_nodes}` if that is intended; otherwise {exclude}"),
        ),
        (Fault::NotRejected, _) => (
            Code::HBA_CLIENT_ADDRESS,
            "the clients that this rule rejects can still log in through the VIP".to_owned(),
            format!("{exclude}; to reject this database and role for all clients, write the address `all`"),
        ),
        (Fault::OtherMethod, Some((other, _))) => (
            Code::HBA_CLIENT_ADDRESS,
            format!("this rule does not match clients of the VIP: they authenticate with `{}`", other.method),
            accept,
        ),
        (Fault::DoesNotRestrict, _) => (
            Code::HBA_CLIENT_ADDRESS,
            "this rule does not match clients of the VIP: they can log in from other addresses too".to_owned(),
            accept,
        ),
        (Fault::AcceptsAllClients, _) => (
            Code::HBA_CLIENT_ADDRESS,
            "this rule accepts clients of the VIP from every address, because its network contains the nodes"
                .to_owned(),
            restrict,
        ),
        (Fault::DependsOnNode, _) => (
            Code::HBA_CLIENT_ADDRESS,
            "this rule matches only some nodes, so its effect on clients depends on which node holds the VIP"
                .to_owned(),
            format!("write `{for_nodes}` to match all nodes"),
        ),
        (Fault::NotAllowed, _) => (
            Code::HBA_CLIENT_ADDRESS,
            format!("this rule does not match clients of the VIP, and `{CLIENT_ALLOWLIST}` refuses its addresses"),
            format!("add them to `{CLIENT_ALLOWLIST}` and write `{for_nodes}`; {or_direct}"),
        ),
        _ => return None,
    };
    Some(Diagnostic::new(code, span, title).why(PROXY_HIDES_CLIENTS).help(help))
}
