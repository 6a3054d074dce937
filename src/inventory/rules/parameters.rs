//! PostgreSQL parameters: those that are set elsewhere, that the version lacks, or whose value would not count.

use std::collections::BTreeSet;

use super::parameter_table::{CLUSTER_WIDE, Kind, MINIMUM, OWNED, REPLACED, UNITS, names, rows};
use super::parameter_value::judge;
use super::{Context, lockout};
use crate::cluster::{Durability, ParameterValue, Tls};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::text::narrow;
use crate::inventory::tree::show;
use crate::inventory::value::{get, list, parameters};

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
    const fn fate(self) -> &'static str {
        match self {
            Self::Session => "PostgreSQL would refuse it, and the run would end there",
            _ => "Patroni would leave it out, with no more than a warning in its log",
        }
    }
}

pub(super) fn check(context: &mut Context<'_>) {
    let root = Some(context.root);
    let postgresql = get(root, "postgresql");
    let of = |owner, whose| parameters(owner).iter().map(move |parameter| (parameter, whose));
    let sessions = ["roles", "databases"].into_iter().flat_map(|key| list(postgresql, key));
    let written = of(postgresql, Whose::Cluster)
        .chain(list(root, "nodes").iter().flat_map(|node| of(Some(node), Whose::Node)))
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
            .or_else(|| unit(parameter, whose))
            .or_else(|| full_width(parameter))
            .or_else(|| refused(context, parameter, whose, version))
            .or_else(|| minimum(context, parameter))
            // That one role need not wait for a standby is its own matter.
            .or_else(|| promise(context, parameter).filter(|_| !of_session))
            .or_else(|| misspelt(parameter, whose, &names, &mut guesses))
            .or_else(
                || if of_session { lockout::of_session(parameter) } else { lockout::of_server(context, parameter) },
            );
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
        let title = format!("`{name}` is not set among the parameters");
        return Some(Diagnostic::new(Code::OWNED_PARAMETER, parameter.name_span, title).why(*why).help(*help));
    }
    let value = text(&parameter.value);
    let (why, help) = match name {
        "hot_standby" | "wal_log_hints" if is_off(&parameter.value) => {
            ("Patroni keeps it on: replicas must answer, and pg_rewind must be able to repair", "delete it")
        }
        "wal_level" if !matches!(value.as_str(), "replica" | "logical") => {
            ("replicas need at least `replica`", "write replica or logical, or delete it")
        }
        "password_encryption" if value != "scram-sha-256" => {
            ("md5 hashes are as good as the password itself, and pg_hba asks for scram-sha-256", "delete it")
        }
        "ssl" if is_off(&parameter.value) && context.cluster.tls != Tls::Off => {
            ("`tls` decides it, and replicas follow no leader that does not encrypt", "write `tls: off`, or delete it")
        }
        // Every session begins with these two, the cluster's own too.
        "default_transaction_read_only" if parameter.value == ParameterValue::Bool(true) => (
            "no session could write any more, nor could Patroni work with the leader",
            "delete it; `ALTER ROLE name SET default_transaction_read_only = on` is for one role",
        ),
        "default_transaction_isolation" if value == "serializable" => (
            "a standby refuses every query of such a session, Patroni's own too: no replica could be read or take over",
            "delete it; an application asks for it itself: `BEGIN ISOLATION LEVEL SERIALIZABLE`",
        ),
        _ => return None,
    };
    let title = format!("`{name}` can't be `{}` here", show(&value));
    Some(Diagnostic::new(Code::OWNED_PARAMETER, parameter.span, title).why(why).help(help))
}

fn by_version(context: &Context<'_>, parameter: &Parameter, whose: Whose, version: Option<u16>) -> Option<Diagnostic> {
    let at = |code, title: String| {
        let problem = Diagnostic::new(code, parameter.name_span, title);
        match context.value("postgresql.version") {
            Some(version) => problem.also(version.span, "the version"),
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
            Some(version) => format!("PostgreSQL {version} has no `{name}` any more"),
            None => format!("no supported PostgreSQL has `{name}` any more"),
        };
        return Some(at(Code::DROPPED_PARAMETER, title).why(why).help(replaced.unwrap_or("delete it")));
    }
    let (since, _) = versions?;
    let version = version.filter(|version| *version < since)?;
    Some(
        at(Code::FUTURE_PARAMETER, format!("PostgreSQL {version} does not have `{name}` yet; it came with {since}"))
            .why(why)
            .help(format!("delete it, or write `version: {since}`")),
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
        problem = problem.also(version.span, "another version would take it");
    }
    let why = match whose {
        Whose::Session => whose.fate(),
        _ => "it would be changed or left out, and at most a line in Patroni's log would say so",
    };
    Some(problem.why(why).help(wrong.help))
}

fn for_one_node(parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    CLUSTER_WIDE.contains(&name).then(|| {
        Diagnostic::new(Code::CLUSTER_WIDE, parameter.name_span, format!("`{name}` can't differ between nodes"))
            .why("a replica with less than the leader stops; Patroni takes it from the cluster's settings alone and ignores it here")
            .help("write it under `postgresql.parameters`")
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
        || cluster.nodes.iter().any(|node| node.has_own(other));
    (cluster.tls != Tls::Off && !is_set).then(|| {
        Diagnostic::new(Code::MISSING_KEY, parameter.name_span, format!("`{name}` has no `{other}`"))
            .why("PostgreSQL would take the other half from the cluster's own certificate, and not start")
            .help(format!("write `{other}` beside it; one file may hold both"))
    })
}

fn for_sessions(parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let of_server = OWNED.iter().any(|(owned, ..)| *owned == name) || rows(name).any(|row| row.of_server);
    of_server.then(|| {
        Diagnostic::new(Code::SERVER_WIDE, parameter.name_span, format!("`{name}` is the server's, not a session's"))
            .why("PostgreSQL refuses to give a role or database a value of its own")
            .help("write it under `postgresql.parameters`, or delete it")
    })
}

fn minimum(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let (_, least, default) = MINIMUM.iter().find(|(known, ..)| *known == name)?;
    let number = parameter.value.whole()?;
    if number < *least {
        let title = format!("`{name}` is {number}, and Patroni takes nothing below {least}");
        return Some(
            Diagnostic::new(Code::PARAMETER_MINIMUM, parameter.span, title)
                .why(format!("Patroni would log a warning and use its default {default} instead"))
                .help(format!("write {least} or more, or delete it")),
        );
    }
    let nodes = i64::try_from(context.cluster.nodes.len()).ok()?;
    // Every other node streams, and a new one is copied over one more connection.
    let needed = match name {
        "max_wal_senders" => nodes + 1,
        "max_replication_slots" => nodes,
        _ => return None,
    };
    (number < needed).then(|| {
        Diagnostic::new(
            Code::PARAMETER_MINIMUM,
            parameter.span,
            format!("`{name}` is {number}, too few for {nodes} nodes"),
        )
        .why("each replica takes one, and copying a new replica takes more")
        .help(format!("write {needed} or more; 10 is a good value"))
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
    let title = format!("the value of `{name}` has full-width characters: `{}`", show(&value));
    let problem = Diagnostic::new(Code::PARAMETER_VALUE, parameter.span, title)
        .why("PostgreSQL reads only ASCII characters as numbers, units and keywords")
        .help(format!("write `{}`", show(&ascii)));
    if is_wrong { Some(problem) } else { ascii.is_ascii().then(|| problem.warning()) }
}

fn unit(parameter: &Parameter, whose: Whose) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let (_, believed, meant) = UNITS.iter().find(|(known, ..)| *known == name)?;
    let number = parameter.value.whole().filter(|number| *number > 0 && number < believed)?;
    let row = rows(name).last()?;
    let Kind::Number { unit, .. } = row.kind else { return None };
    let (what, literal) = match unit {
        "8kB" => ("pages of 8 kB", format!("{}kB", number.checked_mul(8)?)),
        unit => (unit, format!("{number}{unit}")),
    };
    let locks_out = whose != Whose::Session && lockout::is_too_short(name, &literal);
    let help = if judge(&row, &literal).is_ok() && !locks_out {
        format!("write {literal} if you mean it, {number}{meant} otherwise")
    } else {
        format!("write {number}{meant}")
    };
    Some(
        Diagnostic::new(Code::UNIT, parameter.span, format!("`{name}: {number}` means {number} {what}"))
            .why("a number without a unit is read in the parameter's own unit, and this one is suspiciously small")
            .help(help),
    )
}

/// A name that PostgreSQL doesn't know, close to one that it does. Others pass: this list may be older than PostgreSQL.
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
        Diagnostic::new(Code::UNKNOWN_PARAMETER, parameter.name_span, format!("PostgreSQL has no parameter `{name}`"))
            .why(whose.fate())
            .help(format!("did you mean `{close}`?")),
    )
}

/// Settings that would silently take back what `durability` promises.
fn promise(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let (name, value) = (parameter.name.as_str(), text(&parameter.value));
    let why = match name {
        "fsync" | "full_page_writes" if is_off(&parameter.value) => {
            "after a crash the data may be damaged beyond repair, and replicas copy the damage"
        }
        "synchronous_commit"
            if (is_off(&parameter.value) || value == "local") && context.cluster.durability != Durability::Async =>
        {
            "commits would not wait for a standby, whatever `durability` says"
        }
        "autovacuum" if is_off(&parameter.value) => {
            "without autovacuum the database stops when transaction ids run out"
        }
        _ => return None,
    };
    let mut problem =
        Diagnostic::new(Code::DURABILITY, parameter.span, format!("`{name}: {value}` gives up what was promised"))
            .why(why);
    if let Some(durability) = context.value("durability").filter(|_| name == "synchronous_commit") {
        problem = problem.also(durability.span, "the promise");
    }
    Some(problem.help(if name == "synchronous_commit" {
        "delete it, or write `durability: async`; single sessions may still `SET synchronous_commit`"
    } else {
        "delete it"
    }))
}
