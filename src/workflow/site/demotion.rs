//! Demotes the active site, and finds the end of its WAL.

use super::Site;
use crate::apply::ApplyError;
use crate::apply::step::waiting_for;
use crate::apply::wait::state;
use crate::component::patroni;
use crate::health::Finding;
use crate::message::msg;
use crate::observe::probe::{self, Depth};
use crate::protocol::SiteStep;
use crate::workflow::task;

/// Returns the WAL position that the target must reach.
pub(super) async fn demote(source: &Site<'_>) -> Result<u64, ApplyError> {
    let (cluster, host) = (source.context.cluster, source.leader()?);
    let patch = patroni::site::demotion(cluster, &source.observation.desired.dcs);
    let title = msg!("demoting the site {site}", site = cluster.site_name());
    let step = SiteStep::Demote { patroni: source.patroni(host)?, patch };
    match task::query::<Option<u64>>(source.events, host, title, &step).await? {
        Some(checkpoint) => Ok(checkpoint.saturating_add(1)),
        None => Box::pin(end_of_wal(source)).await,
    }
}

/// Waits until all database nodes of a demoted site run as standbys, and returns the end of their WAL.
pub(super) async fn end_of_wal(site: &Site<'_>) -> Result<u64, ApplyError> {
    let (run, end) = (&site.run(), std::cell::Cell::new(0));
    let until = msg!("all nodes of {site} to run as standbys", site = run.context.cluster.site_name());
    let wait = state::wait_until_clear(run, until.clone(), None, async || {
        let probes = probe::ask(run.context, run.fleet, Depth::Health).await;
        let mut missing = Vec::new();
        for node in run.context.cluster.database_nodes().map(|node| &node.name) {
            let status = probes.get(node).and_then(|probe| probe.as_ref().ok()?.patroni.ok());
            match status.and_then(|http| http.body.pointer("/xlog/replayed_location")?.as_u64()) {
                Some(replayed) => end.set(end.get().max(replayed)),
                None => {
                    missing.push(Finding::degraded(
                        patroni::REPLICAS,
                        node,
                        msg!("{node} is not running as a standby"),
                    ));
                }
            }
        }
        if missing.is_empty() { Ok(()) } else { Err(missing) }
    });
    run.events.step("", waiting_for(&until), Box::pin(wait)).await?;
    Ok(end.get())
}
