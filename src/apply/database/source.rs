//! Connects from a node to the source of a migration, as the node's Patroni does.

use std::time::Duration;

use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, ensure_hosts_held, poll};
use crate::apply::run::Run;
use crate::apply::step::last_lines;
use crate::cluster::{MIGRATION_SLOT, Migration, REPLICATION_ROLE, Secret, SecretName};
use crate::health::size;
use crate::host::{Command, Host, Output};
use crate::message::{Message, msg};
use crate::observe::{Event, Transfer};
use crate::plan::migration::synchronous_by_accident;

/// Succeeds when the copy is complete, because `pg_basebackup` writes that file last. `/etc/patroni/copy` leaves the marker after a failure.
const COPY_STATE: &str = r#"test -e ~postgres/.quorate-copy-failed || exec test -e "$1/global/pg_control"
systemctl stop patroni; journalctl -q -o cat -u patroni -n 300 | grep -a -E '^(pg_basebackup: error|WARNING): ' | tail -n 3; exit 3"#;

/// The exit code of [`COPY_STATE`] after a failure.
const COPY_FAILED: i32 = 3;

/// How long Patroni may take to begin the copy. After that, the health check reports the cause.
const START_LIMIT: Duration = Duration::from_secs(30);

const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Runs a statement on the source's primary. `options` are further parts of the connection string.
async fn query(
    run: &Run<'_>,
    host: &Host,
    migration: &Migration,
    options: &str,
    statement: &str,
) -> Result<Output, ApplyError> {
    let programs = run.observation.hosts.get(&host.name).map_or_default(|view| view.programs.clone());
    let connection = format!(
        "host={} port={} user={REPLICATION_ROLE} dbname=postgres target_session_attrs=read-write connect_timeout=3 {options}",
        migration.source.join(","),
        migration.port
    );
    let password = run.context.secrets.get(&SecretName::Replication).map_or("", Secret::expose);
    let command =
        Command::new("query-source", msg!("connecting to the source"), r#"exec "$1/psql" -XAtqw -d "$2" -c "$3""#)
            .args([programs.as_str(), &connection, statement])
            .variable("PGPASSWORD", password)
            .timeout(Duration::from_secs(120));
    host.run(&command).await.map_err(ApplyError::Lost)
}

/// Returns whether a primary of the source accepts a login from a node.
pub(crate) async fn accepts_writes(run: &Run<'_>, host: &Host, migration: &Migration) -> Result<bool, ApplyError> {
    Ok(query(run, host, migration, "", "SELECT").await?.success())
}

/// Fails unless every database node can log in to the source for replication, and the slot exists.
pub(super) async fn check_access(run: &Run<'_>, migration: &Migration) -> Result<(), ApplyError> {
    let slot = format!("SELECT count(*) FROM pg_catalog.pg_replication_slots WHERE slot_name = '{MIGRATION_SLOT}'");
    let refuse = |problem: Message| ApplyError::ServiceDefect {
        problem,
        hint: msg!(
            "Prepare the source as `quorate migrate inspect` says, and check its `listen_addresses` and its firewall. Then run `quorate apply` again."
        ),
    };
    for host in run.hosts_with(crate::cluster::NodeRole::Database) {
        let check = async {
            let (replication, slots) = tokio::try_join!(
                query(run, host, migration, "replication=true", "IDENTIFY_SYSTEM"),
                query(run, host, migration, "", &slot)
            )?;
            if let Some(failed) = [&replication, &slots].into_iter().find(|output| !output.success()) {
                return Err(refuse(msg!(
                    "{node} cannot log in to the source: {error}",
                    node = host.name,
                    error = last_lines(&failed.errors())
                )));
            }
            if slots.text().trim() == "1" {
                Ok(())
            } else {
                Err(refuse(msg!("the source has no slot {slot}", slot = MIGRATION_SLOT)))
            }
        };
        run.events.step(host.name.as_str(), msg!("connecting to the source"), Box::pin(check)).await?;
    }
    Ok(())
}

/// Fails if the source could take a node for one of its synchronous standbys. Otherwise allows one attempt to copy it.
pub(super) async fn allow_copy(run: &Run<'_>, host: &Host, migration: &Migration) -> Result<(), ApplyError> {
    let names = format!(
        "SELECT pg_catalog.current_setting('synchronous_standby_names') UNION ALL \
        SELECT slot_name::text FROM pg_catalog.pg_replication_slots UNION ALL SELECT application_name FROM pg_catalog.pg_stat_replication r \
        WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE active_pid = r.pid AND slot_name = '{MIGRATION_SLOT}')"
    );
    let output = query(run, host, migration, "", &names).await?;
    if !output.success() {
        let problem =
            msg!("{node} cannot log in to the source: {error}", node = host.name, error = last_lines(&output.errors()));
        return Err(ApplyError::ServiceDefect {
            problem,
            hint: msg!("Correct the cause on the source, then run `quorate apply` again."),
        });
    }
    let text = String::from_utf8_lossy(&output.stdout);
    let (setting, standbys) = text.split_once('\n').unwrap_or((&text, ""));
    if let Some(refusal) = synchronous_by_accident(run.context.cluster, setting, &standbys.lines().collect::<Vec<_>>())
    {
        return Err(ApplyError::ServiceDefect { problem: refusal.text, hint: refusal.remedy });
    }
    let allow = Command::new(
        "allow-copy",
        msg!("copying the database from the source"),
        "rm -f ~postgres/.quorate-copy-attempted ~postgres/.quorate-copy-failed",
    );
    host.run(&allow).await.map(drop).map_err(ApplyError::Lost)
}

/// Shows the progress of the first node's copy until it ends. The source reports it to the role that copies.
pub(super) async fn watch_copy(
    run: &Run<'_>,
    host: &Host,
    migration: &Migration,
    data_dir: &str,
) -> Result<(), ApplyError> {
    const PROGRESS: &str = "SELECT backup_streamed, coalesce(backup_total, 0) FROM pg_catalog.pg_stat_progress_basebackup \
        JOIN pg_catalog.pg_stat_activity USING (pid) WHERE client_addr = pg_catalog.inet_client_addr()";
    let title = msg!("copying the database from the source");
    let is_complete =
        Command::new("copy-ended", title.clone(), COPY_STATE).arg(data_dir).timeout(Duration::from_secs(300));
    let mut most = 0;
    let watch = poll(START_LIMIT, Pace::Millis(1000), async |timer| {
        ensure_hosts_held(run.fleet, &title)?;
        let state = host.run(&is_complete).await.map_err(ApplyError::Lost)?;
        if state.code == COPY_FAILED {
            let problem = msg!("the copy of the source has failed: {error}", error = last_lines(&state.text()));
            return Err(ApplyError::ServiceDefect {
                problem,
                hint: msg!("Correct the cause on the source, then run `quorate apply` again."),
            });
        }
        if state.success() {
            return Ok(Attempt::Done(()));
        }
        if !timer.report_due(REPORT_INTERVAL) {
            return Ok(Attempt::Pending(()));
        }
        let text = query(run, host, migration, "", PROGRESS).await?.text();
        let numbers = text
            .trim()
            .split_once('|')
            .and_then(|(done, total)| done.parse::<u64>().ok().zip(total.parse::<u64>().ok()));
        // A copy that begins again has failed once, and is no progress.
        if let Some((done, total)) = numbers.filter(|(done, _)| *done >= most) {
            most = done;
            timer.reset();
            let rate = done / timer.elapsed().as_secs().max(1);
            run.events.send(Event::Progress(Transfer {
                host: host.name.to_string(),
                phase: "copy".to_owned(),
                bytes_done: done,
                bytes_total: (total > 0).then_some(total),
                bytes_per_second: Some(rate),
                remaining_seconds: total.checked_sub(done).and_then(|left| left.checked_div(rate)),
                text: msg!(
                    "copied {done} of {total}, {rate} per second",
                    done = size(done),
                    total = size(total),
                    rate = size(rate)
                ),
            }));
        }
        Ok(Attempt::Pending(()))
    });
    run.events.step(host.name.as_str(), title.clone(), Box::pin(watch)).await
}
