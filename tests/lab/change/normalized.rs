//! Parameters whose value in `pg_settings` differs from the text in the inventory.

use serde_json::json;

use super::actions::Plan;
use super::rows::LOWERED_PARAMETERS;
use super::stage::Stage;
use super::table::{self, APPLY};

/// The same rolling restart raises two other parameters, which the last steps take back.
pub(crate) fn run(stage: &mut Stage) {
    let writer = stage.writer();
    let mark = writer.good();
    let values = [
        ("datestyle", "iso, euro", "ISO, DMY"),
        ("log_directory", "log/", "log"),
        ("autovacuum_work_mem", "32kB", "64kB"),
        ("autovacuum_vacuum_scale_factor", "0.01234567", "0.0123457"),
        ("timezone", "asia/tokyo", "Asia/Tokyo"),
        ("default_text_search_config", "german", "german"),
        ("wal_buffers", "16kB", "32kB"),
        ("track_activity_query_size", "4096", "4kB"),
        ("max_connections", "230", "230"),
        ("session_preload_libraries", "auto_explain", "auto_explain"),
        ("auto_explain.log_verbose", "t", "on"),
        ("auto_explain.log_level", "debug", "debug2"),
        ("auto_explain.log_min_duration", "250.5", "250ms"),
    ];
    let mut parameters = stage.get("postgresql.parameters");
    for (name, written, _) in values {
        parameters[name] = json!(written);
    }
    stage.set("postgresql.parameters", parameters);
    // By default, HAProxy's limit follows `max_connections`.
    stage.set("haproxy.server_max_connections", json!(80));
    // quorate's own sessions override these two.
    stage.set("postgresql.parameters.client_encoding", json!("sjis"));
    stage.set("postgresql.parameters.application_name", json!("unnamed"));
    stage.set("postgresql.roles.1.parameters", json!({"datestyle": "iso, ymd"}));
    stage.run(APPLY).exits(0);
    for (name, _, shown) in values {
        assert_eq!(stage.everywhere(&format!("SHOW {name}")), [shown; 3]);
    }
    assert_eq!(Plan::of(stage).ids, Vec::<String>::new());

    // A value that really differs is still found and repaired.
    let leader = stage.leader();
    let file = stage.sql(leader, "SHOW config_file").expect("a path");
    stage.root(leader, &format!("sed -i 's/iso, euro/iso, us/; s/sjis/latin1/' {file}"));
    stage.sql(leader, "SELECT pg_reload_conf(), pg_sleep(1)").expect("a reload");
    let report = stage.run(&["verify"]).exits(11).out;
    assert!(report.contains("datestyle") && report.contains("client_encoding"), "{report}");
    stage.run(APPLY).exits(0);
    assert_eq!(stage.everywhere("SHOW datestyle"), ["ISO, DMY"; 3]);

    stage.set("postgresql.parameters.client_encoding", json!("sjiss"));
    stage.run(APPLY).exits(8);
    let in_file = "SELECT setting FROM pg_file_settings WHERE name = 'client_encoding'";
    assert_eq!(stage.everywhere(in_file), ["sjis"; 3]);

    writer.since(mark).assert_interrupted_at_most(1);
    stage.set("postgresql.parameters.client_encoding", json!("sjis"));
    table::run(stage, LOWERED_PARAMETERS);
}
