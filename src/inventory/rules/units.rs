//! Durations without a unit that HAProxy's own configuration would read differently.

use super::Context;
use crate::inventory::diagnostic::{Code, Diagnostic};

/// Each key, and the smallest bare number that gets a warning.
const KEYS: [(&str, u64); 5] = [
    ("haproxy.timeout_client", 1),
    ("haproxy.timeout_server", 1),
    ("haproxy.timeout_connect", 1),
    ("haproxy.timeout_queue", 1),
    ("timings.check_interval", 100),
];

pub(super) fn check(context: &mut Context<'_>) {
    for (path, smallest) in KEYS {
        let Some(value) = context.value(path) else { continue };
        let Some(number) = value.text().and_then(|text| text.parse::<u64>().ok()).filter(|n| *n >= smallest) else {
            continue;
        };
        let help = match number / 1000 {
            0 => format!("write {number}s"),
            seconds => format!("write {seconds}s if you mean milliseconds, or {number}s"),
        };
        let title = format!("`{path}: {number}` has no unit, and means {number} seconds");
        let problem = Diagnostic::new(Code::UNIT, value.span, title)
            .why("in haproxy.cfg, a number without a unit means milliseconds")
            .help(help);
        context.report(problem.warning());
    }
}
