//! Parameter values that would lock Patroni, the replicas or quorate out of PostgreSQL.

use super::Context;
use super::parameter_table::REMOVE;
use crate::cluster::quantity::whole;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::tree::show;
use crate::message::{Message, Phrase, ToMessage, msg, phrase};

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
    effect: Phrase,
}

const fn timeout(name: &'static str, minimum: i64, advised: i64, effect: Phrase) -> Timeout {
    Timeout { name, unit: "ms", minimum, advised, effect }
}

const TIMEOUTS: [Timeout; 9] = [
    timeout(
        "transaction_timeout",
        100,
        5000,
        phrase!("PostgreSQL terminates every session whose transaction or login exceeds this timeout."),
    ),
    timeout("statement_timeout", 100, 5000, phrase!("PostgreSQL cancels every statement that exceeds this timeout.")),
    timeout(
        "idle_session_timeout",
        100,
        5000,
        phrase!("PostgreSQL terminates every session that is idle for longer than this timeout."),
    ),
    timeout(
        "idle_in_transaction_session_timeout",
        100,
        1000,
        phrase!("PostgreSQL terminates every session that is idle in a transaction for longer than this timeout."),
    ),
    timeout(
        "lock_timeout",
        0,
        100,
        phrase!("PostgreSQL cancels every login and statement that waits for a lock for longer than this timeout."),
    ),
    timeout(
        "wal_sender_timeout",
        100,
        1000,
        phrase!("PostgreSQL disconnects every replica that does not reply within this timeout."),
    ),
    timeout(
        "wal_receiver_timeout",
        100,
        1000,
        phrase!("A replica disconnects whenever the leader does not reply within this timeout."),
    ),
    timeout(
        "tcp_user_timeout",
        0,
        1000,
        phrase!("PostgreSQL closes every connection on which a packet is not acknowledged within this timeout."),
    ),
    Timeout {
        unit: "s",
        ..timeout(
            "authentication_timeout",
            0,
            5000,
            phrase!("PostgreSQL rejects every login that exceeds this timeout."),
        )
    },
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
        let title = msg!(
            "`{name}` is only {value} ms, which may make the sessions of this role or database unusable",
            name = timeout.name
        );
        Diagnostic::new(Code::LOCKOUT, parameter.span, title)
            .why(timeout.effect.to_message())
            .help(msg!("Set the parameter to {least} or more.", least = format!("{}ms", timeout.minimum)))
            .warning()
    })
}

/// Checks a parameter of the cluster or of a node.
pub(super) fn of_server(context: &Context<'_>, parameter: &Parameter) -> Option<Diagnostic> {
    let (name, text) = (parameter.name.as_str(), parameter.value.to_string());
    let setting = format!("{name}: {}", show(&text));
    let locked_out = || {
        let title = msg!("`{setting}` would lock Patroni, the replicas or quorate out of PostgreSQL");
        Diagnostic::new(Code::LOCKOUT, parameter.span, title)
    };
    if let Some(why) = prevents_login(name, &text) {
        return Some(locked_out().why(why).help(REMOVE.to_message()));
    }
    let (timeout, value) = milliseconds(name, &text)?;
    // Patroni's connection is idle between two cycles.
    let cycle =
        if name == "idle_session_timeout" { (i64::from(context.cluster.timings.loop_wait) + 1) * 1000 } else { 0 };
    let advised = timeout.advised.max(cycle);
    let least = if advised % 1000 == 0 { format!("{}s", advised / 1000) } else { format!("{advised}ms") };
    let help = if name.starts_with("wal_") || name == "authentication_timeout" {
        msg!("Set the parameter to {least} or more.")
    } else {
        msg!("Set the parameter to {least} or more, or set it for a single role in `postgresql.roles[].parameters`.")
    };
    let scope = msg!("A server-wide value also applies to the connections of Patroni, the replicas and quorate.");
    let why = Message::sentences([timeout.effect.to_message(), scope]);
    if value < timeout.minimum {
        return Some(locked_out().why(why).help(help));
    }
    let title = msg!("`{setting}` is very short for a server-wide timeout");
    (value < advised).then(|| Diagnostic::new(Code::LOCKOUT, parameter.span, title).why(why).help(help).warning())
}

/// Returns why no login succeeds with a value.
fn prevents_login(name: &str, value: &str) -> Option<Message> {
    match name {
        "pre_auth_delay" | "post_auth_delay" if whole(value, "s")? >= PATRONI_CONNECT_TIMEOUT => {
            Some(msg!("Every login would exceed Patroni's connection timeout of 3 s."))
        }
        "db_user_namespace" if value == "on" => {
            Some(msg!("PostgreSQL would append `@DATABASE` to the role name of every login."))
        }
        "unix_socket_permissions" if whole(value, "")? & 0o200 == 0 => Some(msg!(
            "The user postgres needs write permission on PostgreSQL's Unix-domain socket. An octal mode must begin with 0."
        )),
        _ => None,
    }
}
