//! Removes the services and files that the inventory no longer needs.

use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::service::STOP_LIMIT;
use crate::apply::step::step;
use crate::cluster::NodeName;
use crate::host::Command;
use crate::message::msg;
use crate::plan::{self, Part};

/// Stops and disables the units among the files, and deletes the files.
pub(super) async fn remove_files(run: &Run<'_>, node: &NodeName, part: &Part) -> Result<(), ApplyError> {
    let files: Vec<String> = part.files.iter().map(|file| file.path.clone()).collect();
    let mut units: Vec<String> = files.iter().filter_map(|path| plan::unit(path)).map(str::to_owned).collect();
    plan::stop_order(&mut units);
    // The three empty arguments mean that neither the VIP nor PostgreSQL is stopped.
    let command = Command::new(
        "retire",
        msg!("removing services and files that the inventory no longer needs"),
        include_str!("../retire.sh"),
    )
    .args([units.len(), files.len(), 0].map(|count| count.to_string()))
    .args(["", "", ""])
    .args(units)
    .args(files)
    .timeout(STOP_LIMIT);
    step(run.events, run.host(node)?, command).await.map(drop)
}
