//! The health queries and `status` for clusters whose nodes have different roles.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::{Cluster, Durability, NodeName, NodeRole};
use quorate::component::probe_request;
use quorate::health::LossEffect::{
    self, ClientsReconnect, Failover, QuorumLost, ReadsStop, StandbyChanges, VipMoves, WritesStop,
};
use quorate::health::{Asked, Level, OfDatabase, Probe, Probes, QueryResult, Status};
use quorate::message::Message;
use quorate::report::{Style, page, prometheus, status};
use serde_json::json;

use crate::common::{DEDICATED, SEPARATE_PROXIES, WITNESS, secrets, shaped};
use crate::verify::findings::{ASYNC, Lab};

const VIP: &str = "vip: 192.168.13.48";

/// Adapts the recorded answers of three nodes to a shape in which db01 to db03 are the voters. The first proxy holds the VIP.
fn healthy(cluster: &Cluster) -> Probes {
    let mut lab = Lab::healthy().set_on_all("/disks", &json!({"ok": [[59, 100]]}));
    let is_witness = cluster.database_nodes().count() == 2;
    for raw in lab.raw.values_mut() {
        let members = raw.pointer_mut("/patroni_cluster/ok/body/members").unwrap().as_array_mut().unwrap();
        members.retain(|member| !is_witness || member["name"] != ASYNC);
        let rows = raw.pointer_mut("/haproxy/ok").unwrap().as_array_mut().unwrap();
        rows.retain(|row| !is_witness || row["svname"] != ASYNC);
    }
    let recorded: Vec<Probe> = lab.probes().into_values().map(Result::unwrap).collect();
    let holder = cluster.vip_candidates().next().map(|node| &node.name);
    let probes = cluster.nodes.iter().zip(recorded.into_iter().cycle()).map(|(node, full)| {
        let mut probe = Probe::parse(b"{}").unwrap();
        if node.has_role(NodeRole::Voter) {
            (probe.etcd_health, probe.etcd_status) = (full.etcd_health, full.etcd_status);
            (probe.etcd_members, probe.etcd_alarms) = (full.etcd_members, full.etcd_alarms);
        }
        if node.has_role(NodeRole::Database) {
            (probe.patroni, probe.patroni_cluster) = (full.patroni, full.patroni_cluster);
            (probe.patroni_config, probe.client) = (full.patroni_config, full.client);
            let commits = full.postgresql.and_then(|database| database.ok()?.commits.clone());
            let in_recovery = node.name.as_str() != "db01";
            probe.backups =
                Some(QueryResult::Ok(quorate::health::Database { in_recovery, commits, ..Default::default() }));
        }
        if node.has_role(NodeRole::Proxy) {
            probe.haproxy = full.haproxy;
        }
        if cluster.vip().is_some() {
            probe.vip = QueryResult::Ok(holder == Some(&node.name));
        }
        probe.disks = full.disks;
        probe.units = QueryResult::Ok(quorate::verify::units(node, |unit| full.units.ok().unwrap()[unit].clone()));
        (node.name.clone(), Ok(probe))
    });
    probes.collect()
}

fn look(cluster: &Cluster, silent: &[&str]) -> Status {
    let mut probes = healthy(cluster);
    for name in silent {
        probes.insert(NodeName::new(name).unwrap(), Err(Message::verbatim("timed out").into()));
    }
    quorate::verify::status(cluster, &probes)
}

fn losses(status: &Status) -> Vec<Vec<LossEffect>> {
    status.nodes.iter().filter_map(|node| node.if_lost.clone()).collect()
}

#[test]
fn a_node_is_queried_only_about_its_own_services() {
    let asked =
        Asked { units: true, database: OfDatabase::Everything, network: true, token: Some("ab"), ..Asked::default() };
    for (roles, entry) in
        [WITNESS, SEPARATE_PROXIES, DEDICATED].into_iter().flat_map(|roles| [(roles, VIP), (roles, "vip: none")])
    {
        let cluster = shaped(roles, entry);
        for node in &cluster.nodes {
            let request = probe_request(&cluster, node, &secrets(&cluster), asked);
            let network = request.network.as_ref().unwrap();
            let queried = [
                request.etcd.is_some(),
                request.patroni_url.is_some(),
                request.haproxy.is_some(),
                network.vip_port.is_some(),
            ];
            assert_eq!(queried, NodeRole::ALL.map(|role| node.has_role(role)), "{}", node.name);
            assert_eq!(request.units.len(), node.roles.len());
            assert_eq!(network.etcd_peers.len(), if node.has_role(NodeRole::Voter) { 2 } else { 0 });
            let hosts = request.write_test.map(|test| test.hosts);
            assert_eq!(hosts, node.has_role(NodeRole::Database).then(|| cluster.entry_hosts()));
            let has_password = request.etcd.is_some_and(|etcd| etcd.login.is_some());
            assert_eq!(
                has_password,
                node.has_role(NodeRole::Voter) && (roles == DEDICATED || node.has_role(NodeRole::Database))
            );
        }
    }
}

#[test]
fn a_service_that_a_node_does_not_run_is_no_fault() {
    for (name, roles, entry) in
        [("witness", WITNESS, VIP), ("proxies", SEPARATE_PROXIES, VIP), ("no-vip", SEPARATE_PROXIES, "vip: none")]
    {
        // The answers were recorded in this mode.
        let look = look(&shaped(roles, &format!("{entry}\ndurability: sync")), &[]);
        let screen = status(&look, Style::default());
        assert_eq!((look.level, look.can_lose), (Level::Ok, Some(1)), "{screen}");
        assert!(page(&look, "now", Style::default()).contains("<dt>roles</dt>"));
        insta::assert_snapshot!(name, screen);
    }
    let metrics = prometheus(&look(&shaped(WITNESS, VIP), &[]), 0);
    assert!(
        metrics.contains("node=\"db03\",role=\"etcd\"} 1") && !metrics.contains("db03\",service=\"patroni"),
        "{metrics}"
    );
    assert!(!metrics.contains("quorate_postgresql_up{cluster=\"ha\",node=\"db03\"}"), "{metrics}");
}

#[test]
fn the_cost_of_a_loss_follows_the_current_state() {
    let mut witness = shaped(WITNESS, VIP);
    witness.haproxy.replica_fallback = false;
    assert_eq!(
        losses(&look(&witness, &[])),
        [vec![Failover, VipMoves, ReadsStop], vec![StandbyChanges, ReadsStop], vec![]]
    );
    assert_eq!(losses(&look(&witness, &["db03"])), [[WritesStop, QuorumLost], [WritesStop, QuorumLost]]);
    (witness.durability, witness.has_default_durability) = (Durability::SyncStrict, false);
    assert_eq!(losses(&look(&witness, &[])), [vec![WritesStop], vec![WritesStop], vec![]]);

    let proxies = shaped(SEPARATE_PROXIES, VIP);
    assert_eq!(losses(&look(&proxies, &[]))[3..], [vec![VipMoves], vec![]]);
    assert_eq!(losses(&look(&proxies, &["db05"]))[3..], [[WritesStop]]);
    // The host that did not respond may hold the VIP.
    assert!(losses(&look(&proxies, &["db04"])).is_empty());

    let listed = shaped(SEPARATE_PROXIES, "vip: none");
    assert_eq!(losses(&look(&listed, &[]))[3..], [[ClientsReconnect], [ClientsReconnect]]);
    let last = look(&listed, &["db04"]);
    assert_eq!((losses(&last)[3].as_slice(), last.nodes[4].may_reboot), (&[WritesStop][..], false));
}
