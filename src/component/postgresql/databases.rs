//! Findings about databases that cannot be used, and about forgotten prepared transactions.

use crate::health::{Database, Finding, age};

pub(super) const UNUSABLE: &str = "postgresql.databases";
pub(super) const PREPARED: &str = "postgresql.prepared";

/// A transaction manager finishes a prepared transaction within seconds.
const PREPARED_LIMIT: u64 = 300;

pub(super) fn findings(leader: &Database) -> impl Iterator<Item = Finding> {
    [invalid(leader), failed(leader), prepared(leader)].into_iter().flatten()
}

fn invalid(leader: &Database) -> Option<Finding> {
    let describe = |name: &String| format!("database {name} is invalid, because DROP DATABASE did not finish");
    let texts: Vec<String> = leader.invalid.iter().map(describe).collect();
    (!texts.is_empty()).then(|| {
        Finding::degraded(UNUSABLE, "cluster", texts.join("; "))
            .remedy("if the database is still needed, its data must come from a backup; otherwise repeat DROP DATABASE")
    })
}

fn failed(leader: &Database) -> Option<Finding> {
    let describe = |(name, error): (&String, &String)| format!("a test connection to database {name} failed: {error}");
    let texts: Vec<String> = leader.contents.failed.iter().take(5).map(describe).collect();
    (!texts.is_empty()).then(|| {
        Finding::degraded(UNUSABLE, "cluster", texts.join("; "))
            .remedy(r"check the settings of the database with `quorate psql -- -c '\drds'`")
    })
}

fn prepared(leader: &Database) -> Option<Finding> {
    let prepared = leader.prepared.as_ref().filter(|prepared| prepared.oldest > PREPARED_LIMIT)?;
    let text = format!(
        "prepared transactions hold their locks and block vacuum: {} open, the oldest for {}",
        prepared.count,
        age(prepared.oldest)
    );
    Some(Finding::degraded(PREPARED, "cluster", text).remedy(
        "`quorate psql -- -c 'TABLE pg_prepared_xacts'` lists them. Finish each with COMMIT PREPARED or ROLLBACK PREPARED, as your transaction manager decided",
    ))
}
