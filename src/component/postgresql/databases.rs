//! Findings about databases that cannot be used, and about forgotten prepared transactions.

use crate::health::{Database, Finding, age};
use crate::message::{Message, msg};

pub(super) const UNUSABLE: &str = "postgresql.databases";
pub(super) const PREPARED: &str = "postgresql.prepared";

/// A transaction manager finishes a prepared transaction within seconds.
const PREPARED_LIMIT: u64 = 300;

pub(super) fn findings(leader: &Database) -> impl Iterator<Item = Finding> {
    [invalid(leader), failed(leader), prepared(leader)].into_iter().flatten()
}

fn invalid(leader: &Database) -> Option<Finding> {
    let describe = |name: &String| msg!("database {name} is invalid, because DROP DATABASE did not finish");
    (!leader.invalid.is_empty()).then(|| {
        Finding::degraded(UNUSABLE, "cluster", Message::clauses(leader.invalid.iter().map(describe)))
            .with_faults(&leader.invalid)
            .remedy(msg!(
                "If the database is still needed, restore its data from a backup. Otherwise, run DROP DATABASE again."
            ))
    })
}

fn failed(leader: &Database) -> Option<Finding> {
    let describe = |(name, error): (&String, &String)| msg!("a test connection to database {name} failed: {error}");
    (!leader.contents.failed.is_empty()).then(|| {
        Finding::degraded(UNUSABLE, "cluster", Message::clauses(leader.contents.failed.iter().take(5).map(describe)))
            .with_faults(leader.contents.failed.keys())
            .remedy(msg!("Check the settings of the database with `quorate psql -- -c '\\drds'`."))
    })
}

fn prepared(leader: &Database) -> Option<Finding> {
    let prepared = leader.prepared.as_ref().filter(|prepared| prepared.oldest > PREPARED_LIMIT)?;
    let text = msg!(
        "prepared transactions are holding locks and blocking vacuum: {open} open, the oldest for {age}",
        open = prepared.count,
        age = age(prepared.oldest)
    );
    Some(Finding::degraded(PREPARED, "cluster", text).remedy(
        msg!("List the transactions with `quorate psql -- -c 'TABLE pg_prepared_xacts'`. Finish each with COMMIT PREPARED or ROLLBACK PREPARED, as your transaction manager decided."),
    ))
}
