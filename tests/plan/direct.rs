//! The plans of a cluster whose VIP follows the leader.

use quorate::cluster::{Cluster, ComponentName, EntryAddress, Follows};
use quorate::plan::{Action, Impact, Plan, Verb};

use crate::common::look::{LEADER, Look, name};

pub(crate) fn follow(cluster: &mut Cluster, follows: Follows) {
    let EntryAddress::Vip(vip) = &mut cluster.entry else { panic!("the cluster has no VIP") };
    vip.follows = follows;
    cluster.postgresql.direct_from = vec!["10.1.0.0/16".to_owned()];
}

/// Returns a healthy cluster whose leader has the VIP.
pub(crate) fn settled() -> Look {
    let mut cluster = Look::settled().cluster;
    follow(&mut cluster, Follows::Leader);
    let mut look = Look::of(cluster);
    look.cluster_state.vip_holder = Some(name(LEADER));
    look
}

fn of(plan: &Plan, verb: Verb, component: ComponentName) -> Vec<&Action> {
    plan.actions.iter().filter(|action| action.verb() == verb && action.component() == Some(component)).collect()
}

#[test]
fn the_vip_follows_the_leader_only_after_postgresql_listens_on_it() {
    let plan = Look::settled().wants(|look| follow(&mut look.cluster, Follows::Leader)).plan();
    let switchover = plan.actions.iter().position(|action| action.verb() == Verb::Switchover);
    let keepalived = plan.actions.iter().position(|action| action.component() == Some(ComponentName::Keepalived));
    assert!(switchover.is_some() && switchover < keepalived, "{:#?}", plan.actions);
    assert_eq!(plan.actions.iter().map(|action| action.impact).max(), Some(Impact::Switchover));
    // The two versions of VRRP do not hear each other.
    assert_eq!(of(&plan, Verb::Reload, ComponentName::Keepalived).len(), 1);
}

#[test]
fn the_way_back_is_an_outage_for_direct_clients() {
    let plan = settled().wants(|look| follow(&mut look.cluster, Follows::Proxy)).plan();
    let is_named =
        |action: &Action| action.impact == Impact::Outage && action.effect.english().contains("direct clients");
    assert!(plan.actions.iter().any(is_named), "{:#?}", plan.actions);
}

#[test]
fn no_restart_of_a_proxy_moves_the_vip() {
    let restart = |look: &mut Look| {
        look.cluster.haproxy.unit.push("Nice=1".to_owned());
        look.cluster.keepalived.unit.push("Nice=1".to_owned());
    };
    let plan = settled().wants(restart).plan();
    let effects = |component| of(&plan, Verb::Restart, component).into_iter().map(|action| action.effect.english());
    assert_eq!(
        Vec::from_iter(effects(ComponentName::Haproxy)),
        ["sessions through this proxy are terminated and must reconnect"; 3]
    );
    let keepalived = Vec::from_iter(effects(ComponentName::Keepalived));
    assert!(
        keepalived[1].contains("not affected") && keepalived[2].contains("the VIP is unreachable"),
        "{keepalived:?}"
    );
}

#[test]
fn the_check_of_the_leader_needs_no_ca_without_tls() {
    let look = settled().wants(|look| look.cluster.tls = quorate::cluster::Tls::Off);
    let mut files = look.desired.nodes[&name(LEADER)].files.iter();
    let script = files.find(|file| file.path.ends_with("follow-leader.py")).map_or("", |file| file.content.expose());
    assert!(script.contains("SCHEMES = \"http\"\nCA_FILE = \"\"\n"), "{script}");
}
