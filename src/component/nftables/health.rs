//! Checks that the installed nftables rules are loaded in the kernel.

use crate::component::{ClearedBy, FindingKind};
use crate::health::{Closed, Evidence, Finding, QueryResult, Scope};
use crate::message::msg;

const ID: &str = "firewall.closed";

pub(super) const KINDS: &[FindingKind] = &[FindingKind::new(ID).ends(ClearedBy::Never)];

/// Judges the hosts on which rules of ours lie; where a firewalld runs, its zones decide, and nothing is said.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    if evidence.scope < Scope::Everything {
        return Vec::new();
    }
    let told = || evidence.answers.iter().filter_map(|(name, probe)| Some((name.as_str(), probe.firewall.as_ref()?)));
    let with =
        |closed: Closed| told().filter(|(_, told)| **told == QueryResult::Ok(closed)).map(|(name, _)| name).collect();
    let (loaded, gone): (Vec<&str>, Vec<&str>) = (with(Closed::Loaded), with(Closed::Gone));
    let unknown: Vec<&str> = told().filter(|(_, told)| told.ok().is_none()).map(|(name, _)| name).collect();
    if !gone.is_empty() {
        let text = msg!(
            "the firewall rules are not loaded on {nodes}, so any machine can connect to etcd, Patroni and PostgreSQL there",
            nodes = gone.join(", ")
        );
        let remedy =
            msg!("Run `systemctl restart quorate-firewall` on the node. Another program has deleted the rules.");
        return vec![Finding::degraded(ID, "cluster", text).naming(gone).remedy(remedy)];
    }
    if !unknown.is_empty() {
        let text = msg!("could not check whether the firewall rules are loaded on {nodes}", nodes = unknown.join(", "));
        return vec![
            Finding::degraded(ID, "cluster", text).naming(unknown).remedy(msg!("Run `nft list tables` on the node.")),
        ];
    }
    if loaded.is_empty() {
        return Vec::new();
    }
    vec![Finding::ok(
        ID,
        "cluster",
        msg!("the firewall restricts access to etcd, Patroni and PostgreSQL on {nodes}", nodes = loaded.join(", ")),
    )]
}
