//! `monitoring`: the rendered endpoints and firewall rules, the cost of enabling them, and the files for Prometheus.

#![allow(clippy::unwrap_used, reason = "a test that cannot render has failed")]

use std::collections::BTreeMap;
use std::path::Path;

use quorate::cluster::{Cluster, Facts, Version};
use quorate::component::{Desired, Inputs, Templates, assumed_facts, desired};
use quorate::inventory;
use quorate::plan::Impact;
use quorate::report::{alert_rules, scrape_config};
use serde_json::{Value, json};

use crate::common::look::{Look, name};
use crate::common::{self, DEDICATED};

const ENABLED: &str = "monitoring: {allow_from: [10.9.0.7, 'fd00:9::/64']}";

/// db01 to db03 are database nodes, db04 to db06 are voters, and db07 and db08 are proxies.
fn dedicated(lines: &str) -> Cluster {
    common::shaped(DEDICATED, &format!("vip: 192.168.13.48\n{ENABLED}\n{lines}"))
}

fn parse(prefix: &str, lines: &str) -> Result<Cluster, String> {
    let nodes = [1, 2, 3].map(|n| format!("  - {{name: db0{n}, address: '{prefix}{n}'}}\n")).concat();
    let text = format!("cluster: ha\nnodes:\n{nodes}vip: '{prefix}48'\n{lines}\n");
    inventory::parse(&text, Path::new("/nowhere/ha.yml")).map_err(|error| format!("{error:?}"))
}

fn render(cluster: &Cluster, templates: &Templates, change: fn(&mut Facts)) -> Result<Desired, String> {
    let mut facts = assumed_facts(cluster).facts;
    facts.values_mut().for_each(change);
    let inputs = Inputs { cluster, facts: &facts, secrets: &common::secrets(cluster) };
    desired(&inputs, templates).map_err(|error| error.to_string())
}

fn file(cluster: &Cluster, node: &str, path: &str, change: fn(&mut Facts)) -> String {
    let all = render(cluster, &Templates::embedded().unwrap(), change).unwrap();
    all.nodes[&name(node)].files.iter().find(|file| file.path.ends_with(path)).unwrap().content.expose().to_owned()
}

fn no_firewall(_: &mut Facts) {}

fn ufw(facts: &mut Facts) {
    facts.ufw = true;
}

fn firewalld(facts: &mut Facts) {
    facts.firewalld = Some(Version::new(1, 3, 3));
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing in:\n{text}");
}

#[test]
fn each_firewall_opens_only_the_metrics_of_the_nodes_roles() {
    let cluster = dedicated("firewall: close");
    for (node, port) in [("db01", 8008), ("db04", 2381), ("db07", 8405)] {
        let rules = file(&cluster, node, "firewall.nft", no_firewall);
        assert_contains(&rules, &format!("ip saddr 10.9.0.7 tcp dport {{ {port} }} accept"));
        assert_contains(&rules, &format!("ip6 saddr fd00:9::/64 tcp dport {{ {port} }} accept"));
        assert_eq!(rules.contains("tcp dport 2381 tcp flags"), port == 2381, "{rules}");
        let rules = file(&cluster, node, "quorate/ufw", ufw);
        assert_contains(&rules, &format!("allow from 10.9.0.7 to any port {port} proto tcp"));
        let rules = file(&cluster, node, "quorate.xml", firewalld);
        assert_contains(&rules, &format!("<source address=\"10.9.0.7\"/>\n    <port port=\"{port}\""));
        assert_eq!(rules.matches("10.9.0.7").count(), 1, "{rules}");
    }
}

#[test]
fn the_endpoints_listen_on_the_nodes_address() {
    for (prefix, host) in [("10.0.0.", "10.0.0.1"), ("fd00::", "[fd00::1]")] {
        let cluster = parse(prefix, ENABLED).unwrap();
        let environment = file(&cluster, "db01", "etcd.env", no_firewall);
        assert_contains(&environment, &format!("\nETCD_LISTEN_METRICS_URLS=http://{host}:2381\n"));
        let proxy = file(&cluster, "db01", "haproxy.cfg", no_firewall);
        assert_contains(&proxy, &format!("frontend metrics\n    bind {host}:8405 "));
        assert_contains(&proxy, "acl monitoring_server src 10.9.0.7\n");
        assert_contains(&proxy, r#"\n'haproxy_backend_active_servers{proxy="primary"} %[nbsrv(primary)]'\n"#);
        assert_contains(&scrape_config(&cluster, "ca.pem"), &format!("targets: [\"{host}:8008\"]"));
    }
}

#[test]
fn enabling_restarts_etcd_and_another_address_only_reloads() {
    let add = |look: &mut Look| look.cluster.monitoring.allow_from.push("10.9.0.8".to_owned());
    let impact = |look: Look| look.plan().actions.iter().map(|action| action.impact).max();
    assert_eq!(impact(Look::settled().wants(add)), Some(Impact::RestartReplica));
    let enabled = Look::of(common::cluster(3)).wants(add).cluster;
    let other = |look: &mut Look| look.cluster.monitoring.allow_from.push("10.9.0.9".to_owned());
    assert_eq!(impact(Look::of(enabled).wants(other)), Some(Impact::Reload));
}

#[test]
fn a_custom_template_without_the_metrics_is_refused() {
    let cluster = dedicated("firewall: close");
    let check = |template: &str, from: &str, to: &str, facts: fn(&mut Facts)| {
        let text = Templates::embedded_text(template).unwrap().replace(from, to);
        let templates = Templates::with_overrides(&BTreeMap::from([(template.to_owned(), text)])).unwrap();
        assert_contains(&render(&cluster, &templates, facts).err().unwrap(), "ignores `monitoring.allow_from`");
    };
    check("etcd/etcd.env", "if metrics_url", "if false", no_firewall);
    check("haproxy/haproxy.cfg", "if metrics", "if false", no_firewall);
    check("nftables/firewall.nft", "if monitors", "if false", no_firewall);
    check("ufw/ufw", "in monitors", "in allow_from", ufw);
    check("firewalld/quorate.xml", "in monitors", "in allow_from", firewalld);
}

#[test]
fn conflicting_ports_and_unusable_addresses_are_rejected() {
    let is_valid = |keys: &str| parse("10.0.0.", &format!("monitoring: {{{keys}}}")).is_ok();
    assert!(is_valid("allow_from: [10.9.0.7], etcd_port: 9379"));
    assert!(!is_valid("allow_from: [10.9.0.7], etcd_port: 2379"));
    assert!(!is_valid("allow_from: [10.9.0.7], haproxy_port: 2381"));
    assert!(!is_valid("allow_from: ['fd00::7']"));
    assert!(!is_valid("allow_from: [prometheus.example.com]"));
    assert!(parse("10.0.0.", "etcd: {peer_port: 2381}").is_ok(), "the port is free while monitoring is disabled");
}

#[test]
fn the_scrape_configuration_follows_the_roles_and_tls() {
    let jobs = |lines: &str| {
        let text = scrape_config(&dedicated(lines), "/etc/it's \"ca\": #1.pem");
        serde_yaml::from_str::<Value>(&text).unwrap()["scrape_configs"].as_array().unwrap().clone()
    };
    let secured = jobs("");
    let targets: Vec<usize> = secured.iter().map(|job| job["static_configs"].as_array().unwrap().len()).collect();
    assert_eq!(targets, [3, 3, 2]);
    assert_eq!(secured[0]["job_name"], "quorate-ha-patroni");
    assert_eq!(secured[0]["tls_config"]["ca_file"], "/etc/it's \"ca\": #1.pem");
    let first_voter = json!({"targets": ["192.168.13.49:2381"], "labels": {"cluster": "ha", "node": "db04"}});
    assert_eq!(secured[1]["static_configs"][0], first_voter);
    assert!(jobs("tls: off").iter().all(|job| job["scheme"].is_null()));
}

#[test]
fn the_rules_follow_the_inventory_and_are_documented() {
    let rules = |lines: &str| {
        let file: Value = serde_yaml::from_str(&alert_rules(&dedicated(lines))).unwrap();
        let rules = file["groups"][0]["rules"].as_array().unwrap().iter();
        rules.map(|rule| (rule["alert"].as_str().unwrap().to_owned(), rule.clone())).collect::<BTreeMap<_, _>>()
    };
    let standby = |mode: &str| rules(&format!("durability: {mode}")).remove("QuorateNoSynchronousStandby");
    assert_eq!(standby("async\npatroni: {watchdog: off}"), None);
    assert_eq!(standby("sync-strict").unwrap()["labels"]["severity"], "critical");
    assert_eq!(standby("quorum-strict").unwrap()["labels"]["severity"], "critical");
    assert_contains(standby("quorum").unwrap()["expr"].as_str().unwrap(), "patroni_quorum_standby");
    assert!(!rules("").contains_key("QuorateBackupFailing"));
    for (alert, rule) in rules("backup: {repository: /mnt/backup}") {
        let expression = rule["expr"].as_str().unwrap();
        assert_eq!(expression.matches('{').count(), expression.matches("{cluster=\"ha\"").count(), "{expression}");
        let (severity, minutes) = (rule["labels"]["severity"].as_str().unwrap(), rule["for"].as_str().unwrap());
        let row = format!("| `{alert}` | {severity} | {} min |", minutes.trim_end_matches('m'));
        assert_contains(include_str!("../../docs/guides/monitoring.md"), &row);
    }
}
