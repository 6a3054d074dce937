//! The work that `2625b2dd` left unfinished. `node/tests/test_compat.py` reads the files that only a node opens.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::path::Path;

use quorate::health::{StoredWorkflow, UnfinishedWorkflow, WorkflowKind};
use quorate::inventory;
use quorate::protocol::{Dumped, TaskResult};

#[test]
fn both_sites_are_read_with_their_unfinished_switchover() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat/2625b2dd/sites");
    let stored = StoredWorkflow { age: 60, text: include_str!("2625b2dd/sites/state/workflow").to_owned() };
    let workflow = UnfinishedWorkflow::newest([&stored]).unwrap();
    assert_eq!(workflow.kind(), Some(WorkflowKind::SiteSwitchover));
    assert_eq!(workflow.record.resume.as_deref(), Some("site switchover --to tokyo"));
    assert_eq!(workflow.record.cancel, "site switchover --to osaka");
    for (own, other) in [("tokyo", "osaka"), ("osaka", "tokyo")] {
        let cluster = inventory::load(&directory.join(format!("{own}.yml"))).unwrap();
        assert_eq!(cluster.seen_from_other_site().unwrap().site.unwrap().name.as_str(), other);
        assert!(workflow.applies_to(&cluster));
    }
}

#[test]
fn the_result_of_an_extraction_is_read() {
    let output = include_str!("2625b2dd/held/state/jobs/extract/output");
    let TaskResult::Done(dumped) = serde_json::from_str::<TaskResult<Dumped>>(output).unwrap() else {
        panic!("the job has succeeded")
    };
    assert_eq!(dumped.directory, "/var/lib/postgresql/17/lab.extract");
    assert!(dumped.query.is_some() && dumped.missing.is_none());
}
