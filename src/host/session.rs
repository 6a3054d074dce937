//! Runs a command in an SSH session of its own.

use std::fmt::Write as _;
use std::io::ErrorKind;
use std::pin::Pin;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use openssh::{Child, ChildStderr, ChildStdin, ChildStdout, Session, Stdio};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};

use super::channel::Channel;
use super::frame::Framed;
use super::hold::{BEAT, Heart, Held};
use super::sudo::Root;
use super::{Command, HostError, Output};
use crate::message::{Message, msg};

/// How long to wait for a free session if sshd refuses another one (`MaxSessions`).
const SESSION_LIMIT: Duration = Duration::from_secs(15);

/// How long to wait for a held script to exit.
const RELEASE_LIMIT: Duration = Duration::from_secs(10);

/// Formats an error and its causes as one line.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let _ = write!(text, ": {cause}");
        source = cause.source();
    }
    text
}

/// Reads to the end, but no more than `most` bytes; [`ErrorKind::FileTooLarge`] if there are more.
async fn read_at_most(from: &mut (impl AsyncRead + Unpin), into: &mut Vec<u8>, most: u64) -> std::io::Result<()> {
    let read = from.take(most + 1).read_to_end(into).await?;
    if read as u64 > most { Err(ErrorKind::FileTooLarge.into()) } else { Ok(()) }
}

/// As [`read_at_most`], for the standard output. Returns the time at which the script started.
async fn read_answer(
    from: &mut ChildStdout,
    into: &mut Vec<u8>,
    framed: &Framed,
    most: u64,
) -> std::io::Result<SystemTime> {
    // The start marker follows the output of the login shell, which is normally short.
    while into.len() < 1 << 16 && !framed.began(into) && from.read_buf(into).await? > 0 {}
    let began = SystemTime::now();
    read_at_most(from, into, most.saturating_sub(into.len() as u64)).await.map(|()| began)
}

type Remote = Child<Arc<Session>>;

/// A program on a host with its three pipes.
pub(super) type Started = (Remote, ChildStdin, ChildStdout, ChildStderr);

/// The sessions of one SSH connection.
pub(super) struct Sessions {
    pub(super) host: String,
    /// The login, if the inventory names it.
    pub(super) user: Option<String>,
    pub(super) root: Root,
    pub(super) session: Arc<Session>,
    /// The channel to the node program, from the last attempt to start it.
    pub(super) node: tokio::sync::Mutex<Option<Channel>>,
}

impl Sessions {
    /// Starts a framed script as root. If `seconds` is 0, the host does not limit its time. If sshd refuses the session, this waits
    /// until another session has ended.
    pub(super) async fn start(&self, framed: &Framed, step: &Message, seconds: u64) -> Result<Started, HostError> {
        let (host, step, seconds) = (self.host.clone(), step.clone(), seconds.to_string());
        let until = tokio::time::Instant::now() + SESSION_LIMIT;
        loop {
            let mut command = Arc::clone(&self.session).arc_command("/bin/sh");
            command.args(["-c", self.root.script, framed.bootstrap.as_str(), seconds.as_str()]);
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
            match command.spawn().await {
                Ok(mut child) => {
                    let pipes = (child.stdin().take(), child.stdout().take(), child.stderr().take());
                    let (Some(mut to), Some(from), Some(errors)) = pipes else {
                        return Err(HostError::Lost { host, step });
                    };
                    let _ = to.write_all(self.root.line().as_bytes()).await;
                    return Ok((child, to, from, errors));
                }
                Err(error) if !chain(&error).contains("refused") => return Err(HostError::Lost { host, step }),
                Err(_) if tokio::time::Instant::now() > until => return Err(HostError::Sessions { host, step }),
                Err(_) => {
                    // An idle node program gives up its session, and is started again by the next request.
                    if let Ok(mut node) = self.node.try_lock() {
                        node.take_if(|channel| channel.is_idle());
                    }
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }

    /// Runs a command and waits for its output.
    pub(super) async fn run(&self, command: &Command) -> Result<Output, HostError> {
        let framed = Framed::new(command)?;
        let lost = || HostError::Lost { host: self.host.clone(), step: command.step.clone() };
        let (child, mut to, mut from, mut errors) =
            self.start(&framed, &command.step, command.timeout.as_secs()).await?;
        let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
        let flood = || HostError::Flood { host: self.host.clone(), step: command.step.clone(), most: command.most };
        let send = async {
            // A script that exits early closes its input, and its output says why. A broken pipe is therefore ignored.
            let _ = to.write_all(&framed.head).await;
            let _ = to.write_all(&command.stdin).await;
            if !command.watched {
                let _ = to.shutdown().await;
                return None;
            }
            Some(to)
        };
        let exchange = async {
            // The first error cancels the other transfers, so that excessive output is not read to its end.
            let send = async { Ok(send.await) };
            let all = tokio::try_join!(
                send,
                read_answer(&mut from, &mut stdout, &framed, command.most),
                read_at_most(&mut errors, &mut stderr, command.most)
            );
            all.map(|(_, began, ())| began)
        };
        // The host kills the script at its timeout. This limit is for a host that no longer responds.
        let limit = command.timeout + Duration::from_secs(15);
        let exchanged = tokio::time::timeout(limit, exchange).await;
        let timed_out =
            || HostError::Timeout { host: self.host.clone(), step: command.step.clone(), after: command.timeout };
        let (status, began) = match exchanged {
            Err(_) => return Err(timed_out()),
            Ok(Err(error)) if error.kind() == ErrorKind::FileTooLarge => return Err(flood()),
            Ok(Err(_)) => return Err(lost()),
            Ok(Ok(began)) => (child.wait().await, began),
        };
        if framed.began(&stdout) {
            if let Some(output) = framed.answer(stdout, stderr) {
                return Ok(Output { began, ..output });
            }
        } else if let Some(error) =
            kept_out(self, status.as_ref().ok().and_then(ExitStatus::code), &stdout, &stderr).await
        {
            return Err(error);
        }
        match status {
            Ok(status) if status.code() == Some(124) => Err(timed_out()),
            _ => Err(lost()),
        }
    }

    /// Starts a script that keeps running after its result, until the heartbeat stops. The script must limit its own waits.
    pub(super) async fn hold(&self, command: &Command) -> Result<(Output, Option<Box<dyn Held>>), HostError> {
        let framed = Framed::held(command)?;
        let lost = || HostError::Lost { host: self.host.clone(), step: command.step.clone() };
        let (child, mut to, mut from, mut errors) = self.start(&framed, &command.step, 0).await?;
        let _ = to.write_all(&framed.head).await;
        let _ = to.write_all(&command.stdin).await;
        let heart = to.into_owned_fd().and_then(|pipe| Heart::start(pipe, BEAT)).map_err(|_| lost())?;
        let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
        // The output is complete at the end marker, although the script keeps running.
        let read = async {
            while stdout.len() as u64 <= command.most && from.read_buf(&mut stdout).await.is_ok_and(|read| read > 0) {
                if let Some(output) = framed.answer(stdout.clone(), Vec::new()) {
                    return Some(output);
                }
            }
            None
        };
        // The standard error is collected, but its end does not end the wait.
        let collect = async {
            let _ = read_at_most(&mut errors, &mut stderr, command.most).await;
            std::future::pending::<()>().await;
        };
        let both = async {
            tokio::select! { answer = read => answer, () = collect => None }
        };
        let Ok(answer) = tokio::time::timeout(command.timeout, both).await else {
            return Err(HostError::Timeout {
                host: self.host.clone(),
                step: command.step.clone(),
                after: command.timeout,
            });
        };
        match answer {
            Some(output) if output.success() => {
                let held = SshHeld { heart, child, from, errors };
                Ok((Output { stderr, ..output }, Some(Box::new(held))))
            }
            Some(output) => Ok((Output { stderr, ..output }, None)),
            None => {
                drop(heart);
                let code = child.wait().await.ok().and_then(|status| status.code());
                Err(kept_out(self, code, &stdout, &stderr)
                    .await
                    .filter(|_| !framed.began(&stdout))
                    .unwrap_or_else(lost))
            }
        }
    }
}

/// A held script. Dropping it stops the heartbeat and closes the session.
struct SshHeld {
    heart: Heart,
    child: Remote,
    from: ChildStdout,
    errors: ChildStderr,
}

impl Held for SshHeld {
    fn release(self: Box<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let Self { heart, child, mut from, mut errors } = *self;
        drop(heart);
        Box::pin(async move {
            let end = async {
                let (mut rest, mut said) = (Vec::new(), Vec::new());
                let _ = tokio::join!(from.read_to_end(&mut rest), errors.read_to_end(&mut said));
                let _ = child.wait().await;
            };
            // If the connection is lost, no exit is reported, and the script exits when it misses the heartbeat.
            let _ = tokio::time::timeout(RELEASE_LIMIT, end).await;
        })
    }
}

/// Returns why a script did not start: sudo refused, or the login has no usable shell.
/// `None` if the connection was lost (ssh exits with 255) or the script timed out.
async fn kept_out(transport: &Sessions, code: Option<i32>, stdout: &[u8], stderr: &[u8]) -> Option<HostError> {
    let said = String::from_utf8_lossy(stderr);
    let host = transport.host.clone();
    if let Some(line) = said.lines().rev().find(|line| line.contains("sudo")) {
        let reason = if line.ends_with("not found") { msg!("sudo is not installed") } else { Message::verbatim(line) };
        let login = super::sudo::login(transport.user.as_deref(), &transport.session).await;
        return Some(HostError::Privilege { host, login, reason });
    }
    let code = code.filter(|code| !matches!(code, 124 | 255))?;
    let all = format!("{}\n{said}", String::from_utf8_lossy(stdout));
    let reason = match all.lines().rev().map(str::trim).find(|line| !line.is_empty()) {
        Some(line) => {
            msg!("the login shell printed {output} and exited with code {code}", output = format!("{line:?}"))
        }
        None => msg!("the login shell exited with code {code} and printed nothing"),
    };
    Some(HostError::Shell { host, reason })
}
