//! Exit 4: the host is down, or does not let us in. And logins that are odd, but work.

use std::fs;
use std::io::{Read as _, Write as _};
use std::process::{Command, Stdio};

use super::bench::{Bench, Variant};
use crate::harness::{Run, binary, until};

pub(super) fn all(bench: &Bench) {
    refused_key(bench);
    host_keys(bench);
    no_root(bench);
    sudo_asks(bench);
    odd_logins_work(bench);
    no_ssh_here(bench);
}

/// `apply` is the verb that could do harm; `check` connects the same way, which a down host and a refused key show.
#[track_caller]
fn kept_out(bench: &Bench, variant: &Variant, said: &[&str]) {
    bench.refuses(&variant.inventory(), &["apply"], 4, said);
}

/// A new key that no host knows; its public half.
fn stranger(bench: &Bench, name: &str) -> String {
    let path = bench.work().join(name);
    if !path.exists() {
        Run::of(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&path)).exits(0);
    }
    let public = fs::read_to_string(path.with_extension("pub")).expect("a public key");
    public.split(' ').take(2).collect::<Vec<_>>().join(" ")
}

fn refused_key(bench: &Bench) {
    stranger(bench, "stranger");
    let variant = bench.variant("key");
    let (own, wrong) = (bench.folder().join("key"), bench.work().join("stranger"));
    for file in ["inventory.yml", "ssh_config"] {
        let quoted = |path: &std::path::Path, quote: &str| format!("{quote}{}{quote}\n", path.display());
        let quote = if file == "ssh_config" { "\"" } else { "" };
        variant.edit(file, &quoted(&own, quote), &quoted(&wrong, quote));
    }
    let said =
        ["db01: SSH authentication failed", "db03: SSH authentication failed", "Permission denied", "ssh-add -l"];
    bench.refuses(&variant.inventory(), &["check"], 4, &said);
    kept_out(bench, &variant, &said);
}

fn host_keys(bench: &Bench) {
    // Nobody has pinned a key: it is not accepted, and not written down.
    let unknown = bench.variant("unknown");
    fs::write(unknown.path("known_hosts"), "").expect("a file of ours");
    kept_out(bench, &unknown, &["db02: the SSH host key is unknown", "compare the fingerprint", "host_key:"]);
    assert_eq!(fs::read_to_string(unknown.path("known_hosts")).expect("a file of ours"), "", "a key was accepted");

    // Another key is pinned, in known_hosts or in the inventory.
    let other = stranger(bench, "stranger");
    let shown = fingerprint(bench);
    let changed = bench.variant("changed");
    let known = fs::read_to_string(changed.path("known_hosts")).expect("a file of ours");
    let known: String = known
        .lines()
        .map(
            |line| {
                if line.starts_with("db02") { format!("db02,192.168.13.46 {other}\n") } else { format!("{line}\n") }
            },
        )
        .collect();
    fs::write(changed.path("known_hosts"), &known).expect("a file of ours");
    let place = format!("{}:2", changed.path("known_hosts").display());
    kept_out(
        bench,
        &changed,
        &["db02: the SSH host key has CHANGED", &shown, &place, "only if that command prints the fingerprint"],
    );
    assert_eq!(fs::read_to_string(changed.path("known_hosts")).expect("a file of ours"), known, "a key was replaced");

    let pinned = bench.variant("pinned");
    let address = "    address: 192.168.13.46\n";
    pinned.edit("inventory.yml", address, &format!("{address}    ssh:\n      host_key: {other}\n"));
    kept_out(bench, &pinned, &["db02: the SSH host key has CHANGED", &shown, "the inventory (`ssh.host_key`)"]);
}

/// The fingerprint of db02's real key.
fn fingerprint(bench: &Bench) -> String {
    let told = bench.root("db02", "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub");
    told.split_whitespace().find(|word| word.starts_with("SHA256:")).expect("a fingerprint").to_owned()
}

/// Three hosts, three reasons, one run: every host's verdict is told, not only the first.
fn no_root(bench: &Bench) {
    let variant = bench.variant("root");
    bench.root("db01", "mv /etc/sudoers.d/ops ~root/sudoers.ops");
    bench.root("db02", "mv /usr/bin/sudo ~root/sudo");
    bench.root("db03", "usermod -s /usr/sbin/nologin ops");
    let said = [
        "db01: the SSH user could not become root: sudo: a password is required",
        "db02: the SSH user could not become root: sudo is not installed",
        "\"ops\" ALL=(root) NOPASSWD",
        "db03: logged in over SSH, but could not run commands: the login shell printed \"This account is currently not available.\"",
        "has a login shell in /etc/passwd",
    ];
    kept_out(bench, &variant, &said);
    let forced = r#"sed -i 's/^/command="echo backups only" /' /home/ops/.ssh/authorized_keys"#;
    bench.root("db03", &format!("usermod -s /bin/bash ops; {forced}"));
    let said = [
        "db03: logged in over SSH, but could not run commands: the login shell printed \"backups only\"",
        "forces a command",
    ];
    kept_out(bench, &variant, &said);
    bench.root("db01", "mv ~root/sudoers.ops /etc/sudoers.d/ops");
    bench.root("db02", "mv ~root/sudo /usr/bin/sudo");
    bench.root("db03", r#"sed -i 's/^command="echo backups only" //' /home/ops/.ssh/authorized_keys"#);
}

/// A sudo that asks for a password gets it, from the secrets or typed once. A wrong one is tried once: hosts lock accounts by such.
fn sudo_asks(bench: &Bench) {
    let (variant, word) = (bench.variant("sudo"), "my own: wörd");
    let asks = format!(
        "echo 'ops:{word}' | chpasswd; sed -i.kept 's|NOPASSWD: ALL|/usr/bin/timeout, /bin/sh|' /etc/sudoers.d/ops"
    );
    // db02 asks for none all the same. None lets the login run more than it has to.
    bench.root("db02", "sed -i.kept 's|NOPASSWD: ALL|NOPASSWD: /usr/bin/timeout, /bin/sh|' /etc/sudoers.d/ops");
    let asking = ["db01", "db03"];
    for node in asking {
        bench.root(node, &asks);
    }
    variant.edit("inventory.yml", "ssh:\n", "ssh:\n  sudo: password\n");
    bench.refuses(&variant.inventory(), &["check"], 2, &["none was provided", "sudo_password"]);

    let secrets = variant.path("inventory.secrets.yml");
    let others = fs::read_to_string(&secrets).expect("the lab's secrets");
    let with =
        |word: &str| fs::write(&secrets, format!("{others}sudo_password: \"{word}\"\n")).expect("a file of ours");
    with("another word");
    kept_out(bench, &variant, &["could not become root: sudo: 1 incorrect password", "it was not sent again"]);
    let failures = "journalctl -b --no-pager -t sudo | grep -c 'authentication failure' || true";
    let failures = asking.map(|node| bench.root(node, failures).trim().parse::<u32>().expect("a count"));
    assert_eq!(failures.iter().sum::<u32>(), 1, "it was tried again: {failures:?}");
    with(word);
    bench.run(&variant.inventory(), &["check"], &[]).exits(0);

    fs::write(&secrets, &others).expect("a file of ours");
    let command = format!("{} check -i {}", binary().display(), variant.inventory().display());
    let typed = typed(&command, "on the hosts: ", word);
    assert!(typed.contains("Password for sudo") && typed.contains("0 fail"), "{typed}");
    assert!(!typed.contains("my own"), "it was shown: {typed}");
    bench.root("db02", "mv /etc/sudoers.d/ops.kept /etc/sudoers.d/ops");
    for node in asking {
        bench.root(node, "mv /etc/sudoers.d/ops.kept /etc/sudoers.d/ops; passwd -q -d ops; passwd -q -l ops");
    }
}

/// What a command shows at a terminal at which somebody answers its question; it has to end well.
fn typed(command: &str, question: &str, answer: &str) -> String {
    let mut terminal = Command::new("script");
    let mut child = terminal
        .args(["-qec", command, "/dev/null"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("a terminal");
    let (mut input, mut output) = (child.stdin.take().expect("a pipe"), child.stdout.take().expect("a pipe"));
    let mut shown = Vec::new();
    while !String::from_utf8_lossy(&shown).ends_with(question) {
        let mut byte = [0];
        output.read_exact(&mut byte).expect("it asks");
        shown.extend(byte);
    }
    writeln!(input, "{answer}").expect("it reads");
    output.read_to_end(&mut shown).expect("it ends");
    assert!(child.wait().expect("it ends").success(), "{}", String::from_utf8_lossy(&shown));
    String::from_utf8_lossy(&shown).into_owned()
}

/// Other shells than POSIX's, and shells that talk: none of it may be taken for an answer.
fn odd_logins_work(bench: &Bench) {
    let variant = bench.variant("odd");
    // Three hosts, three oddities at once.
    std::thread::scope(|scope| {
        for (node, package, shell) in [("db01", "fish", "/usr/bin/fish"), ("db02", "tcsh", "/usr/bin/tcsh")] {
            let install = format!("apt-get -qq update && apt-get -qq install -y --no-install-recommends {package}");
            // The first login of a shell may make its own folders.
            scope.spawn(move || bench.root(node, &format!("{install} && usermod -s {shell} ops && su - ops -c true")));
        }
    });
    bench.root(
        "db03",
        r#"cp -p /home/ops/.bashrc ~root/bashrc
           { printf 'echo "Welcome to db03"; echo "printed to stderr by sudo" >&2; printf "\\033[2J=os 0 3\\n"\n'; cat ~root/bashrc; } >/home/ops/.bashrc
           echo 'UNAUTHORIZED ACCESS IS PROHIBITED' >/etc/banner; echo 'Banner /etc/banner' >/etc/ssh/sshd_config.d/banner.conf; systemctl reload ssh"#,
    );
    let before = bench.before();
    let run = bench.run(&variant.inventory(), &["check"], &[]).exits(0);
    // Other tests keep the disk busy: how slow it is just now is no matter of logins.
    let warned = run.out.lines().filter(|line| line.starts_with("WARN") && !line.contains("disk.sync")).count();
    assert!(run.out.contains(" 0 fail") && warned == 0 && !run.out.contains("Welcome"), "{}", run.out);
    bench.unchanged(&before, "check");
    bench.root("db01", "usermod -s /bin/bash ops");
    bench.root("db02", "usermod -s /bin/bash ops");
    bench
        .root("db03", "mv ~root/bashrc /home/ops/.bashrc; rm /etc/ssh/sshd_config.d/banner.conf; systemctl reload ssh");
}

fn no_ssh_here(bench: &Bench) {
    let variant = bench.variant("no-ssh");
    let said = ["could not run ssh on the control machine", "Install the OpenSSH client"];
    let run = bench.refuses_with(&variant.inventory(), &["check"], &[("PATH", "/nonexistent")], 4, &said);
    assert_eq!(run.err.matches("could not run ssh").count(), 1, "said once, not for each host:\n{}", run.err);
}

/// The power goes off; last, because a boot changes the host by itself.
pub(super) fn host_down(bench: &mut Bench) {
    let variant = bench.variant("down");
    let file = bench.folder().join("hosts/db02/container.pid");
    let recorded = fs::read_to_string(file).expect("a process id");
    let pid = recorded.split_whitespace().next().expect("a process id");
    Run::of(Command::new("kill").args(["-KILL", pid])).exits(0);
    until("the host is down", || {
        let ps = bench.lab.quorate(&["lab", "ps", "--name", bench.lab.name()]).out;
        ps.lines().any(|line| line.starts_with("db02") && line.contains("down")).then_some(())
    });
    bench.forget();
    for verb in ["check", "apply"] {
        let run = bench.refuses(
            &variant.inventory(),
            &[verb],
            4,
            &["db02: could not connect over SSH", "192.168.13.46", "Start the host"],
        );
        assert!(!run.err.contains("db01") && !run.err.contains("db03"), "the others are well:\n{}", run.err);
    }
}
