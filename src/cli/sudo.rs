//! Reads the sudo password for the hosts, from the secrets or from a prompt.

use std::io::{IsTerminal as _, Write as _};

use quorate::cluster::{Cluster, Secret, Sudo};
use quorate::message::{msg, phrase};
use quorate::{host, inventory};
use rustix::termios::LocalModes;

use super::failure::Failure;
use super::terminal::{self, Terminal};
use super::{output, signals};

/// Reads the password before the first connection, if any node needs it.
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
        None => signals::block_on(async { Ok(typed().await) })?.ok_or_else(|| {
            Failure::usage(
                msg!("sudo on the hosts requires a password (`ssh.sudo`), but none was provided"),
                msg!("Type the password at a terminal, add `sudo_password` to the secrets file, or set a command that prints it: `secrets: {{sudo_password: {{command: [pass, show, ops]}}}}`."),
            )
        })?,
    };
    host::give_sudo_password(password.clone());
    Ok(Some(password))
}

/// Prompts for the password. Returns `None` without a terminal.
async fn typed() -> Option<Secret> {
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return None;
    }
    // Echo is also restored when Ctrl-C interrupts the prompt.
    let silent = Terminal::without(LocalModes::ECHO).ok()?;
    let prompt = output::error_style().translate(phrase!("Password for sudo on the hosts:"));
    let _ = write!(std::io::stderr(), "{prompt} ");
    let line = terminal::answer().await?;
    drop(silent);
    let _ = writeln!(std::io::stderr());
    let line = line.trim_end_matches(['\r', '\n']);
    // An empty password would count as a failed login on every host.
    (!line.is_empty()).then(|| Secret::new(line.to_owned()))
}
