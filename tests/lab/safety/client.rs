//! A client program that runs beside a test and logs one line for each attempt.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;

use quorate::selftest::Figures;
use serde_json::json;
use tempfile::NamedTempFile;

use crate::harness::{is_benchmark, until};

/// The clients' role, which is also the name of their database.
pub(crate) const ROLE: &str = "lab";
/// It needs quoting in YAML, SQL, a shell and a password file.
pub(crate) const PASSWORD: &str = r#"the-lab's:"own"pass\word"#;

/// The modes of `clients.py`, which describes their output.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Mode {
    Write,
    WriteOnce,
    Probe,
    Login,
    Connect,
    Pool,
    Held,
    Lookup,
}

impl Mode {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::WriteOnce => "write-once",
            Self::Probe => "probe",
            Self::Login => "login",
            Self::Connect => "connect",
            Self::Pool => "pool",
            Self::Held => "held",
            Self::Lookup => "lookup",
        }
    }
}

/// The addresses that a client tries, in this order, and their port.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) hosts: Vec<String>,
    pub(crate) port: u16,
}

/// A running client. It stops when it is dropped.
pub(crate) struct Client {
    child: Mutex<Child>,
    log: NamedTempFile,
}

/// A position in a client's log. The default is the start of the log.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Mark(usize);

impl Client {
    /// Starts `clients.py` in the network namespace of a lab.
    #[track_caller]
    pub(crate) fn start(lab: &str, mode: Mode, target: &Target, threads: u8) -> Self {
        Self::with_environment(lab, mode, target, threads, &[])
    }

    /// The same with environment variables of libpq.
    #[track_caller]
    pub(crate) fn with_environment(
        lab: &str,
        mode: Mode,
        target: &Target,
        threads: u8,
        variables: &[(&str, &str)],
    ) -> Self {
        let mut command = Command::new("nsenter");
        command.envs(variables.iter().copied());
        // Only the distribution's interpreter has the package python3-psycopg2.
        command.arg(format!("--net=/run/netns/ql-{lab}")).args(["/usr/bin/python3", "-Ic"]);
        command.args([include_str!("clients.py"), mode.as_str()]);
        let settings = json!({
            "hosts": target.hosts,
            "login": {"port": target.port, "dbname": ROLE, "user": ROLE, "password": PASSWORD},
            "threads": threads,
            "write_interval_ms": if is_benchmark() { 20 } else { 100 },
        });
        Self::of(command, &settings.to_string())
    }

    /// Starts any program that reads one line of settings and exits at the end of its input. Waits for its first line of output.
    #[track_caller]
    pub(crate) fn of(mut command: Command, settings: &str) -> Self {
        let log = NamedTempFile::new().expect("a temporary file");
        let output = || File::options().append(true).open(log.path()).expect("the log can be opened");
        let mut child =
            command.stdin(Stdio::piped()).stdout(output()).stderr(output()).spawn().expect("the client starts");
        // If the client has already failed, its log has the reason.
        let _ = writeln!(child.stdin.as_mut().expect("a pipe"), "{settings}");
        let client = Self { child: Mutex::new(child), log };
        client.find(Mark::default(), |line| !line.is_empty());
        client
    }

    /// Closes the client's input, and returns whether the client then exits successfully.
    pub(crate) fn stop(&self) -> bool {
        let mut child = self.child.lock().expect("no panic before");
        drop(child.stdin.take());
        for _ in 0..300 {
            if let Ok(Some(status)) = child.try_wait() {
                return status.success();
            }
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        let _ = child.kill().and_then(|()| child.wait());
        false
    }

    /// Returns the complete lines of the log.
    fn text(&self) -> String {
        let mut bytes = fs::read(self.log.path()).expect("the log can be read");
        bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1));
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Waits for a matching line after a mark. Returns the positions of its start and its end.
    #[track_caller]
    fn find(&self, from: Mark, matches: fn(&str) -> bool) -> (Mark, Mark) {
        until("a successful attempt of the client", || {
            let (text, mut at) = (self.text(), from.0);
            assert_no_crash(&text);
            for line in text[from.0..].split_inclusive('\n') {
                if matches(line.trim_end()) {
                    return Some((Mark(at), Mark(at + line.len())));
                }
                at += line.len();
            }
            None
        })
    }

    /// Returns the current end of the log.
    pub(crate) fn now(&self) -> Mark {
        Mark(self.text().len())
    }

    /// Waits for the next successful attempt, and returns its position.
    #[track_caller]
    pub(crate) fn good(&self) -> Mark {
        self.find(self.now(), is_success).0
    }

    /// Waits for the next successful attempt, and returns the period from a mark up to it. So the period ends with no outage open.
    #[track_caller]
    pub(crate) fn since(&self, from: Mark) -> Period {
        let (_, end) = self.find(self.now(), is_success);
        Period(self.text()[from.0..end.0].lines().map(str::to_owned).collect())
    }

    /// Returns the lines since a mark, without waiting.
    pub(crate) fn lines(&self, from: Mark) -> Vec<String> {
        self.text()[from.0..].lines().map(str::to_owned).collect()
    }

    /// Returns the times, in milliseconds, at which each worker of a pool has succeeded since a mark.
    pub(crate) fn successes_by_worker(&self, from: Mark) -> BTreeMap<u8, Vec<u64>> {
        let mut times = BTreeMap::<u8, Vec<u64>>::new();
        for line in self.lines(from) {
            let [at, worker, "ok", ..] = line.split(' ').collect::<Vec<_>>()[..] else { continue };
            let (Ok(at), Ok(worker)) = (at.parse(), worker.parse()) else { continue };
            times.entry(worker).or_default().push(at);
        }
        times
    }
}

/// A test that looks for the absence of a line would pass with a client that has crashed.
impl Drop for Client {
    fn drop(&mut self) {
        self.stop();
        if !std::thread::panicking() {
            assert_no_crash(&self.text());
        }
    }
}

#[track_caller]
fn assert_no_crash(log: &str) {
    if let Some(start) = log.find("Traceback") {
        panic!("the client has crashed:\n{}", &log[start..]);
    }
}

fn is_success(line: &str) -> bool {
    matches!(line.split(' ').collect::<Vec<_>>()[..], [_, "ok" | "replica", ..] | [_, _, "acked", ..])
}

/// The attempts of a client between two successful ones.
pub(crate) struct Period(pub(crate) Vec<String>);

impl Period {
    /// Returns the first error of each run of failed attempts. A slow attempt is no interruption.
    pub(crate) fn interruptions(&self) -> Vec<&str> {
        let starts = self.0.windows(2).filter(|pair| is_success(&pair[0]) && !is_success(&pair[1]));
        starts.map(|pair| pair[1].as_str()).collect()
    }

    #[track_caller]
    pub(crate) fn assert_interrupted_at_most(&self, times: usize) {
        let interruptions = self.interruptions();
        assert!(interruptions.len() <= times, "more than {times} interruptions: {interruptions:#?}");
    }

    #[track_caller]
    pub(crate) fn assert_uninterrupted(&self) {
        self.assert_interrupted_at_most(0);
    }

    /// Asserts that every login succeeded, and that none reached a replica.
    #[track_caller]
    pub(crate) fn assert_served_by_the_leader(&self) {
        let others: Vec<&String> = self.0.iter().filter(|line| line.split(' ').nth(1) != Some("ok")).collect();
        assert!(others.is_empty(), "{others:#?}");
    }

    /// Returns the counts and the longest pause of a writer.
    pub(crate) fn figures(&self) -> Figures {
        Figures::of(&self.0)
    }
}

#[test]
#[should_panic(expected = "the client has crashed")]
fn a_crash_after_the_first_line_fails_the_test() {
    let mut command = Command::new("python3");
    command.args(["-uc", "import sys; print('ready'); sys.stdin.read(); raise OSError"]);
    let _client = Client::of(command, "");
}

#[test]
fn only_errors_are_interruptions() {
    let lines = ["0 1 acked a", "9000 2 acked a", "9100 3 unknown lost", "9200 4 failed refused", "9300 5 acked b"];
    assert_eq!(Period(lines.map(str::to_owned).into()).interruptions(), ["9100 3 unknown lost"]);
    let logins = ["0 ok a", "1 failed closed", "2 replica b", "3 failed reset", "4 ok a"];
    assert_eq!(Period(logins.map(str::to_owned).into()).interruptions(), ["1 failed closed", "3 failed reset"]);
}
