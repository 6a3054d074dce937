//! An edit of the lab suite changes the fingerprints of the tests that can execute the edited code, and no others.

#![allow(clippy::expect_used, reason = "a test ends by panicking")]

#[path = "../lab/fingerprint.rs"]
mod lab;

const SUITE: [(&str, &str); 6] = [
    ("main.rs", "const TESTS: [fn(); 2] = [first::run, second::check]; fn main() { runner::start(TESTS, 10) }"),
    ("runner.rs", "fn start() { other_crate::run(); 11 } thread_local! { static SEED: u8 = 12 }"),
    (
        "first.rs",
        r#"use crate::shared::{Lab, PORT as NUMBER}; fn run() { Lab::new().boot(); println!("{text:NUMBER$}"); 13 } fn unused() { 14 }"#,
    ),
    ("second/mod.rs", "pub use parts::check; use crate::shared as common; fn in_parent() { common::by_alias(); 15 }"),
    ("second/parts.rs", "use crate::shared::*; fn check() { super::in_parent(); by_glob(); 16 }"),
    (
        "shared.rs",
        "const PORT: u8 = 17; struct Lab([u8; 18]); fn by_glob() { 19 } impl Drop for Lab { fn drop(&mut self) { 20 } }
        impl Lab { fn new() -> Self { 21 } fn boot(&self) { 22 } fn halt(&self) { 23 } } fn by_alias() { 24 }
        struct Other; impl Other { fn new() { 25 } }",
    ),
];

fn fingerprints(from: &str, to: &str) -> [String; 2] {
    let directory = tempfile::tempdir().expect("a temporary directory");
    std::fs::create_dir(directory.path().join("second")).expect("a writable directory");
    for (name, text) in SUITE {
        std::fs::write(directory.path().join(name), text.replace(from, to)).expect("a writable directory");
    }
    let index = lab::Index::read(directory.path());
    ["first::run", "second::check"].map(|test| index.fingerprint(test))
}

#[test]
fn an_edit_repeats_the_tests_that_reach_it() {
    let before = fingerprints("main", "main");
    for (what, from, repeated) in [
        ("the list of tests", "; 2]", [false, false]),
        ("main", "10", [true, true]),
        ("the runner", "11", [true, true]),
        ("a macro call", "12", [true, true]),
        ("the first test", "13", [true, false]),
        ("an unused function", "14", [false, false]),
        ("a function of the parent module", "15", [false, true]),
        ("a re-exported test", "16", [false, true]),
        ("a renamed constant in a format string", "17", [true, false]),
        ("a type", "18", [true, false]),
        ("a function from a glob import", "19", [false, true]),
        ("a destructor", "20", [true, false]),
        ("a constructor", "21", [true, false]),
        ("a method", "22", [true, false]),
        ("an unused method", "23", [false, false]),
        ("a method of an unused type", "25", [false, false]),
        ("a function of a renamed module", "24", [false, true]),
    ] {
        assert!(SUITE.iter().any(|(_, text)| text.contains(from)), "{what}");
        let after = fingerprints(from, &from.replace(['1', '2'], "9"));
        assert_eq!([before[0] != after[0], before[1] != after[1]], repeated, "{what}");
    }
}
