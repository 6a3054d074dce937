//! The scripts that store and read inventories, in a real shell with a temporary directory as the host's state.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::fs::{self, File};
use std::path::Path;

use quorate::cluster::ClusterName;
use quorate::host::{Command, Listing, generations};

fn run(state: &Path, command: &Command) -> Vec<u8> {
    let script = command.script.replace("/var/lib/quorate", state.to_str().unwrap());
    fs::write(state.join("input"), command.stdin.as_slice()).unwrap();
    let mut shell = std::process::Command::new("/bin/sh");
    shell.args(["-c", &format!("flush() {{ :; }}; flush_tree() {{ :; }}\n{script}"), "sh"]).args(&command.args);
    let output = shell.stdin(File::open(state.join("input")).unwrap()).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    output.stdout
}

fn list(state: &Path, cluster: &str) -> Option<Listing> {
    let output = run(state, &Listing::query(&ClusterName::new(cluster).unwrap()));
    Listing::parse(&String::from_utf8(output).unwrap())
}

fn text(number: u32) -> String {
    format!("\u{feff}# 本番\t{number}\r\ncluster: ha")
}

#[test]
fn the_last_fifty_inventories_are_returned_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let state = directory.path();
    assert!(list(state, "ha").is_none());
    fs::write(state.join("cluster"), "ha\n").unwrap();
    assert!(list(state, "ha").is_none());
    for number in 1..=52 {
        let record = format!(r#"{{"salt":"c0ffee","who":"user{number}@ws1"}}"#);
        let live = state.join("cluster").display().to_string();
        run(state, &generations::write(number, &record, &text(number), "{}", [live]));
    }
    let listing = list(state, "ha").unwrap();
    let output = run(state, &listing.read());
    let stored = listing.split(&output).unwrap().into_iter().map(|one| (one.run.generation, one.run.who, one.text));
    let expected = (3..=52).map(|number| (number, format!("user{number}@ws1"), text(number)));
    assert_eq!(stored.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    assert!(listing.split(&output[1..]).is_none(), "the files changed after they were listed");
    assert!(list(state, "other").is_none(), "the host belongs to another cluster");

    // A rollback still has five generations to choose from, and the older ones keep nothing that is derived from a password.
    assert_eq!(generations::parse(&run(state, &generations::current())).unwrap().kept, [48, 49, 50, 51, 52]);
    let earlier = state.join("generations/earlier/47");
    assert_eq!(fs::read_dir(&earlier).unwrap().count(), 2);
    assert!(!fs::read_to_string(earlier.join("record.json")).unwrap().contains("c0ffee"));
}
