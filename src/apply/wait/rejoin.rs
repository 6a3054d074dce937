//! Finds out why replicas do not stream. The waits poll with a cheaper probe, which does not collect the reason.

use crate::apply::run::Run;
use crate::component::patroni;
use crate::health::{Finding, Scope};
use crate::observe::probe::{self, Depth};

/// Returns why the selected nodes cannot rejoin the cluster, if a reason is known.
pub(crate) async fn failures(run: &Run<'_>, selected: impl Fn(&str) -> bool) -> Vec<Finding> {
    let probes = probe::ask_all(run.context, run.fleet, Depth::Database, true).await;
    let mut findings = run.observation.evaluate(run.context, &probes, Scope::Everything);
    findings.retain(|finding| finding.id == patroni::REJOIN && selected(&finding.subject));
    findings
}

/// Returns the findings of a wait that timed out, followed by the reasons why the replicas that they name cannot rejoin.
pub(super) async fn with_reasons(run: &Run<'_>, mut missing: Vec<Finding>) -> Vec<Finding> {
    let about_replicas = |finding: &Finding| patroni::OF_REPLICAS.contains(&finding.id);
    if missing.iter().any(about_replicas) && !missing.iter().any(|finding| finding.id == patroni::REJOIN) {
        let is_awaited = |node: &str| missing.iter().any(|finding| finding.nodes.contains(node));
        let reasons = failures(run, is_awaited).await;
        missing.extend(reasons);
    }
    missing
}
