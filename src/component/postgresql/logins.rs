//! Checks that the roles of the inventory and the cluster's own roles can log in to their databases.

use std::collections::BTreeMap;

use super::{Object, access};
use crate::cluster::{
    Cluster, NodeName, POOLER_ROLE, PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, Secret, SecretName, Secrets,
    UNKNOWN_PASSWORD,
};
use crate::component::checks::logs;
use crate::component::pgbouncer;
use crate::health::{Database, Evidence, Finding, Level, Verifier};
use crate::message::{Message, msg};

pub(super) const MD5: &str = "postgresql.md5";

/// The cluster's own roles and their secrets.
const OWN_ROLES: [(&str, SecretName); 5] = [
    (SUPERUSER, SecretName::Superuser),
    (REPLICATION_ROLE, SecretName::Replication),
    (REWIND_ROLE, SecretName::Rewind),
    (PROBE_ROLE, SecretName::Probe),
    (POOLER_ROLE, SecretName::Pooler),
];

/// Compares the verifiers that a server reported with the secrets, and keeps only the result.
pub fn compare_passwords(secrets: &Secrets, database: &mut Database) {
    for (role, verifier) in std::mem::take(&mut database.verifiers) {
        let own = OWN_ROLES.into_iter().find(|(name, _)| *name == role).map(|(_, secret)| secret);
        let secret = secrets.get(&own.unwrap_or_else(|| SecretName::Role(role.clone())));
        // A secret that is itself the stored verifier has been redacted in the server's answer.
        let matches = |secret: &Secret| {
            secret.expose() == UNKNOWN_PASSWORD
                || (secret.hides_password() && verifier == Verifier::new(secrets.redact(secret.expose())))
                || verifier.accepts(secret.expose())
        };
        if secret.is_some_and(|secret| !matches(secret)) {
            database.wrong_passwords.insert(role);
        }
    }
}

/// Returns why a login fails, by [`Object::key`]. `quorate apply` repairs all of these.
pub fn failures(cluster: &Cluster, database: &Database) -> BTreeMap<String, Message> {
    // Until the cutover of a migration, the source manages all other roles and the databases.
    if cluster.migrate.is_some() && database.in_recovery {
        let failure = |(role, _)| Some((Object::Role(role).key(), role_failure(cluster, database, role)?));
        return super::standby_roles(cluster).filter_map(failure).collect();
    }
    let mut found = BTreeMap::new();
    let declared = cluster.postgresql.roles.iter().filter(|role| role.login).map(|role| role.name.as_str());
    let own = OWN_ROLES.map(|(name, _)| name).into_iter().filter(|name| *name != POOLER_ROLE || cluster.has_pooler());
    for role in own.chain(declared) {
        found.extend(role_failure(cluster, database, role).map(|text| (Object::Role(role).key(), text)));
    }
    for wanted in &cluster.postgresql.databases {
        let name = wanted.name.as_str();
        if database.closed.contains(name) {
            found.insert(Object::Database(name).key(), closed(name));
        } else if database.closed_to_owner.contains(name) {
            found.insert(Object::Database(name).key(), msg!("database {name} does not grant CONNECT to its owner"));
        } else if let Some(text) = access::deviation(wanted, database) {
            found.insert(Object::Database(name).key(), text);
        }
    }
    found
}

/// Reports the roles whose password is an MD5 hash. `quorate apply` replaces those that have a secret.
pub(super) fn md5_passwords(cluster: &Cluster, leader: &Database) -> Option<Finding> {
    const NAMED: usize = 10;
    let roles: Vec<&String> = leader.md5_roles.difference(&leader.wrong_passwords).collect();
    let names = roles.iter().take(NAMED).map(Message::verbatim);
    let more = (roles.len() > NAMED).then(|| msg!("{count} more", count = roles.len() - NAMED));
    let text = msg!("these roles have an MD5 password: {roles}", roles = Message::list(names.chain(more)));
    let change =
        msg!("Set each password again, for example with `\\password ROLE` in psql. The same password can be used.");
    let key = if cluster.postgresql.md5_passwords {
        msg!("Then remove `postgresql.md5_passwords` from the inventory.")
    } else {
        msg!("Until then, the default rules reject these roles, unless you set `postgresql.md5_passwords: yes`.")
    };
    let finding = Finding::degraded(MD5, "cluster", text).remedy(Message::sentences([change, key]));
    (!roles.is_empty()).then(|| finding.with_faults(roles.into_iter().cloned()))
}

/// Describes a database that has `ALLOW_CONNECTIONS false` or a connection limit of 0.
pub(super) fn closed(name: &str) -> Message {
    msg!("database {name} does not accept connections")
}

/// Describes a role that has NOLOGIN, an expired password or a connection limit of 0.
pub(super) fn cannot_log_in(role: &str) -> Message {
    msg!("role {role} cannot log in")
}

pub(super) fn no_password(role: &str) -> Message {
    msg!("role {role} has no password set")
}

fn role_failure(cluster: &Cluster, database: &Database, role: &str) -> Option<Message> {
    // The replication role connects to a database only to synchronize logical slots.
    let needs_database =
        role != REPLICATION_ROLE || cluster.postgresql.slots.iter().any(|slot| slot.decoding.is_some());
    match database.roles.get(role).map(Vec::as_slice) {
        Some([false, ..]) => Some(cannot_log_in(role)),
        Some([_, false, ..]) => Some(no_password(role)),
        _ if database.wrong_passwords.contains(role) => {
            Some(msg!("role {role} has a password that differs from its secret"))
        }
        _ if needs_database && database.lacks_privileges.contains(role) => {
            Some(msg!("role {role} lacks a privilege that it needs in database postgres"))
        }
        _ => None,
    }
}

/// Returns why a replica cannot connect to the leader, if the cause is one of its roles.
pub fn replication_failure(cluster: &Cluster, leader: &Database) -> Option<Message> {
    let failure = |role: &str| role_failure(cluster, leader, role);
    failure(REPLICATION_ROLE).or_else(|| failure(REWIND_ROLE))
}

/// Corrects the findings that are symptoms of a broken role. Their usual remedies, such as a new copy of a replica, would not help.
pub fn explain_symptoms(evidence: &Evidence<'_>, findings: &mut [Finding]) {
    const OF_REPLICATION: [&str; 4] = ["patroni.replicas", "patroni.timeline", "patroni.sync", "patroni.rejoin"];
    let leader = evidence.leader.and_then(|leader: &NodeName| evidence.answers.get(leader));
    let Some(leader) = leader.and_then(|probe| probe.postgresql.as_ref()?.ok()) else { return };
    let replication = replication_failure(evidence.cluster, leader);
    let probe = role_failure(evidence.cluster, leader, PROBE_ROLE);
    let pooler = role_failure(evidence.cluster, leader, POOLER_ROLE);
    for finding in findings.iter_mut().filter(|finding| finding.level != Level::Ok) {
        let is_of_replication = OF_REPLICATION.contains(&finding.id) || logs::is_rejected_replica(evidence, finding);
        if let Some(cause) = replication.as_ref().filter(|_| is_of_replication) {
            finding.remedy = msg!("The cause is that {cause}. Run `quorate apply` to repair the role.");
        } else if let Some(cause) =
            pooler.as_ref().filter(|_| [pgbouncer::LOGIN, pgbouncer::WRITE].contains(&finding.id))
        {
            finding.remedy = msg!("The cause is that {cause}. Run `quorate apply` to repair the role.");
        } else if let Some(cause) =
            probe.as_ref().filter(|_| [pgbouncer::LOGIN, pgbouncer::WRITE].contains(&finding.id))
        {
            let text = msg!("PgBouncer was not tested: {cause}");
            *finding = Finding::degraded(finding.id, &finding.subject, text)
                .remedy(msg!("Run `quorate apply` to repair the role."));
        } else if let Some(cause) = probe.as_ref().filter(|_| finding.id == crate::component::keepalived::DIRECT_WRITE)
        {
            *finding = Finding::degraded(finding.id, "cluster", msg!("direct writes were not tested: {cause}"))
                .remedy(msg!("Run `quorate apply` to repair the role."));
        } else if let Some(cause) = probe.as_ref().filter(|_| finding.id == "sql.write") {
            // Applications have other roles, so this does not show that they are down.
            let text = if evidence.cluster.proxy_vip().is_some() {
                msg!("writes through the VIP were not tested: {cause}")
            } else {
                msg!("writes through HAProxy were not tested: {cause}")
            };
            *finding =
                Finding::degraded("sql.write", "cluster", text).remedy(msg!("Run `quorate apply` to repair the role."));
        }
    }
}
