//! Hosts that a command may do without.

use std::time::Duration;

use quorate::cluster::{Cluster, NodeName};
use quorate::host::{Command, Fleet, Host, HostError};
use quorate::message::msg;

use super::context::{Context, unreachable};
use super::failure::Failure;

/// The option of all commands that can do something without a host that is down.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct Skip {
    /// Skip this node if it is unreachable (can be repeated); a later `apply` updates the skipped node
    #[arg(long, value_name = "NODE")]
    skip_unreachable: Vec<String>,
}

/// Writes a byte to the disk.
const TRY: &str =
    "file=$(mktemp /var/lib/quorate-try-XXXXXX) && echo >$file && flush $file; code=$?; rm -f $file; exit $code";

/// How long that may take.
const PATIENCE: Duration = Duration::from_secs(5);

/// Connects to all nodes, for a command that does nothing without one of them.
pub(crate) async fn all(cluster: &Cluster) -> Result<Fleet, Failure> {
    let (fleet, failures) = Context::reachable(cluster).await?;
    if failures.is_empty() {
        return Ok(fleet);
    }
    fleet.close().await;
    Err(unreachable(failures.into_values().collect()))
}

impl Skip {
    /// Whether it names that node.
    pub(crate) fn leaves_out(&self, node: &str) -> bool {
        self.skip_unreachable.iter().any(|name| name.eq_ignore_ascii_case(node))
    }

    /// Whether it names nobody.
    pub(crate) const fn is_empty(&self) -> bool {
        self.skip_unreachable.is_empty()
    }

    /// Says that nothing is to be done, as far as the hosts were asked. `waits`: there is more, for which all of them are needed.
    pub(crate) fn nothing_to_do(&self, context: &Context, waits: bool) {
        context.remark(if waits {
            msg!("nothing to do now: the next stage of this change requires all hosts")
        } else if self.is_empty() {
            msg!("nothing to do: every host matches the inventory")
        } else {
            msg!("nothing to do: every reachable host matches the inventory")
        });
    }

    /// Connects to all nodes; any that can't be reached and was not named ends the command.
    pub(crate) async fn fleet(&self, cluster: &Cluster) -> Result<Fleet, Failure> {
        for name in &self.skip_unreachable {
            Context::node_of(cluster, name)?;
        }
        let (mut fleet, mut failures) = Context::reachable(cluster).await?;
        let named = |name: &NodeName| self.leaves_out(name.as_str());
        // sshd may live on where nothing can be written any more, or nothing ends.
        let tries = |host: &Host| {
            named(&host.name).then(|| Command::new("try", msg!("testing a write to the disk"), TRY).timeout(PATIENCE))
        };
        for (name, answer) in fleet.ask_some(tries).await {
            match answer {
                Ok(output) if output.success() => {}
                Ok(output) => {
                    let reason = msg!("could not write to the disk: {error}", error = output.errors().trim());
                    failures.insert(name.clone(), HostError::Shell { host: name.to_string(), reason });
                }
                Err(error) if error.is_unsupported_state() => {
                    fleet.close().await;
                    return Err(unreachable(vec![error]));
                }
                Err(error) => drop(failures.insert(name, error)),
            }
        }
        let missing: Vec<(&NodeName, &HostError)> = failures.iter().filter(|(name, _)| !named(name)).collect();
        if missing.is_empty() {
            fleet.leave_out(failures);
            return Ok(fleet);
        }
        let mut failure = unreachable(missing.iter().map(|(_, error)| (*error).clone()).collect());
        if fleet.hosts().count() >= cluster.quorum() {
            let options: Vec<String> = failures.keys().map(|name| format!("--skip-unreachable {name}")).collect();
            let options = options.join(" ");
            failure
                .hints
                .push(msg!("Add `{options}` to continue with the reachable hosts only, if the operation allows it."));
        }
        fleet.close().await;
        Err(failure)
    }
}
