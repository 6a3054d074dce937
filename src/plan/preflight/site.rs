//! Refuses a change that would switch the active site, or that the two sites must make in another order.

use serde_json::Value;

use crate::cluster::SITE_SLOT;
use crate::component::checks::site::{conflict, other_system};
use crate::component::postgresql::ORDERED;
use crate::component::{patroni, rules};
use crate::health::{ClusterState, Finding, Level, SITE_SYSTEM, SiteRole, SiteState};
use crate::message::{Message, msg};
use crate::plan::{Plan, Preflight};

const ID: &str = "change.site";

fn refuse(text: Message, hint: Message) -> Finding {
    Finding::down(ID, "cluster", text).remedy(hint)
}

impl Preflight<'_> {
    pub(super) fn site(&self) -> Option<Finding> {
        let (plan, state) = self.plan.filter(|plan| !plan.is_empty()).zip(self.cluster_state)?;
        self.cluster.site.as_ref()?;
        if self.cluster.other_site().is_none() {
            let hint = msg!("Add the section `site` to the current inventory, and apply that first.");
            return Some(refuse(msg!("the inventory of the other site is unknown"), hint));
        }
        if plan.bootstrap.is_some() {
            return self.unfit_source(&state.sites.as_ref()?.other);
        }
        if plan.touches(rules::TURNS_API)
            || self.cluster.transition.api_keeps_scheme
            || self.cluster.transition.etcd_accepts_both
        {
            let hint = msg!(
                "Destroy the standby site, remove `site` from the inventory of the active site, and apply the change there. Then create the standby site again."
            );
            return Some(refuse(msg!("TLS cannot be enabled or disabled in a cluster with two sites"), hint));
        }
        let sites = state.sites.as_ref()?;
        let conflict = conflict(sites).map(|finding| Finding { id: ID, ..finding });
        conflict
            .or_else(|| limit_out_of_order(plan, state.is_standby, &sites.other))
            .or_else(|| state.is_standby.then(|| self.ahead_of_active_site(plan, state, &sites.other))?)
    }

    /// Returns why a new standby site cannot be copied from the other site.
    fn unfit_source(&self, source: &SiteState) -> Option<Finding> {
        let site = &source.name;
        if !source.is(SiteRole::Active) || !source.has_primary {
            let text = msg!("a new cluster with `site` is created as a standby, but no primary responds at {site}");
            let hint = msg!(
                "Make sure that {site} is running and active. To create the first site, install it without the section `site`."
            );
            return Some(refuse(text, hint));
        }
        if source.settings.get("slots").and_then(|slots| slots.get(SITE_SLOT)).is_none()
            || source.settings.get(SITE_SYSTEM).is_none()
            || self.has_other_authority(source)
        {
            return Some(apply_active_first(site, &msg!("the access of this site")));
        }
        if let Some(difference) = self.desired.and_then(|desired| other_system(&desired.dcs, source)) {
            let hint = msg!("Use hosts with the operating system release and the architecture of {site}.");
            return Some(Finding { id: ID, level: Level::Down, ..difference }.remedy(hint));
        }
        let own = self.cluster.database_nodes().find_map(|node| self.hosts.get(&node.name))?.postgresql;
        source.major.filter(|major| *major != u64::from(own)).map(|major| {
            let text = msg!("{site} runs PostgreSQL {major}, but these hosts would get version {own}");
            refuse(text, msg!("Set `postgresql.version: {major}` in both inventories."))
        })
    }

    /// Returns the refusal of a change with which the standby site could no longer log in to the active site.
    fn ahead_of_active_site(&self, plan: &Plan, state: &ClusterState, active: &SiteState) -> Option<Finding> {
        let leader = state.databases.get(state.leader.as_ref()?)?;
        // A standby that does not stream cannot have seen the new passwords, and may need them to stream again.
        let is_current = state.sites.as_ref().is_some_and(|sites| sites.own.is_streaming);
        let mut logins = crate::component::routing::of_cluster(self.cluster).filter_map(|(_, routing)| routing.login());
        let lacks_role = logins.any(|login| !leader.roles.contains_key(login.role));
        if is_current && plan.serving().next().is_some() && (lacks_role || !leader.wrong_passwords.is_empty()) {
            return Some(apply_active_first(&active.name, &msg!("the new roles or passwords")));
        }
        self.has_other_authority(active).then(|| apply_active_first(&active.name, &msg!("the new certificates")))
    }

    fn has_other_authority(&self, site: &SiteState) -> bool {
        let authority = |settings: &Value| settings.get(patroni::site::AUTHORITY).cloned();
        let own = self.desired.and_then(|desired| authority(&desired.dcs));
        own.zip(authority(&site.settings)).is_some_and(|(own, other)| own != other)
    }
}

/// Returns the refusal of a change that would leave a limit such as `max_connections` lower at the standby site than at the active site.
/// The standby site would stop replaying.
fn limit_out_of_order(plan: &Plan, is_standby: bool, other: &SiteState) -> Option<Finding> {
    let name = plan.settings.changes.iter().find_map(|change| {
        let name = change.path.strip_prefix("postgresql.parameters.").filter(|name| ORDERED.contains(name))?;
        let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
        // An absent key stands for PostgreSQL's default, which is low.
        let (own, theirs) = (number(&change.to), number(&other.settings.get("postgresql")?["parameters"][name]));
        (if is_standby { own < theirs } else { own > theirs }).then_some(name)
    })?;
    Some(refuse(
        msg!("`{name}` would be lower at the standby site than at the active site"),
        msg!("Apply the inventory of {site} first, then repeat this command.", site = other.name),
    ))
}

fn apply_active_first(site: &str, change: &Message) -> Finding {
    refuse(
        msg!("the active site {site} is not prepared for {change}"),
        msg!("Apply the inventory of {site} first, then repeat this command."),
    )
}
