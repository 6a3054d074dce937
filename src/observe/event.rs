//! What happens during a run, as data: people's lines, machines' lines and the table of times are all made from it.

use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::cluster::NodeName;
use crate::health::Finding;
use crate::host::journal::ActionState;
use crate::message::Message;

/// One thing that happened.
#[derive(Debug, Clone, PartialEq, serde::Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Event {
    /// A phase of the run began.
    Phase {
        /// Its name: "observe", "build", "install" …
        name: &'static str,
    },
    /// A step began on a host.
    Started {
        /// The host; empty for this machine.
        host: String,
        /// What is done.
        step: Message,
    },
    /// A step ended well.
    Done {
        /// The host; empty for this machine.
        host: String,
        /// What was done.
        step: Message,
        /// How long it took, in milliseconds.
        ms: u64,
    },
    /// A step failed.
    Failed {
        /// The host; empty for this machine.
        host: String,
        /// What was tried.
        step: Message,
        /// How long it took, in milliseconds.
        ms: u64,
    },
    /// The plan was approved, and is carried out now.
    Approved {
        /// How long the question was open, in milliseconds.
        ms: u64,
        /// How many actions it has.
        actions: usize,
    },
    /// An action of the plan began.
    ActionStarted {
        /// Its id.
        id: String,
    },
    /// It was done.
    ActionDone {
        /// Its id.
        id: String,
        /// Its description for the progress display.
        #[serde(skip)]
        label: Message,
        /// How long it took, in milliseconds.
        ms: u64,
    },
    /// It failed.
    ActionFailed {
        /// Its id.
        id: String,
        /// Its description for the progress display.
        #[serde(skip)]
        label: Message,
        /// How long it took, in milliseconds.
        ms: u64,
    },
    /// The lead was handed over, and the cluster is as it was before.
    Moved(Moved),
    /// The run waits for the cluster to become as wanted.
    Waiting {
        /// For what.
        until: Message,
        /// What is not so yet.
        missing: Vec<Message>,
        /// How long already, in milliseconds.
        ms: u64,
    },
    /// The running step of a host has processed more data.
    Progress(Transfer),
    /// The command continues although the cluster is in this condition.
    #[serde(rename = "finding")]
    Warning(Finding),
    /// A judgement.
    Judged {
        /// All findings.
        findings: Vec<Finding>,
    },
}

/// The progress of one phase of a restore.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Transfer {
    /// The host.
    pub host: String,
    /// `search`, `restore` or `replay`.
    pub phase: String,
    /// The bytes that are done.
    pub bytes_done: u64,
    /// The whole amount, if it is known.
    pub bytes_total: Option<u64>,
    /// The recent rate.
    pub bytes_per_second: Option<u64>,
    /// The time until the end of the phase, at that rate.
    pub remaining_seconds: Option<u64>,
    /// The description of these amounts for the progress display.
    #[serde(skip)]
    pub text: Message,
}

/// How a planned switchover went.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Moved {
    /// Who led.
    pub from: NodeName,
    /// Who leads now.
    pub to: NodeName,
    /// For how many milliseconds a client that wrote through the entry address could not; none if that could not be measured.
    pub gap_ms: Option<u64>,
    /// After how many milliseconds all members were well again, and commits as safe as before.
    pub redundant_ms: u64,
}

/// Stops a run from outside.
#[derive(Debug, Clone)]
pub struct StopSwitch(Arc<Stop>);

impl StopSwitch {
    /// Whether the run is changing what serves, so that it should be stopped between two actions only.
    pub fn serving(&self) -> bool {
        self.0.serving.load(Ordering::Relaxed)
    }

    /// Wishes the run to stop after the action under way, with that exit code.
    pub fn stop(&self, code: u8) {
        self.0.code.store(code, Ordering::Relaxed);
    }
}

/// Where events go. Sending never fails a run: a reporter that went away is no reason to stop half-way.
#[derive(Debug, Clone)]
pub struct Events {
    sender: tokio::sync::mpsc::UnboundedSender<Event>,
    /// How far each action of the plan is, for the journal.
    actions: Arc<Mutex<Vec<(String, ActionState)>>>,
    stop: Arc<Stop>,
}

/// A wish to stop, from outside.
#[derive(Debug, Default)]
struct Stop {
    /// Something that serves is being changed: a stop waits for the end of the action under way.
    serving: AtomicBool,
    /// The exit code to stop with; 0 while nobody wishes it.
    code: AtomicU8,
}

impl Events {
    /// A channel: the sending half, and the half the reporter reads.
    pub fn channel() -> (Self, tokio::sync::mpsc::UnboundedReceiver<Event>) {
        let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
        (Self { sender, actions: Arc::default(), stop: Arc::default() }, receiver)
    }

    /// Sends one.
    pub fn send(&self, event: Event) {
        match &event {
            Event::ActionStarted { id } => self.note(id, ActionState::Begun),
            Event::ActionDone { id, .. } => self.note(id, ActionState::Done),
            Event::ActionFailed { id, .. } => self.note(id, ActionState::Failed),
            _ => {}
        }
        let _ = self.sender.send(event);
    }

    /// Shows the warnings of the admission table.
    pub(crate) fn warn(&self, warnings: Vec<Finding>) {
        for warning in warnings {
            self.send(Event::Warning(warning));
        }
    }

    /// What a signal can stop the run by.
    pub fn switch(&self) -> StopSwitch {
        StopSwitch(Arc::clone(&self.stop))
    }

    pub(crate) fn set_serving(&self, serving: bool) {
        self.stop.serving.store(serving, Ordering::Relaxed);
    }

    /// Returns the exit code to stop with, if that was wished.
    pub(crate) fn wished_end(&self) -> Option<u8> {
        Some(self.stop.code.load(Ordering::Relaxed)).filter(|code| *code != 0)
    }

    fn note(&self, id: &str, state: ActionState) {
        if let Ok(mut actions) = self.actions.lock() {
            actions.retain(|(known, _)| known != id);
            actions.push((id.to_owned(), state));
        }
    }

    /// How far each action is that was begun, in the order in which that was said.
    pub(crate) fn actions(&self) -> Vec<(String, ActionState)> {
        self.actions.lock().map_or_default(|actions| actions.clone())
    }

    /// Does an action of the plan between its two events.
    pub async fn action<T, E>(
        &self,
        id: &str,
        label: Message,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        self.send(Event::ActionStarted { id: id.to_owned() });
        let began = tokio::time::Instant::now();
        let result = work.await;
        let (id, ms) = (id.to_owned(), millis(began.elapsed()));
        self.send(if result.is_ok() {
            Event::ActionDone { id, label, ms }
        } else {
            Event::ActionFailed { id, label, ms }
        });
        result
    }

    /// Runs a step between its two events.
    pub async fn step<T, E>(
        &self,
        host: &str,
        step: Message,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        self.send(Event::Started { host: host.to_owned(), step: step.clone() });
        let began = tokio::time::Instant::now();
        let result = work.await;
        let (host, ms) = (host.to_owned(), millis(began.elapsed()));
        self.send(if result.is_ok() { Event::Done { host, step, ms } } else { Event::Failed { host, step, ms } });
        result
    }
}

/// A duration in whole milliseconds.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
