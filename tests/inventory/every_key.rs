//! The rules for input apply to every key of a type. Each test walks the reference, so it also covers a new key.

use std::path::Path;
use std::sync::LazyLock;

use quorate::cluster::{Secret, SecretName};
use quorate::component::{Inputs, Templates, assumed_facts, desired};
use quorate::inventory::{self, Diagnostics};

use super::generated::{Row, rows, with, without};
use super::notation::MINIMAL;
use crate::common::secrets;

fn load(text: &str) -> Result<Diagnostics, Diagnostics> {
    inventory::load_with_warnings(text, Path::new("/prod.yml")).map(|(_, warnings)| warnings)
}

/// Returns `CODE TITLE HELP` for each error, or else for each warning.
fn findings(text: &str) -> Vec<String> {
    let (Ok(all) | Err(all)) = load(text);
    all.findings().map(|one| format!("{} {} {}", one.code, one.title, one.help.unwrap_or_default())).collect()
}

fn says(text: &str, words: &str) -> bool {
    findings(text).iter().any(|finding| finding.contains(words))
}

/// Returns the keys whose type has one of these words.
fn keys(types: &[&str]) -> Vec<Row> {
    let mut keys = rows();
    keys.retain(|row| types.iter().any(|words| row.kind.contains(words)));
    assert!(!keys.is_empty(), "no key has the type {types:?}");
    keys
}

#[test]
fn an_implausible_number_gets_a_plausible_suggestion() {
    for Row { path, kind, example, .. } in keys(&["size,", "duration,"]) {
        assert!(!says(&with(&path, &example), "Q0605"), "{path}");
        // Each of these is too small or too large for the key, as a number of bytes or seconds.
        let mistakes: &[&str] = if kind.starts_with("size") { &["4", "16", "500"] } else { &["14", "30000"] };
        let mut reported = 0;
        for number in mistakes {
            let is_about_it = |finding: &String| finding.starts_with("Q0605") || finding.starts_with("Q0204");
            let text = with(&path, number);
            reported += usize::from(!findings(&text).is_empty());
            let Some(finding) = findings(&text).into_iter().find(is_about_it) else { continue };
            let suggestion =
                ["such as `", "Did you mean `"].iter().find_map(|words| finding.split_once(words)?.1.split('`').next());
            if let Some(suggestion) = suggestion {
                assert!(!findings(&with(&path, suggestion)).iter().any(is_about_it), "{path}: {finding}");
            }
        }
        assert!(reported >= mistakes.len() - usize::from(kind.starts_with("duration")), "{path}");
    }
}

#[test]
fn a_unit_of_the_other_kind_is_named() {
    for Row { path, .. } in keys(&["size,"]) {
        assert!(says(&with(&path, "30s"), "expected a size, not a duration"), "{path}");
        let minutes = with(&path, "5m");
        assert!(load(&minutes).is_err() || says(&minutes, "5 megabytes, not minutes"), "{path}");
    }
    for Row { path, .. } in keys(&["duration,"]) {
        assert!(says(&with(&path, "16MB"), "expected a duration, not a size"), "{path}");
    }
}

#[test]
fn a_parameter_without_a_unit_gets_a_plausible_one() {
    for (parameter, is_refused, suggestion) in [
        ("shared_buffers: 4096", true, "4096MB"),
        ("shared_buffers: 8", true, "8GB"),
        ("shared_buffers: 128", true, "128MB"),
        ("max_wal_size: 16", true, "16GB"),
        ("effective_cache_size: 24576", true, "24576MB"),
        ("checkpoint_timeout: 30", true, "30min"),
        ("max_standby_streaming_delay: 30", false, "30s"),
        ("work_mem: 67108864", false, "67108864B"),
    ] {
        let text = with("postgresql.parameters", &format!("{{{parameter}}}"));
        assert_eq!(load(&text).is_err(), is_refused, "{parameter}");
        assert!(says(&text, &format!("such as `{suggestion}`")), "{:?}", findings(&text));
    }
}

#[test]
fn a_misspelled_name_gets_the_nearest_one() {
    let defines_name = |path: &str| {
        path.starts_with("nodes[].name")
            || path == "postgresql.unmanaged_roles"
            || path.ends_with("[].schema")
            || (path.starts_with("postgresql") && path.ends_with("[].name"))
    };
    for Row { path, kind, .. } in keys(&["node name", "[name]"]).into_iter().filter(|row| !defines_name(&row.path)) {
        let (written, meant) = match path.as_str() {
            _ if kind.contains("node") => ("dbb03", "db03"),
            "postgresql.databases[].tablespace" => ("pg_defualt", "pg_default"),
            _ => ("acounts", "accounts"),
        };
        let mut inventory: serde_yaml::Value = serde_yaml::from_str(
            &with(&path.replace("[].name", ""), written).replace("databases: acounts", "databases: [{name: acounts}]"),
        )
        .expect("YAML");
        for list in ["roles", "databases"] {
            let entries = &mut inventory["postgresql"][list];
            *entries = entries.as_sequence().into_iter().flatten().cloned().chain(["accounts".into()]).collect();
        }
        let text = serde_yaml::to_string(&inventory).expect("YAML");
        assert!(says(&text, &format!("Did you mean `{meant}`?")), "{path}: {:?}", findings(&text));
    }
    assert!(says(
        &with("postgresql", "{roles: [accounts], hba: ['host all acounts samenet scram-sha-256']}"),
        "`accounts`?"
    ));
}

#[test]
fn names_that_differ_only_in_case_and_reserved_names_get_a_warning() {
    let zones =
        MINIMAL.replace(".45}", ".45, zone: A}").replace(".46}", ".46, zone: a}").replace(".47}", ".47, zone: b}");
    for (text, words) in [
        (zones, "differ only in case"),
        (with("postgresql.roles", "[app, App]"), "differ only in case"),
        (with("postgresql.roles", "[Postgres]"), "differ only in case"),
        (with("postgresql.databases", "[app, APP]"), "differ only in case"),
        (
            with("postgresql.tablespaces", "[{name: a, location: /srv/a/pg}, {name: A, location: /srv/b/pg}]"),
            "only in case",
        ),
        (with("postgresql.roles", "[quorate_exporter]"), "is reserved"),
        (with("postgresql.roles", "[quorate_pooler]"), "is reserved"),
        (with("postgresql.databases", "[pgbouncer]"), "is reserved"),
    ] {
        assert!(load(&text).is_ok() && says(&text, words), "{text}: {:?}", findings(&text));
    }
}

#[test]
fn every_list_of_words_may_have_commas_and_reports_a_repeated_item() {
    let has_free_text =
        |row: &Row| ["mapping", "argument", "directive", "rule"].iter().any(|word| row.kind.contains(word));
    for Row { path, example, .. } in keys(&["list: "]).into_iter().filter(|row| !has_free_text(row)) {
        let items = example.trim_matches(['[', ']']);
        let model =
            |value: &str| inventory::parse(&with(&path, value), Path::new("/prod.yml")).map(|one| format!("{one:?}"));
        assert_eq!(model(&format!("'{items}'")).expect(&path), model(&example).expect(&path), "{path}");
        assert!(says(&with(&path, &format!("[{items}, {items}]")), "twice"), "{path}");
    }
}

#[test]
fn every_address_with_a_port_is_explained() {
    for Row { path, .. } in keys(&["IP address", "DNS name", "SSH host"]) {
        let text = match path.as_str() {
            "nodes[].address" => MINIMAL.replace("192.168.13.45", "'192.168.13.45:22'"),
            "vip.address" => MINIMAL.replace("192.168.13.48", "192.168.13.48:5000"),
            _ => with(&path, "'192.168.13.10:9090'"),
        };
        assert!(says(&text, "port") && !says(&text, "IPv6"), "{path}: {:?}", findings(&text));
    }
}

#[test]
fn a_value_of_a_neighboring_key_points_to_it() {
    let all = rows();
    let section = |row: &Row| row.path.rsplit_once('.').map(|(section, _)| section.to_owned());
    let words = |row: &Row| row.kind.starts_with('`') && !row.kind.contains("mapping");
    let (mut checked, mut wrong) = (0, Vec::new());
    for meant in all.iter().filter(|row| words(row) && section(row).is_some() && !row.path.contains("pins")) {
        for other in all.iter().filter(|row| section(row) == section(meant) && row.path != meant.path) {
            let text = with(&other.path, &meant.example);
            // These keys take any word, and a later rule explains why it is no line, role, extension, file or host.
            let keys = [".hba", ".unit", "[].name", ".grants", ".extensions", ".ca", ".ca_file", "vip.address"];
            let takes_words = keys.iter().any(|key| other.path.ends_with(key));
            if !takes_words && !other.kind.contains("source]") && other.kind != meant.kind && load(&text).is_err() {
                wrong.extend((!says(&text, "is valid for")).then(|| format!("{}: {:?}", other.path, findings(&text))));
                checked += 1;
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(checked > 50, "{checked}");
    for (path, value, key) in [
        ("durability", "require", "`tls`"),
        ("timings", "fast", "`timings.preset`"),
        ("firewall", "10.0.0.0/8", "`firewall.allow_from`"),
        ("etcd.install", "3.5.16", "`version`"),
        ("postgresql.encoding", "ja_JP.UTF-8", "`locale`"),
        ("backup.keep", "'01:30'", "`at`"),
        ("haproxy.routes[].to", "db03", "`nodes`"),
    ] {
        assert!(says(&with(path, value), &format!("is valid for {key}")), "{:?}", findings(&with(path, value)));
    }
}

#[test]
fn a_slip_in_the_notation_gets_one_error() {
    for (lines, words) in [
        ("haproxy:\n  routes:\n    - {name:r, port:5002, to:any}", "a space is missing after `name:`"),
        ("postgresql: {parameters: {work_mem:16MB}}", "a space is missing after `work_mem:`"),
        ("haproxy:\n  routes:\n    - name: a\n      port: 5002\n      name: b\n      port: 5003", "write `- ` before"),
        ("haproxy: {routes: [{name: r, port: 5002, to: any, replica_max_lag: 1GB}]}", "Did you mean `max_lag`?"),
        ("haproxy: {replicas_sync_port: 5002}", "`haproxy.routes`"),
        ("haproxy: {replicas_port: 5002}", "Did you mean `replica_port`?"),
    ] {
        let all = findings(&format!("{MINIMAL}{lines}\n"));
        assert!(matches!(all.as_slice(), [one] if one.contains(words)), "{lines}: {all:?}");
    }
}

/// Returns everything that the hosts would get from an inventory.
fn target_state(text: &str) -> Option<String> {
    static TEMPLATES: LazyLock<Templates> = LazyLock::new(|| Templates::embedded().expect("the templates"));
    let cluster = &inventory::parse(text, Path::new("/prod.yml")).ok()?;
    let (facts, mut secrets) = (&assumed_facts(cluster).facts, secrets(cluster));
    secrets.insert(SecretName::BackupLogin, Secret::new("id:secret".to_owned()));
    let desired = desired(&Inputs { cluster, facts, secrets: &secrets }, &TEMPLATES).expect("the files");
    let of_nodes = desired.nodes.values().map(|node| {
        let sums: Vec<String> = node.files.iter().map(|file| file.content.sha256()).collect();
        format!("{sums:?} {:?} {:?}", node.programs, node.packages)
    });
    Some(format!("{} {:?}", desired.dcs, of_nodes.collect::<Vec<_>>()))
}

/// Adds the keys of one YAML mapping to another.
fn merge(into: &mut serde_yaml::Value, from: serde_yaml::Value) {
    match from {
        serde_yaml::Value::Mapping(entries) if into.is_mapping() => {
            entries.into_iter().for_each(|(key, value)| merge(&mut into[key], value));
        }
        other => *into = other,
    }
}

#[test]
#[ignore = "slow"]
fn a_key_that_another_one_makes_ineffective_gets_a_warning() {
    const EXPORTERS: &str = "monitoring: {allow_from: [192.168.13.10], postgres_exporter: on}";
    // In each pair, a key may have an effect with the first setting and none with the second.
    let switches = [
        ("durability: sync", "durability: async\npatroni: {watchdog: off}"),
        ("durability: async\npatroni: {watchdog: off}", "durability: quorum"),
        ("{}", "vip: none"),
        ("{}", "tls: 'off'"),
        ("pgbouncer: {enabled: on}", "pgbouncer: {enabled: off}"),
        (EXPORTERS, "monitoring: {allow_from: []}"),
        ("firewall: {mode: close}", "firewall: {mode: leave}"),
        ("{}", "{haproxy: {install: package}, keepalived: {install: package}}"),
    ];
    let combined = |text: &str, setting: &str| {
        let mut inventory = serde_yaml::from_str(text).expect("YAML");
        merge(&mut inventory, serde_yaml::from_str(setting).expect("YAML"));
        serde_yaml::to_string(&inventory).expect("YAML")
    };
    let is_for_hosts = |row: &Row| {
        !["postgresql.version", "artifacts", "site", "secrets", "ssh", "migrate"]
            .iter()
            .any(|word| row.path.contains(word))
    };
    let is_required = |row: &Row| row.default.contains("required") || row.path.ends_with("[].name");
    let mut wrong = Vec::new();
    for Row { path, example, .. } in
        rows().into_iter().filter(|row| !row.example.is_empty() && is_for_hosts(row) && !is_required(row))
    {
        for (first, second) in switches {
            let (text, base) = (with(&path, &example), without(&path));
            let has_effect =
                |setting| Some(target_state(&combined(&text, setting))? != target_state(&combined(&base, setting))?);
            // The setting replaces some keys, and `auth: off` is true anyway. The address of the clients also appears in the output of commands.
            if path == "etcd.auth"
                || second.contains(path.replace('.', ": {").as_str())
                || ["vip", "balancer"].iter().any(|key| path.starts_with(key))
            {
                continue;
            }
            let is_warned = says(&combined(&text, second), "no effect");
            if !is_warned && has_effect(second) == Some(false) && has_effect(first) == Some(true) {
                wrong.push(format!("{path} with {second}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
