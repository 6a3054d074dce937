//! nftables, where no firewalld runs: a table of ours that keeps strangers away from the ports that are not for clients.
//!
//! It only refuses, so it goes with whatever other rules a host has. Connections that are open go on.

mod health;
mod rules;

use serde::Serialize;

use crate::cluster::{ComponentName, FirewallMode};
use crate::component::desired::{Activation, Check, DesiredNode, File, Service};
use crate::component::firewall::Openings;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::templates::{Templates, embedded};
use crate::component::traits::{Health, Render, Rollout};
use crate::component::{ChangeKind, Component, HealthWait, firewalld};
use crate::health::{Evidence, Finding};

/// The rules.
pub(super) const TABLE: &str = "/etc/quorate/firewall.nft";
/// What loads them.
const UNIT: &str = "/etc/systemd/system/quorate-firewall.service";
/// What starts that at every boot. No link is needed, so the files are all there is to remove.
const WANTED: &str = "/etc/systemd/system/multi-user.target.d/quorate-firewall.conf";
/// What loads the rules again when the system's own unit has taken all rules away.
const RELOADED: &str = "/etc/systemd/system/nftables.service.d/quorate-firewall.conf";

/// Loads the rules that lie there. Where a change is undone, none may lie there any more.
const RELOAD: &str = concat!(
    "systemctl daemon-reload && if [ -e /etc/quorate/firewall.nft ]; then systemctl reload-or-restart quorate-firewall.service; ",
    "else systemctl stop quorate-firewall.service 2>/dev/null; nft delete table inet quorate 2>/dev/null || true; fi"
);

/// The kernel's packet filter.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Nftables),
    templates: embedded![
        "nftables/firewall.nft",
        "nftables/quorate-firewall.service",
        "nftables/reloaded.conf",
        "nftables/wanted.conf"
    ],
    rules: rules::RULES,
    reload_command: Some(RELOAD),
    finding_kinds: health::KINDS,
    ..Component::new(ComponentName::Nftables, &Nftables)
};

struct Nftables;

impl Render for Nftables {
    /// Installs nothing if firewalld runs, the inventory does not ask for the table, or the node has only client ports.
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        let cluster = node.inputs.cluster;
        let openings = Openings::of(cluster, node.node);
        let is_wanted = node.inputs.access().firewall == FirewallMode::Close && openings.has_internal_traffic();
        if !is_wanted || node.facts.firewalld.is_some() {
            return Ok(DesiredNode::default());
        }
        let context = Context { cluster: cluster.name.as_str(), openings, table: TABLE };
        let file = |path: &str, template: &str, check| {
            let text = templates.render(&format!("nftables/{template}"), &context)?;
            Ok::<_, RenderError>(File {
                mode: 0o644,
                ..parts::file(ComponentName::Nftables, path, text, check, Activation::Reload)
            })
        };
        let check = Check { argv: ["nft", "-c", "-f", "{}"].map(str::to_owned).to_vec(), user: None, keep_name: false };
        let table = file(TABLE, "firewall.nft", Some(check))?;
        context.openings.check_sources("nftables/firewall.nft", table.content.expose())?;
        Ok(DesiredNode {
            packages: vec!["nftables".to_owned()],
            directories: vec![
                directory("/etc/quorate", "root", "root", 0o755),
                directory("/etc/systemd/system/multi-user.target.d", "root", "root", 0o755),
                directory("/etc/systemd/system/nftables.service.d", "root", "root", 0o755),
            ],
            files: vec![
                // The table is loaded by the unit, so that goes first.
                file(UNIT, "quorate-firewall.service", None)?,
                file(WANTED, "wanted.conf", None)?,
                file(RELOADED, "reloaded.conf", None)?,
                table,
            ],
            reload_only_services: vec![Service::of(ComponentName::Nftables)],
            ..DesiredNode::default()
        })
    }
}

impl Rollout for Nftables {
    fn gate_after_change(&self, _: ChangeKind) -> HealthWait {
        firewalld::nodes_reach_each_other()
    }
}

impl Health for Nftables {
    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        health::findings(evidence)
    }
}

#[derive(Serialize)]
struct Context<'a> {
    cluster: &'a str,
    #[serde(flatten)]
    openings: Openings<'a>,
    table: &'static str,
}
