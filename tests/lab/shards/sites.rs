//! A standby cluster at a second site. Debian 13, with one site in each subnet.

mod clients;
mod disaster;
mod life;
mod operation;
pub(super) mod repository;
mod slots;
mod stages;
pub(super) mod switchover;

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::base::{Base, base_binary};
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage, VIP};
use crate::change::table::APPLY;
use crate::harness::{Lab, Run, VERIFY, binary, fed, until, wait_until_healthy};
use crate::past::Past;
use crate::safety::{Client, Mode, Target};
use crate::topology::storage::MOUNT;

pub(crate) const BETWEEN_SITES: &str = r#"iifname "br0" oifname "br1" drop; iifname "br1" oifname "br0" drop;"#;
const TO_TOKYO: &str = r#"oifname "br0" drop;"#;

/// One of the two sites. The stage's own inventory is that of [`TOKYO`], and the other one is derived from it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Site {
    pub(crate) name: &'static str,
    pub(crate) nodes: [&'static str; 3],
    vip: &'static str,
    file: &'static str,
}

pub(crate) const TOKYO: Site = Site { name: "tokyo", nodes: NODES, vip: VIP, file: "inventory.yml" };
pub(crate) const OSAKA: Site =
    Site { name: "osaka", nodes: ["db04", "db05", "db06"], vip: "192.168.14.48", file: "osaka.yml" };

impl Site {
    pub(crate) fn addresses(self, lab: &Lab) -> [String; 3] {
        self.nodes.map(|node| lab.host_field(node, "address"))
    }

    #[track_caller]
    pub(crate) fn run(self, stage: &Stage, verb: &[&str]) -> Run {
        write_inventories(stage);
        let run = Run::of(&mut stage.command_on(&stage.work().join(self.file), verb));
        stage.silent(&run);
        run
    }

    /// Runs a command that must succeed, and returns its result record.
    #[track_caller]
    fn result(self, stage: &Stage, verb: &[&str]) -> Value {
        self.run(stage, &[verb, &["--json"]].concat()).exits(0).records("result").pop().expect("a result record")
    }

    /// Returns the primary or the standby leader.
    #[track_caller]
    pub(crate) fn leader(self, stage: &Stage) -> &'static str {
        let query = "SELECT NOT pg_is_in_recovery() OR current_setting('primary_slot_name') = 'quorate_site'";
        until("a leader of the site", || {
            self.nodes.into_iter().find(|node| stage.sql(node, query).as_deref() == Some("t"))
        })
    }

    pub(crate) fn has_primary(self, stage: &Stage) -> bool {
        self.nodes.iter().any(|node| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f"))
    }

    #[track_caller]
    pub(crate) fn sql(self, stage: &Stage, statement: &str) -> String {
        stage.lab().psql(self.leader(stage), "lab", statement).exits(0).out.trim().to_owned()
    }

    /// Returns the port for writes of the site's VIP.
    pub(crate) fn entry(self) -> Target {
        Target { hosts: vec![self.vip.to_owned()], port: 5000 }
    }

    pub(crate) fn other(self) -> Self {
        if self.name == TOKYO.name { OSAKA } else { TOKYO }
    }
}

fn write_inventories(stage: &Stage) {
    stage.written("inventory");
    let mut inventory = stage.remembered().0;
    let nodes = OSAKA.nodes.iter().zip(49..);
    inventory["nodes"] =
        nodes.map(|(name, byte)| json!({"name": name, "address": format!("192.168.14.{byte}")})).collect();
    inventory["vip"] = json!(OSAKA.vip);
    if let Some(node) = inventory.pointer_mut("/haproxy/routes/3/nodes/0") {
        *node = json!("db06");
    }
    inventory["site"] = json!({"name": OSAKA.name, "other": TOKYO.file});
    inventory["secrets"] = json!({"file": "inventory.secrets.yml"});
    fs::write(stage.work().join(OSAKA.file), inventory.to_string()).expect("a file of ours");
}

/// Boots the bare hosts of both sites.
pub(crate) fn hosts(base: Base) -> Lab {
    let second_subnet = OSAKA.nodes.map(|node| ["--second-subnet", node]).concat();
    Lab::fresh(base, &[&["--nodes", "6"], &second_subnet[..]].concat())
}

pub(crate) fn install(base: Base) -> Lab {
    let stage = install_on(hosts(base), Stage::short_loop);
    stage.stop_watching();
    stage.into_lab()
}

/// Installs a cluster, gives it a past, and then adds the standby site without interrupting the writer.
pub(super) fn install_on(lab: Lab, change: fn(&mut Stage)) -> Stage {
    for node in lab.nodes() {
        lab.root(&node, MOUNT).exits(0);
    }
    let mut stage = Stage::install(lab, |stage| {
        change(stage);
        stage.set("nodes", stage.get("nodes").as_array().expect("a list")[..3].into());
        stage.set("vip", json!(VIP));
        stage.set("pgbouncer", json!({"pool_size": 20}));
        stage.set("backup", json!({"repository": "/mnt/shared"}));
        stage.set("postgresql.parameters.shared_buffers", json!("128MB"));
        Past::declare(stage);
        stage.secret("backup_passphrase", "the-passphrase-of-backups");
    });
    stage.run(&["backup", "now"]).exits(0);
    stage.run(&["switchover", "--yes"]).exits(0);

    let begin = stage.writer().good();
    stage.set("site", json!({"name": TOKYO.name, "other": OSAKA.file}));
    assert!(text(&OSAKA.run(&stage, APPLY).exits(5)).contains("inventory of tokyo first"));
    assert!(text(&TOKYO.run(&stage, APPLY).exits(11)).contains("the site osaka responds"));
    OSAKA.run(&stage, APPLY).exits(0);
    stage.writer().since(begin).assert_uninterrupted();
    assert_roles(&stage, TOKYO);
    stage
}

/// Boots a copy of both sites. The writers connect to [`TOKYO`], which is active.
pub(crate) fn copy(name: &str) -> Stage {
    let lab = Base::Sites.stopped_copy(name);
    lab.boot();
    let mut stage = Stage::for_clients(lab);
    Past::declare(&mut stage);
    until("a primary", || TOKYO.has_primary(&stage).then_some(()));
    write_inventories(&stage);
    for site in [TOKYO, OSAKA] {
        let mut verify = Command::new(base_binary().unwrap_or_else(binary));
        Run::of(verify.args(VERIFY).arg("-i").arg(stage.work().join(site.file))).exits(0);
    }
    stage.watch();
    stage.safety().wait_for_probe();
    if base_binary().is_some() {
        let forwarded = Client::start(stage.name(), Mode::Login, &OSAKA.entry(), 1);
        let marks = (stage.writer().good(), forwarded.good());
        for site in [TOKYO, OSAKA] {
            eprintln!("{}", site.run(&stage, APPLY).exits(0).out);
        }
        stage.writer().since(marks.0).assert_uninterrupted();
        forwarded.since(marks.1).assert_uninterrupted();
    }
    stage
}

fn text(run: &Run) -> String {
    format!("{} {}", run.out, run.err).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Requires that both sites are healthy, that only `active` has a primary, and that no change is pending.
#[track_caller]
pub(crate) fn assert_roles(stage: &Stage, active: Site) {
    for site in [active, active.other()] {
        write_inventories(stage);
        wait_until_healthy(&stage.work().join(site.file), |verb| site.run(stage, verb));
        site.run(stage, &["plan", "--exit-code"]).exits(0);
    }
    assert!(active.has_primary(stage) && !active.other().has_primary(stage));
}

/// Requires that the repository has all rows that the active site has now.
#[track_caller]
pub(crate) fn assert_restorable(stage: &Stage, active: Site) {
    stage.writer().good();
    let last = active.sql(stage, "SELECT max(id) FROM ledger WHERE id % 2 = 1");
    let query = format!("SELECT count(*) FROM ledger WHERE id % 2 = 1 AND id <= {last}");
    active.run(stage, &["backup", "check"]).exits(0);
    let rehearsal = ["restore", "--latest", "--rehearse", "--database", "lab", "--show", &query];
    assert_eq!(active.run(stage, &rehearsal).exits(0).shown().trim(), active.sql(stage, &query));
}

/// Completes the current WAL segment of a primary, and waits until it is archived.
#[track_caller]
pub(crate) fn await_archive(stage: &Stage, node: &str) {
    let switch = "SET synchronous_commit = local; SELECT pg_walfile_name(pg_logical_emit_message(true, 'test', '')); SELECT pg_switch_wal()";
    let segment = stage.lab().psql(node, "lab", switch).exits(0).out[..24].to_owned();
    let pending = format!(
        "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name ~ 'ready' AND left(name, 24) <= '{segment}'"
    );
    until("the archiver", || (stage.sql(node, &pending)? == "0").then_some(()));
}

#[track_caller]
pub(crate) fn drop_logical_slots(stage: &Stage, node: &str) {
    let statement =
        "SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots WHERE slot_type = 'logical'";
    until("the slots to be free", || stage.sql(node, statement));
}

/// Replaces the rules that drop packets in the lab's router. `forward` is between the subnets, and `output` is from this machine.
pub(crate) fn drop_packets(stage: &Stage, forward: &str, output: &str) {
    let rules = format!(
        "table inet partition {{}}\ndelete table inet partition\ntable inet partition {{\n\
         chain forward {{ type filter hook forward priority 0; {forward}\n}}\n\
         chain output {{ type filter hook output priority 0; {output}\n}}\n}}\n"
    );
    let mut nft = Command::new("nsenter");
    nft.arg(format!("--net=/run/netns/ql-{}", stage.name())).args(["nft", "-f", "-"]);
    fed(&mut nft, &rules).exits(0);
}

#[test]
fn planned_switchovers() {
    copy("sites").play(parts![
        operation::standby_site,
        switchover::there_and_back,
        switchover::a_refusal_keeps_its_hint,
        switchover::failure_before_the_promotion,
        switchover::killed_runs,
        operation::failover_in_each_site,
        operation::rotation
    ]);
}

#[test]
fn disasters() {
    copy("sites-lost").play(parts![
        operation::routes,
        disaster::partition,
        disaster::reachable_site_and_killed_runs,
        disaster::restore
    ]);
}

#[test]
fn clients_of_a_fenced_site() {
    copy("sites-fenced").play(parts![clients::beside_a_fenced_site]);
}

#[test]
fn disaster_in_stages() {
    let mut stage = copy("sites-stages");
    stages::disaster(&mut stage);
    stage.down();
}

#[test]
fn faulty_repository() {
    copy("sites-archive").play(parts![repository::gap, repository::unreachable, repository::fence]);
}

#[test]
fn logical_slots() {
    copy("sites-slots").play(parts![slots::permanent]);
}

#[test]
fn life_of_a_site() {
    copy("sites-life").play(parts![
        life::limits,
        life::new_standby_site,
        life::stale_promotion_time,
        life::fenced_site_returns,
        life::site_lost_for_good
    ]);
}

#[test]
fn nodes_of_a_site() {
    copy("sites-nodes").play(parts![life::added_and_removed_node]);
}
