//! The commands of an adoption, each with the checks that hold for every starting point.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::time::Duration;

use super::{PASSWORDS, StartingPoint, UNREAD};
use crate::base::on_all_hosts;
use crate::change::stage::{NODES, Stage, VIP};
use crate::harness::{Run, until, until_within};
use crate::past::{Part, Past};
use crate::safety::Target;
use crate::shards::upgrade::{sql, text};
use crate::topology::storage::MOUNT;

/// A command that succeeds exits with 11 if `verify` then has a warning, for example about MD5 passwords.
const SUCCESS: &[i32] = &[0, 11];
pub(super) const FINISH: &[&str] = &["adopt", "--finish", "--yes"];

/// A starting point with a past, under the safety checks.
pub(super) struct Adoption {
    pub(super) stage: Stage,
    pub(super) past: Past,
    /// The ids that `inspect` has reported, and that `adopt` needs as `--ignore`.
    pub(super) consents: Vec<String>,
    point: StartingPoint,
    /// Every later row of the writers must be in the unread slot.
    slot_begins_after: String,
    old_files: Vec<BTreeSet<String>>,
}

impl Adoption {
    /// Creates the past and the unread slot, and runs `inspect`.
    pub(super) fn begin(point: StartingPoint, mut stage: Stage, without: &[Part]) -> Self {
        let servers = if point == StartingPoint::Single { &NODES[..1] } else { &NODES };
        on_all_hosts(stage.lab(), MOUNT);
        for node in servers {
            stage.root(node, "install -d -o postgres -g postgres -m 700 /srv/fast/pg");
        }
        sql(&stage, "CREATE TABLESPACE fast OWNER lab LOCATION '/srv/fast/pg'");
        let past = Past::create(&stage, without);
        point.create_slot(&stage);
        // The writers' ids are twice the time in microseconds.
        let slot_begins_after = sql(&stage, "SELECT (extract(epoch FROM clock_timestamp()) * 2000000)::bigint");
        let old_files = servers.iter().map(|node| files(&stage, node)).collect();
        let consents = inspect(point, &mut stage);
        let adoption = Self { stage, past, consents, point, slot_begins_after, old_files };
        adoption.assert_old_files();
        adoption
    }

    #[track_caller]
    pub(super) fn assert_old_files(&self) {
        for (node, old) in NODES.into_iter().zip(&self.old_files) {
            let new = files(&self.stage, node);
            let (lost, added): (Vec<_>, Vec<_>) = (old.difference(&new).collect(), new.difference(old).collect());
            assert!(*old == new, "{node} had {lost:#?}, and has {added:#?}");
        }
    }

    fn verb(&self) -> Vec<&str> {
        ["adopt", "--yes"].into_iter().chain(self.consents.iter().flat_map(|id| ["--ignore", id.as_str()])).collect()
    }

    /// Runs a command as soon as the lock of a killed run is free, and requires its success.
    #[track_caller]
    pub(super) fn run(&self, verb: &[&str]) -> Run {
        let run = until("the lock", || Some(self.stage.run(verb)).filter(|run| run.code != 6));
        eprintln!("--- {} ({:.0?})\n{}{}", verb.join(" "), run.took, run.err, run.out);
        run.exits_with_any(SUCCESS)
    }

    /// Runs a command that must restart no running server, and must lose no row.
    #[track_caller]
    fn run_without_restart(&self, verb: &[&str]) {
        let start_times = || NODES.map(|node| self.stage.sql(node, "SELECT pg_postmaster_start_time()"));
        let before = start_times();
        self.run(verb);
        let kept = before.into_iter().zip(start_times()).take(self.old_files.len());
        for (before, after) in kept.filter(|(before, _)| before.is_some()) {
            assert_eq!(before, after, "PostgreSQL was restarted");
        }
        self.stage.writer().good();
        self.stage.assert_safe();
    }

    #[track_caller]
    pub(super) fn adopt(&self) {
        self.run_without_restart(&self.verb());
        self.assert_status_names("quorate adopt --finish");
    }

    /// Runs `adopt` after a fault. It need only get the primary running again.
    #[track_caller]
    pub(super) fn resume(&self) {
        self.run(&self.verb());
        self.stage.writer().good();
    }

    #[track_caller]
    pub(super) fn undo(&self) {
        self.run_without_restart(&["adopt", "--undo", "--yes"]);
        self.assert_old_files();
        self.point.wait_for_standbys(&self.stage);
    }

    /// Kills `adopt` as soon as the hosts are in a state. A first run may have to build the programs before that.
    #[track_caller]
    pub(super) fn kill_adopt(&self, has_arrived: impl Fn() -> bool) {
        let path = self.stage.work().join("killed.log");
        let (log, output) =
            (File::create(&path).expect("a file of ours"), || fs::read_to_string(&path).expect("a log"));
        let mut command = self.stage.command(&self.verb());
        let mut child = command.stdout(log.try_clone().expect("a file")).stderr(log).spawn().expect("it starts");
        until_within(Duration::from_mins(30), "the moment to kill `adopt`", || {
            assert!(child.try_wait().expect("a child").is_none(), "`adopt` has ended too early:\n{}", output());
            has_arrived().then_some(())
        });
        child.kill().and_then(|()| child.wait()).expect("it can be killed");
        eprintln!("--- adopt, killed\n{}", output());
    }

    /// Returns whether a node's Patroni reports that automatic failover is off.
    pub(super) fn is_paused(&self, node: &str) -> bool {
        let url = format!("http://{}:8008/patroni", self.stage.address(node));
        let answer = Run::of(&mut self.stage.outside(self.stage.work(), &["curl", "-sm2", "--noproxy", "*", &url]));
        serde_json::from_str::<serde_json::Value>(&answer.out).is_ok_and(|status| status["pause"] == true)
    }

    #[track_caller]
    pub(super) fn assert_status_names(&self, command: &str) {
        let status = self.stage.run(&["status"]);
        assert!(text(&status).contains(command), "`status` does not name `{command}`:\n{}{}", status.out, status.err);
    }

    /// Finishes the adoption, and requires a cluster like any other, with all data, all changes of the slot and the old passwords.
    #[track_caller]
    pub(super) fn finish(&mut self) {
        // The probe of the safety checks connects to each server.
        self.run(&[FINISH, &["--ignore", "adopt.direct-clients"]].concat());
        let stage = &self.stage;
        if self.point == StartingPoint::Single {
            stage.safety().follow(Target::vip(5000));
        }
        self.verify();
        stage.run(&["plan", "--exit-code"]).exits(0);
        assert!(!text(&stage.run(&["status"])).contains("quorate adopt"));
        for (role, password) in
            PASSWORDS.iter().filter(|(role, _)| sql(stage, &format!("SELECT to_regrole('{role}')")) == *role)
        {
            let login = format!("host={VIP} port=5000 dbname=app user={role}");
            let mut psql = stage.outside(stage.work(), &["psql", "-Xwc", "SELECT", &login]);
            Run::of(psql.env("PGPASSWORD", password)).exits(0);
        }
        // A switchover empties an unlogged table.
        self.past.compare(stage, &stage.safety().pause(), 2, &[Part::UnloggedTable]);
        stage.assert_safe();
    }

    /// Waits until `verify` has no failure.
    #[track_caller]
    pub(super) fn verify(&self) -> Run {
        until("`verify` without a failure", || {
            Some(self.stage.run(&["verify"])).filter(|run| SUCCESS.contains(&run.code))
        })
    }

    /// Reads the slot on the leader for the first time, and requires every row since its creation.
    #[track_caller]
    pub(super) fn read_slot(&self) {
        let missing = format!(
            "SELECT count(*) > 0, count(*) - count(data) FROM ledger
            LEFT JOIN pg_logical_slot_get_changes('{UNREAD}', NULL, NULL) ON data = 'table public.ledger: INSERT: id[bigint]:' || id
            WHERE id > {}",
            self.slot_begins_after
        );
        assert_eq!(sql(&self.stage, &missing), "t|0", "the slot has lost changes");
    }

    /// Checks the safety invariants, and removes the lab. The warnings of the old cluster may remain.
    #[track_caller]
    pub(super) fn down(self) {
        self.stage.lab().stop_watching_after(|| self.verify());
        drop(self.past);
        self.stage.down();
    }
}

fn files(stage: &Stage, node: &str) -> BTreeSet<String> {
    stage.root(node, include_str!("old_files.sh")).lines().map(str::to_owned).collect()
}

/// Runs `inspect`, and takes over the inventory and the secrets that it writes. Returns the consents that it asks for.
fn inspect(point: StartingPoint, stage: &mut Stage) -> Vec<String> {
    let [user, key, config] = ["ssh.user", "ssh.key", "ssh.config"].map(|key| stage.get(key));
    let [user, key, config] = [&user, &key, &config].map(|value| value.as_str().expect("a string"));
    let addresses = NODES.map(|node| stage.address(node));
    let mut verb = vec!["adopt", "inspect", "--user", user, "--key", key, "--ssh-config", config, &addresses[0]];
    if point == StartingPoint::Single {
        verb.extend([&addresses[1], &addresses[2], "--vip", VIP]);
    }
    let path = stage.work().join("inspected.yml");
    let shown = Run::of(&mut stage.command_on(&path, &verb)).exits(0);
    let listed = Run::of(&mut stage.command_on(&path, &["adopt", "inspect", "--json"])).exits(0);
    let [inventory, secrets] = [path.with_extension("yml"), path.with_extension("secrets.yml")]
        .map(|path| fs::read_to_string(path).expect("a file"));
    let all = [&shown.err, &shown.out, &inventory, &listed.err, &listed.out].map(String::as_str);
    eprintln!("--- adopt inspect\n{}", all[..3].concat());
    for password in PASSWORDS.map(|(_, password)| password).into_iter().chain(["rep-postgres", "api-postgres"]) {
        assert!(!all.concat().contains(password), "{password} is in the output or in the inventory");
    }
    let artifacts = stage.get("artifacts");
    stage.restore((serde_yaml::from_str(&inventory).expect("YAML"), serde_yaml::from_str(&secrets).expect("YAML")));
    stage.set("artifacts", artifacts);
    serde_json::from_value(listed.records("result")[0]["consents"].clone()).expect("a list of ids")
}
