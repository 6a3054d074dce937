//! Maintenance of etcd: compaction, defragmentation and authentication.

use serde_json::Value;

use super::client::{self, ETCD_LIMIT, RETRY_LIMIT};
use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::cluster::{NodeName, NodeRole, SecretName};
use crate::component::patroni;
use crate::host::Call;
use crate::message::msg;
use crate::observe::RunContext;
use crate::protocol::{EtcdAccess, EtcdOperation, Login};

/// The number of bytes by which the sizes of two members with the same data may differ.
const SLACK: u64 = 4 << 20;

/// Enables or disables etcd authentication.
pub(crate) async fn switch_auth(run: &Run<'_>, enable: bool) -> Result<(), ApplyError> {
    let host = client::voter(run, None)?;
    let (title, operation) = if enable {
        // A database node reads the login from patroni.yml. Other voters get it for this request only, and store only its hash.
        let has_patroni = run.context.cluster.has_role(&host.name, NodeRole::Database);
        let access = if has_patroni { None } else { patroni_access(run.context) };
        (msg!("creating etcd users and enabling authentication"), EtcdOperation::EnableAuth { access })
    } else {
        (msg!("disabling etcd authentication"), EtcdOperation::DisableAuth)
    };
    call::perform(run.events, host, Call::new(title, client::loopback_request(operation)).timeout(ETCD_LIMIT)).await
}

fn patroni_access(context: &RunContext<'_>) -> Option<EtcdAccess> {
    let cluster = context.cluster;
    let login = Login { name: patroni::DCS_USER.to_owned(), password: context.secrets.get(&SecretName::Dcs)?.into() };
    Some(EtcdAccess { login, key_prefix: format!("/{}/{}", cluster.patroni.namespace, cluster.name) })
}

/// If etcd's database is full, compacts it, defragments each member and clears the alarm.
pub(crate) async fn compact(run: &Run<'_>) -> Result<(), ApplyError> {
    // All members are running by now. One that was down has a full database too.
    let members: Vec<&NodeName> = run.hosts_with(NodeRole::Voter).map(|host| &host.name).collect();
    let first = &client::voter(run, None)?.name;
    if members_without_space(run, first).await?.is_empty() {
        return Ok(());
    }
    let title = msg!("reading etcd's current revision");
    let status: Value = client::query(run, first, title.clone(), EtcdOperation::Status).await?;
    let revision = status.pointer("/header/revision").and_then(Value::as_str);
    let revision = revision.ok_or_else(|| call::unreadable(&title, &status.to_string()))?.to_owned();
    match client::perform(run, first, msg!("compacting etcd's revision history"), EtcdOperation::Compact { revision })
        .await
    {
        // An operator or an interrupted run has already compacted this revision.
        Err(ApplyError::Step(failure)) if failure.said.contains("compacted") => {}
        result => result?,
    }
    let live = size_in_use(run, first).await?;
    for node in members {
        // Only the first member has finished the compaction. Defragmentation frees only what a member has compacted.
        poll(RETRY_LIMIT, Pace::Millis(500), async |_| {
            Ok(Attempt::done_if(size_in_use(run, node).await? <= live + SLACK, ()))
        })
        .await?;
        client::perform(run, node, msg!("defragmenting etcd's database"), EtcdOperation::Defragment).await?;
    }
    for id in members_without_space(run, first).await? {
        client::perform(run, first, msg!("clearing etcd's NOSPACE alarm"), EtcdOperation::ClearSpaceAlarm { id })
            .await?;
    }
    Ok(())
}

/// Returns how many bytes of a member's database hold data.
async fn size_in_use(run: &Run<'_>, on: &NodeName) -> Result<u64, ApplyError> {
    let title = msg!("checking the size of etcd's database");
    let status: Value = client::query(run, on, title.clone(), EtcdOperation::Status).await?;
    // The gateway encodes 64-bit numbers as strings.
    let size = status.get("dbSizeInUse").and_then(Value::as_str).and_then(|size| size.parse().ok());
    size.ok_or_else(|| call::unreadable(&title, &status.to_string()))
}

/// Returns the ids of the members that have raised the NOSPACE alarm.
async fn members_without_space(run: &Run<'_>, on: &NodeName) -> Result<Vec<String>, ApplyError> {
    let alarms: Value = client::query(run, on, msg!("checking etcd's alarms"), EtcdOperation::ListAlarms).await?;
    let raised = alarms.get("alarms").and_then(Value::as_array).into_iter().flatten();
    let full = raised.filter(|alarm| alarm.get("alarm").and_then(Value::as_str) == Some("NOSPACE"));
    Ok(full.filter_map(|alarm| alarm.get("memberID")?.as_str().map(str::to_owned)).collect())
}
