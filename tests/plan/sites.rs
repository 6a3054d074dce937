//! The plans and the decisions of a cluster with two sites.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::collections::BTreeMap;

use quorate::component::checks::site::{conflict, replication};
use quorate::component::patroni;
use quorate::health::{ClusterState, Level, MemberReport, SiteState, Sites};
use quorate::plan::site::{
    is_following, promotion_refusal, promotion_time, rejoin_refusal, switchover_refusal, unready_standby,
};
use quorate::plan::{Impact, Preflight};
use serde_json::{Value, json};

use crate::common::look::{Look, name};
use crate::common::{cluster, tokyo};

fn as_standby(mut look: Look) -> Look {
    look.cluster_state.settings = Some(patroni::site::as_standby(&look.cluster, &look.desired.dcs));
    look.cluster_state.is_standby = true;
    look
}

/// Returns a site with one member, which is named like the site.
fn site(name: &str, status: Value, settings: Value) -> SiteState {
    SiteState::of(name.to_owned(), &BTreeMap::from([(name.to_owned(), MemberReport { status, settings })]))
}

fn primary(position: u64) -> Value {
    json!({"role": "primary", "state": "running", "xlog": {"location": position}})
}

fn standby_leader() -> Value {
    let xlog = json!({"replayed_location": 100, "replayed_timestamp": "1970-01-01 00:01:40+00:00"});
    json!({"role": "standby_leader", "state": "running", "replication_state": "streaming", "xlog": xlog})
}

fn following() -> Value {
    json!({"standby_cluster": {"host": "elsewhere"}})
}

fn active(name: &str, promoted_at: i64) -> SiteState {
    site(name, primary(100), json!({"quorate_site_promoted_at": promoted_at}))
}

fn standby(name: &str) -> SiteState {
    site(name, standby_leader(), following())
}

fn both(own: SiteState, other: SiteState) -> Sites {
    Sites::new(own, other, 400)
}

#[test]
fn a_second_site_is_admitted_without_a_restart() {
    let look = Look::settled().reshaped(tokyo());
    let plan = look.plan();
    assert!(!plan.is_empty() && plan.actions.iter().all(|action| action.impact <= Impact::Reload), "{plan:?}");
    let settled = Look::of(tokyo());
    assert!(settled.plan().is_empty());
    let files = &settled.live[&name("db01")];
    assert!(files["/etc/haproxy/haproxy.cfg"].contains("server db04 192.168.14.4:5432 backup"));
    assert!(files["/etc/patroni/patroni.yml"].contains("192.168.14.6/32"));
    assert_eq!(settled.desired.dcs["slots"]["quorate_site"]["type"], "physical");
}

#[test]
fn apply_leaves_a_standby_site_as_it_is() {
    let look = as_standby(Look::of(tokyo()));
    assert!(look.plan().is_empty(), "{:?}", look.plan());
}

#[test]
fn an_inventory_without_the_section_does_not_promote_a_standby_site() {
    let look = as_standby(Look::of(tokyo())).reshaped(cluster(3));
    let (hosts, plan) = (look.hosts(), look.plan());
    let (plan, cluster_state) = (Some(&plan), Some(&look.cluster_state));
    let findings = Preflight { cluster: &look.cluster, hosts: &hosts, desired: None, plan, cluster_state }.evaluate();
    assert!(findings.iter().any(|finding| finding.id == "change.standby" && finding.level == Level::Down));
}

#[test]
fn a_switchover_continues_from_each_state_that_an_interruption_leaves() {
    let still_running = site("tokyo", primary(100), following());
    let promoting = || site("osaka", standby_leader(), json!({}));
    for (target, source, is_allowed) in [
        (standby("osaka"), active("tokyo", 0), true),
        (standby("osaka"), still_running.clone(), true),
        (standby("osaka"), standby("tokyo"), true),
        (promoting(), standby("tokyo"), true),
        (active("osaka", 1), standby("tokyo"), true),
        (promoting(), still_running, false),
        (active("osaka", 1), active("tokyo", 0), false),
        (standby("osaka"), SiteState::default(), false),
    ] {
        let sites = both(target, source);
        assert_eq!(switchover_refusal(&sites).is_none(), is_allowed, "{sites:?}");
    }
}

#[test]
fn a_split_brain_fails_at_both_sites_and_only_the_older_one_may_rejoin() {
    let [at_tokyo, at_osaka] =
        [both(active("tokyo", 5), active("osaka", 9)), both(active("osaka", 9), active("tokyo", 5))];
    for sites in [&at_tokyo, &at_osaka] {
        let finding = conflict(sites).unwrap();
        assert!(finding.level == Level::Down && finding.remedy.english().contains("site rejoin tokyo"), "{finding:?}");
        assert_eq!(promotion_time(sites, 3), 10);
    }
    assert!(rejoin_refusal(&at_tokyo).is_none() && rejoin_refusal(&at_osaka).is_some());
    assert!(rejoin_refusal(&both(active("tokyo", 0), standby("osaka"))).is_some());
}

#[test]
fn a_repeated_rejoin_does_not_stop_a_rewind_or_a_copy() {
    let stopped = site("osaka", json!({"role": "standby_leader", "state": "stopped"}), following());
    let state = |own| ClusterState { sites: Some(both(own, active("tokyo", 5))), ..ClusterState::default() };
    let node = || [name("db04")].into();
    assert!(is_following(&state(standby("osaka"))));
    assert!(is_following(&ClusterState { rewinding: node(), ..state(stopped.clone()) }));
    assert!(is_following(&ClusterState { copying: node(), ..state(stopped.clone()) }));
    let partly_fenced = SiteState { role: Some(quorate::health::SiteRole::Fenced), ..stopped.clone() };
    assert!(is_following(&ClusterState { rewinding: node(), ..state(partly_fenced) }));
    assert!(!is_following(&ClusterState { starting: node(), ..state(stopped) }));
    assert!(!is_following(&ClusterState { rewinding: node(), ..state(active("osaka", 1)) }));
}

#[test]
fn a_promotion_is_refused_while_a_primary_runs_that_cannot_be_stopped() {
    let (unreachable, running) = (["tokyo".to_owned()], both(standby("osaka"), active("tokyo", 0)));
    assert!(promotion_refusal(&running, &unreachable).is_some());
    assert!(promotion_refusal(&running, &[]).is_none());
    assert!(promotion_refusal(&both(standby("osaka"), SiteState::default()), &unreachable).is_none());
}

#[test]
fn a_fenced_site_is_promoted_only_while_the_other_one_has_no_primary() {
    let fenced = || SiteState { role: Some(quorate::health::SiteRole::Fenced), ..SiteState::default() };
    assert!(promotion_refusal(&both(fenced(), SiteState::default()), &[]).is_none());
    assert!(promotion_refusal(&both(fenced(), active("osaka", 9)), &[]).is_some());
}

#[test]
fn an_old_last_commit_is_lag_only_while_wal_is_missing() {
    for (written, lag, level) in [(100, (0, 0), Level::Ok), (100 + (1 << 30), (1 << 30, 300), Level::Degraded)] {
        let sites = both(standby("osaka"), site("tokyo", primary(written), json!({})));
        assert_eq!(sites.lag_bytes.zip(sites.lag_seconds), Some(lag));
        assert_eq!(replication(&sites).unwrap().level, level);
        assert_eq!(unready_standby(&sites).is_none(), level == Level::Ok);
    }
}

#[test]
fn the_longer_retention_of_the_two_sites_holds() {
    let backup =
        |days| crate::common::cluster_with(&format!("backup: {{repository: /mnt/backup, keep: {days}d}}")).backup;
    for (own, other) in [(14, 90), (90, 14)] {
        let mut tokyo = tokyo();
        tokyo.backup = backup(own);
        tokyo.site.as_mut().unwrap().other_cluster.as_mut().unwrap().backup = backup(other);
        assert!(Look::of(tokyo).live[&name("db01")]["/etc/pgbackrest/pgbackrest.conf"].contains("retention-full=90"));
    }
}

#[test]
fn a_new_standby_site_needs_the_system_of_the_active_one() {
    let refusals = |system: Option<&str>| {
        let mut look = Look::of(tokyo());
        let (hosts, mut plan) = (look.hosts(), Look::settled().reshaped(tokyo()).plan());
        plan.bootstrap = Some(name("db01"));
        let mut settings = look.desired.dcs.clone();
        if let Some(system) = system {
            settings["quorate_site_system"] = system.into();
        }
        look.cluster_state.sites = Some(both(SiteState::default(), site("osaka", primary(1), settings)));
        let (desired, plan, cluster_state) = (Some(&look.desired), Some(&plan), Some(&look.cluster_state));
        let findings = Preflight { cluster: &look.cluster, hosts: &hosts, desired, plan, cluster_state }.evaluate();
        findings
            .iter()
            .filter(|finding| finding.id == "change.site")
            .map(|finding| finding.text.english())
            .collect::<String>()
    };
    assert_eq!(refusals(None), "");
    assert!(refusals(Some("rocky-8 (arm64)")).contains("osaka runs rocky-8 (arm64)"));
}

#[test]
fn a_failover_names_the_logical_slots_at_risk() {
    let slots = "postgresql: {parameters: {wal_level: logical}, slots: [barman, {name: orders, database: postgres, plugin: pgoutput}]}";
    let actions = quorate::plan::Operation::Failover(name("db02"))
        .actions(&crate::common::cluster_with(slots), &ClusterState::default());
    assert!(actions[0].effect.english().contains("skip changes: orders;"), "{actions:?}");
}

#[test]
fn a_dedicated_proxy_runs_the_guard_for_its_ports() {
    let mut cluster = tokyo();
    let mut proxy = crate::common::node("lb01", "192.168.13.60");
    proxy.roles = [quorate::cluster::NodeRole::Proxy].into();
    cluster.nodes.push(proxy);
    let look = Look::of(cluster);
    let drop_in = |node| &look.live[&name(node)][quorate::component::haproxy::LIFECYCLE_DROP_IN];
    assert!(look.live[&name("lb01")][patroni::site::GUARD].contains("DATA_DIRECTORY = \"\"\n"));
    assert!(drop_in("lb01").contains("\nWants=quorate-site-guard.service\n") && !drop_in("db01").contains("guard"));
}
