//! `quorate destroy`.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use quorate::apply::{self, ApplyError, Destroyed};
use quorate::cluster::NodeName;
use quorate::host::{Fleet, HostError};
use quorate::message::{Message, msg, phrase};
use quorate::observe::{self, Events, ObserveError, RemovalView};
use quorate::plan::DataFate;
use quorate::report;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::RunInput;
use crate::cli::{help, operate, output, progress};

/// Options of `destroy`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Destroy {
    /// Confirm with the cluster name instead of typing it at the prompt
    #[arg(long, value_name = "NAME")]
    confirm: Option<String>,
    /// Keep the data directories of PostgreSQL and etcd
    #[arg(long)]
    keep_data: bool,
    /// Skip unreachable hosts; their services and data are not removed
    #[arg(long)]
    skip_unreachable: bool,
    /// List the items that would be removed, without removing them
    #[arg(long)]
    dry_run: bool,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "Deleting the data cannot be undone. Operating system packages stay installed, because other software may need them."
        )],
        &[
            ("quorate destroy --dry-run", phrase!("List the items to be removed from each host")),
            ("quorate destroy", phrase!("List the items, ask for the cluster name, then remove them")),
            ("quorate destroy --confirm ha", phrase!("In a script: destroy the cluster named ha")),
            ("quorate destroy --keep-data", phrase!("Uninstall, but keep the data for a later `quorate apply`")),
        ],
    )
}

impl Destroy {
    const fn data(&self) -> DataFate {
        if self.keep_data { DataFate::Stays } else { DataFate::Goes }
    }
}

/// Lists the items to remove, asks for the cluster name, and removes them.
pub(crate) fn run(context: &Context, verb: &Destroy) -> Result<ExitCode, Failure> {
    let words = if verb.keep_data { "destroy --keep-data" } else { "destroy" };
    let input = RunInput::read(context, words, BTreeSet::new())?;
    let name = input.cluster.name.as_str();
    let command = context.command(&format!("{words} --confirm {name}"));
    let hint = msg!("To destroy cluster {name}, run `{command}`.");
    if let Some(typed) = verb.confirm.as_deref().filter(|typed| *typed != name) {
        let message = msg!("`{typed}` does not match the cluster name in the inventory, `{name}`");
        return Err(Failure::usage(message, hint));
    }
    if verb.confirm.is_none() && !verb.dry_run && !context.can_ask() {
        let message =
            msg!("the cluster name must be typed to confirm, but no terminal is available; no host was contacted");
        return Err(Failure::usage(message, hint));
    }
    let job = Job { context, input: &input, verb, words };
    let result = progress::follow(context, "destroy", async |events| {
        let (mut fleet, unreachable) = job.fleet().await?;
        context.compare_inventory(&fleet).await;
        context.show_outdated();
        let done = job.work(&mut fleet, events).await;
        fleet.close().await;
        Ok((done?, unreachable))
    });
    let ((done, unreachable), _) = result.map_err(|failure| failure.redacted(&input.secrets))?;
    job.close(&done, &unreachable)?;
    Ok(ExitCode::SUCCESS)
}

/// Converts an error, and replaces the hints that name `apply`.
fn failed(context: &Context, words: &str, error: ApplyError) -> Failure {
    let command = context.command(words);
    let hint = match &error {
        ApplyError::Observe(ObserveError::Refused(_)) => {
            msg!("Nothing was removed. Fix the problems listed above, then run `{command}` again.")
        }
        ApplyError::NotApproved(_) => {
            let command = context.command(&format!("{words} --dry-run"));
            msg!("Run `{command}` to list the items that would be removed.")
        }
        ApplyError::Stale(_) => operate::run_again(&command),
        ApplyError::Step(_) | ApplyError::Lost(_) => {
            msg!("Fix the cause, then run `{command}` again to remove the rest.")
        }
        ApplyError::Stopped(_) => msg!("Run `{command}` again to remove the rest."),
        _ => return error.into(),
    };
    let stopped = matches!(error, ApplyError::Stopped(_));
    let mut failure = Failure { hints: vec![hint], ..error.into() };
    if stopped {
        failure.message = msg!("interrupted by a signal between two steps; the cluster is only partly removed");
    }
    failure
}

struct Job<'a> {
    context: &'a Context,
    input: &'a RunInput,
    verb: &'a Destroy,
    words: &'a str,
}

impl Job<'_> {
    /// Connects to the hosts. Also returns the errors of those that are skipped.
    async fn fleet(&self) -> Result<(Fleet, BTreeMap<NodeName, HostError>), Failure> {
        let (fleet, unreachable) = Fleet::connect(&self.input.cluster).await?;
        if unreachable.is_empty() || (self.verb.skip_unreachable && fleet.hosts().next().is_some()) {
            return Ok((fleet, unreachable));
        }
        fleet.close().await;
        let mut failure = Failure::from(ObserveError::Hosts(unreachable.into_values().collect()));
        if !self.verb.skip_unreachable {
            failure.hints.push(msg!("Add `--skip-unreachable` to continue without the unreachable hosts. Their services and data are not removed."));
        }
        Err(failure)
    }

    async fn work(&self, fleet: &mut Fleet, events: &Events) -> Result<Destroyed, Failure> {
        let run = self.input.run_context();
        if self.verb.dry_run {
            let removal_view = observe::removal_view(&run, fleet, events, self.verb.data())
                .await
                .map_err(|error| self.failed(error.into()))?;
            progress::flush().await;
            self.shown(&removal_view)?;
            removal_view.permitted().map_err(|error| self.failed(error.into()))?;
            return Ok(Destroyed { removal_view, changed: false, folders: Vec::new(), journal: None });
        }
        let approve = async |removal_view: &RemovalView| self.approve(removal_view).await;
        apply::destroy(&run, fleet, events, self.verb.data(), approve).await.map_err(|error| self.failed(error))
    }

    fn failed(&self, error: ApplyError) -> Failure {
        failed(self.context, self.words, error)
    }

    /// Lists the items to remove, then asks for the cluster name.
    #[expect(clippy::result_large_err, reason = "an approval returns the error type of a run")]
    async fn approve(&self, removal_view: &RemovalView) -> Result<(), ApplyError> {
        progress::flush().await;
        self.shown(removal_view).map_err(|failure| ApplyError::Bug(failure.message))?;
        if self.verb.confirm.is_some() {
            return Ok(());
        }
        let name = self.input.cluster.name.as_str();
        let question = if self.verb.keep_data {
            msg!("To uninstall the cluster and keep its data, type the cluster name:")
        } else {
            msg!("To delete everything listed above, including the data, type the cluster name:")
        };
        self.context.name_typed(name, question).await
    }

    fn shown(&self, removal_view: &RemovalView) -> Result<(), Failure> {
        let (context, removal) = (self.context, &removal_view.removal);
        if context.json {
            let mut lines = context.json_lines("destroy")?;
            for step in &removal.steps {
                lines.record("step", step)?;
            }
            for (node, what) in &removal.stays {
                lines.record("stays", &json!({"node": node, "what": what}))?;
            }
        } else if self.verb.dry_run && !removal.is_empty() {
            output::print(&report::removal(removal, context.out));
        } else if !removal.is_empty() {
            let databases: Vec<&str> =
                self.input.cluster.postgresql.databases.iter().map(|database| database.name.as_str()).collect();
            let cluster = &self.input.cluster.name;
            context.remark(if databases.is_empty() {
                msg!("to be removed from cluster {cluster}:")
            } else {
                msg!("to be removed from cluster {cluster} (databases: {databases}):", databases = databases.join(", "))
            });
            output::note(report::removal(removal, context.err).trim_end());
            if self.input.cluster.migrate.is_some() {
                context.remark(msg!(
                    "If the source is still in use, drop its slot {slot} afterwards. Otherwise its WAL fills the disk.",
                    slot = quorate::cluster::MIGRATION_SLOT
                ));
            }
            if self.input.cluster.site.is_some() {
                context.remark(msg!(
                    "The site {site} stays. If it is the standby, promote it afterwards. Then remove `site` from its inventory and apply that, so that it keeps no WAL for this site.",
                    site = self.input.cluster.other_site_name()
                ));
            }
        }
        Ok(())
    }

    /// Prints the result.
    fn close(&self, done: &Destroyed, unreachable: &BTreeMap<NodeName, HostError>) -> Result<(), Failure> {
        let (context, removal) = (self.context, &done.removal_view.removal);
        let cluster = &self.input.cluster;
        let left: Vec<(String, Message)> = done
            .folders
            .iter()
            .map(|(node, directory)| {
                (node.to_string(), msg!("{directory} (contains files that quorate did not create)"))
            })
            .chain(removal.stays.iter().map(|(node, what)| (node.to_string(), what.clone())))
            .chain(unreachable.iter().map(|(node, error)| (node.to_string(), msg!("all services and data ({error})"))))
            .collect();
        let packages: BTreeSet<&str> = done
            .removal_view
            .desired
            .nodes
            .iter()
            .filter(|(node, _)| removal.steps.iter().any(|step| step.node == **node))
            .flat_map(|(_, wanted)| wanted.packages.iter().map(String::as_str))
            .collect();
        if context.json {
            let result = json!({
                "exit": 0,
                "changed": done.changed,
                "left": left.iter().map(|(node, what)| json!({"node": node, "what": what})).collect::<Vec<_>>(),
                "packages": packages,
                "journal": done.journal,
            });
            context.json_lines("destroy")?.record("result", &result)?;
            return Ok(());
        }
        let cluster = &cluster.name;
        if removal.is_empty() {
            context.say(msg!("nothing to do: cluster {cluster} is not installed on any reachable host"));
        } else if done.changed && !unreachable.is_empty() {
            context.say(msg!("cluster {cluster} was removed from the reachable hosts only"));
        } else if done.changed {
            context.say(msg!("cluster {cluster} was removed"));
        }
        for (node, item) in &left {
            context.say(msg!("left on {node}: {item}"));
        }
        if !packages.is_empty() && done.changed {
            let packages = packages.into_iter().collect::<Vec<_>>().join(" ");
            context.say(msg!("these packages stay installed, because other software may need them: {packages}"));
        }
        if self.verb.keep_data && done.changed {
            context.say(msg!("the data was kept; `quorate apply` reinstalls the cluster with it"));
        }
        if let Some(line) = &done.journal {
            let label = context.err.translate(phrase!("final record of the run history:"));
            output::note(&format!("{label} {line}"));
        }
        Ok(())
    }
}
