//! One run reports all obstacles on all nodes, and interrupts no client.

use super::{REHEARSE, UPGRADE, require_version, sql};
use crate::change::stage::{NODES, Stage};

const INSIDE: &str = "/var/lib/postgresql/15/lab/archive";

const CREATE: &str = "CREATE TABLE odd (one regproc); CREATE EXTENSION adminpack;
    ALTER DATABASE lab SET force_parallel_mode = off;
    CREATE SUBSCRIPTION dormant CONNECTION 'dbname=none' PUBLICATION none WITH (connect = false, slot_name = NONE);
    SELECT pg_create_physical_replication_slot('tap', true);
    CREATE INDEX sorted ON stored (md5 COLLATE \"de-x-icu\");
    BEGIN; PREPARE TRANSACTION 'forgotten';";

const REMOVE: &str = "ROLLBACK PREPARED 'forgotten'; DROP TABLE odd; DROP EXTENSION adminpack; DROP TABLESPACE inside;
    ALTER DATABASE lab RESET force_parallel_mode; DROP SUBSCRIPTION dormant; SELECT pg_drop_replication_slot('tap'); DROP INDEX sorted;";

/// Patroni resumes the replay in each cycle, so one call is not enough.
pub(super) const HOLD_REPLAY: &str = r"systemd-run --unit=hold-replay --uid=postgres -p RuntimeMaxSec=900 \
    sh -c 'printf %s\\n SELECT\ pg_wal_replay_pause\(\) \\watch\ 0.05 | psql -Xq >/dev/null'";

pub(super) fn all_in_one_run(stage: &mut Stage) {
    let leader = stage.leader();
    // The first standby becomes the fallback.
    let [other, synchronous] = stage.standbys();
    let synchronous = synchronous.to_owned();
    let on = |stage: &Stage, node: &str, statement: &str| drop(stage.lab().psql(node, "lab", statement).exits(0));
    let install =
        "DEBIAN_FRONTEND=noninteractive apt-get install -qy --allow-downgrades -o Dpkg::Options::=--force-confold";
    for node in NODES {
        stage.root(node, &format!("install -d -o postgres -m 700 {INSIDE}"));
    }
    sql(stage, &format!("CREATE TABLESPACE inside LOCATION '{INSIDE}'; {CREATE}"));
    on(stage, other, "ALTER SYSTEM SET vacuum_defer_cleanup_age = 0");
    stage.root(other, &format!("{install} pgbackrest/bookworm"));
    stage.wait_for_replay();
    stage.root(&synchronous, HOLD_REPLAY);
    stage.root(leader, "pkill -STOP -f '^postgres: .*archiver'");

    let begin = stage.writer().good();
    require_version(stage, 17);
    let ignoring = [UPGRADE, &["--ignore", "upgrade.backup"]].concat();
    for verb in [&ignoring, REHEARSE] {
        let run = stage.run(&[verb, &["--json"]].concat()).exits(5);
        let findings = run.records("error").pop().expect("an error")["findings"].clone();
        let accepted = [(leader, "tap"), (leader, "lab.dormant"), ("", "--ignore upgrade.collation")];
        let obstacles = [
            ("", "public.odd.one"),
            (leader, "adminpack"),
            (leader, "ALTER DATABASE lab RESET force_parallel_mode"),
            (leader, "ROLLBACK PREPARED 'forgotten'"),
            (leader, INSIDE),
            (leader, "has archived no WAL"),
            (other, "ALTER SYSTEM RESET vacuum_defer_cleanup_age"),
            (other, "pgBackRest 2.45 does not support PostgreSQL 17"),
            (&synchronous, "replay is paused"),
        ];
        for (node, reason) in obstacles.into_iter().chain(accepted.into_iter().filter(|_| verb != REHEARSE)) {
            let mut of_node =
                findings.as_array().into_iter().flatten().filter(|one| node.is_empty() || one["subject"] == node);
            assert!(of_node.any(|finding| finding.to_string().contains(reason)), "{node}: {reason}: {findings:#}");
        }
    }
    stage.writer().since(begin).assert_uninterrupted();

    stage.root(leader, "pkill -CONT -f '^postgres: .*archiver'");
    stage.root(&synchronous, "systemctl stop hold-replay");
    stage.root(other, &format!("{install} pgbackrest/trixie"));
    on(stage, &synchronous, "SELECT pg_wal_replay_resume()");
    on(stage, other, "ALTER SYSTEM RESET vacuum_defer_cleanup_age");
    sql(stage, REMOVE);
    require_version(stage, 15);
    stage.wait_until_healthy();
    stage.run(&["plan", "--exit-code"]).exits(0);
}
