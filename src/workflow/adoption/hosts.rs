//! The side that each service of each host is on, and the requests that the stages share.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;

use super::{Adoption, Goal, Report};
use crate::apply::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::step::waiting_for;
use crate::cluster::{ComponentName, NodeName};
use crate::health::{ADOPTION_FINISHES, Finding, UnfinishedWorkflow};
use crate::host::{Host, NO_PYTHON};
use crate::message::{Message, msg};
use crate::protocol::{AdoptedService, AdoptionStatus, AdoptionStep, Side, StoreChange, StoreKeys, TaskRequest};
use crate::workflow::task::{self, Task};
use crate::workflow::{Session, Stage, StageKind, left_out};

/// The id of the refusals about the state of an adoption.
pub(super) const STATE: &str = "adopt.state";

/// How long a daemon may take to show a change. It exceeds the default `ttl` and `wal_receiver_timeout`.
pub(super) const WAIT_LIMIT: Duration = Duration::from_secs(120);

impl Task for AdoptionStep {
    fn request(&self) -> TaskRequest {
        TaskRequest::Adoption(self.clone())
    }
}

pub(super) const fn component(service: AdoptedService) -> ComponentName {
    match service {
        AdoptedService::Etcd => ComponentName::Etcd,
        AdoptedService::Patroni => ComponentName::Patroni,
        AdoptedService::Haproxy => ComponentName::Haproxy,
        AdoptedService::Keepalived => ComponentName::Keepalived,
    }
}

/// The status of each reachable host that has the files of an adoption.
#[derive(Default)]
pub(super) struct Statuses(BTreeMap<NodeName, AdoptionStatus>);

impl Statuses {
    /// A host answers only when the step of an earlier run has ended.
    pub(super) async fn read(session: &Session<'_>) -> Result<Self, ApplyError> {
        let title = &msg!("reading the state of the adoption");
        let read = async |host: &Host| {
            let status: Option<AdoptionStatus> = match task::send(host, title, &AdoptionStep::Status).await {
                // An empty host gets Python in the preparation.
                Err(ApplyError::Step(failure)) if failure.code == NO_PYTHON => None,
                result => result?,
            };
            Ok(status.map(|status| (host.name.clone(), status)))
        };
        let all: Result<Vec<_>, ApplyError> = join_all(session.fleet.hosts().map(read)).await.into_iter().collect();
        Ok(Self(all?.into_iter().flatten().collect()))
    }

    /// Returns the hosts whose status matches, in the order of their names.
    pub(super) fn select<'a>(&self, session: &Session<'a>, test: impl Fn(&AdoptionStatus) -> bool) -> Vec<&'a Host> {
        session.fleet.hosts().filter(|host| self.0.get(&host.name).is_some_and(&test)).collect()
    }

    /// Returns whether these services are on one side on all hosts.
    pub(super) fn are_on(&self, side: Side, services: &[AdoptedService]) -> bool {
        let all = self.0.values().flat_map(|status| &status.services);
        all.filter(|(service, _)| services.contains(service)).all(|(_, sides)| sides.current == Some(side))
    }

    /// Returns whether a side runs a service on any host.
    pub(super) fn has(&self, side: Side, service: AdoptedService) -> bool {
        self.0.values().any(|status| runs(status, side, service))
    }

    /// Returns the running primary.
    pub(super) fn primary<'a>(&self, session: &Session<'a>) -> Result<Option<&'a Host>, ApplyError> {
        let is_primary = |status: &AdoptionStatus| status.server.is_some_and(|one| one.is_running && one.is_primary);
        match self.select(session, is_primary).as_slice() {
            [first, second, ..] => Err(ApplyError::ServiceDefect {
                problem: msg!("both {first} and {second} run a primary", first = first.name, second = second.name),
                hint: msg!("Stop the PostgreSQL that clients do not use."),
            }),
            found => Ok(found.first().copied()),
        }
    }

    /// Changes the keys in a side's DCS, and returns them as they were. A DCS that has just started gets time to elect its leader.
    pub(super) async fn store(
        &self,
        session: &Session<'_>,
        side: Side,
        change: StoreChange,
    ) -> Result<StoreKeys, ApplyError> {
        let (title, step) = (msg!("using Patroni's keys in the DCS"), AdoptionStep::Store { side, change });
        let members = self.select(session, |status| runs(status, side, AdoptedService::Patroni));
        let mut members = members.iter().cycle();
        poll(WAIT_LIMIT, Pace::Millis(500), async |_| {
            let host = members.next().ok_or_else(no_server)?;
            let result = task::send(host, &title, &step).await;
            Ok(Attempt::done_if(!matches!(result, Err(ApplyError::Step(_))), result))
        })
        .await?
    }
}

fn no_server() -> ApplyError {
    let text = msg!("no reachable host has the database");
    task::refuse(Finding::down(STATE, "cluster", text).remedy(msg!("Recover a database node first.")))
}

/// Returns whether a side runs a service on a host.
pub(super) fn runs(status: &AdoptionStatus, side: Side, service: AdoptedService) -> bool {
    status.services.get(&service).is_some_and(|sides| sides.runs_on.contains(&side))
}

/// Returns whether a host has a side's files of a service in place.
pub(super) fn is_on(status: &AdoptionStatus, side: Side, service: AdoptedService) -> bool {
    status.services.get(&service).is_some_and(|sides| sides.current == Some(side))
}

/// Changes the side of a service on several hosts at once.
pub(super) async fn switch(
    session: &Session<'_>,
    hosts: &[&Host],
    service: AdoptedService,
    to: Side,
    awaits_release: bool,
) -> Result<(), ApplyError> {
    let name = component(service).title();
    let title = match to {
        Side::New => msg!("changing to quorate's {name}"),
        Side::Old => msg!("returning to the old {name}"),
    };
    let step = AdoptionStep::Switch { service, to, awaits_release };
    task::perform(session.events, hosts.iter().copied(), title, &step).await
}

/// Polls until a condition holds.
pub(super) async fn wait(
    session: &Session<'_>,
    until: Message,
    mut holds: impl AsyncFnMut() -> Result<bool, ApplyError>,
) -> Result<(), ApplyError> {
    let polling = async {
        let attempt = async |_: &mut _| holds().await.map(|holds| Attempt::done_if(holds, holds));
        if poll(WAIT_LIMIT, Pace::Millis(300), attempt).await? {
            return Ok(());
        }
        Err(ApplyError::ServiceDefect {
            problem: msg!("timed out after {seconds} s waiting for {until}", seconds = WAIT_LIMIT.as_secs()),
            hint: msg!("Run `journalctl` on the nodes to see what their services report."),
        })
    };
    session.events.step("", waiting_for(&until), Box::pin(polling)).await
}

/// Reads the record and the hosts.
pub(super) struct Survey;

impl Stage<Adoption> for Survey {
    const NAME: &'static str = "survey";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        left_out::require_hosts(session.fleet, &adoption.skipped)?;
        let left_out: Vec<NodeName> = session.fleet.left_out().keys().cloned().collect();
        let (is_first, goal, earlier) = (!session.fleet.is_locked(), adoption.goal, session.earlier);
        if !is_first && left_out != adoption.left_out {
            return Err(ApplyError::changed_since_planning());
        }
        adoption.left_out = left_out;
        adoption.was_unfinished = earlier.is_some();
        adoption.has_traces = earlier.is_some();
        adoption.takeover =
            earlier.and_then(|one| serde_json::from_value(one.record.data.clone()).ok()).unwrap_or_default();
        adoption.hosts = Statuses::read(session).await?;
        let is_finishing = earlier.is_some_and(|one| one.record.stage == ADOPTION_FINISHES);
        let bare = session.fleet.hosts().find(|host| !adoption.hosts.0.contains_key(&host.name));
        if let Some(earlier) = earlier.filter(|_| is_finishing && goal != Goal::Finish) {
            let earlier = crate::plan::Unfinished::of(earlier);
            return Err(task::refuse(Finding::down(STATE, "cluster", earlier.description).remedy(earlier.hint)));
        }
        if let Some(host) = bare.filter(|_| adoption.takeover.is_prepared && !is_finishing) {
            let text = msg!("the host does not have the files of this adoption");
            let hint = msg!(
                "Use the inventory with which the adoption began. If the host was replaced, power it off, and add `--skip-unreachable` with its name."
            );
            return Err(task::refuse(Finding::down(STATE, &host.name, text).remedy(hint)));
        }
        if adoption.takeover.is_prepared && !is_finishing && !adoption.hosts.has(Side::New, AdoptedService::Patroni) {
            return Err(no_server());
        }
        adoption.is_adopted = goal != Goal::Undo
            && earlier.is_some_and(UnfinishedWorkflow::is_adopted)
            && adoption.hosts.are_on(Side::New, &super::prepare::SERVICES);
        if is_first && goal != Goal::Finish && !adoption.has_nothing_to_switch() {
            adoption.reports.extend(effects(goal).map(Report::Effect));
        }
        Ok(())
    }
}

/// Describes a change of sides.
pub(super) fn effects(goal: Goal) -> [Message; 3] {
    [
        match goal {
            Goal::Undo => {
                msg!("The old etcd, Patroni, HAProxy and keepalived replace quorate's. All commits are kept.")
            }
            Goal::Adopt | Goal::Finish => msg!(
                "quorate's etcd, Patroni, HAProxy and keepalived replace the old ones. PostgreSQL keeps running, and the old files are kept."
            ),
        },
        msg!("Automatic failover is off while etcd and Patroni are replaced, usually for less than a minute."),
        msg!("Sessions through HAProxy are closed, and the VIP is unavailable for a few seconds."),
    ]
}
