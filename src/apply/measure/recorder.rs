//! Starts, polls and stops the client and the samplers on the hosts.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use super::clock::Offset;
use super::evaluate::evaluate;
use super::recording::Recording;
use super::rows;
use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::cluster::{Node, NodeName, NodeRole};
use crate::component::{measure_client, measure_sources};
use crate::health::drill::Measurement;
use crate::host::Call;
use crate::message::{Message, msg};
use crate::observe::millis;
use crate::protocol::{MeasureOperation, MeasureStatus, Request, Response, Samples};

/// How long the client and the samplers may need for their first successes.
const START_LIMIT: Duration = Duration::from_secs(60);

/// How long writes and reads must have succeeded before the cluster counts as serving.
const SERVING_MS: i64 = 2000;

/// The fastest of this many requests gives the offset of a host's clock.
const CLOCK_READINGS: usize = 5;

/// A running measurement. If it is dropped, the hosts stop recording when the connections close.
pub(crate) struct Recorder {
    /// The zero of the control machine's clock.
    epoch: Instant,
    fault: Instant,
    client: NodeName,
    first_id: i64,
    /// The nodes that record, each with the offset of its clock at the start.
    nodes: Vec<(NodeName, Offset)>,
}

impl Recorder {
    /// Starts the samplers, and the client on a database node other than `spared`. Returns when writes and reads succeed.
    pub(crate) async fn start(run: &Run<'_>, spared: &NodeName) -> Result<Self, ApplyError> {
        let (client, now) = (client_node(run, spared)?, Instant::now());
        let mut recorder = Self { epoch: now, fault: now, client, first_id: rows::first_id(), nodes: Vec::new() };
        let launch = Box::pin(recorder.launch(run));
        match run.events.step(recorder.client.as_str(), starting(), launch).await {
            Ok(nodes) => {
                recorder.nodes = nodes;
                Ok(recorder)
            }
            Err(error) => {
                join_all(recording_nodes(run).map(|node| stop(run, &node.name))).await;
                rows::delete(run).await;
                Err(error)
            }
        }
    }

    /// Sets time zero. Call it just before the command that causes the fault is sent.
    pub(crate) fn mark_fault(&mut self) {
        self.fault = Instant::now();
    }

    /// Moves time zero by the time that the command spent before it caused the fault.
    pub(crate) fn postpone_fault(&mut self, preparation: Duration) {
        self.fault += preparation.min(self.fault.elapsed());
    }

    /// Returns the milliseconds since time zero.
    pub(crate) fn elapsed_ms(&self) -> u64 {
        millis(self.fault.elapsed())
    }

    /// Returns whether writes and reads have succeeded without a gap for the last 2 s, all of it after `since_ms`.
    pub(crate) async fn is_serving(&self, run: &Run<'_>, since_ms: u64) -> Result<bool, ApplyError> {
        // All nodes are queried, because an idle node program is replaced, and its recording would be lost.
        let statuses = all(self.nodes.iter().map(|(node, _)| status(run, node))).await?;
        let since = self.clock(self.fault).saturating_add_unsigned(since_ms);
        Ok(self.nodes.iter().zip(statuses).any(|((_, offset), status)| {
            let earliest = since.saturating_add(offset.ahead_ms);
            status.serving.is_some_and(|(from, to)| to.saturating_sub(from.max(earliest)) >= SERVING_MS)
        }))
    }

    /// Stops the client and the samplers, counts the lost rows on the current leader, and deletes the rows of the drill.
    pub(crate) async fn finish(self, run: &Run<'_>) -> Result<Measurement, ApplyError> {
        let measurement = run.events.step(self.client.as_str(), stopping(), Box::pin(self.collect(run))).await;
        rows::delete(run).await;
        measurement
    }

    async fn launch(&self, run: &Run<'_>) -> Result<Vec<(NodeName, Offset)>, ApplyError> {
        let cluster = run.context.cluster;
        let client = measure_client(cluster, run.context.secrets, self.first_id)?;
        rows::delete(run).await;
        let starts = recording_nodes(run).zip(1_i64..).map(|(node, position)| {
            let mut sources = measure_sources(cluster, node, run.observation.python(&node.name), -position);
            sources.client = (node.name == self.client).then(|| client.clone());
            send(run, &node.name, starting(), MeasureOperation::Start { sources: Box::new(sources) })
        });
        all(starts).await?;
        let names: Vec<NodeName> = recording_nodes(run).map(|node| node.name.clone()).collect();
        wait_until_ready(run, &names).await?;
        let offsets = all(names.iter().map(|node| self.offset(run, node))).await?;
        Ok(names.into_iter().zip(offsets).collect())
    }

    async fn collect(&self, run: &Run<'_>) -> Result<Measurement, ApplyError> {
        let last_offsets = join_all(self.nodes.iter().map(|(node, _)| self.offset(run, node))).await;
        let stopped = all(self.nodes.iter().map(|(node, _)| stop(run, node))).await?;
        let mut recordings = Vec::new();
        for (((node, first), last), samples) in self.nodes.iter().zip(last_offsets).zip(stopped) {
            recordings.push(Recording::new(node.clone(), samples, first.until(last?), self.clock(self.fault)));
        }
        let client = recordings.iter().find(|recording| recording.node == self.client);
        let client = client.ok_or_else(|| ApplyError::not_connected(&self.client))?;
        Ok(evaluate(client, &recordings, &rows::stored(run, self.first_id).await?))
    }

    /// Returns a time on the control machine's clock.
    fn clock(&self, time: Instant) -> i64 {
        0_i64.saturating_add_unsigned(millis(time.duration_since(self.epoch)))
    }

    async fn offset(&self, run: &Run<'_>, node: &NodeName) -> Result<Offset, ApplyError> {
        let mut best = Offset { ahead_ms: 0, error_ms: i64::MAX };
        for _ in 0..CLOCK_READINGS {
            let sent_ms = self.clock(Instant::now());
            let host_ms = status(run, node).await?.now_ms;
            let reading = Offset::of_exchange(sent_ms, host_ms, self.clock(Instant::now()));
            best = std::cmp::min_by_key(best, reading, |offset| offset.error_ms);
        }
        Ok(best)
    }
}

fn starting() -> Message {
    msg!("starting the test client")
}

fn stopping() -> Message {
    msg!("collecting the measurements")
}

/// Returns the nodes that have something to sample.
fn recording_nodes<'a>(run: &Run<'a>) -> impl Iterator<Item = &'a Node> + use<'a> {
    let cluster = run.context.cluster;
    cluster.nodes.iter().filter(|node| node.has_role(NodeRole::Database) || node.has_role(NodeRole::Proxy))
}

/// Chooses the client's node. It avoids the holder of the VIP and the leader, so that the client uses the network as an application does.
fn client_node(run: &Run<'_>, spared: &NodeName) -> Result<NodeName, ApplyError> {
    let state = &run.observation.cluster_state;
    let others = run.context.cluster.database_nodes().map(|node| &node.name).filter(|name| *name != spared);
    let best =
        others.min_by_key(|name| (state.vip_holder.as_ref() == Some(*name), state.leader.as_ref() == Some(*name)));
    best.cloned().ok_or_else(|| ApplyError::Bug(msg!("the test client needs a database node other than {spared}")))
}

/// Waits for all requests, even if one fails, and returns the first error.
async fn all<T>(
    requests: impl Iterator<Item = impl Future<Output = Result<T, ApplyError>>>,
) -> Result<Vec<T>, ApplyError> {
    join_all(requests).await.into_iter().collect()
}

async fn wait_until_ready(run: &Run<'_>, nodes: &[NodeName]) -> Result<(), ApplyError> {
    let problems = poll(START_LIMIT, Pace::Millis(100), async |_| {
        let mut problems = Vec::new();
        for node in nodes {
            problems.extend(status(run, node).await?.problem.map(|problem| format!("{node}: {problem}")));
        }
        Ok(Attempt::done_if(problems.is_empty(), problems))
    });
    let problems = problems.await?;
    if problems.is_empty() {
        return Ok(());
    }
    Err(ApplyError::HealthWait {
        until: msg!("the first writes and reads of the test client"),
        seconds: START_LIMIT.as_secs(),
        missing: Vec::new(),
        journal: problems.join("\n"),
    })
}

async fn send(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    operation: MeasureOperation,
) -> Result<Response, ApplyError> {
    call::send(run.host(node)?, &Call::new(title, Request::Measure(operation))).await
}

async fn status(run: &Run<'_>, node: &NodeName) -> Result<MeasureStatus, ApplyError> {
    let title = msg!("checking the state of the measurement");
    match send(run, node, title.clone(), MeasureOperation::Status).await? {
        Response::Measuring(status) => Ok(status),
        other => Err(call::unreadable(&title, &format!("{other:?}"))),
    }
}

async fn stop(run: &Run<'_>, node: &NodeName) -> Result<Samples, ApplyError> {
    match send(run, node, stopping(), MeasureOperation::Stop).await? {
        Response::Samples(samples) => Ok(*samples),
        other => Err(call::unreadable(&stopping(), &format!("{other:?}"))),
    }
}
