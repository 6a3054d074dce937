//! Locales and encodings: their rules, packages and SQL, and the refusal to change them.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeSet;

use quorate::cluster::OsFamily;
use quorate::component::postgresql::{self, Changes};
use quorate::component::{Inputs, Templates, desired, patroni};
use quorate::health::Database;
use serde_json::{Value, json};

use super::memberships::{assert_refused, cluster, findings};
use crate::common;
use crate::common::look::{Look, name};

#[test]
fn settings_that_do_not_fit_together_are_refused() {
    for (section, expected) in [
        ("locale: \"ja'; --\"", "expected a locale name"),
        ("encoding: SJIS", "client_encoding"),
        ("locale: ja_JP.SJIS", "not supported for a database"),
        ("locale: ja-JP", "not a locale of the C library"),
        ("locale: ja_JP.UTF-8, locale_provider: icu", "not a language tag"),
        ("locale_provider: icu, encoding: SQL_ASCII", "ICU does not support"),
        ("locale: ja_JP.UTF-8, databases: [{name: a, encoding: EUC_JP}]", "does not match the encoding EUC_JP"),
        ("encoding: EUC_JP, roles: [営業]", "cannot be used with the encoding"),
    ] {
        assert_refused(section, expected);
    }
}

#[test]
fn a_database_inherits_the_keys_that_it_omits() {
    for (shared, own, expected) in [
        ("", "locale: ja_JP", "'UTF8' LC_COLLATE 'ja_JP.UTF-8'"),
        ("", "locale: ja_JP.eucjp", "'EUC_JP' LC_COLLATE 'ja_JP.EUC-JP'"),
        ("", "encoding: latin1", "'LATIN1' LC_COLLATE 'C' "),
        ("locale: ja_JP, ", "encoding: EUC_JP", "'EUC_JP' LC_COLLATE 'ja_JP.EUC-JP'"),
        ("locale: ja_JP, ", "locale_provider: icu", "LC_CTYPE 'C.UTF-8' LOCALE_PROVIDER icu ICU_LOCALE 'und'"),
        ("locale_provider: icu, ", "locale: de_DE", "ICU_LOCALE 'de-DE'"),
    ] {
        let look = Look::of(cluster(&format!("{shared}databases: [{{name: a, {own}}}]")));
        let sql = look.desired.roles["database a"].expose().replace("''", "'");
        assert!(sql.contains(expected), "{shared}{own}: {sql}");
    }
}

#[test]
fn the_locale_is_installed_and_passed_to_initdb() {
    let templates = Templates::embedded().unwrap();
    let cluster = cluster("locale: ja_JP");
    for (os, package) in
        [(common::debian("13"), "locales-all"), (common::os(OsFamily::Rhel, "rhel", "9.4"), "glibc-langpack-ja")]
    {
        let (facts, secrets) = (common::facts(&cluster, &os), common::secrets(&cluster));
        let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
        let nodes = desired(&inputs, &templates).unwrap().nodes;
        assert!(nodes.values().all(|node| node.packages.iter().any(|one| one == package)));
        let file = patroni::bootstrap_file(inputs, &templates, &name("db01")).unwrap();
        let options = "- locale: 'C.UTF-8'\n    - lc-collate: 'ja_JP.UTF-8'\n    - lc-ctype: 'ja_JP.UTF-8'\n";
        assert!(file.content.expose().contains(options));
    }
}

/// Returns a cluster whose leader reports this row.
fn running(section: &str, row: &Value) -> Look {
    let mut look = Look::of(cluster(section));
    let leader = look.cluster_state.leader.clone().unwrap();
    look.cluster_state.databases.get_mut(&leader).unwrap().locales = Database::parse(&row.to_string()).unwrap().locales;
    look
}

#[test]
fn the_settings_of_an_existing_database_cannot_change() {
    let libc = |name: &str, locale: &str| json!(["locale", name, "UTF8", locale, locale, "libc", null]);
    let icu = json!(["locale", "a", "UTF8", "C.UTF-8", "C.UTF-8", "icu", "ja-JP-u-kn"]);
    for (section, row, is_refused) in [
        ("locale: ja_JP", libc("template0", "C.UTF-8"), true),
        ("locale: C", libc("template0", "C.UTF-8"), true),
        ("encoding: UTF8", libc("template0", "C.utf8"), false),
        ("databases: [{name: a, locale: ja_JP}]", libc("a", "ja_JP.utf8"), false),
        ("databases: [{name: a, locale: ja_JP.EUC-JP}]", libc("a", "ja_JP.utf8"), true),
        ("databases: [{name: a, locale: ja-jp-u-kn-true, locale_provider: icu}]", icu.clone(), false),
        ("databases: [{name: a, locale: ja-JP, locale_provider: icu}]", icu.clone(), true),
        ("databases: [a]", icu, false),
    ] {
        let found = findings(&running(section, &row), 17, "change.locale");
        assert_eq!(found.len(), usize::from(is_refused), "{section}");
        assert!(found.iter().all(|finding| finding.remedy.english().contains("pg_dump")));
    }
}

#[test]
fn icu_needs_postgresql_15() {
    let look = Look::of(cluster("databases: [{name: a, locale_provider: icu}]"));
    assert_eq!([14, 15].map(|version| findings(&look, version, "postgresql.supported").len()), [1, 0]);
}

#[test]
fn a_joining_node_tests_a_locale_that_the_inventory_does_not_declare() {
    let leader = Database::parse(r#"["locale", "a", "UTF8", "de_DE.utf8", "de_DE.utf8", "libc", null]"#).unwrap();
    let (look, roles) = (Look::settled(), BTreeSet::new());
    let tested = |server| {
        let changes =
            Changes { parameters: BTreeSet::new(), node_file: true, roles: &roles, extensions: BTreeSet::new() };
        postgresql::rehearsal(&look.cluster, &look.cluster.nodes[0], &look.desired, changes, server, Some(&leader))
            .is_some_and(|rehearsal| rehearsal.locales.iter().any(|options| options.contains("de_DE.utf8")))
    };
    assert!(tested(None) && !tested(Some(&leader)));
}
