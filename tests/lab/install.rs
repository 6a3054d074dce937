//! Bare hosts to a verified cluster, a second run that changes nothing, and the article's own last two checks.

use quorate::health::drill::Drill;

use crate::base::Base;
use crate::harness::Lab;
use crate::self_test;

/// `systemd-analyze security` gives each unit a figure, 10 for one that may do everything. `older` is what systemd before 247 can't close.
#[track_caller]
pub(crate) fn units_are_closed(lab: &Lab, older: f64) {
    const CEILINGS: [(&str, f64); 4] = [("etcd", 1.5), ("patroni", 2.0), ("haproxy", 3.0), ("keepalived", 3.0)];
    let script = "for unit in etcd patroni haproxy keepalived; do systemd-analyze security --no-pager $unit.service | tail -n 1; done";
    for node in lab.nodes() {
        let told = lab.root(&node, script).exits(0).out;
        let figures = told.lines().map(|line| line.split_whitespace().find_map(|word| word.parse::<f64>().ok()));
        let figures: Vec<f64> = figures.flatten().collect();
        assert_eq!(figures.len(), CEILINGS.len(), "{told}");
        for ((unit, ceiling), figure) in CEILINGS.iter().zip(figures) {
            assert!(figure <= ceiling + older, "{node}: {unit} has {figure}:\n{told}");
        }
    }
}

/// Installs on bare hosts, and demands that a second run changes nothing. What is left running is what other tests start from.
pub(crate) fn on_bare_hosts(base: Base) -> Lab {
    let lab = Lab::fresh(base, &[]);

    let applied = lab.verb(&["apply"]).exits(0);
    assert!(applied.out.contains("0 warn, 0 fail"), "{}", applied.out);
    assert!(!applied.err.contains('\u{1b}'), "an escape byte in a pipe");
    lab.verb(&["verify"]).exits(0);
    units_are_closed(&lab, 0.0);
    // The inventory has neither `tls` nor `firewall`.
    lab.root("db01", "nft list table inet quorate && ! grep '^host .*scram' /var/lib/postgresql/*/lab/pg_hba.conf")
        .exits(0);
    let version = lab.quorate(&["--version"]).exits(0).out;
    assert_eq!(lab.root("db01", "cat /var/lib/quorate/format").exits(0).out, version.replace("quorate", "1"));

    let log = self_test::scenario(&lab.inventory(), async |scenario| scenario.second_plan().await);
    assert!(log.split_once("$ quorate apply").is_some_and(|(_, again)| again.contains("nothing to do")), "{log}");
    lab
}

/// What systemd was told of each daemon, and what becomes of a session of a postmaster with another score. (The lab's containers may not lower a
/// score below its first one, so the daemons' own stay 0 there.)
const OOM_SCORES: &str = "systemctl show -P OOMScoreAdjust patroni haproxy keepalived | grep .; \
    postmaster=$(head -n 1 /var/lib/postgresql/*/lab/postmaster.pid); echo 100 >/proc/$postmaster/oom_score_adj; \
    cd / && setpriv --reuid=postgres --regid=postgres --init-groups psql -XAtq -h /var/run/postgresql -d postgres \
        -c \"SELECT trim(pg_read_file('/proc/self/oom_score_adj'), E'\\n')\"; echo 0 >/proc/$postmaster/oom_score_adj";

pub(crate) fn failover_and_vip_move() {
    let lab = Base::Current.copy("install");

    // A session that eats the memory is ended, and not the way to the database.
    for node in lab.nodes() {
        assert_eq!(lab.root(&node, OOM_SCORES).exits(0).out, "-900\n-900\n-900\n0\n", "{node}");
    }

    // The article: stop Patroni and see that another node is promoted, then stop HAProxy where the VIP is and see that 5000 still answers.
    self_test::scenario(&lab.inventory(), async |scenario| {
        scenario.drill(Drill::StopPatroni).await?;
        scenario.drill(Drill::StopHaproxy).await
    });

    lab.down();
}

/// The self-test refuses the hosts of a cluster, data without a cluster, and a host that it cannot inspect.
pub(crate) fn the_self_test_refuses_hosts_in_use() {
    let lab = Base::Current.copy("in-use");
    self_test::refuses(&lab, 5, &["db01 belongs to the cluster lab", "db03 belongs to the cluster lab"]);
    lab.stop_watching();
    lab.verb(&["destroy", "--keep-data", "--confirm", "lab"]).exits(0);
    lab.root("db02", "rm -r /var/lib/quorate").exits(0);
    let data = ["/var/lib/etcd/data", "/var/lib/postgresql/"]
        .map(|path| format!("db02 has PostgreSQL or etcd data in {path}"));
    self_test::refuses(&lab, 5, &["db01 belongs to the cluster lab", &data[0], &data[1]]);
    lab.root("db03", "rm /home/ops/.ssh/authorized_keys").exits(0);
    self_test::refuses(&lab, 4, &["db03"]);
    lab.down();
}
