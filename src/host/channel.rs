//! The channel to a running node program: requests with ids that can overlap, and their responses.
//!
//! A message is one line of JSON, followed by the number of raw bytes that its field `bytes` gives. The host is not trusted: every size is
//! limited, and a message that cannot be parsed closes the channel.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::frame::Framed;
use super::{HostError, node_program, random_hex};
use crate::message::Message;
use crate::protocol::{Request, Response};

/// The limit for a line, and for each output stream of a shell command.
pub(super) const OUTPUT_LIMIT: u64 = 16 << 20;

/// Half of `IDLE_SECONDS` in `serve.py`, after which the program exits.
const IDLE_LIMIT: Duration = Duration::from_secs(300);

/// A request for the node program of a host.
#[derive(Debug, Clone)]
pub struct Call {
    /// The step as it is shown to the user: "checking the health of the services".
    pub step: Message,
    /// The operation.
    pub request: Request,
    /// How long quorate waits for the response.
    pub timeout: Duration,
    /// The token of the cluster lock, without which the request is refused. [`Host::call`](super::Host::call) sets it.
    pub fence: Option<Arc<str>>,
}

impl Call {
    /// Creates a call with a timeout of 30 seconds.
    pub const fn new(step: Message, request: Request) -> Self {
        Self { step, request, timeout: Duration::from_secs(30), fence: None }
    }

    /// Sets the timeout.
    #[must_use]
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }
}

#[derive(Serialize)]
struct Outgoing<'a> {
    id: u64,
    seconds: u64,
    fence: Option<&'a str>,
    request: &'a Request,
    bytes: usize,
}

#[derive(Deserialize)]
struct Incoming {
    id: u64,
    response: Response,
    bytes: u64,
}

/// Why a channel is closed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Closed {
    /// The host has no suitable Python. No request was performed.
    NoPython,
    /// The program did not start; the text is the last line of its standard error. No request was performed.
    NotStarted(String),
    /// The program or the connection ended. A pending request may have been performed.
    Lost,
    /// The host sent more than the limit.
    Flood,
}

type Reply = Result<(Response, Vec<u8>), Closed>;

struct State {
    last_id: u64,
    pending: BTreeMap<u64, oneshot::Sender<Reply>>,
    last_used: Instant,
    closed: Option<Closed>,
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The command that starts the node program, in the form in which it is sent.
pub(super) struct Start {
    pub(super) framed: Framed,
    sources: Arc<Vec<u8>>,
    pub(super) ready_mark: String,
}

impl Start {
    pub(super) fn new() -> Result<Self, HostError> {
        let ready_mark = random_hex::<12>()?;
        let command = node_program::command(&ready_mark);
        Ok(Self { framed: Framed::new(&command)?, sources: command.stdin, ready_mark })
    }
}

/// One end of the channel. When the last clone is dropped, the program finishes its requests and exits.
#[derive(Clone)]
pub(super) struct Channel {
    outgoing: mpsc::UnboundedSender<Vec<u8>>,
    state: Arc<Mutex<State>>,
}

impl Channel {
    /// Takes over the pipes of a shell that runs `start`, and keeps `process` until they close. Requests can be sent at once, which
    /// saves a round trip.
    pub(super) fn open(
        start: Start,
        process: impl Send + 'static,
        mut stdin: impl AsyncWrite + Unpin + Send + 'static,
        stdout: impl AsyncRead + Unpin + Send + 'static,
        stderr: impl AsyncRead + Unpin + Send + 'static,
    ) -> Self {
        let (outgoing, mut queue) = mpsc::unbounded_channel::<Vec<u8>>();
        let state = State { last_id: 0, pending: BTreeMap::new(), last_used: Instant::now(), closed: None };
        let channel = Self { outgoing, state: Arc::new(Mutex::new(state)) };
        let _ = channel.outgoing.send([start.framed.head.as_slice(), &start.sources].concat());
        let state = Arc::clone(&channel.state);
        tokio::spawn(async move {
            // If writing fails, the program has exited, and its output says why.
            let write = async move {
                while let Some(bytes) = queue.recv().await
                    && stdin.write_all(&bytes).await.is_ok()
                {}
                drop((stdin, queue));
                std::future::pending().await
            };
            let closed =
                tokio::select! { closed = read(&start, stdout, stderr, &state) => closed, closed = write => closed };
            drop(process);
            let mut state = lock(&state);
            for waiting in std::mem::take(&mut state.pending).into_values() {
                let _ = waiting.send(Err(closed.clone()));
            }
            state.closed = Some(closed);
        });
        channel
    }

    /// Returns why the channel is closed, if it is.
    pub(super) fn closed(&self) -> Option<Closed> {
        lock(&self.state).closed.clone()
    }

    /// Returns whether the program is running and has no request in progress.
    pub(super) fn is_idle(&self) -> bool {
        let state = lock(&self.state);
        state.closed.is_none() && state.pending.is_empty()
    }

    /// Returns whether the program may be about to exit for lack of requests.
    pub(super) fn is_stale(&self) -> bool {
        let state = lock(&self.state);
        state.pending.is_empty() && state.last_used.elapsed() > IDLE_LIMIT
    }

    /// Sends a request with its raw bytes, and waits for the response without a timeout.
    pub(super) async fn send(&self, call: &Call, payload: &[u8]) -> Reply {
        let (sender, reply) = oneshot::channel();
        let id = {
            let mut state = lock(&self.state);
            if let Some(closed) = &state.closed {
                return Err(closed.clone());
            }
            state.last_id += 1;
            let id = state.last_id;
            state.pending.insert(id, sender);
            id
        };
        let (seconds, fence) = (call.timeout.as_secs().max(1), call.fence.as_deref());
        let message = Outgoing { id, seconds, fence, request: &call.request, bytes: payload.len() };
        let mut bytes = serde_json::to_vec(&message).map_err(|_| Closed::Lost)?;
        bytes.push(b'\n');
        bytes.extend_from_slice(payload);
        // If the queue is closed, the reader fails all pending requests.
        let _ = self.outgoing.send(bytes);
        reply.await.unwrap_or(Err(Closed::Lost))
    }
}

/// Reads the output of the program until the channel closes.
async fn read(
    start: &Start,
    stdout: impl AsyncRead + Unpin,
    stderr: impl AsyncRead + Unpin,
    state: &Mutex<State>,
) -> Closed {
    let mut stdout = BufReader::new(stdout);
    // The standard error must be read all the time, or the host would block on it.
    let mut errors = std::pin::pin!(last_line(stderr));
    let mut error = None;
    let responses = async {
        match wait_until_ready(start, &mut stdout).await {
            Ok(()) => loop {
                if let Err(closed) = deliver(&mut stdout, state).await {
                    break closed;
                }
            },
            Err(closed) => closed,
        }
    };
    let mut responses = std::pin::pin!(responses);
    let closed = loop {
        tokio::select! {
            closed = &mut responses => break closed,
            line = &mut errors, if error.is_none() => error = Some(line),
        }
    };
    match (closed, error) {
        (Closed::NotStarted(_), Some(line)) => Closed::NotStarted(line),
        (Closed::NotStarted(_), None) => {
            Closed::NotStarted(tokio::time::timeout(Duration::from_secs(1), errors).await.unwrap_or_default())
        }
        (closed, _) => closed,
    }
}

/// Reads a stream to its end, and returns its last line.
async fn last_line(mut stream: impl AsyncRead + Unpin) -> String {
    const KEPT: usize = 1024;
    let mut tail = Vec::with_capacity(2 * KEPT);
    while stream.read_buf(&mut tail).await.is_ok_and(|read| read > 0) {
        tail.drain(..tail.len().saturating_sub(KEPT));
    }
    String::from_utf8_lossy(&tail).trim_end().lines().next_back().unwrap_or_default().to_owned()
}

/// Skips what the login shell prints before the program is ready.
async fn wait_until_ready(start: &Start, stdout: &mut (impl AsyncBufRead + Unpin)) -> Result<(), Closed> {
    let ready = format!("\n{}\n", start.ready_mark);
    let (mut output, mut stdout) = (Vec::new(), stdout.take(OUTPUT_LIMIT));
    while !output.ends_with(ready.as_bytes()) {
        if stdout.read_until(b'\n', &mut output).await.map_err(|_| Closed::Lost)? > 0 {
            continue;
        }
        if stdout.limit() == 0 {
            return Err(Closed::Flood);
        }
        let no_python =
            start.framed.answer(output, Vec::new()).is_some_and(|ended| ended.code == node_program::NO_PYTHON);
        return Err(if no_python { Closed::NoPython } else { Closed::NotStarted(String::new()) });
    }
    Ok(())
}

/// Reads one response, and passes it to the caller that waits for it.
async fn deliver(stdout: &mut (impl AsyncBufRead + Unpin), state: &Mutex<State>) -> Result<(), Closed> {
    let mut line = Vec::new();
    let length = stdout.take(OUTPUT_LIMIT).read_until(b'\n', &mut line).await.map_err(|_| Closed::Lost)?;
    if !line.ends_with(b"\n") {
        return Err(if length as u64 == OUTPUT_LIMIT { Closed::Flood } else { Closed::Lost });
    }
    let Incoming { id, response, bytes } = serde_json::from_slice(&line).map_err(|_| Closed::Lost)?;
    drop(line);
    if bytes > 2 * OUTPUT_LIMIT {
        return Err(Closed::Flood);
    }
    let mut payload = Vec::new();
    if stdout.take(bytes).read_to_end(&mut payload).await.map_err(|_| Closed::Lost)? as u64 != bytes {
        return Err(Closed::Lost);
    }
    let mut state = lock(state);
    state.last_used = Instant::now();
    // The caller may have stopped waiting.
    let _ = state.pending.remove(&id).ok_or(Closed::Lost)?.send(Ok((response, payload)));
    Ok(())
}
