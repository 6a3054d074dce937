//! Values that cannot have the effect that their author meant, and hints that name the right key.

use quorate::inventory::{self, Purpose};

/// Returns the titles of the warnings, or the whole error, for the minimal inventory with further text.
fn outcome(node: &str, sections: &str) -> String {
    let minimal = include_str!("../inventories/valid/minimal.yml").replace("vip:", &format!("{node}\nvip:"));
    match inventory::load_for(Purpose::Change, &format!("{minimal}{sections}"), "/nowhere/ha.yml".as_ref()) {
        Ok((_, warnings)) => warnings.findings().map(|finding| finding.title.to_owned()).collect(),
        Err(error) => format!("error: {error}").split_whitespace().collect::<Vec<_>>().join(" "),
    }
}

#[test]
fn a_value_without_the_meant_effect_is_accepted_with_a_warning() {
    let grant = |schema: &str| {
        format!("postgresql: {{roles: [r], databases: [{{name: a, grants: [{{role: r, schema: {schema}}}]}}]}}")
    };
    for (sections, expected) in [
        (
            "pgbouncer: {databases: [{name: legcy}]}\npostgresql: {databases: [legacy]}",
            "`legcy` is not in `postgresql.databases`",
        ),
        ("pgbouncer: {databases: [{name: other}]}\npostgresql: {databases: [legacy]}", ""),
        ("pgbouncer: {pool_size: 500}", "`pool_size` is limited to 144 connections for writes, and to 48 for reads"),
        ("pgbouncer: {pool_size: 144}", ""),
        ("pgbouncer: on\npostgresql: {hba: ['host all +staff samenet pam']}", "PgBouncer cannot use this rule"),
        (
            "monitoring: {postgres_exporter: on}",
            "`monitoring.postgres_exporter` has no effect without `monitoring.allow_from`",
        ),
        (&grant("'*'"), "this is read as the name of one schema"),
        (&grant("all"), "this is read as the name of one schema"),
        (&grant("'sales, hr'"), "this is read as the name of one schema"),
        (&grant("sales"), ""),
        ("postgresql: {roles: [owners, {name: a, parameters: {role: owners}}]}", ""),
        (
            "postgresql: {roles: [owners, {name: a, parameters: {role: ownres}}]}",
            "`ownres` is not in `postgresql.roles`",
        ),
        (
            "postgresql: {roles: [staff], hba: ['host all +staf samenet scram-sha-256']}",
            "`staf` is not in `postgresql.roles`",
        ),
        (
            "postgresql: {tablespaces: [{name: fast, location: /srv/fast}], parameters: {temp_tablespaces: 'pg_default, fats'}}",
            "`fats` is not in `postgresql.tablespaces`",
        ),
        ("artifacts: {folder: 'https://mirror.example.com/q'}", "`artifacts.folder` is read as a path"),
        ("postgresql: {roles: [{name: a, connection_limit: -1}]}", ""),
    ] {
        assert_eq!(outcome("", sections), expected, "{sections}");
    }
    for (keys, expected) in [
        ("delay: 300000", "`delay` is read as 300000 seconds"),
        ("delay: 4h, parameters: {hot_standby_feedback: on}", "`delay` overrides `hot_standby_feedback`"),
        ("delay: 4h, parameters: {hot_standby_feedback: off}", ""),
    ] {
        let node = format!("  - {{name: db04, address: 192.168.13.49, roles: [postgresql], {keys}}}");
        assert_eq!(outcome(&node, ""), expected, "{keys}");
    }
}

#[test]
fn an_error_names_the_key_that_the_user_needs() {
    for (sections, expected) in [
        (
            "monitoring: {allow_from: 192.168.13.10, postgres_exporter: on, postgres_exporter_port: 8405}",
            "port of postgres_exporter",
        ),
        ("monitoring: {node_exporter: on}", "does not install this exporter"),
        ("monitoring: {pgbouncer_exporter: on}", "does not install this exporter"),
        ("migrate: {source: '192.168.13.20:5433', data_dir: /srv/old}", "`migrate.port`"),
        ("postgresql:\n  md5_passwords: ture", "Write `on` or `off`"),
        ("postgresql: {hba: ['host all all samenet md5']}", "`postgresql.md5_passwords: yes`"),
        ("postgresql: {roles: [{name: r, grants: [app]}]}", "`postgresql.databases[].grants`"),
        ("postgresql: {databases: [{name: a, grants: [{user: r}]}]}", "Write `role` instead"),
        ("pgbouncer: {databases: [{name: a, pool_mode: session}]}", "Write `mode` instead"),
        ("postgresql: {databases: [{name: a, grants: [{role: public}]}]}", "`public` is reserved"),
        ("postgresql: {databases: [{name: a, owner: replicator}]}", "`replicator` is reserved"),
        ("monitoring: {allow_from: 'http://192.168.13.10:9090'}", "a port or a URL is not allowed"),
        ("haproxy: {timeout_client: 30M}", "Did you mean `30m`?"),
        ("pgbouncer: {default_pool_size: 5}", "Write `pool_size` instead"),
        ("pgbouncer: {listen_port: 6433}", "`primary_port` or `replica_port`"),
    ] {
        let error = outcome("", sections);
        assert!(error.starts_with("error") && error.contains(expected), "{sections}: {error}");
    }
    let delayed = include_str!("../inventories/valid/minimal.yml")
        .replace(".46}", ".46, delay: 1h}")
        .replace(".47}", ".47, roles: [etcd]}");
    assert!(
        inventory::parse(&delayed, "/nowhere/ha.yml".as_ref())
            .is_err_and(|error| error.to_string().contains("`delay` implies"))
    );
}

#[test]
fn an_hour_in_seconds_is_not_taken_for_milliseconds() {
    let text = format!("{}haproxy: {{timeout_client: 3600}}", include_str!("../inventories/valid/minimal.yml"));
    let (_, warnings) = inventory::load_for(Purpose::Change, &text, "/nowhere/ha.yml".as_ref()).unwrap();
    assert!(warnings.to_string().contains("Write `3600s`."), "{warnings}");
}
