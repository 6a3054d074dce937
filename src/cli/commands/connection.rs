//! `quorate connection`.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::ExitCode;

use clap::ValueEnum;
use quorate::cluster::{
    ClientSettings, ClientTls, Cluster, Endpoint, JDBC_SOCKET_TIMEOUT, ObjectName, Secret, SecretName, Secrets, Tls,
};
use quorate::message::{msg, phrase};
use quorate::report::plain;

use super::certs;
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::options::InvalidValue;
use crate::cli::{files, help, output};

/// Options of `connection`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
#[expect(clippy::struct_excessive_bools, reason = "these are the flags of a command")]
pub(crate) struct Connection {
    /// A role in `postgresql.roles` of the inventory
    #[arg(value_name = "ROLE")]
    role: String,
    /// Connect to this database (default: the database that the role owns, or the only database in the inventory)
    #[arg(short, long, value_name = "NAME", value_parser = |text: &str| ObjectName::new(text).map_err(|error| InvalidValue(error.0)))]
    database: Option<ObjectName>,
    /// Use the port for read-only queries on the replicas
    #[arg(long)]
    replica: bool,
    /// Use the port of this entry of `haproxy.routes`
    #[arg(long, value_name = "NAME", conflicts_with_all = ["replica", "pooled"])]
    route: Option<String>,
    /// Connect through PgBouncer
    #[arg(long)]
    pooled: bool,
    /// Connect to the leader without a proxy (default if the VIP follows the leader)
    #[arg(long, conflicts_with_all = ["replica", "route", "pooled"])]
    direct: bool,
    /// Include the password of the role
    #[arg(long)]
    with_password: bool,
    /// Use this path for the CA file on the client, and do not write a file
    #[arg(long, value_name = "FILE", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    ca_file: Option<String>,
    /// Print only this connection string, for scripts
    #[arg(long, value_enum, value_name = "FORMAT")]
    format: Option<Format>,
}

/// The kinds of connection string.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// A URI for psql and pgx
    Uri,
    /// A URL for pgjdbc
    Jdbc,
    /// Keywords and values for libpq, with TCP keepalives
    Libpq,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The connection strings verify the server certificate. Without `--ca-file`, the CA certificate is written next to the inventory, for example to `quorate.ca.pem`. No host is contacted."
        )],
        &[
            ("quorate connection app", phrase!("Print all connection strings for the role app")),
            (
                "quorate connection report -d app --replica --format jdbc",
                phrase!("Print the JDBC URL for read-only queries"),
            ),
        ],
    )
}

/// Prints the connection strings.
pub(crate) fn run(context: &Context, verb: &Connection) -> Result<ExitCode, Failure> {
    if context.json && verb.format.is_some() {
        return Err(Failure::usage(
            msg!("--json cannot be used with --format"),
            msg!("Use only one of these options."),
        ));
    }
    let mut cluster = context.cluster()?;
    let user = login_role(&cluster, &verb.role)?;
    let (port, is_direct) = match &verb.route {
        Some(name) => (route_port(&cluster, name)?, false),
        None => endpoint(&cluster, verb).map(|endpoint| (cluster.port(endpoint), endpoint == Endpoint::Postgresql))?,
    };
    let database = database(context, &cluster, &user, verb.database.as_ref())?;
    // With `--ca-file`, the command also works for a user who has no access to the secrets.
    let needs_secrets = verb.with_password || (cluster.tls != Tls::Off && verb.ca_file.is_none());
    let secrets = if needs_secrets { context.checked_secrets(&mut cluster)? } else { Secrets::default() };
    let settings = ClientSettings {
        hosts: if is_direct { cluster.direct_hosts() } else { cluster.client_hosts() },
        finds_primary: is_direct && cluster.leader_vip().is_none(),
        port,
        password: secrets.get(&SecretName::Role(user.to_string())).filter(|_| verb.with_password).cloned(),
        tls: tls(context, &cluster, &secrets, verb.ca_file.as_deref())?,
        database,
        user,
    };
    if settings.password.as_ref().is_some_and(Secret::hides_password) {
        return Err(Failure::usage(
            msg!("the secrets file does not have the password of role `{role}` in plain text", role = settings.user),
            msg!(
                "If an application still has such a password, enter it with `quorate secrets edit`. To set a new one, run `quorate secrets rotate KEY`."
            ),
        ));
    }
    if context.json {
        return context.result(&serde_json::json!({
            "uri": settings.uri(),
            "jdbc": settings.jdbc(),
            "libpq": settings.libpq(),
            "hosts": settings.hosts,
            "port": settings.port,
            "database": settings.database.as_str(),
            "user": settings.user.as_str(),
            "password": settings.password.as_ref().map(Secret::expose),
            "sslmode": settings.tls.mode(),
            "ca_file": settings.tls.ca_file(),
        }));
    }
    let (uri, jdbc, libpq) = (settings.uri(), settings.jdbc(), settings.libpq());
    let text = match verb.format {
        Some(Format::Uri) => uri,
        Some(Format::Jdbc) => jdbc,
        Some(Format::Libpq) => libpq,
        None => format!("URI    {uri}\nJDBC   {jdbc}\nlibpq  {libpq}"),
    };
    if plain(&text) != text {
        context.warning(msg!("the libpq string contains a character that cannot be printed; use the URI or `--json`"));
    }
    output::print(&(text + "\n"));
    if verb.format.is_none() {
        explain(context, verb, &settings);
        if cluster.has_endpoint(Endpoint::PooledPrimary) && !verb.pooled && verb.route.is_none() {
            context.hint(msg!("Add `--pooled` to connect through PgBouncer."));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the port of an entry of `haproxy.routes`.
fn route_port(cluster: &Cluster, name: &str) -> Result<u16, Failure> {
    cluster.named_routes().find(|(other, _)| *other == name).map(|(_, route)| route.port).ok_or_else(|| {
        let names: Vec<&str> = cluster.named_routes().map(|(name, _)| name).collect();
        let hint = if names.is_empty() {
            msg!("Add it to `haproxy.routes` in the inventory, and run `quorate apply`.")
        } else {
            msg!("Specify one of these routes: {routes}.", routes = names.join(", "))
        };
        Failure::usage(msg!("the route `{name}` is not in the inventory"), hint)
    })
}

/// Returns the port that the options select.
fn endpoint(cluster: &Cluster, verb: &Connection) -> Result<Endpoint, Failure> {
    let replicates = cluster.postgresql.roles.iter().any(|role| role.name.as_str() == verb.role && role.replication);
    match (verb.pooled, verb.replica) {
        (false, false) if verb.direct && !cluster.has_direct_clients() => Err(Failure::usage(
            msg!("the cluster accepts no direct connections"),
            msg!("Omit `--direct`, or set `postgresql.direct_from` in the inventory and run `quorate apply`."),
        )),
        (false, false) if verb.direct || cluster.leader_vip().is_some() => Ok(Endpoint::Postgresql),
        (false, false) => Ok(Endpoint::Primary),
        (false, true) => Ok(Endpoint::Replicas),
        (true, _) if !cluster.has_endpoint(Endpoint::PooledPrimary) => Err(Failure::usage(
            msg!("the cluster has no PgBouncer"),
            msg!("Omit `--pooled`, or set `pgbouncer: on` in the inventory and run `quorate apply`."),
        )),
        (true, _) if replicates => Err(Failure::usage(
            msg!("role `{name}` cannot log in through PgBouncer, because it has `replication: yes`", name = verb.role),
            msg!("Omit `--pooled`."),
        )),
        (true, false) => Ok(Endpoint::PooledPrimary),
        (true, true) => Ok(Endpoint::PooledReplicas),
    }
}

/// Prints on standard error what the user must know before using the connection strings.
fn explain(context: &Context, verb: &Connection, settings: &ClientSettings) {
    if let Some(path) = settings.tls.ca_file().filter(|_| verb.ca_file.is_none()) {
        context.hint(msg!("The CA certificate is in {path}. For a client on another machine, copy the file and pass its path there to `--ca-file`."));
    }
    context.hint(msg!(
        "For psycopg and other libpq clients, prefer the libpq string, which has TCP keepalives. In the JDBC URL, `socketTimeout` aborts queries after {seconds} seconds; increase it for longer queries.",
        seconds = JDBC_SOCKET_TIMEOUT
    ));
    if verb.pooled {
        context.hint(msg!(
            "A pooled client waits during a switchover, so its timeouts must be longer than a switchover takes."
        ));
    }
    if !verb.with_password {
        context.hint(msg!("Add `--with-password` to include the password."));
    }
}

/// Returns the role of that name, if the inventory has it and it can log in.
fn login_role(cluster: &Cluster, name: &str) -> Result<ObjectName, Failure> {
    let roles = &cluster.postgresql.roles;
    let message = match roles.iter().find(|role| role.name.as_str() == name) {
        Some(role) if role.login => return Ok(role.name.clone()),
        Some(_) => msg!("role `{name}` cannot log in, because the inventory sets `login: no`"),
        None => msg!("role `{name}` is not in the inventory"),
    };
    let names: Vec<&str> = roles.iter().filter(|role| role.login).map(|role| role.name.as_str()).collect();
    let hint = if names.is_empty() {
        msg!("Add a role to `postgresql.roles` in the inventory, then run `quorate secrets add` and `quorate apply`.")
    } else {
        msg!("Specify one of these roles: {roles}.", roles = names.join(", "))
    };
    Err(Failure::usage(message, hint))
}

/// Returns the named database, or else the only one that the role owns, or else the only one in the inventory.
fn database(
    context: &Context,
    cluster: &Cluster,
    role: &ObjectName,
    named: Option<&ObjectName>,
) -> Result<ObjectName, Failure> {
    let all = &cluster.postgresql.databases;
    if let Some(name) = named {
        if name.as_str() != "postgres" && all.iter().all(|database| database.name != *name) {
            context.warning(msg!("database `{name}` is not in the inventory", name = name.as_str()));
        }
        return Ok(name.clone());
    }
    let owns_any = all.iter().any(|database| database.owner == *role);
    let choices: Vec<_> = all.iter().filter(|database| !owns_any || database.owner == *role).collect();
    let hint = match choices.as_slice() {
        [only] => return Ok(only.name.clone()),
        [] => msg!("Add a database to `postgresql.databases` in the inventory, or pass `--database NAME`."),
        several => {
            let listed: Vec<&str> = several.iter().map(|database| database.name.as_str()).collect();
            msg!("Pass one of these databases to `--database`: {databases}.", databases = listed.join(", "))
        }
    };
    Err(Failure::usage(msg!("choose the database that role `{name}` connects to", name = role.as_str()), hint))
}

/// Returns the client's TLS settings. Writes the CA file unless the user has named one.
fn tls(context: &Context, cluster: &Cluster, secrets: &Secrets, ca_file: Option<&str>) -> Result<ClientTls, Failure> {
    let has_other_ca = cluster.gives("ssl_cert_file");
    let has_tls = cluster.tls != Tls::Off || cluster.gives("ssl");
    if !has_tls {
        if ca_file.is_some() {
            context.warning(msg!("`--ca-file` is ignored, because the cluster does not use TLS"));
        }
        return Ok(ClientTls::Disable);
    }
    if let Some(path) = ca_file {
        return Ok(ClientTls::Verify(path.to_owned()));
    }
    if cluster.tls == Tls::Off {
        return Ok(ClientTls::Prefer);
    }
    if has_other_ca {
        return Err(Failure::usage(
            msg!("the server certificate is not from the cluster's own CA, so quorate cannot provide the CA file"),
            msg!("Pass the path of your CA's root certificate on the client to `--ca-file`."),
        ));
    }
    let (path, certificate) = (context.inventory.with_extension("ca.pem"), certs::client_ca(cluster, secrets)?);
    write_public(&path, &certificate).map(ClientTls::Verify).map_err(|error| {
        Failure::usage(
            msg!("could not write the CA file {path}: {error}", path = path.display()),
            msg!("Save the output of `quorate certs ca` to a file, and pass its path to `--ca-file`."),
        )
    })
}

/// Writes a file that every user can read, unless it already has that content. Returns its absolute path.
fn write_public(path: &Path, content: &str) -> std::io::Result<String> {
    if std::fs::read_to_string(path).ok().as_deref() != Some(content) {
        files::replace(path, content.as_bytes())?;
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o644))?;
    }
    let absolute = std::path::absolute(path)?.into_os_string();
    absolute.into_string().map_err(|_| std::io::ErrorKind::InvalidFilename.into())
}
