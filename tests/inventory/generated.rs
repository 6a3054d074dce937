//! Files that are generated from the table of keys, and the table itself against the model.

use std::path::Path;

use quorate::cluster::{Preset, Timings};
use quorate::inventory;
use serde_json::Value;

use super::corpus::recorded;

const MINIMAL: &str = include_str!("../inventories/valid/minimal.yml");

/// The model of an inventory's text, as text.
fn model(text: &str) -> String {
    let cluster = inventory::parse(text, Path::new("/inventories/prod.yml")).unwrap_or_else(|error| panic!("{error}"));
    // This field only records whether `tls` is written.
    let cluster = quorate::cluster::Cluster { tls_origin: quorate::cluster::TlsOrigin::Default, ..cluster };
    format!("{cluster:#?}")
}

#[test]
fn the_committed_schema_is_the_generated_one() {
    let schema = inventory::json_schema();
    let text = serde_json::to_string_pretty(&schema).expect("JSON") + "\n";
    recorded(Path::new("schema/quorate.schema.json"), &text).unwrap_or_else(|difference| panic!("{difference}"));
}

#[test]
fn the_committed_reference_is_the_generated_one() {
    recorded(Path::new("docs/reference/inventory.md"), &inventory::reference())
        .unwrap_or_else(|difference| panic!("{difference}"));
}

/// One key of the schema: its path, default and example, read from docs/reference/inventory.md.
pub(super) struct Row {
    pub(super) path: String,
    /// The type, as the reference describes it.
    pub(super) kind: String,
    pub(super) default: String,
    pub(super) example: String,
}

/// One key of each kind whose value is the source of a secret.
const SOURCES: [&str; 3] = ["postgresql.roles[].password", "artifacts.proxy_login", "secrets.superuser"];

/// The rows of the reference's tables.
pub(super) fn rows() -> Vec<Row> {
    let mut group = String::new();
    let mut rows = Vec::new();
    for line in inventory::reference().lines() {
        if let Some(heading) = line.strip_prefix("## ") {
            group = heading.trim_matches('`').replace("Top-level keys", "");
        } else if let Some(cells) = line.strip_prefix("| `") {
            let cells: Vec<&str> = cells.split(" | ").collect();
            let [key, kind, default, example, _] = cells.as_slice() else { panic!("five cells: {line}") };
            let key = key.trim_end_matches('`');
            // Two tables describe the keys of several groups.
            let groups = match group.as_str() {
                "Secret sources" => SOURCES.to_vec(),
                "nodes[].ssh" if key != "host" => vec!["nodes[].ssh", "ssh"],
                group => vec![group],
            };
            rows.extend(groups.into_iter().map(|group| Row {
                path: if group.is_empty() { key.to_owned() } else { format!("{group}.{key}") },
                kind: (*kind).to_owned(),
                default: default.trim_matches('`').to_owned(),
                example: example.trim_matches('`').to_owned(),
            }));
        }
    }
    rows
}

/// Returns a mapping with one key, and with the required keys other than that one.
fn complete(required: &[(&str, &str)], key: &str, value: &str) -> String {
    let keys = required.iter().copied().filter(|(name, _)| *name != key).chain([(key, value)]);
    format!("{{{}}}", keys.map(|(name, text)| format!("{name}: {text}")).collect::<Vec<_>>().join(", "))
}

/// The smallest inventory with one more key.
pub(super) fn with(path: &str, value: &str) -> String {
    let nodes = |first: &str| {
        format!(
            "nodes:\n  - {{name: db01, address: 192.168.13.45{first}}}\n  - {{name: db02, address: 192.168.13.46}}\n  \
             - {{name: db03, address: 192.168.13.47}}\n"
        )
    };
    let head = "cluster: pg-prod\n";
    let vip = "vip: 192.168.13.48\n";
    let parts: Vec<&str> = path.split('.').collect();
    match parts.as_slice() {
        ["nodes[]", key] => format!("{head}{}{vip}", nodes(&format!(", {key}: {value}"))),
        ["nodes[]", group, key] => format!("{head}{}{vip}", nodes(&format!(", {group}: {{{key}: {value}}}"))),
        ["vip", "follows"] => with("postgresql.direct_from", "[10.1.0.0/16]")
            .replace(vip, &format!("vip: {{address: 192.168.13.48, follows: {value}}}\n")),
        ["postgresql", "direct_from"] => {
            format!("{}postgresql: {{direct_from: {value}}}\n", with("patroni.watchdog", "required"))
        }
        ["vip", key] => format!("{head}{}vip: {{address: 192.168.13.48, {key}: {value}}}\n", nodes("")),
        ["postgresql", "roles[]", key] => {
            format!("{head}{}{vip}postgresql: {{roles: [{{name: app, {key}: {value}}}]}}\n", nodes(""))
        }
        ["postgresql", "roles[]", group, key] => {
            format!("{head}{}{vip}postgresql: {{roles: [{{name: app, {group}: {{{key}: {value}}}}}]}}\n", nodes(""))
        }
        ["postgresql", "databases[]", key] => {
            let roles = "roles: [{name: app}]";
            format!("{head}{}{vip}postgresql: {{{roles}, databases: [{{name: app, {key}: {value}}}]}}\n", nodes(""))
        }
        ["postgresql", "databases[]", "grants[]", key] => {
            let grant = complete(&[("role", "app")], key, value);
            with("postgresql", &format!("{{roles: [app, report], databases: [{{name: app, grants: [{grant}]}}]}}"))
        }
        ["site", key] => with("site", &complete(&[("name", "a"), ("other", "b.yml")], key, value)),
        ["migrate", "ssh", key] => with("migrate.ssh", &format!("{{{key}: {value}}}")),
        ["migrate", key] => with("migrate", &complete(&[("source", "old.example"), ("data_dir", "/old")], key, value)),
        ["pgbouncer", "databases[]", key] => with("pgbouncer.databases", &format!("[{{name: app, {key}: {value}}}]")),
        ["postgresql", "extensions[]", key] => {
            with("postgresql.extensions", &format!("[{{name: hypopg, {key}: {value}}}]"))
        }
        ["postgresql", "tablespaces[]", key] => {
            let required = [("name", "old"), ("location", "/srv/old/pg")].into_iter().filter(|(name, _)| name != key);
            let keys: Vec<String> =
                required.chain([(*key, value)]).map(|(name, text)| format!("{name}: {text}")).collect();
            let tablespace = keys.join(", ");
            format!("{head}{}{vip}postgresql: {{roles: [app], tablespaces: [{{{tablespace}}}]}}\n", nodes(""))
        }
        ["postgresql", "slots[]", key] => {
            let other = if matches!(*key, "plugin" | "type") { "database: app, " } else { "" };
            let level = "parameters: {wal_level: logical}";
            format!("{head}{}{vip}postgresql: {{{level}, slots: [{{name: cdc, {other}{key}: {value}}}]}}\n", nodes(""))
        }
        ["haproxy", "routes[]", key] => {
            let mut keys = std::collections::BTreeMap::from([("name", "a"), ("port", "5009"), ("to", "any")]);
            keys.extend(
                (*key == "exclusive" && value == "yes")
                    .then_some(("nodes", "[db03]"))
                    .into_iter()
                    .chain([(*key, value)]),
            );
            let keys: Vec<String> = keys.iter().map(|(key, value)| format!("{key}: {value}")).collect();
            with("haproxy.routes", &format!("[{{{}}}]", keys.join(", ")))
        }
        ["artifacts", "pins[]", key] => {
            format!("{head}{}{vip}artifacts: {{pins: [{{{}}}]}}\n", nodes(""), pin(Some((key, value))))
        }
        ["artifacts", "proxy_login"] => {
            format!("{head}{}{vip}artifacts: {{proxy: 'http://proxy.example:8080', proxy_login: {value}}}\n", nodes(""))
        }
        ["artifacts", "proxy_login", key] => with("artifacts.proxy_login", &format!("{{{key}: {value}}}")),
        ["backup", "repository", key] => with("backup.repository", &format!("{{{key}: {value}}}")),
        ["backup", "s3", key] => {
            format!("{head}{}{vip}backup: {{repository: 's3://s3.example/pg', s3: {{{key}: {value}}}}}\n", nodes(""))
        }
        ["backup", key] if *key != "repository" => {
            format!("{head}{}{vip}backup: {{repository: /srv/backups, {key}: {value}}}\n", nodes(""))
        }
        ["balancer"] => format!("{head}{}balancer: {value}\n", nodes("")),
        [group, key] => format!("{head}{}{vip}{group}: {{{key}: {value}}}\n", nodes("")),
        [group, middle, key] => format!("{head}{}{vip}{group}: {{{middle}: {{{key}: {value}}}}}\n", nodes("")),
        [key] => format!("{head}{}{vip}{key}: {value}\n", nodes("")),
        _ => panic!("no place for {path}"),
    }
}

/// A pin with one key of another value.
fn pin(other: Option<(&str, &str)>) -> String {
    let sum = "a".repeat(64);
    let mut keys = vec![
        ("component", "haproxy"),
        ("version", "3.0.0"),
        ("kind", "source"),
        ("file", "haproxy-3.0.0.tar.gz"),
        ("sha256", &sum),
    ];
    match other {
        // etcd alone has releases, and they alone have an architecture.
        Some(("arch", value)) => keys.extend([("component", "etcd"), ("kind", "release"), ("arch", value)]),
        Some(other) => keys.push(other),
        None => {}
    }
    let last: std::collections::BTreeMap<&str, &str> = keys.into_iter().collect();
    last.iter().map(|(key, value)| format!("{key}: '{value}'")).collect::<Vec<_>>().join(", ")
}

/// The same inventory without the key.
pub(super) fn without(path: &str) -> String {
    if path == "balancer" {
        return MINIMAL.replace("192.168.13.48", "none");
    }
    if path == "vip.follows" {
        return with("postgresql.direct_from", "[10.1.0.0/16]");
    }
    if path == "postgresql.direct_from" {
        return with("patroni.watchdog", "required");
    }
    if path.starts_with("postgresql.roles[]") {
        return with("postgresql.roles", "[{name: app}]");
    }
    if path.starts_with("postgresql.databases[].grants[]") {
        return with("postgresql.databases[].grants[].role", "app");
    }
    if path.starts_with("haproxy.routes[]") {
        return with("haproxy.routes[].name", "a");
    }
    if path.starts_with("migrate.") {
        return with("migrate.data_dir", "/old");
    }
    if path.starts_with("postgresql.databases[]") {
        return with("postgresql", "{roles: [{name: app}], databases: [{name: app}]}");
    }
    if path.starts_with("postgresql.extensions[]") {
        return with("postgresql.extensions", "[hypopg]");
    }
    if path.starts_with("postgresql.tablespaces[]") {
        return with("postgresql.tablespaces[].name", "old");
    }
    if path == "postgresql.slots[].plugin" {
        return with("postgresql.slots[].database", "app");
    }
    if path.starts_with("postgresql.slots[]") {
        return with("postgresql.slots[].name", "cdc").replace("name: cdc, ", "");
    }
    if path.starts_with("pgbouncer.databases[]") {
        return with("pgbouncer", "{databases: [{name: app}]}");
    }
    if path.starts_with("pgbouncer.") {
        return with("pgbouncer", "{}");
    }
    if path.starts_with("backup.s3.") {
        return with("backup.repository", "'s3://s3.example/pg'");
    }
    if path.starts_with("backup.") {
        return with("backup.repository", "/srv/backups");
    }
    if path.starts_with("artifacts.pins[]") {
        return with("artifacts", &format!("{{pins: [{{{}}}]}}", pin(None)));
    }
    MINIMAL.to_owned()
}

#[test]
fn every_default_of_the_table_can_be_written() {
    let mut checked = 0;
    for row in rows() {
        let written = !row.default.is_empty() && !row.default.contains(' ') && row.default != "**required**";
        // A default in parentheses is a sentence; its backticks are gone, so a blank or a known word tells it.
        if !written
            || matches!(
                row.default.as_str(),
                "none" | "known_hosts" | "pgbouncer.mode" | "pgbouncer.pool_size" | "replica_max_lag"
            )
        {
            continue;
        }
        let written = model(&with(&row.path, &row.default));
        assert!(written == model(&without(&row.path)), "`{}: {}` is not what counts without it", row.path, row.default);
        checked += 1;
    }
    assert!(checked > 40, "only {checked} defaults were checked");
}

#[test]
fn every_key_of_the_table_reaches_the_model() {
    let required = ["cluster", "nodes[].name", "nodes[].address", "vip", "vip.address", "artifacts.pins[].kind"];
    let mut checked = 0;
    for row in rows() {
        let named = row.path.ends_with("[].name") || required.contains(&row.path.as_str());
        if row.example.is_empty() || ["format", "protect"].contains(&row.path.as_str()) || named {
            continue;
        }
        // These need another key beside them to be valid.
        let text = match row.path.as_str() {
            "tls" => with(&row.path, "require"),
            "patroni.version" => with(&row.path, "4.1.0"),
            "timings.ttl" => with(&row.path, "61s"),
            "timings.loop_wait" => with(&row.path, "9s"),
            "etcd.heartbeat_ms" => with(&row.path, "150"),
            path => with(path, &row.example),
        };
        assert!(model(&text) != model(&without(&row.path)), "`{}: {}` changes nothing", row.path, row.example);
        checked += 1;
    }
    assert!(checked > 75, "only {checked} keys were checked");
}

#[test]
fn the_schema_describes_and_closes_every_object() {
    fn walk(schema: &Value, path: &str) {
        if schema["type"] == "object" && schema.get("properties").is_some() {
            assert_eq!(schema["additionalProperties"], Value::Bool(false), "{path} is open");
            for (key, property) in schema["properties"].as_object().expect("an object") {
                let text = property["description"].as_str().unwrap_or_default();
                assert!(text.len() > 10, "{path}.{key} has no description");
                walk(property, &format!("{path}.{key}"));
            }
        }
        walk_list(&schema["oneOf"], path);
        if let Some(items) = schema.get("items") {
            walk(items, path);
        }
    }
    fn walk_list(list: &Value, path: &str) {
        for schema in list.as_array().into_iter().flatten() {
            walk(schema, path);
        }
    }
    let schema = inventory::json_schema();
    assert_eq!(schema["$schema"], "https://json-schema.org/draft/2020-12/schema");
    walk(&schema, "");
}

#[test]
fn the_starter_is_a_valid_inventory_that_points_to_the_schema() {
    use quorate::cluster::{ClusterName, EntryAddress, NodeName, Vip};
    let nodes: Vec<_> = [("db01", "10.0.0.1"), ("db02", "10.0.0.2"), ("db03", "10.0.0.3")]
        .map(|(name, address)| (NodeName::new(name).expect("a name"), address.parse().expect("an address")))
        .to_vec();
    let name = ClusterName::new("pg-prod").expect("a name");
    let vip = Vip {
        address: "10.0.0.100".parse().expect("an address"),
        name: None,
        prefix: None,
        interface: None,
        follows: quorate::cluster::Follows::Proxy,
    };
    let hosts = inventory::Hosts { database: nodes, ..inventory::Hosts::default() };
    let text = inventory::starter(&name, &hosts, &EntryAddress::Vip(vip), &inventory::Login::default());
    assert!(text.starts_with("# yaml-language-server: $schema="));
    let cluster = inventory::parse(&text, Path::new("prod.yml")).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(cluster.nodes.len(), 3);
    // What stands in comments must be right too, once its mark is taken away.
    let lines: Vec<&str> = text
        .lines()
        .map(|line| match line.strip_prefix("# ") {
            Some(rest)
                if rest.starts_with(' ')
                    || rest.split(':').next().is_some_and(|key| {
                        matches!(key, "ssh" | "durability" | "postgresql" | "haproxy" | "keepalived")
                    }) =>
            {
                rest
            }
            _ => line,
        })
        .collect();
    let cluster = inventory::parse(&lines.join("\n"), Path::new("prod.yml")).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(cluster.postgresql.version, Some(17));
    assert_eq!(cluster.keepalived.router_id, 51);
}

#[test]
fn the_examples_are_valid() {
    let entries: Vec<_> = std::fs::read_dir("inventories").expect("examples are there").collect();
    assert!(!entries.is_empty(), "inventories/ has no example");
    for entry in entries {
        let path = entry.expect("a readable entry").path();
        let warnings = super::corpus::warnings(&path);
        assert_eq!(warnings.count(), 0, "{warnings}");
    }
}

/// What docs/concepts/failover.md says of each preset is what it sets; what is written beside it counts before it.
#[test]
fn presets_are_as_documented() {
    let page = include_str!("../../docs/concepts/failover.md");
    for preset in Preset::WORDS {
        let text = format!("{MINIMAL}\ntimings: {{preset: {preset}}}\n");
        let cluster = inventory::parse(&text, Path::new("prod.yml")).unwrap_or_else(|error| panic!("{error}"));
        let Timings { ttl, loop_wait, retry_timeout, check_interval, advert_interval, .. } = cluster.timings;
        let row = format!(
            "| `{preset}` | {ttl} s | {loop_wait} s | {retry_timeout} s | {check_interval} s | {advert_interval} s | "
        );
        let tried = page.split_once(&row).map(|(_, tried)| tried.starts_with(|first: char| first.is_ascii_digit()));
        assert_eq!(tried, Some(true), "{row}");
    }
    let text = format!("{MINIMAL}\ntimings: {{preset: fast, ttl: 25s}}\n");
    let cluster = inventory::parse(&text, Path::new("prod.yml")).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!((cluster.timings.ttl, cluster.timings.loop_wait), (25, 5));
}
