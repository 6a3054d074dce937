//! Asks the hosts of a cluster again and again, each for itself: one that is down or slow holds up nobody else's answer.
//!
//! The queries need no secret and no survey of the host.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::probe::{call, probe_silence, read, silence};
use crate::cluster::{Cluster, Node, NodeName, NodeRole, Secrets};
use crate::health::{Asked, OfDatabase, Probe, Probes, Silence};
use crate::host::{Call, Host, HostError};
use crate::message::msg;
use crate::protocol::Response;

/// The shortest time that a connected host gets to answer. A single query on the host gets half of that time.
const SHORTEST_ANSWER_TIMEOUT: Duration = Duration::from_secs(4);

type Answer = (NodeName, Result<Probe, Silence>);

/// The error of the first host whose state has an unsupported format.
type Refusal = Arc<OnceLock<HostError>>;

/// A look that goes on until it is dropped.
pub struct Watch {
    answers: Receiver<Answer>,
    probes: Probes,
    nodes: usize,
    refusal: Refusal,
    _tasks: JoinSet<()>,
}

impl Watch {
    /// Begins to ask all hosts. Each may take `patience` to accept the login and again to answer, and is asked again `every` so often.
    pub fn start(cluster: &Cluster, patience: Duration, every: Duration) -> Self {
        let (told, answers) = channel(cluster.nodes.len().max(1));
        let (mut tasks, refusal) = (JoinSet::new(), Refusal::default());
        let limit = u32::try_from(patience.max(SHORTEST_ANSWER_TIMEOUT).as_secs() / 2).ok();
        for node in &cluster.nodes {
            let asked = Asked { units: true, database: OfDatabase::Backups, limit, ..Asked::default() };
            // `query` enforces the timeout; the command's own limit must not be shorter.
            let question =
                call(cluster, node, &Secrets::default(), asked).timeout(patience + SHORTEST_ANSWER_TIMEOUT * 2);
            tasks.spawn(follow(node.clone(), question, patience, every, told.clone(), Arc::clone(&refusal)));
        }
        Self { answers, probes: Probes::new(), nodes: cluster.nodes.len(), refusal, _tasks: tasks }
    }

    /// Waits for the next answer, and at first until every host has given one, or was given up. Returns the last one of each.
    pub async fn next(&mut self) -> &Probes {
        while let Some((name, answer)) = self.answers.recv().await {
            self.probes.insert(name, answer);
            if self.probes.len() >= self.nodes {
                break;
            }
        }
        &self.probes
    }

    /// Checks that the answers so far describe the cluster.
    ///
    /// # Errors
    /// [`HostError`] if the state of a host has an unsupported format. Such a host looks as if it were down.
    pub fn check_format(&self) -> Result<(), HostError> {
        self.refusal.get().cloned().map_or(Ok(()), Err)
    }
}

/// Asks one host until nobody listens any more.
async fn follow(
    node: Node,
    question: Call,
    patience: Duration,
    every: Duration,
    told: Sender<Answer>,
    refusal: Refusal,
) {
    let mut host = None;
    loop {
        let answer = ask(&node, &question, patience, &mut host, &refusal).await;
        if told.send((node.name.clone(), answer)).await.is_err() {
            return;
        }
        sleep(every).await;
    }
}

/// Asks a host, which is connected to if it is not yet. After an answer that never came it is connected to anew.
async fn ask(
    node: &Node,
    question: &Call,
    patience: Duration,
    host: &mut Option<Host>,
    refusal: &Refusal,
) -> Result<Probe, Silence> {
    let connected = match host.take() {
        Some(connected) => connected,
        None => Host::connect(node, patience).await.map_err(|error| silence(&error))?,
    };
    let output = query(&connected, node.has_role(NodeRole::Database), question, patience, refusal).await?;
    *host = Some(connected);
    read(&Secrets::default(), output)
}

/// Runs the probe on a connected host.
async fn query(
    host: &Host,
    is_database_node: bool,
    question: &Call,
    patience: Duration,
    refusal: &Refusal,
) -> Result<Response, Silence> {
    let limit = patience.max(SHORTEST_ANSWER_TIMEOUT);
    let Ok(answer) = timeout(limit, host.call(question)).await else {
        return Err(msg!("no response within {seconds} s", seconds = limit.as_secs()).into());
    };
    answer.map_err(|error| {
        let error = if error.is_unsupported_state() { refusal.get_or_init(|| error) } else { &error };
        probe_silence(is_database_node, error)
    })
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;

    use super::*;
    use crate::host::{Command, Hold, Transport};

    /// A host that accepts the login and never answers.
    struct Stalled;

    impl Transport for Stalled {
        fn run<'a>(&'a self, _: &'a Command) -> crate::host::Answer<'a> {
            Box::pin(std::future::pending())
        }

        fn call<'a>(&'a self, _: &'a Call) -> crate::host::Answer<'a, Response> {
            Box::pin(std::future::pending())
        }

        fn hold<'a>(&'a self, _: &'a Command) -> Hold<'a> {
            Box::pin(std::future::pending())
        }

        fn close(self: Box<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
            Box::pin(async {})
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_timeout_covers_the_answer() {
        let name = NodeName::new("db01").unwrap();
        for (option, waited) in [(2, 4), (15, 15), (60, 60)] {
            let (host, began) = (Host::new(name.clone(), Box::new(Stalled)), tokio::time::Instant::now());
            let silence = query(
                &host,
                true,
                &Call::new(
                    crate::message::Message::default(),
                    crate::protocol::Request::Shell { command: String::new(), output_limit: 0 },
                ),
                Duration::from_secs(option),
                &Refusal::default(),
            )
            .await
            .unwrap_err();
            assert_eq!(silence.reason.english(), format!("no response within {waited} s"));
            assert_eq!(began.elapsed().as_secs(), waited);
        }
    }
}
