//! Evaluates the logs of the clients. No rule depends on how long anything took, unless a test allows an overlap of two leaders.

use std::collections::BTreeSet;
use std::time::Duration;

/// A commit that a server has acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Commit {
    row: u64,
    server: String,
    timeline: u32,
    sent_ms: u64,
    acknowledged_ms: u64,
}

impl Commit {
    /// Reads a line of a writer. Returns `None` for an attempt that was not acknowledged.
    pub(super) fn parse(line: &str) -> Option<Self> {
        let [at, row, "acked", server, timeline, sent] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
        let number = |text: &str| text.parse().expect("a number in the writer's log");
        Some(Self {
            row: number(row),
            server: server.to_owned(),
            timeline: timeline.parse().expect("a timeline in the writer's log"),
            sent_ms: number(sent),
            acknowledged_ms: number(at),
        })
    }
}

/// The acknowledged commits that a failover may lose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AllowedLoss {
    None,
    /// The last commits of a former leader, which an asynchronous replica had not received when it was promoted.
    EndOfTimeline,
}

/// Returns the acknowledged rows that are not among `rows` of the primary on `timeline`, except for those whose loss is allowed.
pub(super) fn lost_rows(commits: &[Commit], rows: &BTreeSet<u64>, timeline: u32, allowed: AllowedLoss) -> Vec<u64> {
    let is_last_of_former_timeline = |lost: &Commit| {
        let is_later = |other: &&Commit| other.timeline == lost.timeline && other.sent_ms > lost.acknowledged_ms;
        lost.timeline < timeline && commits.iter().filter(is_later).all(|later| !rows.contains(&later.row))
    };
    let missing = commits.iter().filter(|commit| !rows.contains(&commit.row));
    let lost = missing.filter(|commit| allowed == AllowedLoss::None || !is_last_of_former_timeline(commit));
    lost.map(|commit| commit.row).collect()
}

/// Returns two commits which prove that two servers accepted writes at the same time: the second was sent more than `overlap` after
/// the first was acknowledged, but its server was not on a newer timeline.
pub(super) fn concurrent_leaders(commits: &[Commit], overlap: Duration) -> Option<[&Commit; 2]> {
    // The first acknowledgment of each server on each timeline is enough.
    let mut by_time: Vec<&Commit> = commits.iter().collect();
    by_time.sort_by_key(|commit| commit.acknowledged_ms);
    let mut seen = BTreeSet::new();
    by_time.retain(|commit| seen.insert((&commit.server, commit.timeline)));
    by_time.into_iter().find_map(|first| {
        let is_stale = |second: &&Commit| {
            // Through a VIP that follows the leader, all servers have the same address.
            (second.timeline < first.timeline || (second.timeline == first.timeline && second.server != first.server))
                && Duration::from_millis(second.sent_ms) > Duration::from_millis(first.acknowledged_ms) + overlap
        };
        Some([first, commits.iter().find(is_stale)?])
    })
}

/// Returns the servers that were primaries together in two consecutive rounds of the probe. A single round is no proof, because a
/// switchover can happen between its answers.
pub(super) fn concurrent_primaries(rounds: &[String]) -> Option<Vec<&str>> {
    fn primaries(round: &str) -> BTreeSet<&str> {
        round.split(' ').nth(1).unwrap_or_default().split(',').collect()
    }
    let in_both = |pair: &'_ [String]| primaries(&pair[0]).intersection(&primaries(&pair[1])).count();
    rounds.windows(2).find(|pair| in_both(pair) > 1).map(|pair| primaries(&pair[1]).into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commits(lines: &[&str]) -> Vec<Commit> {
        lines.iter().filter_map(|line| Commit::parse(line)).collect()
    }

    #[test]
    fn only_the_end_of_a_former_timeline_may_be_lost() {
        let log =
            ["11 1 acked a 1 10", "21 2 acked a 1 20", "31 3 acked a 1 30", "41 4 unknown x", "51 5 acked b 2 50"];
        let lost = |rows: &[u64], allowed| lost_rows(&commits(&log), &rows.iter().copied().collect(), 2, allowed);
        assert_eq!(lost(&[1, 2, 3, 5], AllowedLoss::None), [0; 0]);
        assert_eq!(lost(&[1, 5], AllowedLoss::None), [2, 3]);
        assert_eq!(lost(&[1, 5], AllowedLoss::EndOfTimeline), [0; 0]);
        assert_eq!(lost(&[1, 3, 5], AllowedLoss::EndOfTimeline), [2]);
        assert_eq!(lost(&[1, 2, 3], AllowedLoss::EndOfTimeline), [5]);
    }

    #[test]
    fn a_former_leader_that_still_acknowledges_is_found() {
        let found =
            |log: &[&str]| concurrent_leaders(&commits(log), Duration::ZERO).map(|pair| pair.map(|commit| commit.row));
        assert_eq!(found(&["11 1 acked a 1 10", "21 2 acked b 2 20", "31 3 acked a 3 30"]), None);
        // The acknowledgment of the second row was only slow.
        assert_eq!(found(&["21 1 acked b 2 20", "90 2 acked a 1 10"]), None);
        assert_eq!(found(&["11 1 acked a 1 10", "21 2 acked b 2 20", "31 3 acked a 1 30"]), Some([2, 3]));
        assert_eq!(found(&["11 1 acked a 2 10", "21 2 acked b 2 20"]), Some([1, 2]));
        let overlapping = commits(&["11 1 acked b 2 10", "31 2 acked a 1 30"]);
        let is_found = |overlap| concurrent_leaders(&overlapping, Duration::from_millis(overlap)).is_some();
        assert_eq!([18, 19].map(is_found), [true, false]);
    }

    #[test]
    fn two_primaries_need_two_rounds() {
        let rounds = ["1 a", "2 a,b", "3 b", "4 -", "5 b,c", "6 b,c"].map(str::to_owned);
        assert_eq!(concurrent_primaries(&rounds[..5]), None);
        assert_eq!(concurrent_primaries(&rounds), Some(vec!["b", "c"]));
    }
}
