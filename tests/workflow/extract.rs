//! What an extraction keeps and records when a step fails.

use std::cell::RefCell;

use quorate::host::journal::Record;
use quorate::observe::Events;
use quorate::workflow::extract::{self, Destination, Extraction, OutputFile, Report};
use quorate::workflow::restore::Target;

use crate::fake::Shared;
use crate::fake::bench::Bench;

fn into(name: &str) -> Extraction {
    Extraction {
        from: None,
        node: Some(Bench::new().cluster.nodes[2].name.clone()),
        work_directory: None,
        target: Some(Target::Latest),
        timeline: None,
        resolution: None,
        accepts_loss: false,
        database: "shop".to_owned(),
        tables: Vec::new(),
        dependents: false,
        query: None,
        destination: Some(Destination::Database(name.to_owned())),
    }
}

/// Returns whether the extraction succeeds, or else the place of the dump that it has kept.
fn run(world: &Shared, extraction: &Extraction, failing: Option<&'static str>) -> Result<(), Option<String>> {
    world.with(|world| world.extractions.failing = failing);
    let output = match &extraction.destination {
        Some(Destination::File(path)) => Some(OutputFile::create(path).unwrap()),
        _ => None,
    };
    let kept = RefCell::new(None);
    let report = async |report: Report<'_>| {
        if let Report::Kept(place) = report {
            kept.replace(Some(place));
        }
    };
    let succeeded = Bench::new().within(world, async |run| {
        let (fleet, events) = (world.fleet(), Events::channel().0);
        Box::pin(extract::extract(run.cluster, run.operator, &fleet, &events, extraction, output, report)).await.is_ok()
    });
    if succeeded { Ok(()) } else { Err(kept.take()) }
}

/// Returns the number of recoveries, and the number of nodes that have a dump.
fn counts(world: &Shared) -> (usize, usize) {
    world.with(|world| (world.extractions.recoveries, world.extractions.dumps.len()))
}

#[test]
fn the_same_command_continues_with_a_kept_dump() {
    let (world, extraction) = (Bench::installed(), into("rescue"));
    assert_eq!(run(&world, &extraction, Some("dump")), Err(None));
    for failing in ["prepare_load", "check_space", "read-dump", "write-dump", "load"] {
        assert_eq!(run(&world, &extraction, Some(failing)), Err(Some("db03:/kept/dump".to_owned())), "{failing}");
        assert_eq!(counts(&world), (1, 1), "{failing}");
    }
    assert_eq!((run(&world, &extraction, None), counts(&world)), (Ok(()), (1, 0)));
    assert!(world.machines().values().all(|machine| machine.jobs.keys().all(|job| !job.starts_with("extract"))));
}

#[test]
fn a_kept_dump_can_get_another_destination() {
    let (world, directory) = (Bench::installed(), tempfile::tempdir().unwrap());
    let file = |name| Extraction { destination: Some(Destination::File(directory.path().join(name))), ..into("") };
    run(&world, &into("taken"), Some("load")).unwrap_err();
    assert_eq!((run(&world, &into("free"), None), counts(&world)), (Ok(()), (1, 0)));
    assert_eq!(world.with(|world| world.extractions.created.clone()), ["free"]);

    run(&world, &into("taken"), Some("load")).unwrap_err();
    assert_eq!((run(&world, &file("first"), None), counts(&world)), (Ok(()), (2, 0)));
    assert_eq!(std::fs::read(directory.path().join("first")).unwrap(), b"rows");

    // A load cannot use the dump for a file.
    run(&world, &file("second"), Some("read-dump")).unwrap_err();
    assert_eq!((run(&world, &into("free"), None), counts(&world)), (Err(None), (3, 1)));
    assert_eq!((run(&world, &file("third"), None), counts(&world)), (Ok(()), (3, 0)));
}

#[test]
fn only_a_cancellation_deletes_a_kept_dump() {
    let (world, other) = (Bench::installed(), Extraction { database: "other".to_owned(), ..into("rescue") });
    run(&world, &into("rescue"), Some("load")).unwrap_err();
    assert_eq!((run(&world, &other, None), counts(&world)), (Err(None), (1, 1)));
    let cancel = async |run: &quorate::observe::RunContext<'_>| {
        extract::cancel(run.cluster, &world.fleet(), &Events::channel().0).await.unwrap()
    };
    assert!(Bench::new().within(&world, cancel));
    assert_eq!((run(&world, &other, None), counts(&world)), (Ok(()), (2, 0)));
}

#[test]
fn an_extraction_is_recorded_without_data_and_makes_no_plan_stale() {
    let world = Bench::installed();
    let journals = || world.machines().into_values().map(|machine| machine.journal).collect::<Vec<_>>();
    let before = journals();
    run(&world, &into("rescue"), Some("load")).unwrap_err();
    run(&world, &into("rescue"), None).unwrap();
    let records = world.with(|world| world.extractions.journal.clone());
    let exit = |record: &Record| if let Record::End { exit, .. } = record { Some(*exit) } else { None };
    let refused = quorate::cluster::exit::REFUSED.into();
    assert_eq!(records.iter().filter_map(exit).collect::<Vec<_>>(), [refused, refused, refused, 0, 0, 0]);
    assert!(records.iter().all(|record| !record.line().contains("Ann")));
    assert_eq!(journals(), before);
}

#[test]
fn only_the_dependents_need_the_objects_of_the_leader() {
    let (world, directory) = (Bench::installed(), tempfile::tempdir().unwrap());
    let destination = Some(Destination::File(directory.path().join("dump")));
    let plain = Extraction { tables: vec!["orders".to_owned()], destination, ..into("") };
    // The simulated leader has no such database.
    for failing in [None, Some("list_objects")] {
        let whole = Extraction { dependents: true, ..plain.clone() };
        assert_eq!((run(&world, &whole, failing), counts(&world)), (Err(None), (0, 0)));
    }
    assert_eq!((run(&world, &plain, Some("list_objects")), counts(&world)), (Ok(()), (1, 0)));
}
