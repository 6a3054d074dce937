//! The survey and the preflight checks on hosts with IPv6 addresses.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::Cluster;
use quorate::health::{Finding, Level, Survey};
use quorate::plan::Preflight;

use crate::common;

const OWN: &str = "2: eth0    inet6 fd00:13::45/64 scope global";

fn on_ipv6(more: &str) -> Cluster {
    let nodes = [1, 2, 3].map(|n| format!("  - {{name: db0{n}, address: 'fd00:13::4{}'}}\n", 4 + n)).concat();
    let text = format!("cluster: ha\nnodes:\n{nodes}vip: {{address: 'fd00:13::48'{more}}}\n");
    quorate::inventory::parse(&text, "/nowhere/ha.yml".as_ref()).unwrap()
}

/// Returns the survey of the first node: a lab host with its IPv4 address, these lines of `ip -o addr`, and these routes to its peers.
fn survey(cluster: &Cluster, lines: &[&str], routes: &str) -> Survey {
    let text = include_str!("../fixtures/host/survey-fresh.txt");
    let (before, after) = (text.split_once("=addresses ").unwrap().0, text.split_once("=listeners ").unwrap().1);
    let lines = format!("2: eth0    inet 192.168.13.45/24 scope global eth0\n{}", lines.join("\n"));
    let sections = format!("=addresses 0 {}\n{lines}\n=sources 0 {}\n{routes}\n", lines.len(), routes.len());
    let survey = Survey::parse(format!("{before}{sections}=listeners {after}").as_bytes()).unwrap();
    Survey { own: Some(cluster.nodes[0].address), ..survey }
}

fn address_finding(cluster: &Cluster, lines: &[&str], routes: &str) -> Finding {
    let hosts = common::look::all_like(cluster, &survey(cluster, lines, routes));
    let preflight = Preflight { cluster, hosts: &hosts, desired: None, plan: None, cluster_state: None };
    preflight.evaluate().into_iter().find(|finding| finding.id == "net.address" && finding.subject == "db01").unwrap()
}

fn vip_prefix(cluster: &Cluster, lines: &[&str]) -> Option<u8> {
    survey(cluster, lines, "").facts(cluster.client_network(&cluster.nodes[0])).ok().map(|facts| facts.prefix)
}

#[test]
fn an_ipv4_cluster_ignores_ipv6_addresses() {
    let cluster = common::cluster(3);
    let lines = ["2: eth0    inet6 fd00:13::45/64 scope global dadfailed tentative"];
    assert_eq!(vip_prefix(&cluster, &lines), Some(24));
    assert_eq!(address_finding(&cluster, &lines, "").level, Level::Ok);
}

#[test]
fn the_vip_gets_the_prefix_length_of_the_nodes_own_address() {
    let (other, link) = ("2: eth0    inet6 fd00:13::9/112 scope global", "2: eth0    inet6 fe80::1/64 scope link");
    for cluster in [on_ipv6(""), on_ipv6(", interface: eth0")] {
        assert_eq!(vip_prefix(&cluster, &[other, OWN, link]), Some(64));
        assert_eq!(vip_prefix(&cluster, &["2: eth0    inet6 fd00:13::45/128 scope global dynamic"]), Some(128));
        assert_eq!(vip_prefix(&cluster, &[link]), None);
    }
}

#[test]
fn an_address_that_the_host_cannot_keep_is_refused() {
    let cluster = on_ipv6("");
    for (flags, words) in [
        ("dadfailed tentative", "another machine"),
        ("tentative", "has not finished"),
        ("temporary dynamic", "temporary"),
    ] {
        let finding = address_finding(&cluster, &[&format!("{OWN} {flags}")], "");
        assert!(finding.level == Level::Down && finding.text.english().contains(words), "{finding:?}");
    }
    assert_eq!(address_finding(&cluster, &[&format!("{OWN} dynamic mngtmpaddr")], "").level, Level::Ok);
    assert!(address_finding(&cluster, &[], "").text.english().ends_with("its addresses are 192.168.13.45"));
}

#[test]
fn a_node_must_connect_from_its_own_address_or_the_vip() {
    for (source, level) in [("fd00:13::45", Level::Ok), ("fd00:13::48", Level::Ok), ("fd00:13::9", Level::Down)] {
        let route = format!("fd00:13::46 from :: dev eth0 proto kernel src {source} metric 256 pref medium");
        assert_eq!(address_finding(&on_ipv6(""), &[OWN], &route).level, level, "{source}");
    }
}
