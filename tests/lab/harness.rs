//! Runs the real binary and looks at the hosts behind its back.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustix::fs::{FlockOperation, flock};

use crate::name::Name;
use crate::safety::Safety;
use crate::times;

/// The deadline of every wait. It only ends a hang, so it is far longer than any wait on a busy machine.
pub(crate) const DEADLINE: Duration = Duration::from_secs(300);

/// Waits until a cluster is healthy, for [`DEADLINE`] at most.
pub(crate) const VERIFY: &[&str] = &["verify", "--wait", "300"];

/// What a command that is run inside a host finds in its environment.
pub(crate) const ENVIRONMENT: [&str; 2] =
    ["LC_ALL=C", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"];

/// A lab's inventory and its secrets, in its folder.
pub(crate) const INVENTORY_FILES: [&str; 2] = ["inventory.yml", "inventory.secrets.yml"];

/// The file in a lab's directory that [`Lab::verb`] mounts over `/etc/hosts`, if it exists.
const HOSTS_FILE: &str = "control-machine.hosts";

thread_local! {
    /// The result of this thread's last command. A wait that times out prints it.
    static LAST_OUTPUT: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Returns the program under test. `QUORATE_LAB_BINARY` names another one, to confirm that a test fails without a fix.
pub(crate) fn binary() -> PathBuf {
    std::env::var_os("QUORATE_LAB_BINARY").map_or_else(|| env!("CARGO_BIN_EXE_quorate").into(), PathBuf::from)
}

/// Returns whether this process is a benchmark. Its hosts then wait for the disk, and its writer is faster.
pub(crate) fn is_benchmark() -> bool {
    std::env::var_os("NEXTEST_PROFILE").is_some_and(|profile| profile == "bench")
}

/// Waits for a lock that all test processes of this machine share. Dropping the file releases it.
#[must_use]
pub(crate) fn lock(name: &str) -> File {
    let file = File::create(format!("/run/lock/quorate-suite-{name}")).expect("a lock file");
    flock(&file, FlockOperation::LockExclusive).expect("a lock");
    file
}

/// A lab of its own name; it is removed when the test passed, and shut down but left for looking at when it failed.
pub(crate) struct Lab {
    name: String,
    pub(crate) safety: Mutex<Option<Arc<Safety>>>,
}

/// What a run of the binary gave.
#[derive(Debug)]
pub(crate) struct Run {
    /// The exit code; -1 for a signal.
    pub(crate) code: i32,
    /// Standard output.
    pub(crate) out: String,
    /// Standard error.
    pub(crate) err: String,
    /// How long it took.
    pub(crate) took: Duration,
}

impl Run {
    /// Returns the last line that the `--show` query of a successful rehearsal printed.
    #[track_caller]
    pub(crate) fn shown(&self) -> &str {
        let (before, _) = self.err.split_once("the restore test succeeded").unwrap_or_else(|| panic!("{}", self.err));
        before.lines().last().expect("a query result")
    }

    /// Returns the JSON records of one type from standard output.
    pub(crate) fn records(&self, kind: &str) -> Vec<serde_json::Value> {
        let records = self.out.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
        records.filter(|record| record["type"] == kind).collect()
    }

    /// Returns the sorted ids of the findings of a command with `--json` that have one of these levels.
    pub(crate) fn finding_ids(&self, levels: &[&str]) -> Vec<String> {
        let errors = self.records("error");
        let in_errors = errors.iter().flat_map(|error| error["findings"].as_array().cloned().unwrap_or_default());
        let findings = self.records("finding").into_iter().chain(in_errors);
        let findings = findings.filter(|finding| levels.iter().any(|level| finding["level"] == *level));
        let mut ids: Vec<String> = findings.map(|finding| finding["id"].as_str().expect("an id").to_owned()).collect();
        ids.sort();
        ids.dedup();
        ids
    }

    /// Runs a command to its end, with nothing to read.
    pub(crate) fn of(command: &mut Command) -> Self {
        Self::with(command, Stdio::null())
    }

    fn with(command: &mut Command, input: Stdio) -> Self {
        let began = Instant::now();
        let output = times::record(&times::activity_of(command), || command.stdin(input).output());
        let Output { status, stdout, stderr } = output.expect("the program starts");
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("output is UTF-8");
        let run =
            Self { code: status.code().unwrap_or(-1), out: text(stdout), err: text(stderr), took: began.elapsed() };
        LAST_OUTPUT.set(format!("exit code {}\n--- stdout\n{}\n--- stderr\n{}", run.code, run.out, run.err));
        run
    }

    /// Demands an exit code and returns the run.
    #[track_caller]
    pub(crate) fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, code, "\n--- stdout\n{}\n--- stderr\n{}", self.out, self.err);
        self
    }

    /// Requires one of several exit codes, for a command whose outcome depends on a race.
    #[track_caller]
    pub(crate) fn exits_with_any(self, codes: &[i32]) -> Self {
        let Self { code, out, err, .. } = &self;
        assert!(codes.contains(code), "exit code {code}, expected {codes:?}\n--- stdout\n{out}\n--- stderr\n{err}");
        self
    }
}

/// Runs a command to its end with a text on its standard input.
pub(crate) fn fed(command: &mut Command, text: &str) -> Run {
    let mut file = tempfile::tempfile().expect("a temporary file");
    file.write_all(text.as_bytes()).and_then(|()| file.rewind()).expect("a temporary file");
    Run::with(command, file.into())
}

/// After a failed assertion, checks the safety invariants, and then shuts the hosts down for a later inspection.
impl Drop for Lab {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.report_safety();
            let _ = self.lab("stop", &[]);
            eprintln!("the lab {} is kept for inspection", self.name);
        } else {
            assert!(!self.is_watched(), "the test has ended without `Lab::down`, which checks the invariants");
        }
    }
}

impl Lab {
    fn named(name: impl Into<Name>) -> Self {
        Self { name: name.into().to_string(), safety: Mutex::default() }
    }

    /// Returns the directory of a lab, which need not exist.
    pub(crate) fn directory_of(name: impl Into<Name>) -> PathBuf {
        Self::named(name).folder()
    }

    fn lab(&self, verb: &str, more: &[&str]) -> Run {
        self.quorate(&[&["lab", verb, "--name", &self.name], more].concat())
    }

    /// Boots a fresh lab. `options` go to `lab up`.
    #[track_caller]
    pub(crate) fn fresh(name: impl Into<Name>, options: &[&str]) -> Self {
        let lab = Self::named(name);
        lab.discard();
        lab.up(options);
        lab
    }

    /// Returns the options for new hosts. Hosts that skip fsync do not slow down the other labs on the same disk.
    fn disk_options(&self) -> &'static [&'static str] {
        if is_benchmark() || self.disk().exists() { &[] } else { &["--volatile"] }
    }

    #[track_caller]
    fn up(&self, options: &[&str]) {
        self.lab("up", &[options, self.disk_options()].concat()).exits(0);
        self.log_in_quickly();
    }

    /// Removes what an earlier run left under this name, and its copies, which a failed test may have left, before it.
    #[track_caller]
    fn discard(&self) {
        let folder = self.folder();
        for entry in folder.parent().and_then(|labs| std::fs::read_dir(labs).ok()).into_iter().flatten().flatten() {
            let record = std::fs::read_to_string(entry.path().join("lab.json")).unwrap_or_default();
            let record: serde_json::Value = serde_json::from_str(&record).unwrap_or_default();
            if record["base"] == self.name.as_str() {
                let name = record["name"].as_str().expect("a lab's name").to_owned();
                Self { name, safety: Mutex::default() }.discard();
            }
        }
        self.lab("down", &[]).exits(0);
    }

    /// Selects a cheap key exchange for SSH. The default post-quantum one costs much more CPU time, and every command logs in.
    fn log_in_quickly(&self) {
        let path = self.folder().join("ssh_config");
        let text = std::fs::read_to_string(&path).expect("the lab's ssh configuration");
        std::fs::write(&path, format!("{text}    KexAlgorithms curve25519-sha256\n"))
            .expect("the lab's folder can be written");
    }

    /// Boots those of its hosts that are off.
    #[track_caller]
    pub(crate) fn boot(&self) {
        self.up(&[]);
    }

    /// Boots one host. Other hosts that are off stay off.
    #[track_caller]
    pub(crate) fn boot_host(&self, node: &str) {
        self.up(&["--only", node]);
    }

    /// Adds a host and boots it. `options` go to `lab add`. Returns the host's name.
    #[track_caller]
    pub(crate) fn add(&self, options: &[&str]) -> String {
        let added = self.lab("add", &[options, self.disk_options(), &["--json"]].concat()).exits(0);
        self.log_in_quickly();

        let result = added.records("result").pop().expect("a result record");
        result["node"].as_str().expect("a host's name").to_owned()
    }

    /// Returns a field that `lab ps --json` prints for a host, such as `address` or `state`.
    #[track_caller]
    pub(crate) fn host_field(&self, node: &str, field: &str) -> String {
        let listed = self.lab("ps", &["--json"]).exits(0).out;
        let mut hosts = listed.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON"));
        let host = hosts.find(|host| host["node"] == node).expect("a host of the lab");
        host[field].as_str().expect("a string").to_owned()
    }

    /// Copies a lab that is shut down. The copy is shut down too.
    #[track_caller]
    pub(crate) fn copy(from: impl Into<Name>, name: impl Into<Name>) -> Self {
        let lab = Self::named(name);
        lab.discard();
        Self::named(from).lab("copy", &[&lab.name]).exits(0);
        lab
    }

    /// Shuts its hosts down.
    #[track_caller]
    pub(crate) fn stop(self) {
        self.stop_watching();
        self.shut_down();
    }

    /// The same, without a check of the invariants.
    #[track_caller]
    pub(crate) fn shut_down(&self) {
        self.lab("stop", &[]).exits(0);
    }

    /// Removes a lab, unless something stands in the way.
    pub(crate) fn remove(name: &str) {
        let _ = Self::named(name).lab("down", &[]);
    }

    /// Its name.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The lab's folder.
    pub(crate) fn folder(&self) -> PathBuf {
        PathBuf::from("/var/lib/quorate-lab").join(&self.name)
    }

    /// The lab's inventory.
    pub(crate) fn inventory(&self) -> PathBuf {
        self.folder().join("inventory.yml")
    }

    /// The binary, with any arguments.
    #[allow(clippy::unused_self, reason = "reads as what it is: this lab's tool")]
    pub(crate) fn quorate(&self, args: &[&str]) -> Run {
        Run::of(Command::new(binary()).args(args))
    }

    /// Adds lines to the `/etc/hosts` that [`Self::verb`] sees. This machine's own file and the lab's hosts are not affected.
    pub(crate) fn resolve(&self, lines: &[String]) {
        let own = std::fs::read_to_string("/etc/hosts").expect("this machine's /etc/hosts");
        std::fs::write(self.folder().join(HOSTS_FILE), format!("{own}\n{}\n", lines.join("\n")))
            .expect("the lab's directory can be written");
    }

    /// A verb on the lab's own inventory.
    pub(crate) fn verb(&self, args: &[&str]) -> Run {
        let inventory = self.inventory();
        let args = [args, &["-i", inventory.to_str().expect("a path of ours")]].concat();
        let hosts = inventory.with_file_name(HOSTS_FILE);
        if !hosts.exists() {
            return self.quorate(&args);
        }
        // With `slave`, no mount leaves the namespace, but the unmounts of other labs can still reach it.
        let mut command = Command::new("unshare");
        command.args(["--mount", "--propagation", "slave", "sh", "-c", r#"mount --bind "$0" /etc/hosts && exec "$@""#]);
        Run::of(command.arg(hosts).arg(binary()).args(args))
    }

    /// Returns a shell command as root on a host. It does not use SSH, so it works if SSH is broken. It fails on a host that is down.
    pub(crate) fn shell(&self, node: &str, script: &str) -> Command {
        let pid = self.pids().remove(node).unwrap_or_else(|| "0".to_owned());
        let mut command = Command::new("nsenter");
        command.args(["-t", &pid, "-a", "env", "-i"]).args(ENVIRONMENT).args(["sh", "-c", script]);
        command
    }

    /// Runs a shell script as root on a host.
    pub(crate) fn root(&self, node: &str, script: &str) -> Run {
        Run::of(&mut self.shell(node, script))
    }

    /// Runs a psql script as the superuser on a host, whichever port its server has.
    pub(crate) fn psql(&self, node: &str, database: &str, script: &str) -> Run {
        const PSQL: &str = r#"cd / && port=$(sed -n 4p /var/run/postgresql/.s.PGSQL.*.lock) &&
            exec timeout 60 setpriv --reuid=postgres --regid=postgres --init-groups \
                $(ls /usr/lib/postgresql/*/bin/psql /usr/pgsql-*/bin/psql 2>/dev/null | head -n 1) -XAtq -v ON_ERROR_STOP=1 -h /var/run/postgresql -p "$port" -d "$0""#;
        fed(self.shell(node, PSQL).arg(database), script)
    }

    /// Cuts a host's line to all others, or joins it again: no packet comes through, so nobody is told.
    pub(crate) fn line(&self, node: &str, joined: bool) {
        let (net, state) = (format!("--net=/run/netns/ql-{}", self.name), if joined { "3" } else { "0" });
        Run::of(Command::new("nsenter").args([&net, "bridge", "link", "set", "dev", node, "state", state])).exits(0);
    }

    /// The names of the nodes.
    pub(crate) fn nodes(&self) -> Vec<String> {
        let listed = self.lab("ps", &[]).exits(0).out;
        listed
            .lines()
            .filter_map(|line| line.split_whitespace().next())
            .filter(|word| word.starts_with("db"))
            .map(str::to_owned)
            .collect()
    }

    /// The first process of each running host.
    pub(crate) fn pids(&self) -> BTreeMap<String, String> {
        let listed = self.lab("ps", &[]).exits(0).out;
        let pair = |line: &str| {
            let mut words = line.split_whitespace();
            Some((words.next()?.to_owned(), words.nth(2)?.to_owned()))
        };
        listed.lines().filter_map(pair).filter(|(node, pid)| node.starts_with("db") && pid != "-").collect()
    }

    /// Checks all safety invariants, and removes the lab.
    #[track_caller]
    pub(crate) fn down(self) {
        self.stop_watching();
        self.lab("down", &[]).exits(0);
    }
}

/// Returns whether an inventory installs a daemon from a package. The lab cannot choose that version, so it may have a known bug.
fn may_have_known_bugs(inventory: &Path) -> bool {
    std::fs::read_to_string(inventory).expect("the inventory").replace(['"', ' '], "").contains("install:package")
}

/// Requires that one run of `verify` has found no problem, except for the known bugs of packages.
#[track_caller]
pub(crate) fn assert_healthy(inventory: &Path, verified: Run) -> Run {
    let is_known_bug = |line: &str| line.contains(" version.known-bad ");
    let mut warnings = verified.out.lines().filter(|line| line.starts_with("WARN")).peekable();
    let has_only_known_bugs = warnings.peek().is_some() && warnings.all(is_known_bug);
    verified.exits(if has_only_known_bugs && may_have_known_bugs(inventory) { 11 } else { 0 })
}

/// Runs `verify` until a cluster is healthy. Only the warning about the known bugs of packages may remain.
#[track_caller]
pub(crate) fn wait_until_healthy(inventory: &Path, run: impl Fn(&[&str]) -> Run) -> Run {
    if !may_have_known_bugs(inventory) {
        return run(VERIFY).exits(0);
    }
    until("a healthy cluster", || {
        let verified = run(&["verify", "--json"]);
        let has_only_known_bugs = verified.finding_ids(&["degraded", "down"]) == ["version.known-bad"];
        (verified.code == 0 || (verified.code == 11 && has_only_known_bugs)).then_some(verified)
    })
}

/// Polls until `check` returns a value, and fails the test after [`DEADLINE`].
#[track_caller]
pub(crate) fn until<T>(what: &str, check: impl FnMut() -> Option<T>) -> T {
    until_within(DEADLINE, what, check)
}

/// The same for a wait that takes minutes on an idle machine.
#[track_caller]
pub(crate) fn until_within<T>(deadline: Duration, what: &str, check: impl FnMut() -> Option<T>) -> T {
    LAST_OUTPUT.take();
    let Some(found) = times::record(&format!("wait: {what}"), || poll(deadline, check)) else {
        panic!("timed out after {deadline:?} waiting for: {what}\nthe last command: {}", LAST_OUTPUT.take())
    };
    found
}

/// Polls until `check` returns a value or the deadline has passed. It pauses for as long as the last check took, up to two seconds,
/// so that expensive checks leave CPU time to the hosts.
pub(crate) fn poll<T>(deadline: Duration, mut check: impl FnMut() -> Option<T>) -> Option<T> {
    let began = Instant::now();
    loop {
        let checked = Instant::now();
        let found = check();
        if found.is_some() || began.elapsed() >= deadline {
            return found;
        }
        std::thread::sleep(checked.elapsed().clamp(Duration::from_millis(100), Duration::from_secs(2)));
    }
}
