//! The section `pgbouncer`, and the settings of PostgreSQL that work differently for its clients.

use super::Context;
use crate::cluster::{Endpoint, HbaRule, POOLER_AUTH_DATABASE, POOLER_ROLE, Tls};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{get, list, read};
use crate::message::{msg, phrase};

/// PgBouncer's name for its admin console, and for the user of that console.
const ADMIN: &str = "pgbouncer";

pub(super) fn check(context: &mut Context<'_>) {
    if context.cluster.has_pooler() {
        databases(context);
        reserved_names(context);
        encryption(context);
        capped_pools(context);
        login_methods(context);
    }
}

/// Returns the names in a list of a top-level section.
fn names(context: &Context<'_>, section: &str, key: &str) -> Vec<(String, Span)> {
    let names = list(get(Some(context.root), section), key).iter().filter_map(|item| get(Some(item), "name"));
    names.filter_map(|name| Some((name.text()?.to_owned(), name.span))).collect()
}

fn databases(context: &mut Context<'_>) {
    let names = names(context, "pgbouncer", "databases");
    let (why, help) = (phrase!("A database has one pool mode and one pool size."), phrase!("Merge the two entries."));
    context.twice(&names, Code::DUPLICATE_ENTRY, |name| msg!("the database `{name}` is listed twice"), why, help);
    let is_plain = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
    for (name, span) in names.iter().filter(|(name, _)| !is_plain(name)) {
        context.report(
            Diagnostic::new(Code::NAME, *span, msg!("the database `{name}` cannot have its own pool settings"))
                .why(msg!("A name in `pgbouncer.databases` may contain only ASCII letters, digits, `_`, `-` and `.`."))
                .help(msg!("Remove the entry. The database then uses `pgbouncer.mode` and `pgbouncer.pool_size`.")),
        );
    }
}

fn reserved_names(context: &mut Context<'_>) {
    let (why, help) = (msg!("PgBouncer needs this name for its own use."), msg!("Choose another name."));
    let databases = [names(context, "pgbouncer", "databases"), names(context, "postgresql", "databases")].concat();
    for (name, span) in databases.iter().filter(|(name, _)| [ADMIN, POOLER_AUTH_DATABASE].contains(&name.as_str())) {
        let problem = Diagnostic::new(Code::BUILT_IN_DATABASE, *span, msg!("the database name `{name}` is reserved"));
        context.report(problem.why(why.clone()).help(help.clone()));
    }
    for (name, span) in names(context, "postgresql", "roles").iter().filter(|(name, _)| name == POOLER_ROLE) {
        let problem = Diagnostic::new(Code::BUILT_IN_ROLE, *span, msg!("the role name `{name}` is reserved"));
        context.report(problem.why(why.clone()).help(help.clone()));
    }
}

/// Warns about TLS settings that apply between PgBouncer and PostgreSQL, but not between a client and PgBouncer.
fn encryption(context: &mut Context<'_>) {
    let cluster = context.cluster;
    let depends_on_tls = cluster.postgresql.hba.iter().any(|rule| ["hostssl", "hostnossl"].contains(&&*rule.kind));
    if depends_on_tls && cluster.tls != Tls::Require {
        let title = msg!("`hostssl` and `hostnossl` rules do not apply to the clients of PgBouncer");
        let problem = context
            .about(Code::HBA_CLIENT_ADDRESS, &["postgresql.hba", "pgbouncer"], title)
            .why(msg!("PostgreSQL sees only PgBouncer's own connection, so a pooled client can connect without TLS."))
            .help(msg!("Set `tls: require`, which PgBouncer enforces too."));
        context.report(problem.warning());
    }
    if cluster.gives("ssl_cert_file") && context.value("server_certificate").is_none() {
        let problem = context
            .about(Code::MISREAD, &["pgbouncer"], msg!("PgBouncer does not present the certificate in `ssl_cert_file`"))
            .why(msg!("quorate does not copy that file to the proxies. PgBouncer presents a certificate of the cluster's CA, or none with `tls: off`."))
            .help(msg!("Replace `ssl_cert_file` with `server_certificate`, which applies to PostgreSQL and PgBouncer."));
        context.report(problem.warning());
    }
}

fn capped_pools(context: &mut Context<'_>) {
    if !context.known(&["haproxy.server_max_connections", "postgresql.parameters"]) {
        return;
    }
    let reads = context.cluster.server_connections(&context.cluster.replica_route());
    let ((writes, _), section) = (context.cluster.connection_shares(), get(Some(context.root), "pgbouncer"));
    for pool in section.into_iter().chain(list(section, "databases")).map(Some) {
        let is_capped = read::<u32>(pool, "pool_size").is_some_and(|size| size > writes);
        if let Some(size) = get(pool, "pool_size").filter(|_| is_capped) {
            let title = msg!("`pool_size` is limited to {writes} connections for writes, and to {reads} for reads");
            let help = msg!("Lower it, or raise `max_connections` and any `haproxy.server_max_connections`.");
            context.report(Diagnostic::new(Code::MISREAD, size.span, title).help(help).warning());
        }
    }
}

/// PostgreSQL applies such a rule to PgBouncer's own connection, and PgBouncer can answer only with the role's password hash.
fn login_methods(context: &mut Context<'_>) {
    for written in list(get(Some(context.root), "postgresql"), "hba") {
        let Some(rule) = written.text().and_then(|line| HbaRule::parse(line).ok()) else { continue };
        let is_external = ["ldap", "pam", "gss", "sspi", "cert"].contains(&rule.method_name());
        if rule.address.is_some() && (is_external || rule.method.contains("clientcert")) {
            let (port, title) = (context.cluster.port(Endpoint::Primary), msg!("PgBouncer cannot use this rule"));
            let problem = Diagnostic::new(Code::MISREAD, written.span, title)
                .why(msg!("PgBouncer logs in only with the password that PostgreSQL stores for the role."))
                .help(msg!("Connect these roles to port {port}, which is not pooled."));
            context.report(problem.warning());
        }
    }
}
