//! Values that a format could misread: they arrive byte for byte, or are refused before anything is written.

#![allow(clippy::unwrap_used, reason = "a test that can't render has failed")]

use std::collections::BTreeMap;

use proptest::prelude::*;
use quorate::cluster::{
    Cluster, Daemon, Database, Durability, HbaRule, Identifier, InstallMethod, ObjectName, ParameterValue, Role,
    Secret, SecretName, SecretSource, Secrets, Version,
};
use quorate::component::{
    Desired, Inputs, RenderError, TemplateAction, TemplateError, Templates, assumed_facts, desired, postgresql,
};
use saphyr_parser::{Event, Parser, ScalarStyle};

use crate::common;

/// Passwords that break a file which pastes them.
const HOSTILE: [&str; 14] = [
    r#"'"\:#{}%$ "#,
    "a\tb",
    "yes",
    "1_000",
    "12:34",
    "~",
    "{{ get_env(name=\"HOME\") }}",
    "{% include \"/etc/shadow\" %}",
    "$(id)`id`;&&|",
    "- a: [b",
    " leading and trailing ",
    "パスワード\u{3000}",
    "''",
    "!!python/object:x",
];

fn with_secret(cluster: &Cluster, name: SecretName, value: &str) -> Result<Desired, RenderError> {
    let mut secrets = common::secrets(cluster);
    secrets.insert(name, Secret::new(value.to_owned()));
    render(cluster, &secrets)
}

fn render(cluster: &Cluster, secrets: &Secrets) -> Result<Desired, RenderError> {
    let facts = common::facts(cluster, &common::debian("13"));
    desired(&Inputs { cluster, facts: &facts, secrets }, &Templates::embedded().unwrap())
}

fn file<'a>(desired: &'a Desired, end: &str) -> &'a str {
    let node = desired.nodes.values().next().unwrap();
    node.files.iter().find(|file| file.path.ends_with(end)).unwrap().content.expose()
}

#[test]
fn a_hostile_password_arrives_as_it_is() {
    let cluster = common::cluster(3);
    for password in HOSTILE {
        let desired = with_secret(&cluster, SecretName::Superuser, password).unwrap();
        let yaml: serde_json::Value = serde_yaml::from_str(file(&desired, "patroni.yml")).unwrap();
        assert_eq!(yaml["postgresql"]["authentication"]["superuser"]["password"], password);
    }
}

proptest! {
    #![proptest_config(crate::common::seeded(64))]
    #[test]
    fn any_password_arrives_as_it_is_or_is_refused(password in any::<String>()) {
        let cluster = common::cluster(3);
        match with_secret(&cluster, SecretName::RestApi, &password) {
            Ok(desired) => {
                let yaml: serde_json::Value = serde_yaml::from_str(file(&desired, "patroni.yml")).unwrap();
                prop_assert_eq!(&yaml["restapi"]["authentication"]["password"], &password);
            }
            Err(error) => prop_assert!(
                password.chars().any(|c| !matches!(c, ' '..='~' | '\t' | '\u{a0}'..)
                    || matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')),
                "{password:?}: {error}"
            ),
        }
    }
}

#[test]
fn what_a_format_cannot_hold_is_refused() {
    let cluster = common::cluster(3);
    for password in ["a\nb-and-more", "a\rb", "a\0b", "it's", "\u{3000}"] {
        let error = with_secret(&cluster, SecretName::HaproxyStats, password).unwrap_err().to_string();
        assert!(error.contains("haproxy/haproxy.cfg") && error.contains("cannot be written"), "{error}");
        assert!(!error.contains(password) || password.len() == 3, "the error shows the password: {error}");
    }
    let error = with_secret(&cluster, SecretName::Superuser, "two\nlines").unwrap_err().to_string();
    assert!(error.contains("patroni/patroni.yml"), "{error}");
    for bad in ["/srv/my data", "/srv/a\nb", "/srv/$HOME", "/srv/\u{3000}"] {
        let mut cluster = common::cluster(3);
        cluster.etcd.data_dir = bad.into();
        let error = render(&cluster, &common::secrets(&cluster)).unwrap_err().to_string();
        assert!(error.contains("etcd/etcd.env"), "{bad:?}: {error}");
    }
}

/// What YAML 1.1 takes for a switch if it is not quoted.
const SWITCHES: [&str; 18] =
    ["y", "Y", "yes", "Yes", "YES", "n", "N", "no", "No", "NO", "on", "On", "ON", "off", "Off", "OFF", "~", "null"];

#[test]
fn yaml_has_no_string_without_quotes() {
    let mut cluster = common::cluster(3);
    cluster.nodes[0].parameters.insert(Identifier::new("autovacuum").unwrap(), ParameterValue::Bool(true));
    let (facts, secrets) = (common::facts(&cluster, &common::debian("13")), common::secrets(&cluster));
    let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
    let name = &cluster.nodes[0].name;
    let file = quorate::component::patroni::bootstrap_file(inputs, &Templates::embedded().unwrap(), name).unwrap();
    let text = file.content.expose();
    assert!(text.contains("'autovacuum': 'on'"), "{text}");
    let lines: Vec<&str> = text.lines().collect();
    let mut seen = 0;
    for event in Parser::new_from_str(text) {
        let (event, span) = event.unwrap();
        let Event::Scalar(value, ScalarStyle::Plain, ..) = event else { continue };
        seen += 1;
        let after: String = lines[span.start.line() - 1].chars().skip(span.end.col()).collect();
        let key = after.starts_with(':');
        let number = value.parse::<f64>().is_ok();
        assert!(!SWITCHES.contains(&value.as_ref()), "YAML 1.1 misreads {value:?}");
        assert!(key || number || value == "true" || value == "false", "{value:?} is a string without quotes");
    }
    assert!(seen > 30);
}

fn own(values: &[(&str, &str)]) -> BTreeMap<Identifier, ParameterValue> {
    let one = |(name, value): &(&str, &str)| {
        (Identifier::parameter(name).unwrap(), ParameterValue::Text((*value).to_owned()))
    };
    values.iter().map(one).collect()
}

/// The inventory's own roles, databases and rules.
fn rich() -> Cluster {
    let mut cluster = common::cluster(3);
    cluster.postgresql.roles = vec![Role {
        name: ObjectName::new("admin").unwrap(),
        login: true,
        member_of: Vec::new(),
        connection_limit: None,
        createdb: true,
        createrole: true,
        replication: false,
        parameters: own(&[("search_path", r#""$user", public"#), ("statement_timeout", "30s")]),
        password: SecretSource::SecretsFile,
    }];
    cluster.postgresql.databases = vec![
        Database {
            tablespace: None,
            name: ObjectName::new("app").unwrap(),
            locale: None,
            encoding: None,
            locale_provider: None,
            owner: ObjectName::new("admin").unwrap(),
            connect: None,
            grants: Vec::new(),
            extensions: Vec::new(),
            parameters: own(&[("plpgsql.variable_conflict", "o'clock")]),
        },
        Database {
            tablespace: None,
            name: ObjectName::new("spare").unwrap(),
            locale: None,
            encoding: None,
            locale_provider: None,
            owner: ObjectName::new("postgres").unwrap(),
            connect: None,
            grants: Vec::new(),
            extensions: Vec::new(),
            parameters: BTreeMap::new(),
        },
    ];
    cluster.postgresql.hba = vec![HbaRule {
        kind: "host".to_owned(),
        database: "app".to_owned(),
        user: "admin".to_owned(),
        address: Some("10.0.0.0/8".to_owned()),
        method: "scram-sha-256".to_owned(),
    }];
    cluster
}

#[test]
fn roles_and_databases_are_made_by_sql() {
    let cluster = rich();
    let facts = common::facts(&cluster, &common::debian("13"));
    let mut secrets = common::secrets(&cluster);
    secrets.insert(SecretName::Role("admin".to_owned()), Secret::new(r#"it's \ "x" $1 :a"#.to_owned()));
    let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
    let roles = postgresql::roles(inputs).unwrap();
    let all = roles.keys().cloned().collect();
    let sql = postgresql::roles_sql(&rich(), &roles, &all);
    insta::assert_snapshot!("roles", sql.expose());
    assert!(!sql.masked(&secrets).contains("it''s") && !format!("{sql:?}").contains("it"));
}

/// Only what changed is run again, roles before the databases that they own.
#[test]
fn the_statements_of_some_roles_alone() {
    let cluster = rich();
    let (facts, secrets) = (common::facts(&cluster, &common::debian("13")), common::secrets(&cluster));
    let roles = postgresql::roles(Inputs { cluster: &cluster, facts: &facts, secrets: &secrets }).unwrap();
    let expected = [
        "database app",
        "database spare",
        "role admin",
        "role postgres",
        "role quorate_probe",
        "role replicator",
        "role rewind_user",
    ];
    assert_eq!(roles.keys().map(String::as_str).collect::<Vec<_>>(), expected);
    let named = ["role admin", "database app"].map(str::to_owned).into();
    let sql = postgresql::roles_sql(&rich(), &roles, &named);
    let place = |part: &str| sql.expose().find(part).unwrap();
    assert!(place("CREATE ROLE \"admin\"") < place("CREATE DATABASE \"app\""));
    assert!(!sql.expose().contains("replicator") && !sql.expose().contains("spare"));
    // What must not reach a log stands before any password.
    assert!(place("log_statement = 'none'") < place("PASSWORD"));
}

#[test]
fn the_inventorys_rules_stand_between_the_clusters_and_the_defaults() {
    let lines = postgresql::hba(&rich(), rich().tls);
    let place = |part: &str| lines.iter().position(|line| line.contains(part)).unwrap();
    assert!(place("quorate_probe") < place("10.0.0.0/8") && place("10.0.0.0/8") < place("0.0.0.0/0"));
    assert!(lines.iter().all(|line| !line.contains("trust") && !line.contains("md5")));
}

#[test]
fn connection_limits_follow_max_connections() {
    let mut cluster = common::cluster(3);
    assert_eq!(cluster.postgresql.client_connections(), 192);
    let name = Identifier::new("max_connections").unwrap();
    cluster.postgresql.parameters.insert(name, ParameterValue::Integer(500));
    let reserved = Identifier::new("superuser_reserved_connections").unwrap();
    cluster.postgresql.parameters.insert(reserved, ParameterValue::Integer(10));
    assert_eq!(cluster.postgresql.client_connections(), 485);
    let desired = render(&cluster, &common::secrets(&cluster)).unwrap();
    let limits = |desired: &Desired| -> Vec<u32> {
        let text = file(desired, "haproxy.cfg").to_owned();
        let words =
            text.lines().filter(|line| line.trim_start().starts_with("server ") || line.starts_with("    maxconn "));
        let after = words.filter_map(|line| line.split("maxconn ").nth(1)?.split(' ').next()?.parse().ok());
        after.collect()
    };
    // In all; the leader's port and each of its servers, which share the 485 with the servers of the replicas' port behind them.
    assert_eq!(limits(&desired), [1222, 728, 364, 364, 364, 484, 121, 121, 121, 10]);
    // Of a total that is given, each port has its share.
    cluster.haproxy.max_connections = Some(110);
    assert_eq!(limits(&render(&cluster, &common::secrets(&cluster)).unwrap())[..2], [110, 60]);
    // Each further replica takes its readers.
    let five = common::cluster(5);
    assert_eq!(limits(&render(&five, &common::secrets(&five)).unwrap())[7..9], [384, 48]);
    assert_eq!(desired.dcs["postgresql"]["parameters"]["max_connections"], 500);
}

#[test]
fn durability_becomes_patronis_switches() {
    let expected = [
        (Durability::Async, serde_json::json!(false), false),
        (Durability::Sync, serde_json::json!(true), false),
        (Durability::SyncStrict, serde_json::json!(true), true),
        (Durability::Quorum, serde_json::json!("quorum"), false),
    ];
    let mut cluster = common::cluster(3);
    for (durability, mode, strict) in expected {
        cluster.durability = durability;
        let dcs = render(&cluster, &common::secrets(&cluster)).unwrap().dcs;
        assert_eq!((&dcs["synchronous_mode"], &dcs["synchronous_mode_strict"]), (&mode, &strict.into()));
    }
    cluster.patroni.version = Some(Version::new(3, 3, 8));
    let error = render(&cluster, &common::secrets(&cluster)).unwrap_err();
    assert!(matches!(error, RenderError::TooOld { .. }), "{error}");
}

#[test]
fn a_migration_requires_patroni_3_2() {
    let cluster =
        common::cluster_with("migrate: {source: [192.168.13.60], data_dir: /srv/old}\npatroni: {install: package}");
    let with_package = |version| {
        let mut facts = common::facts(&cluster, &common::debian("12"));
        for host in facts.values_mut() {
            host.packages.insert(Daemon::Patroni, version);
        }
        let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &common::secrets(&cluster) };
        desired(&inputs, &Templates::embedded().unwrap()).map(drop)
    };
    with_package(Version::new(3, 2, 2)).unwrap();
    let error = with_package(Version::new(3, 0, 2)).unwrap_err().to_string();
    assert!(error.contains("`migrate` requires Patroni 3.2") && error.contains("remove `patroni.install`"), "{error}");
}

/// A crashed leader still has the commits that an asynchronous failover would lose.
#[test]
fn a_crashed_leader_gets_time_where_a_failover_may_lose_commits() {
    let mut cluster = common::cluster(3);
    let mut timeout = |durability, said| {
        (cluster.durability, cluster.timings.primary_start_timeout) = (durability, said);
        render(&cluster, &common::secrets(&cluster)).unwrap().dcs["primary_start_timeout"].clone()
    };
    assert_eq!(timeout(Durability::Async, None), 300);
    for durability in [Durability::Sync, Durability::SyncStrict, Durability::Quorum] {
        assert_eq!(timeout(durability, None), 15);
    }
    assert_eq!(timeout(Durability::Async, Some(0)), 0);
}

#[test]
fn names_of_etcds_options_follow_its_version() {
    let mut cluster = common::cluster(3);
    for (version, word) in [
        (Version::new(3, 4, 23), "\nETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true\n"),
        (Version::new(3, 5, 16), "\nETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true\n"),
        (Version::new(3, 6, 14), "\nETCD_FEATURE_GATES=InitialCorruptCheck=true\n"),
        (Version::new(3, 7, 1), "\nETCD_FEATURE_GATES=InitialCorruptCheck=true\n"),
    ] {
        cluster.etcd.version = Some(version);
        let desired = render(&cluster, &common::secrets(&cluster)).unwrap();
        let text = file(&desired, "etcd.env");
        assert!(text.contains(word), "{version}: {text}");
        assert_eq!(text.matches("INITIAL_CORRUPT_CHECK").count() + text.matches("FEATURE_GATES").count(), 1);
    }
}

#[test]
fn postgresqls_log_is_in_patronis_journal_and_nothing_of_it_dropped() {
    for os in [common::debian("13"), common::os(quorate::cluster::OsFamily::Rhel, "rhel", "9.4")] {
        let cluster = common::cluster(3);
        let (facts, secrets) = (common::facts(&cluster, &os), common::secrets(&cluster));
        let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
        let desired = desired(&inputs, &Templates::embedded().unwrap()).unwrap();
        assert_eq!(desired.dcs["postgresql"]["parameters"]["logging_collector"], "off");
        assert!(file(&desired, "patroni.service").contains("\nLogRateLimitIntervalSec=0\n"));
    }
}

#[test]
fn a_unit_lets_its_daemon_write_to_its_data() {
    let mut cluster = common::cluster(3);
    for (folder, opened) in [
        ("/usr/data/pg", "ReadWritePaths=-/usr/local -/usr/data\n"),
        ("/usr/pg", "ReadWritePaths=-/usr/local -/usr\n"),
        ("/usr/local/pg", "ReadWritePaths=-/usr/local\n"),
        ("/srv/pg", "ReadWritePaths=-/usr/local\n"),
    ] {
        cluster.postgresql.data_dir = Some(folder.into());
        let desired = render(&cluster, &common::secrets(&cluster)).unwrap();
        assert!(file(&desired, "patroni.service").contains(opened), "{folder}");
    }
    for (folder, closed) in [("/home/etcd/data", false), ("/srv/etcd", true)] {
        cluster.etcd.data_dir = folder.into();
        let desired = render(&cluster, &common::secrets(&cluster)).unwrap();
        let unit = file(&desired, "etcd.service");
        assert!(unit.contains(&format!("ReadWritePaths={folder}\n")), "{folder}");
        assert_eq!(unit.contains("ProtectHome=yes"), closed, "{folder}");
    }
    cluster.patroni.unit = vec!["NoNewPrivileges=no".to_owned()];
    let desired = render(&cluster, &common::secrets(&cluster)).unwrap();
    let unit = file(&desired, "patroni.service");
    assert!(unit.rfind("NoNewPrivileges=no") > unit.rfind("NoNewPrivileges=yes"), "the inventory's comes last");
}

#[test]
fn packages_bring_their_own_programs() {
    let mut cluster = common::cluster(3);
    cluster.etcd.install = Some(InstallMethod::Package);
    cluster.patroni.install = Some(InstallMethod::Package);
    cluster.haproxy.install = Some(InstallMethod::Package);
    cluster.keepalived.install = Some(InstallMethod::Package);
    let desired = render(&cluster, &common::secrets(&cluster)).unwrap();
    let node = desired.nodes.values().next().unwrap();
    assert!(node.programs.is_empty());
    for package in ["etcd-server", "etcd-client", "patroni", "haproxy", "keepalived"] {
        assert!(node.packages.iter().any(|name| name == package), "{package}");
    }
    assert!(file(&desired, "keepalived.service").contains("ExecStart=/usr/sbin/keepalived --dont-fork --vrrp -f "));
    assert!(file(&desired, "etcd.service").contains("ExecStart=/usr/bin/etcd\n"));
    let facts = common::facts(&cluster, &common::debian("11"));
    let secrets = common::secrets(&cluster);
    let error = desired_error(&cluster, &facts, &secrets);
    assert!(error.contains("etcd") && error.contains("etcd.install: source"), "{error}");
}

fn desired_error(
    cluster: &Cluster,
    facts: &BTreeMap<quorate::cluster::NodeName, quorate::cluster::Facts>,
    secrets: &Secrets,
) -> String {
    desired(&Inputs { cluster, facts, secrets }, &Templates::embedded().unwrap()).unwrap_err().to_string()
}

#[test]
fn what_is_missing_is_named() {
    let mut cluster = common::cluster(3);
    let facts = common::facts(&cluster, &common::debian("13"));
    let secrets = common::secrets(&cluster);
    assert!(desired_error(&cluster, &BTreeMap::new(), &secrets).contains("db01"));
    assert!(desired_error(&cluster, &facts, &Secrets::default()).contains("secrets file"));
    let old = common::facts(&cluster, &common::debian("9"));
    assert!(desired_error(&cluster, &old, &secrets).contains("debian-9 is not supported"));
    cluster.postgresql.version = Some(16);
    let error = desired_error(&cluster, &facts, &secrets);
    assert!(error.contains("PostgreSQL 16") && error.contains("provides 17") && error.contains("pgdg"), "{error}");
}

#[test]
fn the_leader_can_be_any_node_so_all_have_one_postgresql() {
    let cluster = common::cluster(3);
    let mut facts = common::facts(&cluster, &common::debian("13"));
    facts.get_mut(&cluster.nodes[2].name).unwrap().os = common::debian("12");
    let error = desired_error(&cluster, &facts, &common::secrets(&cluster));
    assert!(error.contains("db03") && error.contains("PostgreSQL 17"), "{error}");
}

#[test]
fn memory_follows_the_smallest_node() {
    let cluster = common::cluster(3);
    let mut facts = common::facts(&cluster, &common::debian("13"));
    facts.get_mut(&cluster.nodes[1].name).unwrap().memory_bytes = 2 << 30;
    let secrets = common::secrets(&cluster);
    let dcs = desired(&Inputs { cluster: &cluster, facts: &facts, secrets: &secrets }, &Templates::embedded().unwrap());
    assert_eq!(dcs.unwrap().dcs["postgresql"]["parameters"]["shared_buffers"], "512MB");
}

/// The WAL that is kept for replicas which are away may not fill the disk of any node that leads.
#[test]
fn what_is_kept_for_replicas_follows_the_smallest_disk() {
    let cluster = common::cluster(3);
    let secrets = common::secrets(&cluster);
    let kept = |disk: Option<u64>| {
        let mut facts = common::facts(&cluster, &common::debian("13"));
        for facts in facts.values_mut() {
            facts.database_disk_bytes = Some(2000 << 30);
        }
        facts.get_mut(&cluster.nodes[1].name).unwrap().database_disk_bytes = disk;
        let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
        let dcs = desired(&inputs, &Templates::embedded().unwrap()).unwrap().dcs;
        dcs["postgresql"]["parameters"]["max_slot_wal_keep_size"].as_str().unwrap().to_owned()
    };
    let disks = [
        (2, "1GB"),
        (10, "3GB"),
        (20, "6GB"),
        (40, "12GB"),
        (100, "28GB"),
        (200, "56GB"),
        (500, "100GB"),
        (4000, "192GB"),
    ];
    for (gigabytes, expected) in disks {
        assert_eq!(kept(Some(gigabytes << 30)), expected, "{gigabytes} GB");
        // What a file system takes for itself differs a little from one day to the next.
        assert_eq!(kept(Some((gigabytes << 30) + (100 << 20))), expected, "{gigabytes} GB and a little");
    }
    assert_eq!(kept(None), "192GB", "the others' disks are known");
}

#[test]
fn an_own_template_is_used_and_its_mistakes_are_shown() {
    let cluster = common::cluster(3);
    let (facts, secrets) = (common::facts(&cluster, &common::debian("13")), common::secrets(&cluster));
    let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
    let with =
        |name: &str, text: &str| Templates::with_overrides(&BTreeMap::from([(name.to_owned(), text.to_owned())]));
    let own = with("etcd/etcd.env", "ETCD_NAME={{ node }}\n").unwrap();
    assert_eq!(file(&desired(&inputs, &own).unwrap(), "etcd.env"), "ETCD_NAME=db01\n");
    assert!(matches!(with("etcd/etcd.conf", ""), Err(TemplateError::Unknown { .. })));
    assert!(matches!(with("etcd/etcd.env", "{% if"), Err(TemplateError::Engine { action: TemplateAction::Parse, .. })));
    let fails = |text: &str| desired(&inputs, &with("etcd/etcd.env", text).unwrap()).unwrap_err().to_string();
    assert!(fails("{{ nodee }}\n").contains("nodee"));
    let error = fails("{% if feature_gate %}x{% endif %}\n");
    assert!(error.contains("`feature_gate`") && error.contains("feature_gates"), "{error}");
    let error = fails("# a\nETCD_NAME=db01\u{3000}\n");
    assert!(error.contains("line 2") && error.contains("u{3000}"), "{error}");
}

#[test]
fn assumptions_are_said() {
    let cluster = common::cluster(3);
    let assumed = assumed_facts(&cluster);
    assert_eq!(assumed.facts.len(), 3);
    assert!(assumed.assumptions.iter().any(|text| text.english().contains("eth0 on db01, db02, db03")));
    assert!(assumed.assumptions.iter().any(|text| text.english().contains("/24")));
    let secrets = common::secrets(&cluster);
    desired(&Inputs { cluster: &cluster, facts: &assumed.facts, secrets: &secrets }, &Templates::embedded().unwrap())
        .unwrap();
    let mut said = common::cluster(3);
    let quorate::cluster::EntryAddress::Vip(vip) = &mut said.entry else { panic!("the cluster has no VIP") };
    vip.prefix = Some(28);
    vip.interface = Some(quorate::cluster::Interface::new("bond0").unwrap());
    // The system, its memory and its disk.
    assert_eq!(assumed_facts(&said).assumptions.len(), 3);
}

#[test]
fn etcd_and_patroni_list_only_the_nodes_with_the_role() {
    for (roles, voters, databases) in [
        (common::WITNESS, [45, 46, 47], &[45, 46][..]),
        (common::SEPARATE_PROXIES, [45, 46, 47], &[45, 46, 47]),
        (common::DEDICATED, [49, 50, 51], &[45, 46, 47]),
    ] {
        for entry in ["vip: 192.168.13.48", "vip: none"] {
            let cluster = common::shaped(roles, entry);
            let facts = common::facts(&cluster, &common::debian("13"));
            let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &common::secrets(&cluster) };
            let desired = desired(&inputs, &Templates::embedded().unwrap()).unwrap();
            let files = || desired.nodes.values().flat_map(|node| &node.files);
            let text = |path: &str| files().find(|file| file.path == path).unwrap().content.expose();
            let hosts = |list: &str| -> Vec<u8> {
                list.split("192.168.13.").skip(1).map(|rest| rest[..2].parse().unwrap()).collect()
            };
            let between = |path, start, end| hosts(text(path).split_once(start).unwrap().1.split_once(end).unwrap().0);
            assert_eq!(between("/etc/etcd/etcd.env", "ETCD_INITIAL_CLUSTER=", "\n"), voters);
            assert_eq!(between("/etc/patroni/patroni.yml", "  hosts:", "\n\n"), voters);
            assert_eq!(between("/etc/patroni/patroni.yml", "  allowlist:", "\n\n"), databases);
            assert_eq!(desired.dcs["slots"].as_object().unwrap().len(), databases.len());
            assert!(desired.nodes.values().all(quorate::component::etcd::can_log_in));
        }
    }
}

#[test]
fn parameters_follow_the_database_nodes() {
    let parameters = |roles: &[&str]| {
        let cluster = common::shaped(roles, "vip: none");
        let mut facts = common::facts(&cluster, &common::debian("13"));
        facts.values_mut().last().unwrap().memory_bytes = 512 << 20;
        let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &common::secrets(&cluster) };
        quorate::component::patroni::dcs(inputs).unwrap()["postgresql"]["parameters"].clone()
    };
    let witness = parameters(common::WITNESS);
    assert_eq!(witness["shared_buffers"], "1024MB");
    assert_eq!(witness["max_wal_senders"], 10);
    let large = parameters(&[&["etcd,postgresql,haproxy"; 3][..], &["postgresql"; 6]].concat());
    assert_eq!(large["shared_buffers"], "128MB");
    assert_eq!([&large["max_wal_senders"], &large["max_replication_slots"]], [20, 20]);
}

#[test]
fn a_member_that_lost_its_role_is_visible_in_the_cluster_state() {
    use quorate::cluster::{NodeName, NodeRole};

    // The recorded answers are those of three nodes with all roles.
    let mut lab = crate::verify::findings::Lab::healthy();
    let (third, proxy) = (NodeName::new("db03").unwrap(), NodeName::new("db04").unwrap());
    lab.cluster.nodes[2].roles = [NodeRole::Proxy].into();
    let mut node = common::node("db04", "192.168.13.49");
    node.roles = [NodeRole::Proxy].into();
    lab.cluster.nodes.push(node);
    let state = quorate::verify::cluster_state(&lab.cluster, &lab.probes());
    assert_eq!(Vec::from_iter(&state.voters.others), ["db03"]);
    assert!(state.listed.contains_key("db03") && !state.streaming.contains(&third) && !state.members.contains(&third));
    assert!(!state.voters.serving.contains(&third) && state.voters.removed.is_empty());
    assert!(!state.is_newcomer(&proxy) && state.mute.is_empty());
}
