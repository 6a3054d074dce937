//! A quorate command that runs beside the other steps.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::NamedTempFile;

use crate::change::stage::Stage;
use crate::harness::{Run, binary, poll};

/// A running command. It is killed when it is dropped.
pub(super) struct Invocation {
    child: Child,
    out: NamedTempFile,
    err: NamedTempFile,
    began: Instant,
}

impl Invocation {
    /// Starts a command as a script would: with JSON output, and with its confirmation given.
    pub(super) fn start(stage: &Stage, words: &[String]) -> Self {
        let options: &[&str] = match words[0].as_str() {
            "psql" | "ssh" => &[],
            // Earlier releases reject `--yes` for these.
            "backup" | "pause" | "resume" | "verify" => &["--json"],
            _ => &["--json", "--yes"],
        };
        // With the default name of the inventory, the printed commands need no `-i`.
        stage.written("quorate");
        let [out, err] = [(); 2].map(|()| NamedTempFile::new().expect("a temporary file"));
        let mut command = Command::new(binary());
        command.args(words).args(options.iter().filter(|option| !words.iter().any(|word| word == *option)));
        command.current_dir(stage.work()).stdin(Stdio::null());
        command.stdout(out.reopen().expect("a temporary file")).stderr(err.reopen().expect("a temporary file"));
        Self { child: command.spawn().expect("the program starts"), out, err, began: Instant::now() }
    }

    pub(super) fn has_ended(&mut self) -> bool {
        self.child.try_wait().expect("a child process").is_some()
    }

    /// Returns whether the command has ended within this time.
    pub(super) fn wait(&mut self, limit: Duration) -> bool {
        poll(limit, || self.has_ended().then_some(())).is_some()
    }

    /// Waits until the command has ended, or has started this many steps after its approval.
    pub(super) fn wait_for_steps(&mut self, count: usize, limit: Duration) {
        poll(limit, || {
            let printed = text(self.out.path());
            let records = printed.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let approved = records.skip_while(|record| record["type"] != "approved" && record["type"] != "progress");
            let started = approved.filter(|record| record["type"] == "started").count();
            (started >= count || self.has_ended()).then_some(())
        });
    }

    pub(super) fn kill(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }

    /// Kills the command unless it has ended, and returns its result. The output is also added to a log.
    pub(super) fn finish(mut self, title: &str, mut log: &File) -> Run {
        self.kill();
        let code = self.child.wait().expect("a child process").code().unwrap_or(-1);
        let run = Run { code, out: text(self.out.path()), err: text(self.err.path()), took: self.began.elapsed() };
        let output: String =
            run.out.lines().filter(|line| !line.contains(r#""level":"ok""#)).map(|line| format!("{line}\n")).collect();
        writeln!(log, "$ quorate {title}\n{output}{}exit code {code}\n", run.err).expect("the log can be written");
        run
    }
}

impl Drop for Invocation {
    fn drop(&mut self) {
        self.kill();
    }
}

fn text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).expect("a temporary file")).into_owned()
}
