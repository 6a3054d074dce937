//! What an operator asks of a running cluster, from the side of a client that writes meanwhile.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};

use super::processes::Processes;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::until;

/// Checks in the journals that a switchover waited neither for Patroni's poll of the shutdown nor for HAProxy's health checks.
fn assert_no_polling_delay(stage: &Stage, old_leader: &str, since: &str) {
    let journal =
        |node, unit| stage.root(node, &format!("journalctl -u {unit} --since @{since} -o cat | grep -v NOSRV"));
    let patroni = journal(old_leader, "patroni");
    let (during_script, _) = patroni.split_once("before_stop script").expect("the exit of the script");
    assert!(during_script.contains("received fast shutdown request"), "the script did not stop PostgreSQL: {patroni}");
    let haproxy = journal(stage.holder(), "haproxy");
    let rerouted = format!("primary/{old_leader} is DOWN, changed from CLI");
    assert!(haproxy.contains(&rerouted), "quorate did not change the route: {haproxy}");
}

/// Switches over with and without `--to`. Each time, the client sees one outage and loses no row, and quorate reports that outage.
pub(crate) fn switchovers(stage: &mut Stage) {
    let writer = stage.writer();
    for turn in 0..2 {
        let (leader, mark) = (stage.leader(), writer.good());
        let standby = stage.standbys()[0].to_owned();
        let named: &[&str] = if turn % 2 == 0 { &[] } else { &["--to", &standby] };
        let started = stage.root(leader, "date +%s.%6N");
        let run = stage.run(&[&["switchover", "--yes", "--json"], named].concat()).exits(0);
        let moved = run.out.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let moved = moved.into_iter().find(|record| record["type"] == "moved").expect("how it went");
        assert_eq!(
            (stage.leader(), &moved["from"], &moved["to"]),
            (&*standby, &leader.into(), &standby.as_str().into())
        );
        let period = writer.since(mark);
        assert_no_polling_delay(stage, leader, &started);
        period.assert_interrupted_at_most(1);
        assert!(moved["gap_ms"].as_u64() > Some(0), "{moved}");
    }
}

/// Patroni gives a switchover up where the standby is behind or silent at that moment. It is asked again, and says why if that does not help.
pub(crate) fn given_up(stage: &mut Stage) {
    let lag = |bytes: i64| {
        let (status, _) = stage.patroni("db01", "PATCH", "/config", Some(&json!({"maximum_lag_on_failover": bytes})));
        assert_eq!(status, 200);
    };
    let leader = stage.leader();
    let configured =
        stage.patroni("db01", "GET", "/config", None).1["maximum_lag_on_failover"].as_i64().expect("a limit");
    lag(-1_000_000_000);
    let refused = stage.run(&["switchover", "--yes"]).exits(9);
    assert!(refused.err.contains("exceeds maximum replication lag"), "{}", refused.err);
    assert_eq!(stage.leader(), leader);
    let began = stage.root(leader, "date +%s");
    let given_up = format!("journalctl -u patroni --since @{began} -o cat | grep 'switchover is not possible' || true");
    std::thread::scope(|scope| {
        let run = scope.spawn(|| stage.run(&["switchover", "--yes"]));
        until("one more is given up", || (!stage.root(leader, &given_up).is_empty()).then_some(()));
        lag(configured);
        run.join().expect("a run").exits(0);
    });
    assert_ne!(stage.leader(), leader);
}

/// Restarts, a new copy of a replica's data, a pause and its end: what was asked, and nothing else.
pub(crate) fn members(stage: &mut Stage) {
    let writer = stage.writer();
    let (leader, mark) = (stage.leader(), writer.good());
    let [_, replica] = stage.standbys();
    assert!(stage.run(&["reinit", leader, "--yes"]).exits(5).err.contains(": it is the leader"));

    let before = Processes::of(stage);
    let asked = format!("SELECT state FROM pg_stat_replication WHERE application_name = '{replica}'");
    let streams = || assert_eq!(stage.sql(leader, &asked).as_deref(), Some("streaming"), "{replica} is not back yet");
    stage.run(&["restart", replica, "--yes"]).exits(0);
    streams();
    assert_eq!(
        Processes::of(stage).restarted(&before).into_iter().collect::<Vec<_>>(),
        [format!("postgres {replica}")]
    );

    let file =
        "$(setpriv --reuid=postgres --regid=postgres --init-groups sh -c 'ls -d /var/lib/postgresql/*/*/PG_VERSION')";
    let inode = || stage.root(replica, &format!("stat -c %i {file}"));
    let old = inode();
    // Its network or disk stands still for longer than a standby may be silent.
    let stall = "until [ $(pgrep -cx pg_basebackup) = 2 ]; do :; done; pkill -STOP -x pg_basebackup; sleep 7; pkill -CONT -x pg_basebackup";
    let mut stall = stage.inside(replica, &["timeout", "300", "sh", "-c", stall]).spawn().expect("a shell");
    stage.run(&["reinit", replica, "--yes"]).exits(0);
    streams();
    assert!(stall.wait().expect("its end").success(), "the copy never stood still");
    assert_ne!(inode(), old, "its data is the old one");
    assert_eq!(stage.root(replica, "journalctl -b -u patroni -o cat | grep -c 'Error creating replica' || true"), "0");

    // A host that loses its power while it copies has half a database, which nobody could start.
    let (old, half) = (inode(), "touch backup_label && rm global/pg_control");
    stage.root(
        replica,
        &format!("data=$(dirname {file}); systemctl stop patroni; cd $data && {half}; systemctl start patroni"),
    );
    until("it copies anew", || (stage.sql(leader, &asked).as_deref() == Some("streaming")).then_some(()));
    assert_ne!(inode(), old, "its data is the old one");

    stage.run(&["pause"]).exits(0);
    assert!(stage.run(&["switchover", "--yes"]).exits(5).err.contains("quorate resume"));
    assert!(stage.run(&["resume"]).exits(0).out.contains("resume: done"));
    assert!(stage.run(&["resume"]).exits(0).out.contains("nothing to do"));
    writer.since(mark).assert_uninterrupted();

    // All of them: the leader hands over, and is restarted by that.
    let (before, mark) = (Processes::of(stage), writer.good());
    stage.run(&["restart", "--yes"]).exits(0);
    let restarted: Vec<String> = Processes::of(stage).restarted(&before).into_iter().collect();
    assert_eq!(restarted, NODES.map(|node| format!("postgres {node}")));
    writer.since(mark).assert_interrupted_at_most(1);

    // The leader is lost in a pause: nobody takes over before its end, and that needs no leader.
    stage.run(&["pause"]).exits(0);
    let leader = stage.leader();
    let data = stage.sql(leader, "SHOW data_directory").expect("a leader");
    stage.root(leader, &format!("kill -INT $(head -n 1 {data}/postmaster.pid)"));
    until("nobody leads", || {
        stage.run(&["switchover", "--yes"]).err.contains("no leader that all members agree on").then_some(())
    });
    stage.run(&["resume"]).exits(0);
    stage.wait_until_healthy();
}

/// The package of the server once more, as a newer release; for an archive that all hosts see. Argument of its name: the major version.
const REPACKED: &str = r#"
set -e
major=$(ls /usr/lib/postgresql) folder=/mnt/shared/newer
mkdir -p $folder && cd $folder
if [ ! -e Packages ]; then
    apt-get -q -o APT::Sandbox::User=root download "postgresql-$major" >/dev/null
    dpkg-deb -R ./*.deb tree && rm ./*.deb
    sed -i 's/^Version: .*/&+lab1/' tree/DEBIAN/control
    touch "tree/usr/lib/postgresql/$major/bin/postgres"
    dpkg-deb -Zgzip -z1 -b tree . >/dev/null && rm -r tree
    { dpkg-deb -f ./*.deb && stat --printf 'Filename: %n\nSize: %s\n' ./*.deb && sha256sum ./*.deb | sed 's/^\([^ ]*\).*/SHA256: \1/'; } >Packages
fi
echo "deb [trusted=yes] file:$folder ./" >/etc/apt/sources.list.d/newer.list"#;

/// A newer release of PostgreSQL's packages reaches all nodes, also one where it was installed by hand: one outage at most, and no row is lost.
pub(crate) fn packages(stage: &mut Stage) {
    for node in NODES {
        stage.root(node, REPACKED);
    }
    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let by_hand =
        "apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -qy install postgresql-$(ls /usr/lib/postgresql)";
    let before = Processes::of(stage);
    stage.root(replica, by_hand);
    let warned = stage.run(&["verify"]).exits(11);
    assert!(
        warned.out.contains("postgresql.program") && warned.out.contains(&format!("quorate restart {replica}")),
        "{}",
        warned.out
    );
    assert!(Processes::of(stage).restarted(&before).is_empty(), "a package restarts something by itself");

    let writer = stage.writer();
    let mark = writer.good();
    stage.run(&["upgrade", "--yes"]).exits(0);
    writer.since(mark).assert_interrupted_at_most(1);
    let restarted: Vec<String> = Processes::of(stage).restarted(&before).into_iter().collect();
    assert_eq!(restarted, NODES.map(|node| format!("postgres {node}")));
    let release = "dpkg-query -W -f '${Version}' postgresql-$(ls /usr/lib/postgresql)";
    let newer = NODES.map(|node| stage.root(node, release));
    assert!(newer.iter().all(|release| release.ends_with("+lab1")), "{newer:?}");
    assert!(stage.run(&["upgrade", "--yes"]).exits(0).out.contains("nothing to do"));

    // The way back, by the packages that each host has kept.
    let former = newer[0].replace("+lab1", "");
    let (before, mark) = (Processes::of(stage), writer.good());
    assert!(stage.root(leader, "ls /var/lib/quorate/packages/*/*.deb").contains(&former));
    stage.run(&["upgrade", "--to", &former, "--yes"]).exits(0);
    writer.since(mark).assert_interrupted_at_most(1);
    assert_eq!(Processes::of(stage).restarted(&before).len(), 3);
    assert_eq!(NODES.map(|node| stage.root(node, release)), [former.as_str(); 3]);
}

/// A host is away for long: the others take a change and a switchover without it, and it gets what it missed once it is back.
pub(crate) fn a_host_away(stage: &mut Stage) {
    // db01 has the highest VRRP priority. Otherwise, the isolated host could take the VIP when it returns (docs/limits.md).
    stage.move_vip_to("db01");
    let writer = stage.writer();
    let (leader, holder) = (stage.leader(), stage.holder());
    let away = NODES.into_iter().find(|node| ![leader, holder].contains(node)).expect("a third host");
    stage.line(away, false);
    // What that alone does to writers is another test's.
    let others = "SELECT count(*) FROM pg_stat_replication WHERE sync_state <> 'async'";
    let replicas = format!("SELECT count(*) = 1 AND ({others}) = 1 FROM pg_stat_replication");
    until("the others go on", || (stage.sql(leader, &replicas)? == "t").then_some(()));
    let mark = writer.good();
    stage.set("postgresql.parameters.work_mem", json!("9MB"));
    stage.set("haproxy.timeout_queue", json!("12s"));
    let skip = ["--skip-unreachable", away];
    assert!(stage.run(APPLY).exits(4).err.contains(&skip.join(" ")));
    // One more would be one too many.
    let other = NODES.into_iter().find(|node| ![leader, away].contains(node)).expect("a healthy replica");
    let (before, members) = (Processes::of(stage), stage.root(leader, "etcdctl member list"));
    let refused = stage.run(&[&["node", "remove", other, "--yes"][..], &skip].concat()).exits(5);
    assert!(refused.err.contains(&format!("etcd is unavailable on {away}")), "{}", refused.err);
    assert!(Processes::of(stage).restarted(&before).is_empty());
    assert_eq!(stage.root(leader, "etcdctl member list"), members);
    let done = stage.run(&[APPLY, &skip].concat()).exits(11);
    assert!(done.out.contains("host.answers"), "{}", done.out);
    writer.since(mark).assert_uninterrupted();
    stage.run(&[&["switchover", "--yes"][..], &skip].concat()).exits(11);
    assert_ne!(stage.leader(), leader);

    stage.line(away, true);
    until("its database streams", || stage.sql(away, "SELECT 1 FROM pg_stat_wal_receiver"));
    // Members of etcd find each other late after a cut.
    let plan = || Some(stage.run(&["plan", "--json"])).filter(|plan| plan.code == 0);
    let owed = until("it belongs again", plan).out;
    let owed = owed.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let owed: Vec<Value> = owed.filter(|record| record["type"] == "action").collect();
    assert!(!owed.is_empty() && owed.iter().all(|action| action["node"] == away), "{owed:?}");
    stage.run(APPLY).exits(0);
    assert_eq!(stage.everywhere("SHOW work_mem"), ["9MB"; 3]);
    writer.since(mark).assert_interrupted_at_most(1);
}

/// A switchover is requested right after a network partition has healed, while etcd is still reconnecting. It may succeed or be refused.
pub(crate) fn after_a_cut(stage: &mut Stage) {
    let writer = stage.writer();
    for cut_leader in [false, true] {
        let (leader, holder) = (stage.leader_without_vip(), stage.holder());
        let cut = NODES.into_iter().find(|node| (*node == leader) == cut_leader && *node != holder).expect("a host");
        stage.line(cut, false);
        // The longer the silence, the later they try again.
        std::thread::sleep(Duration::from_secs(50));
        let mark = writer.good();
        stage.line(cut, true);
        stage.run(&["switchover", "--yes"]).exits_with_any(&[0, 4, 5, 11]);
        stage.root(leader, "systemctl start keepalived");
        stage.wait_until_healthy();
        writer.since(mark).assert_interrupted_at_most(2);
    }
}

/// A replica that has been unwell for longer does not keep the others from a change that only reloads, and is named at its end.
pub(crate) fn an_ill_replica(stage: &mut Stage) {
    // The firewall rule also blocks the node's HAProxy, so the node must not hold the VIP.
    let (leader, holder) = (stage.leader(), stage.holder());
    let ill = NODES.into_iter().rfind(|node| ![leader, holder].contains(node)).expect("a replica");
    let refuse = "nft add rule inet ill out tcp dport 5432 fib daddr type != local reject with tcp reset";
    let chain = "nft 'add chain inet ill out { type filter hook output priority 0; }'";
    stage.root(ill, &format!("nft add table inet ill && {chain} && {refuse}"));
    let said = format!("{ill} is running, but is not streaming from the leader");
    until("it does not stream", || stage.run(&["verify"]).out.contains(&said).then_some(()));
    let rules = stage.remembered();
    stage.set("postgresql.hba", json!(["host all all 10.9.0.0/16 scram-sha-256"]));
    let run = stage.run(APPLY).exits(11);
    assert!(run.out.contains(&said), "{}", run.out);
    let there = "SELECT count(*) FROM pg_hba_file_rules WHERE address = '10.9.0.0'";
    assert_eq!(stage.everywhere(there), NODES.map(|_| "1".to_owned()));
    stage.root(ill, "nft delete table inet ill");
    stage.restore(rules);
    until("it streams again", || stage.sql(ill, "SELECT 1 FROM pg_stat_wal_receiver"));
    stage.run(APPLY).exits(0);
}

/// Adverts come at another interval on all nodes at once: two that do not agree on it both take the VIP.
pub(crate) fn adverts(stage: &mut Stage) {
    for interval in ["2s", "1s"] {
        stage.set("timings.advert_interval", json!(interval));
        let changed = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let most = scope.spawn(|| {
                let mut most = 0;
                while !changed.load(Ordering::Relaxed) {
                    most = most.max(stage.holders().len());
                    std::thread::sleep(Duration::from_millis(50));
                }
                most
            });
            let run = stage.run(APPLY);
            changed.store(true, Ordering::Relaxed);
            run.exits(0);
            assert_eq!(most.join().expect("it looks"), 1, "nobody has the VIP, or two at once");
        });
    }
}

/// Sessions, commands and logs by the inventory alone.
pub(crate) fn looks(stage: &mut Stage) {
    let leader = stage.leader();
    let recovers = "SELECT pg_is_in_recovery(), 'it''s'";
    for (who, said) in [("--leader", "f|it's\n"), ("--replica", "t|it's\n"), (leader, "f|it's\n")] {
        assert_eq!(stage.run(&["psql", who, "--", "-XAtc", recovers]).exits(0).out, said);
    }
    stage.root(leader, "echo '\\echo theirs' >~postgres/.psqlrc; chown postgres: ~postgres/.psqlrc");
    assert_eq!(stage.run(&["psql", "--", "-Atc", "SELECT 1"]).exits(0).out, "1\n");
    stage.root(leader, "rm ~postgres/.psqlrc");
    assert_eq!(stage.run(&["ssh", "db02", "--", "uname -n; exit 7"]).exits(7).out, "db02\n");
    // A login that takes long says nothing of a host's clock.
    stage.root("db02", "echo 'sleep 3' >/etc/ssh/sshrc");
    let clocks = stage.run(&["check"]).exits(0).out;
    stage.root("db02", "rm /etc/ssh/sshrc");
    let mut offsets = clocks.lines().filter(|line| line.contains("  clock.offset "));
    assert!(offsets.all(|line| line.starts_with("ok ")), "{clocks}");
    for node in NODES {
        assert!(stage.root(node, "patronictl list").contains("Leader"));
    }
    let logs = stage.run(&["logs", "patroni", "db02", "--since", "1h"]).exits(0).out;
    assert!(logs.lines().count() > 10 && logs.lines().all(|line| line.contains(" db02 patroni")), "{logs}");
}
