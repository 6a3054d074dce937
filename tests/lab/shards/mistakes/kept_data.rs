//! An inventory that would install another major version beside the data that `destroy --keep-data` has kept.

use serde_json::json;

use crate::change::stage::{NODES, Stage};

#[test]
fn kept_data_decides_the_major_version() {
    let mut stage = Stage::copy("kept-data");
    stage.stop_watching();
    stage.run(&["destroy", "--keep-data", "--confirm", "lab"]).exits(0);
    stage.set("postgresql.packages", json!("pgdg"));
    let without_version = stage.remembered();

    stage.set("postgresql.version", json!(18));
    let refused = stage.run(&["apply", "--yes"]).exits(5);
    let text = format!("{}{}", refused.out, refused.err);
    assert!(text.contains("change.identity") && text.contains("`postgresql.version: 17`"), "{text}");

    // After an upgrade of the operating system, the data is older than the default version.
    stage.restore(without_version);
    for node in NODES {
        stage.root(node, "mv /var/lib/postgresql/17 /var/lib/postgresql/16");
        stage.root(node, "sed -i s,/17/,/16/, /var/lib/quorate/former-programs");
    }
    let planned = stage.run(&["plan"]).exits(0);
    assert!(planned.out.contains("postgresql-16") && !planned.out.contains("postgresql-17"), "{}", planned.out);
    stage.down();
}
