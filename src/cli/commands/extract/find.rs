//! Prints the result of `quorate extract --find`.

use quorate::backup::{MistakeKind, Mistakes};
use quorate::message::{msg, plural};
use quorate::report;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::output;

/// As `LARGEST` in `find_scan.py`.
const LARGEST: usize = 10;

pub(super) fn show(context: &Context, verb: &str, found: Mistakes) -> Result<(), Failure> {
    let Mistakes { since, until, transactions, omitted, wal_bytes, used_copy, notes } = found;
    for note in &notes {
        context.warning(note);
    }
    if context.json {
        let mut lines = context.json_lines(verb)?;
        for transaction in &transactions {
            lines.record("transaction", &json!(transaction))?;
        }
        let record = json!({"since": since, "until": until, "wal_bytes": wal_bytes, "omitted": omitted, "used_copy": used_copy, "notes": notes});
        return Ok(lines.record("searched", &record)?);
    }
    context.remark(msg!(
        "searched the transactions from {since} to {until}",
        until = until.unwrap_or_else(|| since.clone())
    ));
    if transactions.is_empty() {
        context.remark(msg!("no transaction matches"));
        context.hint(msg!("Choose an earlier time for `--since`. Changed rows are counted only with `--table`, and not in unlogged tables."));
        return Ok(());
    }
    output::print(&report::mistakes(&transactions, context.out));
    if omitted > 0 {
        context.warning(plural!(
            omitted,
            "{count} earlier drop or truncation is not listed; `--table` narrows the list",
            "{count} earlier drops and truncations are not listed; `--table` narrows the list"
        ));
    }
    let count = |kind| transactions.iter().filter(|one| one.action == kind).count();
    if count(MistakeKind::Changed) >= LARGEST {
        context.remark(msg!(
            "only the {count} largest changes are listed; a later `--since` shows smaller ones",
            count = LARGEST
        ));
    }
    context.hint(msg!(
        "To get the data from just before a transaction, replace `--find` and `--since` with `--before ID`, and add `--output FILE` or `--into NAME`."
    ));
    if count(MistakeKind::Dropped) > 0 {
        context.hint(msg!("After a drop, add `--dependents` to get the views and foreign keys too."));
    }
    if count(MistakeKind::Truncated) > 0 {
        context.hint(msg!("After a truncation, name each table of its row with `--table`."));
    }
    Ok(())
}
