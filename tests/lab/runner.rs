//! Runs the tests: several beside each other, and the times of all of them at the end.
//!
//! Whenever there is room, the first test of the list that fits into it begins. libtest-mimic reads the command line, runs and
//! reports; what it has no word for is how much room a test takes.

use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::sync::{Condvar, Mutex};
use std::time::{Duration, Instant};

use libtest_mimic::{Arguments, Trial};
use quorate::cluster::sha256;

use crate::{cores, fingerprint, records, stalls};

/// The machine's room: three labs, since more stall a machine of two cores.
const ROOM: usize = 3;
/// How many of the slowest are shown.
const SLOWEST: usize = 10;
/// Gives the tests another order, the same for the same text: `QUORATE_LAB_ORDER=a`.
const ORDER: &str = "QUORATE_LAB_ORDER";
/// Limits the number of tests that run at the same time: `QUORATE_LAB_JOBS=2`.
const JOBS: &str = "QUORATE_LAB_JOBS";

/// How much of the machine a test takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum How {
    /// A lab's worth.
    Beside,
    /// It measures gaps or times: one other lab at most, which yields the processors to it. Alone on a machine that can't weigh labs.
    Timed,
    /// All of it, and hosts that wait for the disk: its figures stand in the documents, or it has several labs.
    Alone,
}

impl How {
    fn room(self) -> usize {
        match self {
            Self::Beside => 1,
            Self::Timed => 2,
            Self::Alone => ROOM,
        }
    }
}

/// A test of the suite.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Test {
    name: &'static str,
    how: How,
    run: fn(),
}

impl Test {
    /// A test that fails by a panic.
    pub(crate) const fn new(name: &'static str, how: How, run: fn()) -> Self {
        Self { name, how, run }
    }
}

/// Who waits for room, in the order in which they may begin, and how much is taken.
struct Queue {
    taken: usize,
    /// How many more tests may start.
    free_jobs: usize,
    waiting: Vec<Test>,
}

impl Queue {
    /// Returns the test that may begin now.
    fn next(&self) -> Option<&'static str> {
        self.waiting
            .iter()
            .find(|test| self.free_jobs > 0 && self.taken + test.how.room() <= ROOM)
            .map(|test| test.name)
    }
}

static QUEUE: Mutex<Queue> = Mutex::new(Queue { taken: 0, free_jobs: ROOM, waiting: Vec::new() });
static CHANGED: Condvar = Condvar::new();

/// A test's room, until it is dropped.
struct Room(usize);

impl Room {
    /// Waits until it is this test's turn.
    fn take(test: &Test) -> Self {
        let room = test.how.room();
        let queue = QUEUE.lock().expect("no panic before");
        let mut queue = CHANGED.wait_while(queue, |queue| queue.next() != Some(test.name)).expect("no panic before");
        queue.taken += room;
        queue.free_jobs -= 1;
        queue.waiting.retain(|other| other.name != test.name);
        CHANGED.notify_all();
        Self(room)
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        let mut queue = QUEUE.lock().expect("no panic before");
        queue.taken -= self.0;
        queue.free_jobs += 1;
        CHANGED.notify_all();
    }
}

/// How long each test took.
static TIMES: Mutex<Vec<(Duration, &'static str)>> = Mutex::new(Vec::new());

/// Runs what the command line asks for, as `cargo test` understands it; those of `full` count as ignored tests.
pub(crate) fn run(tests: &[Test], full: &[Test]) -> ExitCode {
    if std::env::args().any(|argument| argument == "--fingerprints") {
        print_fingerprints(tests.iter().chain(full));
        return ExitCode::SUCCESS;
    }
    let asked = Arguments::from_args();
    let mut all: Vec<(Test, bool)> =
        tests.iter().map(|test| (*test, false)).chain(full.iter().map(|test| (*test, true))).collect();
    let group = cores::Group::join();
    stalls::watch();
    for (test, _) in all.iter_mut().filter(|(test, _)| group.is_none() && test.how == How::Timed) {
        test.how = How::Alone;
    }
    if let Ok(order) = std::env::var(ORDER) {
        all.sort_by_key(|(test, _)| sha256(format!("{order} {}", test.name).as_bytes()));
    }
    let trials = all.iter().map(|(test, full)| trial(*test, *full)).collect::<Vec<_>>();
    let runs = |trial: &&Trial| !asked.is_filtered_out(trial) && !asked.is_ignored(trial);
    let chosen: Vec<bool> = trials.iter().map(|trial| runs(&trial)).collect();
    let waiting = all.iter().zip(chosen).filter(|(_, runs)| *runs).map(|((test, _), _)| *test);
    let waiting: Vec<Test> = waiting.collect();
    for test in &waiting {
        records::queued(test.name);
    }
    let parse = |jobs: String| jobs.parse::<NonZeroUsize>().expect("a positive number in QUORATE_LAB_JOBS").get();
    *QUEUE.lock().expect("no panic before") =
        Queue { taken: 0, free_jobs: std::env::var(JOBS).map_or(ROOM, parse), waiting };
    // A thread each: they wait for room, not for a thread.
    let conclusion = libtest_mimic::run(&Arguments { test_threads: Some(trials.len()), ..asked }, trials);
    crate::base::remove();
    show_times();
    conclusion.exit_code()
}

/// Prints the name of each test and a hash of its code, for `scripts/test-full.sh`.
#[allow(clippy::print_stdout, reason = "the script reads the lines")]
fn print_fingerprints<'a>(tests: impl Iterator<Item = &'a Test>) {
    let index = fingerprint::Index::read(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab").as_ref());
    for Test { name, how, .. } in tests {
        println!("{name} {}", index.fingerprint(&format!("{how:?} {name}")));
    }
}

fn trial(test: Test, full: bool) -> Trial {
    let run = move || {
        let room = Room::take(&test);
        let began = Instant::now();
        cores::set(test.how);
        eprintln!("begun: {}", test.name);
        let mut outcome = std::panic::catch_unwind(test.run);
        for _ in 1..stalls::ATTEMPTS {
            if outcome.as_ref().is_err_and(|panic| panic.is::<stalls::Disturbed>()) {
                eprintln!("repeated: {}", test.name);
                outcome = std::panic::catch_unwind(test.run);
            }
        }
        records::ended(test.name, outcome.is_ok());
        drop(room);
        let took = began.elapsed();
        TIMES.lock().expect("no panic before").push((took, test.name));
        eprintln!("ended: {} after {:.0} s", test.name, took.as_secs_f64());
        outcome.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        Ok(())
    };
    Trial::test(test.name, run).with_ignored_flag(full)
}

fn show_times() {
    let mut times = TIMES.lock().expect("no panic before").clone();
    times.sort_unstable_by(|one, other| other.cmp(one));
    for (took, name) in times.iter().take(SLOWEST) {
        eprintln!("{:6.0} s  {name}", took.as_secs_f64());
    }
}
