//! Runs quorate's own commands as child processes, and records their output for the report.

use std::ffi::OsString;
use std::fs::File;
use std::io::{Read as _, Seek as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::Error;
use crate::cluster::shell_word;

/// Runs the commands of one inventory, one at a time.
pub(super) struct Runner {
    program: PathBuf,
    /// The options of every command, such as the inventory.
    options: Vec<OsString>,
    /// The current command. It is stored here so that it can still be stopped after a signal has cancelled the step.
    running: Option<Running>,
    /// The commands and their output.
    pub(super) log: String,
}

struct Running {
    command: String,
    child: Child,
    stdout: File,
    stderr: File,
}

/// A command that has exited.
pub(super) struct Finished {
    command: String,
    pub(super) code: Option<u8>,
    pub(super) stdout: String,
    stderr: String,
}

impl Finished {
    /// Returns the JSON records on standard output.
    pub(super) fn records(&self) -> impl Iterator<Item = Value> {
        self.stdout.lines().filter_map(|line| serde_json::from_str(line).ok())
    }

    /// Fails unless the exit code is 0.
    pub(super) fn success(self) -> Result<Self, Error> {
        if self.code == Some(0) {
            return Ok(self);
        }
        Err(Error::Command { command: self.command, code: self.code, output: self.stderr + &self.stdout })
    }
}

impl Runner {
    pub(super) fn new(program: PathBuf, options: Vec<OsString>) -> Self {
        Self { program, options, running: None, log: String::new() }
    }

    /// Runs a command, which must exit with code 0.
    pub(super) async fn succeed(&mut self, arguments: &[&str]) -> Result<Finished, Error> {
        self.run(arguments, &[]).await?.success()
    }

    /// Runs a command with further options, and returns its result for any exit code.
    pub(super) async fn run(&mut self, arguments: &[&str], more: &[OsString]) -> Result<Finished, Error> {
        self.stop().await?;
        let words = arguments.iter().map(shell_word).chain(more.iter().map(shell_word));
        let command = words.collect::<Vec<_>>().join(" ");
        let start = || {
            let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
            let mut process = Command::new(&self.program);
            process.args(arguments).args(more).args(&self.options).env("LC_ALL", "C");
            process.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
            // In its own process group, the command gets only the signal from `stop`. A second one would abort its current action.
            Ok(Running { command, child: process.process_group(0).spawn()?, stdout, stderr })
        };
        self.running = Some(start().map_err(Error::at(&self.program))?);
        self.wait().await
    }

    /// Interrupts the running command, if there is one, and waits until it exits.
    pub(super) async fn stop(&mut self) -> Result<(), Error> {
        let Some(running) = &self.running else { return Ok(()) };
        // The process ID is still valid, because `wait` clears `running` when it reaps the child.
        let _ = kill_process(Pid::from_child(&running.child), Signal::INT);
        self.wait().await.map(drop)
    }

    /// Waits for the running command. Each command enforces its own time limits.
    async fn wait(&mut self) -> Result<Finished, Error> {
        loop {
            let polled = self.running.as_mut().map_or(Err(std::io::ErrorKind::NotFound.into()), Running::poll);
            let Some(result) = polled.transpose() else {
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            };
            self.running = None;
            let finished = result.map_err(Error::at(&self.program))?;
            let Finished { command, code, stdout, stderr } = &finished;
            let code = code.map_or_else(|| "none".to_owned(), |code| code.to_string());
            self.log.extend(["$ quorate ", command, "\n", stderr, stdout, "(exit code ", &code, ")\n"]);
            return Ok(finished);
        }
    }
}

impl Running {
    fn poll(&mut self) -> std::io::Result<Option<Finished>> {
        let Some(status) = self.child.try_wait()? else { return Ok(None) };
        let read = |mut file: &File| {
            let mut bytes = Vec::new();
            file.rewind().and_then(|()| file.read_to_end(&mut bytes))?;
            std::io::Result::Ok(String::from_utf8_lossy(&bytes).into_owned())
        };
        Ok(Some(Finished {
            command: self.command.clone(),
            code: status.code().and_then(|code| u8::try_from(code).ok()),
            stdout: read(&self.stdout)?,
            stderr: read(&self.stderr)?,
        }))
    }
}
