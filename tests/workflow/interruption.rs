//! Interrupts a workflow before and after each stage, and at each request that changes a host.

use quorate::apply::ApplyError;
use quorate::workflow::Workflow;

use super::{User, unfinished};
use crate::fake::bench::Bench;
use crate::fake::distinct::States;
use crate::fake::sweep::Sweep;
use crate::fake::{Fault, Shared, asks, is_adoption_query, is_release_query};

#[derive(Debug, Clone, Copy)]
enum Interruption {
    /// The number of the stage boundary.
    Kill(usize),
    /// The site, the number of its request, and how that fails.
    Fail(usize, usize, Fault),
}

/// A command, and the hosts on which it begins.
pub(super) struct Scenario<'a, W> {
    pub(super) bench: &'a Bench,
    pub(super) hosts: &'a Shared,
    pub(super) command: &'a dyn Fn() -> W,
}

impl<W: Workflow<Error = ApplyError>> Scenario<'_, W> {
    /// Runs the command, and returns its exit code.
    pub(super) fn run(&self, world: &Shared) -> Result<(), (u8, String)> {
        let result = User::new(world).run(self.bench, &mut (self.command)());
        result.map(drop).map_err(|error| (error.exit_code(), format!("{error}: {:?}", error.findings())))
    }

    /// `check` receives each distinct state that the interruptions leave, and the name of the case. No invariant of the fake hosts may be
    /// violated afterwards.
    pub(super) fn interrupt_everywhere(&self, sweep: Sweep, check: impl Fn(&Shared, &str)) {
        let whole = self.hosts.copy();
        let user = User::new(&whole);
        user.run(self.bench, &mut (self.command)()).unwrap_or_else(|error| panic!("{error}: {:?}", error.findings()));
        let boundaries = user.boundaries.take().into_iter().enumerate();
        let mut points: Vec<_> =
            boundaries.map(|(number, stage)| (Interruption::Kill(number), stage.to_owned())).collect();
        for (site, world) in whole.sites().iter().enumerate() {
            let requests = world.with(|world| world.seen.clone()).into_iter().enumerate();
            for (number, (node, command)) in requests.filter(|(_, (_, command))| {
                !asks(command.id) && !is_adoption_query(command) && !is_release_query(command)
            }) {
                let title = format!("{node}: {}", command.step.english());
                let faults = [Fault::Dead, Fault::LostAfter, Fault::Code(1)];
                points.extend(faults.map(|fault| (Interruption::Fail(site, number, fault), title.clone())));
            }
        }
        let mut states = States::default();
        for (interruption, title) in sweep.select_at_most(5, points) {
            let (world, case) = (self.hosts.copy(), format!("{interruption:?} at `{title}`"));
            let user = User::new(&world);
            match interruption {
                Interruption::Kill(number) => user.killed_at.set(Some(number)),
                Interruption::Fail(site, number, fault) => {
                    world.sites()[site].with(|world| world.fault = Some((number, fault)));
                }
            }
            let _ = user.run(self.bench, &mut (self.command)());
            assert_eq!(user.killed_at.get(), None, "{case}: the boundary was not reached");
            if states.is_new(&world) {
                check(&world, &case);
            }
            assert_safe(&world, &case);
        }
    }
}

#[track_caller]
pub(super) fn assert_safe(world: &Shared, case: &str) {
    for site in world.sites() {
        assert_eq!(site.with(|world| world.violations.clone()), Vec::<String>::new(), "{case}");
    }
}

/// Returns the command that the record names to continue the workflow.
pub(super) fn next_command(world: &Shared) -> Option<String> {
    unfinished(world)?.record.resume
}

/// Returns a copy of the hosts with the records of the release before the admission table. It gave the stage `switch` this name, or
/// kept no record for the workflow.
pub(super) fn as_earlier_release(world: &Shared, stage: Option<&str>) -> Shared {
    let copy = world.copy();
    for site in copy.sites() {
        site.with(|world| {
            world.workflows.records.retain(|_, (_, text)| {
                *text = text.replace(r#""stage":"switch""#, &format!(r#""stage":"{}""#, stage.unwrap_or_default()));
                stage.is_some()
            });
        });
    }
    copy
}
