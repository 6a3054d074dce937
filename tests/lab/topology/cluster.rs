//! A cluster of any shape in a lab. The test edits the lab's own inventory, so a failed lab can be inspected with `quorate`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use serde_json::{Value, json};

use crate::base::Base;
use crate::harness::{Lab, Run, VERIFY, until};
use crate::safety::{Client, Target};

/// The lab, and the inventory as the test has last written it.
pub(crate) struct Cluster {
    transcript: Transcript,
    pub(crate) lab: Lab,
    inventory: Value,
}

/// The output of every quorate command of a test. It is printed if the test fails.
#[derive(Default)]
struct Transcript(RefCell<Vec<String>>);

impl Drop for Transcript {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- all quorate commands of the failed test\n{}", self.0.get_mut().join("\n"));
        }
    }
}

impl Cluster {
    /// Boots one host for each item of `shape`, and writes the inventory. An item lists the node's roles; an empty list leaves the
    /// default. `options` go to `lab up`.
    pub(crate) fn boot(name: &str, shape: &[&[&str]], options: &[&str]) -> Self {
        Self::without_cluster(Lab::fresh(name, &[&["--nodes", &shape.len().to_string()], options].concat()), shape)
    }

    /// Boots three hosts that have the packages but no cluster, and writes the inventory.
    pub(crate) fn vacated(name: &str) -> Self {
        Self::without_cluster(Base::Vacated.copy(name), &[])
    }

    /// Boots a copy of the installed default cluster.
    pub(crate) fn copy(name: &str) -> Self {
        Self::of(Base::Current.copy(name))
    }

    fn of(lab: Lab) -> Self {
        let text = fs::read_to_string(lab.inventory()).expect("the lab's inventory");
        Self {
            transcript: Transcript::default(),
            lab,
            inventory: serde_yaml::from_str(&text).expect("the lab's inventory"),
        }
    }

    fn without_cluster(lab: Lab, shape: &[&[&str]]) -> Self {
        let mut cluster = Self::of(lab);
        for (node, roles) in cluster.nodes().iter().zip(shape).filter(|(_, roles)| !roles.is_empty()) {
            cluster.set_roles(node, roles);
        }
        cluster.inventory["postgresql"]["roles"] = json!([{"name": "app"}]);
        cluster.inventory["postgresql"]["databases"] = json!([{"name": "app", "owner": "app"}]);
        cluster.set("timings", json!({"preset": "fast"}));
        cluster.run(&["secrets", "add"]).exits(0);
        cluster
    }

    /// Starts the safety checks on the entry address, unless they are running.
    #[track_caller]
    pub(crate) fn watch(&self) {
        self.lab.watch_through(Target { hosts: self.entry_hosts(), port: 5000 });
    }

    /// Returns the writer of the safety checks.
    #[track_caller]
    pub(crate) fn writer(&self) -> Arc<Client> {
        self.lab.safety().writer()
    }

    /// Runs a named part of the test, checks the safety invariants, and prints its duration.
    pub(crate) fn part<T>(&mut self, name: &str, run: impl FnOnce(&mut Self) -> T) -> T {
        let began = Instant::now();
        self.transcript.0.get_mut().push(format!("=== {name}"));
        let result = run(self);
        if self.lab.is_watched() {
            self.lab.assert_safe();
        }
        eprintln!("{}: {name}: {:.0} s", self.lab.name(), began.elapsed().as_secs_f64());
        result
    }

    /// Checks all safety invariants, and removes the lab.
    pub(crate) fn down(self) {
        self.lab.down();
    }

    /// Writes the inventory. JSON is valid YAML.
    fn save(&self) {
        fs::write(self.lab.inventory(), format!("{:#}\n", self.inventory)).expect("the inventory can be written");
    }

    /// Sets a top-level key of the inventory.
    pub(crate) fn set(&mut self, key: &str, value: Value) {
        self.inventory[key] = value;
        self.save();
    }

    /// Removes a top-level key from the inventory.
    pub(crate) fn unset(&mut self, key: &str) {
        self.inventory.as_object_mut().expect("a mapping").remove(key);
        self.save();
    }

    fn entry(&self, node: &str) -> usize {
        self.nodes().iter().position(|name| name == node).expect("a node of the inventory")
    }

    /// Sets the roles of a node in the inventory.
    pub(crate) fn set_roles(&mut self, node: &str, roles: &[&str]) {
        let index = self.entry(node);
        self.inventory["nodes"][index]["roles"] = json!(roles);
        self.save();
    }

    /// Adds a host to the lab and to the end of the inventory. Returns its name.
    pub(crate) fn add_node(&mut self, roles: &[&str]) -> String {
        let name = self.lab.add(&[]);
        let node = json!({"name": name, "address": self.address(&name), "roles": roles});
        self.inventory["nodes"].as_array_mut().expect("a list").push(node);
        self.save();
        name
    }

    /// Adds a host to the lab, and lists it in the inventory in place of `lost`. Returns its name.
    pub(crate) fn replace_node(&mut self, lost: &str) -> String {
        let (name, index) = (self.lab.add(&[]), self.entry(lost));
        self.inventory["nodes"][index] = json!({"name": name, "address": self.address(&name)});
        self.save();
        name
    }

    /// Returns the names of the inventory's nodes.
    pub(crate) fn nodes(&self) -> Vec<String> {
        let nodes = self.inventory["nodes"].as_array().expect("a list");
        nodes.iter().map(|node| node["name"].as_str().expect("a name").to_owned()).collect()
    }

    /// Returns whether the inventory gives a node a role.
    pub(crate) fn has_role(&self, node: &str, role: &str) -> bool {
        match self.inventory["nodes"][self.entry(node)]["roles"].as_array() {
            Some(roles) => roles.iter().any(|listed| listed == role),
            None => role != "keepalived" || self.vip().is_some(),
        }
    }

    /// Returns the nodes that have a role.
    pub(crate) fn with_role(&self, role: &str) -> Vec<String> {
        self.nodes().into_iter().filter(|node| self.has_role(node, role)).collect()
    }

    pub(crate) fn address(&self, node: &str) -> String {
        self.lab.host_field(node, "address")
    }

    pub(crate) fn vip(&self) -> Option<&str> {
        self.inventory["vip"].as_str().filter(|vip| *vip != "none")
    }

    /// Returns the VIP, or the addresses of the proxies if there is none.
    pub(crate) fn entry_hosts(&self) -> Vec<String> {
        match self.vip() {
            Some(vip) => vec![vip.to_owned()],
            None => self.with_role("haproxy").iter().map(|node| self.address(node)).collect(),
        }
    }

    pub(crate) fn secret(&self, name: &str) -> String {
        let text = fs::read_to_string(self.lab.folder().join("inventory.secrets.yml")).expect("the lab's secrets");
        let mut secrets: BTreeMap<String, String> = serde_yaml::from_str(&text).expect("the lab's secrets");
        secrets.remove(name).expect("a secret of the lab")
    }

    /// Returns the option of `nsenter` that enters the lab's network namespace.
    pub(crate) fn network(&self) -> String {
        format!("--net=/run/netns/ql-{}", self.lab.name())
    }

    /// Runs a quorate command on the inventory, and records its output.
    pub(crate) fn run(&self, verb: &[&str]) -> Run {
        let run = self.lab.verb(verb);
        let (command, seconds) = (verb.join(" "), run.took.as_secs_f64());
        let text = format!("$ quorate {command}  # exit code {}, {seconds:.0} s\n{}{}", run.code, run.err, run.out);
        self.transcript.0.borrow_mut().push(text);
        run
    }

    /// Repeats a quorate command until it exits with `code`.
    #[track_caller]
    pub(crate) fn run_until(&self, verb: &[&str], code: i32) {
        let what = format!("exit code {code} from `quorate {}`", verb.join(" "));
        until(&what, || (self.run(verb).code == code).then_some(()));
    }

    /// Applies the inventory, and asserts that the cluster is healthy and that a second plan is empty.
    #[track_caller]
    pub(crate) fn apply(&self, options: &[&str]) {
        self.run(&[&["apply", "--yes"], options].concat()).exits(0);
        self.run(&["verify"]).exits(0);
        let plan = self.run(&["plan", "--exit-code"]).exits(0);
        assert!(plan.err.contains("nothing to do"), "the second plan is not empty");
        self.watch();
    }

    #[track_caller]
    pub(crate) fn wait_until_healthy(&self) {
        self.run(VERIFY).exits(0);
    }

    /// Runs a statement as the superuser in the database `app` of a node. The statement must not contain a double quote or `$`.
    pub(crate) fn sql(&self, node: &str, statement: &str) -> Run {
        let psql = "setpriv --reuid=postgres --regid=postgres --init-groups /usr/lib/postgresql/*/bin/psql";
        self.lab.root(node, &format!("cd / && {psql} -XAtq -h /var/run/postgresql -d app -c \"{statement}\""))
    }

    /// Returns the node whose PostgreSQL accepts writes.
    #[track_caller]
    pub(crate) fn leader(&self) -> String {
        let is_leader = |node: &String| self.sql(node, "SELECT pg_is_in_recovery()").out.trim() == "f";
        until("a leader", || self.with_role("postgresql").into_iter().find(is_leader))
    }

    /// Waits until Patroni has recorded a synchronous standby in etcd, and returns it. Patroni promotes no other replica.
    #[track_caller]
    pub(crate) fn synchronous_standby(&self) -> String {
        until("a synchronous standby", || {
            let listed = self.lab.root(&self.leader(), "patronictl -c /etc/patroni/patroni.yml list -f json");
            let members: Vec<Value> = serde_json::from_str(&listed.out).ok()?;
            let standby =
                members.iter().find(|member| member["Role"] == "Sync Standby" || member["Role"] == "Quorum Standby")?;
            standby["Member"].as_str().map(str::to_owned)
        })
    }

    /// Returns the host that has the VIP. Fails unless exactly one running host of the lab has it.
    #[track_caller]
    pub(crate) fn vip_holder(&self) -> String {
        let address = format!(" {}/", self.vip().expect("a VIP"));
        let holds = |node: &String| self.lab.root(node, "ip -o addr show").out.contains(&address);
        let mut holders: Vec<String> = self.lab.pids().into_keys().filter(holds).collect();
        assert_eq!(holders.len(), 1, "the hosts with the VIP: {holders:?}");
        holders.remove(0)
    }

    /// Stops keepalived on the other nodes until `target` has the VIP.
    #[track_caller]
    pub(crate) fn move_vip_to(&self, target: &str) {
        let on_others = |command: &str| {
            for node in self.with_role("keepalived").iter().filter(|node| *node != target) {
                self.lab.root(node, command).exits(0);
            }
        };
        on_others("systemctl stop keepalived");
        let address = format!(" {}/", self.vip().expect("a VIP"));
        until("the VIP to move", || self.lab.root(target, "ip -o addr show").out.contains(&address).then_some(()));
        on_others("systemctl start keepalived");
        self.wait_until_healthy();
        assert_eq!(self.vip_holder(), target);
    }

    /// Returns the nodes whose keepalived has entered the MASTER state since a time. A reload can add the current holder.
    pub(crate) fn vip_masters_since(&self, time: SystemTime) -> Vec<String> {
        let seconds = time.duration_since(SystemTime::UNIX_EPOCH).expect("a time after 1970").as_secs();
        let journal = format!("journalctl -u keepalived -o cat --since @{seconds}");
        let was_master = |node: &String| self.lab.root(node, &journal).exits(0).out.contains("Entering MASTER");
        self.nodes().into_iter().filter(was_master).collect()
    }

    /// Powers a host off. Its link is cut first, because the kernel would otherwise close the container's connections cleanly.
    #[track_caller]
    pub(crate) fn power_off(&self, node: &str) {
        self.lab.line(node, false);
        // The command is killed together with the host.
        self.lab.root(node, "systemctl poweroff -ff");
        until("the host is off", || (self.lab.host_field(node, "state") == "down").then_some(()));
    }

    /// Powers a host off under the writer, waits until the cluster accepts writes without it, and boots it again.
    pub(crate) fn lose(&mut self, kind: &str, node: &str) {
        self.part(&format!("lose {kind} ({node})"), |cluster| {
            cluster.synchronous_standby();
            cluster.power_off(node);
            cluster.writer().good();
            // Exit code 11: the cluster serves clients, with a warning about the lost host.
            cluster.run_until(&["verify"], 11);
            cluster.lab.boot_host(node);
            cluster.wait_until_healthy();
        });
    }
}
