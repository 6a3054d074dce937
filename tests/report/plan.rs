//! A plan as people see it, in a pipe and on a terminal of 60 columns.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::{Durability, HbaRule, Identifier, ParameterValue, Secret, SecretName};
use quorate::message::Language;
use quorate::report::Style;

use crate::fake::bench::{Bench, changed};

#[test]
fn an_install_says_what_comes() {
    let bench = Bench::new();
    insta::assert_snapshot!(bench.shown(&bench.world(), None));
}

#[test]
fn a_change_shows_old_and_new_values_and_equal_nodes_once() {
    let world = Bench::installed();
    let bench = changed(|cluster| {
        cluster.haproxy.timeout_client = 1320;
        let work_mem = (Identifier::new("work_mem").unwrap(), ParameterValue::Text("16MB".to_owned()));
        cluster.postgresql.parameters.extend([work_mem]);
    });
    let text = bench.shown(&world, None);
    insta::assert_snapshot!(text);
    insta::assert_snapshot!(bench.shown_as(&world, Style { language: Language::Japanese, ..Style::default() }));
    let narrow = bench.shown(&world, Some(60));
    assert!(narrow.lines().all(|line| unicode_width::UnicodeWidthStr::width(line) <= 60), "{narrow}");
    // A narrow terminal loses only the column of ids.
    let without_ids = text.split_whitespace().filter(|word| !["ID", "patroni/patch", "haproxy/reload"].contains(word));
    assert_eq!(narrow.split_whitespace().collect::<Vec<_>>(), without_ids.collect::<Vec<_>>());
}

#[test]
fn what_is_hard_to_take_back_is_named_by_itself() {
    let rule = |user: &str| HbaRule {
        kind: "host".to_owned(),
        database: "all".to_owned(),
        user: user.to_owned(),
        address: Some("192.0.2.0/24".to_owned()),
        method: "scram-sha-256".to_owned(),
    };
    let world = changed(|cluster| cluster.postgresql.hba = vec![rule("one"), rule("two")]).install();
    let mut bench = changed(|cluster| {
        cluster.durability = Durability::Async;
        cluster.postgresql.hba = vec![rule("two")];
    });
    for name in [SecretName::Superuser, SecretName::Replication, SecretName::Rewind] {
        bench.secrets.insert(name, Secret::new("another-password".to_owned()));
    }
    let text = bench.shown(&world, None);
    assert!(
        text.starts_with(
            "WARNING: this plan removes protection, and is refused without `--remove-protection`\n  disables sync"
        ),
        "{text}"
    );
    assert!(text.lines().any(|line| line.contains(" one ") && line.contains("direct connections")), "{text}");
    assert_eq!(text.lines().filter(|line| line.starts_with("  the password of ")).count(), 3, "{text}");
    assert!(!text.contains("another-password"));
}

fn with_parameters(parameters: &[(&str, &str)]) -> Bench {
    let parsed =
        |(name, value): &(&str, &str)| (Identifier::new(name).unwrap(), ParameterValue::Text((*value).to_owned()));
    changed(|cluster| cluster.postgresql.parameters.extend(parameters.iter().map(parsed)))
}

#[test]
fn a_second_restart_is_described_as_such() {
    let bench = with_parameters(&[("shared_buffers", "300MB"), ("max_worker_processes", "4")]);
    let shown = |language| bench.shown_as(&Bench::installed(), Style { language, ..Style::default() });
    let text = [Language::English, Language::Japanese].map(shown).join("\n");
    assert!(text.contains("restart PostgreSQL (second pass)"), "{text}");
    insta::assert_snapshot!(text);
}

#[test]
fn a_new_limit_explains_its_impact_class() {
    let text = with_parameters(&[("statement_timeout", "30s"), ("work_mem", "9MB")]).shown(&Bench::installed(), None);
    assert!(
        text.contains("impact: restart-replica") && text.contains("exceed the new timeout or limit are terminated"),
        "{text}"
    );
    assert!(!text.contains("no restart") && text.contains("(some sessions may be terminated)"), "{text}");
}

#[test]
fn the_summary_does_not_contradict_a_harmless_restart() {
    let text = changed(|cluster| cluster.etcd.heartbeat_ms += 50).shown(&Bench::installed(), None);
    assert!(text.ends_with("impact: restart-replica (services restart without interrupting clients)\n"), "{text}");
}

#[test]
fn a_new_limit_is_reported_together_with_a_restart_of_patroni() {
    let bench = changed(|cluster| {
        let limit = (Identifier::new("statement_timeout").unwrap(), ParameterValue::Text("1min".to_owned()));
        cluster.nodes[0].parameters.extend([limit]);
        cluster.patroni.unit = vec!["LimitNOFILE=70000".to_owned()];
    });
    let text = bench.shown(&Bench::installed(), None);
    assert!(text.contains("patroni/pause-restart") && text.contains("exceed the new timeout or limit"), "{text}");
    assert!(!text.contains("without interrupting clients"), "{text}");
}
