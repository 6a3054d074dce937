//! Checks the rules of `postgresql.hba`: each rule by itself, then their effect together.

mod effect;
mod options;

use std::collections::BTreeSet;

use super::Context;
use crate::cluster::HbaRule;
use crate::cluster::hba::{Name, normalized};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Take, get, list};

/// The supported authentication methods.
const METHODS: [&str; 7] = ["scram-sha-256", "cert", "peer", "reject", "gss", "ldap", "pam"];
/// Text that announces a secret. It is searched for before parsing, so that a syntax error does not print the secret.
const SECRETS: [&str; 5] = ["ldapbindpasswd", "radiussecret", "passwd=", "password=", "secret="];

pub(super) fn check(context: &mut Context<'_>) {
    let reported = context.problems.len();
    let roles = context.cluster.postgresql.roles.iter().filter(|role| role.replication);
    let replicating: BTreeSet<Name> = roles.map(|role| Name::Exact(role.name.as_str().to_owned())).collect();
    let major = context.cluster.postgresql.version;
    let mut lines = Vec::new();
    for value in list(get(Some(context.root), "postgresql"), "hba") {
        let (text, span) = (value.text().unwrap_or_default(), value.span);
        if text.trim_start().starts_with('#') {
            continue;
        }
        let lower = normalized(text).to_ascii_lowercase();
        let parsed: Option<Result<HbaRule, String>> = Take::take(Some(value));
        let problem = match parsed {
            _ if SECRETS.iter().any(|word| lower.contains(word)) => Some(secret(span)),
            None => None,
            Some(Err(reason)) => Some(syntax(span, &reason)),
            Some(Ok(rule)) => {
                lines.push((rule.to_string(), span));
                replication(&rule, span, &replicating)
                    .or_else(|| method(&rule, span))
                    .or_else(|| pattern(&rule, span, major))
                    .or_else(|| options::check(&rule, span, major))
            }
        };
        context.problems.extend(problem);
    }
    context.twice(
        &lines,
        Code::DUPLICATE_ENTRY,
        |_| "this rule is in `postgresql.hba` twice".to_owned(),
        "PostgreSQL uses the first rule that matches, so the second has no effect",
        "delete one of them",
    );
    let is_valid = context.problems.iter().skip(reported).all(|problem| problem.is_warning);
    if is_valid {
        effect::check(context, &lines.into_iter().map(|(_, span)| span).collect::<Vec<_>>());
    }
}

fn syntax(span: Span, reason: &str) -> Diagnostic {
    Diagnostic::new(Code::HBA_LINE, span, format!("invalid pg_hba.conf rule: {reason}")).help(
        "write `host DATABASE USER ADDRESS METHOD`, such as `host app \"app user\" samenet scram-sha-256`; \
         if the rule contains ` #` or `: `, put all of it in single quotes",
    )
}

fn secret(span: Span) -> Diagnostic {
    Diagnostic::new(Code::LITERAL_SECRET, span, "this rule of `postgresql.hba` contains a secret in clear text")
        .hide()
        .why("inventories are shared and committed, and plans show pg_hba.conf rules")
        .help("use a method that needs no secret on the server: scram-sha-256, cert, or ldap with ldapprefix and ldapsuffix")
}

fn replication(rule: &HbaRule, span: Span, replicating: &BTreeSet<Name>) -> Option<Diagnostic> {
    let accepts = !rule.rejects() && rule.databases().contains(&Name::Replication);
    (accepts && !rule.roles().iter().all(|role| replicating.contains(role))).then(|| {
        Diagnostic::new(Code::HBA_REPLICATION, span, "a replication rule must name roles that have `replication: yes`")
            .why("quorate writes the rules for the nodes; any other replication client can copy all data")
            .help("delete the line, or add a role with `replication: yes` to `postgresql.roles` and name it here")
    })
}

fn pattern(rule: &HbaRule, span: Span, major: Option<u16>) -> Option<Diagnostic> {
    let major = major.filter(|major| *major < 16)?;
    let is_expression = |name: &Name| matches!(name, Name::Pattern(text) if text.starts_with('/'));
    rule.databases().iter().chain(&rule.roles()).any(is_expression).then(|| {
        Diagnostic::new(Code::HBA_UNUSED, span, format!("PostgreSQL {major} has no regular expressions in pg_hba.conf"))
            .why("before version 16, a name that begins with `/` matches only itself")
            .help("list the names, separated by commas")
            .warning()
    })
}

fn method(rule: &HbaRule, span: Span) -> Option<Diagnostic> {
    let method = rule.method_name();
    let refuse =
        |title: String, why: &str, help: &str| Some(Diagnostic::new(Code::HBA_METHOD, span, title).why(why).help(help));
    let unsupported = |why: &str| refuse(format!("the method `{method}` is not supported"), why, "write scram-sha-256");
    let only = |kinds: &str| format!("the method `{method}` works in {kinds} rules only");
    match method {
        "trust" => Some(
            Diagnostic::new(Code::HBA_TRUST, span, "`trust` accepts anyone who can reach the port")
                .why("no password is required, not even for the superuser")
                .help("write scram-sha-256, or peer in a `local` rule"),
        ),
        "md5" => unsupported("an md5 hash is as good as the password itself, and PostgreSQL 18 deprecates it"),
        "password" => unsupported("the password would cross the network in clear text"),
        "ident" => unsupported("ident trusts the user name that the client's host reports"),
        "radius" => unsupported("it requires `radiussecrets`, and an inventory must not contain a secret"),
        "peer" if rule.address.is_some() => {
            refuse(only("`local`"), "the kernel identifies the client only on a socket", "write scram-sha-256 or cert")
        }
        "gss" if rule.address.is_none() => {
            refuse(only("`host`"), "PostgreSQL does not support GSSAPI on a socket", "write scram-sha-256 or peer")
        }
        "cert" if rule.kind != "hostssl" => {
            refuse(only("`hostssl`"), "a client certificate requires TLS", "begin the rule with hostssl")
        }
        _ if METHODS.contains(&method) => None,
        _ => {
            let is_address = method.contains('/') || matches!(method, "all" | "samenet" | "samehost");
            let help = match &rule.address {
                None if is_address => "remove the address: a `local` rule has none".to_owned(),
                Some(_) if is_address => "put a name that contains a space in double quotes".to_owned(),
                _ => format!("write one of {}", METHODS.join(", ")),
            };
            Some(Diagnostic::new(Code::HBA_METHOD, span, format!("the method `{method}` is not known")).help(help))
        }
    }
}
