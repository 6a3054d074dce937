//! Reads and deletes the rows that a drill writes to the probe table.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;

use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::cluster::NodeRole;
use crate::component::postgresql::PROBE_TABLE;
use crate::host::Call;
use crate::message::{Message, msg};
use crate::protocol::{Password, PostgresqlOperation, PostgresqlRequest, Request, Response};

/// The ids that one recording may use. A client writes at most 100 rows per second, for at most an hour.
const IDS_PER_RECORDING: i64 = 1_000_000;

/// How long to wait for a primary after a drill that left none.
const PRIMARY_LIMIT: Duration = Duration::from_secs(60);

/// Returns the first id of a new recording. It differs between runs, because the client of a killed run may still be writing.
pub(super) fn first_id() -> i64 {
    let millisecond = jiff::Timestamp::now().as_millisecond().rem_euclid(i64::MAX / IDS_PER_RECORDING - 1);
    (millisecond + 1) * IDS_PER_RECORDING
}

/// Runs a script on each node that is a primary, and returns the outputs of those on which it succeeded.
async fn on_primaries(run: &Run<'_>, title: &Message, script: &str) -> Vec<String> {
    let outputs = run.hosts_with(NodeRole::Database).map(|host| async move {
        let request = PostgresqlRequest {
            programs: run.observation.hosts.get(&host.name)?.programs.clone(),
            port: run.context.cluster.postgresql.port,
            operation: PostgresqlOperation::Execute { script: Password(script.to_owned()), primary_only: true },
        };
        match call::send(host, &Call::new(title.clone(), Request::Postgresql(request))).await {
            Ok(Response::Rows(rows)) => Some(rows),
            _ => None,
        }
    });
    join_all(outputs).await.into_iter().flatten().collect()
}

/// Returns the numbers of the client's rows on the leader. Of two primaries, the one with the later timeline is the leader.
pub(super) async fn stored(run: &Run<'_>, first_id: i64) -> Result<BTreeSet<u64>, ApplyError> {
    let title = msg!("counting the rows of the test client");
    // The name of a WAL file starts with the timeline, in eight hexadecimal digits.
    let script = format!(
        "SELECT pg_walfile_name(pg_current_wal_lsn());\n\
         SELECT id - {first_id} FROM {PROBE_TABLE} WHERE id >= {first_id} AND id - {first_id} < {IDS_PER_RECORDING};\n"
    );
    let rows = poll(PRIMARY_LIMIT, Pace::Millis(500), async |_| {
        let latest = on_primaries(run, &title, &script).await.into_iter().max();
        Ok(Attempt::done_if(latest.is_some(), latest))
    });
    let rows = rows.await?.ok_or_else(|| ApplyError::HealthWait {
        until: msg!("a primary on which the rows of the test client can be counted"),
        seconds: PRIMARY_LIMIT.as_secs(),
        missing: Vec::new(),
        journal: String::new(),
    })?;
    let numbers = rows.lines().skip(1).map(str::parse::<u64>);
    numbers.collect::<Result<_, _>>().map_err(|error| call::unreadable(&title, &error.to_string()))
}

/// Deletes the rows of all drills. It waits neither for a standby nor for a lock: the next drill deletes what remains.
pub(super) async fn delete(run: &Run<'_>) {
    let script = format!(
        "SET synchronous_commit = local;\nSET lock_timeout = '2s';\n\
         DELETE FROM {PROBE_TABLE} WHERE id IN (SELECT id FROM {PROBE_TABLE} WHERE token = 'drill' FOR UPDATE SKIP LOCKED);\n"
    );
    on_primaries(run, &msg!("deleting the rows of the test client"), &script).await;
}
