//! Tests of the evaluation, with constructed samples.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::clock::Offset;
use super::evaluate::evaluate;
use super::recording::Recording;
use crate::cluster::NodeName;
use crate::health::drill::{Measurement, Span};
use crate::protocol::SampledMember::{Follower, Leader, Restarting, Unknown};
use crate::protocol::SampledServer::{Down, Primary, Standby};
use crate::protocol::Samples;

const START: i64 = -1000;
const END: i64 = 20_000;

/// Returns a time every 20 ms in each period.
fn times(periods: &[(i64, i64)]) -> Vec<i64> {
    periods.iter().flat_map(|(from, to)| (*from..=*to).step_by(20)).collect()
}

fn commits(periods: &[(i64, i64)]) -> Vec<(i64, i64)> {
    times(periods).into_iter().map(|time| (time - 2, time)).collect()
}

fn routes(changes: &[(i64, &[&str])]) -> Vec<(i64, Vec<String>)> {
    changes.iter().map(|(time, names)| (*time, names.iter().map(ToString::to_string).collect())).collect()
}

/// Returns three nodes. db01 is the leader and holds the VIP. The client runs on db03, and writes in the given periods.
fn cluster(writes: &[(i64, i64)]) -> [Samples; 3] {
    let standby = Samples {
        ended_ms: END,
        server: vec![(START, Standby)],
        member: vec![(START, Follower)],
        routes: routes(&[(START, &["db01"])]),
        vip: vec![(START, false)],
        ..Samples::default()
    };
    let leader = Samples {
        commits: commits(&[(START, END)]),
        server: vec![(START, Primary)],
        member: vec![(START, Leader)],
        vip: vec![(START, true)],
        ..standby.clone()
    };
    let writes = times(writes).into_iter().zip(0..).collect();
    [leader, standby.clone(), Samples { writes, reads: times(&[(START, END)]), ..standby }]
}

fn measure_with(nodes: [Samples; 3], error_ms: i64, stored: &BTreeSet<u64>) -> Measurement {
    let offset = Offset { ahead_ms: 0, error_ms };
    let record = |(samples, name): (Samples, &str)| Recording::new(NodeName::new(name).unwrap(), samples, offset, 0);
    let recordings: Vec<Recording> = nodes.into_iter().zip(["db01", "db02", "db03"]).map(record).collect();
    evaluate(&recordings[2], &recordings, stored)
}

fn measure(nodes: [Samples; 3]) -> Measurement {
    measure_with(nodes, 2, &(0..2000).collect())
}

fn phases(measurement: &Measurement) -> [u64; 4] {
    let parts = measurement.phases.unwrap();
    [parts.detection_ms, parts.promotion_ms, parts.routing_ms, parts.reconnection_ms]
}

/// Returns a failover from db01 to db02 whose phases end at the given times.
fn failover([locked, promoted, routed, written]: [i64; 4]) -> [Samples; 3] {
    let mut nodes = cluster(&[(START, 0), (written, END)]);
    nodes[0].commits = commits(&[(START, 0)]);
    nodes[0].server.push((10, Down));
    nodes[0].routes = routes(&[(START, &["db01"]), (locked, &["db01", "db02"]), (routed, &["db02"])]);
    nodes[1].member.push((locked, Leader));
    nodes[1].server.push((promoted, Primary));
    nodes[1].commits = commits(&[(promoted, END)]);
    nodes
}

#[test]
fn a_fault_without_effect_has_no_phases_and_a_pause_before_it_does_not_count() {
    let measurement = measure(cluster(&[(START, -900), (-100, END)]));
    assert_eq!((measurement.write_outage_ms, measurement.read_outage_ms), (20, Some(20)));
    assert_eq!((measurement.phases, measurement.lost_rows), (None, 0));
    assert_eq!(measurement.timeline.span, Span { from_ms: START, to_ms: END });
}

#[test]
fn a_failover_is_divided_and_drawn() {
    let measurement = measure(failover([5000, 5400, 6000, 6100]));
    assert_eq!((measurement.write_outage_ms, phases(&measurement)), (6100, [5000, 400, 600, 100]));
    assert!(measurement.two_writable.is_empty());
    let primaries =
        measurement.timeline.primaries.iter().map(|one| (one.node.as_str(), one.span.from_ms, one.span.to_ms));
    assert_eq!(primaries.collect::<Vec<_>>(), [("db01", START, 10), ("db02", 5400, END)]);
    assert_eq!(measurement.timeline.writes.len(), 2);
}

#[test]
fn a_restart_in_place_needs_no_routing() {
    let mut nodes = cluster(&[(START, 0), (3000, END)]);
    nodes[0].commits = commits(&[(START, 0), (2900, END)]);
    nodes[0].member.extend([(100, Unknown), (300, Leader), (1000, Restarting), (2500, Leader)]);
    assert_eq!(phases(&measure(nodes)), [1000, 1900, 0, 100]);
}

#[test]
fn a_move_of_the_vip_needs_no_promotion() {
    let mut nodes = cluster(&[(START, 0), (1500, END)]);
    nodes[1].vip.push((1200, true));
    assert_eq!(phases(&measure(nodes.clone())), [1200, 0, 0, 300], "the former holder is isolated");
    nodes[0].vip.push((800, false));
    assert_eq!(phases(&measure(nodes)), [800, 0, 400, 300]);
}

#[test]
fn a_brief_stall_of_the_primary_does_not_end_the_detection_of_a_lost_proxy() {
    let mut nodes = cluster(&[(START, 0), (4000, END)]);
    nodes[0].commits = commits(&[(START, 500), (1000, END)]);
    nodes[0].vip.push((3000, false));
    nodes[1].vip.push((3600, true));
    assert_eq!(phases(&measure(nodes)), [3000, 0, 600, 400]);
}

#[test]
fn without_a_vip_the_loss_of_a_proxy_is_only_a_reconnection() {
    let mut nodes = cluster(&[(START, 0), (2000, END)]);
    for node in &mut nodes {
        node.vip.clear();
    }
    nodes[0].routes.push((10, Vec::new()));
    assert_eq!(phases(&measure(nodes)), [0, 0, 0, 2000]);
}

#[test]
fn the_wait_for_a_synchronous_standby_is_detection() {
    let mut nodes = cluster(&[(START, 0), (9000, END)]);
    nodes[0].commits = commits(&[(START, 0), (9010, END)]);
    assert_eq!(phases(&measure(nodes)), [9000, 0, 0, 0]);
}

#[test]
fn an_outage_that_has_not_ended_counts_until_the_end() {
    let mut nodes = cluster(&[(START, 0)]);
    nodes[0].commits = commits(&[(START, 0)]);
    nodes[2].reads = times(&[(START, 5000)]);
    let measurement = measure(nodes);
    assert_eq!((measurement.write_outage_ms, measurement.read_outage_ms), (20_000, Some(15_000)));
    assert_eq!(phases(&measurement), [20_000, 0, 0, 0]);
}

#[test]
fn only_acknowledged_rows_can_be_lost() {
    let mut nodes = cluster(&[]);
    nodes[2].writes = vec![(-20, 0), (0, 1), (500, 3), (520, 4)];
    nodes[2].reads.clear();
    let measurement = measure_with(nodes, 2, &BTreeSet::from([0, 2, 4, 5]));
    assert_eq!((measurement.acknowledged_rows, measurement.lost_rows, measurement.read_outage_ms), (4, 2, None));
}

#[test]
fn two_nodes_are_writable_only_if_both_acknowledge_commits_beyond_the_error_of_the_clocks() {
    let mut nodes = failover([5000, 5400, 6000, 6100]);
    nodes[0].server.truncate(1);
    nodes[0].commits.push((20, 9000));
    assert!(measure(nodes.clone()).two_writable.is_empty(), "the commit of the former leader hung");
    nodes[0].commits = commits(&[(START, 5500)]);
    assert_eq!(measure(nodes.clone()).two_writable, [Span { from_ms: 5400, to_ms: 5498 }]);
    assert!(measure_with(nodes, 50, &BTreeSet::new()).two_writable.is_empty());
}

#[test]
fn the_times_of_a_host_are_converted() {
    let samples =
        Samples { ended_ms: 7300, commits: vec![(7100, 7110)], vip: vec![(6900, true)], ..Samples::default() };
    let offset = Offset::of_exchange(100, 5105, 110);
    let recording = Recording::new(NodeName::new("db01").unwrap(), samples, offset, 2000);
    assert_eq!((recording.error_ms, &recording.samples.commits), (6, &vec![(100, 110)]));
    assert_eq!(recording.vip_periods(), [Span { from_ms: -100, to_ms: 300 }]);
}

fn ordered_times() -> impl Strategy<Value = Vec<i64>> {
    prop::collection::btree_set(START..END, 0..30).prop_map(|times| times.into_iter().collect())
}

fn any_samples() -> impl Strategy<Value = Samples> {
    let lists = (ordered_times(), ordered_times(), ordered_times(), ordered_times(), ordered_times());
    lists.prop_map(|(writes, acknowledged, member, routed, vip)| Samples {
        ended_ms: END,
        writes: [START - 1].into_iter().chain(writes).zip(0..).collect(),
        commits: acknowledged.into_iter().map(|time| (time - 1, time)).collect(),
        member: member.into_iter().zip([Follower, Leader, Unknown, Restarting].into_iter().cycle()).collect(),
        routes: routed.into_iter().map(|time| (time, vec![format!("db0{}", time.rem_euclid(4))])).collect(),
        vip: vip.into_iter().map(|time| (time, time % 2 == 0)).collect(),
        ..Samples::default()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_phases_add_up_to_the_outage_for_any_samples(nodes in prop::array::uniform3(any_samples())) {
        let measurement = measure(nodes);
        prop_assert_eq!(phases(&measurement).iter().sum::<u64>(), measurement.write_outage_ms);
        prop_assert!(measurement.write_outage_ms <= measurement.timeline.span.length_ms());
        for periods in [&measurement.timeline.writes, &measurement.two_writable] {
            prop_assert!(periods.iter().zip(periods.iter().skip(1)).all(|(one, next)| one.to_ms < next.from_ms));
        }
    }

    #[test]
    fn the_phases_of_any_failover_are_found(lengths in prop::array::uniform4(100..4000_i64)) {
        let mut end = 0;
        let measurement = measure(failover(lengths.map(|length| {
            end += length;
            end
        })));
        prop_assert_eq!(phases(&measurement), lengths.map(i64::unsigned_abs));
        prop_assert!(measurement.two_writable.is_empty());
    }

    #[test]
    fn the_true_offset_is_within_the_error(
        ahead in -100_000..100_000_i64, drift in -50..50_i64, delays in prop::array::uniform4(0..300_i64),
    ) {
        let [first_out, first_back, last_out, last_back] = delays;
        let first = Offset::of_exchange(0, first_out + ahead, first_out + first_back);
        let last = Offset::of_exchange(END, END + last_out + ahead + drift, END + last_out + last_back);
        let offset = first.until(last);
        for actual in [ahead, ahead + drift] {
            prop_assert!((offset.ahead_ms - actual).abs() <= offset.error_ms);
        }
    }
}
