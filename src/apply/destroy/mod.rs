//! The phases of `quorate destroy`: observe, approve, lock, then remove everything in the planned order. Each step is
//! idempotent and the host's cluster marker is deleted last, so the next run can finish an interrupted one.

use std::time::Duration;

use futures_util::future::join_all;

use super::error::ApplyError;
use super::service::STOP_LIMIT;
use super::step::{step, stop_if_requested};
use super::{lock, run};
use crate::cluster::{ComponentName, NodeName, sha256};
use crate::component::KeepsRunning;
use crate::host::journal::{self, Record};
use crate::host::{Command, Fleet, Host, HostError};
use crate::message::{Message, msg};
use crate::observe::{Event, Events, ObserveError, RemovalView, RunContext, admit, removal_view};
use crate::plan::{self, DataFate, KEPT, RemovalItem, RemovalKind, RemovalStage, RemovalStep};

/// The time limit for deleting data directories, which can contain millions of files.
const DATA_LIMIT: Duration = Duration::from_hours(4);

/// Stops all jobs. It is a script, because `destroy` must work on a host without Python.
const STOP_JOBS: &str = "systemctl stop 'quorate-job-*.service'";

/// The result of a successful removal.
pub struct Destroyed {
    /// The planned removal.
    pub removal_view: RemovalView,
    /// Whether anything was done.
    pub changed: bool,
    /// The directories that were kept because they contain files that quorate did not create.
    pub folders: Vec<(NodeName, String)>,
    /// The last record of the run history, which was deleted from the hosts.
    pub journal: Option<String>,
}

/// Removes a cluster. `approve` receives the planned removal before anything is changed, and may refuse it.
///
/// # Errors
/// [`ApplyError`]: its exit code tells whether anything was changed.
pub async fn destroy(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    data: DataFate,
    approve: impl AsyncFnOnce(&RemovalView) -> Result<(), ApplyError>,
) -> Result<Destroyed, ApplyError> {
    events.send(Event::Phase { name: "observe" });
    let seen = removal_view(context, fleet, events, data).await?;
    seen.permitted()?;
    if seen.removal.is_empty() {
        return Ok(Destroyed { removal_view: seen, changed: false, folders: Vec::new(), journal: None });
    }
    events.warn(admit(context.cluster, fleet, plan::admission::Command::Destroy).await?);
    lock::wait_for_approval(fleet, events, seen.removal.steps.len(), approve(&seen)).await?;
    lock::with_lock(context.operator, fleet, async |fleet, run_id| {
        locked_destroy(context, fleet, events, data, seen, run_id).await
    })
    .await
}

async fn locked_destroy(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    data: DataFate,
    approved: RemovalView,
    id: &str,
) -> Result<Destroyed, ApplyError> {
    // The confirmation takes time, so the hosts are observed again.
    let seen = removal_view(context, fleet, events, data).await?;
    seen.permitted()?;
    if seen.removal.shape() != approved.removal.shape() {
        let _ = remove_lock_directories(fleet, &seen).await;
        return Err(ApplyError::changed_since_planning());
    }
    let run = Removing { id, context, fleet, events, seen: &seen, data };
    run.write_start().await?;
    events.send(Event::Phase { name: "destroy" });
    events.set_serving(true);
    let done = run.perform().await;
    events.set_serving(false);
    if let Err(error) = &done {
        // A host whose history is already deleted has no lock either, so nothing is written there.
        let _ = run.write(&[run.end(i32::from(error.exit_code()), &error.to_string())]).await;
    }
    let tidied = remove_lock_directories(fleet, &seen).await;
    let folders = done?;
    tidied?;
    let journal = Some(run.end(0, "ok").line().trim_end().to_owned());
    Ok(Destroyed { removal_view: seen, changed: true, folders, journal })
}

/// Deletes the lock directory on the hosts that had nothing to remove.
async fn remove_lock_directories(fleet: &Fleet, seen: &RemovalView) -> Result<(), ObserveError> {
    let concerned = |host: &Host| seen.removal.steps.iter().any(|step| step.node == host.name);
    let question = |host: &Host| {
        (!concerned(host)).then(|| Command::new("tidy", msg!("removing the lock directory"), "rm -rf /run/quorate"))
    };
    let failed: Vec<HostError> = fleet.ask_some(question).await.into_values().filter_map(Result::err).collect();
    if failed.is_empty() { Ok(()) } else { Err(ObserveError::Hosts(failed)) }
}

/// A removal in progress.
struct Removing<'a> {
    id: &'a str,
    context: &'a RunContext<'a>,
    fleet: &'a Fleet,
    events: &'a Events,
    seen: &'a RemovalView,
    data: DataFate,
}

impl Removing<'_> {
    /// Performs all steps; those of the same stage and rank run at the same time. Returns the directories that were
    /// kept.
    async fn perform(&self) -> Result<Vec<(NodeName, String)>, ApplyError> {
        self.stop_jobs().await?;
        let mut rest = self.seen.removal.steps.as_slice();
        let mut stay = Vec::new();
        while let Some(first) = rest.first() {
            stop_if_requested(self.events)?;
            let together = rest.iter().take_while(|step| (step.stage, step.rank) == (first.stage, first.rank)).count();
            let (wave, later) = rest.split_at(together);
            rest = later;
            if first.stage == RemovalStage::Memory {
                // The end is recorded first. The history may be kept, or survive because this run is interrupted.
                self.write(&[self.end(0, "ok")]).await?;
            }
            for done in join_all(wave.iter().map(|step| self.step(step))).await {
                stay.extend(done?);
            }
        }
        Ok(stay)
    }

    /// Stops the jobs before their accounts and directories are removed. Their files are deleted with the rest of quorate's state.
    async fn stop_jobs(&self) -> Result<(), ApplyError> {
        let has_jobs = |host: &&Host| {
            let leftovers = self.seen.hosts.get(&host.name).and_then(|seen| seen.leftovers.as_ref());
            leftovers.is_some_and(|leftovers| leftovers.memory.contains("jobs"))
        };
        let command = Command::new("stop-jobs", msg!("stopping the jobs"), STOP_JOBS).timeout(STOP_LIMIT);
        let stops = self.fleet.hosts().filter(has_jobs).map(|host| step(self.events, host, command.clone()));
        join_all(stops).await.into_iter().try_for_each(|stopped| stopped.map(drop))
    }

    async fn step(&self, planned: &RemovalStep) -> Result<Vec<(NodeName, String)>, ApplyError> {
        let host = self.fleet.host(&planned.node).ok_or_else(|| ApplyError::not_connected(&planned.node))?;
        let command = self.command(planned);
        let label = msg!("{node}: {description}", node = planned.node, description = command.step);
        let said = self
            .events
            .action(&planned.id, label, async { step(self.events, host, command).await.map(|output| output.text()) })
            .await?;
        if planned.stage != RemovalStage::Rest {
            return Ok(Vec::new());
        }
        Ok(said
            .lines()
            .filter(|line| line.starts_with('/'))
            .map(|line| (planned.node.clone(), line.to_owned()))
            .collect())
    }

    fn command(&self, planned: &RemovalStep) -> Command {
        let stage = planned.stage;
        let title = match stage {
            RemovalStage::Files => msg!("removing files"),
            RemovalStage::Data => msg!("deleting the data directories"),
            RemovalStage::Rest => msg!("removing programs, accounts and directories"),
            RemovalStage::Memory => msg!("removing quorate's records of the cluster"),
            RemovalStage::Service(_) => msg!("removing {service}", service = stage.as_str()),
        };
        match stage {
            RemovalStage::Data => {
                let args = planned.things.iter().filter_map(|thing| {
                    let data = thing.data.as_ref()?;
                    let real = if data.real.is_empty() { &thing.name } else { &data.real };
                    Some([
                        data.kind.as_str().to_owned(),
                        data.kind.account().to_owned(),
                        real.clone(),
                        thing.name.clone(),
                    ])
                });
                let script = concat!(include_str!("../account.sh"), include_str!("remove-data.sh"));
                Command::new("remove-data", title, script).args(args.flatten()).timeout(DATA_LIMIT)
            }
            RemovalStage::Rest => {
                let args = planned.things.iter().map(|thing| [thing.kind.as_str().to_owned(), thing.name.clone()]);
                Command::new("remove-rest", title, include_str!("remove-rest.sh"))
                    .args(args.flatten())
                    .timeout(Duration::from_secs(600))
            }
            RemovalStage::Memory => {
                let stays: &[&str] = if self.data == DataFate::Stays { &KEPT } else { &[] };
                Command::new("forget", title, include_str!("forget.sh")).args(stays.iter().copied())
            }
            _ => self.retire(title, planned),
        }
    }

    fn retire(&self, title: Message, planned: &RemovalStep) -> Command {
        let of = |kind: RemovalKind| {
            let things = planned.things.iter().filter(move |thing| thing.kind == kind);
            let mut names: Vec<String> = things.map(|thing: &RemovalItem| thing.name.clone()).collect();
            plan::stop_order(&mut names);
            names
        };
        let node = &planned.node;
        let keeps_running = planned.stage.keeps_running();
        let database = keeps_running == Some(KeepsRunning::Database);
        let host = self.seen.hosts.get(node).filter(|_| database);
        let bin = host.map_or_default(|host| host.programs.clone());
        let data = host.map(|host| host.folder(ComponentName::Postgresql).to_owned());
        let vip = self.context.cluster.vip().filter(|_| keeps_running == Some(KeepsRunning::Vip));
        let vip = vip.map_or_default(|vip| vip.address.to_string());
        let kinds = [RemovalKind::Service, RemovalKind::File, RemovalKind::Reload];
        Command::new("retire", title, include_str!("../retire.sh"))
            .args(kinds.map(|kind| of(kind).len().to_string()))
            .args([vip, bin, data.unwrap_or_default()])
            .args(kinds.into_iter().flat_map(of))
            .timeout(STOP_LIMIT)
    }

    async fn write_start(&self) -> Result<(), ApplyError> {
        let operator = self.context.operator;
        let record = Record::Begin {
            run: self.id.to_owned(),
            at: run::now(),
            who: format!("{}@{}", operator.user, operator.machine),
            command: operator.command.clone(),
            inventory: sha256(operator.inventory.as_bytes()),
            generation: None,
            actions: self.seen.removal.steps.iter().map(|step| step.id.clone()).collect(),
            sensitive: Vec::new(),
            changes: Vec::new(),
        };
        self.write(&[record]).await
    }

    fn end(&self, exit: i32, result: &str) -> Record {
        let result = self.context.secrets.redact(result);
        Record::End { run: self.id.to_owned(), at: run::now(), exit, result }
    }

    /// Appends to the run history of the hosts that have something to remove.
    async fn write(&self, records: &[Record]) -> Result<(), ApplyError> {
        let hosts = self.fleet.hosts().filter(|host| self.seen.removal.steps.iter().any(|step| step.node == host.name));
        let writes = hosts.map(|host| async { step(self.events, host, journal::append(records)).await.map(drop) });
        join_all(writes).await.into_iter().collect()
    }
}
