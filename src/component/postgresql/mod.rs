//! PostgreSQL: its parameters and host rules (both reach it through Patroni), its packages and masked units, its roles.

mod access;
mod assumed;
mod databases;
mod defaults;
mod deviation;
mod extensions;
mod grants;
mod health;
mod locales;
mod logins;
mod managed;
mod memberships;
mod object;
mod preflight;
mod rehearsal;
mod releases;
mod roles;
mod rules;
mod sessions;
mod shown;
mod slots;
mod source;
mod sql;
mod tablespaces;

use std::collections::BTreeMap;
use std::net::IpAddr;

pub use access::{admits, revokes_access, shut_out_roles, terminate_shut_out_sql, with_members};
pub use assumed::assumed_server;
pub use deviation::{Deviation, deviations, login_rules, wrong_roles};
pub use extensions::{INSTALL as INSTALL_EXTENSION, lost_after_installation, lost_by_copy, lost_by_promotion};
pub use grants::{grants_sql, pending_grants};
pub use locales::{changed_cluster_locale, changed_database_locales};
pub use logins::{compare_passwords, explain_symptoms, failures as login_failures, replication_failure};
pub use managed::{ExtensionUse, ManagedExtension, managed_extensions, retain_parameters, retained_extensions};
pub use object::Object;
pub use rehearsal::{Changes, rehearsal};
pub use roles::{PROBE_TABLE, assert_locked_sql, is_own_role, lock_sql, roles, roles_sql, terminate_sql};
pub use rules::ORDERED;
pub use sessions::SESSION_LIMITS;
pub use shown::{KEY_PAIR, certificates, foreign_certificate, users_key_pair};
pub use slots::undeclared::undeclared_slots;
pub use slots::{copy_to_mirror_sql, lagging_slots, local_slots, sets_awaited_standbys, unprotected_slots};
pub use source::{source_hba, source_sql, standby_roles};
pub use sql::{POSITION_SQL, unreplayed_sql};
pub use tablespaces::pending_tablespaces;

use defaults::{Sizing, derived};

use crate::cluster::{
    COMMAND_PARAMETERS, Cluster, ComponentName, Endpoint, HbaRule, NodeName, NodeRole, OwnRoles, Tls,
};
use crate::component::desired::{DesiredNode, Repository};
use crate::component::inputs::{Inputs, NodeInputs, RenderError};
use crate::component::parts::directory;
use crate::component::templates::Templates;
use crate::component::traits::{Health, HostChecks, Render, Rollout};
use crate::component::{
    ChangeKind, Component, DataDirectory, HealthWait, KernelFault, PreflightHost, patroni, pgbackrest,
};
use crate::health::{Answers, ClusterState, Evidence, Finding, QueryResult, with_role};
use crate::platform::POSTGRES_HOMES;

/// The database server, which runs in Patroni's unit.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Postgresql),
    host_checks: Some(&Postgresql),
    data: Some(DataDirectory {
        path: |node| node.postgresql_data_dir(),
        search_paths,
        account: "postgres",
        finding: "data.postgresql",
    }),
    known_bugs: releases::FAULTS,
    recommended_releases: releases::RECOMMENDED,
    rules: rules::RULES,
    finding_kinds: health::KINDS,
    ..Component::new(ComponentName::Postgresql, &Postgresql)
};

struct Postgresql;

impl Render for Postgresql {
    fn desired(&self, node: &NodeInputs<'_>, _: &Templates) -> Result<DesiredNode, RenderError> {
        let major = node.postgresql;
        let data_dir = node.postgresql_data_dir();
        let mut directories = Vec::new();
        // The package creates the home directory of postgres. Outside it, the operator provides the parent directory.
        let parent = data_dir.rsplit_once('/').map(|(parent, _)| parent);
        if let Some(parent) = parent.filter(|parent| parent.starts_with(&format!("{}/", node.platform.postgres_home())))
        {
            directories.push(directory(parent, "postgres", "postgres", 0o700));
        }
        directories.push(directory(&data_dir, "postgres", "postgres", 0o700));
        let extensions = managed::of_node(node);
        let of_extensions = extensions.iter().flat_map(|extension| extension.packages.iter().cloned());
        let storage = node.inputs.cluster.postgresql.storage_directories();
        directories.extend(storage.iter().map(|path| directory(path, "postgres", "postgres", 0o700)));
        Ok(DesiredNode {
            packages: node
                .platform
                .postgresql_packages(major)
                .into_iter()
                .chain(locales::packages(node))
                .chain(of_extensions)
                .collect(),
            directories,
            masked: node.platform.postgresql_units(major),
            repositories: repository(node, major).into_iter().chain(managed::repository(node, &extensions)).collect(),
            ..DesiredNode::default()
        })
    }
}

impl Rollout for Postgresql {
    fn changed_last<'a>(&self, cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        cluster_state.leader.as_ref()
    }

    /// Patroni restarts PostgreSQL, so Patroni's health check applies.
    fn gate_after_change(&self, moment: ChangeKind) -> HealthWait {
        patroni::COMPONENT.rollout.gate_after_change(moment)
    }
}

/// A standby site has no primary, and must know whether the active site has already set its passwords.
const STANDBY_VERIFIERS: &str = "SELECT json_build_array('verifier', rolname, rolpassword) FROM pg_authid \
    WHERE pg_is_in_recovery() AND rolname = ANY (:'roles') AND rolpassword IS NOT NULL;\n";

/// Returns the probe's query for a server. With `contents`, it also scans each database of a primary.
pub(super) fn probe_query(cluster: &Cluster, contents: bool) -> crate::protocol::DatabaseQuery {
    let verifiers = if cluster.can_be_standby() { STANDBY_VERIFIERS } else { "" };
    crate::protocol::DatabaseQuery {
        port: cluster.port(Endpoint::Postgresql),
        sql: deviation::objects(cluster) + health::QUESTION + verifiers + &state_query(cluster),
        parameters: deviation::parameter_names(cluster),
        contents: contents.then(|| extensions::QUERY.to_owned() + &grants::scan(cluster)),
    }
}

/// Returns the part of the query that needs no secret, which `status` runs too.
pub(super) fn state_query(cluster: &Cluster) -> String {
    [
        include_str!("session.sql"),
        &super::checks::sql(),
        super::checks::migration::sql(cluster),
        pgbackrest::question(cluster),
    ]
    .concat()
}

impl Health for Postgresql {
    fn fill_state(&self, cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
        for (name, probe) in with_role(cluster, answers, NodeRole::Database) {
            match &probe.postgresql {
                Some(QueryResult::Ok(database)) => _ = cluster_state.databases.insert(name.clone(), database.clone()),
                Some(QueryResult::Error(_)) if probe.runs_as_primary.ok() != Some(&false) => {
                    cluster_state.unresponsive_primaries.insert(name.clone());
                }
                Some(QueryResult::Error(_)) | None => {}
            }
        }
        // The sender of a cascading replica need not be a primary.
        let is_direct = |name: &NodeName| cluster.node(name).is_none_or(|node| node.tags.replicatefrom.is_none());
        let direct = cluster_state.databases.iter().filter(|(name, _)| is_direct(name));
        let senders = direct.filter_map(|(_, database)| database.replication.sender_host.as_ref());
        let senders: Vec<IpAddr> = senders.filter_map(|host| host.parse().ok()).collect();
        let unreachable = cluster.database_nodes().filter(|node| !answers.contains_key(&node.name));
        cluster_state.unreachable_primaries =
            unreachable.filter(|node| senders.contains(&node.address)).map(|node| node.name.clone()).collect();
    }

    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        // The finding about certificates includes etcd's, so it applies to all nodes.
        health::findings(evidence).into_iter().chain(shown::refused(evidence)).collect()
    }
}

impl HostChecks for Postgresql {
    fn preflight(&self, host: &PreflightHost<'_>) -> Vec<Finding> {
        [preflight::memory(host), preflight::shared_memory(host)].into_iter().chain(preflight::journal(host)).collect()
    }

    fn kernel_faults(&self, host: &PreflightHost<'_>) -> Vec<KernelFault> {
        preflight::kernel(host)
    }
}

fn search_paths(cluster: &Cluster) -> Vec<String> {
    match &cluster.postgresql.data_dir {
        Some(directory) => vec![directory.display().to_string()],
        None => POSTGRES_HOMES.map(str::to_owned).to_vec(),
    }
}

/// The certificate that PostgreSQL shows, with its key.
pub const OWN_CERTIFICATE: &str = super::certificates::Purpose::Postgresql.path();
/// What makes PostgreSQL take encrypted connections. Patroni's folder holds its certificate, because Patroni runs it.
const ENCRYPTION: [(&str, &str); 4] = [
    ("ssl", "on"),
    ("ssl_cert_file", OWN_CERTIFICATE),
    // One file holds both, so that they change at the same time.
    ("ssl_key_file", OWN_CERTIFICATE),
    ("ssl_min_protocol_version", "TLSv1.2"),
];
/// Whose certificates PostgreSQL takes from clients, where its login lines ask for one ([`Cluster::own_roles_are_certified`]).
pub const CLIENTS_AUTHORITY: &str = "ssl_ca_file";
/// The cluster's own authority, on each node.
pub const OWN_AUTHORITY: &str = "/etc/patroni/tls/ca.pem";
/// Starts the archiver. Its command is in each node's own file.
const ARCHIVE_MODE: (&str, &str) = ("archive_mode", "on");
/// The parameters of a cluster with backups.
const ARCHIVING: [(&str, &str); 2] = [ARCHIVE_MODE, ("archive_timeout", "1min")];
/// The `archive_command` of a cluster without backups. With an empty command, PostgreSQL would keep all WAL.
const DISCARD_WAL: &str = "/bin/true";

/// A parameter of the whole cluster. docs/reference/defaults.md gives the reasons for the defaults.
#[derive(Debug, Clone, PartialEq, serde::Serialize)]
pub struct Parameter {
    /// Its name.
    pub name: String,
    /// Its value, as Patroni keeps it: numbers as numbers, switches as `on` and `off`.
    pub value: serde_json::Value,
}

/// The parameters for the whole cluster, by name: derived ones, replaced by the inventory's. Memory follows the smallest
/// database node, because any of them can become the leader.
///
/// # Errors
/// [`RenderError`] as for [`Inputs::nodes`].
pub fn parameters(inputs: Inputs) -> Result<Vec<Parameter>, RenderError> {
    let nodes = inputs.running(ComponentName::Postgresql)?;
    let memory = nodes.iter().map(|node| node.facts.memory_bytes).min().unwrap_or_default();
    let disk = nodes.iter().filter_map(|node| node.facts.database_disk_bytes).min();
    let postgresql = &inputs.cluster.postgresql;
    let max_wal_size = postgresql.parameters.iter().find(|(name, _)| name.as_str() == "max_wal_size");
    let sizing = Sizing {
        memory,
        disk,
        max_connections: postgresql.max_connections(),
        max_wal_size: max_wal_size.and_then(|(_, value)| value.bytes_of_megabytes()),
        replication_slots: inputs.cluster.default_replication_slots(),
        major: nodes.iter().map(|node| node.postgresql).min().unwrap_or_default(),
    };
    let mut parameters: BTreeMap<String, Parameter> =
        derived(sizing).into_iter().map(|one| (one.name.clone(), one)).collect();
    let fixed =
        |(name, value): (&str, &str)| (name.to_owned(), Parameter { name: name.to_owned(), value: value.into() });
    if inputs.cluster.tls != Tls::Off {
        parameters.extend(ENCRYPTION.map(fixed));
    }
    if inputs.cluster.backup.is_some() {
        parameters.extend(ARCHIVING.map(fixed));
    } else if inputs.cluster.has_default_archiver() {
        parameters.extend([fixed(ARCHIVE_MODE)]);
    }
    for (name, value) in &inputs.cluster.postgresql.parameters {
        let name = name.as_str().to_owned();
        let value = serde_json::Value::from(value.clone());
        parameters.insert(name.clone(), Parameter { name, value });
    }
    for (name, value) in managed::parameters(postgresql) {
        parameters.insert(name.clone(), Parameter { name, value });
    }
    // The jobs in a copy of production could write to other databases.
    if matches!(inputs.cluster.without_backups, crate::cluster::WithoutBackups::CopyOf(_)) {
        let name = "cron.launch_active_jobs".to_owned();
        parameters.entry(name.clone()).or_insert(Parameter { name, value: "off".into() });
    }
    Ok(parameters.into_values().collect())
}

/// Returns whether a dynamic configuration of Patroni sets `archive_mode` to `on`.
pub fn enables_archiving(settings: &serde_json::Value) -> bool {
    let (name, on) = ARCHIVE_MODE;
    let mode = settings.pointer("/postgresql/parameters").and_then(|parameters| parameters.get(name));
    mode.is_some_and(|mode| mode == on)
}

/// Returns the `archive_command` that quorate sets, if any.
pub fn archive_command(cluster: &Cluster) -> Option<String> {
    pgbackrest::archive_command(cluster).or_else(|| cluster.has_idle_archiver().then(|| DISCARD_WAL.to_owned()))
}

/// Returns whether each node's own file names a parameter, whatever the settings that the members share say of it.
pub fn is_in_nodes_files(parameter: &str) -> bool {
    // In the same file as the certificates that the roles show, and the lines that demand one: no server is to have the one without the other.
    COMMAND_PARAMETERS.contains(&parameter) || parameter == CLIENTS_AUTHORITY
}

/// Returns whose certificates each node's PostgreSQL takes from clients, if that is not the inventory's to say.
pub(super) fn clients_authority(cluster: &Cluster) -> Option<(&'static str, &'static str)> {
    // While nodes begin to show the cluster's certificate, or cease to, none is asked for, whatever the settings that they share say.
    let none = || (cluster.transition.own_roles != OwnRoles::Settled).then_some("");
    let own = cluster.own_roles_are_certified().then_some(OWN_AUTHORITY);
    Some((CLIENTS_AUTHORITY, own.or_else(none)?))
}

/// Returns the defaults for a major version. The values that depend on the hosts are those of the smallest possible host.
pub fn default_parameters(major: u16) -> Vec<Parameter> {
    derived(Sizing { major, ..Sizing::of(0, None) })
}

/// The parameters that quorate may give a cluster by itself.
fn own_parameters() -> impl Iterator<Item = String> {
    let fixed = ENCRYPTION.iter().chain(&ARCHIVING).map(|(name, ..)| (*name).to_owned());
    derived(Sizing::of(0, None)).into_iter().map(|one| one.name).chain(fixed).chain([CLIENTS_AUTHORITY.to_owned()])
}

/// Takes those parameters that follow the smallest host from settings that were applied before, unless the inventory sets them: if not all hosts are
/// known, or the memory is nearly the same, since each kernel leaves a little more or less of it.
pub fn as_applied(
    cluster: &Cluster,
    mut wanted: serde_json::Value,
    applied: &serde_json::Value,
    all_known: bool,
) -> serde_json::Value {
    const PLACE: &str = "/postgresql/parameters";
    let [small, large] =
        [(0, Some(0)), (1 << 50, Some(1 << 50))].map(|(memory, disk)| derived(Sizing::of(memory, disk)));
    let follows = small.into_iter().zip(large).filter(|(small, large)| small.value != large.value);
    let megabytes = |value: Option<&serde_json::Value>| value?.as_str()?.strip_suffix("MB")?.parse::<u64>().ok();
    let moved = |name: &String| {
        let value = |settings: &serde_json::Value| megabytes(settings.pointer(PLACE)?.get(name));
        value(&wanted).zip(value(applied)).filter(|(wanted, applied)| wanted != applied)
    };
    let follows: Vec<String> = follows.map(|(one, _)| one.name).collect();
    // One alone has moved because the inventory did.
    let memory_moved = follows.iter().filter_map(moved).count() > 1;
    let nearly = |name: &String| moved(name).is_some_and(|(to, from)| memory_moved && to.abs_diff(from) * 16 <= from);
    let follows: Vec<String> = follows.iter().filter(|name| !all_known || nearly(name)).cloned().collect();
    let Some(parameters) = wanted.pointer_mut(PLACE).and_then(serde_json::Value::as_object_mut) else { return wanted };
    let names = follows.into_iter();
    for name in names.filter(|name| cluster.postgresql.parameters.keys().all(|key| key.as_str() != name)) {
        match applied.pointer(PLACE).and_then(|parameters| parameters.get(&name)) {
            Some(value) => drop(parameters.insert(name, value.clone())),
            None => drop(parameters.remove(&name)),
        }
    }
    wanted
}

/// Returns the lines of `pg_hba.conf`.
pub fn hba(cluster: &Cluster, tls: crate::cluster::Tls) -> Vec<String> {
    cluster.hba_rules(tls).iter().map(HbaRule::line).collect()
}

/// The PostgreSQL project's archive, where the packages come from there.
pub(super) fn repository(node: &NodeInputs, major: u16) -> Vec<Repository> {
    let wanted = &node.inputs.cluster.postgresql;
    let Some(archive) = node.platform.postgresql_archive(wanted.packages) else { return Vec::new() };
    let base = wanted.repository.as_deref().map_or(archive.base, |base| base.trim_end_matches('/'));
    let server = node.platform.postgresql_packages(major).pop().unwrap_or_default();
    let marker = if archive.also_in_distribution.contains(&major) { archive.version_marker } else { "" };
    let args = vec![base.to_owned(), server, marker.to_owned()];
    vec![Repository { name: archive.name, mark: archive.mark, script: archive.script, args }]
}
