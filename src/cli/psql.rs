//! `quorate psql`.

use std::process::ExitCode;

use quorate::cluster::{NodeName, exit};
use quorate::host::{Command, as_root};
use quorate::message::{Message, ToMessage, msg, phrase};

use super::context::Context;
use super::failure::Failure;

/// Options of `psql`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Psql {
    /// Connect to this node, regardless of its role
    #[arg(value_name = "NODE", conflicts_with_all = ["leader", "replica"])]
    node: Option<String>,
    /// Connect to the leader (default)
    #[arg(long)]
    leader: bool,
    /// Connect to a replica
    #[arg(long, conflicts_with = "leader")]
    replica: bool,
    /// Arguments for psql, after `--`
    #[arg(last = true, value_name = "ARGS")]
    args: Vec<String>,
}

fn details() -> String {
    super::help::details(
        &[phrase!(
            "psql runs on the node over SSH and connects as the superuser `postgres` through the local socket. It needs no password and does not use the VIP."
        )],
        &[
            ("quorate psql", phrase!("Open a session on the leader")),
            ("quorate psql --replica -- -d app -c 'TABLE t'", phrase!("Run one statement on a replica")),
            ("quorate psql db03 -- -l", phrase!("List the databases on db03")),
        ],
    )
}

/// Arguments: the port, psql's own. Which programs are this node's, the last run has written down there.
const PSQL: &str = include_str!("psql.sh");

/// Finds the node, and runs psql there.
pub(crate) fn run(context: &Context, verb: &Psql) -> Result<ExitCode, Failure> {
    context.refuse_json()?;
    let postgresql = context.cluster()?.postgresql;
    let port = postgresql.port.to_string();
    let node = match &verb.node {
        Some(name) => context.node(name)?,
        None => find(context, &port, verb.replica)?,
    };
    let databases: Vec<&str> = postgresql.databases.iter().map(|database| database.name.as_str()).collect();
    let args: Vec<String> = std::iter::once(port).chain(with_literal_database(&verb.args, &databases)).collect();
    super::ssh::log_in_to(context, node.as_str(), &as_root(PSQL, &args))
}

/// psql reads a database name with `=` or a URI prefix as a connection string. If the arguments name such a database of the inventory,
/// the name is replaced by a connection string that selects it.
fn with_literal_database(args: &[String], databases: &[&str]) -> Vec<String> {
    let is_misread = |name: &str| {
        databases.contains(&name)
            && (name.contains('=') || name.starts_with("postgres://") || name.starts_with("postgresql://"))
    };
    let previous = std::iter::once("").chain(args.iter().map(String::as_str));
    let rewrite = |(arg, previous): (&String, &str)| {
        // After any other option, the argument may be that option's value.
        let is_name = !previous.starts_with('-')
            || previous == "--dbname"
            || (!previous.starts_with("--") && previous.ends_with('d'));
        let prefixes = ["--dbname=", "-d"].into_iter().chain(is_name.then_some(""));
        let mut names = prefixes.filter_map(|prefix| Some((prefix, arg.strip_prefix(prefix)?)));
        match names.find(|(_, name)| is_misread(name)) {
            Some((prefix, name)) => format!("{prefix}dbname='{}'", name.replace('\\', r"\\").replace('\'', r"\'")),
            None => arg.clone(),
        }
    };
    args.iter().zip(previous).map(rewrite).collect()
}

/// The node that takes writes, or one that does not, by its own word.
fn find(context: &Context, port: &str, replica: bool) -> Result<NodeName, Failure> {
    let cluster = context.cluster_to_ask()?;
    let step = msg!("checking the role of each node");
    let ask = async {
        let (fleet, silent) = Context::reachable(&cluster).await?;
        let question = |_: &quorate::host::Host| {
            let args = [port, "-XAtc", "SELECT pg_catalog.pg_is_in_recovery()"];
            Command::new("in-recovery", step.clone(), PSQL).args(args)
        };
        let answers = fleet.ask_all(question).await;
        fleet.close().await;
        if let Some(error) =
            answers.values().filter_map(|answer| answer.as_ref().err()).find(|error| error.is_unsupported_state())
        {
            return Err(super::context::unreachable(vec![error.clone()]));
        }
        let wanted = if replica { "t" } else { "f" };
        let fits =
            |answer: &Result<quorate::host::Output, _>| answer.as_ref().is_ok_and(|one| one.text().trim() == wanted);
        let found: Vec<NodeName> = answers.into_iter().filter(|(_, one)| fits(one)).map(|(name, _)| name).collect();
        match found.as_slice() {
            [] => {
                let message = if replica {
                    msg!("could not find a running replica")
                } else {
                    msg!("could not find a running leader")
                };
                let errors = Message::lines(silent.values().map(ToMessage::to_message));
                let detail = (!errors.is_empty()).then(|| context.err.translate(errors));
                let hint = msg!("Run `quorate verify` to check the state of the cluster.");
                Err(Failure { detail, ..Failure::new(exit::UNREACHABLE, message, hint) })
            }
            [first, second, ..] if !replica => {
                let hint = msg!("Specify the node, for example `quorate psql {first}`.");
                Err(Failure::new(exit::DOWN, msg!("both {first} and {second} accept writes"), hint))
            }
            [first, ..] => Ok(first.clone()),
        }
    };
    Context::block_on(context.watched(&step, ask))
}

#[cfg(test)]
mod tests {
    use super::with_literal_database;

    #[test]
    fn a_database_name_is_not_read_as_a_connection_string() {
        let rewritten = |args: &[&str]| {
            let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
            with_literal_database(&args, &["a=b", r"it's=\", "販売 管理"]).join(" ")
        };
        assert_eq!(rewritten(&["-d", "a=b", "-v", "a=b"]), "-d dbname='a=b' -v a=b");
        assert_eq!(rewritten(&["--dbname=a=b", "-da=b"]), "--dbname=dbname='a=b' -ddbname='a=b'");
        assert_eq!(rewritten(&[r"it's=\"]), r"dbname='it\'s=\\'");
        assert_eq!(rewritten(&["-d", "販売 管理", "-d", "dbname=x"]), "-d 販売 管理 -d dbname=x");
    }
}
