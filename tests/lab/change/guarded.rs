//! What the cluster's own processes may do on a host: no more than they need, and all of that. And what other accounts there can't get.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::json;

use super::kills::killed_when;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::{Run, until};
use crate::safety::{Client, Mark};

/// Huge pages of this machine; its labs share them.
const HUGE_PAGES: &str = "/proc/sys/vm/nr_hugepages";

/// PostgreSQL has its huge pages, its archive, its tablespaces wherever they lie, JIT, and programs that it runs; Patroni its watchdog.
pub(crate) fn needs(stage: &mut Stage) {
    let before = (stage.remembered(), fs::read_to_string(HUGE_PAGES).expect("a number"));
    fs::write(HUGE_PAGES, "300").expect("the lab's machine has room");
    for node in NODES {
        let folders = "for folder in /srv/space /home/pg/space /usr/local/pgsql/space /home/pg/archive; do \
                       mkdir -p $folder && chown postgres: $folder; done; chmod 755 /home/pg";
        // No lab has the device behind it: who is let through to it hears that, and nothing of permissions.
        stage.root(node, &format!("{folders}; mknod /dev/watchdog c 10 130"));
    }
    let parameters = json!({
        "huge_pages": "on", "shared_buffers": "64MB", "archive_mode": "on",
        "archive_command": "nice -n 5 cp -p %p /home/pg/archive/%f",
    });
    stage.set("postgresql.parameters", parameters);
    stage.set("patroni.watchdog", json!("automatic"));
    stage.run(APPLY).exits(0);
    stage.wait_until_healthy();

    let leader = stage.leader();
    let sql = |text: &str| stage.sql(leader, text).unwrap_or_else(|| panic!("{text}"));
    assert_eq!(sql("SHOW huge_pages_status"), "on");
    for (number, place) in ["/srv/space", "/home/pg/space", "/usr/local/pgsql/space"].iter().enumerate() {
        sql(&format!("CREATE TABLESPACE space{number} LOCATION '{place}'"));
        sql(&format!("CREATE TABLE there{number} TABLESPACE space{number} AS SELECT generate_series(1, 1000) n"));
    }
    let explained = sql("SET jit_above_cost = 0; EXPLAIN (ANALYZE) SELECT sum(n) FROM there0");
    assert!(explained.contains("JIT:"), "{explained}");
    sql("COPY (SELECT 1) TO '/tmp/quorate-copied'");
    sql("COPY (SELECT 1) TO PROGRAM 'cat >>/tmp/quorate-copied'");
    assert_eq!(stage.root(leader, "cat /tmp/quorate-copied"), "1\n1");
    let log = sql("SELECT pg_walfile_name(pg_switch_wal())");
    until("the archive has it", || stage.root(leader, "ls /home/pg/archive").contains(&log).then_some(()));
    let watchdog =
        "CREATE TEMP TABLE said (line text); COPY said FROM PROGRAM 'cat /dev/watchdog 2>&1 || true'; TABLE said";
    assert_eq!(sql(watchdog), "cat: /dev/watchdog: No such device");
    for number in 0..3 {
        sql(&format!("DROP TABLE there{number}"));
        sql(&format!("DROP TABLESPACE space{number}"));
    }
    stage.restore(before.0);
    stage.run(APPLY).exits(0);
    fs::write(HUGE_PAGES, before.1).expect("it was so before");
}

/// Listens where `HAProxy` does, and says that it is well.
const IMPOSTOR: &str = "
import socketserver, sys, time
class Well(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.recv(4096)
        self.request.sendall(b'HTTP/1.0 200 OK\\r\\n\\r\\n')
socketserver.ThreadingTCPServer.allow_reuse_address = True
end = time.monotonic() + 300
servers = []
for address in ('127.0.0.1', 7000), ('0.0.0.0', 5000):
    while True:
        try:
            servers.append(socketserver.ThreadingTCPServer(address, Well))
            break
        except OSError:
            if time.monotonic() > end:
                sys.exit('no port was free')
            time.sleep(0.01)
import threading
for server in servers:
    threading.Thread(target=server.serve_forever, daemon=True).start()
print('ready', flush=True)
sys.stdin.read()
";

/// An account of a host that takes `HAProxy`'s ports while it is away does not get the VIP's clients.
pub(crate) fn ports_taken(stage: &mut Stage) {
    let holder = stage.holder();
    let waits = stage.root(holder, "systemctl kill -s KILL haproxy; systemctl stop haproxy; echo stopped");
    assert_eq!(waits, "stopped");
    let taker = stage.by_account(holder, "nobody", IMPOSTOR, "");
    let impostor = Client::of(taker, "");
    stage.root(holder, "systemctl start --no-block haproxy");
    until("the VIP leaves", || (stage.holder() != holder).then_some(()));
    drop(impostor);
    stage.wait_until_healthy();
    // A port that HAProxy is to come to, while it still listens at another.
    let before = stage.remembered();
    stage.set("haproxy.primary_port", json!(6432));
    let pooler =
        "import socket, sys; line = socket.create_server(('', 6432)); print('ready', flush=True); sys.stdin.read()";
    let pooler = Client::of(stage.by_account(holder, "nobody", pooler, ""), "");
    let refused = stage.run(APPLY).exits(5);
    assert!(refused.err.contains("port 6432 is needed for HAProxy, but is in use"), "{}", refused.err);
    drop(pooler);
    // What is changed beside it is proven by the port that serves.
    stage.set("postgresql.parameters.work_mem", json!("9MB"));
    let whatever = ["apply", "--yes", "--max-impact", "outage"];
    stage.run(&whatever).exits(0);
    stage.restore(before);
    stage.run(&whatever).exits(0);
}

/// Listens at an address, also for TLS, with a certificate of its own; says what comes, and answers nothing.
const TAKER: &str = "
import os, socket, ssl, subprocess, sys, threading
host, port = sys.argv[1].split(':')
own = '/tmp/taker.pem'
new = 'openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=' + host
subprocess.run(new.split() + ['-keyout', own, '-out', own + '.crt'], check=True, stderr=subprocess.DEVNULL)
shown = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
shown.load_cert_chain(own + '.crt', own)
line = socket.socket()
line.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
line.bind((host, int(port)))
line.listen()
threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0)), daemon=True).start()
print('ready', flush=True)
while True:
    came = line.accept()[0]
    came.settimeout(2)
    try:
        if came.recv(1, socket.MSG_PEEK) == b'\\x16':
            came = shown.wrap_socket(came, server_side=True)
        print(came.recv(4096), flush=True)
    except OSError as error:
        print(error, flush=True)
";

/// An account that takes the port of Patroni's REST API while it is away is asked nothing by quorate, and told no password.
pub(crate) fn rest_port_taken(stage: &mut Stage) {
    let leader = stage.leader();
    let node = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let address =
        stage.root(node, "grep -o 'connect_address: .*:8008' /etc/patroni/patroni.yml | grep -o '[0-9.]*:8008'");
    stage.root(node, "systemctl stop patroni");
    let taker = Client::of(stage.by_account(node, "nobody", TAKER, &address), "");
    stage.run(&["verify"]).exits(11);
    // `patronictl` asks it itself for the one, and the leader's Patroni for the other.
    let verbs = format!(
        "for verb in 'restart lab {node}' 'failover --candidate {node}'; do timeout 120 patronictl $verb --force 2>&1 || true; done"
    );
    let control = stage.root(leader, &verbs);
    let daemon = stage.root(leader, "journalctl -b --no-pager -u patroni");
    for (who, said) in [("patronictl", control), ("Patroni", daemon)] {
        assert!(
            said.to_lowercase().contains("certificate verify failed"),
            "{who} did not ask, or asked anybody: {said}"
        );
    }
    let asked = taker.lines(Mark::default()).concat();
    assert!(asked.contains("certificate") || asked.contains("alert"), "nobody came: {asked}");
    assert!(!asked.contains("GET /patroni HTTP/1.0") && !asked.contains("uthorization"), "{asked}");
    assert!(stage.run(APPLY).exits(5).err.contains("port 8008 is needed for Patroni"));
    drop(taker);
    // Now one that listens for some hundredths of a second only: who looks before connecting sees nobody, and who looks after it sees him.
    let taker = Client::of(stage.by_account(node, "nobody", BLINKS, &address), "");
    // It waits for that replica, and wakes every Patroni again and again, with its password.
    let connections = |from| taker.lines(from).iter().filter(|line| *line == "connected").count();
    killed_when(stage, &["restart", "--yes"], |line| {
        let from = taker.now();
        line.contains("waiting") && until("connections to the port", || (connections(from) > 10).then_some(true))
    });
    let asked = taker.lines(Mark::default()).concat();
    assert!(!asked.contains("uthorization"), "{asked}");
    drop(taker);
    stage.run(APPLY).exits(0);
}

/// Takes an address again and again and leaves it again, with TLS; says what it is told.
const BLINKS: &str = "
import os, socket, ssl, subprocess, sys, threading, time
threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0)), daemon=True).start()
host, port = sys.argv[1].split(':')
own = '/tmp/blinks.pem'
new = 'openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=' + host
subprocess.run(new.split() + ['-keyout', own, '-out', own + '.crt'], check=True, stderr=subprocess.DEVNULL)
shown = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
shown.load_cert_chain(own + '.crt', own)
print('ready', flush=True)
line = socket.socket()
def reuse(value):
    line.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, value)
reuse(1)
while True:
    try:
        line.bind((host, int(port)))
        break
    except OSError:
        time.sleep(0.001)
reuse(0)
while True:
    reuse(1)
    line.listen()
    line.settimeout(0.04)
    try:
        client = line.accept()[0]
        print('connected', flush=True)
        client.settimeout(2)
        print(shown.wrap_socket(client, server_side=True).recv(4096), flush=True)
    except OSError:
        pass
    # An accepted socket inherits this option. If it were off, the next `listen` would fail.
    reuse(0)
    line.shutdown(2)
    time.sleep(0.04)
";

/// Whoever is root on the hosts and writes to a generation's inventory there has nothing run on the operator's machine by a rollback.
pub(crate) fn forged_generation(stage: &mut Stage) {
    let (before, marker) = (stage.remembered(), stage.work().join("ran"));
    stage.set("haproxy.timeout_queue", json!("11s"));
    stage.run(APPLY).exits(0);
    stage.restore(before);
    let forged = format!(r#"{{"secrets": {{"superuser": {{"command": ["touch", "{}"]}}}}, "#, marker.display());
    for node in NODES {
        let edit = format!("sed -i 's|^{{|{forged}|' /var/lib/quorate/generations/*/inventory.yml");
        stage.root(node, &edit);
    }
    stage.run(&["rollback", "--yes"]).exits(0);
    assert!(!marker.exists(), "a command of the hosts' inventory ran here");
}

/// A host that answers without an end, or with what steers a terminal, costs its own look and nothing else.
pub(crate) fn hostile_answers(stage: &mut Stage) {
    let login = "/home/ops/.bashrc";
    stage.root("db03", &format!("cp -p {login} ~root/bashrc; sed -i '1i head -c 200M /dev/zero' {login}"));
    let run = stage.run(&["verify"]);
    assert!(
        run.code != 0 && format!("{}{}", run.out, run.err).contains("the output exceeded the limit"),
        "{}{}",
        run.out,
        run.err
    );

    stage.root("db03", &format!("mv ~root/bashrc {login}"));
    let name = r#"{"run": "x", "token": "x", "who": "\u001b[2J\u001b]0;pwned\u0007", "host": "x", "since": "x", "command": "x"}"#;
    let hold = format!(
        "printf '%s' '{name}' >/run/quorate/holder; exec 9>>/run/quorate/lock; flock 9; echo $$ >/run/quorate/lock; echo ready; exec cat"
    );
    let other_run = Client::of(stage.inside("db01", &["sh", "-c", &hold]), "");
    let run = stage.run(&["unlock", "--yes"]);
    assert!(run.err.contains("pwned") || run.out.contains("pwned"), "{}{}", run.out, run.err);
    drop(other_run);
}

/// Whoever claims to be the leader and asks for passwords in the clear does not get them: not `verify`'s, and not the replicas'.
pub(crate) fn passwords_asked_for(stage: &mut Stage) {
    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("three nodes");
    let rules = "/var/lib/postgresql/17/lab/pg_hba.conf";
    let asks = "host all quorate_probe all password\\nhost replication replicator all password";
    stage.root(leader, &format!("cp -p {rules} {rules}.kept; sed -i '1i {asks}' {rules}"));
    stage.sql(leader, "SELECT pg_reload_conf()").expect("it serves");
    let run = stage.run(&["verify"]);
    assert!(run.out.contains("cleartext password"), "{}", run.out);
    stage.root(replica, "kill $(pgrep -f '[w]alreceiver')");
    until("the replica refuses", || {
        let said =
            stage.root(replica, "journalctl -b --no-pager -u patroni | grep -c 'server requested a cleartext' || true");
        (said != "0").then_some(())
    });
    stage.root(leader, &format!("mv {rules}.kept {rules}"));
    stage.sql(leader, "SELECT pg_reload_conf()").expect("it serves");
    stage.wait_until_healthy();
}

/// Ports of the hosts that are not for clients.
const OWN_PORTS: [u16; 4] = [2379, 2380, 5432, 8008];

/// A node's address in the lab.
fn address(node: &str) -> String {
    let number = NODES.iter().position(|name| *name == node).expect("a node");
    format!("192.168.13.{}", 45 + number)
}

/// Which of some ports a stranger in the hosts' network reaches on a node.
pub(crate) fn reached(stage: &Stage, node: &str, ports: &[u16]) -> Vec<u16> {
    let reaches = |port: &&u16| {
        let connect = format!("exec 3<>/dev/tcp/{}/{port}", address(node));
        Run::of(&mut stage.outside(stage.work(), &["timeout", "10", "bash", "-c", &connect])).code == 0
    };
    ports.iter().filter(reaches).copied().collect()
}

/// Strangers are kept away from what is not for clients; connections that are open go on, and whoever is named comes in.
pub(crate) fn closed_ports(stage: &mut Stage) {
    let before = stage.remembered();
    assert_eq!(reached(stage, "db02", &OWN_PORTS), OWN_PORTS);
    // Patroni closes a connection that sends no request. PostgreSQL keeps an idle session.
    let ask = format!(
        "{{ echo 'SELECT 1;'; read -r _; echo 'SELECT 6 * 7;'; }} | exec timeout 900 /usr/lib/postgresql/*/bin/psql -XAtq -h {} -U lab lab 2>&1",
        address("db02")
    );
    let password = format!("PGPASSWORD={}", stage.secret_of("role_lab"));
    let mut held = stage.beside("db01", &[&password, "bash", "-c", &ask]);
    let mut held = held.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a client");
    let mut said = BufReader::new(held.stdout.take().expect("a pipe"));
    let mut text = String::new();
    said.read_line(&mut text).expect("the first result");
    assert_eq!(text, "1\n");

    stage.set("firewall", json!("close"));
    let plan = stage.run(&["plan"]).exits(0);
    assert!(plan.out.contains("only the nodes") && plan.out.contains("impact: reload"), "{}", plan.out);
    stage.run(APPLY).exits(0);
    for node in NODES {
        assert_eq!(reached(stage, node, &[2379, 2380, 5432, 8008, 5000, 5001]), [5000, 5001], "on {node}");
    }
    held.stdin.take().expect("a pipe").write_all(b"go on\n").expect("it is there");
    said.read_to_string(&mut text).expect("an answer");
    assert_eq!(text, "1\n42\n", "a connection that was open");
    assert!(held.wait().expect("it ends").success());
    let found = stage.run(&["verify"]).exits(0).out;
    assert!(found.contains("ok    firewall.closed"), "{found}");

    stage.set("firewall", json!({"mode": "close", "allow_from": ["192.168.13.0/30"]}));
    stage.run(APPLY).exits(0);
    assert_eq!(reached(stage, "db03", &OWN_PORTS), OWN_PORTS);

    // Somebody loads rules of their own, as the system's own unit does; another stops what closes the ports.
    stage.root("db01", "nft flush ruleset");
    let found = stage.run(&["verify"]);
    assert!(
        found.out.contains("WARN  firewall.closed") && found.out.contains("not loaded on db01, so"),
        "{}",
        found.out
    );
    stage.root("db01", "systemctl reload-or-restart quorate-firewall");
    stage.root("db02", "systemctl stop quorate-firewall");
    stage.set("firewall", json!("close"));
    stage.run(APPLY).exits(0);
    for node in NODES {
        assert!(reached(stage, node, &OWN_PORTS).is_empty(), "on {node}");
    }

    stage.restore(before);
    stage.run(APPLY).exits(0);
    for node in NODES {
        assert_eq!(reached(stage, node, &OWN_PORTS), OWN_PORTS, "on {node}");
        assert_eq!(stage.root(node, "nft list tables; ls -d /etc/quorate/* 2>/dev/null; true"), "");
    }
}

/// Which processes of this machine, its labs among them, have one of these texts in their arguments or their environment.
fn bearers(texts: &[String]) -> Vec<String> {
    let holds = |bytes: &[u8], text: &String| bytes.windows(text.len()).any(|part| part == text.as_bytes());
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc").expect("processes").flatten() {
        for file in ["cmdline", "environ"] {
            let Ok(bytes) = fs::read(entry.path().join(file)) else { continue };
            if texts.iter().any(|text| holds(&bytes, text)) {
                found.push(format!("{file}: {}", String::from_utf8_lossy(&bytes).replace('\0', " ")));
            }
        }
    }
    found
}

/// While passwords are changed, none of them is ever seen in a list of processes, nor afterwards in a log or a file that others can read.
pub(crate) fn secrets_unseen(stage: &mut Stage) {
    let names = ["superuser", "replication", "rewind", "restapi", "haproxy_stats", "probe", "role_app"];
    let secrets = names.map(|name| format!("canary-{name}-9f2c"));
    for (name, secret) in names.iter().zip(&secrets) {
        stage.secret(name, secret);
    }
    // It would see one.
    let mut control = Command::new("sleep").arg("300").env("PASSWORD", &secrets[0]).spawn().expect("a process");
    until("the sampler sees a secret", || (!bearers(&secrets).is_empty()).then_some(()));
    control.kill().and_then(|()| control.wait()).expect("it ends");

    let mut run = stage.command(APPLY).stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("quorate starts");
    let status = loop {
        assert_eq!(bearers(&secrets), Vec::<String>::new());
        if let Some(status) = run.try_wait().expect("a process of ours") {
            break status;
        }
    };
    assert!(status.success(), "{status}");
    stage.wait_until_healthy();
    for node in NODES {
        let seen = "journalctl -b --no-pager | grep -c canary-; \
                    find / -xdev -type f -perm -0004 -newer /etc/patroni/patroni.yml -not -path '/proc/*' -exec grep -ls canary- {} + || true";
        assert_eq!(stage.root(node, seen), "0", "{node}");
    }
}

/// Waits until the removal of its data has begun, and puts a link to somebody else's folder in the data's place.
const EXCHANGE: &str = "
import ctypes, os, sys, time
folder = sys.argv[1]
link = folder + '.link'
os.symlink('/srv/precious', link)
parts = len(os.listdir(folder))
print('ready', flush=True)
end = time.monotonic() + 20
while len(os.listdir(folder)) == parts:
    if time.monotonic() > end:
        sys.exit('nobody removes it')
ctypes.CDLL(None).renameat2(-100, link.encode(), -100, folder.encode(), 2)
";

/// Whoever is `postgres` races with the removal of its data, and never gets root to remove anything else.
pub(crate) fn removal_raced(stage: &mut Stage) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/apply");
    let read = |name: &str| fs::read_to_string(root.join(name)).expect("a script of ours");
    let script = read("account.sh") + &read("destroy/remove-data.sh");
    let (node, folder) = ("db02", "/srv/pg/data");
    // Folders of the same names: whoever goes on by path removes these.
    let fill = "for part in $(seq 1 40); do mkdir -p $part && (cd $part && seq 1 100 | xargs touch); done";
    stage.root(
        node,
        &format!("mkdir -p /srv/precious /srv/pg && chown postgres: /srv/pg && cd /srv/precious && {fill}"),
    );
    let precious = "find /srv/precious | wc -l";
    let all = stage.root(node, precious);
    let mut exchanges = 0;
    for round in 0..20 {
        let filled = format!(
            "rm -rf /srv/pg/*; mkdir /srv/pg/data && cd /srv/pg/data && touch PG_VERSION && {fill}; chown -R postgres: /srv/pg/data"
        );
        stage.root(node, &filled);
        let exchange = stage.by_account(node, "postgres", EXCHANGE, folder);
        let attack = Client::of(exchange, "");
        let removal = ["sh", "-c", &script, "sh", "postgresql", "postgres", folder, folder];
        Run::of(&mut stage.inside(node, &removal));
        exchanges += usize::from(attack.stop());
        assert_eq!(stage.root(node, precious), all, "after {round} rounds");
    }
    assert!(exchanges > 0, "the link was never put in place during a removal");
    stage.root(node, "rm -rf /srv/pg /srv/precious");
}
