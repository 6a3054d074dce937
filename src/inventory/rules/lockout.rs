//! Parameter values that would lock Patroni, the replicas or quorate out of PostgreSQL.

use super::Context;
use crate::cluster::quantity::whole;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::tree::show;

/// A timeout for which 0 means "disabled".
struct Timeout {
    name: &'static str,
    /// The unit of a bare number.
    unit: &'static str,
    /// Shorter values are an error, in milliseconds.
    minimum: i64,
    /// Shorter values get a warning, in milliseconds.
    advised: i64,
    /// What happens when it expires.
    effect: &'static str,
}

const fn timeout(name: &'static str, minimum: i64, advised: i64, effect: &'static str) -> Timeout {
    Timeout { name, unit: "ms", minimum, advised, effect }
}

const TIMEOUTS: [Timeout; 9] = [
    timeout("transaction_timeout", 100, 5000, "terminates every session whose transaction or login takes longer"),
    timeout("statement_timeout", 100, 5000, "cancels every statement that takes longer"),
    timeout("idle_session_timeout", 100, 5000, "terminates every session that waits longer for its next query"),
    timeout("idle_in_transaction_session_timeout", 100, 1000, "terminates every session that pauses in a transaction"),
    timeout("lock_timeout", 0, 100, "cancels every login and statement that waits longer for a lock"),
    timeout("wal_sender_timeout", 100, 1000, "disconnects every replica that replies more slowly"),
    timeout("wal_receiver_timeout", 100, 1000, "disconnects from the leader whenever it replies more slowly"),
    timeout("tcp_user_timeout", 0, 1000, "closes every connection on which a packet is lost or delayed"),
    Timeout { unit: "s", ..timeout("authentication_timeout", 0, 5000, "rejects every login that takes longer") },
];

/// Patroni's `connect_timeout`, in seconds.
const PATRONI_CONNECT_TIMEOUT: i64 = 3;

/// Returns whether a value is so short that it is refused for the whole server.
pub(super) fn is_too_short(name: &str, value: &str) -> bool {
    milliseconds(name, value).is_some_and(|(timeout, value)| value < timeout.minimum)
}

/// Returns the value of a timeout that is enabled.
fn milliseconds(name: &str, value: &str) -> Option<(&'static Timeout, i64)> {
    let timeout = TIMEOUTS.iter().find(|timeout| timeout.name == name)?;
    let value = whole(value, timeout.unit).filter(|value| *value > 0)?;
    Some((timeout, if timeout.unit == "s" { value.saturating_mul(1000) } else { value }))
}

/// Checks a parameter of a role or a database. It does not affect Patroni, so the result is at most a warning.
pub(super) fn of_session(parameter: &Parameter) -> Option<Diagnostic> {
    let (timeout, value) = milliseconds(parameter.name.as_str(), &parameter.value.to_string())?;
    (value < timeout.minimum).then(|| {
        let title = format!("`{}` is only {value} ms, so these sessions may not be able to work", timeout.name);
        Diagnostic::new(Code::LOCKOUT, parameter.span, title)
            .why(format!("PostgreSQL {}", timeout.effect))
            .help(format!("write at least {}ms", timeout.minimum))
            .warning()
    })
}

/// Checks a parameter of the cluster or of a node.
pub(super) fn of_server(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let (name, text) = (parameter.name.as_str(), parameter.value.to_string());
    let locked_out = || {
        let title = format!("`{name}: {}` would lock the cluster's own connections out of PostgreSQL", show(&text));
        Diagnostic::new(Code::LOCKOUT, parameter.span, title)
    };
    if let Some(why) = prevents_login(name, &text) {
        return Some(locked_out().why(why).help("delete it"));
    }
    let (timeout, value) = milliseconds(name, &text)?;
    // Patroni's connection is idle between two cycles.
    let cycle =
        if name == "idle_session_timeout" { (i64::from(context.cluster.timings.loop_wait) + 1) * 1000 } else { 0 };
    let advised = timeout.advised.max(cycle);
    let least = if advised % 1000 == 0 { format!("{}s", advised / 1000) } else { format!("{advised}ms") };
    let help = if name.starts_with("wal_") || name == "authentication_timeout" {
        format!("write at least {least}")
    } else {
        format!("write at least {least}, or set it for one role in `postgresql.roles[].parameters`")
    };
    let why =
        format!("PostgreSQL {}, and Patroni, the replicas and quorate connect to the same server", timeout.effect);
    if value < timeout.minimum {
        return Some(locked_out().why(why).help(help));
    }
    let title = format!("`{name}: {}` is very short for a setting of the whole server", show(&text));
    (value < advised).then(|| Diagnostic::new(Code::LOCKOUT, parameter.span, title).why(why).help(help).warning())
}

/// Returns why no login succeeds with a value.
fn prevents_login(name: &str, value: &str) -> Option<&'static str> {
    match name {
        "pre_auth_delay" | "post_auth_delay" if whole(value, "s")? >= PATRONI_CONNECT_TIMEOUT => {
            Some("every login would take longer than the 3 s that Patroni waits for a connection")
        }
        "db_user_namespace" if value == "on" => {
            Some("PostgreSQL would append `@DATABASE` to the role name of every login")
        }
        "unix_socket_permissions" if whole(value, "")? & 0o200 == 0 => {
            Some("the user postgres needs write permission on the socket; note that an octal mode begins with 0")
        }
        _ => None,
    }
}
