//! The actions that clear the state which was set by hand in a running daemon.

use std::collections::BTreeMap;

use super::need::{Need, Needs};
use super::{Action, ActionKind, Impact, Origin, Plan, PlanInputs, Reason, RunningDifference, SettingsChange};
use crate::cluster::{ComponentName, NodeName};
use crate::component::haproxy;
use crate::component::rules::Cost;
use crate::health::{RuntimeDifference, RuntimeRepair};
use crate::message::{Message, msg};

/// Returns the differences, except those that a change of the dynamic configuration already describes.
pub(super) fn differences(situation: PlanInputs<'_>, settings: &SettingsChange) -> Vec<RuntimeDifference> {
    let is_patched = |one: &RuntimeDifference| settings.changes.iter().any(|change| change.path == one.name);
    situation.cluster_state.runtime.iter().filter(|one| !is_patched(one)).cloned().collect()
}

/// Returns one action for each daemon with a state that `apply` can clear. The reloads of Patroni and keepalived are added to `needs`
/// instead, because they must pass the usual health checks.
pub(super) fn actions(
    situation: PlanInputs<'_>,
    differences: &[RuntimeDifference],
    needs: &mut BTreeMap<NodeName, Needs>,
) -> Vec<Action> {
    let mut daemons: BTreeMap<(ComponentName, &NodeName), Vec<&RuntimeDifference>> = BTreeMap::new();
    for one in differences {
        let need = needs.get_mut(&one.node).and_then(|needs| needs.get_mut(&one.component));
        let Some(need) = need.filter(|need| !need.stopped) else { continue };
        match one.repair {
            RuntimeRepair::Reload
                if one.component != ComponentName::Haproxy || is_edited(situation, &one.node, need) =>
            {
                need.takes(Cost::Reload, None, reason(one));
            }
            RuntimeRepair::Reload | RuntimeRepair::Command(_) | RuntimeRepair::ReleaseVip(_) => {
                daemons.entry((one.component, &one.node)).or_default().push(one);
            }
            RuntimeRepair::RecreateUsers | RuntimeRepair::RestorePermissions | RuntimeRepair::Manual(_) => {}
        }
    }
    daemons.into_iter().map(|((component, node), found)| clear(node, component, &found)).collect()
}

/// Returns the values of all running daemons for `quorate diff`, by node and daemon.
pub(super) fn running_differences(plan: &Plan) -> Vec<RunningDifference> {
    let running = plan.running.iter().flat_map(|(node, found)| {
        found.iter().map(|one| RunningDifference {
            node: node.clone(),
            component: ComponentName::Postgresql,
            name: one.name.clone(),
            from: one.running.clone(),
            to: one.wanted.clone(),
            by_system: one.by_system,
            remedy: None,
        })
    });
    let runtime = plan.runtime.iter().map(|one| RunningDifference {
        node: one.node.clone(),
        component: one.component,
        name: one.name.clone(),
        from: Message::verbatim(&one.found),
        to: Message::verbatim(&one.wanted),
        by_system: false,
        remedy: one.is_manual().then(|| one.remedy()),
    });
    let mut running: Vec<RunningDifference> = running.chain(runtime).collect();
    running.sort_by(|one, other| (&one.node, one.component).cmp(&(&other.node, other.component)));
    running
}

pub(super) fn reason(difference: &RuntimeDifference) -> Reason {
    Reason::about(&difference.name, difference.text.clone())
}

/// Returns whether `haproxy.cfg` was changed since the last generation, and is about to be loaded or replaced. An earlier reload
/// would load that unverified file.
fn is_edited(situation: PlanInputs<'_>, node: &NodeName, need: &Need) -> bool {
    let is_applied = situation.host(node).is_some_and(|(_, state)| {
        let applied = state.applied.as_ref().and_then(|applied| applied.sums.get(haproxy::CONFIGURATION));
        applied == state.sums.get(haproxy::CONFIGURATION)
    });
    !is_applied && need.cost > Some(Cost::Write)
}

fn clear(node: &NodeName, component: ComponentName, found: &[&RuntimeDifference]) -> Action {
    let (mut commands, mut impact) = (Vec::new(), Impact::None);
    for one in found {
        match &one.repair {
            RuntimeRepair::Command(command) => commands.push(command.clone()),
            RuntimeRepair::ReleaseVip(command) => {
                commands.push(command.clone());
                impact = Impact::Switchover;
            }
            _ => impact = impact.max(Impact::Reload),
        }
    }
    commands.dedup();
    let mut action = Action::new(ActionKind::Clear { node: node.clone(), component, commands }, Origin::Repair, impact);
    action.why = found.iter().map(|one| reason(one)).collect();
    if impact == Impact::Switchover {
        action = action.effect(msg!("a node gives up the VIP, which terminates the sessions through that node"));
    }
    action
}
