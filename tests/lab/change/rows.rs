//! One row for each class of change: what is changed, what must be done for it, and what may be felt of it.

use serde_json::{Value, json};

use super::settings;
use super::stage::{NODES, Stage};
use super::table::Step;

/// One change. Notations are those of [`super::actions::Roles`].
pub(crate) struct Row {
    /// What is changed.
    pub(crate) name: &'static str,
    /// How.
    pub(crate) change: fn(&mut Stage),
    /// The actions of the plan, without those that only carry files; empty if it adds none.
    pub(crate) plan: &'static str,
    /// What must be done before what.
    pub(crate) order: &'static [(&'static str, &'static str)],
    /// The processes that are others afterwards; all the rest must be the same.
    pub(crate) restarted: &'static str,
    /// The nodes whose HAProxy reads its file anew.
    pub(crate) reloaded: &'static str,
    /// Whether the VIP has another holder afterwards.
    pub(crate) moves_vip: bool,
    /// How many interruptions of the writer's session it adds to its step.
    pub(crate) outages: usize,
    /// That it is live.
    pub(crate) proof: fn(&Stage),
}

/// What most rows are: nobody notices anything.
pub(crate) const QUIET: Row = Row {
    name: "",
    change: |_| (),
    plan: "",
    order: &[],
    restarted: "",
    reloaded: "",
    moves_vip: false,
    outages: 0,
    proof: |_| (),
};

/// Upgrades from the versions of [`crate::base::Base::Older`].
const UPGRADES: &[Row] = &[
    Row {
        name: "haproxy 2.6 → 3.0",
        change: |stage| stage.set("haproxy.version", Value::Null),
        plan: "haproxy/restart@all",
        order: &[("haproxy/restart@others", "haproxy/restart@holder")],
        // The VIP is made to move before its holder's HAProxy restarts.
        restarted: "haproxy@all keepalived@holder",
        moves_vip: true,
        outages: 1,
        proof: |stage| version(stage, "haproxy -v", "version 3.0."),
        ..QUIET
    },
    Row {
        name: "keepalived 2.2 → 2.3",
        change: |stage| stage.set("keepalived.version", Value::Null),
        plan: "keepalived/restart@all",
        order: &[("keepalived/restart@others", "keepalived/restart@holder")],
        restarted: "keepalived@all",
        moves_vip: true,
        outages: 1,
        proof: |stage| version(stage, "keepalived --version 2>&1", "Keepalived v2.3."),
        ..QUIET
    },
    Row {
        name: "patroni 4.1.4 → 5.0.0",
        change: |stage| stage.set("patroni.version", Value::Null),
        // The newer Patroni has timeouts of its own, so the guard of its API is removed.
        plan: "patroni/pause-restart@cluster host/remove@all",
        order: &[("patroni/pause-restart@cluster", "host/remove@all")],
        restarted: "patroni@all",
        proof: |stage| {
            let (_, cluster) = stage.patroni("db01", "GET", "/cluster", None);
            assert_eq!(cluster["pause"], Value::Null, "{cluster}");
            for node in NODES {
                assert_eq!(stage.patroni(node, "GET", "/patroni", None).1["patroni"]["version"], "5.0.0");
            }
        },
        ..QUIET
    },
];

fn version(stage: &Stage, command: &str, wanted: &str) {
    for node in NODES {
        let told = stage.root(node, command);
        assert!(told.contains(wanted), "{node}: {told}");
    }
}

/// Demands a line of what each keepalived runs with: it keeps that in a file without a name.
fn keepalived_runs(stage: &Stage, line: &str) {
    let copy = "find /proc/$(pgrep -o keepalived)/fd -lname '*consolidated_configuration*'";
    version(stage, &format!("cat $({copy})"), line);
}

/// Files.
const FILES: &[Row] = &[
    Row {
        name: "etcd: a runtime key",
        change: |stage| stage.set("etcd.heartbeat_ms", json!(150)),
        plan: "etcd/restart@all",
        order: &[("etcd/restart@etcd-followers", "etcd/restart@etcd-leader")],
        restarted: "etcd@all",
        proof: |stage| {
            for node in NODES {
                let environment = "tr '\\0' '\\n' </proc/$(systemctl show -p MainPID --value etcd)/environ";
                assert!(stage.root(node, environment).contains("ETCD_HEARTBEAT_INTERVAL=150"), "{node}");
            }
        },
        ..QUIET
    },
    Row {
        name: "etcd: INITIAL_* by hand",
        change: |stage| {
            stage.root(
                "db02",
                "sed -i 's/^ETCD_INITIAL_CLUSTER_TOKEN=.*/ETCD_INITIAL_CLUSTER_TOKEN=other/' /etc/etcd/etcd.env",
            );
        },
        ..QUIET
    },
    Row {
        name: "patroni.yml: a tag",
        change: |stage| stage.set("nodes.2.tags", json!({"clonefrom": true})),
        plan: "patroni/reload@db03",
        proof: |stage| {
            let (_, cluster) = stage.patroni("db01", "GET", "/cluster", None);
            let member =
                cluster["members"].as_array().and_then(|all| all.iter().find(|one| one["name"] == "db03")).cloned();
            assert_eq!(member.expect("a member")["tags"]["clonefrom"], true);
        },
        ..QUIET
    },
    Row {
        name: "patroni.service: a comment",
        change: |stage| stage.template("patroni/patroni.service", "[Install]\n", "# Nothing new.\n[Install]\n"),
        plan: "patroni/write@all",
        ..QUIET
    },
    Row {
        name: "patroni.service: a variable",
        change: |stage| {
            stage.template("patroni/patroni.service", "[Install]\n", "[Service]\nEnvironment=LAB=1\n[Install]\n");
        },
        plan: "patroni/pause-restart@cluster",
        restarted: "patroni@all",
        proof: |stage| assert_eq!(stage.patroni("db01", "GET", "/cluster", None).1["pause"], Value::Null),
        ..QUIET
    },
    Row {
        name: "haproxy.cfg: timeout_client",
        change: |stage| stage.set("haproxy.timeout_client", json!("25min")),
        plan: "haproxy/reload@all",
        reloaded: "all",
        ..QUIET
    },
    Row {
        name: "haproxy.service: LimitNOFILE",
        change: |stage| stage.template("haproxy/haproxy.service", "LimitNOFILE={{ open_files }}", "LimitNOFILE=12000"),
        plan: "haproxy/restart@all",
        order: &[("haproxy/restart@others", "haproxy/restart@holder")],
        // The VIP is made to move before its holder's HAProxy restarts.
        restarted: "haproxy@all keepalived@holder",
        moves_vip: true,
        proof: |stage| {
            for node in NODES {
                let limits = stage.root(node, "cat /proc/$(systemctl show -p MainPID --value haproxy)/limits");
                assert!(
                    limits.lines().any(|line| line.starts_with("Max open files") && line.contains("12000")),
                    "{limits}"
                );
            }
        },
        ..QUIET
    },
    Row {
        name: "keepalived.conf: garp refresh",
        change: |stage| {
            stage.template("keepalived/keepalived.conf", "vrrp_garp_master_refresh 60", "vrrp_garp_master_refresh 61");
        },
        plan: "keepalived/reload@all",
        proof: |stage| keepalived_runs(stage, "vrrp_garp_master_refresh 61"),
        ..QUIET
    },
    Row {
        name: "keepalived.conf: adverts",
        change: |stage| stage.set("timings.advert_interval", json!("2s")),
        plan: "keepalived/reload@cluster",
        proof: |stage| keepalived_runs(stage, "advert_int 2"),
        ..QUIET
    },
    Row {
        name: "keepalived.service: a limit",
        change: |stage| {
            stage.template("keepalived/keepalived.service", "[Install]\n", "[Service]\nLimitNOFILE=4096\n[Install]\n");
        },
        plan: "keepalived/restart@all",
        order: &[("keepalived/restart@others", "keepalived/restart@holder")],
        restarted: "keepalived@all",
        moves_vip: true,
        outages: 1,
        ..QUIET
    },
    Row {
        name: "haproxy.cfg: edited by hand",
        change: |stage| {
            stage.root("db02", "echo '# by hand' >>/etc/haproxy/haproxy.cfg");
            let shown = stage.run(&["diff"]).exits(0).out;
            assert!(
                shown.contains("(changed manually)") && shown.contains("db02") && !shown.contains("db01"),
                "{shown}"
            );
        },
        plan: "haproxy/reload@db02",
        reloaded: "db02",
        proof: |stage| assert!(!stage.root("db02", "cat /etc/haproxy/haproxy.cfg").contains("by hand")),
        ..QUIET
    },
];

/// Returns a row by its name.
#[track_caller]
pub(crate) fn named(name: &str) -> &'static Row {
    UPGRADES.iter().chain(FILES).chain(settings::ROWS).find(|row| row.name == name).expect("a row of this name")
}

/// The upgrades. A new program and a changed unit need the same restart, so they share it.
pub(crate) const VERSIONS: &[Step] =
    &[&["haproxy 2.6 → 3.0", "haproxy.service: LimitNOFILE"], &["keepalived 2.2 → 2.3", "patroni 4.1.4 → 5.0.0"]];

/// The changes that restart no PostgreSQL server.
pub(crate) const FILES_AND_SETTINGS: &[Step] = &[
    &[
        "etcd: INITIAL_* by hand",
        "patroni.service: a comment",
        "haproxy.cfg: timeout_client",
        "keepalived.conf: garp refresh",
        "dynamic: loop_wait, lag",
        "parameter: sighup (work_mem)",
        "a new role and database",
    ],
    &[
        "patroni.yml: a tag",
        "etcd: a runtime key",
        "keepalived.service: a limit",
        "an operator's own DCS key",
        "a parameter is taken out",
        "a role's parameter that the inventory names no more",
        "an application's password",
    ],
    &["pg_hba: a line", "Patroni's own passwords", "keepalived.conf: adverts"],
    &["patroni.service: a variable"],
];

/// The restarts of PostgreSQL that take back what [`super::normalized::run`] has set.
pub(crate) const LOWERED_PARAMETERS: &[Step] =
    &[&["a parameter that needs a start is set no more"], &["max_connections lowered"]];

/// A reload after `diff` has shown an edit, and a rolling restart of PostgreSQL with a switchover.
pub(crate) const SAMPLE: &[Step] = &[&["haproxy.cfg: edited by hand"], &["parameter: postmaster (shared_buffers)"]];

#[test]
fn each_row_is_in_one_step() {
    let mut used = [VERSIONS, FILES_AND_SETTINGS, LOWERED_PARAMETERS, SAMPLE].concat().concat();
    let mut rows: Vec<&str> = UPGRADES.iter().chain(FILES).chain(settings::ROWS).map(|row| row.name).collect();
    used.sort_unstable();
    rows.sort_unstable();
    assert_eq!(used, rows);
}
