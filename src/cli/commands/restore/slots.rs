//! Prints the replication slots that a restore invalidates.

use quorate::message::{Message, msg};
use quorate::workflow::restore::InvalidatedSlot;
use serde_json::{Value, json};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::output;

/// Names the slots before the confirmation.
pub(super) fn announce(context: &Context, slots: &[InvalidatedSlot]) -> Result<(), Failure> {
    if !slots.is_empty() {
        context.warning(msg!(
            "the restore invalidates these replication slots, and you must set up their clients again afterwards:"
        ));
    }
    for slot in slots {
        output::note(&format!("  {}", context.err.translate(describe(slot))));
        if context.json {
            context.json_lines("restore")?.record("invalidated_slot", &record(context, slot))?;
        }
    }
    Ok(())
}

/// Warns that the logical slots cannot be created in a copy that has open prepared transactions.
pub(super) fn warn_of_prepared_transactions(context: &Context, slots: &[InvalidatedSlot]) {
    if slots.iter().any(|slot| slot.drop_statement.is_some()) {
        context.warning(msg!(
            "because prepared transactions are open, the restore cannot keep the logical slots as invalid slots, and their clients could skip changes without an error; stop these clients before you finish the prepared transactions"
        ));
    }
}

/// Names the slots after the restore, with the commands that drop them.
pub(super) fn show_result(context: &Context, slots: &[InvalidatedSlot]) {
    if !slots.is_empty() {
        context.warning(msg!(
            "the restore has invalidated these replication slots; stop each client, drop its invalid slot with the command shown, and initialize the client from the restored data:"
        ));
    }
    for slot in slots {
        output::note(&format!("  {}", context.err.translate(describe(slot))));
        // The command is not wrapped, so that it can be pasted.
        if let Some(command) = drop_command(context, slot) {
            output::note(&format!("    {command}"));
        }
    }
}

/// Returns the fields that a restore adds to the `result` record.
pub(super) fn result_fields(context: &Context, slots: &[InvalidatedSlot]) -> Vec<(&'static str, Value)> {
    vec![("invalidated_slots", slots.iter().map(|slot| record(context, slot)).collect())]
}

fn describe(InvalidatedSlot { node, slot, .. }: &InvalidatedSlot) -> Message {
    let name = &slot.name;
    let place = match &slot.database {
        Some(database) => msg!("logical slot {name} on {node}, in database \"{database}\""),
        None => msg!("physical slot {name} on {node}"),
    };
    match (&slot.role, &slot.application_name) {
        (Some(role), Some(application)) => msg!("{place}: in use by \"{application}\" with role \"{role}\""),
        _ => msg!("{place}: no client is connected"),
    }
}

/// The statement has no character that is special inside double quotes.
fn drop_command(context: &Context, slot: &InvalidatedSlot) -> Option<String> {
    slot.drop_statement.as_ref().map(|statement| format!("{} -- -c \"{statement}\"", context.command("psql")))
}

fn record(context: &Context, invalidated: &InvalidatedSlot) -> Value {
    let InvalidatedSlot { node, slot, is_permanent, .. } = invalidated;
    json!({
        "name": slot.name, "node": node, "database": slot.database, "permanent": is_permanent,
        "application_name": slot.application_name, "role": slot.role, "drop": drop_command(context, invalidated),
    })
}
