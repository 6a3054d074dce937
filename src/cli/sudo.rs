//! `quorate sudoers`; and the operator's password for sudo, where the inventory says that it asks for one: a secret, or typed once.

use std::collections::BTreeSet;
use std::io::{IsTerminal as _, Write as _};
use std::process::ExitCode;

use quorate::cluster::{Cluster, Secret, Sudo};
use quorate::message::{msg, phrase};
use quorate::{host, inventory};
use rustix::termios::LocalModes;

use super::context::Context;
use super::failure::Failure;
use super::terminal::{self, Terminal};

/// Prints a file for `/etc/sudoers.d`; no host is asked.
pub(crate) fn sudoers(context: &Context) -> Result<ExitCode, Failure> {
    let mut rules = BTreeSet::new();
    for node in context.cluster()?.nodes {
        let Some(user) = node.ssh.user else {
            let why = msg!("the inventory does not set an SSH user for {node}", node = node.name);
            return Err(Failure::usage(why, msg!("Add `ssh: {{user: NAME}}` to the inventory.")));
        };
        rules.extend((user != "root").then(|| host::sudoers(&user, node.ssh.sudo)));
    }
    if rules.is_empty() {
        context.remark(msg!("no sudoers rules are needed: the SSH user is root on all nodes"));
        return context.text_result("");
    }
    context.text_result(&(include_str!("sudoers").to_owned() + &rules.into_iter().collect::<String>()))
}

/// Has the password ready before the first connection, if any node needs it.
pub(super) fn ready(cluster: &Cluster) -> Result<(), Failure> {
    password(cluster).map(drop)
}

/// Like [`ready`], and returns the password if this call has read it.
pub(super) fn password(cluster: &Cluster) -> Result<Option<Secret>, Failure> {
    let asks = cluster.nodes.iter().any(|node| node.ssh.sudo == Sudo::Password);
    if !asks || host::has_sudo_password() {
        return Ok(None);
    }
    let password = match inventory::read_sudo_password(cluster)? {
        Some(password) => password,
        None => Context::block_on(async { Ok(typed().await) })?.ok_or_else(|| {
            Failure::usage(
                msg!("sudo on the hosts requires a password (`ssh.sudo`), but none was provided"),
                msg!("Type the password at a terminal, add `sudo_password` to the secrets file, or set a command that prints it: `secrets: {{sudo_password: {{command: [pass, show, ops]}}}}`."),
            )
        })?,
    };
    host::give_sudo_password(password.clone());
    Ok(Some(password))
}

/// Asks at the terminal; `None` without one.
async fn typed() -> Option<Secret> {
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return None;
    }
    // Dropped too when Ctrl-C ends the question.
    let silent = Terminal::without(LocalModes::ECHO).ok()?;
    let prompt = Context::error_style().translate(phrase!("Password for sudo on the hosts:"));
    let _ = write!(std::io::stderr(), "{prompt} ");
    let line = terminal::answer().await?;
    drop(silent);
    let _ = writeln!(std::io::stderr());
    let line = line.trim_end_matches(['\r', '\n']);
    // An empty one would be a wrong one on every host.
    (!line.is_empty()).then(|| Secret::new(line.to_owned()))
}
