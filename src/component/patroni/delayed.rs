//! Checks that a delayed replica gets WAL and keeps its delay, and reports a hold of its replay.

use crate::cluster::NodeName;
use crate::component::hints;
use crate::health::{Answers, Finding, Probe, Role, age, size};
use crate::message::{Message, msg};

pub(super) const ID: &str = "patroni.delay";
pub(super) const HOLD: &str = "patroni.hold";
pub(super) const FORK: &str = "patroni.fork";

/// The parameter that delays the replay.
pub const DELAY: &str = "recovery_min_apply_delay";
/// Its value during a hold, which is the highest that PostgreSQL accepts. `delayed.py` writes the same one.
pub const HELD_DELAY: &str = "2147483s";

/// Reports each delayed replica. It has a fault only if it has replayed all its WAL, and gets no more.
pub(super) fn findings(answers: &Answers<'_>) -> Vec<Finding> {
    let judge = |(node, probe): (&&NodeName, &&Probe)| {
        super::own(probe).filter(|own| own.is_delayed() && probe.replay_hold.is_none())?;
        let replication = &probe.postgresql.as_ref()?.ok()?.replication;
        Some(if replication.waits_for_wal && replication.sender_host.is_none() {
            Finding::degraded(
                ID,
                node,
                msg!("the delayed replica {node} has replayed all its WAL, and is not streaming"),
            )
            .naming([node])
            .remedy(hints::patroni_log())
        } else {
            Finding::ok(ID, node, msg!("{node} is replaying WAL with its delay"))
        })
    };
    let warnings = answers.iter().flat_map(|(node, probe)| [hold(node, probe, answers), fork(node, probe)]).flatten();
    answers.iter().filter_map(judge).chain(warnings).collect()
}

/// Reports a hold, with the WAL that the replica and the leader's slot keep for it.
fn hold(node: &NodeName, probe: &Probe, answers: &Answers<'_>) -> Option<Finding> {
    let hold = probe.replay_hold.as_ref()?.ok();
    if hold.is_some_and(|hold| !hold.is_effective) {
        let text =
            msg!("the hold of the delayed replica {node} has expired or was overwritten, so the replica is replaying");
        return Some(Finding::degraded(HOLD, node, text).remedy(msg!("Run `quorate extract --release {node}`.")));
    }
    let expiry = hold.map(|hold| msg!("the hold expires in {age}", age = age(hold.seconds_left)));
    let hold = hold.map(|hold| {
        msg!(
            "the hold has lasted {age}, and the replica keeps {size} of WAL",
            age = age(hold.seconds),
            size = size(hold.wal_bytes)
        )
    });
    let written = answers
        .values()
        .filter_map(|probe| super::own(probe))
        .find(|own| own.role == Role::Leader)
        .and_then(|own| own.replayed);
    let received = super::own(probe).and_then(|own| own.received.max(own.replayed));
    let on_leader = written
        .zip(received)
        .map(|(written, received)| written.saturating_sub(received))
        .filter(|bytes| *bytes > super::NEAR);
    let on_leader = on_leader.map(|bytes| msg!("the leader keeps up to {size} for it", size = size(bytes)));
    let text = Message::clauses(
        [msg!("the replay of the delayed replica {node} is held")]
            .into_iter()
            .chain(hold)
            .chain(on_leader)
            .chain(expiry),
    );
    Some(
        Finding::degraded(HOLD, node, text)
            .remedy(msg!("When you have extracted the data, run `quorate extract --release {node}`.")),
    )
}

/// Such a replica learns of the new timeline only after it has replayed all its WAL. It has then diverged, so Patroni rewinds it.
fn fork(node: &NodeName, probe: &Probe) -> Option<Finding> {
    let lsn = probe.abandoned_wal.ok()?.as_ref()?;
    let text = msg!(
        "the delayed replica {node} will lose its delay: it has WAL after {lsn} that the failover has abandoned, so it jumps to the current state one delay after that failover"
    );
    Some(Finding::degraded(FORK, node, text).remedy(msg!(
        "If you need its earlier state, run `quorate extract --from {node} --database NAME --output FILE` before that. Until one more delay has passed, rely on the backups."
    )))
}
