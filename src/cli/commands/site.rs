//! `quorate site`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{ApplyError, Outcome};
use quorate::cluster::Cluster;
use quorate::health::{Finding, SiteRole, WorkflowKind};
use quorate::message::{Message, msg, phrase};
use quorate::observe::{ObserveError, site_state};
use quorate::plan::site::SITE_CHECKS;
use quorate::workflow::site::{PromoteSite, RejoinSite, SiteSwitchover};
use quorate::workflow::{Remark, Workflow};
use serde_json::{Value, json};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::{CHECKING_HOSTS, RunInput};
use crate::cli::skip::Skip;
use crate::cli::workflow::WorkflowCommand;
use crate::cli::{help, operate, sudo};

/// The subcommands of `site`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Site {
    /// Make the standby site the active one, without losing a commit
    Switchover(Switchover),
    /// Make the standby site the active one after the loss of the other site (may lose commits)
    Promote(Promote),
    /// Make a former active site the standby of the other one
    Rejoin(Rejoin),
}

/// Options of `site switchover`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Switchover {
    /// The site to make active (default: the standby site)
    #[arg(long, value_name = "SITE")]
    to: Option<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(SITE_CHECKS))]
    ignore: Vec<String>,
}

/// Options of `site promote`.
#[derive(Debug, clap::Args)]
pub(crate) struct Promote {
    /// The site to make active (default: the site of the inventory)
    #[arg(value_name = "SITE")]
    site: Option<String>,
    /// Confirm that the unreachable hosts of the other site are off; `--yes` alone does not confirm that
    #[arg(long)]
    other_site_is_off: bool,
    /// Do not replay the WAL that only the backup repository has (loses its commits)
    #[arg(long)]
    no_wait: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Options of `site rejoin`.
#[derive(Debug, clap::Args)]
pub(crate) struct Rejoin {
    /// The site to make the standby (default: the site of the inventory)
    #[arg(value_name = "SITE")]
    site: Option<String>,
    /// Keep no copy of the commits that only this site has
    #[arg(long)]
    discard: bool,
    #[command(flatten)]
    skip: Skip,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

fn details() -> String {
    help::details(
        &[phrase!("The inventory of either site can be used. If the command is interrupted, repeat it with `--to`.")],
        &[("quorate site switchover --to osaka", phrase!("Show the effects, ask for confirmation and switch over"))],
    )
}

/// Runs a `site` command.
pub(crate) fn run(context: &Context, verb: &Site) -> Result<ExitCode, Failure> {
    match verb {
        Site::Switchover(options) => switchover(context, options),
        Site::Promote(options) => promote(context, options),
        Site::Rejoin(options) => rejoin(context, options),
    }
}

/// Returns the inventory of the site with this name. The default is the site of `cluster`.
fn named(cluster: &Cluster, name: Option<&str>) -> Result<Cluster, Failure> {
    if cluster.site.is_none() {
        let hint = msg!("Add the section `site` to the inventories of both sites, and apply them.");
        return Err(Failure::usage(msg!("the inventory has no second site"), hint));
    }
    let Some(name) = name.filter(|name| !name.eq_ignore_ascii_case(cluster.site_name())) else {
        return Ok(cluster.clone());
    };
    cluster.seen_from_other_site().filter(|other| name.eq_ignore_ascii_case(other.site_name())).ok_or_else(|| {
        let (site, other_site) = (cluster.site_name(), cluster.other_site_name());
        Failure::usage(msg!("there is no site `{name}`"), msg!("Specify {site} or {other_site}."))
    })
}

fn other_of(site: &Cluster) -> Result<Cluster, Failure> {
    site.seen_from_other_site().ok_or_else(|| {
        Failure::usage(
            msg!("the inventory of the other site is unknown"),
            msg!("Correct the problem that the warning describes."),
        )
    })
}

/// One run of a workflow, on the hosts of `hosts`.
struct Request<'a> {
    context: &'a Context,
    hosts: Cluster,
    words: String,
    yes: bool,
    ignored: BTreeSet<String>,
}

impl Request<'_> {
    fn drive<W: Workflow<Error = ApplyError, Report = Remark>>(&self, workflow: &mut W) -> Result<(), Failure> {
        let Self { context, hosts, words, yes, ignored } = self;
        sudo::ready(hosts)?;
        let input = RunInput::read(context, words, ignored.clone())?;
        context.begin_json("site")?;
        let command = WorkflowCommand { context, cluster: hosts, input: Some(&input), words, yes: *yes };
        let Err(error) = command.run_with_remarks(workflow)? else { return Ok(()) };
        let again = context.command(words);
        let hint = match &error {
            ApplyError::RolledBack { .. } => {
                Some(msg!("The former site is active again, and no data was lost. Run `{again}` to try again."))
            }
            ApplyError::RollbackFailed { .. } | ApplyError::Stopped(_) => Some(operate::run_again(&again)),
            _ => None,
        };
        let may_skip = W::KIND == WorkflowKind::Rejoin && matches!(&error, ApplyError::Observe(ObserveError::Hosts(_)));
        let mut failure = command.failure(None, error);
        failure.hints.extend(may_skip.then(|| msg!("If a host is lost, add `--skip-unreachable NODE`.")));
        Err(match hint {
            Some(hint) => Failure { hints: vec![hint], ..failure },
            None => failure,
        })
    }

    fn end(
        &self,
        changed: bool,
        findings: Vec<Finding>,
        summary: Message,
        fields: Vec<(&str, Value)>,
    ) -> Result<ExitCode, Failure> {
        let outcome = Outcome { changed, findings, ..Outcome::UNCHANGED };
        operate::print_outcome(self.context, &self.words, outcome, changed.then_some(summary), fields)
    }
}

/// Returns the standby site. If both are standbys, a switchover was interrupted, and only the user knows its direction.
fn standby_site(context: &Context, own: &Cluster) -> Result<Cluster, Failure> {
    let other = other_of(own)?;
    sudo::ready(&own.with_both_sites())?;
    let states = context.step(CHECKING_HOSTS, async { tokio::try_join!(site_state(own), site_state(&other)) })?;
    match (states.0.role, states.1.role) {
        (Some(SiteRole::Standby), Some(SiteRole::Active)) => Ok(own.clone()),
        (Some(SiteRole::Active), Some(SiteRole::Standby)) => Ok(other),
        _ => Err(Failure::usage(
            msg!("the cluster does not have one active site and one standby site"),
            msg!("Run `quorate status` to see the next step."),
        )),
    }
}

fn switchover(context: &Context, options: &Switchover) -> Result<ExitCode, Failure> {
    let own = context.cluster()?;
    let site = named(&own, options.to.as_deref())?;
    let target = if options.to.is_some() { site } else { standby_site(context, &site)? };
    context.invocation.act_on_site(&own, &target);
    let site = target.site_name().to_owned();
    let (words, ignored) = (format!("site switchover --to {site}"), options.ignore.iter().cloned().collect());
    let request = Request { context, hosts: target.with_both_sites(), words, yes: options.yes, ignored };
    let mut workflow = SiteSwitchover::new(other_of(&target)?, target);
    request.drive(&mut workflow)?;
    let pause = workflow.pause.map(|pause| {
        msg!(
            "writes paused for {duration}",
            duration = msg!("{seconds} s", seconds = format!("{:.1}", pause.as_secs_f64()))
        )
    });
    let summary = Message::clauses([msg!("{site} is the active site")].into_iter().chain(pause));
    let fields = vec![("active_site", json!(site)), ("pause_ms", json!(workflow.pause.map(|pause| pause.as_millis())))];
    request.end(workflow.has_promoted, workflow.findings, summary, fields)
}

fn promote(context: &Context, options: &Promote) -> Result<ExitCode, Failure> {
    let own = context.cluster()?;
    let cluster = named(&own, options.site.as_deref())?;
    context.invocation.act_on_site(&own, &cluster);
    let (site, other_site) = (cluster.site_name().to_owned(), cluster.other_site_name());
    let words = format!("site promote {site}");
    let request =
        Request { context, hosts: cluster.with_both_sites(), words, yes: options.yes, ignored: BTreeSet::new() };
    let mut workflow = PromoteSite::new(cluster, options.other_site_is_off || !options.yes);
    workflow.waits = !options.no_wait;
    request.drive(&mut workflow)?;
    let next = msg!("When {other_site} is reachable, run `quorate site rejoin {other_site}`.");
    let fields = vec![
        ("active_site", json!(site)),
        ("last_commit", json!(workflow.last_commit.map(|time| time.to_string()))),
        ("unreplayed_bytes", json!(workflow.unreplayed_bytes)),
    ];
    request.end(
        workflow.was_standby,
        workflow.findings,
        Message::lines([msg!("{site} is the active site"), next]),
        fields,
    )
}

fn rejoin(context: &Context, options: &Rejoin) -> Result<ExitCode, Failure> {
    let own = context.cluster()?;
    let cluster = named(&own, options.site.as_deref())?;
    context.invocation.act_on_site(&own, &cluster);
    let (site, active) = (cluster.site_name().to_owned(), other_of(&cluster)?.site_name().to_owned());
    let words = format!("site rejoin {site}{}", if options.discard { " --discard" } else { "" });
    let request = Request { context, hosts: cluster.clone(), words, yes: options.yes, ignored: BTreeSet::new() };
    let mut workflow = RejoinSite::new(cluster, !options.discard);
    workflow.skipped = options.skip.nodes(&request.hosts)?;
    request.drive(&mut workflow)?;
    let kept = workflow.kept.as_ref();
    let note = kept.map(|(node, path)| msg!("{node} keeps the former data in {path} until you delete it. `quorate extract --from {node}:{path} --database NAME --output FILE` reads it."));
    let note = note.or_else(|| workflow.was_needed().then(|| msg!("No copy of its former data was kept.")));
    let summary = Message::lines([msg!("{site} is the standby site")].into_iter().chain(note));
    let fields = vec![
        ("active_site", json!(active)),
        ("kept_data", json!(kept.map(|(node, path)| json!({"node": node, "path": path})))),
    ];
    request.end(workflow.was_needed(), workflow.findings, summary, fields)
}
