//! Four situations in which an upgrade could do harm. They share one upgrade, and the test reports all that fail.

use super::obstacles::HOLD_REPLAY;
use super::{UNDO, UPGRADE, require_version, sql, text};
use crate::change::stage::{NODES, Stage};
use crate::harness::until;
use crate::past::{Part, Past};

/// A scan of the table could hide a difference, because hint bits copy the leader's pages to the standbys.
const ROWS_BY_INDEX: &str = "SET enable_seqscan = off; SELECT count(id) FROM past.received";

pub(super) fn none(stage: &mut Stage) {
    let (leader, mut faults) = (stage.leader(), Vec::new());
    let _pause = stage.safety().pause();
    let synchronous = stage.standbys()[1].to_owned();
    let upgrade = [UPGRADE, &["--json", "--ignore", "upgrade.backup", "--ignore", "upgrade.slots"]].concat();

    stage.root(&synchronous, HOLD_REPLAY);
    require_version(stage, 17);
    let run = stage.run(&upgrade);
    if run.code != 5 || !text(&run).contains("replay is paused") {
        faults.push(format!("a standby that does not replay causes the exit code {}", run.code));
    }
    stage.lab().root(&synchronous, "systemctl stop hold-replay");
    require_version(stage, 15);
    stage.wait_until_healthy();

    let mut past = Past::create(stage, &[Part::Collation]);
    require_version(stage, 17);
    let result = stage.run(&upgrade).exits(0).records("result").pop().expect("a result");
    let fallback = result["fallback"].as_str().expect("a fallback node");
    let standby = NODES.into_iter().find(|node| ![leader, fallback].contains(node)).expect("a third node");
    // Rows that were written during pg_upgrade appear when their transaction IDs are assigned again.
    sql(
        stage,
        "DO $$BEGIN FOR n IN 1..1000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END$$; CREATE TABLE later ()",
    );
    until("the standby to replay", || stage.sql_in("lab", standby, "SELECT count(*) FROM later"));
    let rows = [standby, leader].map(|node| stage.lab().psql(node, "lab", ROWS_BY_INDEX).out);
    if rows[0] != rows[1] || rows[0].is_empty() {
        faults.push(format!("the subscribed table differs between the standby and the leader: {rows:?}"));
    }
    if stage.root(leader, "find /var/lib/postgresql -name postgresql-old.log").is_empty() {
        faults.push("the directory log/ was deleted".to_owned());
    }

    stage.root(fallback, "mv /usr/lib/postgresql/15 /root/");
    let code = stage.run(UNDO).code;
    if code != 5 || stage.sql(leader, "SELECT 1").is_none() {
        faults.push(format!("--undo without the old programs stops the cluster, with the exit code {code}"));
    }
    assert!(faults.is_empty(), "{faults:#?}");
    past.drop_subscription(stage);
    stage.run(super::FINISH).exits(0);
}
