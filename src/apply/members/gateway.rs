//! Checks that an etcd member answers Patroni while TLS is being turned on or off.
//!
//! In that stage, a member accepts both HTTP and HTTPS on its client port. etcd before 3.4.25, and 3.5 before 3.5.8, has a
//! race at startup in this configuration: the TLS server can take the connections of the HTTP gateway. The member then votes
//! and reports good health, but answers all of Patroni's HTTP requests with status 503 until it is restarted. If that happened
//! to all members, Patroni would demote the leader.

use std::time::Duration;

use super::client;
use crate::apply::error::ApplyError;
use crate::apply::failure::FailureKind;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::apply::{call, service};
use crate::cluster::{ComponentName, NodeName};
use crate::component::{self, ChangeKind};
use crate::host::Call;
use crate::message::msg;
use crate::protocol::{EtcdOperation, UnitAction};

/// How long a member is restarted repeatedly. Several starts in a row can lose the race, and with one CPU almost all do.
pub(crate) const RESTART_LIMIT: Duration = Duration::from_secs(60);

/// The HTTP status of a gateway that cannot reach its server.
const UNAVAILABLE: i32 = 503;

/// Returns whether a component needs [`ensure_answers`] after it has started.
pub(crate) fn needs_check(run: &Run<'_>, component: ComponentName) -> bool {
    component == ComponentName::Etcd && run.context.cluster.transition.etcd_accepts_both
}

/// Restarts a member until its gateway answers without TLS. All members must be healthy.
pub(crate) async fn ensure_answers(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    if answers(run, node).await? {
        return Ok(());
    }
    let restart = async |_: &mut _| {
        let step = msg!("restarting etcd because it does not answer without TLS");
        let request = Call { step, ..service::control(ComponentName::Etcd, UnitAction::Restart) };
        call::perform(run.events, run.host(node)?, request.timeout(RESTART_LIMIT)).await?;
        let gate = component::of(ComponentName::Etcd).rollout.gate_after_change(ChangeKind::Restarted);
        health::wait_without_logs(run, gate).await?;
        let is_repaired = answers(run, node).await?;
        Ok(Attempt::done_if(is_repaired, is_repaired))
    };
    if poll(RESTART_LIMIT, Pace::Millis(0), restart).await? {
        Ok(())
    } else {
        Err(ApplyError::ServiceDefect {
            problem: msg!("{node}: etcd does not answer without TLS, even after repeated restarts"),
            hint: msg!(
                "Old etcd versions (before 3.4.25, and 3.5 before 3.5.8) can fail to serve HTTP and HTTPS on one port, especially on a host with one CPU. Upgrade etcd with `etcd.install` and `etcd.version`, then run `quorate apply` again."
            ),
        })
    }
}

async fn answers(run: &Run<'_>, node: &NodeName) -> Result<bool, ApplyError> {
    let title = msg!("testing whether etcd answers without TLS");
    let request = client::to_etcd(run, node, title.clone(), EtcdOperation::StatusWithoutTls)?;
    let test = async {
        match call::send(run.host(node)?, &request).await {
            // Any other status, such as that for a missing login, comes from the server behind the gateway.
            Err(ApplyError::Step(failure)) if failure.kind == FailureKind::Http => Ok(failure.code != UNAVAILABLE),
            result => result.map(|_| true),
        }
    };
    run.events.step(node.as_str(), title, test).await
}
