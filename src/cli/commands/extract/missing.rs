//! Prints the objects that belong with extracted tables and that the cluster lacks.

use quorate::message::{Message, msg, plural};
use quorate::workflow::extract::{Extracted, Extraction};

use crate::cli::context::Context;
use crate::cli::output;

/// The JSON record has all of them.
const LISTED: usize = 100;

pub(super) fn show(context: &Context, extraction: &Extraction, Extracted { dumped, .. }: &Extracted) {
    let missing = dumped.missing.as_deref().unwrap_or_default();
    if !missing.is_empty() {
        if extraction.dependents {
            context.remark(msg!("the file includes these objects, which the cluster lacks:"));
        } else {
            context.warning(msg!("these objects belong with the tables, and the cluster lacks them:"));
        }
        for object in missing.iter().take(LISTED) {
            output::note(&format!("  {} {}", object.kind, object.name));
        }
        if let Some(more @ 1..) = missing.len().checked_sub(LISTED) {
            context.remark(plural!(more, "`--json` lists {count} more object", "`--json` lists {count} more objects"));
        }
        if !extraction.dependents {
            context.hint(msg!("To get them too, use `--dependents` with `--output`."));
        }
    }
    if extraction.dependents {
        // pg_restore prints the server's warnings only with `--verbose`.
        context.hint(msg!(
            "If newer rows violate a foreign key, the load adds it as NOT VALID. `pg_restore --verbose` then prints a warning."
        ));
    }
    if dumped.owners.len() > 1 {
        let roles = Message::list(dumped.owners.iter().cloned().map(Message::verbatim));
        context.hint(msg!("Load the file as the superuser, or as a member of all these roles: {roles}."));
    }
}
