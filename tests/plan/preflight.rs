//! What the preflight says of disks, clock, kernel and watchdog: from a host's answer to the finding that an operator reads.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use quorate::cluster::{Cluster, ComponentName, Identifier, ParameterValue, Watchdog};
use quorate::component::{DataFolders, DesiredNode};
use quorate::health::{ClusterState, Finding, Kernel, Level, Listener, Survey};
use quorate::plan::{
    Action, ActionKind, FileChanges, Impact, ObservedNode, Origin, Plan, Preflight, ServiceChange, UnitState,
    state_args, state_script, survey_script,
};

use crate::common;

/// A lab host's answer.
fn host() -> Survey {
    Survey::parse(include_str!("../fixtures/host/survey-fresh.txt").as_bytes()).unwrap()
}

/// What is said of the first host if all are like this one.
fn findings(
    cluster: &Cluster,
    survey: &Survey,
    nodes: &BTreeMap<String, ObservedNode>,
) -> BTreeMap<&'static str, Finding> {
    let mut hosts = common::look::all_like(cluster, survey);
    for (name, host) in &mut hosts {
        host.folders = common::look::folders("/srv/etcd", "/srv/pg");
        host.state = nodes.get(name.as_str()).cloned();
    }
    let preflight = Preflight { cluster, hosts: &hosts, desired: None, plan: None, cluster_state: None };
    let first = |finding: &Finding| finding.subject == "db01";
    preflight.evaluate().into_iter().filter(first).map(|finding| (finding.id, finding)).collect()
}

#[track_caller]
fn said(survey: &Survey, id: &str, level: Level, words: &[&str]) {
    said_of(&common::cluster(3), survey, id, level, words);
}

#[track_caller]
fn said_of(cluster: &Cluster, survey: &Survey, id: &str, level: Level, words: &[&str]) {
    let found = &findings(cluster, survey, &BTreeMap::new())[id];
    assert_eq!(found.level, level, "{found:?}");
    assert_eq!(found.remedy.is_empty(), level == Level::Ok, "{found:?}");
    for word in words {
        assert!(found.text.english().contains(word) || found.remedy.english().contains(word), "no {word:?}: {found:?}");
    }
}

/// The script itself in a real shell, without the looks that send something.
fn look(folders: &[&Path]) -> Survey {
    let mut script = survey_script();
    for call in ["vrrp >", "neighbour >"] {
        assert!(script.contains(call));
        script = script.replace(call, "true >");
    }
    let output = Command::new("sh")
        .args(["-c", &script, "sh", "192.0.2.1", "leave", "off", ""])
        .args(folders)
        .env("LC_ALL", "C")
        .output()
        .unwrap();
    Survey::parse(&output.stdout).unwrap()
}

#[test]
fn disks_are_looked_at_where_data_will_lie() {
    let folder = tempfile::tempdir().unwrap();
    let (root, home) = (folder.path(), folder.path().join("a home"));
    std::fs::create_dir(&home).unwrap();
    let survey = look(&[&root.join("etcd/data"), Path::new("/nowhere/pgsql"), &home]);
    assert_eq!((Path::new(&survey.store), Path::new(&survey.database)), (root, home.as_path()));
    assert!(survey.disks[&survey.database].total > survey.disks[&survey.database].free);
    if !Path::new("/etc/keepalived/keepalived.conf").exists() && !Path::new("/etc/etcd/etcd.env").exists() {
        assert!(survey.sync_write_ms.is_some_and(|ms| ms > 0.0), "{survey:?}");
    }
    assert_eq!(std::fs::read_dir(root).unwrap().count(), 1, "the measurement left something behind");
    // Nothing of the way is there.
    assert_eq!(look(&[Path::new("/nowhere/a"), Path::new("/nowhere/b")]).store, "/");
}

#[test]
fn room_is_needed_where_data_will_lie() {
    let mut survey = host();
    said(&survey, "disk.space", Level::Ok, &[]);
    for (folder, free) in [("/srv", 100 << 20), ("/ssd", 8 << 30)] {
        let mut disk = survey.disks["/opt"];
        disk.free = free;
        survey.disks.insert(folder.to_owned(), disk);
    }
    (survey.database, survey.store) = ("/srv".to_owned(), "/ssd".to_owned());
    said(&survey, "disk.space", Level::Down, &["/srv has 100 MiB of free space, but 2048 MiB is required"]);
    (survey.database, survey.store) = ("/ssd".to_owned(), "/srv".to_owned());
    said(&survey, "disk.space", Level::Down, &["/srv has 100 MiB of free space, but 512 MiB is required"]);
}

#[test]
fn a_full_state_directory_is_named() {
    let mut survey = host();
    let mut disk = survey.disks["/opt"];
    disk.free = 0;
    survey.disks.insert("/var/lib/quorate".to_owned(), disk);
    said(&survey, "disk.space", Level::Down, &["/var/lib/quorate has 0 MiB of free space, but 16 MiB is required"]);
}

/// A disk that is slow now and then makes elections, however fast it is on average.
#[test]
fn a_disk_is_judged_by_its_slow_writes() {
    let with = |slow: usize| {
        let writes: String = (0..100).map(|n| if n < slow { "0.025\n" } else { "4.1e-05\n" }).collect();
        let text = format!("=clock 0 1\n1\n=sync_write 0 {}\n{writes}\n", writes.len());
        Survey { sync_write_ms: Survey::parse(text.as_bytes()).unwrap().sync_write_ms, ..host() }
    };
    said(&with(1), "disk.sync", Level::Ok, &["0.0 ms"]);
    said(&with(2), "disk.sync", Level::Degraded, &["25.0 ms", "/var/lib", "etcd.data_dir"]);
    let unasked = Survey { sync_write_ms: None, ..host() };
    said(&unasked, "disk.sync", Level::Ok, &["not measured"]);
}

#[test]
fn something_has_to_keep_the_clock_right() {
    let by = |service: Option<&str>| Survey { timekeeper: service.map(str::to_owned), ..host() };
    said(&host(), "clock.service", Level::Ok, &["container"]);
    said(&by(Some("chronyd")), "clock.service", Level::Ok, &["chronyd"]);
    said(&by(None), "clock.service", Level::Degraded, &["chrony", "timedatectl set-ntp true"]);
}

#[test]
fn a_kernel_that_hurts_a_database_is_named_with_the_lines_to_paste() {
    let with = |kernel: Kernel| Survey { kernel, ..host() };
    said(&host(), "kernel.settings", Level::Ok, &[]);
    said(&with(Kernel::default()), "kernel.settings", Level::Ok, &[]);
    let hurts = Kernel { overcommit: Some(1), somaxconn: Some(128), ..Kernel::default() };
    let lines = "`printf '%s\\n' vm.overcommit_memory=0 net.core.somaxconn=4096 >>/etc/sysctl.d/";
    said(&with(hurts), "kernel.settings", Level::Degraded, &["is 128", lines]);

    let mut cluster = common::cluster(3);
    let mut set = |name: &str, value: ParameterValue| {
        cluster.postgresql.parameters.insert(Identifier::new(name).unwrap(), value);
        cluster.clone()
    };
    let pages = |number| with(Kernel { huge_pages: Some(number), huge_page_bytes: Some(2 << 20), ..Kernel::default() });
    let buffers = set("shared_buffers", ParameterValue::Text("1GB".to_owned()));
    said_of(&buffers, &pages(0), "kernel.settings", Level::Ok, &[]);
    let on = set("huge_pages", ParameterValue::Bool(true));
    said_of(&on, &pages(600), "kernel.settings", Level::Ok, &[]);
    // 1 GiB, a thirty-second of it and 64 MiB, in pages of 2 MiB.
    said_of(&on, &pages(511), "kernel.settings", Level::Down, &["huge pages (511)", "vm.nr_hugepages=560"]);
}

#[test]
fn a_failed_ss_or_ip_is_not_read_as_an_empty_list() {
    for (section, id, program) in [("listeners", "net.ports", "`ss`"), ("addresses", "net.address", "`ip`")] {
        let answer = include_str!("../fixtures/host/survey-fresh.txt").to_owned() + &format!("={section} 127 0\n\n");
        let finding = &findings(&common::cluster(3), &Survey::parse(answer.as_bytes()).unwrap(), &BTreeMap::new())[id];
        assert_eq!(finding.level, Level::Down);
        assert!(finding.text.english().contains(&format!("{program} failed with exit code 127")), "{finding:?}");
    }
}

/// A port is in use by whoever it is for, or by a stranger.
#[test]
fn a_port_is_taken_unless_the_cluster_s_own_service_has_it() {
    let listener = Listener { port: 2379, program: "etcd".to_owned(), pid: Some(7) };
    let survey = Survey { listeners: vec![listener], ..host() };
    let cluster = common::cluster(3);
    let level = |owner: &str, active: &str| {
        let unit = UnitState { active: active.to_owned(), ..UnitState::default() };
        let node = ObservedNode {
            owner: Some(owner.to_owned()),
            units: [(ComponentName::Etcd.unit(), unit)].into(),
            ..ObservedNode::default()
        };
        findings(&cluster, &survey, &[("db01".to_owned(), node)].into())["net.ports"].level
    };
    let own = cluster.name.as_str();
    assert_eq!(["active", "activating", "deactivating"].map(|active| level(own, active)), [Level::Ok; 3]);
    assert_eq!([level(own, "inactive"), level(own, "failed"), level("other", "active")], [Level::Down; 3]);
    // A look that ends early, for a wrong interface perhaps, knows no services: nobody is told to stop the cluster's own.
    let unknown = |program: &str| {
        let listener = Listener { port: 2379, program: program.to_owned(), pid: None };
        findings(&cluster, &Survey { listeners: vec![listener], ..host() }, &BTreeMap::new())["net.ports"].level
    };
    assert_eq!([unknown(""), unknown("etcd")], [Level::Ok, Level::Down]);
}

/// One member of etcd goes on alone only with its data, and only while the others' is gone.
#[test]
fn whoever_goes_on_alone_has_its_data_and_no_majority_beside_it() {
    let cluster = common::cluster(3);
    let recover =
        Action::new(ActionKind::Recover { survivor: common::look::name("db01") }, Origin::Operator, Impact::None);
    let plan = Plan { actions: vec![recover], ..Plan::default() };
    let cases: [(&[&str], _); 4] = [
        (&["db01"], None),
        (&[], Some(("change.candidate", "db01"))),
        (&["db02"], Some(("change.candidate", "db01"))),
        (&["db01", "db03"], Some(("change.quorum", "cluster"))),
    ];
    for (holders, refused) in cases {
        let mut hosts = common::look::all_like(&cluster, &host());
        for (name, host) in &mut hosts {
            host.folders = common::look::folders("/srv/etcd", "/srv/pg");
            let data = if holders.contains(&name.as_str()) { "/srv/etcd" } else { "/srv/pg" };
            host.state = Some(ObservedNode { data: [data.to_owned()].into(), ..ObservedNode::default() });
        }
        let cluster_state = ClusterState::default();
        let preflight = Preflight {
            cluster: &cluster,
            hosts: &hosts,
            desired: None,
            plan: Some(&plan),
            cluster_state: Some(&cluster_state),
        };
        let found = preflight.moment();
        let found: Vec<(&str, &str)> = found.iter().map(|one| (one.id, one.subject.as_str())).collect();
        assert_eq!(found, Vec::from_iter(refused), "{holders:?}");
    }
}

/// An etcd whose certificate is wrong is cut off from the others, and comes back as soon as it has its own.
#[test]
fn a_voter_that_is_cut_off_gets_its_files_back() {
    let cluster = common::cluster(3);
    let hosts = common::look::all_like(&cluster, &host());
    let mut cluster_state = ClusterState { failsafe: true, ..ClusterState::default() };
    cluster_state.voters.serving = ["db01", "db02"].map(common::look::name).into();
    let found = |node: &str| {
        let change = ServiceChange {
            node: common::look::name(node),
            component: ComponentName::Etcd,
            part: FileChanges::default(),
        };
        let write = Action::new(ActionKind::Write(change), Origin::Repair, Impact::None);
        let plan = Plan { actions: vec![write], ..Plan::default() };
        let (plan, cluster_state) = (Some(&plan), Some(&cluster_state));
        Preflight { cluster: &cluster, hosts: &hosts, desired: None, plan, cluster_state }.moment().len()
    };
    assert_eq!(found("db03"), 0);
    assert!(found("db02") > 0, "one that serves is changed while another is away");
}

#[test]
fn what_the_cluster_itself_announces_is_nobody_elses() {
    let cluster = common::cluster(3);
    let survey = Survey {
        vip_answers: Some(vec!["02:00:00:00:00:01".to_owned()]),
        foreign_vrrp: Some(vec![cluster.keepalived.router_id]),
        ..host()
    };
    let hosts = common::look::all_like(&cluster, &survey);
    for (vip_holder, level) in [(None, Level::Down), (Some(common::look::name("db01")), Level::Ok)] {
        let cluster_state = ClusterState { vip_holder, ..ClusterState::default() };
        let preflight = Preflight {
            cluster: &cluster,
            hosts: &hosts,
            desired: None,
            plan: None,
            cluster_state: Some(&cluster_state),
        };
        let found = preflight.evaluate();
        for id in ["net.vip", "net.vrrp"] {
            assert!(found.iter().filter(|one| one.id == id).all(|one| one.level == level), "{id}: {found:?}");
        }
    }
}

#[test]
fn a_node_that_is_left_out_of_the_inventory_is_not_forgotten() {
    let look = common::look::Look::of(common::cluster(5)).wants(|look| look.cluster.nodes.truncate(3));
    let refused = |listed: &[(&str, &str)]| -> Vec<String> {
        let listed = listed.iter().map(|(name, address)| ((*name).to_owned(), (*address).to_owned())).collect();
        let (cluster_state, hosts) = (ClusterState { listed, ..look.cluster_state.clone() }, look.hosts());
        let preflight = Preflight {
            cluster: &look.cluster,
            hosts: &hosts,
            desired: Some(&look.desired),
            plan: Some(&look.plan()),
            cluster_state: Some(&cluster_state),
        };
        let found = preflight.evaluate().into_iter().filter(|finding| finding.id == "change.refused");
        found.map(|finding| finding.subject).collect()
    };
    let address = |node: usize| common::cluster(5).nodes[node].address.to_string();
    assert_eq!(refused(&[("db04", &address(3)), ("db05", &address(4))]), ["db04", "db05"]);
    // It is gone for good, or was never one of ours.
    assert!(refused(&[]).is_empty() && refused(&[("reports", "192.168.13.99")]).is_empty());
    // Another machine of the same name would take the place of one that still runs.
    assert_eq!(refused(&[("db01", &address(0)), ("db02", "192.168.13.99")]), ["db02"]);
}

#[test]
fn a_watchdog_that_is_asked_for_has_to_be_there() {
    let lacks = Survey { no_watchdog: true, ..host() };
    let mut cluster = common::cluster(3);
    assert!(!findings(&cluster, &lacks, &BTreeMap::new()).contains_key("host.watchdog"));
    said_of(&cluster, &Survey { has_watchdog: true, ..host() }, "host.watchdog", Level::Degraded, &["does not use it"]);
    cluster.patroni.watchdog = Watchdog::Automatic;
    said_of(&cluster, &host(), "host.watchdog", Level::Ok, &[]);
    said_of(&cluster, &lacks, "host.watchdog", Level::Degraded, &["not be reset"]);
    cluster.patroni.watchdog = Watchdog::Required;
    said_of(&cluster, &lacks, "host.watchdog", Level::Down, &["never become the leader"]);
}

/// What a host says of its data folders.
fn seen(data: &DataFolders) -> ObservedNode {
    let output = Command::new("sh")
        .args(["-c", &state_script("true"), "sh"])
        .args(state_args(&DesiredNode::default(), data))
        .env("LC_ALL", "C")
        .output()
        .unwrap();
    ObservedNode::parse(&output.stdout).unwrap()
}

/// A member that was refused when it joined leaves a database without a log: there is nothing to start from.
#[test]
fn a_member_without_a_log_has_no_data() {
    let folder = tempfile::tempdir().unwrap();
    let etcd = folder.path().join("etcd");
    let data = common::look::folders(etcd.to_str().unwrap(), "/nowhere");
    std::fs::create_dir_all(etcd.join("member/snap")).unwrap();
    std::fs::write(etcd.join("member/snap/db"), "").unwrap();
    assert!(seen(&data).data.is_empty());
    std::fs::create_dir_all(etcd.join("member/wal")).unwrap();
    std::fs::write(etcd.join("member/wal/0000000000000000-0000000000000000.wal"), "").unwrap();
    assert_eq!(seen(&data).data, [etcd.to_str().unwrap().to_owned()].into());
}

/// A new file system has `lost+found` in it, which is nobody's data, and still no place for a database.
#[test]
fn a_mounted_disk_is_not_taken_for_somebodys_data() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    for name in ["new/lost+found", "used/lost+found", "used/base"] {
        std::fs::create_dir_all(path(name)).unwrap();
    }
    let seen = seen(&common::look::folders(&path("new"), &path("used")));
    assert_eq!(seen.data, [path("new"), path("used")].into());
    assert_eq!(seen.mounts, [path("new")].into());

    let both: std::collections::BTreeSet<String> = ["/srv/etcd", "/srv/pg"].map(str::to_owned).into();
    let node = ObservedNode { data: both, mounts: ["/srv/pg".to_owned()].into(), ..ObservedNode::default() };
    let found = findings(&common::cluster(3), &host(), &[("db01".to_owned(), node)].into());
    let (mounted, foreign) = (&found["data.postgresql"], &found["data.etcd"]);
    assert_eq!((mounted.level, foreign.level), (Level::Down, Level::Down));
    assert!(
        mounted.text.english().contains("lost+found") && mounted.remedy.english().contains("/srv/pg/data"),
        "{mounted:?}"
    );
    assert!(foreign.text.english().contains("does not belong to this cluster"), "{foreign:?}");
}

#[test]
fn the_data_of_a_former_replica_is_not_called_foreign() {
    let cluster = common::cluster(3);
    let sums = [(quorate::component::etcd::CONFIGURATION.to_owned(), String::new())].into();
    let witness = ObservedNode {
        owner: Some(cluster.name.to_string()),
        applied: Some(quorate::plan::Applied { sums, ..Default::default() }),
        data: ["/srv/etcd", "/srv/pg"].map(str::to_owned).into(),
        ..ObservedNode::default()
    };
    let found = findings(&cluster, &host(), &[("db01".to_owned(), witness)].into());
    let (database, store) = (&found["data.postgresql"], &found["data.etcd"]);
    assert_eq!((database.level, store.level), (Level::Down, Level::Ok));
    assert_eq!(
        database.text.english(),
        "the inventory adds the role `postgresql` to this node, but /srv/pg already contains data"
    );
}

#[test]
fn a_refusal_counts_the_lines_of_its_table() {
    let fail = |id, node| Finding::down(id, node, quorate::message::Message::verbatim("wrong"));
    let findings = [("net.vip", "db01"), ("net.vip", "db02"), ("net.vip", "db03"), ("disk.space", "db01")];
    let findings: Vec<Finding> = findings.into_iter().map(|(id, node)| fail(id, node)).collect();
    let table = quorate::report::table(&findings, false, quorate::report::Style::default());
    assert_eq!(table.matches("FAIL").count(), 2, "{table}");
    let error = quorate::observe::ObserveError::Refused(findings);
    assert_eq!(error.to_string(), "2 preflight checks failed; nothing was changed");
}

/// A host is seldom new: accounts, limits and clusters that were there before are told with what to do.
#[test]
fn what_a_host_was_before_is_told() {
    said(&host(), "host.ipc", Level::Ok, &[]);
    let account = Survey { removed_ipc: Some(1001), ..host() };
    said(&account, "host.ipc", Level::Degraded, &["UID 1001", "RemoveIPC=no"]);
    assert!(!findings(&common::cluster(3), &host(), &BTreeMap::new()).contains_key("ssh.sessions"));
    said(&Survey { sessions: Some(2), ..host() }, "ssh.sessions", Level::Down, &["MaxSessions", "needs 3"]);
    let others = Survey { others: vec!["/var/lib/postgresql/17/main".to_owned()], ..host() };
    let nodes = BTreeMap::from([("db01".to_owned(), ObservedNode::default())]);
    let found = &findings(&common::cluster(3), &others, &nodes)["data.others"];
    assert!(found.level == Level::Down && found.text.english().contains("17/main"), "{found:?}");
    assert!(found.remedy.english().contains("adopt inspect"), "{found:?}");
}

#[test]
fn a_skipped_vrrp_check_names_its_cause() {
    let skipped = |vip_answers| Survey { vip_answers, foreign_vrrp: None, ..host() };
    said(&skipped(None), "net.vrrp", Level::Ok, &["keepalived is already installed"]);
    said(&skipped(Some(Vec::new())), "net.vrrp", Level::Ok, &["perl is missing, failed or timed out"]);
}

#[test]
fn a_tiny_clock_offset_is_not_shown_as_negative_zero() {
    let cluster = common::cluster(3);
    let mut hosts = common::look::all_like(&cluster, &host());
    hosts.values_mut().next().unwrap().survey.as_mut().unwrap().clock -= 0.01;
    let preflight = Preflight { cluster: &cluster, hosts: &hosts, desired: None, plan: None, cluster_state: None };
    let found = preflight.clocks();
    assert!(found.len() == 3 && found.iter().all(|one| one.text.english().ends_with(" +0.0 s")), "{found:?}");
}

#[test]
fn services_are_not_started_when_systemd_did_not_report_their_state() {
    let refusals = |look: common::look::Look| {
        let (plan, hosts, cluster) = (look.plan(), look.hosts(), &look.cluster);
        let (plan, cluster_state) = (Some(&plan), Some(&look.cluster_state));
        let findings = Preflight { cluster, hosts: &hosts, desired: None, plan, cluster_state }.moment();
        findings.iter().map(|finding| format!("{} {}", finding.id, finding.subject)).collect::<Vec<_>>()
    };
    let look = common::look::Look::settled();
    let stopped =
        |_: &_, host: &mut ObservedNode| host.units.get_mut("haproxy.service").unwrap().active = "inactive".to_owned();
    assert!(refusals(look.clone().has("db03", stopped)).is_empty());
    assert_eq!(refusals(look.has("db03", |_, host| host.units.clear())), ["host.answers db03"]);
}
