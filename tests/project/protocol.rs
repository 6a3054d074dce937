//! The example messages of the node program match `src/protocol/`. `node/tests/test_examples.py` checks them against the Python types.

#![allow(clippy::unwrap_used, reason = "examples that cannot be read are a failure")]

use std::collections::BTreeSet;

use quorate::health::Probe;
use quorate::protocol::{Request, Response};
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Serialize, Deserialize)]
struct Example {
    request: Request,
    response: Response,
}

/// Returns each example with its file name and its JSON.
fn examples() -> Vec<(String, Value, Example)> {
    let read = |entry: std::io::Result<std::fs::DirEntry>| {
        let path = entry.unwrap().path();
        let (name, text) = (path.display().to_string(), std::fs::read_to_string(&path).unwrap());
        let example = serde_json::from_str(&text).map_err(|error| format!("{name}: {error}")).unwrap();
        (name, serde_json::from_str(&text).unwrap(), example)
    };
    std::fs::read_dir("node/tests/examples").unwrap().map(read).collect()
}

#[test]
fn every_example_is_serialized_as_it_was_read() {
    let examples = examples();
    assert!(!examples.is_empty());
    for (name, json, example) in examples {
        assert_eq!(serde_json::to_value(example).unwrap(), json, "{name}");
    }
}

#[test]
fn every_request_has_an_example() {
    // serde's error lists all variants, each in backquotes.
    let error = serde_json::from_str::<Request>(r#""?""#).unwrap_err().to_string();
    let variants: BTreeSet<&str> = error.split('`').skip(3).step_by(2).collect();
    let examples = examples();
    let covered = examples.iter().flat_map(|(_, json, _)| json["request"].as_object().unwrap().keys());
    assert_eq!(covered.map(String::as_str).collect::<BTreeSet<_>>(), variants);
}

#[test]
fn the_results_of_the_probe_are_parsed() {
    let mut parsed = 0;
    for (name, _, example) in examples() {
        if let Response::Probe(results) = example.response {
            let probe: Probe = serde_json::from_value(results).map_err(|error| format!("{name}: {error}")).unwrap();
            assert_eq!(probe.etcd_health.ok().unwrap().text("/health"), "true", "{name}");
            parsed += 1;
        }
    }
    assert!(parsed > 0);
}

#[test]
fn the_messages_of_a_restore_match_their_examples() {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Messages {
        steps: Vec<quorate::protocol::RestoreStep>,
        state: quorate::protocol::RestoreState,
        restored: quorate::protocol::Restored,
        verified: quorate::protocol::Verified,
    }
    let text = std::fs::read_to_string("node/tests/restore_examples.json").unwrap();
    let messages: Messages = serde_json::from_str(&text).unwrap();
    assert_eq!(serde_json::to_value(messages).unwrap(), serde_json::from_str::<serde_json::Value>(&text).unwrap());
}
