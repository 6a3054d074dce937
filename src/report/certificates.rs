//! The certificates of a cluster as a table.

use super::{Style, plain};
use crate::health::Certificate;
use crate::message::msg;
use crate::report::columns::Table;

/// Returns the table. A terminal that is too narrow for the serial numbers does without them.
pub fn certificates(all: &[Certificate], style: Style) -> String {
    let cells = |one: &Certificate| {
        let days = one.days_left.map_or_else(|| style.translate(msg!("unreadable")), |days| days.to_string());
        [&one.node, &one.purpose, &days, &one.issuer, &one.serial].map(|text| plain(text))
    };
    let head = [msg!("NODE"), msg!("PURPOSE"), msg!("DAYS LEFT"), msg!("ISSUER"), msg!("SERIAL")]
        .map(|head| style.translate(head));
    let table = Table::new([head].into_iter().chain(all.iter().map(cells)));
    let mut lines = table.narrowed(style.width.map(|width| width.saturating_sub(6)), &[4]).lines().into_iter();
    let mut text = format!("      {}\n", style.strong(lines.next().unwrap_or_default()));
    for (one, line) in all.iter().zip(lines) {
        text.extend([&style.level(one.level()), "  ", &line, "\n"]);
    }
    text
}
