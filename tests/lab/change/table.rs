//! Applies each row of the table of changes, and compares what happened with the plan and with the row.

use std::collections::BTreeSet;

use super::actions::{Applied, Plan, Roles};
use super::processes::Processes;
use super::rows::Row;
use super::scenario::selected;
use super::stage::Stage;

/// Verbs that only bring files to a host, whatever is done with them after; what they lead to is what a row expects.
const CARRYING: [&str; 2] = ["/prepare", "/write"];

/// Applies rows in turn. Each starts from the state that the previous one has left.
pub(crate) fn run(stage: &mut Stage, rows: &[&Row]) {
    for row in selected(rows, |row| row.name) {
        eprintln!("--- {}", row.name);
        apply(stage, row);
    }
}

fn apply(stage: &mut Stage, row: &Row) {
    let writer = stage.writer();
    (row.change)(stage);
    let roles = Roles::of(stage);
    let (before, holder) = (Processes::of(stage), stage.holder());
    let begin = writer.good();

    let pending = stage.run(&["plan", "--json", "--exit-code"]);
    assert_eq!(pending.code, if row.plan.is_empty() { 0 } else { 3 }, "plan:\n{}{}", pending.out, pending.err);
    let plan = Plan::read(&pending);
    let significant: BTreeSet<_> =
        plan.ids.iter().filter(|id| !CARRYING.iter().any(|verb| id.ends_with(verb))).cloned().collect();
    let said: Vec<&str> = row.plan.split_whitespace().filter(|word| !word.contains("/write@")).collect();
    assert_eq!(significant, roles.ids(&said.join(" ")), "what plan said:\n{}", plan.text);
    let written = row.plan.split_whitespace().filter(|word| word.contains("/write@")).collect::<Vec<_>>().join(" ");
    for id in roles.ids(&written) {
        assert!(plan.ids.contains(&id), "the plan lacks {id}:\n{}", plan.text);
    }

    let applied = stage.run(&[APPLY, &["--json"]].concat()).exits(0);
    let events = Applied::read(&applied.out);
    let set = |ids: &[String]| ids.iter().cloned().collect::<BTreeSet<_>>();
    assert_eq!(set(&events.done), set(&plan.ids), "apply did not do what plan said:\n{}", applied.out);
    assert_eq!(set(&events.started), set(&events.done), "an action was begun and not done:\n{}", applied.out);
    assert_eq!(events.result["changed"], !plan.ids.is_empty(), "{}", events.result);
    for (first, second) in row.order {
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

    stage.run(&["diff", "--exit-code"]).exits(0);
    let again = Plan::of(stage);
    assert!(again.ids.is_empty(), "a second plan is not empty:\n{}", again.text);
    assert_eq!(restarted, roles.processes(row.restarted), "what restarted");
    assert_eq!(reloaded, roles.nodes(row.reloaded), "whose HAProxy has other workers");
    assert!(moved == row.moves_vip, "the VIP moved: {moved}");
    period.assert_interrupted_at_most(row.outages);

    (row.proof)(stage);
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
