//! Logins that are none of the usual: other shells, a shell that talks, a jump host with a pinned key behind it, a sudo that asks and allows little.

use serde_json::json;

use super::stage::{NODES, Stage};

/// What each login says before it does what it was asked for.
const WELCOME: &str = "Welcome to db03";

/// Gives the hosts of a lab such logins, and the inventory what it takes to use them.
pub(crate) fn odd(stage: &mut Stage) {
    let word = "my own: wörd";
    stage.set("ssh.user", json!("ops"));
    let [free, by_password] = ["free", "password"].map(|sudo| {
        stage.set("ssh.sudo", json!(sudo));
        format!(
            "echo 'Defaults requiretty\n{}' >/etc/sudoers.d/ops && visudo -cf /etc/sudoers.d/ops",
            stage.run(&["sudoers"]).exits(0).out.replace("# Defaults:", "Defaults:")
        )
    });
    let install = |package| format!("apt-get -qq update && apt-get -qq install -y --no-install-recommends {package}");
    let asks = format!("echo 'ops:{word}' | chpasswd; {by_password}");
    let setup = [
        // The first login of a shell may make its own folders.
        format!("{}; usermod -s /usr/bin/fish ops; su - ops -c true; {asks}", install("fish")),
        // It asks for no password, and what is sent to it all the same must not be taken for a command.
        format!("{}; usermod -s /usr/bin/tcsh ops; echo 'echo welcome' >/home/ops/.cshrc; {free}", install("tcsh")),
        format!(r#"sed -i '1i echo "{WELCOME}"; echo "and to its errors" >&2' /home/ops/.bashrc; {asks}"#),
    ];
    for (node, setup) in NODES.into_iter().zip(setup) {
        stage.root(node, &setup);
    }
    let key = stage.root("db03", "cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub");
    let lab = stage.get("ssh.config");
    let text = std::fs::read_to_string(lab.as_str().expect("a path")).expect("the lab's own");
    let config = stage.work().join("ssh_config");
    let jump = "Host db03 192.168.13.47\n    HostName 192.168.13.47\n    ProxyJump db01\n";
    std::fs::write(&config, format!("{jump}{text}")).expect("a file of ours");
    stage.set("ssh.config", json!(config));
    stage.set("nodes.2.ssh", json!({"host_key": key}));
    stage.secret("sudo_password", word);
}

/// Sessions by the operator's own login, where nobody can be asked for a password.
pub(crate) fn sessions(stage: &Stage) {
    let asked = ["psql", "db02", "--", "-XAtc", "SELECT 'it''s!',\n 1"];
    assert_eq!(stage.run(&asked).exits(0).out, "welcome\nit's!|1\n");
    let refused = stage.run(&["psql", "db01", "--", "-XAtc", "SELECT 1"]).exits(1);
    assert!(refused.err.contains("sudo requires a password on this host"), "{}", refused.err);
    assert_eq!(stage.run(&["ssh", "db03", "--", "uname -n"]).exits(0).out, format!("{WELCOME}\ndb03\n"));
}
