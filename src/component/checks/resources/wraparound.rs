//! The finding about the age of transaction IDs and multixacts, and about what keeps `VACUUM` from lowering it.

use super::{Server, literal};
use crate::health::{Finding, HorizonHolder, HorizonHolderKind, Level, WRAPAROUND, WRAPAROUND_LIMIT};
use crate::message::{Message, msg};

/// Rates a counter that autovacuum must reset at `vacuum_at`. On a large database that takes long, so the warning begins a quarter of
/// the way from there to the limit. A failure is never earlier than PostgreSQL's own failsafe.
const fn level(used: u64, vacuum_at: u64, limit: u64) -> Level {
    if used > limit / 20 * 19 && used > vacuum_at / 20 * 21 {
        Level::Down
    } else if used > vacuum_at + limit.saturating_sub(vacuum_at) / 4 {
        Level::Degraded
    } else {
        Level::Ok
    }
}

pub(super) fn finding(primary: Server<'_>, replicas: &[Server<'_>]) -> Finding {
    let resources = primary.resources;
    let (ids, multixacts) = (&resources.transaction_ids, &resources.multixact_ids);
    // Autovacuum cannot succeed while a holder is older than the age at which it starts.
    let causes = causes(primary, replicas);
    let blocked = if causes.is_empty() { Level::Ok } else { Level::Degraded };
    let of_ids = level(ids.used, ids.vacuum_at, WRAPAROUND_LIMIT).max(blocked);
    let of_multixacts = level(multixacts.used, multixacts.vacuum_at, WRAPAROUND_LIMIT);
    let of_members = level(resources.multixact_members(), WRAPAROUND_LIMIT, 2 * WRAPAROUND_LIMIT);
    let level = of_ids.max(of_multixacts).max(of_members);
    let percent = |used: u64| used.saturating_mul(100) / WRAPAROUND_LIMIT;
    if level == Level::Ok {
        let percent = percent(ids.used);
        return Finding::ok(WRAPAROUND, "cluster", msg!("{percent}% of the transaction IDs are in use"));
    }
    let (mut text, mut remedy, mut database) = (Vec::new(), Vec::new(), &multixacts.database);
    if of_ids != Level::Ok {
        database = &ids.database;
        text.push(if resources.refuses_writes() {
            msg!("PostgreSQL refuses all writes to prevent a transaction ID wraparound in database {database}")
        } else {
            msg!(
                "database {database} is {percent}% of the way to a transaction ID wraparound, and writes stop after {left} more transactions",
                percent = percent(ids.used),
                left = resources.transaction_ids_left()
            )
        });
    }
    if of_multixacts.max(of_members) != Level::Ok {
        text.push(msg!(
            "database {database} is {percent}% of the way to a multixact wraparound, at which shared row locks and foreign key checks fail",
            database = multixacts.database,
            percent = percent(multixacts.used.max(resources.multixact_members() / 2))
        ));
    }
    for (cause, action) in causes {
        text.push(cause);
        remedy.push(action);
    }
    if !resources.autovacuum {
        text.push(msg!("autovacuum is off"));
        remedy.push(msg!("Enable the parameters `autovacuum` and `track_counts`."));
    }
    remedy.push(if of_ids == Level::Ok {
        msg!("End any old open or prepared transaction, and run `VACUUM FREEZE` as a superuser in database {database}.")
    } else if remedy.is_empty() {
        msg!("Run a plain `VACUUM` as a superuser in each database, starting with {database}. If the age does not fall, look for autovacuum's errors in `quorate logs patroni`.")
    } else {
        msg!("Then run a plain `VACUUM` as a superuser in each database, starting with {database}.")
    });
    let finding = Finding::degraded(WRAPAROUND, "cluster", Message::clauses(text));
    Finding { level, ..finding }.remedy(Message::sentences(remedy))
}

/// Returns the holders that are no consequence of another one, each with the action that removes it.
fn causes(primary: Server<'_>, replicas: &[Server<'_>]) -> Vec<(Message, Message)> {
    // A replica holds the primary back only through its feedback.
    let has_feedback = primary.resources.holders.iter().flatten().any(|one| one.kind == HorizonHolderKind::Feedback);
    let servers = std::iter::once(&primary).chain(replicas.iter().filter(|_| has_feedback));
    let holders = servers.flat_map(|server| server.resources.holders.iter().flatten().map(move |one| (server, one)));
    let rank = |(server, holder): &(&Server<'_>, &HorizonHolder)| (holder.kind, server.database.in_recovery);
    let first = holders.clone().map(|one| rank(&one)).min();
    let mut causes: Vec<_> =
        holders.filter(|one| Some(rank(one)) == first).map(|(server, holder)| describe(*server, holder)).collect();
    let scanned = primary.database.contents.scanned.iter();
    let temporary = scanned.filter_map(|(database, objects)| Some((database, objects.old_temporary_table.as_ref()?)));
    causes.extend(temporary.take(1).map(|(database, table)| {
        (
            msg!("autovacuum cannot freeze the temporary table {table} in database {database}"),
            msg!("End the session that created {table}, or drop the table."),
        )
    }));
    causes
}

fn describe(Server { node, .. }: Server<'_>, holder: &HorizonHolder) -> (Message, Message) {
    let HorizonHolder { kind, name, owner } = holder;
    let quoted = literal(name);
    match kind {
        HorizonHolderKind::Prepared => (
            msg!("the prepared transaction {quoted} blocks VACUUM"),
            msg!("Run `COMMIT PREPARED {quoted}` or `ROLLBACK PREPARED {quoted}` in database {owner}."),
        ),
        HorizonHolderKind::Transaction | HorizonHolderKind::Snapshot => (
            msg!("a long transaction of role {owner} on {node} (PID {name}) blocks VACUUM"),
            msg!("End the transaction, or run `SELECT pg_terminate_backend({name})` on {node}."),
        ),
        HorizonHolderKind::Slot => (
            msg!("the replication slot {name} on {node} blocks VACUUM"),
            msg!("Let the slot's client catch up, or run `SELECT pg_drop_replication_slot({quoted})` on {node}."),
        ),
        HorizonHolderKind::Feedback => (
            msg!("the feedback of the standby {name} blocks VACUUM"),
            msg!("End the oldest query on the standby {name}, or drop its unused replication slots."),
        ),
    }
}
