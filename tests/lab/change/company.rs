//! Clients that know the VIP by its name, and trust their company's authority alone.

use std::process::Command;

use serde_json::{Value, json};

use super::encryption::client;
use super::stage::{Stage, VIP};
use super::table::APPLY;
use crate::harness::{Run, fed, until};

const NAME: &str = "db.example.com";

/// Signs the request on standard input for so many days, by an authority below the company's root, as Windows would write it.
const SIGN: &str = r#"
set -e
new='openssl req -x509 -newkey rsa:2048 -nodes -days 999'
[ -e root.crt ] || { $new -subj /CN=Root -keyout root.key -out root.crt; $new -subj /CN=Issuing -CA root.crt -CAkey root.key -keyout sub.key -out sub.crt; }
openssl x509 -req -copy_extensions copy -CA sub.crt -CAkey sub.key -days "$0" | cat - sub.crt | sed 's/$/\r/' >server.crt"#;

fn sign(stage: &Stage, days: &str) {
    let request = stage.run(&["certs", "request"]).exits(0).out;
    fed(Command::new("sh").args(["-c", SIGN, days]).current_dir(stage.work()), &request).exits(0);
}

/// What a client gets that checks the name by an authority.
fn by_name(stage: &Stage, port: u16, authority: &str) -> Run {
    fed(&mut stage.inside("db02", &["sh", "-c", "cat >/run/trusted.pem"]), authority).exits(0);
    let wants = "sslmode=verify-full sslrootcert=/run/trusted.pem channel_binding=require";
    client(stage, port, &format!("host={NAME} hostaddr={VIP} {wants}"))
}

fn gets_in(stage: &Stage, authority: &str) {
    for port in [5000, 5001] {
        until("a client gets in", || (by_name(stage, port, authority).code == 0).then_some(()));
    }
}

/// The company's certificate comes, runs out, is renewed and goes, while a session writes.
pub(crate) fn certificate(stage: &mut Stage) {
    let writer = stage.writer();
    let (mark, own) = (writer.good(), stage.run(&["certs", "ca"]).exits(0).out);
    assert!(by_name(stage, 5000, &own).err.contains("does not match host name"));
    stage.set("vip", json!({"address": VIP, "name": NAME}));
    stage.run(APPLY).exits(0);
    gets_in(stage, &own);

    sign(stage, "20");
    let root = std::fs::read_to_string(stage.work().join("root.crt")).expect("made just now");
    assert!(by_name(stage, 5000, &root).err.contains("certificate verify failed"));
    stage.set("server_certificate", json!("root.crt"));
    assert!(stage.run(APPLY).exits(8).err.contains("does not match the private key"));
    stage.set("server_certificate", json!("server.crt"));
    for (days, left, code) in [("20", "19", 11), ("5", "4", 12), ("400", "399", 0)] {
        sign(stage, days);
        let applied = stage.run(APPLY).exits(code);
        assert_eq!(applied.out.contains(&format!("expires in {left} days")), code != 0, "{}", applied.out);
        gets_in(stage, &root);
        let status = stage.run(&["certs", "status"]).exits(code).out;
        let is_it = |line: &&str| line.split_whitespace().skip(2).take(3).eq(["server", left, "Issuing"]);
        assert_eq!((status.lines().filter(is_it).count(), status.lines().count()), (3, 16), "{status}");
    }

    // The order of the chain does not matter. A chain that loses its intermediate CA is refused.
    let shell = |script| Run::of(Command::new("sh").args(["-ec", script]).current_dir(stage.work())).exits(0);
    shell("openssl x509 -in server.crt -out leaf.crt; cat sub.crt leaf.crt >server.crt");
    assert!(stage.run(APPLY).exits(0).err.contains("nothing to do"));
    shell("cp leaf.crt server.crt");
    assert!(stage.run(APPLY).exits(8).err.contains("lacks the certificate of the CA commonName=Issuing"));
    gets_in(stage, &root);
    shell("cat sub.crt >>server.crt");

    // The cluster's own certificates are replaced before the company has signed the new request.
    let former = stage.secret_of("certificates").to_owned();
    stage.secret("certificates_former", &former);
    stage.secret("certificates", "the-new-secret-of-all-certificates");
    stage.run(APPLY).exits(0);
    gets_in(stage, &root);

    stage.set("server_certificate", Value::Null);
    stage.run(APPLY).exits(0);
    gets_in(stage, &stage.run(&["certs", "ca"]).exits(0).out);
    writer.since(mark).assert_uninterrupted();
}
