//! Write outages as an independent client sees them. `benches/outages.sh` runs these one at a time, and prints their figures.
//!
//! They are compiled with the lab tests, whose scenarios and safety checks they use. No figure makes them fail.

mod at_size;
mod modes;

use serde_json::{Value, json};

use crate::base::Base;
use crate::change::scenario::selected;
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::change::{drivers, events, vanished};
use crate::harness::fed;
use crate::shards::{sites, upgrade};

/// Returns the longest pause of the writer during an event, in milliseconds.
fn outage_ms(stage: &mut Stage, event: impl FnOnce(&mut Stage)) -> u64 {
    let writer = stage.writer();
    let mark = writer.good();
    event(stage);
    writer.since(mark).figures().gap_ms
}

fn apply(stage: &mut Stage, key: &str, value: Value) {
    stage.set(key, value);
    stage.run(APPLY).exits(0);
}

#[test]
fn clients() {
    Stage::copy("bench-clients").play(&[("events", |stage| events::run(stage, events::ALL))]);
}

#[test]
fn drivers() {
    Stage::copy("bench-drivers").play(&[("drivers", drivers::run)]);
}

#[test]
fn presets() {
    let mut stage = Stage::copy("bench-presets");
    stage.set("timings.loop_wait", Value::Null);
    for preset in ["fast", "normal", "safe"] {
        apply(&mut stage, "timings.preset", json!(preset));
        eprintln!("{preset}: an isolated leader stops writes for {} ms", vanished::isolate_leader(&stage, false));
    }
    stage.down();
}

#[test]
fn tls() {
    let mut stage = Stage::copy("bench-tls");
    for mode in ["off", "allow", "off", "allow"] {
        eprintln!("tls {mode}: {} ms", outage_ms(&mut stage, |stage| apply(stage, "tls", json!(mode))));
    }
    stage.down();
}

/// Compares the outage that quorate reports with the one that the independent client sees.
#[test]
fn reported_outages() {
    let mut stage = Stage::copy("bench-drills");
    for drill in quorate::health::drill::Drill::WORDS {
        let mut reported = Value::Null;
        let seen = outage_ms(&mut stage, |stage| {
            let run = stage.run(&["drill", "run", drill, "--yes", "--json"]).exits(0);
            reported = run.records("drill")[0]["write_outage_ms"].clone();
        });
        eprintln!("{drill}: quorate reports {reported} ms, the independent client saw {seen} ms");
    }
    stage.down();
}

/// Measures the pause of a major upgrade beside its prediction, and beside a plain `pg_upgrade --link` of the same files.
#[test]
fn major_upgrade() {
    let mut stage = upgrade::with_pooler_and_backups(Stage::copy_of(Base::Fifteen, "bench-upgrade"));
    let sizes: &[(&str, u32, u32)] = &[("small", 100, 100), ("many", 100, 10_000), ("large", 5000, 100)];
    for (_, megabytes, tables) in selected(sizes, |(name, ..)| name) {
        // With this fill factor, a page of 8 KiB has one row. So the data is loaded and archived quickly.
        let load = format!(
            r"DROP DATABASE IF EXISTS bench; CREATE DATABASE bench; \connect bench
            SET synchronous_commit = off;
            CREATE TABLE large WITH (fillfactor = 10) AS SELECT repeat('x', 500) FROM generate_series(1, {megabytes} * 128);
            SELECT format('CREATE TABLE t%s (id int PRIMARY KEY)', n) FROM generate_series(2, {tables}) n \gexec"
        );
        let psql = "cd / && runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1";
        fed(&mut stage.lab().shell(stage.leader(), psql), &load).exits(0);
        stage.wait_for_replay();
        stage.wait_until_healthy();
        upgrade::require_version(&mut stage, 17);
        let rehearsal = stage.run(&[upgrade::REHEARSE, &["--json"]].concat()).exits(0).records("result").remove(0);
        drop(stage.safety().pause());
        let run = stage.run(&[upgrade::UPGRADE, &["--json"]].concat()).exits(0);
        drop(stage.safety().pause());
        for step in run.records("done") {
            eprintln!("{:>6} ms  {} {}", step["ms"].to_string(), step["host"], step["step"]);
        }
        let pause = run.records("result").remove(0)["pause_ms"].clone();
        eprintln!(
            "{megabytes} MB, {tables} tables: pause {pause} ms, predicted {} ms, pg_upgrade alone {} ms",
            rehearsal["predicted_pause_ms"], rehearsal["pg_upgrade_ms"]
        );
        let _pause = stage.safety().pause();
        stage.run(upgrade::UNDO).exits(0);
        stage.safety().accept_missing_rows(stage.lab());
        upgrade::require_version(&mut stage, 15);
        stage.run_services(stage.leader(), "quorate-backup");
    }
    stage.down();
}

/// Each method switches to the standby site and back. The writer stays connected to the first site's proxies.
#[test]
fn site_switchover() {
    let mut stage = sites::copy("bench-sites");
    for _ in 0..2 {
        for target in [sites::OSAKA, sites::TOKYO] {
            let switch = |stage: &mut Stage| drop(target.run(stage, &["site", "switchover", "--yes"]).exits(0));
            eprintln!("quorate, to {}: {} ms", target.name, outage_ms(&mut stage, switch));
        }
    }
    for _ in 0..2 {
        for target in [sites::OSAKA, sites::TOKYO] {
            let (source, hosts) = (target.other(), target.addresses(stage.lab()).join(","));
            let [demoted, promoted] = [source, target].map(|site| site.leader(&stage));
            let switch = |stage: &mut Stage| {
                stage.root(demoted, &format!("patronictl demote-cluster --force --host {hosts} --port 5432"));
                stage.root(promoted, "patronictl promote-cluster --force");
            };
            eprintln!("patronictl, to {}: {} ms", target.name, outage_ms(&mut stage, switch));
            // These commands leave the slots as they were.
            for site in [target, source] {
                site.run(&stage, APPLY).exits(0);
            }
            sites::assert_roles(&stage, target);
        }
    }
    stage.down();
}

/// Ten databases of 300 MB. The plain commands use the defaults of `pg_dump`.
#[test]
fn extraction() {
    const ROWS: &str =
        "CREATE TABLE orders AS SELECT n, md5(n::text) || repeat(' ', 900) AS note FROM generate_series(1, 300000) n";
    const PLAIN: &str = r#"set -e; cd /; copy=/var/lib/postgresql/plain; PATH=/usr/lib/postgresql/17/bin:$PATH
        pgbackrest --stanza=lab --pg1-path=$copy --db-include=shop0 --type=time --target="$0" --target-action=promote --archive-mode=off restore
        pg_ctl -s -D $copy -l $copy/log -o "-p 5499 -c listen_addresses= -c synchronous_standby_names= -c hba_file=$copy/pg_hba.conf" start
        for _ in $(seq 3000); do [ "$(psql -XAtp 5499 -c 'SELECT pg_is_in_recovery()')" = t ] || break; sleep 0.05; done
        pg_dump -Fc -p 5499 -f $copy/dump shop0"#;
    const REMOVE: &str =
        "kill -QUIT $(head -n 1 /var/lib/postgresql/plain/postmaster.pid); sleep 1; rm -r /var/lib/postgresql/plain";
    let mut stage = Stage::copy("bench-extract");
    stage.stop_watching();
    let leader = stage.leader();
    let sql = |stage: &Stage, database: &str, script: &str| {
        stage.lab().psql(leader, database, script).exits(0).out.trim().to_owned()
    };
    sql(&stage, "postgres", "CREATE DATABASE shop0");
    sql(&stage, "shop0", ROWS);
    for number in 1..10 {
        sql(&stage, "postgres", &format!("CREATE DATABASE shop{number} TEMPLATE shop0 STRATEGY file_copy"));
    }
    crate::change::backups::with_backups(&mut stage);
    stage.run(&["backup", "now"]).exits(0);
    let time = sql(&stage, "postgres", "SELECT clock_timestamp() FROM pg_sleep(2)");
    sql(&stage, "shop0", "DROP TABLE orders");
    sql(&stage, "shop1", "DROP TABLE orders");
    stage.run(&["backup", "check"]).exits(0);
    let size = sql(&stage, "postgres", "SELECT pg_size_pretty(pg_database_size('shop2'))");
    // PostgreSQL's time target would stop inside the first DROP, and a promotion rolls that back.
    let plain = format!("runuser -u postgres -- sh -c {} '{time}'", quorate::cluster::shell_word(PLAIN));
    for pair in 0..3 {
        let began = std::time::Instant::now();
        stage.root(leader, &plain);
        let plain = began.elapsed().as_secs_f64();
        stage.root(leader, REMOVE);
        let file = stage.work().join(format!("{pair}.dump"));
        let own = stage.command(&[
            "extract",
            "--time",
            &time,
            "--database",
            "shop0",
            "--output",
            file.to_str().expect("a path"),
        ]);
        let mut timed = std::process::Command::new("/usr/bin/time");
        timed.args(["-f", "%e %M"]).arg(own.get_program()).args(own.get_args());
        timed.envs(own.get_envs().filter_map(|(name, value)| Some((name, value?))));
        let run = crate::harness::Run::of(&mut timed).exits(0);
        let (seconds, kilobytes) = run.err.lines().last().and_then(|line| line.split_once(' ')).expect("two figures");
        let ratio = seconds.parse::<f64>().expect("a number") / plain;
        eprintln!("{size}: plain {plain:.1} s, quorate {seconds} s ({ratio:.2}) with {kilobytes} kB of memory");
    }
    stage.down();
}

/// Searches 2 GB of WAL for the changes of a table that still exists. Half of the WAL is from small transactions, and half from bulk changes.
#[test]
fn search() {
    const TABLES: &str = "CREATE TABLE orders (id bigserial PRIMARY KEY, price int, note text); CREATE TABLE events (LIKE orders INCLUDING ALL)";
    const TENTH: &str =
        "SET synchronous_commit = off; DO $$DECLARE start pg_lsn = pg_current_wal_insert_lsn(); new bigint; BEGIN
        FOR n IN 1..1000000 LOOP
            EXIT WHEN pg_current_wal_insert_lsn() - start > 2 ^ 30 / 10;
            INSERT INTO orders (price, note) VALUES (n, repeat('x', 100)) RETURNING id INTO new;
            UPDATE orders SET price = 1 WHERE id = new;
            INSERT INTO events (price, note) VALUES (n, repeat('x', 100));
            COMMIT;
        END LOOP;
        FOR n IN 1..1000 LOOP
            EXIT WHEN pg_current_wal_insert_lsn() - start > 2 ^ 31 / 10;
            new = nextval('orders_id_seq');
            INSERT INTO orders (price, note) SELECT n, repeat('x', 100) FROM generate_series(1, 10000); COMMIT;
            UPDATE orders SET price = 0 WHERE id > new; COMMIT;
            DELETE FROM orders WHERE id > new; COMMIT;
        END LOOP; END$$";
    const PLAIN: &str = r#"set -e; cd /var/lib/postgresql; mkdir plain
        for name in $(ls /mnt/shared/archive/lab/*/*/ | cut -c 1-24 | sort -u | sed -n "/^$0/,/^$1/p" | grep -x '[0-9A-F]*'); do
            pgbackrest --stanza=lab --no-archive-async archive-get "$name" "$PWD/plain/$name"
        done
        /usr/lib/postgresql/17/bin/pg_waldump --path plain --end "$2" "$0" "$1" >/dev/null"#;
    let mut stage = Stage::copy("bench-search");
    stage.stop_watching();
    crate::change::backups::with_backups(&mut stage);
    let leader = stage.leader();
    let sql = |script: &str| {
        let psql = "cd / && runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 lab";
        fed(&mut stage.lab().shell(leader, psql), script).exits(0).out.trim().to_owned()
    };
    sql(TABLES);
    stage.run(&["backup", "now"]).exits(0);
    let first = sql("SELECT pg_walfile_name(pg_current_wal_insert_lsn()) FROM pg_sleep(2)");
    let times = [(); 10].map(|()| {
        let time = sql("SELECT clock_timestamp()");
        sql(TENTH);
        time
    });
    let end = sql("SELECT pg_switch_wal()");
    let last = sql(&format!("SELECT pg_walfile_name('{end}')"));
    let waiting = "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";
    crate::harness::until("the archive", || (sql(waiting) == "0").then_some(()));
    stage.wait_for_replay();
    sql("VACUUM; CHECKPOINT");

    let find = |since| ["extract", "--find", "--database", "lab", "--table", "orders", "--since", since, "--json"];
    let plain = format!("runuser -u postgres -- sh -c {} {first} {last} {end}", quorate::cluster::shell_word(PLAIN));
    for _ in 0..3 {
        let began = std::time::Instant::now();
        stage.root(leader, &plain);
        let plain = began.elapsed().as_secs_f64();
        let fetched = stage.root(leader, "cd /var/lib/postgresql && du -sm plain | cut -f 1 && rm -r plain");
        let run = stage.run(&find(&times[0])).exits(0);
        let (seconds, searched) = (run.took.as_secs_f64(), run.records("searched").remove(0));
        let ratio = seconds / plain;
        eprintln!("{fetched} MB: plain {plain:.1} s, quorate {seconds:.1} s ({ratio:.2}, target: 2); {searched}");
    }
    for (part, since) in [("a tenth", &times[9]), ("all", &times[0])] {
        let (own, mut watched) = (stage.command(&find(since)), std::process::Command::new("python3"));
        watched.args([
            concat!(env!("CARGO_MANIFEST_DIR"), "/benches/restore.py"),
            "memory",
            &stage.lab().pids()[leader],
        ]);
        let peaks = crate::harness::Run::of(watched.arg(own.get_program()).args(own.get_args())).exits(0).out;
        eprintln!("peak memory for {part} of the WAL: {}", peaks.trim());
    }
    stage.down();
}
