//! Starts ssh's process for a connection, and ends it.
//!
//! It has a process group of its own. Ctrl-C at the terminal goes to every process of the foreground's group: a jump host's ssh or a
//! `ProxyCommand` among them would die by it, and with it the line to a host that is just being changed.

use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use openssh::Session;
use tokio::process::Command;

use crate::cluster::Ssh;

/// ssh's process, until this is dropped.
pub(super) struct Master {
    socket: PathBuf,
    /// An idle client of the control socket. While it is open, `ControlPersist` does not end the connection.
    _client: Option<UnixStream>,
}

/// Why there is no connection.
pub(super) enum Refused {
    /// ssh could not be started.
    Start(std::io::Error),
    /// What ssh said.
    Said(String),
}

impl Master {
    /// Connects to a host. All settings but these of the command line stand in `config`; the socket and the log lie beside it.
    pub(super) async fn start(ssh: &Ssh, config: &Path) -> Result<Self, Refused> {
        let (socket, log) = (config.with_extension("sock"), config.with_extension("log"));
        let mut command = Command::new("ssh");
        command.arg("-F").arg(config).arg("-E").arg(&log).arg("-S").arg(&socket).args(["-M", "-f", "-N"]);
        to(&mut command, ssh).process_group(0).kill_on_drop(true);
        // It goes to the background once it is connected.
        let ended = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status().await;
        if ended.map_err(Refused::Start)?.success() {
            // If ssh has exited already, the first command reports the lost connection.
            return Ok(Self { _client: UnixStream::connect(&socket).ok(), socket });
        }
        let said = std::fs::read_to_string(log).unwrap_or_default();
        Err(Refused::Said(said.strip_prefix("ssh: ").unwrap_or(&said).to_owned()))
    }

    /// Returns a way to run commands through it.
    pub(super) fn session(&self) -> Session {
        Session::resume_mux(self.socket.clone().into_boxed_path(), None)
    }
}

/// Keeps the connection behind a control socket in use for one hour, also after quorate has exited. Returns a second path of the
/// socket, in a private directory that is removed afterwards. The caller must not close the connection.
pub(super) fn keep_open(socket: &Path) -> std::io::Result<PathBuf> {
    // Without the socket, ssh must not connect anywhere.
    const KEEP: &str = r#"ssh -F /dev/null -o ProxyCommand=false -S "$1/ssh" host sleep 3600; rm -rf "$1""#;
    // A hard link needs the same file system.
    let place = socket.ancestors().nth(2).unwrap_or(socket);
    let private = std::fs::Permissions::from_mode(0o700);
    let folder = tempfile::Builder::new().prefix("quorate-").permissions(private).tempdir_in(place)?;
    let link = folder.path().join("ssh");
    std::fs::hard_link(socket, &link)?;
    let mut keep = Command::new("sh");
    keep.args(["-c", KEEP, "sh"]).arg(folder.path()).process_group(0);
    keep.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    drop(folder.keep());
    Ok(link)
}

/// Names the login and the host, last of ssh's own arguments.
pub(super) fn to<'a>(command: &'a mut Command, ssh: &Ssh) -> &'a mut Command {
    if let Some(user) = &ssh.user {
        command.args(["-l", user]);
    }
    if let Some(port) = ssh.port {
        command.args(["-p", &port.to_string()]);
    }
    if let Some(key) = &ssh.key {
        command.arg("-i").arg(key);
    }
    command.arg("--").arg(&ssh.host)
}

impl Drop for Master {
    fn drop(&mut self) {
        // It is gone already where its session was closed.
        let _ = openssh_mux_client::shutdown_mux_master(&self.socket);
    }
}
