//! Deduces from the leader's state whether a commit would succeed.

use crate::cluster::{Cluster, Durability, NodeName, REPLICATION_ROLE};
use crate::health::{Answers, Commits, Database, Finding, Resources, SynchronousStandby, WRAPAROUND_LIMIT};
use crate::message::{Message, Phrase, msg, phrase, plural};

pub(super) const ID: &str = "postgresql.commits";
/// The id of the finding about a synchronous client that is no replica.
pub(super) const SYNC_CLIENT: &str = "postgresql.sync_client";

/// The reason for blocked commits if too few synchronous standbys are streaming.
pub const NO_STANDBY: Phrase = phrase!("commits are blocked, because there is no synchronous standby");

/// Returns why no ordinary commit can succeed on a primary, if the primary knows a reason.
pub fn blocked_commits(primary: &Database) -> Option<Phrase> {
    if primary.resources.as_ref().is_some_and(Resources::refuses_writes) {
        return Some(phrase!("PostgreSQL refuses writes to prevent transaction ID wraparound"));
    }
    if primary.resources.as_ref().is_some_and(refuses_multixacts) {
        return Some(phrase!("PostgreSQL refuses shared row locks to prevent multixact wraparound"));
    }
    let commits = primary.commits.as_ref()?;
    if commits.read_only {
        Some(phrase!("the leader is read-only"))
    } else if lacks_standbys(commits) {
        Some(NO_STANDBY)
    } else {
        are_all_stuck(commits)
            .then_some(phrase!("commits are blocked, because a synchronous standby does not confirm them"))
    }
}

/// Returns the replication clients that confirm commits although Patroni would not promote them. While `sync-strict` has no standby,
/// Patroni accepts any client, even a replica with `nosync`. A client chooses its own name, so its role counts too.
pub fn foreign_standbys<'a>(cluster: &Cluster, primary: &'a Database) -> Vec<&'a SynchronousStandby> {
    let accepts_any = primary.commits.as_ref().is_some_and(|commits| commits.standby_names == "*");
    let is_replica = |standby: &SynchronousStandby| {
        standby.role.as_deref().is_none_or(|role| role == REPLICATION_ROLE)
            && cluster
                .database_nodes()
                .any(|node| node.name.as_str() == standby.name && !(accepts_any && node.tags.nosync))
    };
    primary.commits.iter().flat_map(|commits| &commits.standbys).filter(|standby| !is_replica(standby)).collect()
}

/// Reports each client that confirms commits in the place of a replica.
pub(super) fn synchronous_clients(cluster: &Cluster, answers: &Answers<'_>, leader: &NodeName) -> Vec<Finding> {
    let primary = answers.get(leader).and_then(|probe| probe.database());
    let finding = |client: &SynchronousStandby| {
        let text = msg!(
            "the replication client {name} (role {role}) is the synchronous standby of {leader}, so commits do not wait for a replica that can be promoted",
            name = client.name,
            role = client.role.as_deref().unwrap_or_default()
        );
        Finding::degraded(SYNC_CLIENT, leader, text).remedy(msg!(
            "Start a replica with `quorate apply`, or repair one with `quorate reinit`. To block commits until then, stop the client."
        ))
    };
    let primary = primary.filter(|_| cluster.durability != Durability::Async);
    primary.into_iter().flat_map(|primary| foreign_standbys(cluster, primary)).map(finding).collect()
}

/// Returns whether the multixact IDs have reached their stop limit. Writes that check a foreign key then fail.
const fn refuses_multixacts(resources: &Resources) -> bool {
    let reserve = if resources.server_version < 140_000 { 100 } else { 3_000_000 };
    resources.multixact_ids.used >= WRAPAROUND_LIMIT - reserve
}

fn lacks_standbys(commits: &Commits) -> bool {
    commits.are_synchronous() && commits.standbys.len() < commits.standbys_needed()
}

/// Returns whether sessions wait while too few standbys make progress. A standby that is only slow does not count.
fn are_stuck(commits: &Commits, advances: fn(&SynchronousStandby) -> bool) -> bool {
    commits.waiting > 0
        && commits.standbys.iter().filter(|standby| advances(standby)).count() < commits.standbys_needed()
}

fn are_all_stuck(commits: &Commits) -> bool {
    let waits_for_replay = commits.synchronous_commit == "remote_apply";
    commits.are_synchronous()
        && (are_stuck(commits, |standby| standby.flushes)
            || (waits_for_replay && are_stuck(commits, |standby| standby.replays)))
}

/// Reports a leader that is read-only, or whose commits wait. `postgresql.wraparound` reports the limits of transaction IDs.
pub(super) fn finding(cluster: &Cluster, answers: &Answers<'_>, leader: &NodeName) -> Option<Finding> {
    let probe = answers.get(leader)?;
    let database = probe.database()?;
    let commits = database.commits.as_ref()?;
    if commits.read_only {
        let text = msg!("{leader} refuses writes, because default_transaction_read_only is on");
        return Some(Finding::down(ID, leader, text).remedy(msg!(
            "Run `quorate apply` to reset the parameter. If `ALTER ROLE ALL` has set it, `quorate verify` prints the statement that removes it."
        )));
    }
    // The test write of `verify` may have waited until Patroni replaced the standby.
    let has_committed = answers.values().any(|probe| probe.sql.as_ref().and_then(|sql| sql.ok()?.write_ms).is_some());
    if lacks_standbys(commits) && !has_committed {
        let text = msg!(
            "commits on {leader} wait for a synchronous standby: synchronous_standby_names is '{names}' (required: {needed}, streaming: {streaming})",
            names = commits.standby_names,
            needed = commits.standbys_needed(),
            streaming = commits.standbys.len()
        );
        return Some(Finding::down(ID, leader, text).remedy(missing_standby_hint(cluster, leader, database, commits)));
    }
    let is_blocked = are_all_stuck(commits) && !has_committed;
    if is_blocked || (!lacks_standbys(commits) && are_stuck(commits, |standby| standby.replays)) {
        return Some(stuck_sessions(leader, commits, if is_blocked { Finding::down } else { Finding::degraded }));
    }
    // In `verify`, `postgresql.overrides` reports these databases.
    read_only_databases(cluster, leader, commits).filter(|_| probe.postgresql.is_none())
}

fn missing_standby_hint(cluster: &Cluster, leader: &NodeName, database: &Database, commits: &Commits) -> Message {
    if database.configuration.as_ref().is_some_and(|configuration| !configuration.can_reload()) {
        msg!(
            "Patroni cannot choose another standby, because {leader} cannot reload its configuration. Start the standby again, and correct the error that `quorate verify` reports in the configuration files."
        )
    } else if commits.standby_names_are_pinned {
        msg!(
            "`ALTER SYSTEM` overrides the standby that Patroni chooses. Run `quorate psql -- -c 'ALTER SYSTEM RESET synchronous_standby_names' -c 'SELECT pg_reload_conf()'`."
        )
    } else if cluster.durability.is_strict() {
        msg!(
            "Start a replica with `quorate apply`, or repair one with `quorate reinit`. If none can return soon, `patronictl edit-config -s synchronous_mode_strict=false` lets the leader commit alone until the next `quorate apply`."
        )
    } else {
        msg!(
            "Patroni replaces a failed standby within seconds, if it can write to etcd. If commits still wait, start the standby again, and run `quorate logs {leader} patroni`."
        )
    }
}

fn stuck_sessions(
    leader: &NodeName,
    commits: &Commits,
    finding: fn(&'static str, String, Message) -> Finding,
) -> Finding {
    let stalled = commits.standbys.iter().filter(|standby| !(standby.flushes && standby.replays));
    let stalled: Vec<&str> = stalled.map(|standby| standby.name.as_str()).collect();
    let text = plural!(
        commits.waiting,
        "{count} commit on {leader} is waiting for a synchronous standby that makes no progress: {standbys}",
        "{count} commits on {leader} are waiting for a synchronous standby that makes no progress: {standbys}",
        standbys = if stalled.is_empty() { commits.standby_names.clone() } else { stalled.join(", ") }
    );
    finding(ID, leader.to_string(), text).remedy(msg!(
        "Check the standby's disk and network, and whether its WAL replay is paused (`SELECT pg_is_wal_replay_paused()`). If you stop Patroni there, another replica becomes synchronous."
    ))
}

/// Reports the databases of the inventory that were made read-only by hand.
fn read_only_databases(cluster: &Cluster, leader: &NodeName, commits: &Commits) -> Option<Finding> {
    let declared = cluster.postgresql.databases.iter().filter(|database| {
        database.parameters.keys().all(|parameter| parameter.as_str() != "default_transaction_read_only")
    });
    let names = declared.map(|database| database.name.as_str());
    let names: Vec<&str> = names.filter(|name| commits.read_only_databases.iter().any(|other| other == name)).collect();
    (!names.is_empty()).then(|| {
        let text =
            msg!("`ALTER DATABASE` has made these databases read-only: {databases}", databases = names.join(", "));
        Finding::degraded(ID, leader, text)
            .remedy(msg!("Run `quorate verify`, which prints the statement that removes the setting."))
    })
}
