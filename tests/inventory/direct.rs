//! `postgresql.direct_from` and `vip.follows`.

use std::path::Path;

use quorate::cluster::Tls;
use quorate::inventory;

const LEADER: &str = "vip: {address: 192.168.13.48, follows: leader}";
const WATCHDOG: &str = "vip: 192.168.13.48\npatroni: {watchdog: required}";
const NETWORK: &str = "direct_from: [10.1.0.0/16]";

/// Returns an inventory whose third node has the keys `third`.
fn text(third: &str, keys: &str, postgresql: &str) -> String {
    let nodes = format!(
        "{{name: a, address: 192.168.13.45}}, {{name: b, address: 192.168.13.46}}, {{name: c, address: 192.168.13.47, {third}}}"
    );
    format!(
        "cluster: ha\nnodes: [{nodes}]\n{keys}\npostgresql: {{roles: [app], databases: [{{name: app, owner: app}}], {postgresql}}}\n"
    )
}

fn errors(text: &str) -> String {
    inventory::load_with_warnings(text, Path::new("prod.yml")).err().map_or_default(|errors| errors.render())
}

#[test]
fn unsafe_combinations_are_refused() {
    let only_database = "roles: [etcd, postgresql]";
    for (inventory, reason) in [
        (text("", "vip: 192.168.13.48", NETWORK), "could keep writing to a former leader"),
        (text("", "vip: none\npatroni: {watchdog: automatic}", NETWORK), "could keep writing to a former leader"),
        (text("", LEADER, ""), "no client may connect"),
        (text(only_database, LEADER, NETWORK), "does not match the role `postgresql` on c"),
        (text("roles: [etcd, haproxy, keepalived]", LEADER, NETWORK), "does not match the role `postgresql` on c"),
        (text("", LEADER, "direct_from: ['2001:db8::/32']"), "2001:db8::/32 could not connect"),
    ] {
        let errors = errors(&inventory);
        assert!(errors.contains("error[Q0323]") && errors.contains(reason), "{inventory}\n{errors}");
    }
    for (third, keys) in [
        ("", LEADER),
        ("", WATCHDOG),
        ("roles: [etcd]", LEADER),
        (&format!("{only_database}, tags: {{nofailover: true}}"), LEADER),
    ] {
        assert_eq!(errors(&text(third, keys, NETWORK)), "");
    }
}

#[test]
fn direct_clients_cannot_bypass_a_rule_for_the_proxies() {
    let with = |rules: &str| errors(&text("", LEADER, &format!("{NETWORK}, hba: [{rules}]")));
    for rules in ["host app app samenet scram-sha-256, host all all samenet reject", "hostnossl all app samenet reject"]
    {
        assert!(with(rules).contains("does not apply to the clients in `postgresql.direct_from`"), "{rules}");
    }
    for rules in [
        "host app app all scram-sha-256, host all all all reject",
        "host app app samenet scram-sha-256",
        "host all app 10.1.0.0/16 reject, host all app samenet reject",
    ] {
        assert_eq!(with(rules), "", "{rules}");
    }
}

#[test]
fn the_default_rule_follows_the_rejection_of_the_superuser_and_requires_tls() {
    let cluster = crate::common::pinned(&text("", LEADER, "direct_from: [10.1.0.0/16, 10.2.0.5]"));
    let rules: Vec<String> = cluster.hba_rules(Tls::Require).iter().map(ToString::to_string).collect();
    let superuser = rules.iter().position(|rule| rule == "host all postgres 0.0.0.0/0 reject");
    for network in ["10.1.0.0/16", "10.2.0.5/32"] {
        let default = rules.iter().position(|rule| *rule == format!("hostssl all all {network} scram-sha-256"));
        assert!(superuser.is_some() && superuser < default, "{rules:#?}");
    }
}
