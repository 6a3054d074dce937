//! Recorded moments, which are the targets of restores: a time, and the exact content of the writers' table at that time.

use std::collections::BTreeSet;
use std::process::Command;

use super::hosts::sql;
use super::install::repository;
use crate::change::stage::Stage;
use crate::harness::{Lab, Run};

/// Identifies the content of the writers' table.
pub(super) const DIGEST: &str = "SELECT count(*) || ' ' || sum(id) FROM ledger";

/// Starts a transaction in which no insert of a writer is in progress.
const LOCK: &str =
    "BEGIN; SET LOCAL lock_timeout = '2s'; SET LOCAL synchronous_commit = local; LOCK ledger IN SHARE MODE";

/// Returns the digest of a primary, unless a commit is waiting there.
pub(super) fn digest(lab: &Lab, host: &str) -> Option<String> {
    sql(lab, host, 10, &format!("{LOCK}; {DIGEST}; COMMIT"))
}

#[derive(Debug, Clone)]
pub(super) struct Moment {
    /// The row in the table `moments` that was committed right after the moment.
    pub(super) id: usize,
    pub(super) time: String,
    pub(super) digest: String,
    /// The name of the WAL segment with that commit.
    segment: String,
    /// The history file of its timeline.
    history: String,
}

#[derive(Default)]
pub(super) struct Moments {
    /// The moments that a green cluster has had in its history, from the oldest to the newest.
    confirmed: Vec<Moment>,
    /// A failover may still discard these.
    recent: Vec<Moment>,
    count: usize,
}

impl Moments {
    /// Records the present, unless the leader cannot do so.
    pub(super) fn record(&mut self, lab: &Lab, leader: &str) {
        self.count += 1;
        let script = format!(
            r#"{LOCK};
            SELECT to_char(clock_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'); {DIGEST};
            INSERT INTO moments VALUES ({id}); COMMIT;
            SELECT pg_walfile_name(pg_current_wal_lsn()) AS segment \gset
            SELECT :'segment'; SELECT pg_read_file('pg_wal/' || left(:'segment', 8) || '.history', true)"#,
            id = self.count
        );
        let Some(printed) = sql(lab, leader, 5, &script) else { return };
        let mut lines = printed.splitn(4, '\n').map(str::to_owned);
        let [time, digest, segment, history] = [(); 4].map(|()| lines.next().unwrap_or_default());
        self.recent.push(Moment { id: self.count, time, digest, segment, history });
    }

    /// Keeps the recent moments that are in the history of a green cluster's leader.
    pub(super) fn confirm(&mut self, lab: &Lab, leader: &str) {
        let ids = sql(lab, leader, 60, "TABLE moments").expect("the leader of a green cluster");
        self.confirmed.extend(self.recent.drain(..).filter(|moment| ids.lines().any(|id| id == moment.id.to_string())));
    }

    /// Returns a confirmed moment, counted from the newest one.
    pub(super) fn get(&self, age: usize) -> Moment {
        self.confirmed.iter().rev().cycle().nth(age).expect("a moment after the first backup").clone()
    }

    /// Returns a WAL segment between the first moment and another one that the repository lacks.
    pub(super) fn gap_before(&self, stage: &Stage, moment: &Moment) -> Option<String> {
        let mut find = Command::new("find");
        let files =
            Run::of(find.arg(repository(stage).join("archive")).args(["-type", "f", "-printf", "%f\\n"])).exits(0).out;
        let archived: BTreeSet<&str> = files.lines().filter_map(|name| Some(name.split_once('-')?.0)).collect();
        let needed = segments(&self.confirmed[0].segment, &moment.segment, &moment.history);
        needed.into_iter().find(|name| !archived.contains(name.as_str()))
    }
}

/// Returns the names of the 16 MB segments that recovery reads from the position of `first` to `last`, whose timeline has this history.
fn segments(first: &str, last: &str, history: &str) -> Vec<String> {
    let hex = |text: &str| u64::from_str_radix(text, 16).expect("a hexadecimal number");
    let number = |name: &str| hex(&name[8..16]) * 256 + hex(&name[16..]);
    // Each ancestor, and the segment in which it ended. Recovery reads that segment from the next timeline.
    let ancestor = |line: &str| {
        let mut fields = line.split_whitespace();
        let (timeline, (high, low)) = (fields.next()?.parse::<u64>().ok()?, fields.next()?.split_once('/')?);
        Some((timeline, hex(high) * 256 + (hex(low) >> 24)))
    };
    let name = |segment: u64| {
        // Like PostgreSQL, this starts at the newest timeline. The ends are out of order after a restore to an earlier timeline.
        let earlier = history.lines().rev().filter_map(ancestor).take_while(|(_, end)| segment < *end);
        let timeline = earlier.last().map_or(hex(&last[..8]), |(timeline, _)| timeline);
        format!("{timeline:08X}{:08X}{:08X}", segment / 256, segment % 256)
    };
    (number(first)..=number(last)).map(name).collect()
}

#[test]
fn recovery_reads_each_segment_from_the_newest_timeline_that_has_it() {
    let history = "1\t0/FF000158\tno recovery target specified\n\n3\t1/10000A0\tno recovery target specified";
    assert_eq!(
        segments("0000000100000000000000FE", "000000040000000100000001", history),
        [
            "0000000100000000000000FE",
            "0000000300000000000000FF",
            "000000030000000100000000",
            "000000040000000100000001"
        ]
    );
}
