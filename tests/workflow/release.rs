//! `os prepare`, `os crossover`, and the commands that meet a cluster with two releases.

use std::sync::OnceLock;

use quorate::cluster::{NodeName, PackageSource, Version};
use quorate::health::{Finding, Level};
use quorate::plan::Operation;
use quorate::workflow::release::{Crossing, Goal, Preparation};

use super::interruption::{Scenario, assert_safe, next_command};
use super::{User, unfinished};
use crate::fake::bench::{Bench, changed};
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Indexes, Shared, World};

/// The rules of an ordinary index and of one on `lower()`, in the default locale.
const PLAIN: &[&str] = &["utf8_order"];
const LOWER: &[&str] = &["utf8_order", "utf8_classes"];

const NONE: [&str; 0] = [];

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

struct Case {
    bench: Bench,
    world: Shared,
}

impl Case {
    /// Returns a cluster on Debian 12 whose leader is db01.
    fn new(index_rules: &[&'static str]) -> Self {
        static INSTALLED: OnceLock<World> = OnceLock::new();
        let bench = changed(|cluster| {
            (cluster.postgresql.packages, cluster.postgresql.version) = (PackageSource::Pgdg, Some(17));
        });
        let mut facts = bench.facts();
        for facts in facts.values_mut() {
            facts.os.version = Version::parse("12").unwrap();
        }
        bench.fill_for(&facts);
        let install = || {
            let world = bench.world();
            world.with(|world| _ = world.releases());
            bench.run(&world).outcome.unwrap();
            world.with(|world| world.clone())
        };
        let world = Shared::of(INSTALLED.get_or_init(install).clone());
        world.with(|world| world.releases().index_rules = index_rules.to_vec());
        Self { bench, world }
    }

    /// Returns a cluster in which db03 is restricted.
    fn restricted() -> Self {
        let case = Self::new(LOWER);
        case.upgrade("db03");
        case.world.with(|world| world.seen.clear());
        case
    }

    fn prepare(&self, node: &str, is_canceled: bool) -> Result<(), (u8, String)> {
        let command = &|| Preparation::new(name(node), is_canceled);
        Scenario { bench: &self.bench, hosts: &self.world, command }.run(&self.world)
    }

    fn replace_system(&self, node: &str) {
        self.world.with(|world| {
            world.releases().upgraded.insert(name(node));
            world.releases().awaiting_apply.insert(name(node));
        });
    }

    #[track_caller]
    fn apply(&self) {
        self.bench.run(&self.world).outcome.unwrap();
        self.assert_settled(&self.world, "after apply");
    }

    #[track_caller]
    fn upgrade(&self, node: &str) {
        assert_eq!(self.prepare(node, false), Ok(()));
        self.assert_settled(&self.world, "after the preparation");
        self.replace_system(node);
        self.apply();
    }

    fn cross(&self, world: &Shared, goal: Goal) -> Result<(), (u8, String)> {
        Scenario { bench: &self.bench, hosts: world, command: &|| Crossing::new(goal, [].into()) }.run(world)
    }

    #[track_caller]
    fn assert_settled(&self, world: &Shared, case: &str) {
        assert_safe(world, case);
        assert_eq!(unfinished(world), None, "{case}");
        let actions = self.bench.plan(world).unwrap().actions;
        assert_eq!(actions.iter().map(|action| &action.id).collect::<Vec<_>>(), NONE, "{case}");
        world.with(|world| {
            assert!(!world.releases().is_subscription_disabled, "{case}");
            assert!(
                world.members.keys().all(|node| world.is_closed(node) == world.has_tag(node, "nofailover")),
                "{case}"
            );
        });
    }

    fn warnings(&self) -> Vec<&'static str> {
        let findings = self.bench.verify(&self.world).unwrap();
        findings.iter().filter(|finding| finding.level != Level::Ok).map(|finding| finding.id).collect()
    }

    fn next_step(&self) -> String {
        let findings = self.bench.verify(&self.world).unwrap();
        findings.iter().find(|finding| finding.id == "os.mixed").unwrap().remedy.english().to_owned()
    }

    fn refusals(&self, operation: &Operation) -> Vec<Finding> {
        self.bench.operate(&self.world, operation).outcome.unwrap_err().findings().to_vec()
    }
}

/// Returns the leader, the restricted nodes, and the state of the indexes.
fn roles(world: &Shared) -> (String, String, Indexes) {
    world.with(|world| {
        let is_restricted =
            |node: &&NodeName| world.has_tag(node, "nofailover") && world.has_tag(node, "noloadbalance");
        let restricted: Vec<&str> = world.members.keys().filter(is_restricted).map(NodeName::as_str).collect();
        (world.leader.as_ref().unwrap().to_string(), restricted.join(" "), world.releases().indexes)
    })
}

#[track_caller]
fn assert_roles(world: &Shared, leader: &str, restricted: &str, indexes: Indexes) {
    assert_eq!(roles(world), (leader.to_owned(), restricted.to_owned(), indexes));
}

#[test]
fn with_the_default_locale_one_switchover_is_enough() {
    let case = Case::new(PLAIN);
    assert!(case.prepare("db01", false).unwrap_err().1.contains("change.leader"));
    assert_eq!(case.prepare("db03", false), Ok(()));
    assert_roles(&case.world, "db01", "db03", Indexes::Old);
    assert!(case.prepare("db02", false).unwrap_err().1.contains("the upgrade of db03 is not finished"));
    assert_eq!(case.prepare("db03", true), Ok(()));
    assert_roles(&case.world, "db01", "", Indexes::Old);

    case.upgrade("db03");
    assert_roles(&case.world, "db01", "", Indexes::Old);
    assert_eq!(case.warnings(), ["os.mixed"]);
    assert_eq!(case.cross(&case.world, Goal::Cross), Ok(()));
    case.upgrade("db02");
    assert!(case.next_step().starts_with("Run `quorate switchover --to db02`"));
    case.bench.operate(&case.world, &Operation::Switchover(Some(name("db02")))).outcome.unwrap();
    case.upgrade("db01");
    assert_roles(&case.world, "db02", "", Indexes::Old);
    assert_eq!((case.warnings(), case.world.with(|world| world.switchovers)), (NONE.to_vec(), 1));
}

#[test]
fn an_index_on_lower_needs_a_crossover_which_never_leads_back() {
    let case = Case::restricted();
    assert_roles(&case.world, "db01", "db03", Indexes::Old);
    assert_eq!(case.refusals(&Operation::Switchover(Some(name("db03"))))[0].id, "change.candidate");
    // A canceled preparation does not lift the restriction.
    for is_canceled in [false, true] {
        assert_eq!(case.prepare("db03", is_canceled), Ok(()));
    }
    assert!(case.next_step().starts_with("Run `quorate os prepare db02`"));
    case.upgrade("db02");
    assert_roles(&case.world, "db01", "db02 db03", Indexes::Old);
    assert_eq!(case.warnings(), ["route.empty", "os.mixed"]);
    assert!(case.next_step().starts_with("Run `quorate os crossover`"));
    for _ in 0..2 {
        assert_eq!(case.cross(&case.world, Goal::Cross), Ok(()));
        case.assert_settled(&case.world, "after the crossover");
        assert_eq!((roles(&case.world).1.as_str(), roles(&case.world).2), ("db01", Indexes::New));
    }
    assert!(case.next_step().starts_with("Run `quorate os prepare db01`"));
    case.world.with(|world| world.releases().not_restarted.insert(name("db01")));
    case.upgrade("db01");
    assert_eq!(roles(&case.world).1, "db01");
    case.world.with(|world| world.releases().not_restarted.clear());
    case.apply();
    assert_eq!((roles(&case.world).1.as_str(), case.warnings()), ("", NONE.to_vec()));
}

#[test]
fn the_rehearsal_finds_a_duplicate_and_without_it_the_cluster_stays_closed() {
    let mut case = Case::restricted();
    case.world.with(|world| world.releases().has_duplicate = true);
    for goal in [Goal::Rehearse, Goal::Cross] {
        let (code, error) = case.cross(&case.world, goal).unwrap_err();
        assert!(code == 5 && error.contains("os.rehearsal") && error.contains("public.names"), "{error}");
        case.assert_settled(&case.world, "after the rehearsal");
    }
    case.bench.ignored.insert("os.rehearsal".to_owned());
    assert!(case.cross(&case.world, Goal::Cross).unwrap_err().1.contains("public.names"));
    assert_eq!(case.cross(&case.world, Goal::Cancel).unwrap_err().0, 5);
    assert!(case.warnings().contains(&"os.crossover"));
    assert_eq!(case.refusals(&Operation::Switchover(None))[0].id, "change.workflow");
    case.world.with(|world| world.releases().has_duplicate = false);
    assert_eq!(case.cross(&case.world, Goal::Cross), Ok(()));
    case.assert_settled(&case.world, "after the repair");
    assert_roles(&case.world, "db03", "db01 db02", Indexes::New);
}

#[test]
fn a_transaction_that_is_prepared_during_the_switchover_reverses_the_crossover() {
    let case = Case::restricted();
    case.world.with(|world| world.releases().prepares_late = true);
    assert!(case.cross(&case.world, Goal::Cross).unwrap_err().1.contains("order 7"));
    case.assert_settled(&case.world, "after the reversal");
    assert_eq!((roles(&case.world).1.as_str(), roles(&case.world).2), ("db03", Indexes::Old));
}

#[test]
fn an_old_node_that_is_promoted_during_the_rebuild_rebuilds_all_indexes() {
    let mut case = Case::restricted();
    case.bench.ignored.insert("os.rehearsal".to_owned());
    case.world.with(|world| world.releases().has_duplicate = true);
    let unrestricted = case.world.with(|world| world.members[&name("db02")].tags.clone());
    case.cross(&case.world, Goal::Cross).unwrap_err();
    // It was unreachable when the others were restricted.
    case.world.with(|world| {
        (world.releases().has_duplicate, world.releases().is_unchecked) = (false, true);
        world.members.get_mut(&name("db02")).unwrap().tags = unrestricted;
        world.leader = Some(name("db02"));
    });
    assert_eq!(case.cross(&case.world, Goal::Cross), Ok(()));
    assert_roles(&case.world, "db02", "db03", Indexes::Old);
}

#[test]
fn hosts_that_were_upgraded_without_preparation_have_a_way_out() {
    let case = Case::new(LOWER);
    case.world.with(|world| world.releases().is_unchecked = true);
    case.replace_system("db03");
    case.apply();
    assert_roles(&case.world, "db01", "db03", Indexes::Old);
    for node in ["db01", "db02"] {
        case.replace_system(node);
    }
    assert!(case.cross(&case.world, Goal::Cross).unwrap_err().1.contains("quorate apply"));
    case.apply();
    assert_roles(&case.world, "db01", "", Indexes::Old);
    assert_eq!(case.warnings(), ["postgresql.collation"]);
    assert_eq!(case.cross(&case.world, Goal::Cross), Ok(()));
    case.assert_settled(&case.world, "after the crossover");
    assert_roles(&case.world, "db01", "", Indexes::New);
    assert_eq!(case.warnings(), NONE);
}

#[test]
fn a_failover_to_a_restricted_node_names_the_indexes_at_risk() {
    let case = Case::restricted();
    case.world.with(|world| {
        world.releases().is_unchecked = true;
        world.lock_expired = 0.0..f64::INFINITY;
    });
    let (observation, _) = case.bench.preview(&case.world).unwrap();
    let failover = Operation::Failover(name("db03"));
    let effect = failover.actions(&case.bench.cluster, &observation.cluster_state).remove(0).effect;
    assert!(effect.english().contains("index public.names in database shop"), "{effect:?}");
    case.bench.operate(&case.world, &failover).outcome.unwrap();
    assert_roles(&case.world, "db03", "", Indexes::Old);
    assert!(case.warnings().contains(&"postgresql.collation"));
    assert_eq!(case.cross(&case.world, Goal::Cross), Ok(()));
    case.assert_settled(&case.world, "after the crossover");
    assert_roles(&case.world, "db03", "db01 db02", Indexes::New);
}

#[test]
fn a_first_installation_on_two_releases_is_refused() {
    let case = Case::new(PLAIN);
    let world = case.bench.world();
    world.with(|world| world.releases().upgraded.insert(name("db02")));
    let error = case.bench.run(&world).outcome.unwrap_err();
    assert!(error.findings().iter().any(|finding| (finding.id, finding.level) == ("os.mixed", Level::Down)), "{error}");
}

/// Requires that the crossover can be completed, and that it can be canceled unless a `REINDEX` may have run.
fn assert_both_ways_lead_out(case: &Case, world: &Shared, name: &str) {
    let is_complete = unfinished(world).is_none() && roles(world).2 == Indexes::New;
    match next_command(world) {
        Some(command) => assert_eq!(command, "os crossover", "{name}"),
        None => case.assert_settled(world, name),
    }
    let canceled = world.copy();
    match case.cross(&canceled, Goal::Cancel) {
        Ok(()) if is_complete => {}
        Ok(()) => {
            case.assert_settled(&canceled, name);
            assert_eq!((roles(&canceled).1.as_str(), roles(&canceled).2), ("db03", Indexes::Old), "{name}");
        }
        Err((code, error)) => assert!(code == 5 && error.contains("has begun to rebuild"), "{name}: {error}"),
    }
    assert_eq!(case.cross(world, Goal::Cross), Ok(()), "{name}");
    case.assert_settled(world, name);
    assert_eq!(roles(world), ("db03".to_owned(), "db01 db02".to_owned(), Indexes::New), "{name}");
}

fn an_interrupted_crossover_can_be_continued_or_canceled(sweep: Sweep) {
    let case = &Case::restricted();
    let command = &|| Crossing::new(Goal::Cross, [].into());
    Scenario { bench: &case.bench, hosts: &case.world, command }
        .interrupt_everywhere(sweep, |world, name| assert_both_ways_lead_out(case, world, name));
}
sweep!(an_interrupted_crossover_can_be_continued_or_canceled);

fn an_interrupted_cancellation_can_be_repeated_or_reversed(sweep: Sweep) {
    let case = &Case::restricted();
    let user = User::new(&case.world);
    let whole = case.world.copy();
    let complete = User::new(&whole);
    complete.run(&case.bench, &mut Crossing::new(Goal::Cross, [].into())).unwrap();
    user.killed_at.set(complete.boundaries.take().iter().rposition(|stage| *stage == "close-leader"));
    let _ = user.run(&case.bench, &mut Crossing::new(Goal::Cross, [].into()));
    assert_roles(&case.world, "db03", "db01 db02", Indexes::Old);
    case.world.with(|world| world.seen.clear());
    let command = &|| Crossing::new(Goal::Cancel, [].into());
    Scenario { bench: &case.bench, hosts: &case.world, command }
        .interrupt_everywhere(sweep, |world, name| assert_both_ways_lead_out(case, world, name));
}
sweep!(an_interrupted_cancellation_can_be_repeated_or_reversed);
