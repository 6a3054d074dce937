//! The table of `quorate extract --find`.

use super::{Style, plain};
use crate::backup::{Mistake, MistakeKind};
use crate::message::{Message, Phrase, msg, phrase};
use crate::report::columns::Table;

const HEAD: [Phrase; 7] = [
    phrase!("TRANSACTION"),
    phrase!("COMMITTED (UTC)"),
    phrase!("ACTION"),
    phrase!("INSERTED"),
    phrase!("UPDATED"),
    phrase!("DELETED"),
    phrase!("TABLES"),
];

/// A row names at most this many tables.
const NAMED: usize = 50;

/// Returns a row for each transaction.
pub fn mistakes(found: &[Mistake], style: Style) -> String {
    let rows = [HEAD.map(|head| style.translate(head))].into_iter().chain(found.iter().map(|one| cells(one, style)));
    Table::new(rows).lines().join("\n") + "\n"
}

fn cells(mistake: &Mistake, style: Style) -> [String; 7] {
    let action = match mistake.action {
        MistakeKind::Dropped => msg!("dropped"),
        MistakeKind::Truncated => msg!("truncated"),
        MistakeKind::Changed => msg!("changed"),
        MistakeKind::DroppedDatabase => msg!("dropped database"),
    };
    let rows = |count: u64| if mistake.action == MistakeKind::Changed { count.to_string() } else { "-".to_owned() };
    let more = mistake
        .tables
        .len()
        .checked_sub(NAMED)
        .filter(|count| *count > 0)
        .map(|count| msg!("{count} more in `--json`"));
    let tables =
        Message::list(mistake.tables.iter().take(NAMED).map(|name| Message::verbatim(plain(name))).chain(more));
    [
        mistake.xid.to_string(),
        mistake.committed.trim_end_matches("+00").to_owned(),
        style.translate(action),
        rows(mistake.inserted),
        rows(mistake.updated),
        rows(mistake.deleted),
        style.translate(tables),
    ]
}
