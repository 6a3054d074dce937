//! The screen of `status`: what hosts said is told rightly, the cause first, and it fits.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::{Durability, NodeName, Repository};
use quorate::health::{Level, Probes, Silence, Status};
use quorate::message::{Language, Message, msg};
use quorate::report::{Style, changes, nagios, page, prometheus, status};
use serde_json::json;

use crate::verify::client::commits_row;
use crate::verify::findings::{ASYNC, ETCD, LEADER, Lab, PATRONI, SYNC};

/// The answers, some hosts silent.
fn without(lab: &Lab, silent: &[&str]) -> Probes {
    let mut probes = lab.probes();
    for name in silent {
        let silence = Silence {
            reason: msg!("{host}: could not connect over SSH: {reason}", host = name, reason = "Connection timed out"),
            remedy: msg!("Start the host, or correct its address and SSH port in the inventory."),
            names_host: true,
        };
        probes.insert(NodeName::new(name).unwrap(), Err(silence));
    }
    probes
}

fn look(lab: &Lab, silent: &[&str]) -> Status {
    quorate::verify::status(&lab.cluster, &without(lab, silent))
}

/// A healthy cluster some time after its installation.
fn healthy() -> Lab {
    let lab = Lab::healthy().set_on_all("/disks", &json!({"ok": [[59, 100]]}));
    // What is not asked.
    let lab = lab.set_on_all("/postgresql", &json!(null)).set_on_all("/sql", &json!(null));
    let lab = lab.set(LEADER, "/backups", json!({"ok": commits_row(&json!({}))}));
    let rows = lab.raw[LEADER].pointer("/haproxy/ok").unwrap().as_array().unwrap().len();
    (0..rows).fold(lab, |lab, at| lab.set_on_all(&format!("/haproxy/ok/{at}/lastchg"), &json!("7400")))
}

/// A service that does not run, by systemd's word too.
fn ended(lab: Lab, node: &str, unit: &str, questions: &[&str]) -> Lab {
    lab.stopped(node, questions).set(node, &format!("/units/ok/{unit}.service/active"), json!("inactive"))
}

/// What the others' routers say once a node is gone.
fn gone(lab: Lab, node: &str) -> Lab {
    [LEADER, SYNC, ASYNC].into_iter().fold(lab, |lab, by| {
        let lab = lab.routed(by, "primary", node, "DOWN").routed(by, "replicas", node, "DOWN");
        let rows = lab.raw[by].pointer("/haproxy/ok").unwrap().as_array().unwrap().clone();
        let of = |(at, row): (usize, &serde_json::Value)| (row["svname"] == node).then_some(at);
        let rows: Vec<usize> = rows.iter().enumerate().filter_map(of).collect();
        rows.into_iter().fold(lab, |lab, at| lab.set(by, &format!("/haproxy/ok/{at}/lastchg"), json!("12")))
    })
}

/// Each case with its silent hosts.
fn cases() -> Vec<(&'static str, Lab, Vec<&'static str>)> {
    let paused = healthy().set_on_all("/patroni/ok/body/pause", &json!(true));
    let without_etcd = ended(ended(healthy(), SYNC, "etcd", ETCD), ASYNC, "etcd", ETCD);
    let without_etcd = without_etcd
        .set(LEADER, "/etcd_health/ok", json!({"status": 503, "body": {"health": "false", "reason": "no leader"}}))
        .set_on_all("/patroni_cluster", &json!({"error": "timed out"}))
        .set_on_all("/patroni_config", &json!({"error": "timed out"}))
        .set_on_all("/patroni/ok/body/failsafe_mode_is_active", &json!(true));
    vec![
        ("healthy", healthy(), vec![]),
        ("replica-gone", gone(healthy(), ASYNC), vec![ASYNC]),
        ("leader-gone", gone(healthy(), LEADER).set(SYNC, "/vip", json!({"ok": true})), vec![LEADER]),
        ("no-quorum", without_etcd, vec![]),
        ("paused", paused, vec![]),
        ("haproxy-stopped", ended(healthy(), SYNC, "haproxy", &["haproxy"]), vec![]),
        ("patroni-stopped", gone(ended(healthy(), ASYNC, "patroni", PATRONI), ASYNC), vec![]),
        ("nobody-answers", healthy(), vec![LEADER, SYNC, ASYNC]),
    ]
}

#[test]
fn backups_are_on_the_screen_and_what_is_wrong_with_them() {
    let mut lab = healthy();
    let repository = Repository::Folder("/mnt/backup".into());
    lab.cluster.backup = Some(crate::common::backup(repository));
    for (rows, shown, found) in [
        ("backup|full|7200|a", "\nbackup  the last backup is 2 h old\n", None),
        ("backup|full|200000|a", "\nbackup  the last backup is 2 d old\n", Some("backup.last")),
        ("archiver|true|0001", "no backup yet", Some("backup.last")),
    ] {
        let rows = commits_row(&json!({})) + &json!(rows.split('|').collect::<Vec<_>>()).to_string();
        lab = lab.set(LEADER, "/backups", json!({"ok": rows}));
        let look = look(&lab, &[]);
        let text = status(&look, Style::default());
        assert!(text.contains(shown), "{text}");
        assert_eq!(look.findings.first().map(|finding| finding.id), found, "{text}");
    }
}

/// Whoever polls this each minute has to hear of it before PostgreSQL stops.
#[test]
fn a_disk_that_fills_up_and_a_server_that_lets_nobody_in_are_told() {
    let found = |lab: &Lab| look(lab, &[]).findings.first().map(|finding| finding.id);
    let with = |free: u64, total: u64| healthy().set(LEADER, "/disks", json!({"ok": [[free, total]]}));
    assert_eq!(found(&with(1 << 30, 20 << 30)), Some("host.room"));
    assert_eq!(found(&with(79 << 30, 8 << 40)), Some("host.room"));
    assert_eq!(found(&with(1 << 40, 8 << 40)), None);
    let shut = json!({"error": "FATAL:  sorry, too many clients already"});
    assert_eq!(found(&healthy().set(LEADER, "/backups", shut)), Some("postgresql.sessions"));
}

#[test]
fn each_fault_has_its_screen() {
    for (name, lab, silent) in cases() {
        let look = look(&lab, &silent);
        insta::assert_snapshot!(format!("status-{name}"), status(&look, Style::default()));
        insta::assert_snapshot!(
            format!("status-ja-{name}"),
            status(&look, Style { language: Language::Japanese, ..Style::default() })
        );
    }
}

#[test]
fn a_screen_of_three_nodes_fits() {
    for (name, lab, silent) in cases() {
        for width in [60, 80, 100] {
            let screen = status(&look(&lab, &silent), Style { width: Some(width), ..Style::default() });
            let widest = screen.lines().map(|line| line.chars().count()).max().unwrap();
            assert!(widest <= width, "{name} has {widest} columns of {width}:\n{screen}");
            let most = if width < 80 { 24 } else { 20 };
            assert!(screen.lines().count() <= most, "{name} has too many lines:\n{screen}");
        }
    }
}

#[test]
fn a_node_may_be_rebooted_if_nobody_misses_it() {
    let may = |lab: &Lab, silent: &[&str]| -> Vec<String> {
        let nodes = look(lab, silent).nodes;
        nodes.into_iter().filter(|node| node.may_reboot).map(|node| node.node.to_string()).collect()
    };
    assert_eq!(may(&healthy(), &[]), [SYNC, ASYNC]);
    assert_eq!(may(&healthy().set(LEADER, "/vip/ok", json!(false)).set(SYNC, "/vip/ok", json!(true)), &[]), [ASYNC]);
    assert!(may(&healthy(), &[ASYNC]).is_empty());
    assert!(may(&ended(healthy(), LEADER, "etcd", ETCD), &[]).is_empty());
    let idle = healthy().set(ASYNC, "/patroni/ok/body/replication_state", json!("in archive recovery"));
    assert_eq!(may(&idle, &[]), [ASYNC]);
    assert!(may(&healthy().set_on_all("/patroni/ok/body/pause", &json!(true)), &[]).is_empty());
    let full = json!({"alarms": [{"memberID": "1", "alarm": "NOSPACE"}]});
    assert!(may(&healthy().set_on_all("/etcd_alarms/ok/body", &full), &[]).is_empty());
    // One that still lacks much is nobody's heir.
    let behind = ["received", "replayed"]
        .into_iter()
        .fold(healthy(), |lab, what| lab.set(ASYNC, &format!("/patroni/ok/body/xlog/{what}_location"), json!(0)));
    let behind = behind.set(LEADER, "/patroni/ok/body/xlog/location", json!(99 << 20));
    assert_eq!(may(&behind, &[]), [ASYNC]);
}

#[test]
fn the_margin_is_that_of_the_weakest_part() {
    let margin = |lab: &Lab| {
        let look = look(lab, &[]);
        (look.can_lose, look.limited_by.english())
    };
    assert_eq!(margin(&healthy()).0, Some(1));
    for (lab, why) in [
        (ended(healthy(), ASYNC, "etcd", ETCD), "etcd"),
        (healthy().set(SYNC, "/patroni/ok/body/sync_standby", json!(false)), "replica"),
        (healthy().set(SYNC, "/patroni/ok/body/watchdog_failed", json!(true)), "replica"),
        (ended(ended(healthy(), SYNC, "haproxy", &["haproxy"]), ASYNC, "keepalived", &[]), "VIP"),
        (healthy().set_on_all("/patroni/ok/body/pause", &json!(true)), "paused"),
    ] {
        let (hosts, by) = margin(&lab);
        assert!(hosts == Some(0) && by.contains(why), "{hosts:?}: {by}, not {why}");
    }
}

/// It may be well: only its sshd may hang, or the way from here be cut.
#[test]
fn what_silent_hosts_do_is_not_judged() {
    let lab = healthy().set(SYNC, "/vip/ok", json!(true));
    let led = look(&lab, &[LEADER]);
    let screen = status(&led, Style::default());
    assert_eq!((led.takes_writes(), led.level), (None, Level::Degraded));
    assert_eq!((led.lets_in, look(&lab, &[LEADER, SYNC, ASYNC]).lets_in), (Some(true), None));
    assert!(screen.contains("writes are routed to db01, which did not respond"), "{screen}");
    // Who holds the VIP may be the silent one: then nobody can say.
    assert_eq!(look(&healthy(), &[LEADER]).takes_writes(), None);
    // The others may have the majority, on their side of a split network.
    let alone = ended(gone(gone(healthy(), LEADER), SYNC), ASYNC, "etcd", ETCD).set(ASYNC, "/vip/ok", json!(true));
    let screen = status(&look(&alone, &[LEADER, SYNC]), Style::default());
    assert!(screen.contains("status unknown; most hosts did not respond") && !screen.contains("NO WRITES"), "{screen}");
}

#[test]
fn commits_that_wait_for_nobody_are_no_writes() {
    let mut lab = healthy();
    lab.cluster.durability = Durability::SyncStrict;
    assert_eq!(look(&lab, &[]).takes_writes(), Some(true));
    let lab = [SYNC, ASYNC].into_iter().fold(lab, |lab, node| gone(ended(lab, node, "patroni", PATRONI), node));
    let members = lab.raw[LEADER].pointer("/patroni_cluster/ok/body/members").unwrap().as_array().unwrap().clone();
    let leader = members.into_iter().filter(|member| member["role"] == "leader").collect::<Vec<_>>();
    let lab = lab.set(LEADER, "/patroni_cluster/ok/body/members", json!(leader));
    let look = look(&lab, &[]);
    let screen = status(&look, Style::default());
    assert_eq!((look.takes_writes(), look.level), (Some(false), Level::Down), "{screen}");
    assert!(screen.contains("commits are blocked, because there is no synchronous standby"), "{screen}");
}

/// What happened, what hosts say, who is silent, how bad it is, and what the first lines say.
type Night<'a> = (&'a str, Lab, &'a [&'a str], Level, &'a [&'a str]);

fn strict(mut lab: Lab) -> Lab {
    lab.cluster.durability = Durability::SyncStrict;
    lab
}

/// Leaves only these members in the leader's list.
fn lists(lab: Lab, names: &[&str]) -> Lab {
    let members = lab.raw[LEADER].pointer("/patroni_cluster/ok/body/members").unwrap().as_array().unwrap().clone();
    let left: Vec<_> = members.into_iter().filter(|member| names.iter().any(|name| member["name"] == *name)).collect();
    lab.set(LEADER, "/patroni_cluster/ok/body/members", json!(left))
}

/// The leader is lost, and every asynchronous replica lags too much to be promoted.
fn far_behind() -> Lab {
    let mut lab = gone(healthy(), LEADER).set(SYNC, "/vip", json!({"ok": true}));
    lab.cluster.durability = Durability::Async;
    let lab = lab.set_on_all("/patroni_config/ok/body/maximum_lag_on_failover", &json!(1 << 20));
    (0..3).fold(lab, |lab, at| {
        lab.set_on_all(&format!("/patroni_cluster/ok/body/members/{at}/receive_lag"), &json!(1_u64 << 30))
    })
}

#[test]
fn no_promotion_is_announced_for_replicas_that_missed_a_timeline() {
    let can_be_promoted = |last_ended: u32| {
        let history = json!({"ok": {"status": 200, "text": json!([[last_ended, 1, "promoted"]]).to_string()}});
        let lab = gone(healthy(), LEADER).set(SYNC, "/patroni_history", history);
        !format!("{:?}", look(&lab, &[LEADER])).contains("no replica is eligible")
    };
    assert_eq!([0, 99].map(can_be_promoted), [true, false]);
}

/// Somebody acts by it at night: what it says of the cluster holds, and its first step makes nothing worse.
#[test]
fn the_first_line_and_the_first_step_hold() {
    let paused = || gone(healthy(), LEADER).set_on_all("/patroni/ok/body/pause", &json!(true));
    let no_leader = json!({"status": 503, "body": {"health": "false", "reason": "no leader"}});
    let alone = |lab: Lab| lab.set(LEADER, "/etcd_health/ok", no_leader.clone());
    let shut = json!({"error": "FATAL:  sorry, too many clients already"});
    let no_standby = gone(gone(ended(strict(healthy()), SYNC, "patroni", PATRONI), SYNC), ASYNC);
    let one_standby = gone(ended(strict(healthy()), ASYNC, "patroni", PATRONI), ASYNC);
    let no_etcd = cases().into_iter().find(|(name, ..)| *name == "no-quorum").unwrap().1;
    let not_at_boot = healthy().set(SYNC, "/units/ok/haproxy.service/enabled", json!("disabled"));
    let two_holders = not_at_boot.set(ASYNC, "/vip/ok", json!(true));
    let nights: Vec<Night<'_>> = vec![
        ("nobody confirms", lists(no_standby, &[LEADER]), &[ASYNC], Level::Down, &["is DOWN; commits are blocked"]),
        (
            "one confirms",
            lists(one_standby, &[LEADER, SYNC]),
            &[],
            Level::Degraded,
            &["cannot tolerate a host failure: commits would be blocked"],
        ),
        (
            "failsafe",
            no_etcd,
            &[],
            Level::Down,
            &["writes MAY STOP at any moment", "Run `quorate apply` to start the service"],
        ),
        (
            "all too far behind",
            far_behind(),
            &[LEADER],
            Level::Down,
            &["NO WRITES; no replica is eligible for promotion"],
        ),
        (
            "behind the published position",
            gone(healthy(), LEADER)
                .set(SYNC, "/vip", json!({"ok": true}))
                .set_on_all("/patroni_config/ok/body/maximum_lag_on_failover", &json!(1 << 20))
                .set_on_all("/patroni_cluster/ok/body/members/1/receive_lag", &json!(2 << 20)),
            &[LEADER],
            Level::Down,
            &["NO WRITES; no replica is eligible for promotion"],
        ),
        (
            "shut",
            healthy().set(LEADER, "/backups", shut),
            &[],
            Level::Down,
            &["but NEW CONNECTIONS are queued or rejected"],
        ),
        (
            "most are silent",
            healthy(),
            &[SYNC, ASYNC],
            Level::Degraded,
            &[
                "is serving writes",
                "the other etcd members did not respond",
                "network connection of the control machine",
            ],
        ),
        (
            "all are silent",
            healthy(),
            &[LEADER, SYNC, ASYNC],
            Level::Down,
            &["hint: Check the network connection of the control machine"],
        ),
        (
            "paused",
            paused().set(SYNC, "/vip", json!({"ok": true})),
            &[LEADER],
            Level::Down,
            &[
                "hint: First make sure that each unreachable host (db01) is powered off, because it could still accept writes. Then run `quorate resume --skip-unreachable db01`",
            ],
        ),
        (
            "stopped beside a lost one",
            alone(ended(gone(healthy(), ASYNC), SYNC, "etcd", ETCD)),
            &[ASYNC],
            Level::Down,
            &["`quorate apply --skip-unreachable db03` to start the service"],
        ),
        (
            "not at boot",
            two_holders,
            &[],
            Level::Down,
            &["FAIL  several nodes hold the VIP 192.168.13.48 at the same time: db01, db03"],
        ),
    ];
    for (name, lab, silent, level, said) in nights {
        let look = look(&lab, silent);
        let screen = status(&look, Style { width: Some(300), ..Style::default() });
        let first: String = screen.lines().take(5).flat_map(|line| [line, "\n"]).collect();
        assert_eq!(look.level, level, "{name}:\n{screen}");
        assert!(said.iter().all(|said| first.contains(said)), "{name}: {said:?} is not in\n{screen}");
    }
}

#[test]
fn an_etcd_outage_or_silent_hosts_give_no_harmful_advice() {
    // A restart of Patroni would stop the leader that is still serving.
    let no_etcd = cases().into_iter().find(|(name, ..)| *name == "no-quorum").unwrap().1;
    let no_etcd = look(&no_etcd, &[]).findings;
    assert!(
        no_etcd
            .iter()
            .any(|finding| finding.remedy.english().contains("Do not restart Patroni: PostgreSQL would stop"))
    );
    assert!(!no_etcd.iter().any(|finding| finding.text.english().contains("Patroni is not responding on any node")));
    let unknown = look(&healthy(), &[LEADER, SYNC, ASYNC]);
    assert!(
        unknown.can_lose.is_none() && !prometheus(&unknown, 0).contains("failure_tolerance_nodes{"),
        "an unknown value must have no sample"
    );
}

/// Its restarts and its pause look like faults, and somebody would mend them.
#[test]
fn a_run_that_is_under_way_is_told() {
    let holder = json!({"token": "x", "run": "y", "who": "aki", "host": "ws1", "since": "2026-12-24T19:21:41Z", "command": "apply"});
    let lab = healthy().set(LEADER, "/holder", json!({"ok": format!("{holder}\n")}));
    let screen = status(&look(&lab, &[]), Style { width: Some(200), ..Style::default() });
    assert!(
        screen.contains("\nactive  aki@ws1 has been running \"quorate apply\" since 19:21:41 UTC; wait for it to finish before you intervene\n"),
        "{screen}"
    );
    assert!(!status(&look(&healthy(), &[]), Style::default()).contains("\nactive "));
}

#[test]
fn monitoring_systems_read_the_same() {
    let well = look(&healthy(), &[]);
    let (line, code) = nagios(&well);
    assert!(code == 0 && line.starts_with("OK - ha is serving writes and reads"), "{line}");
    assert!(line.contains(" | can_lose=1 ") && line.contains("db02_lag=") && line.lines().count() == 1, "{line}");
    let (line, code) = nagios(&look(&gone(healthy(), ASYNC), &[ASYNC]));
    assert!(code == 1 && line.starts_with("WARNING - ") && line.contains("db03: could not connect over SSH"), "{line}");

    let metrics = prometheus(&look(&healthy(), &[ASYNC]), 0);
    assert!(metrics.contains("\nquorate_node_up{cluster=\"ha\",node=\"db03\"} 0\n"), "{metrics}");
    assert!(
        !metrics.contains("quorate_node_lag_bytes{cluster=\"ha\",node=\"db03\"}"),
        "unknown is no figure:\n{metrics}"
    );
    for line in metrics.lines().filter(|line| !line.starts_with('#')) {
        let (name, value) = line.rsplit_once(' ').unwrap();
        assert!(name.starts_with("quorate_") && name.ends_with("\"}") && value.parse::<f64>().is_ok(), "{line}");
    }
}

#[test]
fn metrics_use_ratios_and_timestamps() {
    let status = Status { backup_seconds: Some(600), ..look(&healthy(), &[ASYNC]) };
    let metrics = prometheus(&status, 1_000_000);
    let used = f64::from(status.nodes[0].disk_percent.unwrap()) / 100.0;
    for sample in [
        "quorate_status_timestamp_seconds{cluster=\"ha\"} 1000000",
        "quorate_last_backup_timestamp_seconds{cluster=\"ha\"} 999400",
        "quorate_node_up{cluster=\"ha\",node=\"db03\"} 0",
        "quorate_service_up{cluster=\"ha\",node=\"db01\",service=\"etcd\"} 1",
        &format!("quorate_node_disk_used_ratio{{cluster=\"ha\",node=\"db01\"}} {used}"),
    ] {
        assert!(metrics.lines().any(|line| line == sample), "{sample} is missing in:\n{metrics}");
    }
    assert!(!metrics.contains("quorate_postgresql_up{cluster=\"ha\",node=\"db03\"}"), "{metrics}");
    let mut lines: Vec<&str> = metrics.lines().collect();
    lines.sort_unstable();
    assert!(lines.windows(2).all(|pair| pair[0] != pair[1]), "a metric is printed twice");
}

#[test]
fn what_changes_between_two_looks_is_told_once() {
    let (before, now) = (look(&healthy(), &[]), look(&gone(healthy(), ASYNC), &[ASYNC]));
    assert!(changes(&before, &before).is_empty());
    let told = changes(&before, &now);
    let told: Vec<&str> = told.iter().map(Message::english).collect();
    assert_eq!(told.first(), Some(&"db03 ETCD: ok → no answer"), "{told:?}");
    assert!(told.contains(&"db03 CLIENTS: reads → none") && told.iter().all(|one| one.starts_with("db03 ")));
}

/// What a host says stays text there.
#[test]
fn a_page_holds_all_that_the_screen_says_and_runs_nothing() {
    let lab = ended(healthy(), SYNC, "haproxy", &["haproxy"]);
    let lab = lab.set(ASYNC, "/patroni/ok/body/replication_state", json!("<script>alert(1)</script>"));
    let page = page(&look(&lab, &[]), "2026-12-19T05:00:00Z", Style::default());
    assert!(
        page.contains("haproxy.service is not running (inactive)") && page.contains("192.168.13.48:5000 → db01"),
        "{page}"
    );
    assert!(!page.contains("<script") && page.contains("&lt;script&gt;"), "{page}");
    assert!(!["http://", "https://", "src=", "url("].iter().any(|outside| page.contains(outside)), "{page}");
}

#[test]
fn lost_etcd_data_gets_the_remedy_of_check() {
    let with_data = |on: &[&str]| {
        let mut lab = ended(ended(healthy(), SYNC, "etcd", ETCD), ASYNC, "etcd", ETCD).set(
            LEADER,
            "/etcd_health/ok",
            json!({"status": 503, "body": {"health": "false", "reason": "no leader"}}),
        );
        for (name, probe) in &mut lab.raw {
            probe["etcd_data"] = json!({"ok": on.contains(name)});
        }
        lab
    };
    let recover = format!(
        "Run `quorate etcd recover --survivor {LEADER}`, then run `quorate apply` to add the other etcd members again."
    );
    let first = |lab: &Lab, silent: &[&str]| look(lab, silent).findings.remove(0).remedy;
    assert_eq!(first(&with_data(&[LEADER]), &[]).english(), recover);
    // The unreachable node may still have its data, and then the recovery is not needed.
    let careful = first(&with_data(&[LEADER]), &[ASYNC]);
    assert_eq!(
        careful.english(),
        format!("First try to bring {ASYNC} back online. Continue only if that is impossible. {recover}")
    );
    assert!(careful.translate(Language::Japanese).ends_with("追加し直してください。"));
    assert!(first(&with_data(&[LEADER, SYNC]), &[]).english().starts_with("Run `quorate apply` to start the service"));
}

#[test]
fn keepalived_stopped_for_a_reboot_is_not_to_be_started_first() {
    let stopped = ended(healthy(), ASYNC, "keepalived", &[]);
    let screen = status(&look(&stopped, &[]), Style::default());
    assert!(screen.contains(&format!("hint: If you stopped keepalived to reboot {ASYNC}, reboot now")), "{screen}");
    let failed = stopped.set(ASYNC, "/units/ok/keepalived.service/active", json!("failed"));
    assert!(look(&failed, &[]).findings[0].remedy.english().starts_with("Run `quorate apply` to start the service"));
}

#[test]
fn a_cluster_that_is_down_has_at_least_one_failure() {
    for (name, lab, silent) in cases() {
        let look = look(&lab, &silent);
        let metrics = prometheus(&look, 0);
        let failures =
            metrics.lines().find(|line| line.starts_with("quorate_findings{") && line.contains("\"fail\"")).unwrap();
        assert_eq!(failures.ends_with(" 0"), look.level != Level::Down, "{name}: {failures}");
    }
}

#[test]
fn the_japanese_table_keeps_all_columns_on_80_columns() {
    let screen = status(&look(&healthy(), &[]), Style { language: Language::Japanese, ..Style::default() });
    assert!(
        ["ノード", "TL", "遅延", "振り分け", "ディスク", "切替から"].iter().all(|head| screen.contains(head)),
        "{screen}"
    );
}

/// The answer of a host that has these kinds of data, each with whether it is in use.
fn set_aside(kinds: &[(&str, bool)]) -> serde_json::Value {
    let entry = |(kind, is_in_use): &(&str, bool)| json!({"kind": kind, "paths": [format!("/pg/{kind}"), "/wal/it's"], "is_in_use": is_in_use});
    json!({"ok": {"has_restore_program": true, "data": kinds.iter().map(entry).collect::<Vec<_>>()}})
}

#[test]
fn data_that_was_set_aside_is_listed_with_its_command() {
    let wide = Style { width: Some(300), ..Style::default() };
    let lab = healthy().set_on_all("/set_aside", &set_aside(&[("postgresql", true), ("etcd", false)]));
    assert_eq!(status(&look(&lab, &[]), wide), status(&look(&healthy(), &[]), wide));
    assert_eq!(json!(look(&lab, &[]).nodes[0])["set_aside"], json!([]));

    let kinds = [("before_restore", false), ("orphaned_wal", false), ("unarchived_wal", true)];
    let lab = lab.set(LEADER, "/set_aside", set_aside(&kinds));
    assert_eq!(look(&lab, &[]).level, Level::Ok);
    let look = look(&lab.set(SYNC, "/set_aside", json!({"error": "Input/output error"})), &[ASYNC]);
    let screen = status(&look, wide);
    let lines: Vec<&str> = screen.lines().filter_map(|line| line.strip_prefix("set aside  ")).collect();
    assert_eq!(
        lines,
        [
            "db01 keeps the data from before a restore in /pg/before_restore, /wal/it's; to delete it, run `quorate restore --forget`",
            r"db01 keeps the WAL of a lost data directory in /pg/orphaned_wal; to delete it, run `rm -rf /pg/orphaned_wal '/wal/it'\''s'` as root on db01",
            "db01 keeps WAL that has not been archived in /pg/unarchived_wal, /wal/it's; it is deleted automatically once it is archived",
            "unknown on db02: Input/output error",
            "unknown on db03, which did not respond",
        ]
    );
    assert!(look.nodes[1..].iter().all(|node| json!(node)["set_aside"].is_null()));
}

#[test]
fn the_data_of_a_role_is_listed_once_the_node_has_lost_the_role() {
    use quorate::cluster::NodeRole::{Database, Voter};
    use quorate::health::{KeptData, SetAside};
    let found = |is_in_use| -> SetAside {
        let answer = set_aside(&[("before_restore", false), ("postgresql", is_in_use), ("etcd", true)]);
        serde_json::from_value(answer["ok"].clone()).unwrap()
    };
    let shown = |kept: Vec<KeptData>| json!(kept.iter().map(|data| (data.kind, data.runs_on_host)).collect::<Vec<_>>());
    let mut node = healthy().cluster.nodes[0].clone();
    let with_role = json!([["before_restore", false], ["postgresql", true]]);
    assert_eq!(shown(found(true).after_removal(&node, Some(Database))), with_role);
    // `restore --forget` cannot reach a host that has left the inventory.
    let everything = json!([["before_restore", true], ["postgresql", true], ["etcd", true]]);
    assert_eq!(shown(found(true).after_removal(&node, None)), everything);
    node.roles = [Voter].into();
    assert_eq!(shown(found(false).unused(&node)), with_role);
    // An outdated inventory must not lead to the deletion of a running database.
    assert_eq!(shown(found(true).unused(&node)), json!([["before_restore", false]]));
}
