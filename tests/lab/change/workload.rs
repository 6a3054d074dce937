//! A production workload for lab tests: pgbench, a bulk load, a throttled replication link, a logical subscriber, a slow reader and a long
//! transaction. Each part can be used alone. [`Workload`] runs them together.
//!
//! The clients run in the lab's network with the programs of db01, so they continue when a host is cut off.

use std::collections::BTreeSet;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use serde_json::json;

use super::stage::{NODES, Stage, VIP};
use crate::harness::{Run, fed, until};

/// The permanent slot of the subscriber.
pub(crate) const SLOT: &str = "orders";

/// A shell script that runs until it is dropped, and for at most an hour.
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

/// Returns a shell script whose PostgreSQL programs connect as `lab` through port 5000 of the VIP.
pub(crate) fn client(stage: &Stage, script: &str) -> Command {
    let environment = [
        format!("PGHOST={VIP}"),
        "PGPORT=5000".to_owned(),
        "PGUSER=lab".to_owned(),
        "PGDATABASE=lab".to_owned(),
        "PGCONNECT_TIMEOUT=30".to_owned(),
        format!("PGPASSWORD={}", stage.secret_of("role_lab")),
    ];
    let script = format!("PATH=$(echo /usr/lib/postgresql/*/bin):$PATH\n{script}");
    let mut words = vec!["env"];
    words.extend(environment.iter().map(String::as_str));
    words.extend(["timeout", "--foreground", "3600", "bash", "-c", &script]);
    stage.beside("db01", &words)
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
    _server: Background,
    directory: String,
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
        let directory = stage.root("db01", "setpriv --reuid=postgres mktemp -d -p /var/tmp");
        let as_postgres = "setpriv --reuid=postgres --regid=postgres --clear-groups";
        let server = background(
            stage,
            &format!(
                "cd /; {as_postgres} initdb -N -A trust -U lab {directory} >/dev/null &&
                exec {as_postgres} postgres -D {directory} -k {directory} -h '' -c fsync=off -c shared_buffers=16MB \
                -c wal_receiver_timeout=10s -c wal_retrieve_retry_interval=1s 2>{directory}.log"
            ),
        );
        let subscriber = Self { _server: server, directory };
        let table = "CREATE TABLE ledger (id bigint PRIMARY KEY)";
        until("the subscriber", || subscriber.sql(stage, table));
        // The password comes from the server's environment.
        let subscribe = format!(
            "CREATE SUBSCRIPTION {SLOT} CONNECTION 'host={VIP} port=5000 user=lab dbname=lab' PUBLICATION written \
             WITH (create_slot = false, copy_data = false)"
        );
        subscriber.sql(stage, &subscribe).expect("a subscription");
        subscriber
    }

    /// Returns the server's log.
    pub(crate) fn log(&self, stage: &Stage) -> String {
        stage.root("db01", &format!("cat {}.log", self.directory))
    }

    pub(crate) fn sql(&self, stage: &Stage, statement: &str) -> Option<String> {
        let run = fed(
            &mut client(stage, &format!("psql -XAtq -v ON_ERROR_STOP=1 -h {} -d postgres", self.directory)),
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
