//! The connection pools of ordinary applications through everything that moves the leader: none hangs, and all are back when the cluster is.
//!
//! The programs are in `tests/lab/drivers`, in the languages of their drivers, and `build.sh` there builds them. Each is started with the word
//! `defaults`, or `advised` for the settings of `docs/guides/connect-clients.md`; it reads one line, the connection string without parameters, and ends with its
//! input. It keeps a pool of 20 connections, with which 20 workers write a row every half second, or try again after 50 ms. Each try is a line:
//! `MS WORKER ok` or `MS WORKER failed REASON`, MS by a clock that is never set.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::json;

use super::stage::{Stage, VIP};
use super::table::APPLY;
use super::writer::{Client, Figures, Mark, written};
use crate::harness::{Run, until};

/// A pool, and how it is started in the folder where it was built.
type Pool = (&'static str, &'static str);
const POOLS: [Pool; 6] = [
    ("pgxpool", "pgxpool/pool"),
    ("node-postgres", "node node-postgres/pool.js"),
    ("HikariCP", "java -cp hikaricp/libraries/* hikaricp/Pool.java"),
    ("psycopg_pool", "python3 python/pools.py psycopg"),
    ("SQLAlchemy", "python3 python/pools.py sqlalchemy"),
    ("asyncpg", "python3 python/pools.py asyncpg"),
];
/// How many pools work through one switchover. All 120 connections made anew at once keep two cores, on which the hosts run too, busy for 1.6 s
/// also when no leader moves; 40 take 0.2 s.
const TOGETHER: usize = 2;
/// Connections of each.
const WORKERS: u8 = 20;
/// Who has written nothing for so long hangs.
const HANGS: Duration = Duration::from_secs(40);
/// What a worker pauses after each row.
const PAUSE_MS: u64 = 500;
/// How much longer than the cluster's own gap a worker may wait for a row.
const LATE_MS: u64 = 1500;

/// The applications, and the writer that measures the cluster's own gap.
struct Applications {
    settings: &'static str,
    pools: Vec<(&'static str, Client)>,
    writer: Client,
    failures: Vec<String>,
}

impl Applications {
    /// Starts some, with the drivers' own defaults or with what `docs/guides/connect-clients.md` advises.
    fn start(stage: &Stage, pools: &[Pool], settings: &'static str) -> Self {
        let built = built();
        let password = stage.secret_of("role_lab").bytes().fold(String::new(), |mut text, byte| {
            let _ = write!(text, "%{byte:02X}");
            text
        });
        let address = format!("postgresql://lab:{password}@{VIP}:5000/lab");
        let start = |&(name, words): &Pool| {
            let words: Vec<&str> = words.split(' ').chain([settings]).collect();
            let command = stage.outside(&built, &words);
            (name, Client::of(command, stage.work().join(format!("{name}-{settings}.log")), &address))
        };
        let pools = pools.iter().map(start).collect();
        Self { settings, pools, writer: Client::start(stage, "write", 5000, 1), failures: Vec::new() }
    }

    /// The workers of a pool that have written nothing since a mark.
    fn silent(client: &Client, from: Mark) -> usize {
        usize::from(WORKERS) - written(&client.lines(from)).len()
    }

    /// Lets something happen to the cluster while all work, and looks at what each pool saw of it.
    fn during(&mut self, event: &str, happen: impl FnOnce(&Client, Mark)) {
        let write = || {
            let marks: Vec<Mark> = self.pools.iter().map(|(_, client)| client.now()).collect();
            until("a row of every worker", HANGS, || {
                let mut all = self.pools.iter().zip(&marks);
                all.all(|((_, pool), from)| Self::silent(pool, *from) == 0).then_some(())
            });
            marks
        };
        // Six programs that have just started are slow by themselves: the rows of that are not looked at.
        write();
        let marks = write();
        let all = || self.pools.iter().zip(&marks);
        let begin = self.writer.good();
        happen(&self.writer, begin);

        let (now, over): (Vec<Mark>, _) = (self.pools.iter().map(|(_, client)| client.now()).collect(), Instant::now());
        let hang =
            || self.pools.iter().zip(&now).map(|((_, pool), from)| Self::silent(pool, *from)).collect::<Vec<_>>();
        while hang().iter().any(|workers| *workers > 0) && over.elapsed() < HANGS {
            std::thread::sleep(Duration::from_millis(100));
        }
        let figures = Figures::of(&self.writer.since(begin));
        let gap = figures.gap_ms;
        let event = format!("{}, {event}", self.settings);
        eprintln!("drivers: {event}: the cluster's own gap is {gap} ms");
        for (((name, pool), from), hang) in all().zip(hang()) {
            let lines = pool.lines(*from);
            let failed = lines.iter().filter(|line| line.split(' ').nth(2) == Some("failed")).count();
            let longest = longest_wait(&lines);
            let said = format!("{name}: {hang} of {WORKERS} hang, {failed} errors, longest wait {longest} ms");
            eprintln!("drivers: {event}: {said}");
            if hang > 0 || longest > gap + LATE_MS {
                self.failures.push(format!("{event}: {said}; the cluster's own: {gap} ms"));
            }
        }
    }

    /// An apply with a switchover, and a PostgreSQL that is killed.
    fn move_the_leader(&mut self, stage: &mut Stage, size: u32) {
        stage.set("postgresql.parameters.track_activity_query_size", json!(size));
        self.during("an apply with a switchover", |_, _| {
            let leader = stage.leader();
            stage.run(APPLY).exits(0);
            assert_ne!(stage.leader(), leader, "there was no switchover");
        });
        let leader = stage.leader();
        self.during("a killed PostgreSQL", |writer, begin| {
            stage.root(leader, "kill -9 $(head -n 1 /var/lib/postgresql/*/lab/postmaster.pid)");
            outage(writer, begin);
        });
        stage.run(&["verify", "--wait", "60"]).exits(0);
    }
}

/// The longest time that a worker wanted to write a row and could not.
fn longest_wait(lines: &[String]) -> u64 {
    let gaps = written(lines).into_values().filter_map(|times| times.windows(2).map(|pair| pair[1] - pair[0]).max());
    gaps.max().unwrap_or_default().saturating_sub(PAUSE_MS)
}

/// The folder with the built programs.
#[track_caller]
fn built() -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/drivers/build.sh");
    PathBuf::from(Run::of(&mut Command::new(script)).exits(0).out.trim())
}

/// Moves the leader under pools as `docs/guides/connect-clients.md` advises them and under pools with the drivers' own defaults; then shuts its host down.
pub(super) fn run(stage: &mut Stage) {
    let table = "SET ROLE lab; CREATE TABLE IF NOT EXISTS pooled (worker int, at timestamptz DEFAULT now())";
    stage.sql_in("lab", stage.leader(), table).expect("a table for the pools");

    let mut failures = Vec::new();
    let settings = ["advised", "defaults"];
    let turns = settings.iter().flat_map(|settings| POOLS.chunks(TOGETHER).map(move |pools| (settings, pools)));
    for ((settings, pools), size) in turns.zip(2048..) {
        let mut applications = Applications::start(stage, pools, settings);
        applications.move_the_leader(stage, size);
        failures.append(&mut applications.failures);
    }
    // The VIP moves before they start: what a driver asked when it moves, it waits for without end by its defaults, as `docs/guides/connect-clients.md` says.
    let leader = stage.leader_without_vip();
    let mut applications = Applications::start(stage, &POOLS, "defaults");
    applications.during("a stopped host", |writer, begin| {
        stage.root(leader, "systemctl --no-block poweroff");
        outage(writer, begin);
    });
    failures.append(&mut applications.failures);
    assert!(failures.is_empty(), "{failures:#?}");
}

/// Waits until the writer has had a gap, and writes again.
#[track_caller]
fn outage(writer: &Client, begin: Mark) {
    until("an outage and its end", Duration::from_secs(60), || {
        (Figures::of(&writer.lines(begin)).outages > 0).then_some(())
    });
}
