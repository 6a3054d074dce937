//! What every verb works with: global settings, the two streams, the files named on the command line.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::Context as _;
use quorate::apply::ApplyError;
use quorate::artifact::{Catalogue, Store};
use quorate::cluster::{Cluster, NodeName, exit};
use quorate::component::{TemplateError, Templates};
use quorate::host::{Fleet, HostError};
use quorate::inventory::Purpose;
use quorate::message::{Language, Message, ToMessage, msg};
use quorate::observe::{Event, ObserveError, Operator, StopSwitch};
use quorate::report::{Invocation, JsonLines, Progress, Style, columns};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::diagnostics::Warnings;
use super::failure::{Failed, Failure, no_terminal};
use super::{Global, terminal};

/// How standard output and standard error are written to: one fact of the process, for whoever prints.
static STREAMS: OnceLock<(Style, Style)> = OnceLock::new();
/// Why something did not get to standard output, if its reader has not just gone away.
static UNWRITTEN: OnceLock<std::io::Error> = OnceLock::new();

/// Of a longer line the rest is no longer read by anybody.
const LONGEST_LINE: usize = 4000;

/// Global settings, resolved.
pub(crate) struct Context {
    pub(crate) inventory: PathBuf,
    templates: Option<PathBuf>,
    pub(crate) json: bool,
    pub(crate) out: Style,
    pub(crate) err: Style,
    pub(crate) live: bool,
    pub(super) invocation: &'static Invocation,
    pub(super) lines: RefCell<Option<JsonLines<Patient>>>,
    pub(super) warnings: RefCell<Warnings>,
    pub(super) purpose: Purpose,
}

impl Context {
    /// Resolves the global options against the environment.
    pub(crate) fn new(global: Global, invocation: Invocation, purpose: Purpose) -> Self {
        let var = |name: &str| std::env::var(name).ok();
        let terminal = std::io::stderr().is_terminal();
        let err = Style::decide(global.color.into(), columns(std::io::stderr()), var);
        let out = Style::decide(global.color.into(), columns(std::io::stdout()), var);
        // Once, for as long as the program runs.
        let invocation = &*Box::leak(Box::new(invocation));
        // JSON records quote text that is formatted for standard error, so `--json` makes both streams English.
        let language = |style: Style| if global.json { Language::English } else { style.language };
        let [out, err] =
            [out, err].map(|style| Style { invocation: Some(invocation), language: language(style), ..style });
        Self::use_styles(out, err);
        Self {
            inventory: global.inventory,
            templates: global.templates,
            json: global.json,
            out,
            err,
            // Live lines move the cursor: a terminal that can't be coloured is not asked to.
            live: terminal && var("TERM").is_some_and(|term| term != "dumb") && var("CI").is_none(),
            invocation,
            lines: RefCell::new(None),
            warnings: RefCell::default(),
            purpose,
        }
    }

    /// Reads and checks the inventory, for a command that connects to its hosts.
    pub(crate) fn cluster_to_ask(&self) -> Result<Cluster, Failure> {
        let cluster = self.cluster()?;
        super::sudo::ready(&cluster)?;
        Ok(cluster)
    }

    /// Returns the node of that name, if the inventory has it.
    pub(crate) fn node(&self, name: &str) -> Result<NodeName, Failure> {
        Self::node_of(&self.cluster()?, name)
    }

    /// Returns the node of that name, if the cluster has it.
    pub(crate) fn node_of(cluster: &Cluster, name: &str) -> Result<NodeName, Failure> {
        let names: Vec<&str> = cluster.nodes.iter().map(|node| node.name.as_str()).collect();
        let found = cluster.nodes.iter().find(|node| node.name.as_str().eq_ignore_ascii_case(name));
        found.map(|node| node.name.clone()).ok_or_else(|| {
            Failure::usage(
                msg!("node `{name}` is not in the inventory"),
                msg!("Specify one of these nodes: {nodes}.", nodes = names.join(", ")),
            )
        })
    }

    /// Returns a `quorate` command with the inventory and the other options of this run that it needs.
    pub(crate) fn command(&self, words: &str) -> String {
        self.invocation.command_line(&format!("quorate {words}"))
    }

    /// Who runs this, on which machine; with the inventory's text, which each generation keeps.
    pub(crate) fn operator(command: &str, inventory: &str) -> Operator {
        let text = |path: &str| std::fs::read_to_string(path).map(|text| text.trim().to_owned()).ok();
        let var = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        Operator {
            user: var("SUDO_USER")
                .or_else(|| var("USER"))
                .or_else(|| var("LOGNAME"))
                .unwrap_or_else(|| "root".to_owned()),
            machine: text("/proc/sys/kernel/hostname").unwrap_or_else(|| "unknown".to_owned()),
            command: command.to_owned(),
            inventory: inventory.to_owned(),
        }
    }

    /// Asks at the terminal; `None` without one.
    pub(crate) async fn confirm(&self, question: impl ToMessage) -> Option<bool> {
        let line = self.typed(Message::concat([question.to_message(), Message::verbatim(" [y/N]")])).await?;
        Some(matches!(line.trim(), "y" | "Y" | "yes"))
    }

    /// Has the cluster's name typed before something that can lose data; an empty line says no. `question` names what it is typed for.
    pub(crate) async fn name_typed(&self, name: &str, question: impl ToMessage) -> Result<(), ApplyError> {
        match self.typed(question).await.as_deref().map(str::trim) {
            Some(typed) if typed == name => Ok(()),
            Some("") => Err(ApplyError::Declined),
            Some(_) => Err(ApplyError::NotApproved(msg!("the name that you typed does not match the cluster name"))),
            None => Err(ApplyError::NotApproved(no_terminal())),
        }
    }

    /// Whether there is a terminal to ask at.
    pub(crate) fn can_ask(&self) -> bool {
        !self.json && std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
    }

    /// What is typed in answer to a question; `None` without a terminal.
    pub(crate) async fn typed(&self, question: impl ToMessage) -> Option<String> {
        if !self.can_ask() {
            return None;
        }
        let mut err = std::io::stderr().lock();
        let _ = write!(err, "{} ", self.err.strong(self.err.lines(0, &self.err.translate(question)).join("\n")))
            .and_then(|()| err.flush());
        drop(err);
        terminal::answer().await
    }

    /// The built-in templates, with those of `--templates` in place of theirs.
    pub(crate) fn templates(&self) -> Result<Templates, Failure> {
        let mut overrides = BTreeMap::new();
        if let Some(folder) = &self.templates {
            read_folder(folder, folder, &mut overrides)?;
        }
        Templates::with_overrides(&overrides).map_err(|error| Failure {
            detail: error.report().map(str::to_owned),
            ..Failure::usage(error.headline(), TemplateError::HINT.to_message())
        })
    }

    /// The catalogue of pinned downloads, with the inventory's own.
    pub(crate) fn catalogue(cluster: &Cluster) -> Result<Catalogue, Failure> {
        let embedded = Catalogue::embedded()
            .map_err(|error| Failure::bug(msg!("the built-in download catalog is invalid: {error}")))?;
        embedded.with(&cluster.artifacts.pins).map_err(|error| ApplyError::from(error).into())
    }

    /// The cache of this machine.
    pub(crate) fn store() -> Result<Store, Failure> {
        let folder = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let cache = folder("XDG_CACHE_HOME").or_else(|| folder("HOME").map(|home| home.join(".cache")));
        let cache = cache.ok_or_else(|| {
            Failure::usage(
                msg!("could not determine the cache directory"),
                msg!("Set the environment variable HOME or XDG_CACHE_HOME."),
            )
        })?;
        Ok(Store::new(cache.join("quorate")))
    }

    /// Shows at a terminal that something is under way, and nothing anywhere else.
    pub(crate) async fn watched<T>(&self, step: impl ToMessage, work: impl Future<Output = T>) -> T {
        let (step, mut progress) = (step.to_message(), Progress::new(self.err, self.live, |_| ()));
        progress.show(&Event::Started { host: String::new(), step: step.clone() });
        let result = work.await;
        progress.show(&Event::Done { host: String::new(), step, ms: 0 });
        result
    }

    /// Runs an asynchronous verb to its end, or to a signal.
    pub(crate) fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        finish(async {
            let mut signals = Signals::new()?;
            tokio::select! {
                result = work => result,
                code = signals.next() => Err(stopped(code)),
            }
        })
    }

    /// The same for a run that changes what serves: the first signal stops it after the action under way, a second one at once.
    pub(crate) fn block_on_run<T>(
        switch: &StopSwitch,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        finish(async {
            let mut signals = Signals::new()?;
            let mut work = std::pin::pin!(work);
            let code = tokio::select! {
                result = &mut work => return result,
                code = signals.next() => code,
            };
            if !switch.serving() {
                return Err(stopped(code));
            }
            switch.stop(code);
            Self::note(&Self::error_style().translate(msg!(
                "stopping after the current action; interrupt again to stop immediately (the hosts then roll back unconfirmed changes)"
            )));
            tokio::select! {
                result = &mut work => result,
                code = signals.next() => Err(stopped(code)),
            }
        })
    }

    /// Sets the styles of standard output and standard error. Only the first call has an effect.
    pub(super) fn use_styles(out: Style, err: Style) {
        let _ = STREAMS.set((out, err));
    }

    /// Returns the style of standard error, for code that has no context.
    pub(super) fn error_style() -> Style {
        STREAMS.get().map_or_else(Style::default, |(_, style)| *style)
    }

    /// Connects to all nodes; those that can't be reached come beside the others.
    pub(crate) async fn reachable(cluster: &Cluster) -> Result<(Fleet, BTreeMap<NodeName, HostError>), Failure> {
        Fleet::connect(cluster).await.map_err(|error| unreachable(vec![error]))
    }

    /// Writes to standard output. A reader that went away ends the output, not the work.
    pub(crate) fn print(text: &str) {
        let (style, _) = STREAMS.get().copied().unwrap_or_default();
        let mut out = Patient::new();
        if let Err(error) = out.write_all(style.harmless(text).as_bytes()).and_then(|()| out.flush()) {
            let _ = UNWRITTEN.set(error);
        }
    }

    /// Returns why something that was printed got lost, as on a full disk.
    pub(crate) fn unwritten() -> Option<Failure> {
        let error = UNWRITTEN.get()?;
        Some(Failure::new(
            exit::BUG,
            msg!("could not write to standard output: {error}"),
            msg!("Check the free space at the destination of the output, then run the command again."),
        ))
    }

    /// Writes a line to standard error; one that has no end is cut.
    pub(crate) fn note(text: &str) {
        let style = Self::error_style();
        let mut err = std::io::stderr().lock();
        for line in style.harmless(text).split('\n') {
            let _ = match line.char_indices().nth(LONGEST_LINE) {
                Some((end, _)) => {
                    let length = msg!("({length} characters in total)", length = line.chars().count());
                    writeln!(err, "{} … {}", &line[..end], style.translate(length))
                }
                None => writeln!(err, "{line}"),
            };
        }
    }
}

/// Standard output whose reader may go away: that ends the output, not the work, and the exit code stays that of the work.
pub(crate) struct Patient(std::io::Stdout);

impl Patient {
    pub(crate) fn new() -> Self {
        Self(std::io::stdout())
    }
}

impl std::io::Write for Patient {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        match self.0.write(bytes) {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(bytes.len()),
            other => other,
        }
    }

    fn flush(&mut self) -> std::io::Result<()> {
        match self.0.flush() {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
            other => other,
        }
    }
}

/// The failure that hosts could not be reached.
pub(crate) fn unreachable(errors: Vec<HostError>) -> Failure {
    Failure::from(ObserveError::Hosts(errors))
}

/// Runs work to its end. Nobody waits for a question that was not answered: its thread reads on until the process ends.
fn finish<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.with_context(|| Failed(msg!("could not start the event loop")))?;
    let result = runtime.block_on(work);
    runtime.shutdown_background();
    result
}

fn stopped(code: u8) -> Failure {
    if terminal::was_asking() {
        // Behind what was typed.
        Context::note("");
        return Failure { code, ..Failure::bug(msg!("interrupted at the prompt; the operation was not performed")) };
    }
    Failure::new(
        code,
        msg!("interrupted by a signal"),
        msg!("Run the same command again. It checks the hosts and performs the remaining steps."),
    )
}

/// Signals that ask us to stop. They are taken before work begins: one that comes at the moment in which it is first listened to is lost.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// The terminal went away.
    hangup: Option<Signal>,
}

impl Signals {
    fn new() -> anyhow::Result<Self> {
        let listen = |kind| signal(kind).with_context(|| Failed(msg!("could not install a signal handler")));
        let hangup = if hangup_ends_us() { Some(listen(SignalKind::hangup())?) } else { None };
        Ok(Self { interrupt: listen(SignalKind::interrupt())?, terminate: listen(SignalKind::terminate())?, hangup })
    }

    /// Waits for one; returns its exit code.
    async fn next(&mut self) -> u8 {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => 130,
            _ = self.terminate.recv() => 143,
            _ = hangup => {
                // The shell sends another one as it ends, which must not count as a second wish.
                self.hangup = None;
                exit::HANGUP
            }
        }
    }
}

/// Returns whether the end of the terminal would end this process; after `nohup` it does not, and must not begin to.
fn hangup_ends_us() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 0)
}

fn read_folder(root: &Path, folder: &Path, into: &mut BTreeMap<String, String>) -> Result<(), Failure> {
    let failed = |error: std::io::Error| {
        Failure::usage(
            msg!("could not read the templates in {directory}: {error}", directory = folder.display()),
            msg!("Pass a directory that contains only text files to `--templates`."),
        )
    };
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.is_dir() {
            read_folder(root, &path, into)?;
        } else {
            let name = path.strip_prefix(root).unwrap_or(&path).to_string_lossy().into_owned();
            into.insert(name, std::fs::read_to_string(&path).map_err(failed)?);
        }
    }
    Ok(())
}
