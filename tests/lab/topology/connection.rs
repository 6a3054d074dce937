//! The printed connection strings work with real drivers, and the options of `logs` and the tag `failover_priority` take effect.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::cluster::Cluster;
use crate::harness::{Run, binary, fed, until};

/// The name of the role and of its database. Each format must quote it.
const ODD: &str = r"o'd\d +&@/app";
const QUERY: &str = "SELECT concat(current_user = current_database(), ssl, pg_is_in_recovery()) \
                     FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
pub(crate) fn run() {
    let mut cluster = Cluster::vacated("connection");
    let node = |name: &String| json!({"name": name, "address": cluster.address(name)});
    let mut nodes: Vec<Value> = cluster.nodes().iter().map(node).collect();
    nodes[2]["tags"] = json!({"failover_priority": 5});
    cluster.set("nodes", json!(nodes));
    cluster.set("durability", json!("async"));
    cluster.set("patroni", json!({"watchdog": "off"}));
    let databases = json!([{"name": "app", "owner": "app"}, {"name": ODD, "owner": ODD}]);
    cluster.set("postgresql", json!({"roles": ["app", {"name": ODD}], "databases": databases}));
    cluster.run(&["secrets", "add"]).exits(0);
    cluster.part("install", |cluster| cluster.apply(&[]));
    cluster.part("drivers", |cluster| drivers(cluster));
    cluster.part("log filters", |cluster| filters(cluster));
    cluster.part("follow the logs", |cluster| follow(cluster));
    cluster.part("switch over to the preferred node", |cluster| {
        assert_eq!(cluster.leader(), "db01");
        cluster.run(&["switchover", "--yes"]).exits(0);
        assert_eq!(cluster.leader(), "db03");
    });
    cluster.down();
}

fn drivers(cluster: &Cluster) {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/drivers/build.sh");
    let built = Run::of(&mut Command::new(script)).exits(0).out;
    let connect = |program: &[&str], format: &str, options: &[&str]| {
        let verb = [&["connection", ODD, "--with-password", "--format", format], options].concat();
        let mut command = Command::new("nsenter");
        command.arg(cluster.network()).args(program).arg(QUERY).current_dir(built.trim());
        fed(&mut command, &cluster.lab.verb(&verb).exits(0).out)
    };
    let pgx = ["--", "pgxpool/pool", "once"];
    let pgjdbc = ["--", "java", "-cp", "hikaricp/libraries/*", "hikaricp/Once.java"];
    for (program, format) in [(&pgx[..], "uri"), (&pgjdbc[..], "jdbc")] {
        assert_eq!(connect(program, format, &[]).exits(0).out, "ttf\n");
        let untrusted = connect(program, format, &["--ca-file", "/etc/ssl/certs/ca-certificates.crt"]);
        assert!(untrusted.code != 0 && untrusted.err.contains("certif"), "{}", untrusted.err);
    }
    // psql comes from the file system of a host, which has the CA certificate too.
    let pid = cluster.lab.pids().remove("db01").expect("a running host");
    let start = r#"read -r string; exec /usr/lib/postgresql/*/bin/psql -XAtw -c "$0" "$string""#;
    let psql = ["-t", &pid, "-m", "--", "sh", "-c", start];
    let ca_file = ["--ca-file", "/etc/patroni/tls/ca.pem"];
    assert_eq!(connect(&psql, "uri", &ca_file).exits(0).out, "ttf\n");
    assert_eq!(connect(&psql, "libpq", &[&ca_file[..], &["--replica"]].concat()).exits(0).out, "ttt\n");
}

fn filters(cluster: &Cluster) {
    let messages = |options: &[&str]| cluster.run(&[&["logs", "--json"], options].concat()).exits(0).records("message");
    assert_ne!(cluster.sql("db02", "TABLE missing_table").code, 0);
    // An old error of the installation must not take the place of the newest one.
    let newest = ["postgresql", "db02", "--level", "error", "--since", "1h", "-n", "2"];
    let is_ours = |line: &Value| line["text"].to_string().contains("missing_table");
    let errors = until("the error in the log", || {
        Some(messages(&newest)).filter(|lines| lines.len() == 2 && lines.iter().all(is_ours))
    });
    assert!(errors.iter().all(|line| line["level"] == "error"), "{errors:?}");
    assert!(errors[1]["text"].to_string().contains("STATEMENT:"), "{errors:?}");
    let has_patroni =
        |source| messages(&[source, "db02"]).iter().any(|line| line["text"].to_string().contains("no action"));
    assert!(has_patroni("patroni") && !has_patroni("postgresql"));
    assert_eq!(messages(&["-n", "7"]).len(), 7);
    cluster.run(&["logs", "--since", "nonsense"]).exits(2);
}

fn follow(cluster: &Cluster) {
    let log = tempfile::NamedTempFile::new().expect("a temporary file");
    let mut command = Command::new(binary());
    command.args(["logs", "postgresql", "--follow", "-n", "1", "-i"]).arg(cluster.lab.inventory());
    let mut child =
        command.stdin(Stdio::null()).stdout(log.reopen().expect("the file")).spawn().expect("quorate starts");
    let count = |text: &str| fs::read_to_string(log.path()).expect("the output").matches(text).count();
    until("the first message", || (count("\n") > 0).then_some(()));
    let marks = ["db01", "db02", "db03"].map(|node| (node, format!("\"mark_{node}\" does not exist")));
    for (node, mark) in &marks {
        cluster.sql(node, &format!("TABLE mark_{node}"));
        until("the new message", || (count(mark) > 0).then_some(()));
    }
    Run::of(Command::new("kill").args(["-INT", &child.id().to_string()])).exits(0);
    assert_eq!(child.wait().expect("quorate exits").code(), Some(130));
    let leftovers = "pgrep -a -x 'journalctl|sudo' || pgrep -a -f '^sshd(-session)?: [^ ]+@'";
    for (node, mark) in &marks {
        assert_eq!(count(mark), 1, "{mark}");
        until("no process of quorate", || (cluster.lab.root(node, leftovers).code == 1).then_some(()));
    }
}
