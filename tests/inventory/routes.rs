//! `haproxy.routes`: what is refused.

use std::path::Path;

use quorate::inventory;

/// Returns the errors for three nodes, of which db03 has further keys.
fn errors(db03: &str, lines: &str, routes: &str) -> String {
    let text = format!(
        "cluster: ha\nvip: 10.0.0.9\nnodes:\n  - {{name: db01, address: 10.0.0.1}}\n  - {{name: db02, address: 10.0.0.2}}\n  \
         - {{name: db03, address: 10.0.0.3, {db03}}}\n{lines}\nhaproxy: {{routes: [{routes}]}}\n"
    );
    inventory::load_with_warnings(&text, Path::new("ha.yml")).err().map_or_default(|errors| format!("{errors:?}"))
}

#[test]
fn a_route_that_can_never_have_a_server_is_refused_with_the_reason() {
    let two = "patroni: {synchronous_node_count: 2}";
    for (db03, lines, keys, expected) in [
        ("", "durability: async\npatroni: {watchdog: off}", "to: sync", "no standby is synchronous"),
        ("tags: {nosync: yes}", "", "to: sync, nodes: [db03], fallback: yes", "is never synchronous"),
        ("", "durability: quorum", "to: async", "All of its replicas are synchronous"),
        ("", two, "to: async", "All of its replicas are synchronous"),
        ("delay: 1h", "", "to: async", "All of its replicas are synchronous"),
        ("delay: 1h", "", "to: any, nodes: [db03]", "is a delayed replica"),
        ("tags: {noloadbalance: yes}", "", "to: replicas, nodes: [db03]", "exclusive: yes"),
        ("", "", "to: replicas, nodes: [db09]", "is not a database node"),
        ("", "", "to: replicas, exclusive: yes", "requires `nodes`"),
        ("", "", "to: any, nodes: [db01, db02, db03], exclusive: yes", "leaves no replica"),
        ("", "postgresql: {parameters: {max_connections: 15}}", "to: any", "too few connections"),
        ("", "durability: async\npatroni: {watchdog: off}", "to: async", ""),
        ("tags: {nosync: yes}", "durability: quorum", "to: async", ""),
        ("tags: {nofailover: yes}", "durability: quorum", "to: async", ""),
        ("", "", "to: async", ""),
    ] {
        let found = errors(db03, lines, &format!("{{name: a, port: 5002, {keys}}}"));
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{lines} {keys}: {found}");
    }
}

#[test]
fn each_route_has_its_own_name_and_an_unprivileged_port() {
    for (name, port, expected) in [
        ("a", 5003, "two routes have `name: a`"),
        ("b", 5002, "two routes have `port: 5002`"),
        ("b", 5001, "are both 5001"),
        ("b", 5432, "are both 5432"),
        ("b", 443, "out of range"),
        ("'b c'", 5003, "routes[1].name"),
    ] {
        let found =
            errors("", "", &format!("{{name: a, port: 5002, to: any}}, {{name: {name}, port: {port}, to: any}}"));
        assert!(found.contains(expected), "{name} {port}: {found}");
    }
}
