//! The clients that run while something is changed, and what they saw: failed writes, outages, lost rows, two leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::time::{Duration, Instant};

use quorate::selftest;
use serde_json::{Map, Value, json};

use super::stage::{Stage, VIP};
use crate::harness::until;
use crate::stalls::assert_timely;

/// One client program; it ends with this value.
pub(super) struct Client {
    child: Child,
    // Its end is the client's end.
    input: Option<ChildStdin>,
    log: PathBuf,
    /// Where its own part of the log begins: a client of the same kind may have written before it.
    begun: Mark,
}

/// A place in a client's log.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Mark(usize);

impl Client {
    /// Starts `clients.py MODE` in the lab's own network, against a port of the VIP.
    pub(super) fn start(stage: &Stage, mode: &str, port: u16, threads: u8) -> Self {
        let words = Stage::python(include_str!("clients.py"), mode);
        let nodes = stage.get("nodes");
        let address = |node: &Value| (node["name"].as_str().expect("a name").to_owned(), node["address"].clone());
        let nodes: Map<String, Value> = nodes.as_array().expect("a list").iter().map(address).collect();
        let asked = json!({
            "host": VIP, "port": port, "direct_port": 5432, "database": "lab", "user": "lab",
            "password": stage.secret_of("role_lab"), "threads": threads,
            "nodes": nodes,
        });
        let command = stage.beside("db01", &words.each_ref().map(String::as_str));
        Self::of(command, stage.work().join(format!("{mode}-{port}.log")), &asked.to_string())
    }

    /// Starts any program that reads one line, tells what it does in lines, and ends with its input; waits for its first line.
    pub(super) fn of(mut command: Command, log: PathBuf, asked: &str) -> Self {
        let file = File::options().create(true).append(true).open(&log).expect("a file of ours");
        let begun = Mark(usize::try_from(file.metadata().expect("a file of ours").len()).expect("a log of ours"));
        let errors = file.try_clone().expect("a file of ours");
        let child = command.stdin(Stdio::piped()).stdout(file).stderr(errors).spawn();
        let mut child = child.expect("the client starts");
        let mut input = child.stdin.take().expect("a pipe");
        writeln!(input, "{asked}").expect("the client reads");
        let client = Self { child, input: Some(input), log, begun };
        client.next(begun, &|line| !line.is_empty());
        client
    }

    /// The beginning of its log.
    pub(super) const fn begun(&self) -> Mark {
        self.begun
    }

    fn text(&self) -> String {
        fs::read_to_string(&self.log).expect("a file of ours")
    }

    /// Waits for a whole line after a mark that is as wanted; the mark of that line, and the one behind it.
    #[track_caller]
    fn next(&self, from: Mark, wanted: &dyn Fn(&str) -> bool) -> (Mark, Mark) {
        until("a line of the client", Duration::from_secs(90), || {
            let text = self.text();
            let mut at = from.0;
            for line in text[from.0..].split_inclusive('\n').filter(|line| line.ends_with('\n')) {
                assert!(!line.contains("Traceback"), "{}", &text[from.0..]);
                if wanted(line.trim_end()) {
                    return Some((Mark(at), Mark(at + line.len())));
                }
                at += line.len();
            }
            None
        })
    }

    /// The end of its log as it is now.
    pub(super) fn now(&self) -> Mark {
        Mark(whole(&self.text()))
    }

    /// The client's clock at a mark, in milliseconds: that of the last try before it. What libpq says may have several lines.
    pub(super) fn clock(&self, mark: Mark) -> u64 {
        let text = self.text();
        let clock = |line: &str| line.split(' ').next()?.parse().ok();
        text[..mark.0].lines().rev().find_map(clock).expect("a try before the mark")
    }

    /// Waits for a good try from now on: a begin, or an end, that hides no outage.
    #[track_caller]
    pub(super) fn good(&self) -> Mark {
        self.next(self.now(), &is_good).0
    }

    /// The whole lines since a mark, up to a good try that ended after this was called.
    #[track_caller]
    pub(super) fn since(&self, from: Mark) -> Vec<String> {
        let (_, end) = self.next(self.now(), &is_good);
        self.text()[from.0..end.0].lines().map(str::to_owned).collect()
    }

    /// The whole lines since a mark, as they are now.
    pub(super) fn lines(&self, from: Mark) -> Vec<String> {
        let text = self.text();
        text[from.0..whole(&text)].lines().map(str::to_owned).collect()
    }
}

/// Whether a line tells of a good try; one that a replica answered is, by the port of the replicas.
fn is_good(line: &str) -> bool {
    line.contains(" acked ") || matches!(line.split(' ').nth(1), Some("ok" | "replica"))
}

/// The length of a text's whole lines: the client is writing the next one.
fn whole(text: &str) -> usize {
    text.rfind('\n').map_or(0, |at| at + 1)
}

impl Drop for Client {
    fn drop(&mut self) {
        drop(self.input.take());
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(8) {
            if matches!(self.child.try_wait(), Ok(Some(_)) | Err(_)) {
                return;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The results of the writer during a period, with the assertions of the lab tests.
#[derive(Default, Clone, PartialEq, Eq)]
pub(super) struct Figures(selftest::Figures);

impl std::ops::Deref for Figures {
    type Target = selftest::Figures;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

/// Prints only the count of the acknowledged numbers, because there can be thousands.
impl std::fmt::Debug for Figures {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let selftest::Figures { tries, failed, unknown, outages, gap_ms, acked } = &self.0;
        let acked = acked.len();
        write!(
            formatter,
            "{tries} tries: {acked} acknowledged, {failed} failed, {unknown} unknown; {outages} outages, silent for {gap_ms} ms"
        )
    }
}

impl Figures {
    /// Reads the writer's lines; they begin and end with an acknowledged write.
    pub(super) fn of(lines: &[String]) -> Self {
        Self(selftest::Figures::of(lines))
    }

    /// Fails the test if writes paused more often, or for longer.
    #[track_caller]
    pub(super) fn paused_at_most(&self, outages: usize, gap_ms: u64) {
        assert_timely(self.outages <= outages && self.gap_ms <= gap_ms, self);
    }

    /// Fails the test if a client noticed anything.
    #[track_caller]
    pub(super) fn unnoticed(&self) {
        assert_timely(self.failed + self.unknown == 0, self);
        self.paused_at_most(0, u64::MAX);
    }

    /// Acknowledged rows that the leader does not have.
    #[track_caller]
    pub(super) fn lost(&self, stage: &Stage) -> Vec<u64> {
        let (Some(first), Some(last)) = (self.acked.first(), self.acked.last()) else { return Vec::new() };
        let statement = format!("SELECT n FROM written WHERE n BETWEEN {first} AND {last}");
        let there = until("the rows", Duration::from_secs(30), || stage.sql_in("lab", stage.leader(), &statement));
        let there: BTreeSet<u64> = there.lines().filter_map(|line| line.parse().ok()).collect();
        self.missing_from(&there)
    }
}

/// The probe's rounds in which two nodes took writes at the same moment.
pub(super) fn two_writable(probe: &[String]) -> usize {
    probe.iter().filter(|line| line.split(' ').nth(1).is_some_and(|names| names.contains(','))).count()
}

/// When each worker of a pool wrote its rows, in the client's milliseconds.
pub(super) fn written(lines: &[String]) -> BTreeMap<u8, Vec<u64>> {
    let mut rows = BTreeMap::<u8, Vec<u64>>::new();
    for line in lines {
        let words: Vec<&str> = line.split(' ').collect();
        let [at, worker, "ok", ..] = words[..] else { continue };
        let (Ok(at), Ok(worker)) = (at.parse(), worker.parse()) else { continue };
        rows.entry(worker).or_default().push(at);
    }
    rows
}

/// How many tries of a connector were good, and which were not.
pub(super) fn connects(lines: &[String]) -> (usize, Vec<String>) {
    let tries = lines.iter().filter(|line| !line.ends_with(" end"));
    let (good, bad): (Vec<_>, Vec<_>) = tries.cloned().partition(|line| line.split(' ').nth(1) == Some("ok"));
    (good.len(), bad)
}

pub(crate) fn silences_are_measured_between_acknowledged_writes() {
    let lines = [
        "100 1 acked s",
        "120 2 acked s",
        "150 3 unknown lost",
        "160 4 failed 25006",
        "900 5 acked t",
        "1400 6 acked t",
    ];
    let figures = Figures::of(&lines.map(str::to_owned));
    let wanted = selftest::Figures {
        tries: 6,
        failed: 1,
        unknown: 1,
        outages: 1,
        gap_ms: 780,
        acked: [1, 2, 5, 6].into_iter().collect(),
    };
    assert_eq!(*figures, wanted);
    assert_eq!(two_writable(&["1 db01 -".to_owned(), "2 db01,db02 -".to_owned(), "3 - db01,db03".to_owned()]), 1);
}
