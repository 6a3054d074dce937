//! Records the result of each test as soon as it is known, so that `scripts/test-full.sh` can resume a run.
//!
//! The suite never reads the records. The script skips the tests that have passed, with `--skip`.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

/// Returns the directory `…/HASH/tests`, which has one file for each test. Without it, nothing is recorded.
fn directory() -> Option<PathBuf> {
    std::env::var_os("QUORATE_LAB_RECORDS").map(PathBuf::from)
}

fn write(test: &str, state: &str) {
    let Some(directory) = directory() else { return };
    if let Err(error) = fs::write(directory.join(test), format!("{state}\n")) {
        eprintln!("could not record {test} in {}: {error}", directory.display());
    }
}

/// Records that a test is part of this run. That record stays if the run is interrupted.
pub(crate) fn queued(test: &str) {
    write(test, "remaining");
}

/// Records the result, unless the sources have changed during the run: tests read and compile some of them.
pub(crate) fn ended(test: &str, passed: bool) {
    let Some(directory) = directory() else { return };
    let output = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/sources.sh")).arg("lab").output();
    let hash = output.ok().filter(|output| output.status.success()).map(|output| output.stdout);
    if hash.is_some_and(|hash| directory.ends_with(format!("{}/tests", String::from_utf8_lossy(&hash).trim()))) {
        write(test, if passed { "passed" } else { "failed" });
    } else {
        eprintln!("not recorded: {test}, because the sources have changed");
    }
}
