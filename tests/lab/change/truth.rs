//! Whatever makes a cluster another than its inventory says is found by `verify` and named, and gone after `apply` or the printed command.

use std::process::Command;

use serde_json::{Value, json};

use super::kills::killed_when;
use super::stage::{NODES, Stage, VIP};
use super::table::APPLY;
use super::values::live;
use crate::harness::{Run, until};

/// Where a copy of the lab has PostgreSQL's data.
const DATA: &str = "/var/lib/postgresql/17/lab";

/// How a fault ends.
enum Back {
    /// `apply` fixes it.
    Apply,
    /// The command that the finding has.
    Printed,
    /// It is another machine's, or nobody's to fix.
    Hand(fn(&Stage)),
}

/// Something that is done to a cluster by hand.
struct Fault {
    name: &'static str,
    happen: fn(&mut Stage),
    /// The finding, and words of its text.
    says: (&'static str, &'static [&'static str]),
    back: Back,
}

/// A node that does not lead.
fn replica(stage: &Stage) -> &'static str {
    let leader = stage.leader();
    NODES.into_iter().find(|node| *node != leader).expect("three nodes")
}

/// The replica that [`replica`] does not return.
fn other_replica(stage: &Stage) -> &'static str {
    let leader = stage.leader();
    NODES.into_iter().rfind(|node| *node != leader).expect("three nodes")
}

fn sql(stage: &Stage, node: &str, statements: &[&str]) {
    for statement in statements {
        stage.sql(node, statement).unwrap_or_else(|| panic!("{statement} on {node}"));
    }
}

/// What somebody changed behind the inventory's back. The faults of one group are independent, so they share one repair.
const DRIFT: &[&[Fault]] = &[
    &[
        Fault {
            name: "the DCS has a command",
            happen: |stage| {
                let parameters = json!({"archive_command": "/nowhere", "log_temp_files": 12345});
                let patch = json!({"postgresql": {"callbacks": {"on_reload": "/nowhere"}, "parameters": parameters}});
                assert_eq!(stage.patroni(stage.leader(), "PATCH", "/config", Some(&patch)).0, 200);
                // What is pinned in Patroni's own file is not taken from there.
                until("the patch on all nodes", || {
                    (stage.everywhere("SHOW log_temp_files") == ["12345kB"; 3]).then_some(())
                });
                assert_eq!(
                    stage.everywhere("SELECT reset_val FROM pg_settings WHERE name = 'archive_command'"),
                    ["/bin/true"; 3]
                );
            },
            says: ("patroni.commands", &["postgresql.callbacks", "postgresql.parameters.archive_command"]),
            back: Back::Apply,
        },
        Fault {
            name: "ALTER SYSTEM on a replica",
            happen: |stage| {
                sql(stage, replica(stage), &["ALTER SYSTEM SET work_mem = '3MB'", "SELECT pg_reload_conf()"]);
            },
            says: ("postgresql.parameters", &["work_mem = 3MB from ALTER SYSTEM", "(expected: "]),
            back: Back::Apply,
        },
        Fault {
            name: "ALTER SYSTEM undoes the durability that was promised",
            happen: |stage| {
                sql(stage, stage.leader(), &["ALTER SYSTEM SET synchronous_commit = off", "SELECT pg_reload_conf()"]);
            },
            says: ("postgresql.parameters", &["synchronous_commit = off", "(expected: on)"]),
            back: Back::Apply,
        },
        Fault {
            name: "a role and a database begin with other values",
            happen: |stage| {
                let statements =
                    ["ALTER ROLE app SET work_mem = '3MB'", "ALTER DATABASE app SET synchronous_commit = off"];
                sql(stage, stage.leader(), &statements);
            },
            says: (
                "postgresql.overrides",
                &["role app overrides the server's work_mem", "with 3MB", "database app overrides"],
            ),
            back: Back::Printed,
        },
        Fault {
            name: "an application's role is shut out",
            happen: |stage| {
                sql(stage, stage.leader(), &["ALTER ROLE app NOLOGIN", "ALTER ROLE replicator CONNECTION LIMIT 0"]);
            },
            says: ("postgresql.roles", &["role app cannot log in", "role replicator cannot log in"]),
            back: Back::Apply,
        },
        Fault {
            name: "a limit of HAProxy is changed as it runs",
            happen: |stage| {
                let program = "import socket; s = socket.socket(socket.AF_UNIX); s.connect('/run/haproxy/admin.sock'); \
                           s.send(b'set maxconn frontend primary 9\\n'); s.recv(99)";
                stage.root("db02", &format!("python3 -c \"{program}\""));
            },
            says: ("haproxy.runtime", &["HAProxy on db02 has `frontend primary maxconn` set to 9"]),
            back: Back::Apply,
        },
        Fault {
            name: "a unit is changed by a file beside it",
            happen: |stage| {
                let folder = "/etc/systemd/system/haproxy.service.d";
                stage.root(
                "db03",
                &format!(
                    "mkdir -p {folder} && printf '[Service]\\nNice=5\\n' >{folder}/mine.conf && systemctl daemon-reload"
                ),
            );
            },
            says: ("host.units", &["haproxy.service on db03 is overridden by"]),
            back: Back::Printed,
        },
    ],
    // Any other repair of these nodes would rewrite the two files as well.
    &[
        Fault {
            name: "a file of PostgreSQL's is edited",
            happen: |stage| {
                let node = other_replica(stage);
                stage.root(node, &format!("echo \"work_mem = '5MB'\" >>{DATA}/postgresql.conf"));
                sql(stage, node, &["SELECT pg_reload_conf()"]);
            },
            says: ("postgresql.parameters", &["work_mem = 5MB (expected: "]),
            back: Back::Apply,
        },
        Fault {
            name: "everybody is let in",
            happen: |stage| {
                let node = replica(stage);
                stage.root(node, &format!("echo 'host all all 0.0.0.0/0 trust' >>{DATA}/pg_hba.conf"));
                sql(stage, node, &["SELECT pg_reload_conf()"]);
            },
            says: ("postgresql.hba", &["host all all 0.0.0.0/0 trust", "which is not in the inventory"]),
            back: Back::Apply,
        },
    ],
    &[
        Fault {
            name: "Patroni is stopped on a replica",
            happen: |stage| drop(stage.root(other_replica(stage), "systemctl stop patroni")),
            says: ("units", &["patroni.service is not running (inactive)"]),
            back: Back::Apply,
        },
        Fault {
            name: "a stranger has the VIP",
            happen: |stage| {
                let space = format!("ql-{}", stage.name());
                let script = format!(
                    "ip netns add {space}-x && ip -n {space} link add x0 type veth peer name x1 netns {space}-x && \
                 ip -n {space} link set x0 master $(ip -n {space} -o link show type bridge | cut -d: -f2) up && \
                 ip -n {space}-x addr add {VIP}/24 dev x1 && ip -n {space}-x link set x1 up"
                );
                Run::of(Command::new("sh").args(["-c", &script])).exits(0);
            },
            says: ("vip.claimants", &["a machine outside the cluster also answers"]),
            back: Back::Hand(|stage| {
                Run::of(Command::new("ip").args(["netns", "del", &format!("ql-{}-x", stage.name())])).exits(0);
            }),
        },
        Fault {
            name: "a login that runs nothing",
            happen: |stage| drop(stage.root("db01", "chage -d 0 ops")),
            says: ("host.answers", &["db01: ", "Password change required"]),
            back: Back::Hand(|stage| drop(stage.root("db01", "chage -d 20000 ops"))),
        },
    ],
];

/// Members that have lost their data.
const LOSSES: &[&[Fault]] = &[
    &[
        Fault {
            name: "a voter has lost its data",
            happen: |stage| {
                let wipe = "systemctl stop etcd; rm -rf /var/lib/etcd/data/*; systemctl start --no-block etcd";
                stage.root(replica(stage), wipe);
            },
            says: ("host.configuration", &["add etcd member on ", "(this etcd member has lost its data)"]),
            back: Back::Apply,
        },
        Fault {
            name: "a database has lost its files under its manager",
            happen: |stage| drop(stage.root(replica(stage), &format!("rm -rf {DATA}/*"))),
            says: ("postgresql.sessions", &["is not accepting connections"]),
            back: Back::Apply,
        },
    ],
    &[Fault {
        name: "a host has lost both",
        happen: |stage| {
            stage.root(replica(stage), &format!("systemctl stop patroni etcd; rm -rf /var/lib/etcd/data/* {DATA}"));
        },
        says: ("units", &["etcd.service is not running (inactive)"]),
        back: Back::Apply,
    }],
    &[Fault {
        name: "etcd's database is full",
        happen: |stage| {
            stage.set("etcd.quota", json!("64MB"));
            stage.run(APPLY).exits(0);
            let fill = "head -c 1200000 /dev/zero | tr '\\0' x >/run/value; for i in $(seq 70); do etcdctl put k </run/value; done >/dev/null 2>&1; rm /run/value";
            stage.root("db01", fill);
        },
        says: ("etcd.alarms", &["active alarms: NOSPACE"]),
        // A member that was away has a full database too. With two of them stopped, the run must restore the quorum first.
        back: Back::Hand(|stage| {
            stage.root("db01", "systemctl stop etcd");
            stage.root("db02", "systemctl stop etcd");
            stage.run(APPLY).exits(0);
        }),
    }],
];

/// The findings of `verify` that are not well.
fn findings(stage: &Stage) -> Vec<Value> {
    let told = stage.run(&["verify", "--json"]);
    let records = told.out.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    records.filter(|record| record["type"] == "finding" && record["level"] != "ok").collect()
}

/// The commands of a remedy, without those of the tool itself.
pub(crate) fn commands(finding: &Value) -> Vec<&str> {
    let remedy = finding["remedy"].as_str().unwrap_or_default();
    let quoted = remedy.split('`').skip(1).step_by(2);
    // Keys, settings and options are in backticks too: `etcd.quota`, `durability: sync`, `--skip-unreachable NODE`.
    let is_program = |word: &str| word != "quorate" && !word.ends_with(':') && !word.starts_with('-');
    quoted.filter(|text| text.split_once(' ').is_some_and(|(first, _)| is_program(first))).collect()
}

/// Runs a command of the tool as it is printed.
fn pasted(stage: &Stage, command: &str) {
    let program = stage.command(&[]);
    let words = std::iter::once(program.get_program()).chain(program.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    let script = format!("quorate() {{ {} \"$@\"; }}; {command}", words.join(" "));
    Run::of(Command::new("bash").args(["-c", &script])).exits(0);
}

/// Drift is found and ended.
pub(crate) fn drift(stage: &mut Stage) {
    found_and_ended(stage, DRIFT);
}

/// Losses are found and ended.
pub(crate) fn losses(stage: &mut Stage) {
    found_and_ended(stage, LOSSES);
}

impl Fault {
    fn is_reported_by(&self, finding: &Value) -> bool {
        let ((id, words), text) = (self.says, finding["text"].as_str().unwrap_or_default());
        finding["id"] == id && words.iter().all(|word| text.contains(word))
    }
}

/// Causes the faults of each group together. One `verify` must report all of them, and then they are repaired.
fn found_and_ended(stage: &mut Stage, groups: &[&[Fault]]) {
    for faults in groups {
        let names = faults.iter().map(|fault| fault.name).collect::<Vec<_>>().join(" + ");
        eprintln!("truth: {names}");
        for fault in *faults {
            (fault.happen)(stage);
        }
        let reported = until(&format!("the findings for {names}"), || {
            Some(findings(stage))
                .filter(|all| faults.iter().all(|fault| all.iter().any(|one| fault.is_reported_by(one))))
        });
        // Whatever is printed beside it can be pasted: on the node concerned, or any.
        for finding in &reported {
            let node = NODES.into_iter().find(|node| finding["subject"] == *node).unwrap_or("db01");
            for command in commands(finding).into_iter().filter(|command| !command.contains("patronictl re")) {
                let run = Run::of(&mut stage.inside(node, &["bash", "-c", command]));
                assert!(matches!(run.code, 0 | 1 | 3), "`{command}` ended with {}: {}", run.code, run.err);
            }
        }
        for fault in *faults {
            match fault.back {
                Back::Apply => {}
                Back::Printed => {
                    let found = reported.iter().find(|finding| fault.is_reported_by(finding)).expect("its finding");
                    let remedy = found["remedy"].as_str().unwrap_or_default();
                    let own = remedy.split('`').find(|command| command.starts_with("quorate psql "));
                    assert!(own.is_some() || !commands(found).is_empty(), "no command: {found}");
                    if let Some(command) = own {
                        pasted(stage, command);
                    }
                }
                Back::Hand(back) => back(stage),
            }
        }
        if faults.iter().any(|fault| matches!(fault.back, Back::Printed)) {
            // `apply` is refused while a service that the remedy has restarted is still recovering.
            until("the preflight checks to pass", || [0, 11].contains(&stage.run(&["check"]).code).then_some(()));
        }
        if faults.iter().any(|fault| !matches!(fault.back, Back::Hand(_))) {
            // Reverting a manual `archive_command` ends that archiving.
            let ends_archiving = faults.iter().any(|fault| fault.says.0 == "patroni.commands");
            let options = if ends_archiving { &["--remove-protection"][..] } else { &[] };
            stage.run(&[APPLY, options].concat()).exits(0);
        }
        stage.wait_until_healthy();
    }
}

/// A run that is stopped before it has proven its work leaves something that no generation names: the next run keeps it, or takes it back.
pub(crate) fn half_owned(stage: &mut Stage) {
    let (was, remembered) = (live(stage), stage.remembered());
    let verifies = |line: &str| line.contains(r#""type":"phase""#) && line.contains("verify");
    let change = |stage: &mut Stage| {
        stage.set("postgresql.parameters.log_min_duration_statement", json!("777ms"));
        stage.set("haproxy.timeout_client", json!("22min"));
        killed_when(stage, APPLY, verifies);
        until("the lock of the dead run is free", || (stage.run(&["unlock", "--yes"]).code == 0).then_some(()));
        assert_ne!(live(stage), was, "nothing was changed before the kill");
    };
    change(stage);
    let kept = stage.run(APPLY).exits(0);
    assert!(kept.err.contains("recorded the current state as configuration generation"), "{}", kept.err);
    stage.run(&["rollback", "--yes"]).exits(0);
    assert_eq!(live(stage), was, "a rollback after a run that was finished");
    stage.restore(remembered.clone());
    change(stage);
    stage.run(&["rollback", "--yes"]).exits(0);
    assert_eq!(live(stage), was, "a rollback after a run that was stopped");
    stage.restore(remembered);
}
