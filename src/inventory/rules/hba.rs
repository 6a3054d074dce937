//! Lines of `pg_hba.conf`: who may come in, and how they prove who they are.

use std::net::Ipv4Addr;

use super::Context;
use crate::cluster::{HbaRule, netmask};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Take, get, list};

/// Methods that may stand in a line.
const METHODS: [&str; 8] = ["scram-sha-256", "cert", "peer", "reject", "gss", "ldap", "radius", "pam"];

pub(super) fn check(context: &mut Context<'_>) {
    let mut lines = Vec::new();
    let mut lets_in = false;
    for value in list(get(Some(context.root), "postgresql"), "hba") {
        let words: Vec<&str> = value.text().unwrap_or_default().split_ascii_whitespace().collect();
        lines.push((words.join(" "), value.span));
        let rule: Option<Result<HbaRule, String>> = Take::take(Some(value));
        let of_nodes = rule.as_ref().and_then(|rule| rule.as_ref().ok()).filter(|rule| covers_a_node(rule, context));
        lets_in |= of_nodes.is_some_and(|rule| rule.method != "reject");
        let shuts_out = of_nodes.is_some_and(refuses_everybody) && !lets_in;
        if let Some(problem) = rule.and_then(|rule| judge(rule, value.span, context)) {
            context.report(problem);
        } else if shuts_out {
            let title = "this line shuts out all clients that come through the VIP".to_owned();
            context.report(
                Diagnostic::new(Code::HBA_REJECT, value.span, title)
                    .why("they come with a node's address, and quorate's own lines that let them in stand behind this one")
                    .help("write the lines for those who may come in before it, such as `host app app samenet scram-sha-256`"),
            );
        }
    }
    context.twice(
        &lines,
        Code::DUPLICATE_ENTRY,
        |_| "this line of `postgresql.hba` stands there twice".to_owned(),
        "the first line that fits decides; the second never does",
        "delete one of them",
    );
}

/// Whether a line is for clients with a node's address, as all have that come through the VIP.
fn covers_a_node(rule: &HbaRule, context: &Context<'_>) -> bool {
    let covers = |address: &str| match address.split_once('/') {
        None => matches!(address, "all" | "samenet"),
        Some((network, prefix)) => {
            let (Ok(network), Ok(prefix)) = (network.parse::<Ipv4Addr>(), prefix.parse()) else { return false };
            let part = |address: Ipv4Addr| u32::from(address) & netmask(prefix);
            context.cluster.nodes.iter().any(|node| part(node.address) == part(network))
        }
    };
    rule.address.as_deref().is_some_and(covers)
}

/// Whether a line refuses those that it is for whatever they want. `hostnossl` only refuses them without TLS.
fn refuses_everybody(rule: &HbaRule) -> bool {
    let all = |list: &str| list.split(',').any(|one| one == "all");
    rule.kind == "host" && rule.method == "reject" && all(&rule.database) && all(&rule.user)
}

fn judge(rule: Result<HbaRule, String>, span: Span, context: &Context<'_>) -> Option<Diagnostic> {
    let rule = match rule {
        Ok(rule) => rule,
        Err(reason) => {
            return Some(
                Diagnostic::new(Code::HBA_LINE, span, format!("this is not a line of pg_hba.conf: {reason}"))
                    .help("write `host DATABASE USER ADDRESS METHOD`, such as `host app app 10.0.0.0/8 scram-sha-256`"),
            );
        }
    };
    let (method, options) = rule.method.split_once(' ').unwrap_or((&rule.method, ""));
    if options.to_ascii_lowercase().contains("passwd=") || options.contains("secret") {
        return Some(
            Diagnostic::new(Code::LITERAL_SECRET, span, "this line of `postgresql.hba` holds a secret in clear text")
                .hide()
                .why("inventories are shared and committed, and the DCS keeps pg_hba lines readable")
                .help("use a method that needs no secret on the server, such as scram-sha-256 or cert"),
        );
    }
    let databases: Vec<&str> = rule.database.split(',').collect();
    let roles = &context.cluster.postgresql.roles;
    let may_replicate = |user: &str| roles.iter().any(|role| role.replication && role.name.as_str() == user);
    if databases.contains(&"replication") && !rule.user.split(',').all(may_replicate) {
        return Some(
            Diagnostic::new(
                Code::HBA_REPLICATION,
                span,
                "a replication rule must name roles that have `replication: yes`",
            )
            .why("quorate writes the rules for the nodes; any other replication client can copy all data")
            .help("delete the line, or add a role with `replication: yes` to `postgresql.roles` and name it here"),
        );
    }
    match method {
        "trust" => Some(
            Diagnostic::new(Code::HBA_TRUST, span, "`trust` lets anyone in who reaches the port")
                .why("nobody is asked for a password, the superuser's role included")
                .help("write scram-sha-256, or peer in a `local` line"),
        ),
        "md5" | "password" | "ident" => Some(
            Diagnostic::new(Code::HBA_METHOD, span, format!("the method `{method}` is not offered"))
                .why(match method {
                    "md5" => "md5 hashes are as good as the password itself, and PostgreSQL 18 warns of them",
                    "password" => "the password would cross the network in clear text",
                    _ => "ident believes whatever the client's host says",
                })
                .help("write scram-sha-256"),
        ),
        "peer" if rule.address.is_some() => Some(
            Diagnostic::new(Code::HBA_METHOD, span, "the method `peer` works in `local` lines only")
                .why("only over a socket does the kernel say who the client is")
                .help("write scram-sha-256 or cert"),
        ),
        "cert" if rule.kind != "hostssl" => Some(
            Diagnostic::new(Code::HBA_METHOD, span, "the method `cert` works in `hostssl` lines only")
                .why("a certificate is shown within TLS")
                .help("begin the line with hostssl"),
        ),
        method if METHODS.contains(&method) => None,
        method => Some(
            Diagnostic::new(Code::HBA_METHOD, span, format!("the method `{method}` is not known"))
                .help(format!("write one of {}", METHODS.join(", "))),
        ),
    }
}
