//! A client that writes numbered rows through the entry address, and the checks on its log.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate::selftest::Figures;
use serde_json::json;
use tempfile::NamedTempFile;

use super::cluster::Cluster;
use crate::harness::{ENVIRONMENT, until};

/// The running `writer.py`.
pub(super) struct Writer {
    child: Child,
    log: NamedTempFile,
}

/// The writer's log between two acknowledged writes.
pub(super) struct Period {
    lines: Vec<String>,
    pub(super) figures: Figures,
}

impl Writer {
    /// Starts the writer in the lab's network namespace, and waits for its first row. It uses the leader's files for Python and
    /// psycopg, and keeps running if that host is powered off.
    pub(super) fn start(cluster: &Cluster) -> Self {
        const START: &str = r#"exec "$(ls -d /opt/quorate/patroni-*/bin/python3 | tail -n 1)" -u -c "$1""#;
        let log = NamedTempFile::new().expect("a temporary file");
        let output = fs::File::options().append(true).open(log.path()).expect("the log can be opened");
        let pid = cluster.lab.pids().remove(&cluster.leader()).expect("the leader is running");
        let mut command = Command::new("nsenter");
        command.args(["-t", &pid, "-m", &cluster.network(), "env", "-i"]).args(ENVIRONMENT);
        command.args(["sh", "-c", START, "sh", include_str!("writer.py")]);
        command.stdin(Stdio::piped()).stderr(output.try_clone().expect("the log can be opened")).stdout(output);
        let mut child = command.spawn().expect("the writer starts");
        let settings = json!({"hosts": cluster.entry_hosts().join(","), "password": cluster.secret("role_app")});
        writeln!(child.stdin.as_mut().expect("a pipe"), "{settings}").expect("the writer reads its settings");
        let writer = Self { child, log };
        writer.next_row();
        writer
    }

    /// Returns the complete lines of the log.
    fn lines(&self) -> Vec<String> {
        let bytes = fs::read(self.log.path()).expect("the log can be read");
        let text = String::from_utf8_lossy(&bytes);
        text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).map(str::to_owned).collect()
    }

    /// Waits for the next acknowledged row, and returns its position in the log.
    #[track_caller]
    pub(super) fn next_row(&self) -> usize {
        let from = self.lines().len();
        until("an acknowledged write", Duration::from_secs(90), || {
            let lines = self.lines();
            assert!(!lines.iter().any(|line| line.starts_with("Traceback")), "the writer has crashed");
            lines[from..].iter().position(|line| is_acknowledged(line)).map(|offset| from + offset)
        })
    }

    /// Returns the period from a position that [`Self::next_row`] returned to the next acknowledged row.
    #[track_caller]
    pub(super) fn since(&self, from: usize) -> Period {
        let to = self.next_row();
        let lines = self.lines()[from..=to].to_vec();
        Period { figures: Figures::of(&lines), lines }
    }

    /// Asserts that the leader has every row that was acknowledged since the writer started.
    #[track_caller]
    pub(super) fn assert_no_row_lost(&self, cluster: &Cluster) {
        self.since(0).assert_no_row_lost(cluster);
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // nsenter, env and sh each replace themselves, so the child is the Python process.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            let lines = self.lines();
            let errors: Vec<&str> = lines.iter().map(String::as_str).filter(|line| !is_acknowledged(line)).collect();
            eprintln!("--- the writer's last errors\n{}", errors[errors.len().saturating_sub(40)..].join("\n"));
        }
    }
}

fn is_acknowledged(line: &str) -> bool {
    line.split(' ').nth(2) == Some("acked")
}

impl Period {
    /// Returns how often a write failed after an acknowledged one. A slow write on a busy machine does not count.
    pub(super) fn interruptions(&self) -> usize {
        self.lines.windows(2).filter(|pair| is_acknowledged(&pair[0]) && !is_acknowledged(&pair[1])).count()
    }

    /// Asserts that the leader has every row that was acknowledged in this period.
    #[track_caller]
    pub(super) fn assert_no_row_lost(&self, cluster: &Cluster) {
        let rows = cluster.sql(&cluster.leader(), "SELECT n FROM written").exits(0).out;
        let rows: BTreeSet<u64> = rows.lines().map(|line| line.parse().expect("a number")).collect();
        assert_eq!(self.figures.missing_from(&rows), Vec::<u64>::new(), "acknowledged rows were lost");
    }
}

impl std::fmt::Display for Period {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Figures { tries, outages, gap_ms, acked, .. } = &self.figures;
        let (acked, interruptions) = (acked.len(), self.interruptions());
        write!(
            formatter,
            "{acked} of {tries} writes acknowledged, {interruptions} interruptions, {outages} pauses, the longest {gap_ms} ms"
        )
    }
}
