//! Prints the results of a restore.

use quorate::backup::{self, Checks, InvalidatedSlot, KeptCopy, PreparedTransaction, RestoredCopy};
use quorate::cluster::{Cluster, NodeName};
use quorate::message::{Message, msg};
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::output;

/// Prints the time of the restored copy, and the notes about it.
pub(super) fn show_copy(
    context: &Context,
    copy @ RestoredCopy { node, time, timeline, other_timelines, notes, .. }: &RestoredCopy,
) -> Result<(), Failure> {
    context.remark(if copy.is_undo() {
        msg!("the undo returns to the data that {node} has kept since {time}; no backup is restored")
    } else {
        msg!("restored a copy on {node} as of {time}")
    });
    for note in notes {
        context.remark(note);
    }
    if context.json {
        let record = json!({"node": node, "time": time, "timeline": timeline, "other_timelines": other_timelines, "notes": notes});
        context.json_lines("restore")?.record("restored", &record)?;
    }
    Ok(())
}

/// Inspects the copy and prints the results. Fails if the copy is not accepted.
pub(super) fn inspect(
    context: &Context,
    cluster: &Cluster,
    copy: &RestoredCopy,
    checks: &Checks<'_>,
    slots: &[InvalidatedSlot],
) -> Result<(), Failure> {
    let inspection = context.step(backup::INSPECTING, copy.inspect(cluster, checks))?;
    if let Some(error) = &inspection.prepared_error {
        context.warning(msg!("could not list the open prepared transactions: {error}"));
    }
    list_prepared(context, &inspection.prepared)?;
    if !inspection.prepared.is_empty() {
        super::slots::warn_of_prepared_transactions(context, slots);
    }
    for database in &inspection.invalid_databases {
        if context.json {
            context.json_lines("restore")?.record("invalid_database", &json!({"database": database}))?;
        }
        if checks.allow_invalid_databases {
            context.warning(msg!("database \"{name}\" is invalid in the restored copy", name = database));
        }
    }
    if let Some(result) = inspection.accept(checks)? {
        if context.json {
            let record = json!({"database": checks.database, "role": result.role, "output": result.output});
            context.json_lines("restore")?.record("query", &record)?;
        }
        output::note(result.output.trim_end());
    }
    Ok(())
}

/// Lists the open prepared transactions, with the commands that finish them after the restore.
fn list_prepared(context: &Context, prepared: &[PreparedTransaction]) -> Result<(), Failure> {
    if !prepared.is_empty() {
        context.warning(msg!("prepared transactions are open in the restored copy and hold their locks until you finish them; after the restore, commit or roll back each one as its transaction manager decided"));
    }
    for transaction @ PreparedTransaction { gid, database, owner, time } in prepared {
        let [commit, rollback] =
            transaction.psql_arguments().map(|arguments| format!("{} -- {arguments}", context.command("psql")));
        let description =
            msg!("{gid} in database \"{database}\", prepared by \"{owner}\" at {time}", gid = transaction.quoted_gid());
        // The commands are not wrapped, so that they can be pasted.
        output::note(&format!("  {}\n    {commit}\n    {rollback}", context.err.translate(description)));
        if context.json {
            let record = json!({
                "gid": gid, "database": database, "owner": owner, "prepared": time, "commit": commit, "rollback": rollback,
            });
            context.json_lines("restore")?.record("prepared_transaction", &record)?;
        }
    }
    Ok(())
}

/// Says which data is kept on `node` after the data was replaced, and what can be done with it.
pub(super) fn kept_data(node: &NodeName, was_undo: bool, can_undo: bool) -> Message {
    if was_undo {
        msg!(
            "The cluster now runs on the data from before the last restore. The data that this undo replaced (the restored data and everything written to it since) is kept on {node}. Run `quorate restore --undo` again to return to it, or `quorate restore --forget` to delete it."
        )
    } else if can_undo {
        msg!(
            "The data from before this restore is kept on {node}. Run `quorate restore --undo` to return to it, or `quorate restore --forget` to delete it."
        )
    } else {
        msg!(
            "The data from before this restore is kept on {node}, but the restore cannot be undone, because the backups came from another cluster. Run `quorate restore --forget` to delete that data."
        )
    }
}

/// Tells the user how to continue with a copy that was kept. `again` is the command of this run.
pub(super) fn how_to_resume(KeptCopy { node, is_replica }: &KeptCopy, again: &str) -> Message {
    if *is_replica {
        msg!(
            "The restored copy is kept on {node}, which is no longer the leader. Run `quorate switchover --to {node}`, then `{again}` to resume the restore."
        )
    } else {
        msg!("The restored copy is kept on {node}. Run `{again}` to resume the restore.")
    }
}
