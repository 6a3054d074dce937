//! `quorate psql`.

use std::process::ExitCode;

use quorate::cluster::{NodeName, exit};
use quorate::host::{Command, as_root};

use super::context::Context;
use super::failure::Failure;

/// Options of `psql`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Psql {
    /// Ask this node, whatever it is
    #[arg(value_name = "NODE", conflicts_with_all = ["leader", "replica"])]
    node: Option<String>,
    /// Ask the node that takes writes: the default
    #[arg(long)]
    leader: bool,
    /// Ask a replica
    #[arg(long, conflicts_with = "leader")]
    replica: bool,
    /// psql's own arguments
    #[arg(last = true, value_name = "ARGS")]
    args: Vec<String>,
}

const EXAMPLES: &str =
    "It is the superuser `postgres` on the node's own socket, by your login there: no password, and not through the VIP.

Examples:
  quorate psql                                  a session on the leader
  quorate psql --replica -- -d app -c 'TABLE t' one statement on a replica
  quorate psql db03 -- -l                       the databases of db03";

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
    let ask = async {
        let (fleet, silent) = Context::reachable(&cluster).await?;
        let question = |_: &quorate::host::Host| {
            let args = [port, "-XAtc", "SELECT pg_catalog.pg_is_in_recovery()"];
            Command::new("in-recovery", "asking who takes writes", PSQL).args(args)
        };
        let answers = fleet.ask_all(question).await;
        fleet.close().await;
        let wanted = if replica { "t" } else { "f" };
        let fits =
            |answer: &Result<quorate::host::Output, _>| answer.as_ref().is_ok_and(|one| one.text().trim() == wanted);
        let found: Vec<NodeName> = answers.into_iter().filter(|(_, one)| fits(one)).map(|(name, _)| name).collect();
        match found.as_slice() {
            [] => {
                let who = if replica { "no replica" } else { "nobody who takes writes" };
                let silent: Vec<String> = silent.values().map(ToString::to_string).collect();
                let detail = (!silent.is_empty()).then(|| silent.join("\n"));
                let hint = format!("`{}` says how the cluster stands", context.command("verify"));
                Err(Failure { detail, ..Failure::new(exit::UNREACHABLE, format!("{who} answers"), hint) })
            }
            [first, second, ..] if !replica => {
                let hint = format!("name one: `{}`", context.command(&format!("psql {first}")));
                Err(Failure::new(exit::DOWN, format!("{first} and {second} both take writes"), hint))
            }
            [first, ..] => Ok(first.clone()),
        }
    };
    Context::block_on(context.watched("asking who takes writes", ask))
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
