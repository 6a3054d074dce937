//! Inventories as a DBA writes them from habit. A notation with one meaning is accepted, a value that an installed cluster may use
//! keeps its meaning and gets a warning, and an error names its cause.

use std::path::Path;
use std::process::Command;

use quorate::cluster::{Cluster, EntryAddress, NodeRole};
use quorate::inventory::{self, Diagnostics};

use super::notation::MINIMAL;

fn file(name: &str) -> String {
    std::fs::read_to_string(format!("tests/inventories/{name}.yml")).expect("a file of the corpus")
}

/// Returns the smallest inventory with more lines. `node: …` adds keys to its third node, and `vip` or `balancer` replaces its VIP.
fn with(extra: &str) -> String {
    if let Some(keys) = extra.strip_prefix("node: ") {
        MINIMAL.replace("192.168.13.47", &format!("192.168.13.47, {keys}"))
    } else if extra.starts_with("vip") || extra.starts_with("balancer") {
        MINIMAL.replace("vip: 192.168.13.48", extra)
    } else {
        format!("{MINIMAL}{extra}\n")
    }
}

fn load(text: &str) -> Result<(Cluster, Diagnostics), Diagnostics> {
    inventory::load_with_warnings(text, Path::new("/prod.yml"))
}

#[track_caller]
fn accepted(text: &str) -> Cluster {
    let (cluster, warnings) = load(text).unwrap_or_else(|errors| panic!("{errors}"));
    assert_eq!(warnings.count(), 0, "{warnings}");
    cluster
}

#[track_caller]
fn assert_says(diagnostics: &Diagnostics, words: &str) {
    let texts = diagnostics.findings().flat_map(|one| [Some(one.title), one.why, one.help]).flatten();
    assert!(texts.collect::<Vec<_>>().join("\n").contains(words), "{words:?} is missing:\n{diagnostics}");
}

/// Also checks that the text still opens as an earlier generation.
#[track_caller]
fn warned(text: &str, words: &str) -> Cluster {
    let (cluster, warnings) = load(text).unwrap_or_else(|errors| panic!("{errors}"));
    assert_says(&warnings, words);
    assert!(inventory::load_former(text, Path::new("generation 1"), &cluster).is_ok());
    cluster
}

#[track_caller]
fn refused(text: &str, words: &str) -> String {
    let Err(errors) = load(text) else { panic!("accepted:\n{text}") };
    assert_says(&errors, words);
    errors.render()
}

#[test]
fn files_with_one_meaning_are_accepted() {
    let valid = |name: &str| accepted(&file(&format!("valid/{name}")));
    assert_eq!(valid("networks_with_commas").haproxy.allow_from, ["10.1.0.0/16", "10.2.0.0/16"]);
    assert_eq!(valid("haproxy_minutes").haproxy.timeout_client, 1800);
    assert_eq!(valid("namespace_with_slashes").patroni.namespace.as_str(), "service");
    assert_eq!(valid("single_extension").postgresql.databases[0].extensions, ["vector"]);
    assert_eq!(valid("single_node_role").nodes[2].roles, [NodeRole::Voter].into());
    let slots = valid("slots_as_in_patroni").postgresql.slots;
    let [slot] = slots.as_slice() else { panic!("{slots:?}") };
    let decoding = slot.decoding.as_ref().expect("a logical slot");
    assert_eq!(
        [slot.name.as_str(), decoding.database.as_str(), decoding.plugin.as_str()],
        ["orders", "app", "pgoutput"]
    );
}

#[test]
fn doubtful_files_keep_their_meaning_and_get_a_warning() {
    let doubtful = |name: &str, words| warned(&file(&format!("warned/{name}")), words);
    assert_eq!(doubtful("network_zero_address", "write `0.0.0.0/0`").haproxy.allow_from, ["0.0.0.0"]);
    assert!(doubtful("delayed_replica", "key `delay`").nodes[2].has_own("recovery_min_apply_delay"));
    assert_eq!(
        doubtful("module_not_preloaded", "`library: auto_explain`").postgresql.all_extensions()[0].library,
        None
    );
    assert_eq!(doubtful("entry_balancer_false", "`vip: none`").entry, EntryAddress::Balancer("false".to_owned()));
    assert_eq!(doubtful("names_with_commas", "`app, report` is read as one").postgresql.roles.len(), 1);
    assert_eq!(doubtful("names_with_commas", "`orders, billing` is read as one").postgresql.databases.len(), 1);
    let backup = doubtful("s3_bucket_in_host", "`s3://s3.eu-central-1.amazonaws.com/shop-backups/prod`").backup;
    assert_eq!(backup.expect("backups").bucket().expect("a bucket").name, "prod");
    doubtful("package_of_another_major", "is for PostgreSQL 17, but the cluster has PostgreSQL 16");
    assert_eq!(doubtful("topology_proxies_beside_default_roles", "db01, db02, db03").proxies().count(), 5);
}

#[test]
fn invalid_files_name_their_cause() {
    for (name, words) in [
        ("unsupported_existing_etcd", "does not support an existing etcd cluster"),
        ("s3_https_url", "Write `s3://s3.eu-central-1.amazonaws.com/shop-backups`"),
        ("s3_without_endpoint", "the endpoint is missing"),
        ("role_nologin", "Write `login: no`"),
        ("entry_vip_null", "`balancer: HOST` for your own load balancer, or `vip: none`"),
    ] {
        refused(&file(&format!("invalid/{name}")), words);
    }
}

#[test]
fn render_assumes_the_operating_system_that_it_is_given() {
    let directory = tempfile::tempdir().expect("a directory");
    let render = |text: &str, options: &[&str]| {
        std::fs::write(directory.path().join("quorate.yml"), text).expect("a file");
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.current_dir(directory.path()).env_clear().env("HOME", directory.path());
        let output = command.args(["render", "-o", "out"]).args(options).output().expect("quorate starts");
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let text = file("valid/postgresql_of_debian_12");
    let (code, errors) = render(&text, &[]);
    assert!(code == Some(2) && errors.contains("--os debian-12"), "{errors}");
    for (os, programs) in
        [("debian-12", "/usr/lib/postgresql/15/bin"), ("Rocky9", "/usr/pgsql-15/bin"), ("rhel-8", "/usr/pgsql-15/bin")]
    {
        let (code, errors) = render(&text, &["--os", os]);
        assert_eq!(code, Some(0), "{errors}");
        let patroni =
            std::fs::read_to_string(directory.path().join("out/db01/etc/patroni/patroni.yml")).expect("a file");
        assert!(patroni.contains(programs), "{patroni}");
    }
    for os in ["debian-10", "ubuntu-24.10", "rhel-8.1", "windows", ""] {
        let (code, errors) = render(&text, &["--os", os]);
        assert!(code == Some(2) && errors.contains("is not supported"), "{errors}");
    }
    let text = with("postgresql: {extensions: [{name: hypopg, package: postgresql-16-hypopg}]}");
    assert!(render(&text, &[]).1.contains("is for PostgreSQL 16"));
    let (code, errors) = render(&text, &["--os", "ubuntu-24.04"]);
    assert!(code == Some(0) && !errors.contains("is for PostgreSQL"), "{errors}");
}

#[track_caller]
fn assert_same(pairs: &[(&str, &str)]) {
    for (written, usual) in pairs {
        let [left, right] = [written, usual].map(|extra| format!("{:?}", accepted(&with(extra))));
        assert!(left == right, "`{written}` differs from `{usual}`");
    }
}

#[test]
fn every_list_has_the_same_notations() {
    assert_same(&[
        ("node: roles: 'etcd, postgresql'", "node: roles: [etcd, postgresql]"),
        ("node: roles: [etcd postgresql]", "node: roles: [etcd, postgresql]"),
        ("keepalived:\n  order: db03, db01、db02", "keepalived: {order: [db03, db01, db02]}"),
        (
            "firewall:\n  allow_from:\n    - 10.1.0.0/16, 10.2.0.0/16 10.3.0.1",
            "firewall: {allow_from: [10.1.0.0/16, 10.2.0.0/16, 10.3.0.1]}",
        ),
        ("postgresql:\n  roles: app, report\n  databases: app", "postgresql: {roles: [app, report], databases: [app]}"),
        (
            "postgresql: {roles: {name: a, member_of: pg_monitor}}",
            "postgresql: {roles: [{name: a, member_of: [pg_monitor]}]}",
        ),
        ("postgresql: {roles: {a: {createdb: yes}, b: }}", "postgresql: {roles: [{name: a, createdb: yes}, b]}"),
        ("postgresql: {roles: [{a: {createdb: yes}}]}", "postgresql: {roles: [{name: a, createdb: yes}]}"),
        (
            "haproxy:\n  allow_from: |\n    10.1.0.0/16\t10.2.0.1\n    10.3.0.1",
            "haproxy: {allow_from: [10.1.0.0/16, 10.2.0.1, 10.3.0.1]}",
        ),
        (
            "postgresql:\n  hba: |\n    host a all samenet reject\n\n    host b all samenet reject",
            "postgresql: {hba: [host a all samenet reject, host b all samenet reject]}",
        ),
        ("postgresql: {slots: barman}", "postgresql: {slots: [barman]}"),
        (
            "postgresql: {tablespaces: {fast: {location: /srv/f/pg}}}",
            "postgresql: {tablespaces: [{name: fast, location: /srv/f/pg}]}",
        ),
        ("postgresql:\n  hba: host a,b all samenet reject", "postgresql: {hba: ['host a,b all samenet reject']}"),
        ("secrets: {command: print-secrets}", "secrets: {command: [print-secrets]}"),
        (
            "postgresql: {parameters: {search_path: [app, public]}}",
            "postgresql: {parameters: {search_path: 'app, public'}}",
        ),
    ]);
    let by_name = "cluster: pg-prod\nvip: 192.168.13.48\nnodes:\n  db01: 192.168.13.45\n  db02: {address: 192.168.13.46}\n  db03: 192.168.13.47\n";
    assert_eq!(format!("{:?}", accepted(by_name)), format!("{:?}", accepted(MINIMAL)));
    assert_eq!(inventory::document(by_name, Path::new("/")), inventory::document(MINIMAL, Path::new("/")));
    refused(&with("haproxy: {allow_from: ', '}"), "expected an IP address or network");
    refused(&MINIMAL.replace("name: db01, address", "ip"), "Use `address`");
    refused(&with("secrets: {edit: sops edit prod.yml}"), "list of arguments");
    refused(&with("postgresql: {roles: {createdb: yes}}"), "`postgresql.roles[0].name` is missing");
}

#[test]
fn the_spellings_of_the_daemons_are_accepted() {
    assert_same(&[
        ("patroni: {ttl: 40, master_start_timeout: 60}", "timings: {ttl: 40s, primary_start_timeout: 1min}"),
        (
            "timings:\npatroni: {loop_wait: 5, watchdog: {mode: automatic}}",
            "timings: {loop_wait: 5}\npatroni: {watchdog: automatic}",
        ),
        ("namespace: /db", "patroni: {namespace: db}"),
        ("postgresql: {pg_hba: [host a all samenet reject]}", "postgresql: {hba: [host a all samenet reject]}"),
        ("haproxy: {maxconn: 500, timeout_server: 1.5h}", "haproxy: {max_connections: 500, timeout_server: 90min}"),
        (
            "haproxy: {timeout_connect: 2000000us, replica_fallback: 1}",
            "haproxy: {timeout_connect: 2s, replica_fallback: yes}",
        ),
        ("haproxy: {allow_from: 10.1.0.0/255.255.0.0}", "haproxy: {allow_from: 10.1.0.0/16}"),
        ("etcd: {heartbeat-interval: 150ms, quota: 1.5GB}", "etcd: {heartbeat_ms: 150, quota: 1536MB}"),
        ("timings: {ttl: 1m}\ndurability: sync_strict", "timings: {ttl: 60s}\ndurability: sync-strict"),
        ("backup: {repository: /mnt/backup/}", "backup: {repository: /mnt/backup}"),
        ("vip: false\nbalancer: db.example.com", "balancer: db.example.com"),
        ("vip: 192.168.13.48\nbalancer: none", ""),
    ]);
    assert_eq!(accepted(&MINIMAL.replace("cluster:", "scope:")).name.as_str(), "pg-prod");
    refused(&with("patroni: {ttl: 40}\ntimings: {ttl: 50}"), "`timings.ttl` is set twice");
    refused(&with("backup: {repository: /mnt/backup, rehearse_every: 1m}"), "minutes or months");
    refused(&with("etcd: {quota: 1.024MB}"), "fractions are not allowed");
    refused(&with("haproxy: {allow_from: 10.1.0.0/255.0.255.0}"), "expected an IP address or network");
}

#[test]
fn tabs_separate_values_and_stay_inside_text() {
    assert_same(&[
        (
            "postgresql:\t# 本番\n  port:\t5433\t# 既定\n\t\n  roles:\n    -\tname:\t\tapp",
            "postgresql: {port: 5433, roles: [app]}",
        ),
        ("ssh:\t{user:\tops,\tport:\t22}", "ssh: {user: ops, port: 22}"),
        ("postgresql:\n  hba:\n    - host\ta\tall\tsamenet\treject", "postgresql: {hba: [host a all samenet reject]}"),
    ]);
    let text = "# 設定\npostgresql:\t# 本番の設定\n  parameters:\n    a.one:\t'営:\ty'\t# 例\n    a.two:\t|-\n      x:\ty\n    a.zero:\t-1";
    let values: Vec<String> = accepted(&with(text)).postgresql.parameters.values().map(ToString::to_string).collect();
    assert_eq!(values, ["営:\ty", "x:\ty", "-1"]);
}

#[test]
fn values_without_their_apparent_effect_get_a_warning() {
    for (extra, words) in [
        ("balancer: 'off'", "`off` is read as a name"),
        ("balancer: disabled", "`vip: none`"),
        ("vip: {address: 192.168.13.48, name: none}", "`none` is read as a name"),
        ("node: interface: auto", "`auto` is read as a name"),
        ("node: ssh: {host: False}", "`False` is read as a name"),
        ("ssh: {config: none}", "`none` is read as a name"),
        ("postgresql: {databases: none}", "`none` is read as a name"),
        ("postgresql: {extensions: [{name: hypopg, package: x, library: no}]}", "`no` is read as a name"),
        ("postgresql: {databases: [販売、経理]}", "one name with a comma"),
        ("firewall: {allow_from: [10.1.0.0]}", "`10.1.0.0/16`"),
        ("monitoring: {allow_from: 192.168.13.0}", "`192.168.13.0/24`"),
        ("haproxy: {allow_from: ['::']}", "`::/0`"),
        ("haproxy: {allow_from: ['2001:db8:1:2::']}", "`2001:db8:1:2::/64`"),
        ("haproxy: {allow_from: 0.0.0.0/32}", "`0.0.0.0/0`"),
        ("backup: {repository: /mnt/backup, keep: 36h}", "rounded down to `1d`"),
        ("postgresql: {parameters: {recovery_target_inclusive: on}}", "Patroni discards"),
        ("postgresql: {parameters: {pause_at_recovery_target: on}}", "not a known PostgreSQL parameter"),
        ("postgresql: {parameters: {include_dir: conf.d}}", "not a known PostgreSQL parameter"),
        ("postgresql: {parameters: {shared_preload_libraries: none}}", "`none` is read as a name"),
        ("postgresql: {parameters: {wal_keep_size: 0}}", "default of 128MB"),
        ("postgresql: {parameters: {pg_stat_statements.max: 1000}}", "`pg_stat_statements` has no effect"),
        ("postgresql: {extensions: [passwordcheck]}", "`library: passwordcheck`"),
        ("postgresql: {extensions: [{name: timescaledb, package: x}]}", "`library: timescaledb`"),
        ("postgresql: {extensions: [pg_trgm]}", "neither installs nor creates"),
        ("postgresql: {extensions: [pg_stat_statement]}", "Did you mean `pg_stat_statements`"),
        (
            "postgresql: {extensions: [{name: wal2json, package: x}], databases: [{name: a, extensions: wal2json}]}",
            "cannot create",
        ),
    ] {
        warned(&with(extra), words);
    }
    for package in
        ["hypopg_17", "postgresql17-plperl", "postgresql-plperl-17", "pgaudit16_14", "timescaledb-2-postgresql-15"]
    {
        let text =
            |version| with(&format!("postgresql: {{version: {version}, extensions: {{x: {{package: {package}}}}}}}"));
        warned(&text(16), "but the cluster has PostgreSQL 16");
        let fitting =
            (14..=17).filter(|version| load(&text(*version)).is_ok_and(|(_, warnings)| warnings.count() == 0));
        assert_eq!(fitting.count(), 1, "{package}");
    }
}

#[test]
fn deliberate_values_get_no_warning() {
    for extra in [
        "postgresql: {databases: ['a, b', 'no']}",
        "haproxy: {allow_from: [10.1.0.0/32, 0.0.0.0/0, 10.1.0.5]}",
        "node: parameters: {recovery_min_apply_delay: 0}",
        "postgresql: {extensions: [vector, pg_stat_statements, {name: auto_explain, library: auto_explain}]}",
        "postgresql: {extensions: auto_explain, parameters: {session_preload_libraries: auto_explain, auto_explain.log_analyze: on}}",
        "postgresql: {extensions: plperl, databases: [{name: a, extensions: plperl}]}",
        "backup: {repository: 's3://0123abcd.eu.r2.cloudflarestorage.com/pg', s3: {region: auto}}",
        "backup: {repository: 's3://bucket.vpce-1a2b.s3.us-east-1.vpce.amazonaws.com/pg'}",
        "backup: {repository: 's3://s3.dualstack.eu-west-1.amazonaws.com/pg'}",
        "backup: {repository: 's3://minio.s3.example.com/pg'}",
    ] {
        accepted(&with(extra));
    }
}

#[test]
fn other_forms_of_a_bucket_url_get_the_corrected_one() {
    let backup = |url: &str| with(&format!("backup: {{repository: '{url}'}}"));
    for endpoint in [
        "s3.amazonaws.com",
        "s3-eu-west-1.amazonaws.com",
        "s3.us-west-004.backblazeb2.com",
        "fra1.digitaloceanspaces.com",
        "storage.googleapis.com",
        "0123abcd.r2.cloudflarestorage.com",
    ] {
        accepted(&backup(&format!("s3://{endpoint}/s3-pg/prod")));
        warned(&backup(&format!("s3://s3-pg.{endpoint}/prod/a")), &format!("`s3://{endpoint}/s3-pg/prod/a`"));
        refused(&backup(&format!("s3://s3-pg.{endpoint}")), &format!("`s3://{endpoint}/s3-pg`"));
        refused(&backup(&format!("https://s3-pg.{endpoint}/prod/")), &format!("`s3://{endpoint}/s3-pg/prod`"));
    }
    refused(&backup("http://minio.example:9000/pg"), "needs TLS");
    for url in ["gs://pg/prod", "nas:/export/pg", "https://pg.blob.core.windows.net/prod"] {
        refused(&backup(url), "this type of repository is not supported");
    }
    assert!(!refused(&backup("s3://AKIA:canary@s3.example/pg"), "contains credentials").contains("canary"));
}

#[test]
fn no_hint_reverses_a_negated_key() {
    let role = |key: &str| format!("postgresql: {{roles: [{{name: a, {key}}}]}}");
    for (extra, words) in [
        (role("NOLOGIN: false"), "`login: yes`"),
        (role("nocreatedb: yes"), "`createdb: no`"),
        (role("no_createrole: yes"), "`createrole: no`"),
        (role("noreplicaton: true"), "`replication: no`"),
        (role("nologin: maybe"), "Valid keys"),
        (role("nosuperuser: yes"), "NOSUPERUSER"),
        ("node: tags: {failover: false}".to_owned(), "`nofailover: yes`"),
        ("node: tags: {load_balance: yes}".to_owned(), "`noloadbalance: no`"),
        ("etcd: {disable_auth: yes}".to_owned(), "`auth: no`"),
        ("artifacts: {no_proxy: example.com}".to_owned(), "Valid keys"),
        ("patroni: {synchronous_mode: false}".to_owned(), "`async` for `synchronous_mode: off`"),
    ] {
        assert!(!refused(&with(&extra), words).contains("Did you mean"), "{extra}");
    }
    refused(&with("node: tags: {no_failover: yes}"), "Did you mean `nofailover`");
    refused(&with("node: tags: {failover_prio: 1}"), "Did you mean `failover_priority`");
}

#[test]
fn unsupported_features_and_other_causes_are_named() {
    for (extra, words) in [
        ("pgbouncer_install: true", "Write `pgbouncer: on` at the top level"),
        ("node: roles: [etcd, pgbouncer]", "Write `pgbouncer: on` at the top level"),
        ("consul: {host: a}", "does not support an existing etcd cluster or another DCS"),
        ("etcd3: {hosts: a}", "does not support an existing etcd"),
        ("patroni: {standby_cluster: {host: a}}", "add the section `site` to both"),
        ("node: upstream: db02", "add `replicatefrom`"),
        ("node: tags: {datacenter: b}", "does not support other tags"),
        ("postgresql: {recovery_conf: {}}", "write `delay: 4h`"),
        ("haproxy: false", "does not support a cluster without HAProxy"),
        ("haproxy: {enabled: false}", "does not support a cluster without HAProxy"),
        ("backup: {enabled: false}", "`backup: none`"),
        ("vip: ''", "`vip: none`"),
        ("postgresql: {databases: [{name: a, extensions: auto_explain}]}", "`library: auto_explain`"),
        ("postgresql: {databases: [{name: a, connect: [report]}]}", "`report` in `connect` is not listed"),
        ("node: tags: {failover_priority: 0}", "`nofailover: yes`"),
        ("postgresql: {hba: host all all 0.0.0.0 scram-sha-256}", "0.0.0.0/0 for all addresses"),
        ("haproxy: {allow_from: all}", "`0.0.0.0/0`"),
        ("postgresql: {packages: ｐｇｄｇ}", "full-width characters\nWrite `pgdg`"),
        ("patroni: {failsafe_mode: ｏｎ}", "full-width characters\nWrite `on`"),
        ("ｔｌｓ: require", "full-width characters. Write `tls`"),
    ] {
        refused(&with(extra), words);
    }
    let unresolved = inventory::parse(&with("vip: disabled"), Path::new("/prod.yml")).expect_err("no such name");
    assert_says(&unresolved, "`vip: none`");
}
