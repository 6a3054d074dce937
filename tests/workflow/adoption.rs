//! `adopt`, `adopt --undo` and `adopt --finish`.

use quorate::cluster::NodeName;
use quorate::plan::adoption::CONSENTS;
use quorate::protocol::Side;
use quorate::workflow::adoption::{Adoption, DIRECT_CLIENTS, Goal};

use super::interruption::{Scenario, assert_safe, next_command};
use super::{User, unfinished};
use crate::fake::bench::Bench;
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Origin, Shared};

/// The fake hosts have no configuration to compare with the inventory. The checks of the hosts and of their health stay in effect.
const CONFIGURATION_CHECKS: [&str; 7] =
    ["adopt.server", "adopt.role", "adopt.unit", "adopt.patroni", "adopt.etcd", "adopt.proxy", "adopt.inventory"];

const CLUSTERS: [Origin; 3] = [Origin::OwnEtcd, Origin::CompatibleEtcd, Origin::ExternalDcs];
const ORIGINS: [Origin; 4] = [Origin::OwnEtcd, Origin::CompatibleEtcd, Origin::ExternalDcs, Origin::SingleServer];

/// The hosts in some state, and how they got there.
struct Case<'a> {
    bench: &'a Bench,
    world: Shared,
    name: String,
}

fn bench() -> Bench {
    let mut bench = Bench::new();
    bench.ignored.extend(CONSENTS.iter().chain(&CONFIGURATION_CHECKS).map(|id| (*id).to_owned()));
    bench
}

fn leader() -> NodeName {
    NodeName::new("db01").unwrap()
}

impl<'a> Case<'a> {
    /// Returns the hosts on which a command usually begins.
    fn before(bench: &'a Bench, origin: Origin, goal: Goal) -> Self {
        let world = bench.world().running_without_quorate(&bench.cluster, origin);
        let case = Self { bench, world, name: format!("{origin:?}, {goal:?}") };
        if goal != Goal::Adopt {
            case.reach(Goal::Adopt);
            case.world.with(|world| (world.seen, world.adoption().switches) = (Vec::new(), 0));
        }
        case
    }

    fn branch(&self, name: &str) -> Self {
        Self { bench: self.bench, world: self.world.copy(), name: format!("{}, {name}", self.name) }
    }

    fn run(&self, goal: Goal, skipped: &[NodeName]) -> Result<(), (u8, String)> {
        let command = &|| Adoption::new(goal, skipped.iter().cloned().collect());
        Scenario { bench: self.bench, hosts: &self.world, command }.run(&self.world)
    }

    #[track_caller]
    fn assert_healthy(&self, goal: Goal) {
        assert_safe(&self.world, &self.name);
        let side = if goal == Goal::Undo { Side::Old } else { Side::New };
        assert_eq!(self.world.with(|world| world.adoption().defects(side)), [""; 0], "{}", self.name);
    }

    /// Runs a command, which must succeed and leave a healthy cluster with the right record.
    #[track_caller]
    fn reach(&self, goal: Goal) {
        let (world, name) = (&self.world, &self.name);
        assert_eq!(self.run(goal, &[]), Ok(()), "{name}: {goal:?}");
        self.assert_healthy(goal);
        let is_open = goal == Goal::Adopt;
        assert_eq!(next_command(world).as_deref(), is_open.then_some("adopt --finish"), "{name}: {goal:?}");
        assert_eq!(world.with(|world| world.adoption().has_files()), is_open, "{name}: {goal:?}");
        assert!(
            world.machines().values().all(|host| host.owner.is_empty() == (goal == Goal::Undo)),
            "{name}: {goal:?}"
        );
    }

    /// Requires that `adopt` and `--undo` both lead out of this state.
    #[track_caller]
    fn assert_both_ways_lead_out(&self, check: impl Fn(&Self)) {
        for goal in [Goal::Adopt, Goal::Undo] {
            let case = self.branch(&format!("then {goal:?}"));
            case.reach(goal);
            check(&case);
        }
    }

    #[track_caller]
    fn assert_no_failover(&self) {
        let found = self.world.with(|world| (world.adoption().primary().cloned(), world.adoption().promotions));
        assert_eq!(found, (Some(leader()), 0), "{}", self.name);
    }

    fn interrupt_everywhere(&self, sweep: Sweep, goal: Goal, check: impl Fn(&Self)) {
        let command = &|| Adoption::new(goal, [].into());
        Scenario { bench: self.bench, hosts: &self.world, command }.interrupt_everywhere(sweep, |world, name| {
            check(&Self { bench: self.bench, world: world.clone(), name: format!("{}, {name}", self.name) });
        });
    }

    /// Returns the states that a command leaves if it is killed before one of the stages that change the services.
    fn killed_before_each_stage(&self, goal: Goal) -> impl Iterator<Item = Self> {
        let kill = move |case: &Self, boundary| {
            let user = User::new(&case.world);
            user.killed_at.set(boundary);
            let _ = user.run(self.bench, &mut Adoption::new(goal, [].into()));
            user.boundaries.take()
        };
        let stages = kill(&self.branch("complete"), None).into_iter().enumerate().step_by(2);
        let killed = move |(number, stage)| {
            let case = self.branch(&format!("killed before {stage}"));
            kill(&case, Some(number));
            case
        };
        stages.skip_while(|(_, stage)| *stage != "pause").map(killed)
    }

    /// Returns the states that it leaves if a step fails after it has stopped a service.
    fn failed_between_the_sides(&self, sweep: Sweep, goal: Goal) -> Vec<Self> {
        let whole = self.branch("complete");
        whole.reach(goal);
        let failed = |number| {
            let case = self.branch(&format!("switch {number} fails"));
            case.world.with(|world| world.adoption().fails_halfway = Some(number));
            assert!(case.run(goal, &[]).is_err(), "{}", case.name);
            case
        };
        sweep.select(0..whole.world.with(|world| world.adoption().switches)).into_iter().map(failed).collect()
    }

    fn is_failover_off(&self) -> bool {
        self.world.with(|world| world.adoption().is_failover_off())
    }

    fn set_power(&self, hosts: &[NodeName], is_on: bool, seconds: f64) {
        self.world.with(|world| {
            for host in hosts {
                world.set_power(host, is_on);
            }
            world.pass(seconds);
        });
    }
}

fn both_directions(sweep: Sweep, origins: &[Origin]) -> Vec<(Origin, Goal)> {
    sweep.select_at_most(1, origins.iter().flat_map(|origin| [(*origin, Goal::Adopt), (*origin, Goal::Undo)]))
}

/// Passes the states without automatic failover to `check` that an interrupted `adopt` or `--undo` leaves.
fn while_failover_is_off(sweep: Sweep, origins: &[Origin], check: impl Fn(&Case<'_>)) {
    let bench = &bench();
    for (origin, goal) in both_directions(sweep, origins) {
        let before = Case::before(bench, origin, goal);
        let cases = before.killed_before_each_stage(goal).chain(before.failed_between_the_sides(sweep, goal));
        sweep.select_at_most(2, cases.filter(Case::is_failover_off)).iter().for_each(&check);
    }
}

#[test]
fn each_origin_is_adopted_undone_and_finished() {
    let bench = &bench();
    for origin in ORIGINS {
        let case = Case::before(bench, origin, Goal::Adopt);
        for goal in [Goal::Adopt, Goal::Undo, Goal::Adopt, Goal::Adopt, Goal::Finish] {
            case.reach(goal);
        }
        case.assert_no_failover();
    }
}

fn interrupt_a_change_of_sides(sweep: Sweep, before: &Case<'_>, goal: Goal) {
    before.interrupt_everywhere(sweep, goal, |case| {
        // `status` names the interrupted command, unless the cluster is healthy on one side.
        match next_command(&case.world).as_deref() {
            Some("adopt --finish") => case.assert_healthy(Goal::Adopt),
            Some(command) => assert_eq!(command, goal.command().as_str(), "{}", case.name),
            None => {
                case.assert_healthy(Goal::Undo);
                assert!(!case.world.with(|world| world.adoption().has_files()), "{}", case.name);
            }
        }
        if let Some(found) = unfinished(&case.world).filter(|_| goal == Goal::Adopt) {
            assert_eq!(found.record.cancel, "adopt --undo", "{}", case.name);
        }
        case.assert_both_ways_lead_out(Case::assert_no_failover);
    });
}

fn an_interrupted_adoption_can_be_repeated_or_undone(sweep: Sweep) {
    interrupt_a_change_of_sides(sweep, &Case::before(&bench(), Origin::OwnEtcd, Goal::Adopt), Goal::Adopt);
}
sweep!(an_interrupted_adoption_can_be_repeated_or_undone);

/// The preparation does not depend on the DCS, so these runs begin after it.
fn an_interrupted_adoption_with_another_dcs_can_be_repeated_or_undone(sweep: Sweep) {
    let bench = &bench();
    for origin in sweep.select_at_most(1, [Origin::CompatibleEtcd, Origin::ExternalDcs]) {
        let prepared = Case::before(bench, origin, Goal::Adopt).killed_before_each_stage(Goal::Adopt).next().unwrap();
        prepared.world.with(|world| world.seen.clear());
        interrupt_a_change_of_sides(sweep, &prepared, Goal::Adopt);
    }
}
sweep!(an_interrupted_adoption_with_another_dcs_can_be_repeated_or_undone);

fn an_interrupted_adoption_of_a_single_server_can_be_repeated_or_undone(sweep: Sweep) {
    interrupt_a_change_of_sides(sweep, &Case::before(&bench(), Origin::SingleServer, Goal::Adopt), Goal::Adopt);
}
sweep!(an_interrupted_adoption_of_a_single_server_can_be_repeated_or_undone);

fn an_interrupted_undo_can_be_repeated_or_reversed(sweep: Sweep) {
    for origin in sweep.select_at_most(1, ORIGINS) {
        interrupt_a_change_of_sides(sweep, &Case::before(&bench(), origin, Goal::Undo), Goal::Undo);
    }
}
sweep!(an_interrupted_undo_can_be_repeated_or_reversed);

fn an_interrupted_finish_can_be_repeated(sweep: Sweep) {
    Case::before(&bench(), Origin::OwnEtcd, Goal::Finish).interrupt_everywhere(sweep, Goal::Finish, |case| {
        let Some(record) = unfinished(&case.world).map(|found| found.record) else {
            assert!(!case.world.with(|world| world.adoption().has_files()), "{}", case.name);
            return case.assert_healthy(Goal::Finish);
        };
        assert_eq!(record.resume.as_deref(), Some("adopt --finish"), "{}", case.name);
        let undone = case.branch("then Undo");
        if record.cancel.is_empty() {
            let (code, error) = undone.run(Goal::Undo, &[]).unwrap_err();
            assert!(code == 5 && error.contains("adopt --finish"), "{}: {error}", case.name);
        } else {
            undone.reach(Goal::Undo);
        }
        case.reach(Goal::Finish);
    });
}
sweep!(an_interrupted_finish_can_be_repeated);

fn a_service_that_is_left_between_the_sides_can_reach_either(sweep: Sweep) {
    let bench = &bench();
    for (origin, goal) in both_directions(sweep, &ORIGINS) {
        for case in Case::before(bench, origin, goal).failed_between_the_sides(sweep, goal) {
            case.assert_both_ways_lead_out(Case::assert_no_failover);
        }
    }
}
sweep!(a_service_that_is_left_between_the_sides_can_reach_either);

fn a_reboot_while_failover_is_off_keeps_the_primary(sweep: Sweep) {
    while_failover_is_off(sweep, &ORIGINS, |case| {
        let all: Vec<NodeName> = case.world.machines().into_keys().collect();
        for hosts in sweep.select_at_most(1, [&all[..1], &all[1..2], &all]) {
            let case = case.branch(&format!("{hosts:?} reboot"));
            case.set_power(hosts, false, 20.0);
            case.set_power(hosts, true, 20.0);
            case.assert_both_ways_lead_out(Case::assert_no_failover);
        }
    });
}
sweep!(a_reboot_while_failover_is_off_keeps_the_primary);

fn a_lost_leader_is_skipped_and_joins_later(sweep: Sweep) {
    while_failover_is_off(sweep, &CLUSTERS, |case| {
        case.set_power(&[leader()], false, 5.0);
        for goal in [Goal::Adopt, Goal::Undo] {
            let case = case.branch(&format!("then {goal:?}"));
            assert!(case.run(goal, &[]).is_err(), "{}", case.name);
            assert_eq!(case.run(goal, &[leader()]), Ok(()), "{}", case.name);
            case.assert_healthy(goal);
            case.set_power(&[leader()], true, 60.0);
            case.branch("the host is back").assert_both_ways_lead_out(|_| ());
            match case.run(Goal::Finish, &[]) {
                Ok(()) => case.assert_healthy(Goal::Finish),
                Err((code, error)) => assert_eq!(code, 5, "{}: {error}", case.name),
            }
        }
    });
}
sweep!(a_lost_leader_is_skipped_and_joins_later);

fn a_lost_standby_is_skipped_and_joins_later(sweep: Sweep) {
    let standby = &[NodeName::new("db02").unwrap()];
    while_failover_is_off(sweep, &CLUSTERS, |case| {
        case.set_power(standby, false, 5.0);
        for goal in [Goal::Adopt, Goal::Undo] {
            let case = case.branch(&format!("then {goal:?}"));
            assert_eq!(case.run(goal, standby), Ok(()), "{}", case.name);
            case.assert_healthy(goal);
            case.set_power(standby, true, 60.0);
            case.branch("the host is back").assert_both_ways_lead_out(Case::assert_no_failover);
        }
    });
}
sweep!(a_lost_standby_is_skipped_and_joins_later);

fn a_skipped_leader_that_still_runs_is_not_failed_over(sweep: Sweep) {
    while_failover_is_off(sweep, &CLUSTERS, |case| {
        case.world.with(|world| world.set_reachable(&leader(), false));
        for goal in [Goal::Adopt, Goal::Undo] {
            let case = case.branch(&format!("then {goal:?} without it"));
            assert!(case.run(goal, &[leader()]).is_err(), "{}", case.name);
            case.assert_no_failover();
            case.world.with(|world| world.set_reachable(&leader(), true));
            case.assert_both_ways_lead_out(Case::assert_no_failover);
        }
    });
}
sweep!(a_skipped_leader_that_still_runs_is_not_failed_over);

/// After an undo has replaced the leader's Patroni, the pin is gone, and an external DCS lets the keys of the standbys expire.
#[test]
fn a_skipped_leader_that_still_runs_keeps_its_synchronous_standby() {
    let bench = &bench();
    let adopted = Case::before(bench, Origin::ExternalDcs, Goal::Undo);
    let case = adopted.killed_before_each_stage(Goal::Undo).find(|case| case.name.ends_with("resume")).unwrap();
    case.world.with(|world| world.set_reachable(&leader(), false));
    let (_, error) = case.run(Goal::Adopt, &[leader()]).unwrap_err();
    assert_safe(&case.world, &case.name);
    assert!(error.contains("db02 still streams from"), "{error}");
}

#[test]
fn the_replicas_get_time_to_notice_that_the_leader_is_off() {
    let bench = &bench();
    let before = Case::before(bench, Origin::OwnEtcd, Goal::Adopt);
    for stage in ["etcd", "resume"] {
        let case = before.killed_before_each_stage(Goal::Adopt).find(|case| case.name.ends_with(stage)).unwrap();
        case.set_power(&[leader()], false, 5.0);
        case.world.with(|world| world.adoption().keep_dead_stream(leader()));
        assert_eq!(case.run(Goal::Adopt, &[leader()]), Ok(()), "{}", case.name);
        case.assert_healthy(Goal::Adopt);
    }
}

#[test]
fn finish_needs_consent_while_a_client_connects_directly() {
    let mut bench = bench();
    let case = Case::before(&bench, Origin::OwnEtcd, Goal::Finish);
    let proxy = bench.cluster.nodes[1].address.to_string();
    case.world.with(|world| world.adoption().clients = vec![proxy.clone(), "192.0.2.7".to_owned()]);
    let (code, error) = case.run(Goal::Finish, &[]).unwrap_err();
    assert!(code == 5 && error.contains(DIRECT_CLIENTS) && error.contains("192.0.2.7"), "{error}");
    case.branch("refused").reach(Goal::Undo);

    let moved = case.branch("the client has moved");
    moved.world.with(|world| world.adoption().clients = vec![proxy]);
    moved.reach(Goal::Finish);

    let Case { world, name, .. } = case;
    bench.ignored.insert(DIRECT_CLIENTS.to_owned());
    Case { bench: &bench, world, name }.reach(Goal::Finish);
}

#[test]
fn apply_is_refused_until_the_adoption_ends() {
    let bench = &bench();
    let adopted = Case::before(bench, Origin::OwnEtcd, Goal::Undo);
    let undoing = adopted.killed_before_each_stage(Goal::Undo).find(Case::is_failover_off).unwrap();
    for (case, command) in [(adopted, "quorate adopt --finish"), (undoing, "quorate adopt --undo")] {
        let error = bench.run(&case.world).outcome.unwrap_err();
        let findings = format!("{:?}", error.findings());
        assert!(error.exit_code() == 5 && findings.contains(command), "{}: {findings}", case.name);
    }
}
