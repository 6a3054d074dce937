//! The scripts and helper services that are installed beside Patroni.

use serde::Serialize;

use super::api_guard::{self, ApiProtection};
use crate::cluster::{
    Cluster, ComponentName, Daemon, Encoding, Endpoint, NodeName, POSTGRESQL_SOCKET_FOLDER, Preset, REPLICATION_ROLE,
    ReplicaSource, Version, member_slot, sha256,
};
use crate::component::desired::{Activation, File, LeftoverFile};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::templates::Templates;
use crate::component::{parts, pgbackrest};
use crate::health::{Answers, Finding, Probe};
use crate::message::msg;
use crate::platform::Platform;
use crate::protocol::program;

/// Patroni runs it before it stops PostgreSQL.
pub(super) const HANDOVER: &str = "/etc/patroni/handover";
/// systemd runs it before it stops Patroni.
pub(super) const PREPARE_STOP: &str = "/etc/patroni/prepare-stop";
/// Patroni runs it before a promotion.
pub(super) const RESERVE_TIMELINES: &str = "/etc/patroni/reserve-timelines.py";
/// Patroni runs it first, and cancels the promotion if a quorum standby has more WAL.
pub(super) const CHECK_POSITION: &str = "/etc/patroni/check-position.py";
/// Cleans up after a promotion that did not finish.
pub(super) const RELEASE_TIMELINES: &str = "/etc/patroni/release-timelines";
/// Patroni runs it to create a replica.
pub(super) const COPY: &str = "/etc/patroni/copy";
/// Patroni runs it instead of `pg_rewind` during a migration.
pub(super) const REWIND: &str = "/etc/patroni/rewind";
/// `patronictl` for root. This directory comes before the program's own in root's `PATH`.
pub(super) const CONTROL: &str = "/usr/local/sbin/patronictl";
/// The `restore_command` of a cluster with backups.
pub(super) const FETCH_WAL: &str = "/etc/patroni/fetch-wal";
/// The drop-in that starts the helper services. As a separate template, it also applies when the operator overrides `patroni.service`.
pub const RUNTIME: &str = "/etc/systemd/system/patroni.service.d/quorate-runtime.conf";

/// The id of the finding about the helper services.
pub(super) const HELPERS: &str = "patroni.helpers";

/// The parameter that the standbys set for their own replication connections.
pub const SENDER_TIMEOUT: &str = "wal_sender_timeout";

/// The kernel setting that detects dead peers.
pub(super) const SYSCTL: &str = "/etc/sysctl.d/60-quorate.conf";
/// The script that starts the service for replication slots.
pub(super) const SLOTS: &str = "/etc/patroni/slots.py";
/// Its unit.
pub(super) const SLOTS_UNIT: &str = "/etc/systemd/system/quorate-slots.service";
/// The module that sets the encoding of Patroni's connections.
pub(super) const CLIENT_ENCODING: &str = "/etc/patroni/sitecustomize.py";
/// The script that closes idle connections to the REST API.
pub(super) const API_GUARD: &str = "/etc/patroni/api-guard";
/// Its unit.
pub(super) const API_GUARD_UNIT: &str = "/etc/systemd/system/quorate-api-guard.service";

/// The scripts that are read each time they run, each with its template.
const SCRIPTS: [(&str, &str); 7] = [
    (CHECK_POSITION, "patroni/check-position.py"),
    (HANDOVER, "patroni/handover"),
    (PREPARE_STOP, "patroni/prepare-stop"),
    (RESERVE_TIMELINES, "patroni/reserve-timelines.py"),
    (RELEASE_TIMELINES, "patroni/release-timelines"),
    (COPY, "patroni/copy"),
    (CONTROL, "patroni/patronictl"),
];

/// The files that take effect when Patroni restarts, each with its template.
const READ_AT_START: [(&str, &str); 4] = [
    (RUNTIME, "patroni/runtime.conf"),
    (SYSCTL, "patroni/sysctl.conf"),
    (SLOTS, "patroni/slots.py"),
    (SLOTS_UNIT, "patroni/quorate-slots.service"),
];

/// The same for the releases of Patroni that need the API guard.
const API_GUARD_FILES: [(&str, &str); 2] =
    [(API_GUARD, "patroni/api-guard"), (API_GUARD_UNIT, "patroni/quorate-api-guard.service")];

#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches of the templates")]
struct Context<'a> {
    cluster: &'a str,
    socket_dir: &'static str,
    port: u16,
    bin_dir: String,
    data_dir: String,
    wal_dir: Option<String>,
    patronictl: String,
    home: &'static str,
    major: u16,
    python: String,
    patroni_version: String,
    replication: &'static str,
    slot: String,
    copy_rate_kb: Option<u64>,
    /// `backup.replica_source`, if a replica may be created from the backup repository.
    replica_source: Option<&'static str>,
    backup_program: &'static str,
    node_program: &'static str,
    slot_service_checksum: String,
    api_port: u16,
    api_url: String,
    api_threads: u16,
    api_guard: bool,
    database_addresses: Vec<String>,
    has_backups: bool,
    has_other_site: bool,
    /// The slot on the source, during a migration.
    migration_slot: Option<&'static str>,
    shutdown_stall_seconds: u32,
    short_replication_timeout: bool,
    forces_utf8: bool,
}

/// Returns whether the standbys set a short `wal_sender_timeout` for their own connections. A value in the inventory applies to them too.
///
/// The preset `safe` tolerates stalls. A standby that is disconnected reconnects only after it has replayed all its WAL.
pub fn has_short_replication_timeout(cluster: &Cluster) -> bool {
    cluster.timings.preset != Preset::Safe
        && cluster.postgresql.parameters.keys().all(|name| name.as_str() != SENDER_TIMEOUT)
        && cluster.database_nodes().all(|node| !node.has_own(SENDER_TIMEOUT))
}

/// Returns whether a session may get another encoding than UTF-8 by default. Patroni cannot work with all of them.
fn has_other_client_encoding(cluster: &Cluster) -> bool {
    const PARAMETER: &str = "client_encoding";
    cluster.postgresql.cluster_encoding() != Encoding::UTF8
        || cluster.postgresql.parameters.keys().any(|name| name.as_str() == PARAMETER)
        || cluster.database_nodes().any(|node| node.has_own(PARAMETER))
}

/// Returns the `restore_command` of the standbys, if the cluster has backups.
pub fn restore_command(cluster: &Cluster) -> Option<String> {
    cluster.backup.as_ref().map(|_| format!("{FETCH_WAL} archive-get %f \"%p\""))
}

/// Returns the state files that the scripts `copy` and `rewind` create.
pub(super) fn traces(platform: &dyn Platform) -> [LeftoverFile; 5] {
    [".quorate-copy", ".quorate-copy-attempted", ".quorate-copy-failed", ".quorate-links", ".quorate-rewind.tar"]
        .map(|name| LeftoverFile::File(format!("{}/{name}", platform.postgres_home())))
}

/// Reports the helper services that do not run beside a running Patroni.
pub(super) fn stopped_helpers(answers: &Answers<'_>) -> Vec<Finding> {
    let running = answers.iter().filter(|(_, probe)| probe.patroni.ok().is_some());
    let stopped = running.flat_map(|(node, probe)| {
        let units = probe.stopped_helpers.ok().into_iter().flatten();
        units.filter(|unit| *unit != api_guard::UNIT_NAME || needs_api_guard(probe)).map(move |unit| (node, unit))
    });
    let finding = |(node, unit): (&&NodeName, &String)| {
        Finding::degraded(HELPERS, node, msg!("{unit} is not running on {node}")).remedy(msg!(
            "Run `systemctl start {unit}` on the node. If the unit does not exist, run `quorate apply` to install it."
        ))
    };
    stopped.map(finding).collect()
}

/// Returns whether the running Patroni needs the API guard. An unknown release is assumed to need it.
fn needs_api_guard(probe: &Probe) -> bool {
    let version =
        probe.patroni.ok().and_then(|http| Version::parse(http.body.pointer("/patroni/version")?.as_str()?).ok());
    version.is_none_or(|version| ApiProtection::of(version) == ApiProtection::Guard)
}

/// Renders the files for a node.
pub(super) fn files(node: &NodeInputs, templates: &Templates) -> Result<Vec<File>, RenderError> {
    let cluster = node.inputs.cluster;
    let api_protection = ApiProtection::of(node.version(Daemon::Patroni));
    let context = Context {
        cluster: cluster.name.as_str(),
        socket_dir: POSTGRESQL_SOCKET_FOLDER,
        port: cluster.postgresql.port,
        bin_dir: node.postgresql_bin_dir(),
        data_dir: node.postgresql_data_dir(),
        wal_dir: cluster.postgresql.wal_directory(),
        patronictl: format!("{}ctl", node.program(Daemon::Patroni)),
        home: node.platform.postgres_home(),
        major: node.postgresql,
        python: node.patroni_python(),
        patroni_version: node.version(Daemon::Patroni).to_string(),
        replication: REPLICATION_ROLE,
        slot: member_slot(&node.node.name),
        copy_rate_kb: cluster.patroni.copy_rate.map(|bytes| bytes >> 10),
        replica_source: (cluster.backup.as_ref().map(|backup| backup.replica_source))
            .filter(|source| *source != ReplicaSource::Leader)
            .map(ReplicaSource::as_str),
        backup_program: pgbackrest::PROGRAM,
        node_program: program::INSTALLED,
        slot_service_checksum: sha256(program::SLOT_SERVICE.as_bytes()),
        api_port: cluster.patroni.port,
        api_url: cluster.url(Endpoint::Patroni, node.node),
        api_threads: api_protection.threads(),
        api_guard: api_protection == ApiProtection::Guard,
        database_addresses: cluster.database_nodes().map(|node| node.address.to_string()).collect(),
        has_backups: cluster.backup.is_some(),
        has_other_site: cluster.site.is_some(),
        migration_slot: cluster.migrate.as_ref().map(|_| crate::cluster::MIGRATION_SLOT),
        shutdown_stall_seconds: cluster.timings.ttl,
        short_replication_timeout: has_short_replication_timeout(cluster),
        forces_utf8: has_other_client_encoding(cluster),
    };
    let render = |(path, template): (&str, &str), mode, activation| {
        let text = templates.render(template, &context)?;
        if path == COPY {
            super::storage::require_wal_dir(cluster, "patroni/copy", &text)?;
        }
        Ok(File { mode, ..parts::file(ComponentName::Patroni, path, text, None, activation) })
    };
    let scripts = SCRIPTS.into_iter().chain(cluster.backup.as_ref().map(|_| (FETCH_WAL, "patroni/fetch-wal")));
    let scripts = scripts.chain(cluster.migrate.as_ref().map(|_| (REWIND, "patroni/rewind")));
    let scripts = scripts.map(|file| render(file, 0o755, Activation::None));
    let read_at_start = READ_AT_START.into_iter().chain(API_GUARD_FILES.into_iter().filter(|_| context.api_guard));
    let read_at_start =
        read_at_start.chain(context.forces_utf8.then_some((CLIENT_ENCODING, "patroni/sitecustomize.py")));
    scripts.chain(read_at_start.map(|file| render(file, 0o644, Activation::Unit))).collect()
}
