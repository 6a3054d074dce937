//! Who has no business in the cluster's store: a machine beside the cluster, an account without rights on a node, and those who show a certificate that
//! is not meant for it.

use std::process::Command;

use super::stage::{NODES, Stage, VIP};
use crate::harness::{Run, fed, until};

/// Writes a key into etcd, by each address, and says which of them took it. Argument: the URLs; behind `as`, the file of a certificate with its key.
const WRITES: &str = r#"
import ssl, sys, urllib.error, urllib.request
urls, _, shown = sys.argv[1].partition(" as ")
anybody = ssl.create_default_context()
anybody.check_hostname, anybody.verify_mode = False, ssl.CERT_NONE
if shown:
    anybody.load_cert_chain(shown)
for url in urls.split():
    body = b'{"name": "mallory", "password": "x"}' if "user" in url else b'{"key": "L3N0cmFuZ2Vy", "value": "eA=="}'
    try:
        print(url, urllib.request.urlopen(urllib.request.Request(url, body), timeout=30, context=anybody).status)
    except urllib.error.HTTPError as error:
        print(url, error.code, error.read().decode())
    except OSError:
        pass
"#;

/// Makes certificates for a client of etcd: a good one, and one for each thing that can be wrong with it. Arguments: a folder, the secret that the
/// cluster's certificates follow from. The authority's own certificate is there.
const CERTIFICATES: &str = r#"
set -e
cd "$1"
number=$(printf 'quorate authority 0 %s' "$2" | sha256sum | cut -d ' ' -f 1 | tr a-f A-F)
printf '30310201010420%sA00A06082A8648CE3D030107' "$number" | basenc -d --base16 | openssl ec -inform DER -out ca.key 2>/dev/null
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=lab -keyout leaf.key -out leaf.csr 2>/dev/null
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=lab/CN=other -days 9 -keyout other.key -out other.crt 2>/dev/null
: >index
cat >ca.conf <<END
[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = any
[any]
organizationName = optional
END
signed() {
    name=$1 usage=$2 from=$3 until=$4
    shift 4
    printf 'extendedKeyUsage = %s\n%s\n' "$usage" "$names" >usage
    openssl ca -config ca.conf -batch -notext -extfile usage -startdate "$from" -enddate "$until" -in leaf.csr -out "$name.crt" "$@" 2>/dev/null
    cat "$name.crt" leaf.key >"$name.pem"
    chmod 644 "$name.pem"
}
signed good clientAuth 20250101000000Z 20450101000000Z -cert ca.pem -keyfile ca.key
signed expired clientAuth 20250101000000Z 20250102000000Z -cert ca.pem -keyfile ca.key
signed purpose serverAuth 20250101000000Z 20450101000000Z -cert ca.pem -keyfile ca.key
signed foreign clientAuth 20250101000000Z 20450101000000Z -cert other.crt -keyfile other.key
names='subjectAltName = IP:192.168.13.48,IP:192.168.13.45,IP:192.168.13.46,IP:192.168.13.47'
signed server-expired serverAuth 20250101000000Z 20250102000000Z -cert ca.pem -keyfile ca.key
signed server-purpose clientAuth 20250101000000Z 20450101000000Z -cert ca.pem -keyfile ca.key
signed server-foreign serverAuth 20250101000000Z 20450101000000Z -cert other.crt -keyfile other.key
names='subjectAltName = IP:192.168.13.99'
signed server-name serverAuth 20250101000000Z 20450101000000Z -cert ca.pem -keyfile ca.key"#;

/// Nobody of them writes anything, whichever way they come.
pub(crate) fn kept_out(stage: &mut Stage) {
    let addresses = ["192.168.13.45", "192.168.13.46", "192.168.13.47", "127.0.0.1"];
    let urls = |scheme: &str, path: &str| addresses.map(|address| format!("{scheme}://{address}:2379{path}"));
    let all = [urls("http", "/v3/kv/put"), urls("https", "/v3/kv/put"), urls("https", "/v3/auth/user/add")].concat();
    let asked = all.join(" ");
    for node in NODES {
        assert_eq!(Run::of(&mut stage.by_account(node, "nobody", WRITES, &asked)).exits(0).out, "", "from {node}");
    }
    let folder = stage.work().to_owned();
    let outside = |asked: &str| Run::of(&mut stage.outside(&folder, &["python3", "-c", WRITES, asked])).exits(0).out;
    assert_eq!(outside(&asked), "", "from beside the cluster");

    let authority = stage.run(&["certs", "ca"]).exits(0).out;
    std::fs::write(folder.join("ca.pem"), authority).expect("a file of ours");
    let secret = stage.secret_of("certificates");
    Run::of(Command::new("sh").args(["-c", CERTIFICATES, "sh"]).arg(&folder).arg(secret)).exits(0);
    let place = "https://192.168.13.45:2379/v3/kv/put";
    for (shown, taken) in [("good", true), ("expired", false), ("purpose", false), ("foreign", false)] {
        let said = outside(&format!("{place} as {}", folder.join(format!("{shown}.pem")).display()));
        // Who is let in is told that a certificate alone is not enough. The words depend on whether etcd's gateway passes requests on by the TLS
        // port or by the socket, which etcd picks by chance at each start (`pickGRPCGatewayServeContext`).
        let needs_login = ["etcdserver: permission denied", "etcdserver: user name is empty"];
        let expected = if taken { needs_login.iter().any(|words| said.contains(words)) } else { said.is_empty() };
        assert!(expected, "with a certificate that is {shown}: {said}");
    }
    assert_eq!(stage.root("db01", "etcdctl get /stranger && etcdctl user list"), "patroni\nroot");
}

/// Says what etcd lets somebody do who has all that Patroni has: a superuser of the database, for instance.
const AS_PATRONI: &str = r#"
import base64, json, ssl, urllib.error, urllib.request, yaml
etcd = yaml.safe_load(open("/etc/patroni/patroni.yml"))["etcd3"]
context = ssl.create_default_context(cafile=etcd["cacert"])
context.load_cert_chain(etcd["cert"])
def ask(path, token="", **body):
    request = urllib.request.Request("https://%s/v3/%s" % (etcd["hosts"][0], path), json.dumps(body).encode(), {"Authorization": token} if token else {})
    try:
        return json.load(urllib.request.urlopen(request, timeout=30, context=context))
    except urllib.error.HTTPError:
        return {}
def as_member():
    try:
        return urllib.request.urlopen("https://192.168.13.45:2380/members", timeout=30, context=context)
    except OSError:
        return None
token = ask("auth/authenticate", name="patroni", password=etcd.get("password", "")).get("token")
key = lambda text: base64.b64encode(text.encode()).decode()
member = ask("cluster/member/list", token)["members"][0]
for name, done in [
    ("own", ask("kv/range", token, key=key("/service/lab/leader"))),
    ("nameless", ask("kv/range", key=key("/service/lab/leader"))),
    ("other", ask("kv/deleterange", token, key=key("/service/lab2/leader"))),
    ("members", ask("cluster/member/update", token, ID=member["ID"], peerURLs=member["peerURLs"])),
    ("peer", as_member()),
    ("users", ask("auth/user/add", token, name="mallory", password="x")),
    ("root", ask("auth/authenticate", name="root", password="")),
    ("disable", ask("auth/disable", token)),
]:
    if done:
        print(name, end=" ")
"#;

/// What of that etcd allows.
pub(crate) fn allowed_to_patroni(stage: &Stage) -> String {
    let words = Stage::python(AS_PATRONI, "");
    let as_postgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"];
    let words: Vec<&str> = as_postgres.into_iter().chain(words.iter().map(String::as_str)).collect();
    Run::of(&mut stage.inside("db02", &words)).exits(0).out.trim().to_owned()
}

/// Patroni has its own keys and nothing else. Where somebody has turned that off, `verify` says so, and `apply` takes away what was made meanwhile.
pub(crate) fn patroni_is_limited(stage: &mut Stage) {
    assert_eq!(allowed_to_patroni(stage), "own");
    stage.root("db01", "etcdctl auth disable");
    assert_eq!(allowed_to_patroni(stage), "own nameless other members users disable");
    assert!(stage.run(&["verify"]).exits(11).out.contains("Patroni is not yet restricted to its own keys"));
    stage.run(&["apply"]).exits(0);
    assert_eq!(allowed_to_patroni(stage), "own");
    assert_eq!(stage.root("db01", "etcdctl user list"), "patroni\nroot");
}

/// A replica's services show certificates that nobody takes: `verify` says why, and `apply` puts the cluster's own back. Those of [`kept_out`] are there.
pub(crate) fn wrong_servers(stage: &mut Stage) {
    let replica = NODES.into_iter().find(|node| ![stage.leader(), stage.holder()].contains(node)).expect("a replica");
    for (shown, why) in [
        ("expired", "certificate has expired"),
        ("purpose", "unsuitable certificate purpose"),
        ("foreign", "unable to get local issuer certificate"),
        ("name", "certificate is not valid for '192.168.13.48'"),
    ] {
        let text = std::fs::read_to_string(stage.work().join(format!("server-{shown}.pem"))).expect("made before");
        // The files are replaced by a rename, because Patroni may still be reading them for the previous reload.
        let put = "cat >/run/shown.pem; for file in /etc/patroni/tls/postgresql.pem /etc/etcd/tls/etcd.pem; do \
                   cp -p $file $file.new && cat /run/shown.pem >$file.new && mv $file.new $file || exit; done; \
                   systemctl reload patroni";
        fed(&mut stage.inside(replica, &["sh", "-c", put]), &text).exits(0);
        until(&format!("verify says: {why}"), || {
            let all = [why, "tls.certificates", "PostgreSQL on", "etcd on", replica];
            let said = stage.run(&["verify", "--json"]).out;
            said.lines().any(|line| all.iter().all(|part| line.contains(part))).then_some(())
        });
    }
    stage.run(&["apply", "--yes"]).exits(0);
    assert!(!stage.run(&["verify", "--json"]).exits(0).out.contains("tls.certificates"));
}

/// Who knows the passwords of the cluster's own roles gets in with none of them through the VIP, where everybody has a node's address.
pub(crate) fn without_a_certificate(stage: &mut Stage) {
    let folder = stage.work().to_owned();
    let roles = [
        ("replication", "replicator", "replication=true"),
        ("rewind", "rewind_user", "dbname=postgres"),
        ("probe", "quorate_probe", "dbname=postgres"),
    ];
    let from =
        |node: Option<&str>, secret: &str, wants: &str| {
            let password = format!("PGPASSWORD={}", stage.secret_of(secret));
            let place = format!("host={VIP} port=5000 connect_timeout=30 {wants}");
            let psql = "exec /usr/lib/postgresql/*/bin/psql -XAtc \"$1\" \"$2\"";
            let question = if wants.contains("replication") { "IDENTIFY_SYSTEM" } else { "SELECT 1" };
            let words = ["env", &password, "sh", "-c", psql, "sh", question, &place];
            let nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
            Run::of(&mut node.map_or_else(
                || stage.outside(&folder, &words),
                |node| stage.inside(node, &[&nobody[..], &words].concat()),
            ))
        };
    let login = |secret: &str, wants: &str| from(None, secret, wants);
    for (secret, role, database) in roles {
        for (node, mode) in [None, Some("db02")].into_iter().flat_map(|node| [(node, "require"), (node, "disable")]) {
            let run = from(node, secret, &format!("user={role} {database} sslmode={mode}"));
            let refused = if mode == "require" { "requires a valid client certificate" } else { "pg_hba.conf rejects" };
            assert!(run.code != 0 && run.err.contains(refused), "{role}, sslmode={mode}: {}{}", run.out, run.err);
        }
    }
    // The way is open, and the password is right.
    let shown = |name: &str| format!("sslmode=require sslcert={0}/{name}.crt sslkey={0}/leaf.key", folder.display());
    login("replication", &format!("user=replicator replication=true {}", shown("good"))).exits(0);
    // Other clients need none, and must not show one of somebody else.
    // With TLS 1.3 the client has sent more by the time it is refused, so the connection is reset, and the alert that says why can be lost.
    let why = until("a refusal with its reason", || {
        let foreign = login("role_lab", &format!("user=lab dbname=lab {}", shown("foreign"))).exits(2);
        let cut = ["SSL SYSCALL error", "server closed the connection unexpectedly"];
        (!cut.iter().any(|words| foreign.err.contains(words))).then_some(foreign.err)
    });
    assert!(why.contains("unknown ca"), "{why}");
    login("role_lab", "user=lab dbname=lab sslmode=require sslcert=/nowhere").exits(0);
}
