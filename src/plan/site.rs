//! Decides what a `site` command does, from the state of both sites.

use super::{Hosts, Plan, blocking_findings};
use crate::cluster::{Cluster, MIRROR_PREFIX, NodeName, shell_path};
use crate::component::checks::site::conflict;
use crate::component::patroni::{CONFIGURATION, NEAR};
use crate::component::routing;
use crate::health::UnfinishedWorkflow;
use crate::health::{ClusterState, Database, Finding, SiteRole, SiteState, Sites, is_standby_cluster};
use crate::message::{Message, msg};
use crate::plan::Unfinished;

const ID: &str = "change.site";

/// How a command starts in a message.
const COMMAND_START: &str = concat!('`', "quorate ");

/// The checks of a site switchover that `--ignore` accepts.
pub const SITE_CHECKS: [&str; 5] =
    ["change.archive", "change.collation", "change.lag", "change.transaction", "site.pending"];

fn refuse(text: Message, hint: Message) -> Finding {
    Finding::down(ID, "cluster", text).remedy(hint)
}

fn unknown(site: &SiteState) -> Finding {
    let site = &site.name;
    refuse(
        msg!("no Patroni member of the site {site} reports its role"),
        msg!("Check the status of {site} with its own inventory."),
    )
}

/// Returns why there can be no switchover to `sites.own`. The configuration counts, because a demoted primary keeps running for a moment.
pub fn switchover_refusal(sites: &Sites) -> Option<Finding> {
    if let Some(site) = [&sites.own, &sites.other].into_iter().find(|site| !site.settings.is_object()) {
        return Some(unknown(site));
    }
    let is_other_active = sites.other.has_primary || !is_standby_cluster(&sites.other.settings);
    (is_other_active && !is_standby_cluster(&sites.own.settings)).then(|| both_active(sites))
}

fn both_active(sites: &Sites) -> Finding {
    conflict(sites).map_or_else(|| unknown(&sites.own), |finding| Finding { id: ID, ..finding })
}

/// Returns why a site is not ready for a switchover: it is unhealthy, or its inventory has not been applied.
pub fn unready_site(cluster: &Cluster, plan: &Plan, health: &[Finding]) -> Vec<Finding> {
    let (site, mut refusals) = (cluster.site_name(), blocking_findings(health));
    if refusals.is_empty() && plan.serving().next().is_some() {
        let hint = msg!("Apply the inventory of {site} first.");
        refusals.push(Finding::down("site.pending", site, msg!("{site} has pending changes")).remedy(hint));
    }
    refusals
}

/// Adds the inventory of the other site of `cluster` to the commands in a finding about that site.
pub fn about_other_site(cluster: &Cluster, finding: Finding) -> Finding {
    let Some(site) = &cluster.site else { return finding };
    let command = format!("{COMMAND_START}-i {} ", shell_path(&site.other));
    let [text, remedy] = [&finding.text, &finding.remedy].map(|message| message.replace(COMMAND_START, &command));
    Finding { text, remedy, ..finding }
}

/// Returns why the standby site `sites.own` could not receive all WAL quickly.
pub fn unready_standby(sites: &Sites) -> Option<Finding> {
    let (site, other_site) = (&sites.own.name, &sites.other.name);
    let hint = msg!("Wait until `quorate verify` reports `site.replication` as ok.");
    if !sites.own.is_streaming {
        return Some(refuse(msg!("{site} is not streaming from {other_site}"), hint));
    }
    let text = Message::clauses([msg!("{site} is far behind {other_site}")].into_iter().chain(sites.lag()));
    sites.lag_bytes.is_none_or(|lag| lag > NEAR).then(|| Finding::down("change.lag", "cluster", text).remedy(hint))
}

/// Describes a switchover to `sites.own`. `primary` is the leader of the other site.
pub fn switchover_effects(cluster: &Cluster, sites: &Sites, primary: Option<&Database>) -> Vec<Message> {
    let (site, other_site) = (&sites.own.name, &sites.other.name);
    let clients = if routing::holds_clients(cluster) {
        msg!(
            "Writes stop for a few seconds. Clients of PgBouncer wait, and the other sessions on the leader are terminated."
        )
    } else {
        msg!("Writes stop for a few seconds, and the sessions on the leader are terminated.")
    };
    let slots = primary.into_iter().flat_map(|primary| &primary.replication.slots);
    let logical = slots.filter(|(name, slot)| slot.database.is_some() && !name.starts_with(MIRROR_PREFIX));
    let slots = Message::list(logical.map(|(name, _)| Message::verbatim(name)));
    let lost_slots = (!slots.is_empty())
        .then(|| msg!("These logical slots are lost, so their clients must copy the data again: {slots}."));
    let tables = Message::list(primary.into_iter().flat_map(|primary| &primary.unlogged).map(Message::verbatim));
    let unlogged = (!tables.is_empty()).then(|| msg!("Unlogged tables lose all their rows: {tables}."));
    let roles = msg!(
        "{site} becomes the active site. {other_site} becomes the standby site, and forwards its writes to {site}."
    );
    [roles, clients].into_iter().chain(lost_slots).chain(unlogged).collect()
}

/// Returns why `sites.own` must not be promoted. `unreachable` has the database nodes of the other site that cannot be stopped.
pub fn promotion_refusal(sites: &Sites, unreachable: &[String]) -> Option<Finding> {
    let (own, other) = (&sites.own, &sites.other);
    match own.role {
        None => return Some(unknown(own)),
        Some(SiteRole::Standby) if own.leader.is_none() => return Some(super::no_leader()),
        Some(SiteRole::Standby) => {}
        // The site that replaced it was lost too, or has never accepted writes.
        Some(SiteRole::Fenced) if !other.has_primary => {}
        Some(SiteRole::Active | SiteRole::Fenced) => {
            return conflict(sites).map(|finding| Finding { id: ID, ..finding });
        }
    }
    // A stream proves nothing, because a WAL receiver notices a lost host only after `wal_receiver_timeout`.
    let is_running = other.has_primary && other.leader.as_ref().is_some_and(|leader| unreachable.contains(leader));
    is_running.then(|| {
        let text = msg!(
            "the primary of {site} is running, but quorate cannot log in to its host to stop it",
            site = other.name
        );
        refuse(text, msg!("Restore SSH access to that site, or power it off."))
    })
}

/// Returns why `sites.own` must not become the standby of the other site.
pub fn rejoin_refusal(sites: &Sites) -> Option<Finding> {
    let (site, other_site) = (&sites.own.name, &sites.other.name);
    if !sites.other.has_primary {
        let hint = msg!("Check {other_site} and the network between the sites.");
        return Some(refuse(msg!("{site} cannot follow {other_site}, because no primary responds there"), hint));
    }
    (sites.own.is(SiteRole::Active) && sites.own.promoted_at() > sites.other.promoted_at()).then(|| {
        let hint = msg!("Run `quorate site rejoin {other_site}` instead.");
        refuse(msg!("{site} was promoted after {other_site}, so it has the current data"), hint)
    })
}

/// Returns the refusal of a rejoin with a database node whose host was reinstalled. `apply` can install it only after the rejoin.
pub fn uninstalled_node(cluster: &Cluster, hosts: &Hosts) -> Option<Finding> {
    let state = |node: &NodeName| hosts.get(node)?.state.as_ref();
    let mut nodes = cluster.database_nodes().map(|node| &node.name);
    let node = nodes.find(|node| state(node).is_some_and(|state| !state.entries.contains_key(CONFIGURATION)))?;
    Some(refuse(
        msg!("Patroni is not installed on {node}"),
        msg!("Power that host off, and add `--skip-unreachable {node}`. Replace the node after the rejoin."),
    ))
}

/// Returns whether the site follows the other one, or is on its way. A rejoin then only waits, because its stop would interrupt a rewind or
/// a copy.
pub fn is_following(state: &ClusterState) -> bool {
    let is_busy = !state.rewinding.is_empty() || !state.copying.is_empty();
    // An interrupted rejoin may have left some nodes fenced, so the configuration counts instead of the role.
    let follows =
        |own: &SiteState| is_standby_cluster(&own.settings) && !own.has_primary && (own.is_streaming || is_busy);
    state.sites.as_ref().is_some_and(|sites| follows(&sites.own))
}

/// Returns the time to record for a promotion. It is later than all earlier ones, even if this machine's clock is behind.
pub fn promotion_time(sites: &Sites, now: i64) -> i64 {
    now.max(sites.own.promoted_at().max(sites.other.promoted_at()).saturating_add(1))
}

/// Describes an unfinished switchover. Neither continuing nor canceling it works without all hosts.
pub(super) fn unfinished(workflow: &UnfinishedWorkflow, usual: Unfinished) -> Unfinished {
    let cancel = &workflow.record.cancel;
    let Some(resume) = workflow.record.resume.as_ref().filter(|_| !cancel.is_empty()) else { return usual };
    let hint = msg!(
        "If it is no longer running, run `quorate {resume}` to continue it, or `quorate {cancel}` to cancel it. If a host is lost for good, run `quorate site promote SITE` for the site that last accepted writes."
    );
    Unfinished { hint, ..usual }
}
