//! Runs psql as `postgres` on a node, and finds the node for `quorate psql`.

use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::host::{Command, Fleet, HostError, as_root, split_answers};
use crate::message::{Message, Phrase, ToMessage, phrase};

/// Arguments: the port, then the arguments of psql.
const PSQL: &str = include_str!("psql.sh");

/// The title of [`find_server`].
pub const FINDING: Phrase = phrase!("checking the role of each node");

/// Why [`find_server`] found no node.
#[derive(Debug)]
pub enum ServerError {
    /// The hosts could not be queried.
    Hosts(HostError),
    /// No reachable node has the role. Contains the errors of the unreachable hosts.
    NotFound(Vec<HostError>),
    /// Two nodes accept writes.
    TwoLeaders(NodeName, NodeName),
}

/// Returns the leader, or the first replica. It queries PostgreSQL directly, so it works without Patroni.
pub async fn find_server(cluster: &Cluster, is_replica: bool) -> Result<NodeName, ServerError> {
    let query =
        command(cluster, "in-recovery", FINDING.to_message()).args(["-XAtc", "SELECT pg_catalog.pg_is_in_recovery()"]);
    let has_database = |name: &NodeName| cluster.has_role(name, NodeRole::Database);
    let (fleet, mut unreachable) = Fleet::connect(cluster).await.map_err(ServerError::Hosts)?;
    unreachable.retain(|name, _| has_database(name));
    let (outputs, failures) =
        split_answers(fleet.ask_some(|host| has_database(&host.name).then(|| query.clone())).await);
    fleet.close().await;
    if let Some(error) = failures.into_values().find(HostError::is_unsupported_state) {
        return Err(ServerError::Hosts(error));
    }
    let in_recovery = if is_replica { "t" } else { "f" };
    let mut found = outputs.into_iter().filter(|(_, output)| output.text().trim() == in_recovery).map(|(name, _)| name);
    match (found.next(), found.next()) {
        (None, _) => Err(ServerError::NotFound(unreachable.into_values().collect())),
        (Some(first), Some(second)) if !is_replica => Err(ServerError::TwoLeaders(first, second)),
        (Some(first), _) => Ok(first),
    }
}

/// Returns the command that runs psql. The caller appends the arguments of psql.
pub(crate) fn command(cluster: &Cluster, id: &'static str, title: Message) -> Command {
    Command::new(id, title, PSQL).arg(cluster.postgresql.port.to_string())
}

/// Returns the remote command line of an interactive session with the operator's arguments.
pub fn session(cluster: &Cluster, args: &[String]) -> String {
    let databases: Vec<&str> = cluster.postgresql.databases.iter().map(|database| database.name.as_str()).collect();
    as_root(PSQL, &[vec![cluster.postgresql.port.to_string()], with_literal_database(args, &databases)].concat())
}

/// Returns the argument of psql's `-d` for a database. psql reads a name with `=` or a URI prefix as a connection string.
pub(crate) fn dbname(name: &str) -> String {
    if name.contains('=') || name.contains("://") {
        format!("dbname='{}'", name.replace('\\', r"\\").replace('\'', r"\'"))
    } else {
        name.to_owned()
    }
}

/// Applies [`dbname`] to the arguments that name one of the `databases`.
fn with_literal_database(args: &[String], databases: &[&str]) -> Vec<String> {
    let previous = std::iter::once("").chain(args.iter().map(String::as_str));
    let rewrite = |(arg, previous): (&String, &str)| {
        // After any other option, the argument may be that option's value.
        let is_name = !previous.starts_with('-')
            || previous == "--dbname"
            || (!previous.starts_with("--") && previous.ends_with('d'));
        let prefixes = ["--dbname=", "-d"].into_iter().chain(is_name.then_some(""));
        let mut names = prefixes.filter_map(|prefix| Some((prefix, arg.strip_prefix(prefix)?)));
        match names.find(|(_, name)| databases.contains(name)) {
            Some((prefix, name)) => format!("{prefix}{}", dbname(name)),
            None => arg.clone(),
        }
    };
    args.iter().zip(previous).map(rewrite).collect()
}

#[cfg(test)]
mod tests {
    use super::{dbname, with_literal_database};

    #[test]
    fn a_database_name_is_not_read_as_a_connection_string() {
        assert_eq!(dbname("my shop's"), "my shop's");
        assert_eq!(dbname(r"host=a'b\"), r"dbname='host=a\'b\\'");
        assert_eq!(dbname("postgres://a"), "dbname='postgres://a'");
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
