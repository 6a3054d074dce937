//! A server that runs with an outdated value is restarted, even if Patroni reports no pending restart.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::{Identifier, ParameterValue};
use quorate::health::Guc;
use quorate::plan::{PendingPatch, Verb};
use serde_json::json;

use crate::common::look::{Look, ids, name};

const NODES: [&str; 3] = ["db01", "db02", "db03"];
const ROLLING: [&str; 3] =
    ["db02/postgresql/restart-database", "db03/postgresql/restart-database", "db01/postgresql/switchover"];

/// Sets the running value of a parameter that requires a restart. `source` can be the path of a configuration file.
fn runs_with(look: &mut Look, nodes: &[&str], parameter: &str, value: &str, source: &str) {
    for node in nodes {
        let (source, file) = if source.starts_with('/') { ("configuration file", source) } else { (source, "") };
        let fields = [parameter, value, "", "integer", "postmaster", source, "", file].map(str::to_owned);
        look.cluster_state.databases.get_mut(&name(node)).unwrap().parameters.extend(Guc::of(fields.into_iter()));
    }
}

fn restarts(look: &Look) -> Vec<String> {
    look.plan().actions.into_iter().filter(|action| action.verb() != Verb::Reload).map(|action| action.id).collect()
}

#[test]
fn a_raised_limit_restarts_the_replicas_first() {
    let mut look = Look::settled();
    runs_with(&mut look, &NODES, "max_connections", "30", "command line");
    assert_eq!(restarts(&look), ROLLING);
}

#[test]
fn a_lowered_limit_restarts_the_leader_first() {
    let mut look = Look::settled();
    runs_with(&mut look, &NODES, "max_connections", "9000", "command line");
    assert_eq!(restarts(&look), NODES.map(|node| format!("{node}/postgresql/restart-database")));
}

#[test]
fn a_node_parameter_restarts_only_its_node() {
    let mut look = Look::settled();
    let parameter = Identifier::new("max_files_per_process").unwrap();
    look.cluster.nodes[2].parameters.insert(parameter, ParameterValue::Text("900".to_owned()));
    runs_with(&mut look, &NODES, "max_files_per_process", "1000", "default");
    assert_eq!(restarts(&look), ["db03/postgresql/restart-database"]);
}

#[test]
fn alter_system_needs_a_restart_only_if_its_value_is_running() {
    let mut look = Look::settled();
    let system = &mut look.cluster_state.databases.get_mut(&name("db03")).unwrap().system;
    system.insert("shared_buffers".to_owned(), "777".to_owned());
    assert_eq!(ids(&look.plan()), ["db03/postgresql/reset"]);
    runs_with(&mut look, &["db03"], "shared_buffers", "777", "/data/postgresql.auto.conf");
    assert_eq!(ids(&look.plan()), ["db03/postgresql/reset", "db03/patroni/reload", "db03/postgresql/restart-database"]);
}

#[test]
fn an_interrupted_removal_restarts_the_servers_that_still_have_the_parameter() {
    let mut look = Look::settled();
    runs_with(&mut look, &NODES, "max_files_per_process", "900", "/data/postgresql.conf");
    assert!(look.plan().is_empty(), "quorate does not manage this parameter");
    let patch = json!({"postgresql": {"parameters": {"max_files_per_process": null}}});
    let mut look = look.has("db02", |_, node| node.begun.push(PendingPatch { patch, ..PendingPatch::default() }));
    assert_eq!(restarts(&look), ROLLING);
    runs_with(&mut look, &["db02"], "max_files_per_process", "1000", "default");
    assert_eq!(restarts(&look), ROLLING[1..]);
    runs_with(&mut look, &["db03"], "max_files_per_process", "500", "/data/postgresql.base.conf");
    assert_eq!(restarts(&look), ROLLING[2..]);
    // The removal was rolled back.
    look.cluster_state.settings.as_mut().unwrap()["postgresql"]["parameters"]["max_files_per_process"] = json!(900);
    assert!(look.plan().is_empty());
}

#[test]
fn alter_system_is_reset_before_the_inventory_changes_the_same_parameter() {
    let mut look = Look::settled().wants(|look| {
        let parameter = Identifier::new("shared_buffers").unwrap();
        look.cluster.postgresql.parameters.insert(parameter, ParameterValue::Text("300MB".to_owned()));
    });
    for (node, value) in [("db02", "300MB"), ("db03", "200MB")] {
        let system = &mut look.cluster_state.databases.get_mut(&name(node)).unwrap().system;
        system.insert("shared_buffers".to_owned(), value.to_owned());
    }
    assert_eq!(restarts(&look), [["db03/postgresql/reset", "cluster/patroni/patch"].as_slice(), &ROLLING].concat());
}
