//! The rendered files of clusters with IPv6 addresses, and the certificates of nodes with DNS names.

#![allow(clippy::unwrap_used, reason = "a test that can't render has failed")]

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::process::Command;

use quorate::cluster::{Cluster, EntryAddress, Facts, Firewall, FirewallMode, Tls, Transition, Version};
use quorate::component::{
    DesiredNode, Inputs, Templates, assumed_facts, certificates, changed, desired, firewalld, haproxy, keepalived,
    patroni, rules,
};
use quorate::inventory;

use crate::common;

/// Three nodes with all roles, a dedicated proxy, and further lines of the inventory.
fn cluster(lines: &str) -> Cluster {
    let nodes = [1, 2, 3].map(|n| format!("  - {{name: db0{n}, address: 'fd00::{n}'}}\n")).concat();
    let proxy = "  - {name: proxy, address: 'fd00::a', roles: [haproxy, keepalived]}\n";
    let text = format!("cluster: ha\nnodes:\n{nodes}{proxy}vip: 'fd00::48'\n{lines}\n");
    inventory::parse(&text, Path::new("/nowhere/ha.yml")).unwrap()
}

fn render_with(cluster: &Cluster, name: &str, change: impl Fn(&mut Facts)) -> DesiredNode {
    let mut facts = assumed_facts(cluster).facts;
    facts.values_mut().for_each(change);
    let inputs = Inputs { cluster, facts: &facts, secrets: &common::secrets(cluster) };
    let nodes = desired(&inputs, &Templates::embedded().unwrap()).unwrap().nodes;
    nodes.into_iter().find(|(node, _)| node.as_str() == name).unwrap().1
}

fn render(cluster: &Cluster) -> DesiredNode {
    render_with(cluster, "db01", |_| {})
}

fn text<'a>(node: &'a DesiredNode, path: &str) -> &'a str {
    node.files.iter().find(|file| file.path.ends_with(path)).unwrap().content.expose()
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
}

fn addresses<const N: usize>(texts: [&str; N]) -> [IpAddr; N] {
    texts.map(|text| text.parse().unwrap())
}

#[test]
fn etcd_and_patroni_get_addresses_in_brackets() {
    let node = render(&cluster(""));
    assert_contains(text(&node, "/etcd.env"), &["://[fd00::1]:2380\n", "://[fd00::2]:2380,db03="]);
    assert_contains(text(&node, "/etcd.service"), &[r#"ss -Kt src "[fd00::1]:2379" "#]);
    assert_contains(text(&node, "/quorate-member"), &["*'//[fd00::1]:2380,'*)", "[0-9a-f:]*", "ip -o -6 addr"]);
    let file: serde_json::Value = serde_yaml::from_str(text(&node, patroni::CONFIGURATION)).unwrap();
    assert_eq!(file["restapi"]["listen"], "[fd00::1]:8008");
    assert_eq!(file["restapi"]["allowlist"][1], "fd00::1");
    assert_eq!(file["etcd3"]["hosts"][2], "[fd00::3]:2379");
    assert_eq!(file["postgresql"]["connect_address"], "[fd00::1]:5432");
    assert_contains(&file["postgresql"]["pg_hba"].to_string(), &["fd00::2/128"]);
}

#[test]
fn haproxy_accepts_both_families_and_connects_over_ipv6() {
    let node = render(&cluster("haproxy: {allow_from: ['fd01::/64', 10.0.0.0/8], health_port: 8404}"));
    let file = text(&node, haproxy::CONFIGURATION);
    assert_contains(file, &["bind [::]:5000 v4v6 transparent\n", "bind [::]:5001 v4v6 transparent\n"]);
    assert_contains(file, &["source [fd00::1]\n", "server db02 [fd00::2]:5432 ", "bind [fd00::1]:8404 "]);
    assert_contains(file, &["src 127.0.0.0/8 fd00::48 fd00::1 ", "src ::1\n", "src fd01::/64\n", "src 10.0.0.0/8\n"]);
    assert_eq!(haproxy::server_addresses(file)[..3], addresses(["fd00::1", "fd00::2", "fd00::3"]));
    let custom = "server a fd00::1:5432\nserver b [fd00::2] check\nserver c 10.0.0.3\nserver d db.example:5432";
    assert_eq!(haproxy::server_addresses(custom), addresses(["fd00::1", "fd00::2", "10.0.0.3"]));
}

#[test]
fn health_checks_are_relayed_over_ipv6_while_tls_changes() {
    let node = render(&cluster("").during(Transition { api_keeps_scheme: true, ..Transition::NONE }));
    let file = text(&node, haproxy::CONFIGURATION);
    assert_contains(file, &["check addr [::1] port 7000", "bind [::1]:7000\n", "    http-check send-state\n"]);
    assert_contains(file, &["use_backend patroni-db02 if ", " primary/db02; ", "\nbackend patroni-db02\n"]);
    assert!(!file.contains("127.0.0.2"), "{file}");
}

#[test]
fn the_vip_is_never_a_source_address() {
    let node = render_with(&cluster(""), "proxy", |_| {});
    let file = text(&node, keepalived::CONFIGURATION);
    assert_contains(file, &["    version 3\n", "unicast_src_ip fd00::a\n", "fd00::48/64 dev eth0 preferred_lft 0\n"]);
    assert_eq!(keepalived::unicast_peers(file), Some(addresses(["fd00::1", "fd00::2", "fd00::3"]).into()));
    assert_contains(text(&node, "/quorate-release"), &["( src [$vip] and", r#"-6 address show to "$vip/128""#]);
    assert_contains(text(&node, keepalived::VIP_GUARD), &["AF_INET6,", r#"-6 address show to "$vip/128""#]);
}

#[test]
fn another_vip_is_a_change_that_clients_must_follow() {
    let node = render(&cluster(""));
    let (path, file) = (keepalived::CONFIGURATION, text(&node, keepalived::CONFIGURATION));
    assert_eq!(keepalived::dedicated_peers(file), addresses(["fd00::a"]).into());
    let keys = changed(path, file, &file.replace("fd00::48", "fd00::49"));
    assert_eq!(keys, ["vrrp_instance virtual_ipaddress"]);
    assert_eq!(rules::of_file(path, &keys[0]).unwrap().id, "keepalived.address");
    assert_eq!(changed(path, file, &file.replace("fd00::2", "fd00::4")), ["vrrp_instance unicast_peer"]);
}

#[test]
fn each_firewall_rule_has_the_family_of_its_address() {
    let firewall =
        Firewall { mode: Some(FirewallMode::Close), allow_from: vec!["fd01::/64".to_owned(), "10.0.0.0/8".to_owned()] };
    let rule = |family: &str, source: &str| format!("<rule family=\"{family}\">\n    <source address=\"{source}\"/>");
    for (cluster, family, address, nodes, vrrp) in [
        (cluster(""), "ipv6", "fd00::2", "ip6 saddr { fd00::1,", "meta nfproto ipv6 meta l4proto 112 "),
        (common::cluster(3), "ipv4", "192.168.13.46", "ip saddr { 192.168.13.45,", "ip protocol 112 "),
    ] {
        let cluster = Cluster { firewall: firewall.clone(), ..cluster };
        let node = render_with(&cluster, "db01", |facts| facts.ufw = true);
        assert_contains(text(&node, "/firewall.nft"), &[nodes, vrrp, "ip6 saddr fd01::/64 ", "ip saddr 10.0.0.0/8 "]);
        assert_contains(text(&node, "/etc/quorate/ufw"), &[&format!("allow from {address} proto vrrp")]);
        let node = render_with(&cluster, "db01", |facts| facts.firewalld = Some(Version::new(1, 3, 4)));
        let expected = [rule(family, address), rule("ipv6", "fd01::/64"), rule("ipv4", "10.0.0.0/8")];
        assert_contains(text(&node, firewalld::POLICY), &expected.each_ref().map(String::as_str));
    }
}

#[test]
fn a_custom_template_for_ipv4_is_refused() {
    let cluster = cluster("");
    let (facts, secrets) = (assumed_facts(&cluster).facts, common::secrets(&cluster));
    for name in ["haproxy/haproxy.cfg", "keepalived/keepalived.conf"] {
        let custom = Templates::embedded_text(name).unwrap().replace("if ipv6", "if false");
        let templates = Templates::with_overrides(&BTreeMap::from([(name.to_owned(), custom)])).unwrap();
        let error = desired(&Inputs { cluster: &cluster, facts: &facts, secrets: &secrets }, &templates).err().unwrap();
        assert_contains(&error.to_string(), &[name, "supports only IPv4"]);
    }
}

/// Returns OpenSSL's description of a certificate (`x509`) or of a signing request (`req`).
fn described(kind: &str, pem: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), pem).unwrap();
    let output = Command::new("openssl").args([kind, "-noout", "-text", "-in"]).arg(file.path()).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn certificates_have_the_dns_names_and_the_addresses() {
    let mut cluster = Cluster { tls: Tls::Require, ..cluster("") };
    for node in &mut cluster.nodes {
        node.dns_name = Some(format!("{}.example.com", node.name));
    }
    let own = ["DNS:db01.example.com", "IP Address:FD00:0:0:0:0:0:0:1"];
    let node = render(&cluster);
    assert_contains(&described("x509", text(&node, "/etc/etcd/tls/etcd.pem")), &own);
    let server = described("x509", text(&node, "/postgresql.pem"));
    assert_contains(&server, &[own[0], own[1], "IP Address:FD00:0:0:0:0:0:0:48"]);
    // etcd would accept Patroni as a peer if its certificate named the node.
    assert!(!described("x509", text(&node, "/etc/patroni/tls/etcd.pem")).contains("DNS:"));
    let request = certificates::request(&cluster, &common::secrets(&cluster)).unwrap();
    assert_contains(&described("req", &request), &[own[0], own[1], "DNS:db03.example.com"]);

    cluster.entry = EntryAddress::Proxies;
    let server = described("x509", text(&render(&cluster), "/postgresql.pem"));
    assert_contains(&server, &["DNS:proxy.example.com", "IP Address:FD00:0:0:0:0:0:0:A"]);
    assert_eq!(server.matches(own[0]).count(), 1, "{server}");
}
