//! The last stages of the three commands.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;

use super::hosts::{STATE, Statuses};
use super::pause::unpin;
use super::{Adoption, Report};
use crate::apply::ApplyError;
use crate::apply::install::forecast;
use crate::apply::step::step;
use crate::health::{ADOPTION_FINISHES, AWAITS_FINISH, Finding};
use crate::host::Command;
use crate::message::{Message, msg};
use crate::observe::Extent;
use crate::protocol::{AdoptionStep, Sessions};
use crate::workflow::{Session, Stage, StageKind, task};

/// The id of the check for clients that do not connect through HAProxy.
pub const DIRECT_CLIENTS: &str = "adopt.direct-clients";

/// Removes what makes a host a node. The history and the list of created accounts stay.
const DISOWN: &str = r"cd /var/lib/quorate 2>/dev/null && [ ! -e generations/current ] || exit 0
rm -f cluster begun written staged && flush .";

/// Removes the traces of an adoption whose services are all on the old side.
pub(super) async fn discard(adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
    let (title, hosts) = (msg!("removing the files of the adoption"), Statuses::read(session).await?);
    task::perform(session.events, hosts.select(session, |_| true), title, &AdoptionStep::Discard).await?;
    for host in session.fleet.hosts() {
        step(session.events, host, Command::new("disown", msg!("removing the mark of this cluster"), DISOWN)).await?;
    }
    adoption.has_traces = false;
    Ok(())
}

/// Its record names `--finish` and `--undo`.
pub(super) struct AwaitFinish;

impl Stage<Adoption> for AwaitFinish {
    const NAME: &'static str = AWAITS_FINISH;

    async fn run(&self, _: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        unpin(session).await
    }
}

/// Ends an undo. While a host is left out, all hosts keep their files for the run that includes it.
pub(super) struct Discard;

impl Stage<Adoption> for Discard {
    const NAME: &'static str = "discard";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.takeover.is_prepared || !adoption.has_traces)
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        discard(adoption, session).await
    }
}

/// Returns the refusal if clients use the primary's own address.
async fn direct_clients(adoption: &Adoption, session: &Session<'_>) -> Result<Option<Finding>, ApplyError> {
    let Some(primary) = adoption.hosts.primary(session)? else { return Ok(None) };
    let Sessions { mut clients, .. } =
        task::query(session.events, primary, msg!("checking the sessions"), &AdoptionStep::Sessions).await?;
    let is_proxy = |address: IpAddr| session.cluster.proxies().any(|node| node.address == address);
    clients.retain(|client| !client.parse().is_ok_and(is_proxy));
    let text = msg!("clients connect directly to the primary from {addresses}", addresses = clients.join(", "));
    let hint = msg!(
        "Move them to {address}, port {port}, because a switchover makes this node read-only. To continue all the same, add `--ignore adopt.direct-clients`.",
        address = session.cluster.entry_hosts().join(", "),
        port = session.cluster.haproxy.primary_port
    );
    Ok((!clients.is_empty()).then(|| Finding::down(DIRECT_CLIENTS, &primary.name, text).remedy(hint)))
}

/// Returns the refusal if the final `apply` would set the password of an application's role.
fn new_passwords(roles: &BTreeSet<String>) -> Option<Finding> {
    let text = msg!(
        "the secrets file has another password for these roles, which `--finish` would set: {roles}",
        roles = Message::list(roles.iter().map(Message::verbatim))
    );
    let hint = msg!(
        "Write the present password into the secrets file, or `unknown password` to leave it unchanged. To set the new one, add `--ignore change.roles`."
    );
    (!roles.is_empty()).then(|| Finding::down("change.roles", "cluster", text).remedy(hint))
}

/// Checks that the final `apply` will be accepted, while the way back is still open.
pub(super) struct CheckFinish;

impl Stage<Adoption> for CheckFinish {
    const NAME: &'static str = "check";
    const KIND: StageKind = StageKind::Check;

    async fn is_complete(&self, _: &Adoption, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(session.earlier.is_some_and(|earlier| earlier.record.stage == ADOPTION_FINISHES))
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        if !adoption.is_adopted {
            let (text, hint) = if adoption.was_unfinished {
                (msg!("a host still has the old services"), msg!("Run `quorate adopt` first."))
            } else {
                (
                    msg!("no adoption is in progress"),
                    msg!("Run `quorate adopt` to begin one. If `--finish` was interrupted, run `quorate apply`."),
                )
            };
            return Err(task::refuse(Finding::down(STATE, "cluster", text).remedy(hint)));
        }
        let context = session.context()?;
        let mut observation = Box::pin(forecast::preview(context, session.fleet, session.events, Extent::Plan)).await?;
        observation.cluster_state.workflow = None;
        let mut refusals = observation.preflight(context);
        refusals.retain(|finding| finding.level == crate::health::Level::Down);
        refusals.extend(direct_clients(adoption, session).await?);
        refusals.extend(new_passwords(&observation.plan.new_passwords));
        task::permit(session, refusals)?;
        adoption.reports.push(Report::Plan(Rc::new(observation)));
        adoption.reports.push(Report::Effect(msg!("After this, `quorate adopt --undo` is no longer possible.")));
        Ok(())
    }
}

/// Ends the way back.
pub(super) struct Finish;

impl Stage<Adoption> for Finish {
    const NAME: &'static str = ADOPTION_FINISHES;
    const KIND: StageKind = StageKind::PointOfNoReturn;

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        if !adoption.is_adopted {
            return Err(ApplyError::changed_since_planning());
        }
        unpin(session).await?;
        let title = msg!("moving the old files to /var/lib/quorate/before-adoption");
        task::perform(session.events, session.fleet.hosts(), title, &AdoptionStep::Finish).await
    }
}
