//! The certificates of a cluster as a table.

use unicode_width::UnicodeWidthStr as _;

use super::{Style, plain};
use crate::health::Certificate;
use crate::message::msg;

/// Returns the table. A terminal that is too narrow for the serial numbers does without them.
pub fn certificates(all: &[Certificate], style: Style) -> String {
    let cells = |one: &Certificate| {
        let days = one.days_left.map_or_else(|| style.translate(msg!("unreadable")), |days| days.to_string());
        [&one.node, &one.purpose, &days, &one.issuer, &one.serial].map(|text| plain(text))
    };
    let head = [msg!("NODE"), msg!("PURPOSE"), msg!("DAYS LEFT"), msg!("ISSUER"), msg!("SERIAL")]
        .map(|head| style.translate(head));
    let rows: Vec<[String; 5]> = all.iter().map(cells).collect();
    let widest = |column: usize| rows.iter().chain([&head]).map(|row| row[column].width() + 2).max().unwrap_or(0);
    let mut widths: Vec<usize> = (0..head.len()).map(widest).collect();
    if style.width.is_some_and(|width| 4 + widths.iter().sum::<usize>() > width) {
        widths.pop();
    }
    let line = |row: &[String; 5]| {
        let padded = row.iter().zip(&widths).map(|(cell, width)| cell.clone() + &" ".repeat(width - cell.width()));
        padded.collect::<String>().trim_end().to_owned()
    };
    let mut text = format!("      {}\n", style.strong(line(&head)));
    for (one, row) in all.iter().zip(&rows) {
        let word = style.level(one.level());
        text.extend([&word, "  ", &line(row), "\n"]);
    }
    text
}
