//! A run that fails at any one command, in any one way: it ends with the right exit code, and the same run again converges.
//!
//! The hosts are fakes that keep state (`fake/`): here the order and the outcome are proven, not the scripts.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeMap;

use quorate::apply::ApplyError;
use quorate::cluster::NodeName;
use quorate::health::{Level, Verdict};
use quorate::host::Command;
use quorate::observe::{Event, ObserveError};

use crate::fake;
use crate::fake::bench::{Bench, Ran};
use crate::fake::distinct::States;
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Fault, Machine, Shared, asks};

/// Runs again without a fault: everything well, and a third run changes nothing.
fn converges(bench: &Bench, world: &Shared, after: &str) {
    world.with(|world| world.assert_fault_fired());
    let outcome =
        bench.run(world).outcome.unwrap_or_else(|error| panic!("after {after}: {error} {:?}", error.detail()));
    assert_eq!(Verdict::of(&outcome.findings).level(), Level::Ok, "after {after}: {:?}", outcome.findings);
    let before = machines(world);
    let left: Vec<_> = before
        .iter()
        .flat_map(|(name, machine)| machine.staged.keys().map(move |path| format!("{name}:{path}")))
        .collect();
    assert!(left.is_empty(), "after {after}: staged files were left: {left:?}");
    for (name, machine) in &before {
        let creates = machine.live["/etc/patroni/patroni.yml"].text().contains("\nbootstrap:");
        assert!(!creates, "after {after}: {name} keeps a file that could create a second database");
    }
    let from = world.with(|world| world.seen.len());
    let again = bench.run(world).outcome.unwrap();
    assert!(!again.changed, "after {after}: the run after it did {:?}", world.ids(from));
    assert_eq!(machines(world), before);
    assert!(
        world.with(|world| world.violations.is_empty()),
        "after {after}: {:?}",
        world.with(|w| w.violations.clone())
    );
}

fn machines(world: &Shared) -> BTreeMap<NodeName, Machine> {
    world.machines()
}

#[test]
fn bare_hosts_become_a_cluster_and_the_next_run_has_nothing_to_do() {
    let bench = Bench::new();
    let world = bench.world();
    let Ran { outcome, events, .. } = bench.run(&world);
    assert!(outcome.unwrap().changed);
    assert_eq!(world.0.lock().unwrap().leader.as_ref(), Some(&bench.cluster.nodes[0].name));
    for machine in machines(&world).values() {
        let patroni = machine.live["/etc/patroni/patroni.yml"].text();
        assert!(!patroni.contains("\nbootstrap:"), "a file that could create a second database was left");
    }
    let phases: Vec<&str> = events
        .iter()
        .filter_map(|event| match event {
            Event::Phase { name } => Some(*name),
            _ => None,
        })
        .collect();
    assert_eq!(phases, ["observe", "fetch", "install", "activate", "verify"]);
    converges(&bench, &world, "the install");
}

/// Everything that can fail without harm comes before the first file goes live; all hosts' databases start after the stores.
#[test]
fn the_order_is_the_safe_one() {
    let bench = Bench::new();
    let world = bench.world();
    bench.run(&world).outcome.unwrap();
    let world = world.0.lock().unwrap();
    let starts =
        |command: &Command, unit: &str| command.id == "start" && String::from_utf8_lossy(&command.stdin).contains(unit);
    let ids: Vec<&str> = world.seen.iter().map(|(_, command)| command.id).collect();
    let live = ids.iter().position(|id| *id == "commit").unwrap();
    for harmless in ["install-packages", "make-accounts", "ship-program", "link-programs", "make-folders"] {
        assert!(ids.iter().rposition(|id| *id == harmless).unwrap() < live, "{harmless} after a file went live");
    }
    let first = |unit: &str| world.seen.iter().position(|(_, command)| starts(command, unit)).unwrap();
    let last = |unit: &str| world.seen.iter().rposition(|(_, command)| starts(command, unit)).unwrap();
    assert!(live < first("etcd.service") && last("etcd.service") < first("patroni.service"));
    assert!(last("patroni.service") < first("haproxy.service"));
    assert!(last("haproxy.service") < first("keepalived.service"));
    let starters: Vec<&str> = world
        .seen
        .iter()
        .filter(|(_, command)| starts(command, "patroni.service"))
        .map(|(name, _)| name.as_str())
        .collect();
    assert_eq!(starters[0], "db01", "another node than the first creates the database");
    let bootstraps = world.seen.iter().filter(|(_, c)| String::from_utf8_lossy(&c.stdin).contains("\nbootstrap:"));
    assert!(bootstraps.map(|(name, _)| name.as_str()).eq(["db01"]), "the section that creates a database travels once");
}

fn fails_everywhere(sweep: Sweep, fault: Fault) {
    let bench = Bench::new();
    let whole = bench.world();
    bench.run(&whole).outcome.unwrap();
    let ids = whole.ids(0);
    assert!(ids.len() > 60, "only {} commands", ids.len());
    let mut states = States::default();
    for (at, id) in sweep.select(ids.iter().enumerate()) {
        let world = bench.world();
        world.0.lock().unwrap().fault = Some((at, fault));
        let after = format!("{fault:?} at command {at}, {id:?}");
        let outcome = bench.run(&world).outcome;
        let struck = world.ids(at)[0];
        let code = outcome.as_ref().map_or_else(ApplyError::exit_code, |_| 0);
        let observing = matches!(struck, "survey" | "state");
        let expected: &[u8] = match fault {
            Fault::Code(_) if observing => &[1, 4],
            _ if observing || struck == "lock" => &[4],
            Fault::LostBefore | Fault::LostAfter if struck == "journal-end" => &[4],
            Fault::Code(80) if struck == "stage" => &[8],
            // A gate asks again; a question that fails once is no failure.
            _ if asks(struck) => &[0],
            _ => &[9],
        };
        assert!(expected.contains(&code), "{after}: exit code {code}, expected {expected:?}: {outcome:?}");
        if let Err(error) = &outcome {
            assert!(!error.hints().is_empty(), "{after}: no hint");
        }
        if (2..=8).contains(&code) && struck != "stage" {
            let untouched = machines(&world).values().all(|machine| *machine == Machine::default());
            assert!(untouched, "{after}: exit code {code} says that nothing was changed");
        }
        world.with(|world| world.assert_fault_fired());
        if states.is_new(&world) {
            converges(&bench, &world, &after);
        }
    }
}

fn a_command_that_fails_anywhere(sweep: Sweep) {
    fails_everywhere(sweep, Fault::Code(1));
}
sweep!(a_command_that_fails_anywhere);

fn a_line_that_breaks_before_a_command(sweep: Sweep) {
    fails_everywhere(sweep, Fault::LostBefore);
}
sweep!(a_line_that_breaks_before_a_command);

fn a_line_that_breaks_after_a_command(sweep: Sweep) {
    fails_everywhere(sweep, Fault::LostAfter);
}
sweep!(a_line_that_breaks_after_a_command);

/// A daemon that refuses its file: nothing is live, nothing runs, nothing staged is left on any host.
#[test]
fn a_refused_file_changes_nothing_that_serves() {
    let bench = Bench::new();
    let whole = bench.world();
    bench.run(&whole).outcome.unwrap();
    let ids = whole.ids(0);
    let live = ids.iter().position(|id| *id == "commit").unwrap();
    let staging: Vec<usize> = (0..live).filter(|at| ids[*at] == "stage").collect();
    assert_eq!(staging.len(), 3);
    for at in staging {
        let world = bench.world();
        world.0.lock().unwrap().fault = Some((at, Fault::Code(80)));
        let error = bench.run(&world).outcome.unwrap_err();
        assert!(matches!(error, ApplyError::Check(_)) && error.exit_code() == 8, "{error:?}");
        let detail = error.detail().unwrap();
        assert!(error.to_string().contains("failed validation") && detail == "the fake said so", "{error}: {detail}");
        for (name, machine) in machines(&world) {
            assert!(machine.staged.is_empty(), "{name} keeps staged files");
            assert!(machine.live.values().all(fake::Live::is_folder), "{name} has a live file");
            assert!(machine.units.values().all(|unit| !unit.runs()), "{name} runs something");
        }
        converges(&bench, &world, "a refused file");
    }
}

/// Patroni's file is judged once etcd serves: a refusal then leaves a run half-way, and the exit code says so.
#[test]
fn a_file_refused_after_etcd_was_started_is_half_way() {
    let bench = Bench::new();
    let whole = bench.world();
    bench.run(&whole).outcome.unwrap();
    let ids = whole.ids(0);
    let live = ids.iter().position(|id| *id == "commit").unwrap();
    let staging: Vec<usize> = (live..ids.len()).filter(|at| ids[*at] == "stage").collect();
    assert!(!staging.is_empty());
    for at in staging {
        let world = bench.world();
        world.0.lock().unwrap().fault = Some((at, Fault::Code(80)));
        let error = bench.run(&world).outcome.unwrap_err();
        assert!(matches!(error, ApplyError::Step(_)) && error.exit_code() == 9, "{error:?}");
        converges(&bench, &world, "a file refused half-way");
    }
}

/// A changed setting that a reload takes over, with the line breaking at every command: the reload is never forgotten.
fn a_change_is_reloaded_however_often_the_run_breaks(sweep: Sweep) {
    let mut bench = Bench::new();
    let changed = |bench: &mut Bench, seconds| bench.cluster.haproxy.timeout_client = seconds;
    let usual = bench.cluster.haproxy.timeout_client;
    let reload = |bench: &mut Bench, fault| {
        changed(bench, usual);
        let world = Bench::installed();
        let before = machines(&world);
        let from = world.0.lock().unwrap().seen.len();
        changed(bench, usual + 60);
        world.0.lock().unwrap().fault = fault;
        let outcome = bench.run(&world).outcome;
        (world, from, before, outcome)
    };
    let (world, from, before, outcome) = reload(&mut bench, None);
    assert!(outcome.unwrap().changed);
    // Questions that fail are asked again; only what acts can lose the reload.
    let seen = world.ids(0);
    for (name, machine) in machines(&world) {
        for (unit, state) in &machine.units {
            let was = &before[&name].units[unit];
            assert_eq!(state.reloaded_since(was), unit == "haproxy.service", "{unit} on {name}");
            assert!(!state.restarted_since(was), "{unit} on {name} was restarted");
        }
    }
    for at in sweep.select((from..seen.len()).filter(|at| !asks(seen[*at]))) {
        let (world, .., before, outcome) = reload(&mut bench, Some((at, Fault::LostBefore)));
        converges(&bench, &world, &format!("command {at}: {:?}", outcome.map_err(|error| error.to_string())));
        for (name, machine) in machines(&world) {
            let unit = "haproxy.service";
            let reloaded = machine.units[unit].reloaded_since(&before[&name].units[unit]);
            assert!(reloaded, "{unit} on {name} was not reloaded after a break at command {at}");
        }
    }
}
sweep!(a_change_is_reloaded_however_often_the_run_breaks);

/// A service that is only enabled anew runs already, so its start makes it read nothing.
#[test]
fn a_service_that_is_enabled_anew_is_reloaded_too() {
    let mut bench = Bench::new();
    let world = bench.world();
    bench.run(&world).outcome.unwrap();
    let before = machines(&world);
    let unit = "haproxy.service";
    for machine in world.0.lock().unwrap().machines.values_mut() {
        machine.units.get_mut(unit).unwrap().enabled = false;
    }
    bench.cluster.haproxy.timeout_client += 60;
    bench.run(&world).outcome.unwrap();
    for (name, machine) in machines(&world) {
        let state = &machine.units[unit];
        assert!(state.enabled && state.reloaded_since(&before[&name].units[unit]), "{name}");
    }
    converges(&bench, &world, "a service that was disabled");
}

/// Patroni does not let a node that may not lead create the database, so it must be another one's work.
#[test]
fn a_node_that_may_not_lead_does_not_create_the_database() {
    let mut bench = Bench::new();
    bench.cluster.nodes[0].tags.nofailover = true;
    let second = bench.cluster.nodes[1].name.clone();
    assert_eq!(bench.plan(&bench.world()).unwrap().bootstrap, Some(second.clone()));
    let world = bench.install();
    assert_eq!(world.with(|world| world.leader.clone()), Some(second));
}

/// A host that was installed anew is a voter without its data, though nothing on it says so: it joins the others as a new one.
#[test]
fn a_host_that_was_installed_anew_joins_the_others() {
    let bench = Bench::new();
    let world = Bench::installed();
    let lost = bench.cluster.nodes[1].name.clone();
    world.0.lock().unwrap().machines.insert(lost.clone(), fake::Machine::default());
    let plan = bench.plan(&world).unwrap();
    let ids: Vec<&str> = plan.actions.iter().map(|action| action.id.as_str()).collect();
    let (join, start) = (format!("{lost}/etcd/join"), format!("{lost}/patroni/start"));
    let place = |id: &str| ids.iter().position(|other| *other == id);
    assert!(place(&join).is_some() && place(&join) < place(&start), "{ids:?}");
    bench.run(&world).outcome.unwrap();
    assert!(bench.plan(&world).unwrap().is_empty());
}

/// One voter has lost its data and another is only stopped: with that one there is a majority again, which takes the first one in.
#[test]
fn a_stopped_voter_starts_before_another_joins() {
    let bench = Bench::new();
    let world = Bench::installed();
    let [lost, stopped] = [0, 1].map(|at: usize| bench.cluster.nodes[at].name.clone());
    {
        let machines = &mut world.0.lock().unwrap().machines;
        machines.insert(lost.clone(), fake::Machine::default());
        machines.get_mut(&stopped).unwrap().units.get_mut("etcd.service").unwrap().active = false;
    }
    let ran = bench.run(&world);
    ran.outcome.as_ref().unwrap();
    let etcd: Vec<String> = ran.done().into_iter().filter(|id| id.contains("/etcd/")).collect();
    // Without a quorum, the plan cannot know whether etcd is full.
    assert_eq!(etcd, [format!("{stopped}/etcd/start"), format!("{lost}/etcd/join"), "cluster/etcd/compact".to_owned()]);
    assert!(bench.plan(&world).unwrap().is_empty());
}

/// Patroni would learn of another place in etcd at its next start only, and then begin a second cluster.
#[test]
fn a_database_is_not_given_another_place() {
    let mut bench = Bench::new();
    let world = Bench::installed();
    let before = machines(&world);
    bench.cluster.patroni.namespace = quorate::cluster::Namespace::new("other").unwrap();
    let error = bench.run(&world).outcome.unwrap_err();
    let ApplyError::Observe(ObserveError::Refused(findings)) = &error else { panic!("{error:?}") };
    let ids: std::collections::BTreeSet<&str> = findings.iter().map(|finding| finding.id).collect();
    assert!(
        ids.contains("change.refused") && ids.is_subset(&["change.refused", "change.identity"].into()),
        "{findings:?}"
    );
    assert!(findings.iter().all(|finding| !finding.remedy.is_empty()));
    assert_eq!(error.exit_code(), 5);
    assert_eq!(machines(&world), before);
}

/// A daemon would start on the empty directory, beside its data.
#[test]
fn a_data_directory_is_not_moved() {
    let changes: [fn(&mut quorate::cluster::Cluster); 2] = [
        |cluster| cluster.postgresql.data_dir = Some("/var/lib/postgresql/17/elsewhere".into()),
        |cluster| cluster.etcd.data_dir = "/var/lib/etcd/elsewhere".into(),
    ];
    for change in changes {
        let world = Bench::installed();
        let before = machines(&world);
        let error = fake::bench::changed(change).run(&world).outcome.unwrap_err();
        assert_eq!(error.exit_code(), 5);
        assert!(error.findings().iter().any(|finding| finding.id == "change.refused"), "{error:?}");
        assert_eq!(machines(&world), before);
    }
}

/// Hosts of another cluster are left alone.
#[test]
fn another_clusters_hosts_are_refused_untouched() {
    let mut bench = Bench::new();
    let world = Bench::installed();
    let before = machines(&world);
    bench.cluster.name = quorate::cluster::ClusterName::new("other").unwrap();
    let error = bench.run(&world).outcome.unwrap_err();
    let ApplyError::Observe(ObserveError::Refused(findings)) = &error else { panic!("{error:?}") };
    assert_eq!(findings.iter().filter(|finding| finding.id == "data.owner").count(), 3, "{findings:?}");
    assert_eq!(machines(&world), before);
}
