//! The package, the files and the unit of one PgBouncer process.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::cluster::{
    Cluster, EntryAddress, Network, NodeName, OsFamily, POOLER_AUTH_DATABASE, POOLER_ROLE, PoolMode, Pooler,
    SecretName, Tls,
};
use crate::component::certificates::{self, Purpose};
use crate::component::desired::{Account, Activation, DesiredNode, File, Service};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::templates::{TemplateError, Templates};
use crate::component::{haproxy, parts, postgresql};
use crate::protocol::program;

/// The name of the package on all systems.
pub const PACKAGE: &str = "pgbouncer";

/// The unit of the package. It is masked, because it would listen on port 6432 too.
pub const PACKAGE_UNIT: &str = "pgbouncer.service";

const ACCOUNT: &str = "pgbouncer";

/// The name of the copy of `server_certificate`.
const FOREIGN_CERTIFICATE: &str = "server.pem";

/// Run as root, PgBouncer reads its configuration and then refuses to start. It has no option for a test.
const CHECK: &str = r#"said=$(timeout 5 "$1" "$2" 2>&1); case $said in *"cannot load config file"*) printf "%s\n" "$said"; exit 1 ;; esac"#;

/// Returns the file to which a process writes its port when it has started. keepalived checks the process while the file exists.
pub(in crate::component) fn port_file(pooler: Pooler) -> String {
    format!("/run/quorate-{}.port", pooler.component())
}

/// Returns whether a path is PgBouncer's copy of `server_certificate`.
pub fn is_foreign_certificate(path: &str) -> bool {
    Pooler::ALL.into_iter().any(|pooler| path == format!("{}/{FOREIGN_CERTIFICATE}", directory(pooler)))
}

fn directory(pooler: Pooler) -> String {
    format!("/etc/{}", pooler.component())
}

/// The variables of all templates.
#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches of the templates")]
struct Variables<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    service: &'static str,
    /// Whether this is the process for the replicas.
    reads: bool,
    program: &'static str,
    python: &'static str,
    node_program: &'static str,
    directory: String,
    runtime_directory: String,
    port_file: String,
    port: u16,
    low_port: bool,
    upstream_port: u16,
    auth_user: &'static str,
    auth_database: &'static str,
    allow_from: Vec<String>,
    password_method: &'static str,
    client_sslmode: &'static str,
    server_sslmode: &'static str,
    certificate: Option<String>,
    authority: String,
    mode: PoolMode,
    resets_after_transaction: bool,
    has_session_pools: bool,
    databases: Vec<Database<'a>>,
    pool_size: u32,
    largest_pool_size: u32,
    max_clients: u32,
    open_files: u32,
    query_wait_timeout: u32,
    #[serde(flatten)]
    protection: parts::Protection<'a>,
}

#[derive(Serialize)]
struct Database<'a> {
    name: &'a str,
    mode: PoolMode,
    pool_size: u32,
}

impl<'a> Variables<'a> {
    fn new(pooler: Pooler, node: &NodeInputs<'a>) -> Self {
        let cluster = node.inputs.cluster;
        let (settings, port) = (&cluster.pgbouncer, cluster.port(pooler.endpoint()));
        let connections = haproxy::connections(node);
        let slots = if pooler == Pooler::Primary { connections.primary.server } else { connections.replicas.server };
        let pool_size = settings.pool_size.unwrap_or_else(|| default_pool_size(cluster, slots)).min(slots);
        let databases = settings.databases.iter().map(|database| Database {
            name: database.name.as_str(),
            mode: database.mode.unwrap_or(settings.mode),
            pool_size: database.pool_size.unwrap_or(pool_size).min(slots),
        });
        let certificate = if cluster.server_certificate.is_some() { FOREIGN_CERTIFICATE } else { "pgbouncer.pem" };
        Self {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            service: pooler.component().as_str(),
            reads: pooler == Pooler::Replicas,
            program: node.platform.pgbouncer_program(),
            python: node.system_python(),
            node_program: program::INSTALLED,
            directory: directory(pooler),
            runtime_directory: format!("/run/{}", pooler.component()),
            port_file: port_file(pooler),
            port,
            low_port: port < 1024,
            upstream_port: cluster.port(pooler.upstream()),
            auth_user: POOLER_ROLE,
            auth_database: POOLER_AUTH_DATABASE,
            allow_from: allowed_networks(cluster),
            password_method: cluster.postgresql.password_method(),
            client_sslmode: match cluster.tls {
                Tls::Off => "disable",
                _ if cluster.enforces(node.inputs.access().tls) => "require",
                Tls::Allow | Tls::Require => "allow",
            },
            server_sslmode: if cluster.postgresql_is_certified() { "verify-ca" } else { "prefer" },
            certificate: (cluster.tls != Tls::Off).then(|| format!("{}/{certificate}", directory(pooler))),
            authority: format!("{}/ca.pem", directory(pooler)),
            mode: settings.mode,
            resets_after_transaction: settings.reset && settings.uses(PoolMode::Transaction),
            has_session_pools: settings.uses(PoolMode::Session),
            pool_size,
            largest_pool_size: databases.clone().map(|database| database.pool_size).fold(pool_size, u32::max),
            databases: databases.collect(),
            max_clients: settings.max_clients,
            // The limit does not follow the settings, because a change of the unit needs a restart.
            open_files: 262_144,
            query_wait_timeout: settings.query_wait_timeout,
            protection: parts::protection(node, pooler.component(), &settings.unit),
        }
    }
}

/// Divides half of HAProxy's `slots` among the databases. The other half stays available to the direct clients.
fn default_pool_size(cluster: &Cluster, slots: u32) -> u32 {
    let declared = cluster.postgresql.databases.iter().map(|database| &database.name);
    let databases: BTreeSet<_> =
        declared.chain(cluster.pgbouncer.databases.iter().map(|database| &database.name)).collect();
    // Only a load balancer sends clients to all proxies at the same time.
    let proxies = if matches!(cluster.entry, EntryAddress::Balancer(_)) { cluster.proxies().count() } else { 1 };
    let shares = u32::try_from(databases.len().max(1) * proxies.max(1)).unwrap_or(u32::MAX);
    (slots / 2 / shares).max(2)
}

/// Returns the networks that may log in. PgBouncer needs a prefix length, and no host bits.
fn allowed_networks(cluster: &Cluster) -> Vec<String> {
    if cluster.allowed_clients().is_empty() {
        return ["0.0.0.0/0", "::/0"].map(str::to_owned).to_vec();
    }
    let own = cluster.nodes.iter().map(|node| node.address).chain(cluster.vip().map(|vip| vip.address));
    let listed = ["127.0.0.0/8", "::1"].into_iter().chain(cluster.allowed_clients().iter().map(String::as_str));
    let networks = own.map(Network::host).chain(listed.filter_map(|text| text.parse().ok()));
    let mut networks: Vec<String> = networks.map(|network| format!("{}/{}", network.first(), network.prefix)).collect();
    // In HAProxy, this network also matches IPv4 clients.
    if networks.iter().any(|network| network == "::/0") {
        networks.push("0.0.0.0/0".to_owned());
    }
    networks
}

pub(super) fn desired(
    pooler: Pooler,
    node: &NodeInputs<'_>,
    templates: &Templates,
) -> Result<DesiredNode, RenderError> {
    let (cluster, secrets, component) = (node.inputs.cluster, node.inputs.secrets, pooler.component());
    let variables = Variables::new(pooler, node);
    let render = |name: &str| templates.render(&format!("pgbouncer/{name}"), &variables);
    let path = |name: &str| format!("{}/{name}", variables.directory);
    let file = |path: &str, text: String| File {
        group: ACCOUNT.to_owned(),
        mode: 0o640,
        ..parts::file(component, path, text, None, Activation::Reload)
    };
    let mut files = Vec::new();
    if let Some(certificate) = &variables.certificate {
        let pem = match &cluster.server_certificate {
            Some(chain) => certificates::with_key(chain, secrets)?,
            None => certificates::of_node(node, Purpose::Pgbouncer)?,
        };
        files.extend([file(&variables.authority, certificates::authority(cluster, secrets)?), file(certificate, pem)]);
    }
    let hba = render("hba")?;
    if !variables.allow_from.iter().all(|network| hba.contains(network)) {
        return Err(TemplateError::Ignores {
            name: "pgbouncer/hba",
            key: "haproxy.allow_from",
            variable: "allow_from",
        }
        .into());
    }
    // The password is hexadecimal. The admin has none, because it logs in by `peer`.
    let users = format!("\"pgbouncer\" \"\"\n\"{POOLER_ROLE}\" \"{}\"\n", node.inputs.secret(&SecretName::Pooler)?);
    let check = parts::check(&["/bin/sh", "-c", CHECK, "quorate", variables.program, "{}"]);
    files.extend([
        file(&path("userlist"), users),
        file(&path("hba"), hba),
        file(&path("ident"), render("ident")?),
        File { check: Some(check), ..file(&path("pgbouncer.ini"), render("pgbouncer.ini")?) },
        parts::unit(node, component, render("pgbouncer.service")?),
    ]);
    if pooler == Pooler::Primary && node.facts.os.family == OsFamily::Debian {
        let (path, text) = ("/etc/needrestart/conf.d/quorate-pgbouncer.conf", render("needrestart.conf")?);
        files.push(File { mode: 0o644, ..parts::file(component, path, text, None, Activation::None) });
    }
    Ok(DesiredNode {
        packages: vec![PACKAGE.to_owned()],
        repositories: postgresql::repository(node, node.postgresql),
        accounts: vec![Account { name: ACCOUNT.to_owned(), home: "/nonexistent".to_owned() }],
        directories: vec![parts::directory(&variables.directory, "root", ACCOUNT, 0o750)],
        files,
        services: vec![Service::of(component)],
        masked: vec![PACKAGE_UNIT.to_owned()],
        ..DesiredNode::default()
    })
}
