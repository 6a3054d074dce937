//! IPv6 addresses and DNS names. A table stands in for DNS.

use std::net::IpAddr;
use std::path::Path;

use quorate::cluster::hba::access_losses;
use quorate::cluster::{Cluster, Endpoint, HbaRule, Network};
use quorate::inventory::{self, Diagnostics};

use super::notation::cluster;

const IPV6: &str = include_str!("../../inventories/ipv6.yml");
const FIRST: &str = "\"2001:db8:13::45\"";
const NAMED: &str = "cluster: pg\nnodes:\n  - {name: db01, address: A.test}\n  - {name: db02, address: b.test}\n  \
    - {name: db03, address: c.test}\nvip: vip.test\n";
const DNS: &[(&str, &[&str])] = &[
    ("a.test", &["2001:db8::1", "192.0.2.1", "192.0.2.1", "fe80::1"]),
    ("b.test", &["192.0.2.2", "2001:db8::2"]),
    ("c.test", &["192.0.2.3", "2001:db8::3"]),
    ("vip.test", &["192.0.2.9", "2001:db8::9"]),
    ("alias.test", &["192.0.2.2"]),
    ("six.test", &["2001:db8::6"]),
    ("many.test", &["192.0.2.7", "192.0.2.8"]),
    ("self.test", &["127.0.1.1"]),
];

fn ip(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

fn resolved(text: &str) -> Result<Cluster, Diagnostics> {
    inventory::parse_with(text, Path::new("/prod.yml"), &|name| {
        Ok(DNS.iter().filter(|entry| entry.0 == name).flat_map(|entry| entry.1).copied().map(ip).collect())
    })
}

fn assert_reports(diagnostics: &Diagnostics, code: &str, advice: &str) {
    let codes: Vec<String> = diagnostics.findings().map(|finding| finding.code.to_string()).collect();
    assert!(codes == [code] && diagnostics.render().contains(advice), "{code}, {advice}:\n{diagnostics}");
}

#[test]
fn a_network_contains_only_addresses_of_its_family() {
    let network: Network = "2001:DB8::5/64".parse().expect("a network");
    assert_eq!((network.to_string().as_str(), network.first()), ("2001:db8::5/64", ip("2001:db8::")));
    assert!(network.contains(ip("2001:db8::ffff")) && !network.contains(ip("2001:db8:0:1::")));
    assert!(!"::/0".parse::<Network>().expect("a network").contains(ip("0.0.0.0")));
    for text in ["192.0.2.1/33", "::/129", "::/", "::/+1", "fe80::1%eth0"] {
        assert!(text.parse::<Network>().is_err(), "{text}");
    }
}

#[test]
fn all_spellings_of_an_ipv6_address_give_the_same_cluster() {
    let usual = cluster(IPV6);
    assert!(usual.is_ipv6());
    assert_eq!(usual.address(Endpoint::Postgresql, &usual.nodes[0]), "[2001:db8:13::45]:5432");
    assert_eq!(usual.keepalived.router_id, 0x48);
    for written in
        ["2001:db8:13::45", "'[2001:db8:13::45]'", "[2001:db8:13::45]", "2001:0DB8:13:0:0:0:0:45", "2001:db8:13::45/64"]
    {
        assert_eq!(format!("{:?}", cluster(&IPV6.replace(FIRST, written))), format!("{usual:?}"), "{written}");
    }
    let lists = cluster(&format!("{IPV6}haproxy: {{allow_from: [2001:DB8:0::/48, '[2001:db8::1]', 10.0.0.0/8]}}\n"));
    assert_eq!(lists.allowed_clients(), ["2001:db8::/48", "2001:db8::1", "10.0.0.0/8"]);
}

#[test]
fn invalid_addresses_are_explained_without_a_lookup() {
    let text = IPV6.replace("::48\"", "::48/64\"");
    for (written, code, advice) in [
        ("fe80::1", "Q0307", "link-local"),
        ("::ffff:192.0.2.1", "Q0307", "IPv4-mapped"),
        ("ff02::1", "Q0307", "multicast"),
        ("::", "Q0307", "reserved"),
        ("fe80::1%eth0", "Q0207", "zone ID"),
        ("[2001:db8::1]:22", "Q0207", "port"),
        ("2001:db8:::1", "Q0207", "expected an IPv6 address"),
        ("192.168.13.256", "Q0207", "four numbers"),
        ("192.168.13.x", "Q0207", "four numbers"),
        ("0x7f000001", "Q0207", "four numbers"),
        ("a.test.", "Q0207", "Write `a.test`"),
        ("192.0.2.1", "Q0317", "not an IPv6 address"),
        ("2001:db8:13:0::46", "Q0303", "2001:db8:13::46"),
    ] {
        let text = IPV6.replace(FIRST, &format!("'{written}'"));
        let result = inventory::parse_with(&text, Path::new("prod.yml"), &|name| panic!("looked up {name}"));
        assert_reports(&result.expect_err(written), code, advice);
    }
    let outside = resolved(&text.replace(FIRST, "2001:db8:14::45")).expect_err("another subnet");
    assert_reports(&outside, "Q0306", "2001:db8:13::/64");
}

#[test]
fn names_are_kept_beside_their_addresses() {
    let named = resolved(NAMED).expect("a cluster");
    let (node, vip) = (&named.nodes[0], named.vip().expect("a VIP"));
    assert_eq!((node.address, node.dns_name.as_deref()), (ip("192.0.2.1"), Some("a.test")));
    assert_eq!(node.ssh.host, "A.test");
    assert_eq!((vip.address, vip.name.as_deref()), (ip("192.0.2.9"), Some("vip.test")));
    let text = NAMED.replace("vip.test", "none");
    let proxies = resolved(&text).expect("a cluster");
    assert_eq!(proxies.entry_hosts(), ["a.test", "b.test", "c.test"]);
    assert_eq!(proxies.entry_addresses(), ["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    // A stored generation needs no lookup for the names of the current nodes.
    let [stored, current] = [".invalid", ".test"].map(|domain| text.replace(".test", domain));
    let mut own = resolved(&current).expect("a cluster");
    for node in &mut own.nodes {
        node.dns_name = node.dns_name.as_ref().map(|name| name.replace(".test", ".invalid"));
    }
    let former = inventory::load_former(&stored, Path::new("generation 1"), &own).expect("a cluster");
    assert_eq!(former.entry_addresses(), own.entry_addresses());
}

#[test]
fn an_ipv6_address_or_a_name_without_ipv4_selects_ipv6() {
    for third in ["2001:db8::6", "six.test"] {
        assert_eq!(resolved(&NAMED.replace("c.test", third)).expect(third).nodes[0].address, ip("2001:db8::1"));
    }
}

#[test]
fn a_name_needs_exactly_one_usable_address() {
    for (name, code, advice) in [
        ("gone.test", "Q0214", "its last address"),
        ("many.test", "Q0214", "192.0.2.7, 192.0.2.8"),
        ("self.test", "Q0214", "loopback address 127.0.1.1"),
        ("six.test", "Q0317", "no usable IPv4 address"),
        ("alias.test", "Q0303", "192.0.2.2"),
    ] {
        let errors = resolved(&NAMED.replace("c.test", name).replace("vip.test", "192.0.2.9")).expect_err(name);
        assert_reports(&errors, code, advice);
        assert!(errors.render().contains("prod.yml:5:27"), "{errors}");
    }
    assert_reports(&resolved(&format!("{}/64\n", NAMED.trim_end())).expect_err("IPv4"), "Q0204", "at most 32");
}

#[test]
fn hba_rules_follow_the_address_family() {
    let with = |rules: &str| format!("{IPV6}postgresql: {{hba: [{rules}]}}\n");
    let review = |rules: &str| {
        inventory::load_with_warnings(&with(rules), Path::new("prod.yml")).map_or_else(|errors| errors, |ok| ok.1)
    };
    let rules: Vec<String> =
        cluster(IPV6).hba_rules(quorate::cluster::Tls::Allow).iter().map(ToString::to_string).collect();
    assert!(rules.contains(&"host all postgres ::/0 reject".to_owned()), "{rules:?}");
    assert!(rules.iter().any(|rule| rule.ends_with("all all 2001:db8:13::45/128 scram-sha-256")), "{rules:?}");
    assert_eq!(review("host all batch 0.0.0.0/0 reject, host all batch ::/0 reject").count(), 0);
    assert_reports(&review("host all batch 0.0.0.0/0 reject"), "Q0626", "the node's IPv6 address");
    assert!(review("host all batch 2001:db8:99::/64 reject").render().contains("can still log in"));
    assert!(review("host app app 2001:db8:13::5/64 scram-sha-256").render().contains("2001:db8:13::5/128"));
    let lines = |text: &str| {
        cluster(text).hba_rules(quorate::cluster::Tls::Allow).iter().map(HbaRule::line).collect::<Vec<_>>()
    };
    assert_eq!(access_losses(&lines(IPV6), &lines(&with("host all batch ::/0 reject")), Some(64)).len(), 1);
}
