//! Recognizes an inventory that was written for a later release.

use super::diagnostic::{Code, Diagnostic};
use super::tree::{Node, Tree};
use crate::message::msg;

/// The newest inventory format that this release reads.
const NEWEST: u64 = 1;

/// Returns the error for a newer format. The rest of such a file is not validated, because its keys may have other rules.
pub(super) fn newer(root: &Tree) -> Option<Diagnostic> {
    let Node::Map(entries) = &root.node else { return None };
    let value = &entries.iter().find(|entry| entry.key == "format")?.value;
    let format = value.text()?.parse::<u64>().ok().filter(|format| *format > NEWEST)?;
    let title = msg!(
        "the inventory has format {format}, but this version of quorate reads only format {newest}",
        newest = NEWEST
    );
    let help = msg!("Upgrade quorate. See docs/guides/upgrade-quorate.md.");
    Some(Diagnostic::new(Code::OUT_OF_RANGE, value.span, title).help(help))
}
