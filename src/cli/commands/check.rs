//! `quorate check`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::apply;
use quorate::cluster::exit;
use quorate::health::{Level, Verdict};
use quorate::observe::Events;
use quorate::report::table;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::output;
use crate::cli::run_input::{CHECKING_HOSTS, RunInput};

/// Options of `check`.
#[derive(Debug, clap::Args)]
pub(crate) struct Check {}

/// Asks every host whether the cluster may be installed.
pub(crate) fn run(context: &Context, _: &Check) -> Result<ExitCode, Failure> {
    let input = RunInput::read(context, "check", BTreeSet::new())?;
    let run = input.run_context();
    let look = async {
        let fleet = quorate::host::connect_all(&input.cluster).await?;
        context.compare_inventory(&fleet).await;
        let (events, _received) = Events::channel();
        let findings = Box::pin(apply::check(&run, &fleet, &events)).await;
        fleet.close().await;
        findings.map_err(Failure::from)
    };
    let mut findings = context.step(CHECKING_HOSTS, look)?;
    context.withhold_remedies(&mut findings);
    if context.json {
        let mut lines = context.json_lines("check")?;
        for finding in &findings {
            lines.record("finding", finding)?;
        }
    } else {
        output::print(&table(&findings, true, context.out));
        if context.out.width.is_some() && Verdict::of(&findings).level() != Level::Down {
            context.next("plan");
        }
    }
    Ok(if Verdict::of(&findings).level() == Level::Down { ExitCode::from(exit::REFUSED) } else { ExitCode::SUCCESS })
}
