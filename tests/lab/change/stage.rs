//! An installed cluster of three hosts whose inventory, secrets and templates a test changes step by step.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::base::Base;
use crate::harness::{ENVIRONMENT, INVENTORY_FILES, Lab, Run, until};
pub(crate) use crate::safety::VIP;
use crate::safety::{Client, Mode, PASSWORD, Safety, Target};

/// The nodes of the lab.
pub(crate) const NODES: [&str; 3] = ["db01", "db02", "db03"];

/// How Patroni's cluster is found on each host, whatever version of it runs.
const PYTHON: &str = "$(ls -d /opt/quorate/patroni-*/bin/python3 | tail -n 1)";

/// The cluster, and what its inventory says now.
pub(crate) struct Stage {
    lab: Lab,
    work: tempfile::TempDir,
    pids: BTreeMap<String, String>,
    inventory: Value,
    secrets: BTreeMap<String, String>,
    /// Whether the test has set one of the [`PROTECTING_KEYS`].
    may_remove_protection: bool,
}

/// After a test has changed one of these, `apply` and `rollback` get `--remove-protection`. Other tests fail on a reported loss.
const PROTECTING_KEYS: &str =
    "backup tls firewall durability site etcd.auth .connect allow_from synchronous_ archive_ ssl";

impl Stage {
    /// Boots a copy of the default cluster.
    pub(crate) fn copy(name: &str) -> Self {
        Self::copy_of(Base::Current, name)
    }

    /// Boots a copy of the default cluster with backups.
    pub(crate) fn copy_with_backups(name: &str) -> Self {
        Self::copy_of(Base::Backups, name)
    }

    /// Boots a copy of a base that has a cluster.
    pub(crate) fn copy_of(base: Base, name: &str) -> Self {
        Self::of(base.copy(name))
    }

    /// The same for a lab whose power can be cut.
    pub(crate) fn copy_on_own_disk(base: Base, name: &str) -> Self {
        Self::of(base.boot(base.stopped_copy(name).with_own_disk()))
    }

    /// Starts the safety checks on an installed cluster, including the probe of each server.
    pub(crate) fn watch(&self) {
        self.lab.watch();
        self.safety().forbid_two_primaries(&self.lab);
    }

    #[track_caller]
    pub(crate) fn safety(&self) -> Arc<Safety> {
        self.lab.safety()
    }

    /// Returns the writer of the safety checks, which keeps one session on port 5000.
    #[track_caller]
    pub(crate) fn writer(&self) -> Arc<Client> {
        self.safety().writer()
    }

    /// Starts a further client on a port of the VIP.
    #[track_caller]
    pub(crate) fn client(&self, mode: Mode, port: u16, threads: u8) -> Client {
        Client::start(self.name(), mode, &Target::vip(port), threads)
    }

    #[track_caller]
    pub(crate) fn wait_until_healthy(&self) -> Run {
        crate::harness::wait_until_healthy(&self.written("inventory"), |verb| self.run(verb))
    }

    /// Runs `verify` once, and requires a healthy cluster.
    #[track_caller]
    pub(crate) fn assert_healthy(&self) -> Run {
        crate::harness::assert_healthy(&self.written("inventory"), self.run(&["verify"]))
    }

    /// Checks all safety invariants, and stops the clients. A test calls this before it destroys its cluster.
    #[track_caller]
    pub(crate) fn stop_watching(&self) {
        self.lab.stop_watching_after(|| self.wait_until_healthy());
    }

    /// Checks the safety invariants up to now, unless the test has destroyed its cluster.
    #[track_caller]
    pub(crate) fn assert_safe(&self) {
        if self.lab.is_watched() {
            self.lab.assert_safe();
        }
    }

    /// Lets Patroni's turns come often, for tests that are not about them.
    pub(crate) fn short_loop(&mut self) {
        self.set("timings.loop_wait", json!("3s"));
    }

    /// Takes a lab with its inventory as it is.
    pub(crate) fn of(lab: Lab) -> Self {
        let folder = lab.folder();
        let read = |file: &str| fs::read_to_string(folder.join(file)).expect("a file of the lab");
        let pids = lab.pids();
        let inventory = serde_yaml::from_str(&read("inventory.yml")).expect("the lab's inventory");
        let secrets = serde_yaml::from_str(&read("inventory.secrets.yml")).expect("the lab's secrets");
        let stage = Self {
            lab,
            work: tempfile::tempdir().expect("a folder"),
            pids,
            inventory,
            secrets,
            may_remove_protection: false,
        };
        fs::create_dir(stage.templates()).expect("a folder");
        stage
    }

    /// Applies to a lab's hosts the lab's inventory, with what clients need and what `change` makes of it.
    pub(crate) fn install(lab: Lab, change: impl FnOnce(&mut Self)) -> Self {
        let mut stage = Self::for_clients(lab);
        change(&mut stage);
        stage.run(&["apply", "--yes"]).exits(0);
        stage.watch();
        stage
    }

    /// Adds the clients' roles and databases to a lab's inventory, without applying it.
    pub(crate) fn for_clients(lab: Lab) -> Self {
        let mut stage = Self::of(lab);
        // The safety checks connect to each PostgreSQL from outside, and several clients have no TLS.
        stage.set("tls", json!("allow"));
        stage.set("firewall", json!("manage"));
        // `lab` is the clients' role; the probe among them asks each PostgreSQL itself, from the lab's own bridge.
        stage.set("postgresql.roles", json!([{"name": "lab"}, {"name": "app"}]));
        stage.set("postgresql.databases", json!([{"name": "lab", "owner": "lab"}, {"name": "app", "owner": "app"}]));
        stage.set("postgresql.hba", json!(["host lab lab samenet scram-sha-256"]));
        stage.secret("role_lab", PASSWORD);
        stage.secret("role_app", r#"an-app's:"first"pass\word"#);
        stage
    }

    /// The lab, whose own inventory and secrets are these from now on.
    pub(crate) fn into_lab(self) -> Lab {
        let written = self.written("inventory");
        for file in INVENTORY_FILES {
            fs::copy(written.with_file_name(file), self.lab.folder().join(file))
                .expect("the lab's folder can be written");
        }
        self.lab
    }

    pub(crate) fn lab(&self) -> &Lab {
        &self.lab
    }

    /// The folder of this test.
    pub(crate) fn work(&self) -> &Path {
        self.work.path()
    }

    /// The folder of this machine that all hosts have as `/mnt/shared`.
    pub(crate) fn shared(&self) -> PathBuf {
        self.lab.folder().join("shared")
    }

    /// The lab's name.
    pub(crate) fn name(&self) -> &str {
        self.lab.name()
    }

    /// Sets a key of the inventory, `part.key`; a null takes it out.
    pub(crate) fn set(&mut self, key: &str, value: Value) {
        let written = format!("{key} {value}");
        self.may_remove_protection |= PROTECTING_KEYS.split(' ').any(|word| written.contains(word));
        let (parents, last) =
            key.rsplit_once('.').map_or((Vec::new(), key), |(all, last)| (all.split('.').collect(), last));
        let mut at = &mut self.inventory;
        for parent in parents {
            at = match parent.parse::<usize>() {
                Ok(index) => &mut at[index],
                Err(_) => &mut at[parent],
            };
            if at.is_null() {
                *at = json!({});
            }
        }
        let at = at.as_object_mut().expect("a mapping");
        if value.is_null() {
            at.remove(last)
        } else {
            at.insert(last.to_owned(), value)
        };
    }

    /// What a key of the inventory says.
    pub(crate) fn get(&self, pointer: &str) -> Value {
        self.inventory.pointer(&format!("/{}", pointer.replace('.', "/"))).cloned().unwrap_or_default()
    }

    /// The address of one of [`NODES`].
    pub(crate) fn address(&self, node: &str) -> String {
        let index = NODES.iter().position(|name| *name == node).expect("a node");
        self.get(&format!("nodes.{index}.address")).as_str().expect("an address").to_owned()
    }

    /// Sets a secret.
    pub(crate) fn secret(&mut self, name: &str, value: &str) {
        self.secrets.insert(name.to_owned(), value.to_owned());
    }

    /// What a secret is.
    pub(crate) fn secret_of(&self, name: &str) -> &str {
        self.secrets.get(name).expect("a secret of the lab")
    }

    /// The operator's own templates.
    pub(crate) fn templates(&self) -> PathBuf {
        self.work().join("templates")
    }

    /// Changes a text in a template, built-in or changed before.
    #[track_caller]
    pub(crate) fn template(&mut self, name: &str, from: &str, to: &str) {
        let own = self.templates().join(name);
        let built_in = Path::new(env!("CARGO_MANIFEST_DIR")).join("templates").join(name);
        let text = fs::read_to_string(if own.exists() { &own } else { &built_in }).expect("a template");
        assert!(text.contains(from), "{name} has no {from:?}");
        fs::create_dir_all(own.parent().expect("a folder")).expect("a folder");
        fs::write(&own, text.replacen(from, to, 1)).expect("a file of ours");
    }

    /// Takes a template of the operator's away again.
    pub(crate) fn built_in(&mut self, name: &str) {
        fs::remove_file(self.templates().join(name)).expect("a template of ours");
    }

    /// What can be changed, to go back to.
    pub(crate) fn remembered(&self) -> (Value, BTreeMap<String, String>) {
        (self.inventory.clone(), self.secrets.clone())
    }

    /// Goes back.
    pub(crate) fn restore(&mut self, (inventory, secrets): (Value, BTreeMap<String, String>)) {
        (self.inventory, self.secrets) = (inventory, secrets);
    }

    /// Writes inventory and secrets under a name; the inventory's path. JSON is YAML.
    pub(crate) fn written(&self, name: &str) -> PathBuf {
        let path = self.work().join(format!("{name}.yml"));
        fs::write(&path, self.inventory.to_string()).expect("a file of ours");
        let secrets = self.secrets.iter().fold(String::new(), |mut text, (name, value)| {
            let _ = writeln!(text, "{}: {}", json!(name), json!(value));
            text
        });
        let mut options = fs::OpenOptions::new();
        options.write(true).create(true).truncate(true).mode(0o600);
        let file = options.open(self.work().join(format!("{name}.secrets.yml")));
        file.and_then(|mut file| file.write_all(secrets.as_bytes())).expect("a file of ours");
        path
    }

    /// The binary with a verb, not yet started, on the inventory as it is now.
    pub(crate) fn command(&self, verb: &[&str]) -> Command {
        const OPTION: &str = "--remove-protection";
        let mut command = self.command_on(&self.written("inventory"), verb);
        let applies = matches!(verb.first(), Some(&("apply" | "rollback")));
        command.args((self.may_remove_protection && applies && !verb.contains(&OPTION)).then_some(OPTION));
        command
    }

    /// The same on another inventory.
    pub(crate) fn command_on(&self, inventory: &Path, verb: &[&str]) -> Command {
        let mut command = Command::new(crate::harness::binary());
        // Before the verb: what follows a `--` is not quorate's own.
        command.arg("-i").arg(inventory).arg("--templates").arg(self.templates()).args(verb);
        command
    }

    /// Runs a verb to its end. Nothing that it prints may hold a secret.
    #[track_caller]
    pub(crate) fn run(&self, verb: &[&str]) -> Run {
        let run = Run::of(&mut self.command(verb));
        self.silent(&run);
        run
    }

    /// Requires that a run did not panic, and printed no secret and no escape byte.
    #[track_caller]
    pub(crate) fn silent(&self, run: &Run) {
        let all = format!("{}{}", run.out, run.err);
        assert!(!run.err.contains(" panicked at "), "{}", run.err);
        for (name, value) in &self.secrets {
            assert!(!all.contains(value.as_str()), "the secret {name} is printed");
        }
        assert!(!all.contains('\u{1b}'), "an escape byte in a pipe:\n{all:?}");
    }

    /// A command inside a host, as root; not by ssh, so that it is quick and works whatever ssh is like.
    pub(crate) fn inside(&self, node: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["-t", &self.pids[node], "-a", "env", "-i"]).args(ENVIRONMENT).args(arguments);
        command
    }

    /// A command in the lab's own network, with the files of a host: it runs on while the host's services are changed.
    pub(crate) fn beside(&self, node: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["-t", &self.pids[node], "-m", &format!("--net=/run/netns/ql-{}", self.name())]);
        command.args(["env", "-i", "LC_ALL=C", "PATH=/usr/bin:/bin"]).args(arguments);
        command
    }

    /// A program of this machine in the network namespace of a host.
    pub(crate) fn in_network_of(&self, node: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["-t", &self.pids[node], "-n"]).args(arguments);
        command
    }

    /// Returns the state of a host in `lab ps`.
    pub(crate) fn state(&self, node: &str) -> String {
        self.lab.host_field(node, "state")
    }

    /// Boots those hosts that are off.
    pub(crate) fn boot(&mut self) {
        self.lab.boot();
        self.pids = self.lab.pids();
    }

    /// Boots one host. Other hosts that are off stay off.
    pub(crate) fn boot_host(&mut self, node: &str) {
        self.lab.boot_host(node);
        self.pids = self.lab.pids();
    }

    /// Switches a host off as by its power switch: it has no time to say so to anybody, nor to end the command.
    pub(crate) fn switch_off(&self, node: &str) {
        let _ = Run::of(&mut self.inside(node, &["systemctl", "poweroff", "-ff"]));
    }

    /// Cuts a host's line to all others, or joins it again.
    pub(crate) fn line(&self, node: &str, joined: bool) {
        self.lab.line(node, joined);
    }

    /// A command in the lab's own network, with this machine's files, in one of its folders: a client that is no part of the hosts.
    pub(crate) fn outside(&self, folder: &Path, arguments: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/ql-{}", self.name())).arg("--").args(arguments).current_dir(folder);
        command
    }

    /// Patroni's interpreter with a program, on a host or beside it.
    pub(crate) fn python<'a>(program: &'a str, argument: &'a str) -> [String; 6] {
        let start = format!("exec {PYTHON} -u -c \"$1\" \"$2\"");
        ["sh".to_owned(), "-c".to_owned(), start, "sh".to_owned(), program.to_owned(), argument.to_owned()]
    }

    /// A program for Patroni's interpreter on a host, run by an account there.
    pub(crate) fn by_account(&self, node: &str, account: &str, program: &str, argument: &str) -> Command {
        let user = format!("--reuid={account}");
        let words = Self::python(program, argument);
        let mut all = vec!["setpriv", &user, "--regid=65534", "--clear-groups"];
        all.extend(words.iter().map(String::as_str));
        self.inside(node, &all)
    }

    /// What a shell script as root on a host prints; it must end well.
    #[track_caller]
    pub(crate) fn root(&self, node: &str, script: &str) -> String {
        Run::of(&mut self.inside(node, &["bash", "-c", script])).exits(0).out.trim().to_owned()
    }

    /// SQL on a host's own PostgreSQL, as its superuser; none if PostgreSQL does not answer.
    pub(crate) fn sql(&self, node: &str, statement: &str) -> Option<String> {
        self.sql_in("postgres", node, statement)
    }

    /// The same in another database.
    pub(crate) fn sql_in(&self, database: &str, node: &str, statement: &str) -> Option<String> {
        let psql = [
            "sh",
            "-c",
            "exec $(ls /usr/lib/postgresql/*/bin/psql | head -n 1) \"$@\"",
            "sh",
            "-XAtq",
            "-h",
            "/var/run/postgresql",
            "-d",
            database,
            "-v",
            "ON_ERROR_STOP=1",
            "-c",
            statement,
        ];
        let as_postgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "env", "-C", "/"];
        let run = Run::of(&mut self.inside(node, &[&as_postgres[..], &psql[..]].concat()));
        (run.code == 0).then(|| run.out.trim().to_owned())
    }

    /// What each node's PostgreSQL says to a statement, in the order of the nodes.
    pub(crate) fn everywhere(&self, statement: &str) -> [String; 3] {
        NODES.map(|node| self.sql(node, statement).unwrap_or_else(|| "no answer".to_owned()))
    }

    /// The node whose PostgreSQL takes writes.
    #[track_caller]
    pub(crate) fn leader(&self) -> &'static str {
        let leads = |node: &&str| self.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
        until("a leader", || NODES.into_iter().find(leads))
    }

    /// Returns both replicas once they stream. The first one confirms commits, and commits do not depend on the second one.
    #[track_caller]
    pub(crate) fn standbys(&self) -> [&'static str; 2] {
        let query = "SELECT application_name, sync_state FROM pg_stat_replication WHERE state = 'streaming' AND usename = 'replicator'";
        until("two standbys", || {
            let rows = self.sql(self.leader(), query)?;
            let with = |state: &str| {
                let has_state =
                    |node: &&str| rows.lines().any(|row| row.starts_with(node) && row.ends_with(&format!("|{state}")));
                NODES.into_iter().filter(has_state).collect::<Vec<_>>()
            };
            let named = || Some([*with("sync").first()?, *with("async").first()?]);
            with("quorum").try_into().ok().or_else(named)
        })
    }

    /// Applies a mode of replication that the test depends on.
    #[track_caller]
    pub(crate) fn apply_durability(&mut self, mode: &str) {
        self.set_durability(mode);
        self.run(&["apply", "--yes"]).exits(0);
    }

    /// Sets `durability`, with the key that `async` requires.
    pub(crate) fn set_durability(&mut self, mode: &str) {
        self.set("durability", json!(mode));
        if mode == "async" {
            self.set("patroni.watchdog", json!("off"));
        }
    }

    /// The node that holds the VIP.
    #[track_caller]
    pub(crate) fn holder(&self) -> &'static str {
        until("a holder of the VIP", || {
            let holders = self.holders();
            NODES.into_iter().find(|node| holders.contains(node))
        })
    }

    /// All running hosts that have the VIP, those that are cut off too.
    pub(crate) fn holders(&self) -> Vec<&str> {
        let addresses = |node: &str| Run::of(&mut self.inside(node, &["ip", "-o", "-4", "addr", "show"])).out;
        let names = self.pids.keys().map(String::as_str);
        names.filter(|node| addresses(node).contains(&format!(" {VIP}/"))).collect()
    }

    /// The leader, once the VIP is on another host: what happens to the leader's is then seen by a HAProxy that lives on.
    #[track_caller]
    pub(crate) fn leader_without_vip(&self) -> &'static str {
        let leader = self.leader();
        self.root(leader, "systemctl stop keepalived");
        until("the VIP on another host", || (self.holder() != leader).then_some(leader))
    }

    /// Switches over to a replica.
    #[track_caller]
    pub(crate) fn switch_over_to(&self, node: &str) {
        self.run(&["switchover", "--to", node, "--yes"]).exits(0);
    }

    /// The leader, once it has the VIP too.
    #[track_caller]
    pub(crate) fn leader_with_vip(&self) -> &'static str {
        let leader = self.leader();
        self.move_vip_to(leader);
        leader
    }

    /// Moves the VIP to a node by stopping keepalived on the other nodes for a moment.
    #[track_caller]
    pub(crate) fn move_vip_to(&self, target: &str) {
        let others = || NODES.into_iter().filter(|node| *node != target);
        others().for_each(|node| drop(self.root(node, "systemctl stop keepalived")));
        until(&format!("the VIP on {target}"), || (self.holder() == target).then_some(()));
        others().for_each(|node| drop(self.root(node, "systemctl start keepalived")));
        assert_eq!(self.holder(), target);
    }

    /// The node whose etcd leads.
    #[track_caller]
    pub(crate) fn etcd_leader(&self) -> &'static str {
        let leads = |node: &&str| {
            let status = self.root(node, "etcdctl endpoint status -w json 2>/dev/null || true");
            let status: Value = serde_json::from_str(&status).unwrap_or_default();
            let status = &status[0]["Status"];
            status["leader"].is_u64() && status["leader"] == status["header"]["member_id"]
        };
        until("a leader of etcd", || NODES.into_iter().find(leads))
    }

    /// An answer of Patroni's REST API on a node: status and body. A body to send makes it a request of that method, with the
    /// password of the inventory.
    pub(crate) fn patroni(&self, node: &str, method: &str, path: &str, body: Option<&Value>) -> (u16, Value) {
        let asked = json!({"method": method, "path": path, "body": body, "password": self.secret_of("restapi")});
        let words = Self::python(include_str!("rest.py"), "");
        let mut command = self.inside(node, &words.each_ref().map(String::as_str));
        let told = crate::harness::fed(&mut command, &asked.to_string());
        let told: Value = serde_json::from_str(&told.exits(0).out).expect("an answer");
        (told[0].as_u64().and_then(|status| u16::try_from(status).ok()).expect("a status"), told[1].clone())
    }

    /// Waits until every replica has replayed what the leader has written up to now.
    #[track_caller]
    pub(crate) fn wait_for_replay(&self) {
        let leader = self.leader();
        let position = self.sql(leader, "SELECT pg_current_wal_flush_lsn()").expect("a leader");
        let query = format!(
            "SELECT count(*) FROM pg_stat_replication JOIN pg_stat_activity USING (pid) WHERE datid IS NULL AND replay_lsn >= '{position}'"
        );
        until("the replicas to catch up", || self.sql(leader, &query).filter(|count| count == "2"));
    }

    /// Kills the leader's postmaster, and waits until that process is gone. Patroni may already have started another one.
    #[track_caller]
    pub(crate) fn kill_postmaster(&self) {
        let leader = self.leader();
        let pid = self.root(leader, "head -n 1 /var/lib/postgresql/*/lab/postmaster.pid");
        self.root(leader, &format!("kill -9 {pid} && timeout 300 tail --pid {pid} -s 0.1 -f /dev/null"));
    }

    /// Runs services that a timer normally starts, and waits until they have ended. A test that polls with this would
    /// exceed systemd's limit of five starts in ten seconds, so the count is reset first.
    #[track_caller]
    pub(crate) fn run_services(&self, node: &str, units: &str) {
        self.root(node, &format!("systemctl reset-failed {units}; systemctl start {units}"));
    }

    /// Checks all safety invariants, and removes the lab.
    #[track_caller]
    pub(crate) fn down(self) {
        self.stop_watching();
        self.lab.down();
    }
}
