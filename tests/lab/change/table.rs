//! Applies the rows of the table of changes, and compares what happened with the plan and with the rows.

use std::collections::BTreeSet;

use super::actions::{Applied, Plan, Roles};
use super::processes::Processes;
use super::rows::{self, Row};
use super::scenario::selected;
use super::stage::Stage;

/// Verbs that only bring files to a host, whatever is done with them after; what they lead to is what a row expects.
const CARRYING: [&str; 2] = ["/prepare", "/write"];

/// The names of the rows that one `apply` performs together. No row of a step may restart a service that another one only reloads.
pub(crate) type Step = &'static [&'static str];

/// Applies the steps in turn. Each starts from the state that the previous one has left.
pub(crate) fn run(stage: &mut Stage, steps: &[Step]) {
    let steps: Vec<(String, Vec<&Row>)> =
        steps.iter().map(|names| (names.join(" + "), names.iter().copied().map(rows::named).collect())).collect();
    for (name, rows) in selected(&steps, |(name, _)| name) {
        eprintln!("--- {name}");
        apply(stage, rows);
    }
    stage.run(&["diff", "--exit-code"]).exits(0);
}

fn apply(stage: &mut Stage, rows: &[&Row]) {
    let of_all = |field: fn(&Row) -> &'static str| rows.iter().copied().map(field).collect::<Vec<_>>().join(" ");
    let writer = stage.writer();
    for row in rows {
        (row.change)(stage);
    }
    let roles = Roles::of(stage);
    let (before, holder) = (Processes::of(stage), stage.holder());
    let begin = writer.good();

    let plan = Plan::read(&stage.run(&["plan", "--json", "--exit-code"]).exits(3));
    let significant = |ids: BTreeSet<String>| -> BTreeSet<String> {
        ids.into_iter().filter(|id| !CARRYING.iter().any(|verb| id.ends_with(verb))).collect()
    };
    let set = |ids: &[String]| ids.iter().cloned().collect::<BTreeSet<_>>();
    let (planned, expected) = (set(&plan.ids), roles.ids(&of_all(|row| row.plan)));
    assert!(planned.is_superset(&expected), "the plan lacks some of {expected:?}:\n{}", plan.text);
    assert_eq!(significant(planned.clone()), significant(expected), "what plan said:\n{}", plan.text);

    let applied = stage.run(&[APPLY, &["--json"]].concat()).exits(0);
    let events = Applied::read(&applied.out);
    assert_eq!(set(&events.done), planned, "apply did not do what plan said:\n{}", applied.out);
    assert_eq!(set(&events.started), set(&events.done), "an action was begun and not done:\n{}", applied.out);
    assert_eq!(events.result["changed"], true, "{}", events.result);
    for (first, second) in rows.iter().flat_map(|row| row.order) {
        assert!(
            events.before(&roles.ids(first), &roles.ids(second)),
            "{first} is not before {second}: {:?}",
            events.order
        );
    }

    let period = writer.since(begin);
    let after = Processes::of(stage);
    let (restarted, reloaded) = (after.restarted(&before), after.reloaded(&before));
    let moved = stage.holder() != holder;

    let again = Plan::of(stage);
    assert!(again.ids.is_empty(), "a second plan is not empty:\n{}", again.text);
    assert_eq!(restarted, roles.processes(&of_all(|row| row.restarted)), "what restarted");
    assert_eq!(reloaded, roles.nodes(&of_all(|row| row.reloaded)), "whose HAProxy has other workers");
    assert!(moved == rows.iter().any(|row| row.moves_vip), "the VIP moved: {moved}");
    period.assert_interrupted_at_most(rows.iter().map(|row| row.outages).sum());

    for row in rows {
        (row.proof)(stage);
    }
}

/// What applies anything that the rows change.
pub(crate) const APPLY: &[&str] = &["apply", "--yes", "--rotate-secrets", "--max-impact", "restart-leader"];

/// A table with aligned columns; its first line is the head.
pub(crate) fn drawn<const N: usize>(table: &[[String; N]]) -> String {
    let width = |column: usize| table.iter().map(|line| line[column].chars().count()).max().unwrap_or_default();
    let widths: Vec<usize> = (0..N).map(width).collect();
    let cell = |(text, width): (&String, &usize)| format!("{text:width$}");
    let line =
        |line: &[String; N]| line.iter().zip(&widths).map(cell).collect::<Vec<_>>().join(" | ").trim_end().to_owned();
    table.iter().map(line).collect::<Vec<_>>().join("\n")
}
