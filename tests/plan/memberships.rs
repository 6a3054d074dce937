//! Memberships, roles without login and connection limits: their rules, their SQL and their drift.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::Cluster;
use quorate::component::postgresql;
use quorate::health::{Database, Finding};
use quorate::inventory;
use quorate::plan::Preflight;

use crate::common::look::Look;

fn text(section: &str) -> String {
    format!("{}postgresql: {{{section}}}\n", include_str!("../inventories/valid/minimal.yml"))
}

/// Returns a cluster with these keys under `postgresql`.
pub(super) fn cluster(section: &str) -> Cluster {
    let mut cluster = crate::common::cluster(3);
    cluster.postgresql = inventory::parse(&text(section), "/nowhere/ha.yml".as_ref()).unwrap().postgresql;
    cluster
}

#[track_caller]
pub(super) fn assert_refused(section: &str, expected: &str) {
    let error = inventory::parse(&text(section), "/nowhere/ha.yml".as_ref()).unwrap_err().to_string();
    let words = error.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains(expected), "{section}: {expected:?} is missing:\n{error}");
}

/// Returns the preflight findings with an id, on hosts that have this major version.
pub(super) fn findings(look: &Look, version: u16, id: &str) -> Vec<Finding> {
    let mut hosts = look.hosts();
    for host in hosts.values_mut() {
        host.postgresql = version;
    }
    let cluster_state = Some(&look.cluster_state);
    let preflight = Preflight { cluster: &look.cluster, hosts: &hosts, desired: None, plan: None, cluster_state };
    preflight.evaluate().into_iter().filter(|finding| finding.id == id).collect()
}

#[test]
fn impossible_memberships_are_refused() {
    for (roles, expected) in [
        ("{name: a, member_of: [pg_monitr]}", "Did you mean `pg_monitor`"),
        ("{name: a, member_of: [pg_database_owner]}", "cannot be a member of `pg_database_owner`"),
        ("{name: a, member_of: [readers]}", "with `login: no`"),
        ("{name: a, member_of: [postgres]}", "internal roles"),
        ("{name: a, member_of: [a]}", "member of itself"),
        ("{name: a, member_of: [b]}, {name: b, member_of: [c]}, {name: c, member_of: [a]}", "member of itself"),
        ("{name: a, member_of: [pg_monitor, pg_monitor]}", "listed twice"),
        ("{name: a, connection_limit: 0}", "out of range"),
    ] {
        assert_refused(&format!("roles: [{roles}]"), expected);
    }
    // Two paths to one group are no cycle.
    cluster("roles: [{name: a, member_of: [b, c]}, {name: b, member_of: [c]}, c]");
}

#[test]
fn a_role_without_login_needs_no_secret() {
    let keys = inventory::keys_of_secrets_file(&cluster("roles: [app, {name: readers, login: no}]"));
    assert!(keys.contains(&"role_app".to_owned()) && !keys.contains(&"role_readers".to_owned()), "{keys:?}");
}

#[test]
fn memberships_are_granted_after_all_roles_exist_and_old_ones_are_revoked() {
    let look =
        Look::of(cluster(r#"roles: [{name: a, member_of: ['z"s'], connection_limit: 5}, {name: 'z"s', login: no}]"#));
    let sql = postgresql::roles_sql(&look.cluster, &look.desired.roles, &look.desired.roles.keys().cloned().collect());
    let steps = [
        r#"ALTER ROLE "a" CONNECTION LIMIT 5;"#,
        r#"CREATE ROLE "z""s" NOLOGIN"#,
        "REVOKE %I FROM %I GRANTED BY %I",
        "GRANT %I TO %I",
    ];
    assert!(steps.map(|step| sql.expose().find(step).unwrap()).is_sorted());
}

#[test]
fn a_lost_membership_or_limit_is_drift() {
    let cluster = cluster("roles: [{name: a, member_of: [g], connection_limit: 5}, {name: g, login: no}]");
    let rows = [
        r#"["role", "a", true, true, false, false, false, false, false]"#,
        r#"["role", "g", false, false, false, false, false, false, false]"#,
        r#"["member", "a", "g"]"#,
        r#"["member", "a", "granted_with_sql"]"#,
        r#"["connection_limit", "a", 5]"#,
    ]
    .join("\n");
    let wrong = |rows: &str| {
        let all = postgresql::wrong_roles(&cluster, &Database::parse(rows).unwrap());
        ["role a", "role g"]
            .iter()
            .filter_map(|key| all.get(*key))
            .map(|text| text.english().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(wrong(&rows), [""; 0]);
    assert_eq!(wrong(&rows.replace(r#""a", "g""#, r#""a", "h""#)), ["role a is not a member of g"]);
    assert_eq!(wrong(&rows.replace('5', "6")), ["role a does not have the connection limit 5"]);
    assert!(wrong(&rows.replace(r#""g", false"#, r#""g", true"#))[0].contains("has the LOGIN attribute"));
}

#[test]
fn a_predefined_role_of_a_later_version_is_refused() {
    let look = Look::of(cluster("roles: [{name: a, member_of: [pg_read_all_data]}]"));
    assert_eq!([13, 14].map(|version| findings(&look, version, "postgresql.supported").len()), [1, 0]);
}
