//! Upgrades and downgrades of etcd, which no client may notice.

use serde_json::{Value, json};

use super::stage::Stage;
use super::table::APPLY;
use crate::harness::Run;

/// Applies the inventory, and checks that etcd then has this version.
#[track_caller]
fn change_to(stage: &Stage, version: &str) -> Run {
    let writer = stage.writer();
    let mark = writer.good();
    let applied = stage.run(APPLY).exits(0);
    assert_eq!(stage.root("db02", "etcd --version | head -n 1"), format!("etcd Version: {version}"));
    writer.since(mark).assert_uninterrupted();
    assert!(stage.run(&["apply"]).exits(0).err.contains("nothing to do"));
    applied
}

/// A cluster with Debian's package gets the default version in two steps.
pub(crate) fn from_the_package(stage: &mut Stage) {
    assert_eq!(stage.root("db02", "etcd --version | head -n 1"), "etcd Version: 3.5.16");
    stage.set("etcd.install", Value::Null);
    let applied = change_to(stage, "3.6.18");
    assert!(applied.err.contains("etcd changes to version 3.5.37 on the way to 3.6.18"), "{}", applied.err);
}

/// etcd goes through all its minor releases and back.
pub(crate) fn all_minor_releases(stage: &mut Stage) {
    // 3.7 cannot read the log of 3.5, so these changes take two steps each way.
    for version in ["3.5.37", "3.7.5", "3.5.37", "3.6.18"] {
        stage.set("etcd.version", json!(version));
        change_to(stage, version);
        let unknown = "journalctl -u etcd -b --no-pager | grep -c 'unrecognized environment' || true";
        assert_eq!(stage.root("db03", unknown), "0", "{version} does not know a setting");
    }
}

/// A version that quorate does not know is pinned in the inventory, built and run. This machine needs Go for it.
pub(crate) fn pinned(stage: &mut Stage) {
    stage.set("etcd.version", json!("3.6.15"));
    stage.run(APPLY).exits(7);
    let lines: Value = serde_yaml::from_str(&stage.run(&["etcd", "pin", "3.6.15"]).exits(0).out).expect("YAML");
    stage.set("artifacts.pins", lines["artifacts"]["pins"].clone());
    change_to(stage, "3.6.15");
}
