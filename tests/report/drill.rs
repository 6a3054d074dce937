//! The terminal summary and the HTML page of `quorate drill run`.
//!
//! If `QUORATE_DRILL_PAGES` names a directory, the example pages are written there, so that they can be opened in a browser.

#![allow(clippy::unwrap_used, reason = "an example that cannot be built is a failure")]

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate::cluster::{Durability, NodeName, NodeRole};
use quorate::health::Finding;
use quorate::health::drill::{
    Drill, DrillNode, DrillReport, DrillResult, Measurement, NodeSpan, OutagePhases, Span, Timeline, UnfinishedDrill,
    UntestedDrill,
};
use quorate::message::{Language, Message};
use quorate::report::{Style, drill_page, drill_summary, drill_title};
use unicode_width::UnicodeWidthStr as _;

const LANGUAGES: [(&str, Language); 2] = [("en", Language::English), ("ja", Language::Japanese)];
const MARKUP: &str = "\"></title></svg><script>alert(1)</script> `<img src=x>` &amp; \u{1b}[2J\u{202e}";

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn span(from_ms: i64, to_ms: i64) -> Span {
    Span { from_ms, to_ms }
}

fn on(node: &str, from_ms: i64, to_ms: i64) -> NodeSpan {
    NodeSpan { node: name(node), span: span(from_ms, to_ms) }
}

fn node(node: &str, number: usize) -> DrillNode {
    DrillNode { name: name(node), address: format!("192.0.2.{number}"), roles: NodeRole::ALL.into() }
}

/// The VIP moves from db01 to db02.
fn proxy_stopped() -> DrillResult {
    DrillResult {
        drill: Drill::StopHaproxy,
        node: name("db01"),
        started: "2026-12-01T09:00:05Z".to_owned(),
        undone_ms: Some(3500),
        redundancy_ms: Some(7260),
        findings: Vec::new(),
        measurement: Measurement {
            client: name("db03"),
            write_outage_ms: 1240,
            read_outage_ms: Some(1310),
            pooled: None,
            direct: None,
            acknowledged_rows: 412,
            lost_rows: 0,
            two_writable: Vec::new(),
            phases: Some(OutagePhases { detection_ms: 900, promotion_ms: 0, routing_ms: 300, reconnection_ms: 40 }),
            timeline: Timeline {
                span: span(-2000, 8000),
                writes: vec![span(-1990, 0), span(1240, 7990)],
                reads: vec![span(-1990, -10), span(1300, 7980)],
                primaries: vec![on("db01", -2000, 8000)],
                standbys: vec![on("db02", -2000, 8000), on("db03", -2000, 8000)],
                vip_holders: vec![on("db01", -2000, 900), on("db02", 1150, 8000)],
            },
        },
    }
}

/// db02 is promoted, and db01 returns as a standby.
fn leader_isolated() -> DrillResult {
    let phases = OutagePhases { detection_ms: 18_200, promotion_ms: 1100, routing_ms: 600, reconnection_ms: 101 };
    DrillResult {
        drill: Drill::IsolateLeader,
        started: "2026-12-01T09:00:21Z".to_owned(),
        undone_ms: Some(22_500),
        redundancy_ms: Some(38_400),
        measurement: Measurement {
            write_outage_ms: 20_001,
            read_outage_ms: Some(60),
            pooled: None,
            direct: None,
            acknowledged_rows: 1034,
            phases: Some(phases),
            timeline: Timeline {
                span: span(-2000, 39_000),
                writes: vec![span(-2000, 0), span(20_001, 39_000)],
                reads: vec![span(-2000, 39_000)],
                primaries: vec![on("db01", -2000, 12_000), on("db02", 19_300, 39_000)],
                standbys: vec![on("db02", -2000, 18_200), on("db03", -2000, 39_000), on("db01", 31_000, 39_000)],
                vip_holders: vec![on("db02", -2000, 39_000)],
            },
            ..proxy_stopped().measurement
        },
        ..proxy_stopped()
    }
}

fn example() -> DrillReport {
    let results = vec![proxy_stopped(), leader_isolated()];
    let skipped = Drill::ALL.into_iter().filter(|drill| results.iter().all(|result| result.drill != *drill));
    let untested = skipped.map(|drill| UntestedDrill { drill, reason: Message::verbatim("not requested") }).collect();
    DrillReport {
        cluster: "pg-prod".to_owned(),
        started: "2026-12-01T09:00:00Z".to_owned(),
        entry: vec!["192.0.2.100".to_owned()],
        nodes: vec![node("db01", 1), node("db02", 2), node("db03", 3)],
        leader: Some(name("db01")),
        durability: Durability::Sync,
        ttl: 20,
        max_outage_ms: Some(30_000),
        results,
        unfinished: None,
        stopped: None,
        untested,
    }
}

/// The second drill fails for every possible reason.
fn failed() -> DrillReport {
    let mut report = DrillReport { durability: Durability::Async, max_outage_ms: Some(20_000), ..example() };
    let finding = Finding::degraded("patroni.members", "db01", Message::verbatim("db01 is not streaming"));
    let result = &mut report.results[1];
    result.redundancy_ms = None;
    result.findings = vec![finding.remedy(Message::verbatim("Run `quorate reinit db01`."))];
    result.measurement.lost_rows = 3;
    result.measurement.read_outage_ms = None;
    result.measurement.two_writable = vec![span(19_300, 19_550)];
    report
}

/// Nine more nodes, with the longest possible names.
fn crowded() -> DrillReport {
    let mut report = DrillReport { cluster: "c".repeat(63), ..failed() };
    for number in 1..=9 {
        let long = format!("{}{number}", "w".repeat(62));
        report.nodes.push(node(&long, 10 + number));
        let result = &mut report.results[0];
        result.node = name(&long);
        result.measurement.timeline.standbys.push(on(&long, -2000, 8000));
        result.measurement.timeline.vip_holders[1].node = name(&long);
    }
    report
}

/// Every free-text field has the given text.
fn filled_with(text: &str) -> DrillReport {
    let mut report = DrillReport { cluster: text.into(), started: text.into(), entry: vec![text.into()], ..failed() };
    report.nodes[0].address = text.into();
    report.untested[0].reason = Message::verbatim(text);
    report.results[1].started = text.into();
    report.results[1].findings =
        vec![Finding::down("units", text, Message::verbatim(text)).remedy(Message::verbatim(text))];
    report
}

/// Returns the part of a page that describes one drill.
fn section(page: &str, number: usize) -> &str {
    page.split_once(&format!("<section id=\"drill-{number}\">")).unwrap().1.split_once("</section>").unwrap().0
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part} is missing or too early:\n{text}")).1;
    }
}

#[test]
fn every_drill_has_its_own_title_in_both_languages() {
    let titles = Drill::ALL.into_iter().flat_map(|drill| LANGUAGES.map(|(_, to)| drill_title(drill).translate(to)));
    assert_eq!(titles.collect::<BTreeSet<_>>().len(), 2 * Drill::ALL.len());
}

#[test]
fn the_summary_has_the_figures_and_ends_with_the_verdict() {
    let text = drill_summary(&example(), Style::default());
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(
        lines[..3],
        [
            "DRILL           RESULT  WRITE OUTAGE  READ OUTAGE  ROWS LOST  REDUNDANCY",
            "stop-haproxy    passed       1.240 s      1.310 s          0       7.3 s",
            "  target db01; detection 0.900 s, routing 0.300 s, reconnection 0.040 s",
        ]
    );
    assert_in_order(&text, &["Not tested:", "stop-keepalived, stop-patroni", ": not requested", "power loss", "30 s"]);
    assert_eq!(lines.last(), Some(&"pg-prod passed 2 drills"));
}

#[test]
fn both_forms_give_every_reason_of_a_failure() {
    let reasons = [
        "3 of 1034 acknowledged rows were lost.",
        "durability: async",
        "Two nodes acknowledged commits at the same time, for 0.250 s.",
        "The write outage of 20.001 s exceeded the budget of 20 s.",
        "The cluster did not become healthy again.",
        "patroni.members (db01): db01 is not streaming",
        "quorate reinit db01",
    ];
    let (text, page) = (drill_summary(&failed(), Style::default()), drill_page(&failed(), Language::English));
    assert_in_order(&text, &reasons);
    assert_in_order(section(&page, 2), &reasons);
    assert!(!section(&page, 1).contains("fail"));
    for form in [&text, &page] {
        assert!(form.contains("pg-prod failed 1 of 2 drills") && !form.contains("No acknowledged row was lost"));
        assert_in_order(form, &["FAILED", "not measured", "not restored"]);
    }
}

#[test]
fn the_summary_fits_80_columns() {
    for (_, language) in LANGUAGES {
        for report in [example(), failed(), crowded()] {
            let text = drill_summary(&report, Style { width: Some(80), language, ..Style::default() });
            assert!(text.lines().all(|line| line.width() <= 80), "{text}");
            assert_eq!(text.contains("書き込み停止"), language == Language::Japanese, "{text}");
        }
    }
}

#[test]
fn the_page_begins_with_the_verdict_and_ends_with_the_limits() {
    assert_in_order(
        &drill_page(&example(), Language::English),
        &[
            "<html lang=\"en\">",
            "<b>OK</b> pg-prod passed 2 drills</h1>",
            "The longest write outage was 20.001 s.",
            "7 drills were not run.",
            "<h2>Summary</h2>",
            "data-label=\"Budget\">30 s<",
            "<h2>Topology</h2>",
            "192.0.2.100",
            "etcd, postgresql, haproxy, keepalived",
            "id=\"drill-1\"",
            "id=\"drill-2\"",
            "<h2>What was not tested</h2>",
            "stop keepalived</b>: not requested",
            "connection pools",
            "restores from backups",
        ],
    );
    let japanese = drill_page(&example(), Language::Japanese);
    assert_in_order(&japanese, &["<html lang=\"ja\">", "2 件の訓練に成功", "db02 の VIP", "テストしていない項目"]);
}

#[test]
fn the_timeline_draws_each_period_at_its_time() {
    // The axis of the first drill runs from -2 s to 8 s, so one second is 10%.
    let page = drill_page(&example(), Language::English);
    assert_in_order(
        section(&page, 1),
        &[
            "class=\"outage\" x=\"20.00%\" width=\"12.40%\"",
            "<title>Outage: from 0 s to 1.24 s</title>",
            "class=\"primary\" x=\"0.00%\" width=\"100.00%\"",
            "class=\"vip\" x=\"31.50%\" width=\"68.50%\"",
            "class=\"marker fault\" x1=\"20.00%\"",
            "class=\"marker undone\" x1=\"55.00%\"",
            "class=\"marker restored\" x1=\"92.60%\"",
            ">-2 s<",
            ">8 s<",
            ">Writes<",
            ">Reads<",
            ">db03<",
            ">VIP on db02<",
            "class=\"legend\"",
            "0.900 s",
            "0.000 s",
            "0.300 s",
            "0.040 s",
        ],
    );
    assert_eq!(section(&page, 1).matches("<title>Outage").count(), 2);
}

#[test]
fn writes_that_never_resume_are_an_outage_until_the_end() {
    let mut report = failed();
    report.results[1].measurement.timeline.writes.pop();
    let page = drill_page(&report, Language::English);
    assert_in_order(section(&page, 2), &["Outage: from 0 s to 39 s", "Two writable nodes: from 19.3 s to 19.55 s"]);
    assert!(!section(&page, 2).contains(">Reads<") && !section(&page, 2).contains("marker restored"));
}

#[test]
fn text_from_the_inventory_and_the_hosts_stays_text() {
    let tags = |page: &str| -> Vec<String> {
        let all = page.split('<').skip(1).map(|rest| rest.split_once('>').unwrap().0.to_owned());
        all.filter(|tag| tag != "code" && tag != "/code").collect()
    };
    for (_, language) in LANGUAGES {
        let page = drill_page(&filled_with(MARKUP), language);
        assert_eq!(tags(&page), tags(&drill_page(&filled_with("harmless"), language)));
        // The cluster's name appears twice.
        assert_eq!(page.matches("&lt;script&gt;alert(1)&lt;/script&gt;").count(), 10);
        let text = drill_summary(&filled_with(MARKUP), Style { language, ..Style::default() });
        assert!(!page.contains(['\u{1b}', '\u{202e}']) && !text.contains(['\u{1b}', '\u{202e}']));
    }
}

#[test]
fn the_page_needs_no_script_or_other_file() {
    let page = drill_page(&failed(), Language::English).replace("href=\"#", "").replace("url(#", "");
    for reference in ["<script", "<link", "src=", "href=", "url(", "@import", "://", "refresh"] {
        assert!(!page.contains(reference), "{reference}");
    }
}

#[test]
fn a_run_without_results_is_not_a_success() {
    let report = DrillReport { results: Vec::new(), nodes: Vec::new(), leader: None, ..example() };
    for form in [drill_summary(&report, Style::default()), drill_page(&report, Language::English)] {
        assert!(form.contains("No drill was run on pg-prod") && !form.contains("passed"), "{form}");
    }
}

#[test]
fn an_unfinished_drill_fails_the_run() {
    let DrillResult { drill, node, started, findings, measurement, .. } = failed().results.remove(1);
    for (measurement, rows) in [(Some(measurement), "3 of 1034 acknowledged rows were lost."), (None, "is unknown")] {
        let (node, started, findings) = (node.clone(), started.clone(), findings.clone());
        let report = DrillReport {
            results: vec![proxy_stopped()],
            unfinished: Some(UnfinishedDrill { drill, node, started, findings, measurement }),
            stopped: Some(Message::verbatim("<lost> db02")),
            ..example()
        };
        let (text, page) = (drill_summary(&report, Style::default()), drill_page(&report, Language::English));
        let headline = "isolate-leader did not finish on pg-prod; drills passed: 1 of 2";
        let facts = ["The fault began on db01", rows, "db01 is not streaming"];
        assert_in_order(&text, &[&facts[..], &["Not tested:", headline]].concat());
        assert_in_order(&page, &[&["<b>FAIL</b>", headline], &facts[..], &["&lt;lost&gt; db02"]].concat());
        assert!(!page.contains("No acknowledged row was lost") && !page.contains("The longest write outage"));
    }
}

#[test]
fn a_run_that_stopped_between_two_drills_is_not_ok() {
    let report = DrillReport { stopped: Some(Message::verbatim("db01 is not streaming")), ..example() };
    let headline = "The run on pg-prod stopped early; drills passed until then: 2";
    assert_eq!(drill_summary(&report, Style::default()).lines().last(), Some(headline));
    assert_in_order(&drill_page(&report, Language::English), &["<b>WARN</b>", headline, "db01 is not streaming"]);
}

#[test]
fn empty_reversed_and_huge_periods_stay_inside_the_picture() {
    for period in [span(0, 0), span(500, -500), span(i64::MIN, i64::MAX), span(i64::MAX, i64::MAX)] {
        let mut result = DrillResult { undone_ms: None, redundancy_ms: Some(0), ..proxy_stopped() };
        result.measurement.phases = Some(OutagePhases::default());
        result.measurement.two_writable = vec![period, period];
        result.measurement.timeline.span = period;
        result.measurement.timeline.writes = vec![period];
        result.measurement.timeline.reads.clear();
        let page = drill_page(&DrillReport { results: vec![result], ..example() }, Language::English);
        let percentages: Vec<&str> = section(&page, 1).split('"').filter_map(|value| value.strip_suffix('%')).collect();
        assert!(percentages.len() > 10);
        assert!(percentages.iter().all(|value| (0.0..=100.0).contains(&value.parse::<f64>().unwrap())), "{page}");
    }
}

#[test]
fn the_example_pages_are_complete() {
    let directory = std::env::var_os("QUORATE_DRILL_PAGES").map(PathBuf::from);
    let examples =
        [("passed", example()), ("failed", failed()), ("crowded", crowded()), ("markup", filled_with(MARKUP))];
    for (label, report) in examples {
        for (code, language) in LANGUAGES {
            let page = drill_page(&report, language);
            for tag in ["html", "section", "table", "tr", "svg", "figure", "ul", "dl"] {
                let opened = page.matches(&format!("<{tag}>")).count() + page.matches(&format!("<{tag} ")).count();
                assert_eq!(opened, page.matches(&format!("</{tag}>")).count(), "{label}: {tag}");
            }
            assert!(report.nodes.iter().all(|node| page.contains(&format!(">{}</text>", node.name))));
            if let Some(directory) = &directory {
                std::fs::create_dir_all(directory).unwrap();
                std::fs::write(directory.join(format!("{label}.{code}.html")), page).unwrap();
            }
        }
    }
}
