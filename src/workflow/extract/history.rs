//! Records an extraction for `quorate history`.

use futures_util::future::join_all;

use super::{Nodes, REFUSAL};
use crate::apply::ApplyError;
use crate::apply::record::{end_record, start_record};
use crate::cluster::NodeName;
use crate::health::Finding;
use crate::host::journal::{self, Record};
use crate::host::{Output, random_hex};
use crate::message::msg;
use crate::observe::{ObserveError, Operator};

/// Records the start and the result of `work`. Only the summary of an error is stored, because its details can quote data.
pub(super) async fn recorded<T>(
    nodes: Nodes<'_>,
    operator: &Operator,
    node: &NodeName,
    work: impl Future<Output = Result<T, ApplyError>>,
) -> Result<T, ApplyError> {
    let run = random_hex::<4>().map_err(ObserveError::from)?;
    append(nodes, start_record(operator, &run, None, vec![format!("{node}/postgresql/extract")], Vec::new())).await;
    let result = work.await;
    match &result {
        // The job continues, and a later run has its result.
        Err(ApplyError::Lost(_) | ApplyError::Stopped(_)) => {}
        Err(error) => append(nodes, end_record(&run, super::exit_code(error), &error.to_string())).await,
        Ok(_) => append(nodes, end_record(&run, 0, "ok")).await,
    }
    result
}

/// One host is enough. A failure is only a warning, because it must not keep anyone from their data.
async fn append(nodes: Nodes<'_>, record: Record) {
    let command = journal::append_extraction(&record);
    let outputs = join_all(nodes.fleet.hosts().map(|host| host.run(&command))).await;
    if !outputs.iter().flatten().any(Output::success) {
        let text = msg!("could not record the extraction in the run history of any host");
        nodes.events.warn(vec![Finding::degraded(REFUSAL, "cluster", text)]);
    }
}
