//! Whether a host's disk is fast enough for elections.

use crate::component::PreflightHost;
use crate::health::Finding;
use crate::message::msg;

/// etcd's own advice: the 99th percentile of a synchronous write below 10 ms.
const SYNC_WRITE_LIMIT: f64 = 10.0;

pub(super) fn sync_write(host: &PreflightHost<'_>) -> Finding {
    const ID: &str = "disk.sync";
    let (name, store) = (&host.node.name, &host.survey.store);
    match host.survey.sync_write_ms {
        Some(ms) if ms > SYNC_WRITE_LIMIT => {
            let text = msg!(
                "synchronous writes in {store} are slow: the 99th percentile is {latency} ms, but etcd needs less than 10 ms",
                latency = format!("{ms:.1}")
            );
            Finding::degraded(ID, name, text).remedy(msg!(
                "Put `etcd.data_dir` on a dedicated disk. A slow disk causes unnecessary etcd leader elections."
            ))
        }
        Some(ms) => Finding::ok(
            ID,
            name,
            msg!("the 99th percentile of synchronous writes in {store} is {latency} ms", latency = format!("{ms:.1}")),
        ),
        None => Finding::ok(ID, name, msg!("not measured: etcd is already installed")),
    }
}
