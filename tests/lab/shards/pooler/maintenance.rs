//! Planned maintenance causes no error for a pooled client.

use serde_json::json;

use super::SWITCHOVER;
use super::applications::{Drivers, Pgbench};
use crate::change::stage::Stage;
use crate::change::table::APPLY;

pub(super) fn two_hundred_clients(stage: &mut Stage) {
    let (drivers, writers, readers) =
        (Drivers::start(stage), Pgbench::writers(stage, 160), Pgbench::readers(stage, 20));
    let holder = stage.holder();
    let no_errors = |event: &str| {
        drivers.wait_for_all();
        assert_eq!(drivers.errors(), Vec::<String>::new(), "{event}");
        eprintln!("no error during {event}");
    };
    for number in 1..=20 {
        let leader = stage.leader();
        stage.run(SWITCHOVER).exits(0);
        assert_ne!(stage.leader(), leader);
        no_errors(&format!("switchover {number}"));
    }
    stage.run(&["restart", "--yes"]).exits(0);
    no_errors("a rolling restart");

    // A smaller limit restarts the leader in place, and the role's statements run again with the same password.
    stage.set("postgresql.parameters.max_connections", json!(150));
    stage.set("postgresql.roles.0.parameters", json!({"work_mem": "5MB"}));
    stage.run(APPLY).exits(0);
    no_errors("a restart of the leader");

    let password = |stage: &Stage| stage.root(holder, "sha256sum /etc/pgbouncer-rw/userlist");
    let before = password(stage);
    for secret in ["superuser", "replication", "rewind", "probe"] {
        stage.secret(secret, &format!("the-rotated-password-of-{secret}"));
    }
    stage.run(APPLY).exits(0);
    assert_ne!(password(stage), before);
    // A pause closes all server connections, so they must log in with the new passwords.
    stage.run(SWITCHOVER).exits(0);
    no_errors("a rotation of the passwords");

    assert_eq!(stage.holder(), holder);
    let (queries, rows) = (readers.finish(), writers.finish_writers(stage) + drivers.finish(stage));
    eprintln!("{rows} writes and {queries} reads without an error");
}
