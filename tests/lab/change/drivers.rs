//! The connection pools of ordinary applications through everything that moves the leader: none hangs, and all are back when the cluster is.
//!
//! The programs are in `tests/lab/drivers`, in the languages of their drivers, and `build.sh` there builds them. Each is started with the word
//! `defaults`, or `advised` for the settings of `docs/guides/connect-clients.md`; it reads one line, the connection string, and ends with its
//! input. It keeps a pool of 20 connections, with which 20 workers write a row every half second, or try again after 50 ms. Each try is a line:
//! `MS WORKER ok` or `MS WORKER failed REASON`, MS by a clock that is never set.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use serde_json::json;

use super::stage::Stage;
use super::table::APPLY;
use crate::harness::{Run, until};
use crate::safety::{Client, Mark, Target};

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

/// What a worker pauses after each row.
const PAUSE_MS: u64 = 500;

/// The applications, and the writer that measures the cluster's own gap.
struct Applications {
    settings: &'static str,
    pools: Vec<(&'static str, Client)>,
    writer: Arc<Client>,
}

impl Applications {
    /// Starts some, with the drivers' own defaults or with what `docs/guides/connect-clients.md` advises.
    fn start(stage: &Stage, pools: &[Pool], settings: &'static str, target: &Target) -> Self {
        let built = built();
        let password = stage.secret_of("role_lab").bytes().fold(String::new(), |mut text, byte| {
            let _ = write!(text, "%{byte:02X}");
            text
        });
        let start = |&(name, words): &Pool| {
            let words: Vec<&str> = words.split(' ').chain([settings]).collect();
            let command = stage.outside(&built, &words);
            (name, Client::of(command, &format!("postgresql://lab:{password}@{}", location(name, target))))
        };
        let pools = pools.iter().map(start).collect();
        Self { settings, pools, writer: stage.writer() }
    }

    /// The workers of a pool that have written nothing since a mark.
    fn silent(client: &Client, from: Mark) -> usize {
        usize::from(WORKERS) - client.successes_by_worker(from).len()
    }

    /// Lets something happen to the cluster while all work, and looks at what each pool saw of it.
    fn during(&self, event: &str, happen: impl FnOnce(&Client, Mark)) {
        let write = || {
            let marks: Vec<Mark> = self.pools.iter().map(|(_, client)| client.now()).collect();
            until("a row of every worker", || {
                let mut all = self.pools.iter().zip(&marks);
                all.all(|((_, pool), from)| Self::silent(pool, *from) == 0).then_some(())
            });
            marks
        };
        // Six programs that have just started are slow by themselves: the rows of that are not looked at.
        write();
        let marks = write();
        let begin = self.writer.good();
        happen(&self.writer, begin);
        // A worker that hangs fails this wait.
        write();
        let gap = self.writer.since(begin).figures().gap_ms;
        for ((name, pool), from) in self.pools.iter().zip(marks) {
            let longest = longest_wait(pool, from);
            eprintln!("{name} ({}), {event}: longest wait {longest} ms, write outage {gap} ms", self.settings);
        }
    }

    /// An apply with a switchover, and a PostgreSQL that is killed.
    fn move_the_leader(&self, stage: &mut Stage, size: u32) {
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
        stage.wait_until_healthy();
    }
}

/// Returns the part of a pool's URI after the login. With several hosts, the driver must find the primary.
fn location(pool: &str, Target { hosts, port }: &Target) -> String {
    let hosts: Vec<String> = hosts.iter().map(|host| format!("{host}:{port}")).collect();
    match (hosts.as_slice(), pool) {
        ([host], _) => format!("{host}/lab"),
        (_, "HikariCP") => format!("{}/lab?targetServerType=primary", hosts.join(",")),
        (_, "SQLAlchemy") => format!("/lab?host={}&target_session_attrs=read-write", hosts.join("&host=")),
        _ => format!("{}/lab?target_session_attrs=read-write", hosts.join(",")),
    }
}

/// Switches over under pools that connect without a proxy. node-postgres takes only one host.
pub(crate) fn reconnect_directly(stage: &Stage, target: &Target) {
    let pools: Vec<Pool> =
        POOLS.into_iter().filter(|(name, _)| target.hosts.len() == 1 || *name != "node-postgres").collect();
    for pools in pools.chunks(3) {
        let applications = Applications::start(stage, pools, "defaults", target);
        applications.during("a switchover", |_, _| drop(stage.run(&["switchover", "--yes"]).exits(0)));
    }
}

/// The longest time that a worker wanted to write a row and could not.
fn longest_wait(pool: &Client, from: Mark) -> u64 {
    let gaps = pool
        .successes_by_worker(from)
        .into_values()
        .filter_map(|times| times.windows(2).map(|pair| pair[1] - pair[0]).max());
    gaps.max().unwrap_or_default().saturating_sub(PAUSE_MS)
}

/// The folder with the built programs.
#[track_caller]
pub(crate) fn built() -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/drivers/build.sh");
    PathBuf::from(Run::of(&mut Command::new(script)).exits(0).out.trim())
}

/// Moves the leader under pools as `docs/guides/connect-clients.md` advises them and under pools with the drivers' own defaults; then shuts its host down.
pub(crate) fn run(stage: &mut Stage) {
    let settings = ["advised", "defaults"];
    let turns = settings.iter().flat_map(|settings| POOLS.chunks(TOGETHER).map(move |pools| (settings, pools)));
    for ((settings, pools), size) in turns.zip(2048..) {
        let applications = Applications::start(stage, pools, settings, &Target::vip(5000));
        applications.move_the_leader(stage, size);
    }
    // The VIP moves before they start: what a driver asked when it moves, it waits for without end by its defaults, as `docs/guides/connect-clients.md` says.
    let leader = stage.leader_without_vip();
    let applications = Applications::start(stage, &POOLS, "defaults", &Target::vip(5000));
    applications.during("a stopped host", |writer, begin| {
        stage.root(leader, "systemctl --no-block poweroff");
        outage(writer, begin);
    });

    drop(applications);
    until("the host to be off", || (stage.state(leader) == "down").then_some(()));
    stage.boot();
}

/// Waits until the writer has had a gap, and writes again.
#[track_caller]
fn outage(writer: &Client, begin: Mark) {
    until("an outage and its end", || (!writer.since(begin).interruptions().is_empty()).then_some(()));
}
