//! Renders `patroni.yml`.

use serde::Serialize;

use super::api_guard::ApiProtection;
use super::{CLIENT_CERTIFICATE, CONFIGURATION, DCS_USER, RESTAPI_USER, check, dcs, passfile, scripts, settings, site};
use crate::cluster::{
    ComponentName, Daemon, Endpoint, NodeName, POSTGRESQL_SOCKET_FOLDER, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER,
    SecretName, Standing, Tls, Watchdog,
};
use crate::component::desired::{Activation, Desired, File};
use crate::component::inputs::{Inputs, NodeInputs, RenderError};
use crate::component::templates::{TemplateError, Templates};
use crate::component::{etcd, parts, postgresql};

const TEMPLATE: &str = "patroni/patroni.yml";

#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "Patroni's tags are switches")]
struct Configuration<'a> {
    cluster: &'a str,
    namespace: String,
    node: &'a NodeName,
    restapi_address: String,
    restapi_encrypted: bool,
    restapi_threads: u16,
    restapi_timeouts: bool,
    patroni_certified: bool,
    restapi_username: &'a str,
    restapi_password: &'a str,
    allowlist: Vec<String>,
    certificates: bool,
    checks_leader: bool,
    sslmode: &'a str,
    own_certificate: Option<&'static str>,
    etcd_protocol: &'a str,
    etcd_username: &'a str,
    etcd_password: Option<&'a str>,
    etcd_hosts: Vec<String>,
    postgresql_listen: String,
    postgresql_address: String,
    data_dir: String,
    bin_dir: String,
    pgpass: String,
    hba: Vec<String>,
    superuser: &'a str,
    superuser_password: &'a str,
    replication: &'a str,
    replication_password: &'a str,
    rewind: &'a str,
    rewind_password: &'a str,
    socket_dir: &'a str,
    handover: &'static str,
    copy: &'static str,
    has_other_site: bool,
    parameters: Vec<settings::Setting<'a>>,
    watchdog: Watchdog,
    nofailover: bool,
    failover_priority: Option<u32>,
    noloadbalance: bool,
    clonefrom: bool,
    nosync: bool,
    sync_priority: Option<u32>,
    replicatefrom: Option<&'a NodeName>,
    /// The delay in seconds.
    delay: Option<u32>,
    os_change: Option<String>,
    indexed_with: Option<String>,
}

#[derive(Serialize)]
struct Bootstrap {
    dcs: serde_json::Value,
    encoding: &'static str,
    libc_locale: Option<String>,
    icu_locale: Option<String>,
    /// The directory that `pg_wal` links to.
    wal_dir: Option<String>,
}

/// The file of the node that creates the cluster: [`CONFIGURATION`] with the section `bootstrap`. To be there only while the
/// cluster does not exist yet, and on that node only.
///
/// # Errors
/// [`RenderError`].
pub fn bootstrap_file(inputs: Inputs, templates: &Templates, node: &NodeName) -> Result<File, RenderError> {
    let encoding = inputs.cluster.postgresql.cluster_encoding().as_str();
    let locale = inputs.cluster.postgresql.cluster_locale();
    let (libc_locale, icu_locale) = locale.map_or((None, None), |locale| (Some(locale.libc), locale.icu));
    let wal_dir = inputs.cluster.postgresql.wal_target();
    let active = dcs(inputs)?;
    let dcs = if inputs.cluster.can_be_standby() { site::as_standby(inputs.cluster, &active) } else { active };
    let bootstrap = Bootstrap { dcs, encoding, libc_locale, icu_locale, wal_dir };
    let section = templates.render("patroni/bootstrap.yml", &bootstrap)?;
    super::storage::require_wal_dir(inputs.cluster, "patroni/bootstrap.yml", &section)?;
    configuration(&inputs.node(node)?, templates, &section)
}

/// Renders `patroni.yml` and the dynamic configuration of a target state again, for other inputs.
///
/// # Errors
/// [`RenderError`].
pub fn reconfigure(desired: &mut Desired, inputs: Inputs, templates: &Templates) -> Result<(), RenderError> {
    for (name, node) in &mut desired.nodes {
        for file in node.files.iter_mut().filter(|file| file.path == CONFIGURATION) {
            *file = configuration(&inputs.node(name)?, templates, "")?;
        }
    }
    desired.dcs = dcs(inputs)?;
    Ok(())
}

/// Returns the parts of a node's `patroni.yml` that depend on its standing: the section `tags`, and the lines of the closing rules.
///
/// # Errors
/// [`RenderError`].
pub fn standing_lines(inputs: Inputs, templates: &Templates, node: &NodeName) -> Result<[String; 2], RenderError> {
    let file = configuration(&inputs.node(node)?, templates, "")?;
    let lines = file.content.expose().split_inclusive('\n');
    let mut rest = lines.clone().skip_while(|line| !line.starts_with("tags:"));
    let tags = rest.next().into_iter().chain(rest.take_while(|line| line.starts_with([' ', '\n'])));
    Ok([tags.collect(), lines.filter(|line| line.contains(Standing::CLOSING_MARK)).collect()])
}

/// Adds the user name map that quorate's rules of `pg_hba.conf` need, if a custom template has only its own maps.
fn with_user_map(text: String) -> Result<String, TemplateError> {
    const MAP: &str = "'quorate postgres replicator'";
    const LIST: &str = "\n  pg_ident:\n";
    if text.contains(MAP) {
        return Ok(text);
    }
    let ignores = TemplateError::Ignores { name: TEMPLATE, key: "postgresql.hba", variable: "pg_ident" };
    let (before, entries) = text.split_once(LIST).ok_or(ignores)?;
    let first = entries.lines().find(|line| line.trim_start().starts_with('-')).unwrap_or_default();
    let indent = first.split('-').next().unwrap_or_default();
    Ok(format!("{before}{LIST}{indent}- {MAP}\n{entries}"))
}

pub(super) fn configuration(node: &NodeInputs, templates: &Templates, section: &str) -> Result<File, RenderError> {
    let inputs = node.inputs;
    let cluster = inputs.cluster;
    let at = |endpoint| cluster.address(endpoint, node.node);
    let standing = &node.facts.standing;
    let tags = &standing.applied_to(&node.node.tags);
    let tls = inputs.access().tls;
    let closing_rules = if standing.is_closed() { cluster.closing_hba_lines(tls) } else { Vec::new() };
    let api_protection = ApiProtection::of(node.version(Daemon::Patroni));
    let context = Configuration {
        cluster: cluster.name.as_str(),
        namespace: format!("/{}", cluster.patroni.namespace),
        node: &node.node.name,
        restapi_address: at(Endpoint::Patroni),
        patroni_certified: cluster.patroni_is_certified(),
        restapi_encrypted: cluster.url(Endpoint::Patroni, node.node).starts_with("https:"),
        restapi_threads: api_protection.threads(),
        restapi_timeouts: api_protection == ApiProtection::Timeouts,
        restapi_username: RESTAPI_USER,
        restapi_password: inputs.secret(&SecretName::RestApi)?,
        // The allowlist applies only to requests that change something. HAProxy's health checks do not need it.
        allowlist: std::iter::once("127.0.0.1".to_owned())
            .chain(cluster.database_nodes().map(|node| node.address.to_string()))
            .collect(),
        certificates: cluster.tls != Tls::Off,
        // Patroni has one login for all replication, and the source of a migration has no certificate of this cluster.
        checks_leader: cluster.postgresql_is_certified() && cluster.migrate.is_none(),
        // Members know each other by address, which libpq finds in a certificate from 15 on.
        sslmode: if node.postgresql >= 15 { "verify-full" } else { "verify-ca" },
        // A replica takes over another value, but not that there is none any more. So there is a name, if of no file.
        own_certificate: if cluster.own_roles_show_certificates() {
            Some(CLIENT_CERTIFICATE)
        } else {
            (cluster.tls != Tls::Off).then_some("/etc/patroni/tls/none")
        },
        etcd_protocol: if cluster.tls == Tls::Off { "http" } else { "https" },
        etcd_username: DCS_USER,
        etcd_password: etcd::has_users(node).then(|| inputs.secret(&SecretName::Dcs)).transpose()?,
        etcd_hosts: cluster.voters().map(|node| cluster.address(Endpoint::EtcdClient, node)).collect(),
        postgresql_listen: match cluster.leader_vip() {
            // PostgreSQL binds its addresses at its start, when the node does not have the VIP.
            Some(_) => format!("{}:{}", if cluster.is_ipv6() { "[::]" } else { "0.0.0.0" }, cluster.postgresql.port),
            None => at(Endpoint::Postgresql),
        },
        postgresql_address: at(Endpoint::Postgresql),
        data_dir: node.postgresql_data_dir(),
        bin_dir: node.postgresql_bin_dir(),
        pgpass: passfile(node.platform),
        hba: [closing_rules, postgresql::hba(cluster, tls)].concat(),
        superuser: SUPERUSER,
        superuser_password: inputs.secret(&SecretName::Superuser)?,
        replication: REPLICATION_ROLE,
        replication_password: inputs.secret(&SecretName::Replication)?,
        rewind: REWIND_ROLE,
        rewind_password: inputs.secret(&SecretName::Rewind)?,
        // Both families' packages make this folder at boot.
        socket_dir: POSTGRESQL_SOCKET_FOLDER,
        handover: scripts::HANDOVER,
        copy: scripts::COPY,
        has_other_site: cluster.site.is_some(),
        parameters: settings::own_parameters(node),
        watchdog: cluster.patroni.watchdog,
        nofailover: tags.nofailover,
        failover_priority: tags.failover_priority,
        noloadbalance: tags.noloadbalance,
        clonefrom: tags.clonefrom,
        nosync: tags.nosync,
        sync_priority: tags.sync_priority,
        replicatefrom: tags.replicatefrom.as_ref(),
        delay: node.node.delay,
        os_change: standing.duty_tag(),
        indexed_with: standing.indexed_with.as_ref().map(ToString::to_string),
    };
    let text = with_user_map(templates.render(TEMPLATE, &context)?)? + section;
    super::tags::check(node, &text)?;
    if cluster.site.is_some() && !text.contains(site::GUARD) {
        return Err(TemplateError::Ignores { name: TEMPLATE, key: "site", variable: "has_other_site" }.into());
    }
    Ok(File {
        owner: "postgres".to_owned(),
        group: "postgres".to_owned(),
        ..parts::file(ComponentName::Patroni, CONFIGURATION, text, check::of(node), Activation::Reload)
    })
}
