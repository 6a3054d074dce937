//! A production workload for lab tests: pgbench, a bulk load, a throttled replication link, a logical subscriber, a slow reader and a long
//! transaction. Each part can be used alone. [`Workload`] runs them together.
//!
//! The clients run in the lab's network, so they continue when a host is cut off.

use std::collections::BTreeSet;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::json;
use tempfile::TempDir;

use super::stage::{NODES, Stage, VIP};
use crate::harness::{Run, fed, until};

/// The permanent slot of the subscriber.
pub(crate) const SLOT: &str = "orders";

/// A shell script that runs until it is dropped, and for at most two hours.
pub(crate) struct Background(Child);

impl Background {
    pub(crate) fn start(mut command: Command) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).process_group(0);
        Self(command.spawn().expect("the client starts"))
    }

    /// Waits for the script to end, and returns its output.
    pub(crate) fn output(mut self) -> String {
        let output = std::io::read_to_string(self.0.stdout.take().expect("a pipe")).expect("text");
        output.trim().to_owned()
    }

    /// Returns the id of its process group.
    pub(crate) fn group(&self) -> String {
        self.0.id().to_string()
    }

    /// Sends a signal to all its processes.
    pub(crate) fn signal(&self, name: &str) {
        Run::of(Command::new("kill").args(["-s", name, "--", &format!("-{}", self.0.id())]));
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.signal("KILL");
        let _ = self.0.wait();
    }
}

/// Returns a shell script with the PostgreSQL programs of db01, which connect as `lab` through port 5000 of the VIP.
pub(crate) fn client(stage: &Stage, script: &str) -> Command {
    let words = client_words(stage, VIP, script);
    stage.beside("db01", &words.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Returns such a script with this machine's programs and the writers' entry address. It does not depend on any host.
pub(crate) fn remote_client(stage: &Stage, script: &str) -> Command {
    let words = client_words(stage, &stage.safety().entry().hosts.join(","), script);
    stage.outside(Path::new("/"), &words.iter().map(String::as_str).collect::<Vec<_>>())
}

fn client_words(stage: &Stage, hosts: &str, script: &str) -> Vec<String> {
    let (hosts, password) = (format!("PGHOST={hosts}"), format!("PGPASSWORD={}", stage.secret_of("role_lab")));
    let environment =
        ["LC_ALL=C", &hosts, "PGPORT=5000", "PGUSER=lab", "PGDATABASE=lab", "PGCONNECT_TIMEOUT=30", &password];
    let script = format!("PATH=$(ls -dv /usr/lib/postgresql/*/bin | tail -n 1):$PATH\n{script}");
    let words = [&["env"], &environment[..], &["timeout", "--foreground", "7200", "bash", "-c", &script]].concat();
    words.into_iter().map(str::to_owned).collect()
}

/// Starts such a script in the background.
pub(crate) fn background(stage: &Stage, script: &str) -> Background {
    Background::start(client(stage, script))
}

/// Waits until a query on a node returns true.
#[track_caller]
pub(crate) fn until_true(stage: &Stage, node: &str, query: &str) {
    until(query, || (stage.sql_in("lab", node, query)? == "t").then_some(()));
}

/// Limits the replication traffic that each node sends to the others. Small packets, such as replies to clients, are not limited.
pub(crate) struct Throttle(Vec<Command>);

impl Throttle {
    pub(crate) fn start(stage: &Stage, megabytes_per_second: u32) -> Self {
        let addresses = NODES.map(|node| stage.address(node));
        let rules = format!(
            "table inet throttle {{ chain out {{ type filter hook postrouting priority 0; oifname != lo ip daddr {{ {} }} \
             tcp sport 5432 meta length > 1000 limit rate over {megabytes_per_second} mbytes/second drop; }}; }}",
            addresses.join(", ")
        );
        for node in NODES {
            fed(&mut stage.in_network_of(node, &["nft", "-f", "-"]), &rules).exits(0);
        }
        Self(NODES.map(|node| stage.in_network_of(node, &["nft", "delete", "table", "inet", "throttle"])).into())
    }
}

impl Drop for Throttle {
    fn drop(&mut self) {
        for remove in &mut self.0 {
            Run::of(remove);
        }
    }
}

/// Inserts about this many megabytes in a transaction that stays open. Returns when every standby is at least 20 MB behind.
#[track_caller]
pub(crate) fn bulk_load(stage: &Stage, megabytes: u32) -> Background {
    let leader = stage.leader();
    let table = "SET ROLE lab; CREATE TABLE IF NOT EXISTS bulk (payload text)";
    stage.sql_in("lab", leader, table).expect("a table for the bulk load");
    let insert = format!("INSERT INTO bulk SELECT repeat('x', 1000) FROM generate_series(1, {megabytes} * 1000)");
    let load = background(stage, &format!("psql -Xq -c BEGIN -c \"{insert}\" -c 'SELECT pg_sleep(3600)'"));
    let behind = "SELECT min(pg_current_wal_flush_lsn() - flush_lsn) > 20e6 FROM pg_stat_replication WHERE usename = 'replicator'";
    until_true(stage, leader, behind);
    load
}

/// A PostgreSQL server outside the cluster that subscribes to the table of the numbered writer.
pub(crate) struct Subscriber {
    server: Background,
    directory: TempDir,
}

/// Each process of a server is in a process group of its own, so only the postmaster can end them all.
impl Drop for Subscriber {
    fn drop(&mut self) {
        self.server.signal("QUIT");
        let _ = self.server.0.wait();
    }
}

impl Subscriber {
    /// Adds its slot, and what the slot needs, to the inventory.
    pub(crate) fn declare(stage: &mut Stage) {
        stage.set("postgresql.parameters.wal_level", json!("logical"));
        stage.set("postgresql.roles.0.replication", json!(true));
        stage.set("postgresql.slots", json!([{"name": SLOT, "type": "logical", "database": "lab"}]));
    }

    /// Starts the server and subscribes. The inventory must have been applied, and the publication `written` must be older than the slot.
    #[track_caller]
    pub(crate) fn start(stage: &Stage) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let as_postgres = "setpriv --reuid=postgres --regid=postgres --clear-groups";
        let script = format!(
            "cd {directory}; chown postgres .; {as_postgres} initdb -N -A trust -U lab data >/dev/null &&
            exec {as_postgres} postgres -D data -k $PWD -h '' -c fsync=off -c shared_buffers=16MB \
            -c wal_receiver_timeout=10s -c wal_retrieve_retry_interval=1s 2>log",
            directory = directory.path().display()
        );
        let subscriber = Self { server: Background::start(remote_client(stage, &script)), directory };
        until("the subscriber", || subscriber.sql(stage, "CREATE TABLE ledger (id bigint PRIMARY KEY)"));
        subscriber.subscribe(stage);
        subscriber
    }

    /// Creates the subscription. It receives the rows from the slot's position on.
    #[track_caller]
    pub(crate) fn subscribe(&self, stage: &Stage) {
        // The password comes from the server's environment.
        let subscribe = format!(
            "CREATE SUBSCRIPTION {SLOT} CONNECTION 'host={hosts} port=5000 user=lab dbname=lab' PUBLICATION written \
             WITH (create_slot = false, copy_data = false)",
            hosts = stage.safety().entry().hosts.join(",")
        );
        self.sql(stage, &subscribe).expect("a subscription");
    }

    /// Drops the subscription and its rows, but not the slot.
    #[track_caller]
    pub(crate) fn unsubscribe(&self, stage: &Stage) {
        let alter = format!("ALTER SUBSCRIPTION {SLOT}");
        let script =
            format!("{alter} DISABLE; {alter} SET (slot_name = NONE); DROP SUBSCRIPTION {SLOT}; TRUNCATE ledger");
        self.sql(stage, &script).expect("a subscription");
    }

    /// Returns the server's log.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("log")).expect("the subscriber's log")
    }

    pub(crate) fn sql(&self, stage: &Stage, statement: &str) -> Option<String> {
        let run = fed(
            &mut remote_client(
                stage,
                &format!("psql -XAtq -v ON_ERROR_STOP=1 -h {} -d postgres", self.directory.path().display()),
            ),
            statement,
        );
        (run.code == 0).then_some(run.out)
    }

    /// Waits until the subscriber has the last of these rows, and returns those that it lacks.
    #[track_caller]
    pub(crate) fn missed(&self, stage: &Stage, rows: &BTreeSet<u64>) -> Vec<u64> {
        let received = until("the last row on the subscriber", || {
            let text = self.sql(stage, "SELECT id FROM ledger")?;
            let received: BTreeSet<u64> = text.lines().filter_map(|line| line.parse().ok()).collect();
            (received.last() >= rows.last()).then_some(received)
        });
        rows.difference(&received).copied().collect()
    }
}

/// Clients that run all the time and reconnect after every error.
pub(crate) struct Workload {
    _clients: [Background; 3],
}

impl Workload {
    #[track_caller]
    pub(crate) fn start(stage: &Stage) -> Self {
        let setup = "pgbench -iq -s 1 && psql -Xq -c 'DROP PUBLICATION IF EXISTS written' -c 'CREATE PUBLICATION written FOR TABLE ledger'";
        Run::of(&mut client(stage, setup)).exits(0);
        let repeat = |script: &str| background(stage, &format!("while true; do {script}; sleep 0.5; done >/dev/null"));
        let clients = [
            repeat("pgbench -n -c 4 -R 40 -T 3600"),
            // The slow reader fills all socket buffers.
            repeat("psql -Xc 'COPY (SELECT repeat(chr(120), 100), generate_series(1, 1000000)) TO STDOUT' | sleep 40"),
            // The long transaction holds a snapshot.
            repeat(
                "psql -Xq -c 'BEGIN ISOLATION LEVEL REPEATABLE READ' -c 'SELECT count(*) FROM pgbench_branches' -c 'SELECT pg_sleep(3600)'",
            ),
        ];
        until_true(stage, stage.leader(), "SELECT count(*) > 0 FROM pgbench_history");
        Self { _clients: clients }
    }
}
