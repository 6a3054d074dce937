//! `quorate connection`, which needs no host.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::process::Command;

use serde_json::{Value, json};

const IPV4: &str = "[{name: a, address: 192.0.2.1}, {name: b, address: 192.0.2.2}, {name: c, address: 192.0.2.3}]";
const IPV6: &str =
    "[{name: a, address: '2001:db8::1'}, {name: b, address: '2001:db8::2'}, {name: c, address: '2001:db8::3'}]";
const ODD: &str = r"o'd\d +:@/é";

struct Project(tempfile::TempDir);

impl Project {
    fn new(nodes: &str, keys: &str) -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        project.run(&["init", "--user", "ops", "--vip", "192.0.2.9", "192.0.2.1", "192.0.2.2", "192.0.2.3"], 0);
        let section = json!({
            "roles": ["app", "report", {"name": "group", "login": false}, {"name": ODD}],
            "databases": [{"name": "shop", "owner": "app"}, {"name": ODD, "owner": ODD}],
        });
        let inventory = format!("cluster: ha\nnodes: {nodes}\n{keys}\npostgresql: {section}\n");
        std::fs::write(project.0.path().join("quorate.yml"), inventory).unwrap();
        project.run(&["secrets", "add"], 0);
        project
    }

    /// Returns standard output and standard error.
    #[track_caller]
    fn run(&self, args: &[&str], code: i32) -> (String, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        let output = command.args(args).current_dir(&self.0).env_clear().env("HOME", self.0.path()).output().unwrap();
        let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        assert_eq!(output.status.code(), Some(code), "{args:?}\n{out}{err}");
        (out, err)
    }

    #[track_caller]
    fn result(&self, args: &[&str]) -> Value {
        let (out, _) = self.run(&[&["connection", "--json"], args].concat(), 0);
        serde_json::from_str(out.lines().next_back().unwrap()).unwrap()
    }
}

#[test]
fn the_ca_file_is_written_and_the_password_is_printed_only_on_request() {
    let project = Project::new(IPV4, "vip: 192.0.2.9");
    let result = project.result(&["app", "--with-password"]);
    let [password, ca_file] = ["password", "ca_file"].map(|field| result[field].as_str().unwrap());
    assert_eq!(std::fs::read_to_string(ca_file).unwrap(), project.run(&["certs", "ca"], 0).0);
    assert!(ca_file.starts_with('/') && result["libpq"].as_str().unwrap().contains(password));
    for args in [&["connection", "app"][..], &["connection", "app", "--json"]] {
        let (out, err) = project.run(args, 0);
        assert!(out.contains("jdbc:") && !(out + &err).contains(password));
    }
    // The secrets are not needed for a CA file that the user names.
    std::fs::remove_file(project.0.path().join("quorate.secrets.yml")).unwrap();
    let (uri, _) = project.run(&["connection", "app", "--replica", "--ca-file", "/ca.pem", "--format", "uri"], 0);
    assert_eq!(uri, "postgresql://app@192.0.2.9:5001/shop?sslmode=verify-full&sslrootcert=/ca.pem&connect_timeout=5\n");
}

#[test]
fn names_are_quoted_in_each_format() {
    let result = Project::new(IPV4, "vip: 192.0.2.9").result(&[ODD, "--ca-file", "/my ca&.pem"]);
    let (name, tls) = ("o%27d%5Cd%20%2B", "sslmode=verify-full&sslrootcert=/my%20ca%26.pem");
    let (whole, value) = (format!("{name}%3A%40%2F%C3%A9"), format!("{name}:%40/%C3%A9"));
    assert_eq!(result["uri"], format!("postgresql://{whole}@192.0.2.9:5000/{whole}?{tls}&connect_timeout=5"));
    assert_eq!(
        result["jdbc"],
        format!("jdbc:postgresql://192.0.2.9:5000/{whole}?user={value}&{tls}&connectTimeout=5&socketTimeout=10")
    );
    assert_eq!(
        result["libpq"],
        r"host=192.0.2.9 port=5000 dbname='o\'d\\d +:@/é' user='o\'d\\d +:@/é' sslmode=verify-full sslrootcert='/my ca&.pem' connect_timeout=5 keepalives_idle=5 keepalives_interval=2 keepalives_count=3"
    );
}

#[test]
fn every_kind_of_entry_address_has_connection_strings() {
    for (nodes, keys, uri, jdbc) in [
        (IPV4, "vip: {address: 192.0.2.9, name: db.example.com}", "@db.example.com:5000/", "//db.example.com:5000/"),
        (IPV4, "balancer: 192.0.2.77", "@192.0.2.77:5000/", "//192.0.2.77:5000/"),
        (IPV4, "vip: none", "@192.0.2.1:5000,192.0.2.2:5000,192.0.2.3:5000/", "//192.0.2.1:5000,192.0.2.2:5000,"),
        (IPV4, "vip: 192.0.2.9\ntls: off", "/shop?sslmode=disable&connect_timeout=5", "&sslmode=disable&connectT"),
        (IPV6, "vip: '2001:db8::9'", "@[2001:db8::9]:5000/", "//[2001:db8:0:0:0:0:0:9]:5000/"),
        (IPV6, "vip: none", "@/shop?host=2001:db8::1,2001:db8::2,2001:db8::3&port=5000&", "0:1]:5000,[2001:"),
    ] {
        let result = Project::new(nodes, keys).result(&["app"]);
        assert!(result["uri"].as_str().unwrap().contains(uri), "{keys}: {result}");
        assert!(result["jdbc"].as_str().unwrap().contains(jdbc), "{keys}: {result}");
    }
}

#[test]
fn a_role_or_database_that_cannot_be_used_is_refused() {
    let project = Project::new(IPV4, "vip: 192.0.2.9");
    for (args, expected) in [
        (&["connection", "nobody"][..], "these roles: app, report"),
        (&["connection", "group"], "`login: no`"),
        (&["connection", "report"], "`--database`: shop, "),
        (&["connection", "report"], "choose the database that role `report` connects to"),
        (&["connection", "app", "-d", ""], "the name is empty"),
    ] {
        let (_, err) = project.run(args, 2);
        assert!(err.contains(expected), "{args:?}: {err}");
    }
    assert!(!project.0.path().join("quorate.ca.pem").exists());
    assert!(project.result(&["report", "-d", "/x"])["uri"].as_str().unwrap().contains(":5000/?dbname=/x&"));
}

#[test]
fn a_route_is_selected_by_its_name() {
    let project = Project::new(IPV4, "vip: 192.0.2.9\nhaproxy: {routes: [{name: reports, port: 5003, to: any}]}");
    assert_eq!(project.result(&["app", "--route", "reports"])["port"], 5003);
    assert!(project.run(&["connection", "app", "--route", "report"], 2).1.contains("these routes: reports."));
    project.run(&["connection", "app", "--route", "reports", "--pooled"], 2);
}

#[test]
fn direct_strings_find_the_leader() {
    let direct = |keys: &str| {
        let project = Project::new(IPV4, "vip: 192.0.2.9");
        let path = project.0.path().join("quorate.yml");
        let text = std::fs::read_to_string(&path).unwrap().replace("vip: 192.0.2.9", keys);
        std::fs::write(path, text.replace("postgresql: {", "postgresql: {direct_from: [10.1.0.0/16], ")).unwrap();
        project
    };
    let list = direct("vip: 192.0.2.9\npatroni: {watchdog: required}");
    let result = list.result(&["app", "--direct"]);
    assert_eq!((&result["hosts"], &result["port"]), (&json!(["192.0.2.1", "192.0.2.2", "192.0.2.3"]), &json!(5432)));
    for (format, parameter) in [
        ("uri", "&target_session_attrs=read-write"),
        ("libpq", " target_session_attrs=read-write"),
        ("jdbc", "&targetServerType=primary"),
    ] {
        assert!(result[format].as_str().unwrap().contains(parameter), "{result}");
    }
    assert_eq!(list.result(&["app"])["port"], 5000);

    let vip = direct("vip: {address: 192.0.2.9, name: db.example.com, follows: leader}");
    let (writes, reads) = (vip.result(&["app"]), vip.result(&["app", "--replica"]));
    assert_eq!((&writes["hosts"], &writes["port"]), (&json!(["db.example.com"]), &json!(5432)));
    assert_eq!((&reads["hosts"], &reads["port"]), (&result["hosts"], &json!(5001)));

    let (_, error) = Project::new(IPV4, "vip: 192.0.2.9").run(&["connection", "app", "--direct"], 2);
    assert!(error.contains("`postgresql.direct_from`"), "{error}");
}
