//! Workflows on fake hosts.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

mod adoption;
mod extract;
mod interruption;
mod major_upgrade;
mod reboot;
mod release;
mod restore;
mod standby;

use std::cell::{Cell, RefCell};

use quorate::apply::{ApplyError, Outcome};
use quorate::health::{StoredWorkflow, UnfinishedWorkflow};
use quorate::host::Fleet;
use quorate::observe::Events;
use quorate::workflow::{Confirmation, Driver, Frontend, Hosts, RunState, Workflow};

use crate::fake::Shared;
use crate::fake::bench::Bench;
use crate::fake::sweep::Sweep;

/// A user who runs one command.
struct User<'a> {
    world: &'a Shared,
    declines: bool,
    connects_to_both_sites: Cell<bool>,
    /// The number of the stage boundary at which quorate is killed.
    killed_at: Cell<Option<usize>>,
    /// The stage of each boundary that was reached.
    boundaries: RefCell<Vec<&'static str>>,
    /// How many reports, such as warnings, were shown.
    reports: Cell<usize>,
}

impl<'a> User<'a> {
    fn new(world: &'a Shared) -> Self {
        Self {
            world,
            declines: false,
            connects_to_both_sites: Cell::default(),
            killed_at: Cell::default(),
            boundaries: RefCell::default(),
            reports: Cell::default(),
        }
    }

    /// Runs a workflow. Afterwards, the hosts have time to release the lock and to run their timers.
    fn run<W: Workflow>(&self, bench: &Bench, workflow: &mut W) -> Result<Outcome, W::Error> {
        self.connects_to_both_sites.set(bench.hosts.is_some());
        let result = bench.within(self.world, async |context| {
            let (events, _received) = Events::channel();
            Box::pin(
                Driver::new(
                    bench.hosts.as_deref().unwrap_or(context.cluster),
                    context.operator,
                    Some(context),
                    &events,
                    self,
                    &RunState::default(),
                )
                .run(workflow),
            )
            .await
        });
        for site in self.world.sites() {
            site.with(|world| {
                world.assert_fault_fired();
                world.resume_suspended_units();
                world.pass(60.0);
                world.start_scheduled_patronis();
            });
        }
        result
    }
}

impl<W: Workflow> Frontend<W> for User<'_> {
    async fn connect(&self, _: Hosts) -> Result<Fleet, ApplyError> {
        Ok(if self.connects_to_both_sites.get() { self.world.fleet_of_both_sites() } else { self.world.fleet() })
    }

    async fn confirm(&self, _: Confirmation<'_>) -> Result<(), ApplyError> {
        if self.declines { Err(ApplyError::Declined) } else { Ok(()) }
    }

    async fn show(&self, _: W::Report) {
        self.reports.update(|count| count + 1);
    }

    fn at_boundary(&self, stage: &'static str) {
        if self.killed_at.get() == Some(self.boundaries.borrow().len()) {
            self.killed_at.set(None);
            self.world.with(crate::fake::World::kill_run);
        }
        self.boundaries.borrow_mut().push(stage);
    }
}

fn unfinished(world: &Shared) -> Option<UnfinishedWorkflow> {
    let records = world.with(|world| world.workflows.records.clone());
    let copies: Vec<_> = records.into_values().map(|(_, text)| StoredWorkflow { age: 0, text }).collect();
    UnfinishedWorkflow::newest(&copies)
}

/// Kills any workflow before and after each of its stages. `check` receives the hosts that it has left, and the name of the case.
fn kill_at_each_stage<W: Workflow>(sweep: Sweep, new: impl Fn() -> W, check: impl Fn(&Shared, &str)) {
    let (bench, whole) = (Bench::new(), Bench::installed());
    let user = User::new(&whole);
    assert_eq!(user.run(&bench, &mut new()).err().map(|error| error.to_string()), None);
    assert_eq!(unfinished(&whole), None);
    for (number, stage) in sweep.select(user.boundaries.take().into_iter().enumerate()) {
        let case = format!("killed {} {stage} (boundary {number})", if number % 2 == 0 { "before" } else { "after" });
        let world = Bench::installed();
        let user = User { killed_at: Cell::new(Some(number)), ..User::new(&world) };
        let _ = user.run(&bench, &mut new());
        assert_eq!(user.killed_at.get(), None, "{case}: the boundary was not reached");
        check(&world, &case);
        assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new(), "{case}");
        assert_eq!(unfinished(&world), None, "{case}");
    }
}
