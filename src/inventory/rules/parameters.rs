//! PostgreSQL parameters: those that are set elsewhere, that the version lacks, or whose value would not count.

use std::collections::BTreeSet;

use super::parameter_table::{CLUSTER_WIDE, Kind, MINIMUM, OWNED, RECOVERY_TARGET, REMOVE, REPLACED, names, rows};
use super::parameter_value::judge;
use super::{Context, lockout, units};
use crate::cluster::quantity::whole;
use crate::cluster::{Durability, NodeRole, ParameterValue, Tls};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::schema::is_switch_word;
use crate::inventory::text::narrow;
use crate::inventory::tree::show;
use crate::inventory::value::{get, list, parameters};
use crate::message::{Message, ToMessage, msg, phrase};

/// Whose parameter it is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Whose {
    Cluster,
    Node,
    /// A role's or a database's.
    Session,
}

impl Whose {
    /// What becomes of a parameter that PostgreSQL does not know.
    fn fate(self) -> Message {
        match self {
            Self::Session => {
                msg!("PostgreSQL would reject the setting, and `apply` would fail when it sets the parameter.")
            }
            _ => msg!("Patroni would ignore the parameter and only log a warning."),
        }
    }
}

pub(super) fn check(context: &mut Context<'_>) {
    let root = Some(context.root);
    let postgresql = get(root, "postgresql");
    let of = |owner, whose| parameters(owner).iter().map(move |parameter| (parameter, whose));
    let sessions = ["roles", "databases"].into_iter().flat_map(|key| list(postgresql, key));
    let nodes = context.written_nodes();
    let database_nodes = nodes.iter().filter(|node| node.has_role(NodeRole::Database));
    let written = of(postgresql, Whose::Cluster)
        .chain(database_nodes.flat_map(|node| of(Some(node.value), Whose::Node)))
        .chain(sessions.flat_map(|one| of(Some(one), Whose::Session)));
    let version = context.cluster.postgresql.version.filter(|_| context.known(&["postgresql.version"]));
    let names: BTreeSet<&str> = names().collect();
    let mut guesses = 0;
    for (parameter, whose) in written {
        let of_session = whose == Whose::Session;
        let found = (if of_session { for_sessions(parameter) } else { owned(context, parameter) })
            .or_else(|| by_version(context, parameter, whose, version))
            .or_else(|| for_one_node(parameter).filter(|_| whose == Whose::Node))
            .or_else(|| without_its_other_half(context, parameter))
            .or_else(|| units::too_small(parameter, !of_session))
            .or_else(|| full_width(parameter))
            .or_else(|| refused(context, parameter, whose, version))
            .or_else(|| minimum(context, parameter))
            // That one role need not wait for a standby is its own matter.
            .or_else(|| promise(context, parameter).filter(|_| !of_session))
            .or_else(|| misspelt(parameter, whose, &names, &mut guesses))
            .or_else(|| ineffective(parameter, whose, &names))
            .or_else(
                || if of_session { lockout::of_session(parameter) } else { lockout::of_server(context, parameter) },
            )
            .or_else(|| units::doubtful(parameter));
        if let Some(problem) = found {
            context.report(problem);
        }
    }
}

fn text(value: &ParameterValue) -> String {
    value.to_string().to_ascii_lowercase()
}

pub(super) fn is_off(value: &ParameterValue) -> bool {
    matches!(text(value).as_str(), "off" | "no" | "false" | "0")
}

fn owned(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    if let Some((_, why, help)) = OWNED.iter().find(|(owned, ..)| *owned == name) {
        let title = msg!("the parameter `{name}` cannot be set in the inventory");
        return Some(
            Diagnostic::new(Code::OWNED_PARAMETER, parameter.name_span, title)
                .why(why.to_message())
                .help(help.to_message()),
        );
    }
    let value = text(&parameter.value);
    let (why, help) = match name {
        "hot_standby" | "wal_log_hints" if is_off(&parameter.value) => (
            msg!(
                "Patroni always enables this parameter: replicas must accept queries, and pg_rewind needs hint bits in the WAL."
            ),
            REMOVE,
        ),
        "wal_level" if !matches!(value.as_str(), "replica" | "logical") => (
            msg!("Streaming replication requires at least `wal_level: replica`."),
            phrase!("Write `replica` or `logical`, or remove the parameter."),
        ),
        "password_encryption" if value != "scram-sha-256" => (
            msg!("The cluster's pg_hba.conf rules require scram-sha-256, and a stolen MD5 hash is enough to log in."),
            REMOVE,
        ),
        "ssl" if is_off(&parameter.value) && context.cluster.tls != Tls::Off => (
            msg!(
                "The inventory key `tls` controls this parameter. With TLS enabled, replicas do not connect to a leader without TLS."
            ),
            phrase!("Remove the parameter. To disable TLS, set `tls: off`."),
        ),
        // Every session begins with these two, the cluster's own too.
        "default_transaction_read_only" if parameter.value == ParameterValue::Bool(true) => (
            msg!("Every session would start read-only, including the sessions that Patroni uses to manage the leader."),
            phrase!(
                "Remove the parameter. To make one role read-only, set the parameter in `postgresql.roles[].parameters`."
            ),
        ),
        "default_transaction_isolation" if value == "serializable" => (
            msg!(
                "A standby rejects all serializable transactions, including Patroni's, so no replica could be queried or promoted."
            ),
            phrase!("Remove the parameter. An application can use `BEGIN ISOLATION LEVEL SERIALIZABLE` instead."),
        ),
        _ => return None,
    };
    let title = msg!("`{name}: {value}` is not allowed as a server-wide setting", value = show(&value));
    Some(Diagnostic::new(Code::OWNED_PARAMETER, parameter.span, title).why(why).help(help.to_message()))
}

fn by_version(context: &Context<'_>, parameter: &Parameter, whose: Whose, version: Option<u16>) -> Option<Diagnostic> {
    let at = |code, title: Message| {
        let problem = Diagnostic::new(code, parameter.name_span, title);
        match context.value("postgresql.version") {
            Some(version) => problem.also(version.span, msg!("the PostgreSQL version is set here")),
            None => problem,
        }
    };
    let name = parameter.name.as_str();
    let why = whose.fate();
    let versions = rows(name).map(|row| (row.first, row.last)).reduce(|(first, _), (_, last)| (first, last));
    let replaced = REPLACED.iter().find(|(replaced, _)| *replaced == name).map(|(_, help)| *help);
    let gone = versions.map_or(replaced.is_some(), |(_, last)| version.is_some_and(|version| version > last));
    if gone {
        let title = match version {
            Some(version) => msg!("the parameter `{name}` no longer exists in PostgreSQL {version}"),
            None => msg!("the parameter `{name}` no longer exists in any supported PostgreSQL version"),
        };
        let order =
            versions.map(|_| msg!("Before a major upgrade, apply that change with the old `postgresql.version`."));
        let help = Message::sentences([replaced.unwrap_or(REMOVE).to_message()].into_iter().chain(order));
        return Some(at(Code::DROPPED_PARAMETER, title).why(why).help(help));
    }
    if name == "standard_conforming_strings" && is_off(&parameter.value) && version.is_some_and(|version| version >= 19)
    {
        let title = msg!("`{name}` cannot be turned off in PostgreSQL 19 and later");
        return Some(at(Code::PARAMETER_VALUE, title).why(msg!("PostgreSQL rejects the value.")).help(msg!(
            "Change the applications to `E'…'` strings, and remove the parameter. Before a major upgrade, apply that change with the old `postgresql.version`."
        )));
    }
    let (since, _) = versions?;
    let version = version.filter(|version| *version < since)?;
    Some(
        at(
            Code::FUTURE_PARAMETER,
            msg!("the parameter `{name}` does not exist in PostgreSQL {version}; it was added in {since}"),
        )
        .why(why)
        .help(msg!("Remove the parameter, or use `version: {since}` or later.")),
    )
}

/// A value that PostgreSQL does not take. Without a version only what no supported one takes is certain.
fn refused(context: &Context<'_>, parameter: &Parameter, whose: Whose, version: Option<u16>) -> Option<Diagnostic> {
    let text = parameter.value.to_string();
    let (asked, others): (Vec<_>, Vec<_>) = rows(parameter.name.as_str())
        .partition(|row| version.is_none_or(|version| (row.first..=row.last).contains(&version)));
    let mut wrong = None;
    for row in &asked {
        wrong = Some(judge(row, &text).err()?);
    }
    let wrong = wrong?;
    let mut problem = Diagnostic::new(Code::PARAMETER_VALUE, parameter.span, wrong.reason);
    if let Some(version) = context.value("postgresql.version")
        && others.iter().any(|row| judge(row, &text).is_ok())
    {
        problem = problem
            .also(version.span, msg!("this PostgreSQL version rejects the value, but another version accepts it"));
    }
    let why = match whose {
        Whose::Session => whose.fate(),
        _ => msg!("Patroni would ignore or change this value, with at most a warning in its log."),
    };
    Some(problem.why(why).help(wrong.help))
}

fn for_one_node(parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    CLUSTER_WIDE.contains(&name).then(|| {
        Diagnostic::new(Code::CLUSTER_WIDE, parameter.name_span, msg!("the parameter `{name}` cannot be set for a single node"))
            .why(msg!("This parameter must be the same on all nodes. Patroni reads it only from its dynamic configuration and ignores a node's own value."))
            .help(msg!("Move the parameter to `postgresql.parameters`."))
    })
}

/// A certificate and its key: the server takes what is not named from the cluster's own, and does not start with halves of two.
fn without_its_other_half(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let other = match name {
        "ssl_cert_file" => "ssl_key_file",
        "ssl_key_file" => "ssl_cert_file",
        _ => return None,
    };
    let cluster = context.cluster;
    let is_set = cluster.postgresql.parameters.keys().any(|name| name.as_str() == other)
        || cluster.database_nodes().any(|node| node.has_own(other));
    (cluster.tls != Tls::Off && !is_set).then(|| {
        Diagnostic::new(Code::MISSING_KEY, parameter.name_span, msg!("`{name}` is set without `{other}`"))
            .why(msg!("The missing parameter defaults to a file that quorate generates. The certificate and the key would not match, and PostgreSQL would not start."))
            .help(msg!("Set `{other}` too. Both parameters can name the same file."))
    })
}

fn for_sessions(parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let of_server = OWNED.iter().any(|(owned, ..)| *owned == name) || rows(name).any(|row| row.of_server);
    of_server.then(|| {
        Diagnostic::new(
            Code::SERVER_WIDE,
            parameter.name_span,
            msg!("the parameter `{name}` cannot be set for a role or a database"),
        )
        .why(msg!("PostgreSQL accepts this parameter only as a server-wide setting."))
        .help(msg!("Move the parameter to `postgresql.parameters`, or remove it."))
    })
}

fn minimum(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let (_, least, default) = MINIMUM.iter().find(|(known, ..)| *known == name)?;
    let number = parameter.value.whole()?;
    if number < *least {
        let title = msg!("`{name}` is {number}, but Patroni's minimum is {least}");
        return Some(
            Diagnostic::new(Code::PARAMETER_MINIMUM, parameter.span, title)
                .why(msg!("Patroni would log a warning and use its default of {default} instead."))
                .help(msg!("Set the parameter to {least} or more, or remove it.")),
        );
    }
    let nodes = i64::try_from(context.cluster.database_nodes().count()).ok()?;
    // Every other database node streams, and a new one is copied over one more connection.
    let needed = match name {
        "max_wal_senders" => nodes + 1,
        "max_replication_slots" => nodes,
        _ => return None,
    };
    (number < needed).then(|| {
        Diagnostic::new(
            Code::PARAMETER_MINIMUM,
            parameter.span,
            msg!("`{name}` is {number}, which is too low for {nodes} database nodes"),
        )
        .why(msg!(
            "Each replica uses one WAL sender and one replication slot, and creating a replica needs additional ones."
        ))
        .help(msg!(
            "Set the parameter to {needed} or more. The recommended value is {default}.",
            default = context.cluster.default_replication_slots()
        ))
    })
}

/// Full-width digits and letters, which PostgreSQL does not read as a number, a unit or a keyword.
fn full_width(parameter: &Parameter) -> Option<Diagnostic> {
    let (name, value) = (parameter.name.as_str(), parameter.value.to_string());
    let ascii: String = value.chars().map(|c| narrow(c).unwrap_or(c)).collect();
    let is_wide = |c: char| narrow(c).is_some_and(|ascii| ascii.is_ascii_alphanumeric());
    let is_number = crate::cluster::quantity::split(&ascii, false).is_some() && ascii.is_ascii();
    if !(value.contains(is_wide) || is_number && ascii != value) {
        return None;
    }
    let is_switch = ["on", "off", "true", "false", "yes", "no"].contains(&ascii.to_ascii_lowercase().as_str());
    // The type of an extension's parameter is unknown. Free text may contain full-width characters on purpose.
    let may_be_text = parameter.is_quoted && !name.starts_with("pg_") && !name.starts_with("auto_explain.");
    let is_wrong = rows(name).next().map_or(!may_be_text && (is_number || is_switch), |row| row.kind != Kind::Text);
    let title = msg!("the value of `{name}` has full-width characters: `{value}`", value = show(&value));
    let problem = Diagnostic::new(Code::PARAMETER_VALUE, parameter.span, title)
        .why(msg!("PostgreSQL reads only ASCII characters as numbers, units and keywords."))
        .help(msg!("Write `{value}`.", value = show(&ascii)));
    if is_wrong { Some(problem) } else { ascii.is_ascii().then(|| problem.warning()) }
}

/// A name that PostgreSQL doesn't know, close to one that it does. Others get a warning: this list may be older than PostgreSQL.
fn misspelt(parameter: &Parameter, whose: Whose, known: &BTreeSet<&str>, guesses: &mut usize) -> Option<Diagnostic> {
    // Comparing names takes time; nobody writes so many that this list doesn't know.
    const MOST: usize = 20;
    let name = parameter.name.as_str();
    if name.contains('.') || *guesses >= MOST || known.contains(name) {
        return None;
    }
    *guesses += 1;
    let names: Vec<&str> = known.iter().copied().collect();
    let close = similar::get_close_matches(name, &names, 1, 0.85).first().copied()?;
    Some(
        Diagnostic::new(Code::UNKNOWN_PARAMETER, parameter.name_span, msg!("PostgreSQL has no parameter `{name}`"))
            .why(whose.fate())
            .help(msg!("Did you mean `{close}`?")),
    )
}

/// Warns about a parameter that Patroni drops or replaces, and about a delayed replica.
fn ineffective(parameter: &Parameter, whose: Whose, known: &BTreeSet<&str>) -> Option<Diagnostic> {
    let (name, value) = (parameter.name.as_str(), &parameter.value);
    let (title, why) = match name {
        "recovery_min_apply_delay" if whole(&value.to_string(), "ms") != Some(0) => (
            msg!("use the node's key `delay` for a delayed replica"),
            msg!("With this parameter alone, the replica can be promoted and get reads, and its delay counts as lag."),
        ),
        "recovery_target_inclusive" => (msg!("Patroni discards the parameter `{name}`"), RECOVERY_TARGET.to_message()),
        "wal_keep_size" if value.bytes_of_megabytes().is_some_and(|bytes| bytes < 16 << 20) => (
            msg!("`{name}` is {number}, but Patroni's minimum is {least}", number = value, least = "16MB"),
            msg!("Patroni would log a warning and use its default of {default} instead.", default = "128MB"),
        ),
        _ if name.ends_with("_preload_libraries") && is_switch_word(&value.to_string()) => (
            msg!("`{text}` is read as a name, and turns nothing on or off", text = value),
            msg!("PostgreSQL fails if it cannot find a library that it must preload."),
        ),
        // `pg_settings` does not list it.
        "role" if whose == Whose::Session => return None,
        _ if !name.contains('.') && !known.contains(name) => {
            (msg!("`{name}` is not a known PostgreSQL parameter"), whose.fate())
        }
        _ => return None,
    };
    Some(Diagnostic::new(Code::MISREAD, parameter.name_span, title).why(why).help(REMOVE.to_message()).warning())
}

/// Settings that would silently take back what `durability` promises.
fn promise(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let (name, value) = (parameter.name.as_str(), text(&parameter.value));
    let why = match name {
        "fsync" | "full_page_writes" if is_off(&parameter.value) => {
            msg!(
                "An operating system crash or a power failure could corrupt the data beyond repair, and the corruption could spread to the replicas."
            )
        }
        "synchronous_commit"
            if (is_off(&parameter.value) || value == "local") && context.cluster.durability != Durability::Async =>
        {
            msg!("Commits would not wait for a synchronous standby, although `durability` requires it.")
        }
        "autovacuum" if is_off(&parameter.value) => {
            msg!(
                "Without autovacuum, tables bloat and the risk of a write outage from transaction ID wraparound increases."
            )
        }
        _ => return None,
    };
    let mut problem =
        Diagnostic::new(Code::DURABILITY, parameter.span, msg!("`{name}: {value}` is unsafe for this cluster"))
            .why(why);
    if let Some(durability) = context.value("durability").filter(|_| name == "synchronous_commit") {
        problem = problem.also(durability.span, msg!("requires synchronous replication"));
    }
    Some(problem.help(if name == "synchronous_commit" {
        msg!("Remove the parameter, or set `durability: async`. Individual sessions can still use `SET synchronous_commit`.")
    } else {
        REMOVE.to_message()
    }))
}
