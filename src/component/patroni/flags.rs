//! What keeps Patroni from a failover: a pause, a lock that nobody holds, a store that is lost.

use serde_json::Value;

use super::health::own_words;
use crate::component::hints;
use crate::health::{Answers, Finding};
use crate::message::{Message, msg};

/// What a member can say of itself. If several are raised, the remedy of the greatest is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Flag {
    Unwatched,
    Unlocked,
    Paused,
    Failsafe,
}

impl Flag {
    fn describe(self, nodes: &str) -> Message {
        match self {
            Self::Unwatched => {
                msg!("the required watchdog is unavailable on {nodes}, which prevents a promotion there")
            }
            Self::Paused => msg!("automatic failover is disabled: Patroni is in maintenance mode (paused) on {nodes}"),
            Self::Unlocked => msg!("no member holds the leader lock, according to {nodes}"),
            Self::Failsafe => msg!("Patroni is in failsafe mode on {nodes}, because etcd is unavailable"),
        }
    }

    fn remedy(self) -> Message {
        match self {
            Self::Unwatched => {
                msg!("Run `modprobe softdog` and then `systemctl restart patroni` on the affected node.")
            }
            Self::Paused => msg!(
                "Confirm that the maintenance is finished, then run `quorate resume`. If a host is powered off, add `--skip-unreachable NODE`."
            ),
            Self::Unlocked => hints::list_members(),
            Self::Failsafe => msg!(
                "Run `systemctl status etcd --no-pager` on each node. No failover is possible until etcd has a quorum."
            ),
        }
    }
}

/// Judges whether any member says that it would not fail over.
pub(super) fn judge(answers: &Answers<'_>) -> Finding {
    let told = own_words(answers);
    let (mut raised, mut fields, mut members, mut worst) = (Vec::new(), Vec::new(), Vec::new(), None);
    for (field, flag) in [
        ("watchdog_failed", Flag::Unwatched),
        ("pause", Flag::Paused),
        ("cluster_unlocked", Flag::Unlocked),
        ("failsafe_mode_is_active", Flag::Failsafe),
    ] {
        let is_set = |body: &Value| body.get(field).and_then(Value::as_bool) == Some(true);
        let names: Vec<&str> = told.iter().filter(|(_, body)| is_set(body)).map(|(name, _)| *name).collect();
        if !names.is_empty() {
            raised.push(flag.describe(&names.join(", ")));
            fields.push(field);
            members.extend(names);
            worst = worst.max(Some(flag));
        }
    }
    if told.is_empty() {
        Finding::degraded(
            "patroni.flags",
            "cluster",
            msg!("no member reports whether it is in maintenance mode or failsafe mode"),
        )
        .remedy(hints::service_status("patroni"))
    } else if let Some(worst) = worst {
        Finding::degraded("patroni.flags", "cluster", Message::clauses(raised))
            .naming(members)
            .with_faults(fields)
            .remedy(worst.remedy())
    } else {
        let names: Vec<&str> = told.into_keys().collect();
        Finding::ok(
            "patroni.flags",
            "cluster",
            msg!(
                "the leader lock is held, and maintenance mode and failsafe mode are off on {nodes}",
                nodes = names.join(", ")
            ),
        )
    }
}
