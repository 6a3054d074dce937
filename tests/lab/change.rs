//! A running cluster is changed while clients work: what the plan said is what apply did, nothing else restarted, no
//! acknowledged row was lost, and what can't work goes live nowhere.
//!
//! One lab per test. Those whose names begin with `long_` are for `make test-full`.

mod actions;
pub(crate) mod applications;
mod archiving;
mod backlog;
mod backups;
mod broken;
mod canaries;
pub(crate) mod client_rules;
mod company;
mod cuts;
pub(crate) mod drills;
mod drivers;
mod encryption;
pub(crate) mod etcd_gateway;
mod events;
mod guarded;
mod held;
mod kills;
mod logins;
mod nodes;
pub(crate) mod normalized;
mod operations;
mod pools;
pub(crate) mod previous;
mod previous_backups;
mod processes;
mod production;
mod races;
mod rare;
pub(crate) mod recovery_target;
mod rejoin;
mod reloads;
mod replicas;
mod repositories;
mod restore_jobs;
mod restores;
mod rows;
mod sessions;
mod settings;
mod slots;
pub(crate) mod slow_promotion;
mod stage;
pub(crate) mod stalled_loop;
mod store;
mod strangers;
mod table;
mod truth;
mod ufw;
pub(crate) mod unmanaged_primary;
pub(crate) mod updates;
mod values;
mod vanished;
mod workload;
pub(crate) mod writer;

use std::time::{Duration, Instant};

use serde_json::json;

use processes::Processes;
use stage::Stage;
use writer::{Client, Figures, two_writable};

use crate::base;
use crate::harness::{Lab, until};

/// Gives an installed cluster the clients' roles and a short loop, once for all its copies.
pub(crate) fn ready_for_clients(lab: Lab) -> Lab {
    Stage::on(lab, Stage::short_loop).kept()
}

/// Installs the oldest versions that can be built on the lab's system.
pub(crate) fn installed_of_older_versions(name: &str) -> Lab {
    let stage = Stage::on(base::copy_of_vacated(name), |stage| {
        for (key, version) in [("haproxy", "2.6.12"), ("keepalived", "2.2.7"), ("patroni", "4.1.4")] {
            stage.set(&format!("{key}.version"), json!(version));
        }
    });
    stage.kept()
}

/// A line for each thing that a change can make necessary.
pub(crate) fn the_table() {
    let mut bench = table::Bench::on(Stage::copy("table"));
    bench.run(rows::one_of_each());
    bench.stage.down();
}

/// A line for each class of change, upgrades first.
pub(crate) fn long_table() {
    let mut bench = table::Bench::on(Stage::on(base::copy_of_older("table-long"), |_| ()));
    bench.run(rows::all());
    bench.stage.down();
}

/// Installs and changes a cluster by logins that are none of the usual.
pub(crate) fn long_odd_logins() {
    let mut bench = table::Bench::on(Stage::on(Lab::fresh("odd", &[]), logins::odd));
    logins::sessions(&bench.stage);
    bench.run(rows::one_of_each());
    bench.stage.down();
}

/// What can't work, is not allowed or meets another run changes nothing.
pub(crate) fn what_can_not_work() {
    on_a_copy(
        "cannot",
        &[
            ("refused files", values::refused_files),
            ("refused by PostgreSQL", values::refused_by_postgresql),
            ("no redeploy", values::no_redeploy),
            ("3 races", |stage| races::run(stage, 3)),
        ],
    );
}

/// What can't work and is found only by trying it, or above what was allowed; and runs whose line is cut.
pub(crate) fn long_what_can_not_work() {
    on_a_copy(
        "cannot-long",
        &[("cannot start", values::cannot_start), ("ceiling", values::above_the_ceiling), ("cuts", cuts::run)],
    );
}

/// Reloads under clients that connect and sessions that are held, and a port without a free slot.
pub(crate) fn reloads_and_a_full_port() {
    on_a_copy("reloads", &[("reloads", |stage| reloads::run(stage, 4, 4_000)), ("full port", pools::full_port)]);
}

/// The same reloads, as often as it takes to believe it.
pub(crate) fn long_reloads() {
    on_a_copy("reloads-long", &[("reloads", |stage| reloads::run(stage, 20, 20_000))]);
}

/// Pools of connections keep their database.
pub(crate) fn pools() {
    on_a_copy("pools", &[("an awaited answer", vanished::awaited_answer), POOLS]);
}

const POOLS: Part =
    ("events", |stage| events::run(stage, &[(&events::RESTART, 1), (&events::SWITCHOVER, 1), (&events::KILLED, 1)]));
const LEADER_VANISHES: Part = ("the leader vanishes", vanished::leader);

/// The same with older releases of `HAProxy` that quorate installs.
pub(crate) fn long_older_haproxies() {
    let parts = [("an awaited answer", vanished::awaited_answer as fn(&mut Stage)), POOLS, LEADER_VANISHES];
    on(Stage::on(base::copy_of_older("haproxy26"), Stage::short_loop), &parts);
    on(Stage::on(Lab::fresh("haproxy22", &["--suite", "bullseye"]), Stage::short_loop), &parts);
}

/// Peers that vanish without a word stall nobody for long.
pub(crate) fn long_vanished() {
    on_a_copy(
        "vanished",
        &[
            ("no replica", vanished::replicas),
            ("former holder", vanished::former_holder),
            ("standby", vanished::standby),
            LEADER_VANISHES,
            ("no standby", vanished::no_standby),
            ("leader by preset", vanished::leader_by_preset),
        ],
    );
}

/// All kinds of clients through all that happens to a cluster; `benches/clients.sh` runs it too.
pub(crate) fn long_clients() {
    on_a_copy("clients", &[("all events", |stage| events::run(stage, events::ALL))]);
}

/// What each way to commit costs; its figures are those of docs/performance.md.
pub(crate) fn long_durability() {
    on_a_copy("durability", &[("durability", events::durability)]);
}

/// The pools of ordinary applications, each with its driver's own defaults.
pub(crate) fn long_drivers() {
    on_a_copy("drivers", &[("drivers", drivers::run)]);
}

/// Sessions that are held for half an hour of reloads.
pub(crate) fn long_held() {
    on_a_copy("held", &[("held", |stage| held::run(stage, 20, Duration::from_secs(1800)))]);
}

/// Whatever is not as the inventory says is found, named and fixed.
pub(crate) fn truth() {
    on_a_copy("truth", &[("drift", truth::drift)]);
}

/// So are members that have stopped or lost their data, and what a killed run has left.
pub(crate) fn long_truth() {
    on_a_copy("truth-long", &[("losses", truth::losses), ("half owned", truth::half_owned)]);
}

/// Who gets in without a certificate, and a cluster that loses its own.
pub(crate) fn encryption() {
    on_a_copy(
        "encryption",
        &[
            ("strangers", strangers::kept_out),
            ("Patroni is limited", strangers::patroni_is_limited),
            ("without a certificate", strangers::without_a_certificate),
            ("wrong servers", strangers::wrong_servers),
            ("lost certificates", encryption::lost),
            ("checked by clients", |stage| encryption::is_on(stage)),
        ],
    );
}

/// A cluster gets other certificates, and turns encryption off and on.
pub(crate) fn long_encryption() {
    on_a_copy(
        "tls-long",
        &[
            ("Patroni turned", encryption::patroni_turned),
            ("other certificates", encryption::replaced),
            ("encryption", encryption::turned_off_and_on),
        ],
    );
}

/// PostgreSQL shows a certificate of the company's authority.
pub(crate) fn long_company() {
    on_a_copy("company", &[("a company's certificate", company::certificate)]);
}

/// A cluster is installed, changed and taken away behind ufw.
pub(crate) fn long_ufw() {
    on(Stage::on(Lab::fresh("ufw", &[]), ufw::turn_on), &[("ufw", ufw::is_told)]);
}

/// Backups, and what they are for.
pub(crate) fn backups() {
    on_a_copy("backups", &[("rows come back", backups::rows_come_back)]);
}

/// A restore that is rehearsed, refused and undone, and a repository that is away.
pub(crate) fn long_mistake() {
    on_a_copy("mistake", &[("a mistake", backups::a_mistake), ("repository away", backups::repository_away)]);
}

/// The leader changes while it has unarchived WAL.
pub(crate) fn long_unarchived_wal() {
    on_a_copy(
        "unarchived",
        &[("demoted leader", archiving::demoted_leader), ("leader crash", archiving::leader_crash)],
    );
}

/// A gap in the archive, and backups of a cluster that is no more.
pub(crate) fn long_backups() {
    on_a_copy(
        "backups-long",
        &[
            ("lost cluster", restores::lost_cluster),
            ("archiving was off", backups::archiving_was_off),
            ("timelines without archiving", backups::timelines_without_archiving),
            ("interrupted", restores::interrupted),
            ("two restores", restores::two_restores),
            ("due", backups::due),
        ],
    );
}

/// The cluster moves its backups to a bucket, to an SFTP server and back to the directory, and each repository fails.
pub(crate) fn long_repositories() {
    on_a_copy(
        "repositories",
        &[
            ("directory", repositories::directory),
            ("bucket", repositories::bucket),
            ("sftp server", repositories::sftp_server),
            ("repository faults", repositories::repository_faults),
            ("directory again", repositories::directory),
        ],
    );
}

/// Restores under a writer, with synchronous replication, and into another cluster.
pub(crate) fn long_recovery_points() {
    on_a_copy(
        "points",
        &[
            ("ten moments", backups::ten_moments),
            ("waiting commits", restores::waiting_commits),
            ("another cluster", restores::another_cluster),
        ],
    );
}

/// Replicas from the backup repository, and scheduled rehearsals.
pub(crate) fn long_replicas() {
    on_a_copy(
        "replicas",
        &[
            ("replica from the repository", replicas::from_repository),
            ("rehearsals", replicas::rehearsals),
            ("replica that joins", replicas::join),
            ("replica from the leader", replicas::fallback),
        ],
    );
}

/// Switchovers with an archive backlog.
pub(crate) fn long_backlog() {
    on_a_copy(
        "backlog",
        &[
            ("steady load", backlog::steady_load),
            ("refused and drained", backlog::refused_and_drained),
            ("forced", backlog::forced),
        ],
    );
}

/// Hosts with a disk of their own for PostgreSQL.
pub(crate) fn long_full_disk() {
    let own_disk = |stage: &mut Stage| {
        // It has to belong to the account, which the package makes only later.
        let mount = format!(
            "useradd -r -d /var/lib/postgresql -s /bin/bash postgres
            mkdir -p {0} && mount -t tmpfs -o size=2304m tmpfs {0} && chown postgres: {0}",
            backups::RELEASE
        );
        for node in stage::NODES {
            stage.root(node, &mount);
        }
    };
    on(Stage::on(Lab::fresh("disk", &[]), own_disk), &[("a full disk", backups::a_full_disk)]);
}

/// The tool dies while all nodes have no data but the one that is restored.
pub(crate) fn long_killed_restores() {
    on_a_copy("restores", &[("killed restores", restores::killed_restores)]);
}

/// Restores that are slow, interrupted or short of disk space, and restores with tablespaces.
pub(crate) fn long_restores() {
    on_a_copy(
        "restore-jobs",
        &[
            ("on a replica", restore_jobs::on_a_replica),
            ("canceled", restore_jobs::canceled),
            ("throttled", restore_jobs::throttled),
            ("tablespaces", restore_jobs::tablespaces::run),
            ("in place", restore_jobs::in_place::run),
        ],
    );
}

/// A backup with thousands of files in an SFTP repository.
pub(crate) fn long_many_files() {
    on_a_copy(
        "many-files",
        &[("replica", restore_jobs::many_files::replica), ("restore", restore_jobs::many_files::restore)],
    );
}

/// The backups and restores of the previous release.
pub(crate) fn long_previous_backups() {
    previous_backups::run();
}

/// The same backups on hosts like RHEL, whose own archives lack a library for them.
pub(crate) fn long_backups_like_rhel() {
    on(
        Stage::on(Lab::fresh("backups9", &["--like", "rhel9"]), Stage::short_loop),
        &[
            ("a mistake", backups::a_mistake),
            ("repository away", backups::repository_away),
            ("bucket", repositories::bucket),
            ("sftp server", repositories::sftp_server),
            ("two restores", restores::two_restores),
            ("killed restores", restores::killed_restores),
        ],
    );
}

/// An operator's verbs, while clients work.
pub(crate) fn operations() {
    on_a_copy(
        "operations",
        &[("looks", operations::looks), ("switchovers", operations::switchovers), ("adverts", operations::adverts)],
    );
}

/// Those that restart or copy members, and those that meet a member that is not well.
pub(crate) fn long_members() {
    on_a_copy(
        "members",
        &[
            ("members", operations::members),
            ("given up", operations::given_up),
            ("an ill replica", operations::an_ill_replica),
        ],
    );
}

/// No secret is where it should not be.
pub(crate) fn long_canaries() {
    canaries::all();
}

/// What clients notice of ten conversions.
pub(crate) fn long_conversions() {
    on_a_copy("ten", &[("five times", encryption::five_times)]);
}

/// Encryption is turned off and on by runs that die.
pub(crate) fn long_killed_conversions() {
    on_a_copy("conversions", &[("12 kills", |stage| kills::conversions(stage, 12))]);
}

/// The same by runs that lose a host.
pub(crate) fn long_cut_conversions() {
    on_a_copy("cut", &[("cut lines", broken::conversions)]);
}

/// Nodes leave and join, and the lead moves, in runs that do not get to their end.
pub(crate) fn long_broken_off() {
    on_a_copy("broken", &[("12 runs", broken::off)]);
}

/// Nodes are added to a cluster that serves, and taken out of it.
pub(crate) fn long_nodes() {
    nodes::come_and_go();
}

/// The leader's host, with the VIP, is lost for good, and another takes its place.
pub(crate) fn long_lost_leader() {
    nodes::lost_leader();
}

/// Members of etcd restart for a quarter of an hour, and nobody else notices.
pub(crate) fn long_soak() {
    on_a_copy(
        "soak",
        &[
            ("no token without a majority", store::no_token_without_a_majority),
            ("soak", |stage| store::restarted_again_and_again(stage, Duration::from_secs(900))),
        ],
    );
}

/// etcd without a majority of its members.
pub(crate) fn long_store() {
    on_a_copy(
        "store",
        &[
            ("two folders of etcd lost", store::two_folders_lost),
            ("one folder lost, one member stopped", store::one_lost_and_one_stopped),
            ("two folders lost without the third host", store::two_folders_lost_without_the_third),
            ("two hosts lost", store::two_hosts_lost),
            ("the last replica", store::last_replica),
        ],
    );
}

/// Newer packages, a cluster without one of its hosts, and switchovers whose run is killed.
pub(crate) fn long_operations() {
    on_a_copy(
        "killed",
        &[
            ("packages", operations::packages),
            ("a host away", operations::a_host_away),
            ("after a cut", operations::after_a_cut),
            ("10 kills", |stage| operations::killed(stage, 10)),
        ],
    );
}

/// Whoever has an account on a host, or is root there, gets nothing by what quorate does.
pub(crate) fn guarded() {
    on_a_copy(
        "guarded",
        &[
            ("ports taken", guarded::ports_taken),
            ("a removal raced", guarded::removal_raced),
            ("a forged generation", guarded::forged_generation),
            ("hostile answers", guarded::hostile_answers),
            ("passwords asked for", guarded::passwords_asked_for),
        ],
    );
}

/// Nor does whoever takes Patroni's port, or comes from the network to ports that are closed.
pub(crate) fn long_ports() {
    on_a_copy("ports", &[("the REST port taken", guarded::rest_port_taken), ("closed ports", guarded::closed_ports)]);
}

/// The cluster's own processes are kept from what they do not need, and from nothing else; and passwords stay where they belong.
pub(crate) fn long_guarded() {
    on_a_copy("guarded-long", &[("needs", guarded::needs), ("secrets unseen", guarded::secrets_unseen)]);
}

/// Faults that take long.
pub(crate) fn long_faults() {
    on_a_copy(
        "rare",
        &[
            ("a voter taken out", rare::a_voter_taken_out),
            ("two that take writes", rare::two_that_take_writes),
            ("needrestart", rare::needrestart),
            ("folders exchanged", rare::folders_exchanged),
        ],
    );
}

/// Runs that are killed, withdrawn, and meet others, as often as it takes to believe it.
pub(crate) fn long_interrupted_and_disturbed() {
    on_a_copy(
        "kills-long",
        &[
            ("12 kills", |stage| kills::run(stage, 12)),
            ("13 withdrawals", |stage| kills::withdrawn(stage, 13)),
            ("50 races", |stage| races::run(stage, 50)),
        ],
    );
}

/// A run that dies behind a change, and no other comes: the hosts put it back. Or a host is lost in a pause, or an operator ends that.
pub(crate) fn long_nobody_comes_back() {
    on_a_copy(
        "nobody",
        &[
            ("resumed", kills::resumed),
            ("lost in a pause", kills::lost_in_a_pause),
            ("nobody comes back", kills::nobody_comes_back),
        ],
    );
}

/// The production scenario, once.
pub(crate) fn production() {
    on_a_copy(
        "production",
        &[("scenario", |stage| production::scenario(stage, "sync", 60)), ("manual slots", slots::manual_slots_survive)],
    );
}

/// The production scenario with a larger load and `durability: quorum`.
pub(crate) fn long_production_quorum() {
    on_a_copy("quorum", &[("scenario", |stage| production::scenario(stage, "quorum", 100))]);
}

/// The same with `durability: sync-strict`.
pub(crate) fn long_production_strict() {
    on_a_copy("strict", &[("scenario", |stage| production::scenario(stage, "sync-strict", 100))]);
}

/// Healthy sessions continue, and queries can be cancelled.
pub(crate) fn sessions() {
    on_a_copy(
        "sessions",
        &[
            ("stalled transfers", sessions::stalled_transfers),
            ("VIP move", sessions::vip_move),
            ("network restart", updates::network_restart),
            ("label of the state file", updates::state_file_label),
            ("cancel on a replica", sessions::cancel_on_replica),
            ("full servers", sessions::full_servers),
            ("idle API connections", sessions::idle_api_connections),
        ],
    );
}

/// Users' replication slots and replication clients.
pub(crate) fn long_slots() {
    on_a_copy(
        "slots",
        &[
            ("manual slots", slots::logical_wal_and_manual_slots),
            ("permanent slots", slots::permanent_slots),
            ("paused clients", slots::paused_clients),
        ],
    );
}

/// Permanent slots on a PostgreSQL version without failover slots.
pub(crate) fn long_slots_before_17() {
    let stage = Stage::on(Lab::fresh("slots15", &["--suite", "bookworm"]), Stage::short_loop);
    on(stage, &[("permanent slots", slots::permanent_slots), ("paused clients", slots::paused_clients)]);
}

/// Failovers with the default inventory, and dead peers.
pub(crate) fn long_failovers() {
    on_a_copy(
        "failovers",
        &[
            ("failover with lag", production::failover_with_lag),
            ("former leader", rejoin::former_leader),
            ("vanished proxy", sessions::vanished_proxy),
            ("killed backend", sessions::killed_backend),
            ("host settings", production::host_settings),
            ("status with lag", production::status_with_lag),
        ],
    );
}

/// Replicas that were away, and copies that break off.
pub(crate) fn long_rejoin() {
    on_a_copy(
        "rejoin",
        &[
            ("broken copy", rejoin::broken_copy),
            ("absent replica", rejoin::absent_replica),
            ("almost full disk", rejoin::almost_full_disk),
            ("failed rewind", rejoin::failed_rewind),
            ("beyond the limit", rejoin::beyond_the_limit),
        ],
    );
}

/// A part of a test, and what it is called.
type Part = (&'static str, fn(&mut Stage));

/// Runs parts one after the other on one copy of the cluster.
fn on_a_copy(name: &str, parts: &[Part]) {
    on(Stage::copy(name), parts);
}

/// Runs parts one after the other on a cluster, and says how long each took. `QUORATE_LAB_PART` selects parts by
/// their names, separated by commas.
fn on(mut stage: Stage, parts: &[Part]) {
    let only = std::env::var("QUORATE_LAB_PART").unwrap_or_default();
    for (part, run) in parts.iter().filter(|(part, _)| only.split(',').any(|word| part.contains(word))) {
        let began = Instant::now();
        run(&mut stage);
        eprintln!("change: {part} took {:.1} s", began.elapsed().as_secs_f64());
    }
    stage.down();
}

/// A cluster that began with Debian's packages gets the default versions by a plain `apply`, etcd in two steps, under a writer.
pub(crate) fn long_upgrade_in_steps() {
    let mut stage = Stage::on(Lab::fresh("steps", &[]), |stage| stage.set("etcd.install", json!("package")));
    let version = |stage: &Stage| stage.root("db02", "etcd --version | head -n 1");
    assert_eq!(version(&stage), "etcd Version: 3.5.16");
    let (writer, probe) = (Client::start(&stage, "write", 5000, 1), Client::start(&stage, "probe", 5000, 1));
    let (mark, seen) = (writer.good(), probe.begun());
    stage.set("etcd.install", serde_json::Value::Null);
    let applied = stage.run(table::APPLY).exits(0);
    assert!(applied.err.contains("etcd changes to version 3.5.35 on the way to 3.6.16"), "{}", applied.err);
    assert_eq!(version(&stage), "etcd Version: 3.6.16");
    let figures = Figures::of(&writer.since(mark));
    eprintln!("steps: {figures:?}");
    figures.unnoticed();
    assert_eq!(figures.lost(&stage), Vec::<u64>::new());
    assert_eq!(two_writable(&probe.lines(seen)), 0);
    assert!(stage.run(&["apply"]).exits(0).err.contains("nothing to do"));
    stage.down();
}

/// etcd goes through all its minor releases and back under a writer, by plain runs of `apply`.
pub(crate) fn long_releases_of_etcd() {
    let mut stage = Stage::copy("releases");
    let (writer, probe) = (Client::start(&stage, "write", 5000, 1), Client::start(&stage, "probe", 5000, 1));
    let seen = probe.begun();
    // From 3.5, whose log the next but one can't read; back in two steps, and all the way in three.
    for version in ["3.5.35", "3.7.3", "3.5.35", "3.6.16"] {
        let mark = writer.good();
        stage.set("etcd.version", json!(version));
        let applied = stage.run(table::APPLY).exits(0);
        assert_eq!(stage.root("db02", "etcd --version | head -n 1"), format!("etcd Version: {version}"));
        let unknown =
            stage.root("db03", "journalctl -u etcd -b --no-pager | grep -c 'unrecognized environment' || true");
        assert_eq!(unknown, "0", "{version} does not know a setting");
        let figures = Figures::of(&writer.since(mark));
        eprintln!("etcd {version}: {:.0} s, {figures:?}", applied.took.as_secs_f64());
        figures.unnoticed();
        assert_eq!(figures.lost(&stage), Vec::<u64>::new());
        assert!(stage.run(&["apply"]).exits(0).err.contains("nothing to do"));
    }
    assert_eq!(two_writable(&probe.lines(seen)), 0);
    stage.down();
}

/// A version of etcd that quorate does not know is pinned beside the inventory, built and run. This machine needs Go for it.
pub(crate) fn long_pinned_etcd() {
    let mut stage = Stage::copy("pinned");
    stage.set("etcd.version", json!("3.6.15"));
    stage.run(table::APPLY).exits(7);
    let lines: serde_json::Value =
        serde_yaml::from_str(&stage.run(&["etcd", "pin", "3.6.15"]).exits(0).out).expect("YAML");
    stage.set("artifacts.pins", lines["artifacts"]["pins"].clone());
    stage.run(table::APPLY).exits(0);
    assert!(stage.root("db02", "etcdctl endpoint status").contains(" 3.6.15,"));
    stage.down();
}

/// What all else here rests on: the clients and the look at processes see a restart of the leader, and nothing else.
pub(crate) fn a_restart_of_the_leader_is_seen() {
    let stage = Stage::copy("restart");
    let (writer, probe) = (Client::start(&stage, "write", 5000, 1), Client::start(&stage, "probe", 5000, 1));
    let (before, leader, mark) = (Processes::of(&stage), stage.leader(), writer.good());
    let (status, answer) = stage.patroni(leader, "POST", "/restart", Some(&json!({})));
    assert_eq!(status, 200, "{answer}");
    let figures = Figures::of(&writer.since(mark));
    crate::stalls::assert_timely(figures.outages == 1 && figures.gap_ms < 10_000, &figures);
    assert!(figures.failed + figures.unknown > 0, "{figures:?}");
    assert_eq!(figures.lost(&stage), Vec::<u64>::new());
    let restarted = Processes::of(&stage).restarted(&before);
    assert_eq!(restarted.into_iter().collect::<Vec<_>>(), [format!("postgres {leader}")]);
    // The probe is no ornament either: it sees that one node did not answer for a while, and never two that write.
    let rounds = probe.lines(writer::Mark::default());
    assert!(rounds.iter().any(|line| line.ends_with(leader)), "the probe never missed {leader}");
    assert_eq!(two_writable(&rounds), 0);

    let before = Processes::of(&stage);
    stage.root(stage.holder(), "systemctl reload haproxy");
    let reloaded = || Some(Processes::of(&stage).reloaded(&before)).filter(|nodes| !nodes.is_empty());
    let nodes = until("other workers", Duration::from_secs(10), reloaded);
    assert_eq!(nodes.into_iter().collect::<Vec<_>>(), [stage.holder()]);
    assert!(Processes::of(&stage).restarted(&before).is_empty());
    stage.down();
}
