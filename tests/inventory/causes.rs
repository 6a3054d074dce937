//! Input whose meaning is unclear gets an error or a warning that names the cause, on the right line.

use std::path::Path;

use quorate::inventory::{self, Diagnostics};

use super::notation::{MINIMAL, many};

/// Returns the errors of an inventory, or else its warnings.
fn diagnostics(text: &str) -> Diagnostics {
    inventory::load_with_warnings(text, Path::new("prod.yml")).map_or_else(|errors| errors, |(_, warnings)| warnings)
}

/// Asserts that a text has one finding, on the line that contains `marker`.
fn assert_one(text: &str, marker: &str, code: &str, is_warning: bool, advice: &str) {
    let all = diagnostics(text);
    let line = text.lines().position(|line| line.contains(marker)).expect("the marker") + 1;
    let found: Vec<_> = all.findings().map(|one| (one.code.to_string(), one.line, one.is_warning)).collect();
    assert_eq!(found, [(code.to_owned(), line, is_warning)], "{text}\n{all}");
    let one = all.findings().next().expect("a finding");
    let said = [one.title, one.why.unwrap_or_default(), one.help.unwrap_or_default()].join("\n");
    assert!(said.contains(advice), "{advice:?} is missing:\n{all}");
    assert_eq!(one.file, Path::new("prod.yml"));
}

fn parameters(lines: &str) -> String {
    format!("{MINIMAL}postgresql:\n  parameters:\n    {}\n", lines.replace('\n', "\n    "))
}

#[test]
fn lines_of_postgresql_conf_are_recognized() {
    for lines in [
        "max_connections = 200\nshared_buffers = 1GB\nwork_mem = 2621kB",
        "# DB Version: 17\nmax_connections=200",
        "work_mem: 8MB\nmax_connections = 200",
        "work_mem: 8MB\nmax_connections = 200\n\n# next\nshared_buffers: 1GB",
        "work_mem: 8MB\nmax_connections = 200\nshared_buffers = 1GB\nwal_buffers = 16MB",
        "max_connections = 200\nwork_mem: 8MB",
        "max_connections = 200   # (change requires restart)\nshared_buffers = 1GB",
        "- max_connections = 200",
    ] {
        assert_one(&parameters(lines), "max_connections", "Q0105", false, "Write `max_connections: 200`");
    }
}

#[test]
fn values_that_need_quotes_are_recognized() {
    for (value, quoted) in [
        ("%m [%p] ", "'%m [%p]'"),
        ("[%p] %m", "'[%p] %m'"),
        ("[db] %m", "'[db] %m'"),
        ("@%m", "'@%m'"),
        ("time: %m", "'time: %m'"),
        ("\"$user\", public", "'\"$user\", public'"),
        ("> %m", "'> %m'"),
    ] {
        let text = parameters(&format!("log_line_prefix: {value}\nwork_mem: 8MB"));
        assert_one(&text, "log_line_prefix", "Q0105", false, &format!("Quote the value: `log_line_prefix: {quoted}`"));
    }
}

#[test]
fn full_width_characters_in_parameters_are_errors() {
    for (line, advice) in [
        ("pg_stat_statements.max: １００００", "Write `10000`"),
        ("auto_explain.log_min_duration: '250ｍｓ'", "Write `250ms`"),
        ("auto_explain.sample_rate: 0．5", "Write `0.5`"),
        ("auto_explain.log_analyze: ｏｎ", "Write `on`"),
        ("max_connections: ２００", "Write `200`"),
        ("log_timezone: Asia/Tokyo　# 日本時間", "U+3000"),
        ("log_timezone: Asia/Tokyo　 # 日本時間", "U+3000"),
        ("log_timezone: Asia/Tokyo ＃日本時間", "U+FF03"),
        ("work_mem: 8MB\u{a0}# pasted", "U+00A0"),
    ] {
        assert_one(&parameters(line), line, "Q0616", false, advice);
    }
    assert_one(&parameters("log_timezone: ＵＴＣ"), "log_timezone", "Q0616", true, "Write `UTC`");
    assert_eq!(diagnostics(&parameters("myapp.title: 第１　営業部\nlog_line_prefix: '%m　# '")).count(), 0);
}

#[test]
fn other_values_name_their_cause() {
    for (extra, code, advice) in [
        ("postgresql: {version: 16.4, packages: pgdg}", "Q0203", "major version only: 16"),
        ("postgresql: {port: ５４３２}", "Q0203", "Write `5432`"),
        (
            "backup: {repository: /mnt/backup, at: 1:30, keep: 14}",
            "Q0204",
            "Did you mean `14d`? Without a unit, the value is in seconds.",
        ),
        ("haproxy: {timeout_connect: 5000}", "Q0204", "Did you mean `5s`?"),
        ("extensions: [pg_trgm]", "Q0201", "extensions"),
        ("postgresql: {databases: [{name: app, template: base}]}", "Q0201", "CREATE DATABASE"),
        ("postgresql: {roles: [{name: report, grants: [pg_read_all_data]}]}", "Q0201", "databases[].grants"),
        ("postgresql: {roles: [public]}", "Q0611", "PostgreSQL reserves this name"),
        ("postgresql: {roles: [pg_app]}", "Q0611", "begin with `pg_`"),
        ("postgresql: {roles: [App], databases: [{name: a, owner: app}]}", "Q0613", "Did you mean `App`"),
        ("postgresql: {databases: [ああああああああああああああああああああああ]}", "Q0206", "66 bytes"),
        ("postgresql: {parameters: {TimeZone: UTC, timezone: UTC}}", "Q0111", "ignores case"),
        ("postgresql:\n  databases:\n  - 販売　# 本番", "Q0211", "U+3000"),
        ("ssh:\n  key: id_ed25519　# 鍵", "Q0211", "U+3000"),
        ("ssh:\n  port: 22　# 既定", "Q0203", "U+3000"),
        ("ssh: {user: \"CORP\\user\"}", "Q0105", "single quotes"),
        ("```", "Q0105", "Markdown"),
        ("ssh: *missing", "Q0108", "not defined"),
        ("ssh: {<<: ops}", "Q0108", "requires a mapping"),
        ("x-loop: &loop [*loop]", "Q0108", "inside the value"),
        ("common: &common {user: ops}", "Q0201", "`x-`"),
    ] {
        assert_one(&format!("{MINIMAL}{extra}\n"), extra.lines().last().expect("a line"), code, false, advice);
    }
    for (old, new, code, advice) in [
        ("192.168.13.45", "db01.invalid", "Q0214", "write the IP address instead"),
        ("192.168.13.48", "{address: 192.168.13.48/24, prefix: 16}", "Q0306", "two different prefix lengths"),
        ("db02", "DB01", "Q0302", "differ only in case"),
    ] {
        assert_one(&MINIMAL.replace(old, new), new, code, false, advice);
    }
    assert_one(&MINIMAL.replace("db01", "db-a").replace("db02", "db.a"), "db.a", "Q0302", false, "slot `db_a`");
}

#[test]
fn haproxy_timeouts_without_a_unit_get_a_warning() {
    assert_one(
        &format!("{MINIMAL}haproxy: {{timeout_connect: 3000}}\n"),
        "haproxy",
        "Q0605",
        true,
        "Write `3s` if you meant",
    );
    assert_eq!(diagnostics(&format!("{MINIMAL}haproxy: {{timeout_connect: 3s}}\n")).count(), 0);
}

#[test]
fn parameters_that_lock_out_patroni_are_errors_and_short_ones_are_warnings() {
    for name in ["transaction", "statement", "idle_session", "idle_in_transaction_session"] {
        let line = format!("{name}_timeout: 1ms");
        assert_one(&parameters(&line), &line, "Q0630", false, "postgresql.roles[].parameters");
        let of_node = MINIMAL.replace("192.168.13.46", &format!("192.168.13.46, parameters: {{{line}}}"));
        assert_one(&of_node, &line, "Q0630", false, "would lock Patroni, the replicas or quorate out");
        let of_role = format!("{MINIMAL}postgresql: {{roles: [{{name: app, parameters: {{{line}}}}}]}}\n");
        assert_one(&of_role, &line, "Q0630", true, "only 1 ms");
    }
    for line in
        ["wal_sender_timeout: 0.01s", "post_auth_delay: 1min", "db_user_namespace: on", "unix_socket_permissions: 0070"]
    {
        assert_one(&parameters(line), line, "Q0630", false, "would lock Patroni, the replicas or quorate out");
    }
    assert_one(&parameters("transaction_timeout: 30"), "transaction", "Q0605", false, "means 30 ms");
    for line in
        ["transaction_timeout: 1000", "idle_session_timeout: 10s", "authentication_timeout: 1s", "lock_timeout: 5ms"]
    {
        assert_one(&parameters(line), line, "Q0630", true, "very short");
    }
    let usual = "transaction_timeout: 0\nstatement_timeout: 30s\nlock_timeout: 1s\nunix_socket_permissions: 0770";
    assert_eq!(diagnostics(&parameters(usual)).count(), 0);
}

#[test]
fn exceeded_limits_are_stated() {
    let long = "x".repeat(1 << 20);
    for (text, limit) in [
        (format!("{MINIMAL}x-a: [{}]\n", "a,".repeat(150_000)), "150000 keys and values"),
        (format!("{MINIMAL}x-a: &a {long}\nx-b: [{}]\n", "*a,".repeat(16)), "16 MiB"),
        (format!("{MINIMAL}x-a: &a {0}{1}\nx-b: {0}*a{1}\n", "[".repeat(15), "]".repeat(15)), "24 levels"),
        (many(12_000), "4 MiB"),
    ] {
        let all = diagnostics(&text);
        assert!(all.findings().any(|one| one.title.contains(limit)), "{limit}: {all}");
    }
}

/// A cluster may already run with such a rule, and its owner must be able to look at it and to restore it.
#[test]
fn an_ineffective_rule_blocks_only_a_change() {
    let text = format!("{MINIMAL}postgresql: {{hba: [host all all 10.9.0.0/16 reject]}}\n");
    let load = |purpose| inventory::load_for(purpose, &text, Path::new("prod.yml"));
    assert!(load(inventory::Purpose::Change).is_err());
    let (cluster, warnings) = load(inventory::Purpose::Operate).expect("valid for an operation");
    assert_eq!(warnings.count(), 1);
    assert!(inventory::load_former(&text, Path::new("generation 1"), &cluster).is_ok());
}

#[test]
fn a_quoted_value_of_a_custom_parameter_may_have_full_width_digits() {
    assert_one(&parameters("app.floor: \"１２\""), "app.floor", "Q0616", true, "full-width");
}
