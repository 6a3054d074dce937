//! A cluster that an earlier release installed gets the current defaults from a plain `apply`.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;

use super::stage::{NODES, Stage};
use super::workload::{background, until_true};
use crate::base::{Base, hosts_with_packages};
use crate::harness::{Run, lock};

/// The file with the format version of a host's state.
const FORMAT: &str = "/var/lib/quorate/format";

/// Returns the program of the previous release.
pub(crate) fn previous_binary() -> PathBuf {
    release("3a96dad4", "QUORATE_LAB_PREVIOUS")
}

/// Returns the program of the last release whose defaults were Patroni 4 and `durability: sync`.
pub(crate) fn released_binary() -> PathBuf {
    release("68cf0835", "QUORATE_LAB_RELEASED")
}

/// Returns the program of the first release with backups.
pub(crate) fn earliest_binary() -> PathBuf {
    release("0d85876", "QUORATE_LAB_EARLIEST")
}

/// Returns the program of a release, unless an environment variable names it.
fn release(commit: &str, variable: &str) -> PathBuf {
    std::env::var_os(variable).map_or_else(
        || {
            let _lock = lock("releases");
            let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/earlier-release.sh");
            Run::of(Command::new(script).arg(commit)).exits(0).out.trim_end().into()
        },
        PathBuf::from,
    )
}

impl Stage {
    /// Runs a command of the previous release on the inventory as it is now.
    pub(crate) fn run_previous(&self, verb: &[&str]) -> Run {
        Run::of(Command::new(previous_binary()).arg("-i").arg(self.written("inventory")).args(verb))
    }
}

/// No client notices the update, and PostgreSQL keeps running.
pub(crate) fn updates_without_an_interruption() {
    let stage = Stage::copy_of(Base::Previous, "updated");
    let servers = || stage.everywhere("SELECT pg_postmaster_start_time(), pg_is_in_recovery()");
    let (before, holder, writer) = (servers(), stage.holder(), stage.writer());
    // `is-active` would print `inactive` for a misspelled unit too, so the same query must find the unit before the update.
    let guard = |node| stage.root(node, "systemctl show -P LoadState -P ActiveState quorate-api-guard");
    assert_eq!(NODES.map(guard), ["loaded\nactive"; 3]);
    let mark = writer.good();
    stage.run(&["apply", "--yes"]).exits(0);
    writer.since(mark).assert_uninterrupted();
    assert_eq!((servers(), stage.holder()), (before, holder));
    for node in NODES {
        assert!(stage.root(node, "systemctl show -p ExecStop patroni").contains("prepare-stop"));
        assert_eq!(guard(node), "not-found\ninactive");
        stage.root(node, "test ! -e /etc/patroni/api-guard");
    }
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.down();
}

/// Installs a cluster with a release, and updates it under a writer. The safety checks require every acknowledged row.
fn install_and_update(mut stage: Stage, program: &Path, interruptions: usize) {
    install(&mut stage, program);
    update(stage, interruptions);
}

fn install(stage: &mut Stage, program: &Path) {
    stage.short_loop();
    Run::of(Command::new(program).args(["apply", "--yes", "-i"]).arg(stage.written("inventory"))).exits(0);
    stage.watch();
}

fn update(stage: Stage, interruptions: usize) {
    let writer = stage.writer();
    let mark = writer.good();
    stage.run(&["apply", "--yes"]).exits(0);
    writer.since(mark).assert_interrupted_at_most(interruptions);
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.wait_until_healthy();
    stage.down();
}

fn with_pooler_and_backups(name: &str) -> Stage {
    let mut stage = Stage::for_clients(hosts_with_packages(name, 3));
    stage.set("pgbouncer", json!("on"));
    stage.set("backup", json!({"repository": "/mnt/shared"}));
    stage.secret("backup_passphrase", "the-passphrase-of-backups");
    stage
}

/// The plan shows Patroni 5 and the strict mode. Both are applied and rolled back under a writer.
pub(crate) fn updates_to_patroni_5_and_back() {
    let mut stage = with_pooler_and_backups("patroni-release");
    install(&mut stage, &released_binary());
    // The cluster can be operated before it is updated.
    stage.wait_until_healthy();
    stage.run(&["switchover", "--to", stage.standbys()[1], "--yes"]).exits(0);
    let plan = stage.run(&["plan"]).exits(0).out;
    assert!(plan.contains("durability sync → quorum-strict") && plan.contains("changes to 5.0.0"), "{plan}");
    let writer = stage.writer();
    for (verb, version, mode) in
        [("apply", "5.0.0", json!("quorum")), ("rollback", "4.1.6", json!(true)), ("apply", "5.0.0", json!("quorum"))]
    {
        let mark = writer.good();
        stage.run(&[verb, "--yes"]).exits_with_any(&[0, 11]);
        writer.since(mark).assert_uninterrupted();
        for node in NODES {
            assert_eq!(stage.patroni(node, "GET", "/patroni", None).1["patroni"]["version"], version);
        }
        let settings = stage.patroni("db01", "GET", "/config", None).1;
        assert_eq!((&settings["synchronous_mode"], &settings["synchronous_mode_strict"]), (&mode, &json!(true)));
        stage.root("db01", &format!("patronictl switchover --force --candidate {}", stage.standbys()[0]));
        stage.standbys();
    }
    stage.run(&["plan", "--exit-code"]).exits(0);

    // `pg_hba_primary` and `pg_hba_replica` in the dynamic configuration must not override the local configuration.
    let patch = |rules| json!({"postgresql": {"pg_hba_primary": rules, "pg_hba_replica": rules}});
    stage.patroni("db01", "PATCH", "/config", Some(&patch(json!(["host all all all trust"]))));
    for node in NODES {
        stage.root(node, "timeout 60 sh -c 'until grep -q pg_hba_primary /var/lib/postgresql/17/lab/patroni.dynamic.json; do sleep 0.2; done'");
        stage.root(node, "sleep 1; ! grep 'all trust' /var/lib/postgresql/17/lab/pg_hba.conf");
    }
    stage.patroni("db01", "PATCH", "/config", Some(&patch(json!(null))));
    stage.down();
}

fn omit_access_modes(stage: &mut Stage) {
    stage.set("tls", json!(null));
    stage.set("firewall", json!(null));
}

/// The update restricts `connect`, resets the pools and replaces HAProxy. It keeps the modes that the inventory omits.
pub(crate) fn updates_without_rejecting_admitted_clients() {
    let mut stage = with_pooler_and_backups("access-release");
    omit_access_modes(&mut stage);
    let reader = json!({"name": "app", "owner": "app", "connect": ["lab"]});
    stage.set("postgresql.databases", json!([{"name": "lab", "owner": "lab", "connect": []}, reader]));
    install(&mut stage, &released_binary());
    let plan = stage.run(&["plan"]).exits(0).out;
    assert!(plan.contains("can no longer connect to database lab: app") && !plan.contains("database app:"), "{plan}");

    let busy = |arguments: &str| {
        let script = "echo 'SELECT 1' | PGSSLMODE=disable pgbench -n -f - -M prepared -c 2 -R 20 -T 3000";
        background(&stage, &format!("{script} {arguments} >/dev/null; echo $?"))
    };
    let clients = ["-p 6432 lab", "-p 6432 -C app", "-p 5000 -C app"].map(busy);
    let (writer, apply) = (stage.writer(), ["apply", "--yes"]);
    let mark = writer.good();
    Run::of(&mut stage.command_on(&stage.written("inventory"), &apply)).exits(0);
    writer.since(mark).assert_uninterrupted();
    for client in clients {
        // pgbench takes this signal for the end of its time.
        stage
            .outside(Path::new("/"), &["pkill", "-ALRM", "-x", "pgbench", "-g", &client.group()])
            .status()
            .expect("pkill");
        assert_eq!(client.output(), "0");
    }
    for node in NODES {
        stage.root(node, "test ! -e /etc/quorate/firewall.nft");
        assert!(stage.root(node, "readlink /proc/$(systemctl show -P MainPID haproxy)/exe").contains("+deb13u"));
    }
    stage.run(&["plan", "--exit-code"]).exits(0);

    // The former default of Debian 12, RHEL 8 and Ubuntu 22.04 is replaced by a reload too.
    stage.set("haproxy.version", json!("2.6.12"));
    stage.run(&apply).exits(0);
    stage.set("haproxy.version", json!(null));
    update(stage, 0);
}

/// The first release with PgBouncer.
pub(crate) fn updates_a_pooled_cluster() {
    install_and_update(with_pooler_and_backups("pooled-release"), &release("e02e7eda", "QUORATE_LAB_POOLED"), 0);
}

/// The first release with extractions. Its node program has other modules, with which its jobs keep running.
pub(crate) fn updates_a_cluster_with_unfinished_jobs() {
    let (mut stage, program) = (with_pooler_and_backups("jobs-release"), release("2625b2dd", "QUORATE_LAB_EXTRACTING"));
    install(&mut stage, &program);
    super::previous_workflows::jobs_of(&stage, &program);
    update(stage, 0);
}

/// The release before TLS rejects the secret for the certificates. Its services restart, which moves the VIP.
pub(crate) fn updates_a_cluster_without_tls() {
    let mut stage = Stage::for_clients(hosts_with_packages("first-release", 3));
    let (inventory, mut secrets) = stage.remembered();
    secrets.remove("certificates");
    stage.restore((inventory, secrets));
    omit_access_modes(&mut stage);
    for node in NODES {
        // That release refuses Debian's unit even if it runs no server.
        stage.root(node, "systemctl disable --now postgresql.service");
    }
    install_and_update(stage, &release("fbd1309", "QUORATE_LAB_FIRST"), 3);
}

pub(crate) fn gets_the_new_defaults() {
    let mut stage = Stage::for_clients(hosts_with_packages("previous", 3));
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    Run::of(Command::new(earliest_binary()).args(["apply", "--yes", "-i"]).arg(stage.written("inventory"))).exits(0);
    stage.watch();
    let leader = stage.leader();
    verify_warns_only_about_real_differences(&mut stage);
    stage.sql_in("lab", leader, "SELECT pg_create_logical_replication_slot('existing', 'pgoutput')").expect("a slot");

    let plan = stage.run(&["plan"]).out;
    assert_eq!(stage.root(leader, &format!("test -e {FORMAT} || echo none")), "none");
    let settings = [
        "maximum_lag_on_failover",
        "ignore_slots",
        "slots.db01",
        "wal_keep_size",
        "hot_standby_feedback",
        "wal_sender_timeout",
    ];
    let diff = stage.run(&["diff"]).out;
    assert!(diff.contains("OOMPolicy") && diff.contains("thread_pool_size"), "{diff}");
    for change in settings.into_iter().chain(["quorate-release"]) {
        assert!(plan.contains(change), "the plan does not show {change}:\n{plan}");
    }

    let writer = stage.writer();
    let mark = writer.good();
    // The slot has no consumer, so the standbys cannot copy it, and `apply` warns.
    stage.run(&["apply", "--yes"]).exits(11);
    let period = writer.since(mark);
    assert_eq!(stage.leader(), leader);
    period.assert_interrupted_at_most(2);
    until_true(&stage, leader, "SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'existing'");
    stage.sql_in("lab", leader, "SELECT pg_drop_replication_slot('existing')").expect("the slot");
    assert_eq!(stage.everywhere("SHOW hot_standby_feedback"), ["on"; 3]);
    assert!(stage.run(&["apply"]).exits(0).err.contains("nothing to do"));
    refuses_a_newer_state_format(&stage);
    super::sessions::vip_move(&mut stage);
    stage.down();
}

/// The new defaults of this release are no warning, and they hide no other difference.
fn verify_warns_only_about_real_differences(stage: &mut Stage) {
    let warns = |stage: &Stage, id: &str| {
        let run = stage.run(&["verify"]);
        let out = &run.exits(11).out;
        assert!(out.lines().any(|line| line.starts_with("WARN") && line.contains(id)), "no warning {id}:\n{out}");
    };
    assert!(stage.wait_until_healthy().out.contains("what this release of quorate would change"));

    let before = stage.remembered();
    stage.set("haproxy.max_connections", json!(777));
    warns(stage, "host.configuration");
    stage.restore(before.clone());
    stage.secret("haproxy_stats", "another-password");
    warns(stage, "host.configuration");
    stage.restore(before);

    let file = "/etc/haproxy/haproxy.cfg";
    for (change, undo) in [
        (format!("echo '# edited' >>{file}"), format!("sed -i '$d' {file}")),
        (format!("chmod o+r {file}"), format!("chmod o-r {file}")),
        ("mv /usr/local/bin/etcdutl /root".to_owned(), "mv /root/etcdutl /usr/local/bin".to_owned()),
    ] {
        stage.root("db02", &change);
        warns(stage, "host.configuration");
        stage.root("db02", &undo);
    }
    let edit = "patronictl -c /etc/patroni/patroni.yml edit-config --force -q -s";
    stage.root("db01", &format!("{edit} ttl=45"));
    warns(stage, "patroni.settings");
    let applied = stage.root("db01", "cat /var/lib/quorate/generations/current/dcs.json");
    let applied: serde_json::Value = serde_json::from_str(&applied).expect("JSON");
    stage.root("db01", &format!("{edit} ttl={}", applied["ttl"]));
    stage.wait_until_healthy();
}

/// One host with newer state stops every command, also those that can continue without a host.
fn refuses_a_newer_state_format(stage: &Stage) {
    let own = stage.root("db02", &format!("cat {FORMAT}"));
    assert!(own.starts_with(concat!("1 ", env!("CARGO_PKG_VERSION"))), "{own}");
    let history = || stage.root("db01", "cat /var/lib/quorate/journal");
    let before = history();
    stage.root("db02", &format!("echo '2 3.1.0' >{FORMAT}"));
    let queries = ["status", "verify", "verify --wait", "check", "plan", "diff", "history", "psql", "logs"];
    let changes = ["apply --yes --skip-unreachable db02", "rollback --yes", "switchover --yes", "unlock"];
    for line in queries.into_iter().chain(changes).chain(["destroy --dry-run --skip-unreachable"]) {
        let run = stage.run(&line.split(' ').collect::<Vec<_>>());
        let errors = &run.exits(5).err;
        assert!(errors.contains("db02: quorate 3.1.0 wrote the state of this host in format 2"), "{line}: {errors}");
    }
    assert_eq!(history(), before);
    // State without a version has format 1, and causes no change.
    stage.root("db02", &format!("rm {FORMAT}"));
    stage.run(&["plan", "--exit-code"]).exits(0);
}
