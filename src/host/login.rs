//! A login by the operator's own hand: the same ssh with the same settings as a run has, on the streams of this process.

use std::time::Duration;

use tokio::process::Command;

use super::HostError;
use super::folder::Folder;
use super::frame::quote;
use super::master::to;
use super::settings::configure;
use crate::cluster::Node;
use crate::message::msg;

/// How long the host may take to let us in.
const LIMIT: Duration = Duration::from_secs(10);
/// What ssh itself ends with when it does not get there.
const NOT_THERE: i32 = 255;

/// Becomes root if the login is not.
const BECOME_ROOT: &str = include_str!("become-root.sh");

/// Returns a shell command that runs a script as root, with arguments, wherever one may log in.
pub fn as_root(script: &str, args: &[String]) -> String {
    let words = ["/bin/sh", "-c", script, "sh"].into_iter().chain(args.iter().map(String::as_str));
    let command = format!("set -- {}\n{BECOME_ROOT}", words.map(quote).collect::<Vec<_>>().join(" "));
    // csh ends a quoted word at the end of a line, and takes `!` for its own.
    let safe = |byte: u8| byte.is_ascii_alphanumeric() || b" -./:=_".contains(&byte);
    let one = |byte: u8| if safe(byte) { char::from(byte).to_string() } else { format!("\\0{byte:03o}") };
    format!(r#"/bin/sh -c 'eval "$(printf %b "$0")"' '{}'"#, command.bytes().map(one).collect::<String>())
}

/// Logs in to a node, with a terminal there if `terminal` says that there is one here, and returns what the command ended with; without a
/// command it is the login's own shell.
///
/// # Errors
/// [`HostError`]: ssh can't be run, or did not get there; then it has said why.
pub async fn log_in(node: &Node, command: &str, terminal: bool) -> Result<i32, HostError> {
    let folder = Folder::new().map_err(HostError::local)?;
    let mut ssh = Command::new("ssh");
    ssh.arg("-F").arg(configure(node, folder.path(), LIMIT)?).arg(if terminal { "-t" } else { "-T" });
    // No word when a session with a terminal ends, but every error.
    ssh.args(["-o", "LogLevel=ERROR"]);
    to(&mut ssh, &node.ssh).kill_on_drop(true);
    if !command.is_empty() {
        ssh.arg(command);
    }
    let ended = ssh.status().await.map_err(HostError::local)?.code();
    match ended {
        Some(NOT_THERE) => {
            Err(HostError::Unreachable { host: node.name.to_string(), reason: msg!("see the message from ssh above") })
        }
        ended => Ok(ended.unwrap_or(1)),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    /// What a shell makes of the command is what was meant, whatever is in it.
    #[test]
    fn arguments_arrive_byte_for_byte() {
        let args = ["a b", "it's", "$(id)", "", "\\", "new\nline"].map(str::to_owned);
        let command = as_root(r#"for word; do printf '[%s]' "$word"; done"#, &args);
        // Whoever runs the test need not be root.
        let folder = tempfile::tempdir().unwrap();
        let sudo = folder.path().join("sudo");
        std::fs::write(&sudo, "#!/bin/sh\n[ \"$1\" != -n ] || shift\nexec \"$@\"\n").unwrap();
        std::fs::set_permissions(&sudo, std::fs::Permissions::from_mode(0o755)).unwrap();
        let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
        assert!(!command.contains(['\n', '!']), "{command}");
        let told = std::process::Command::new("sh").args(["-c", &command]).env("PATH", path).output().unwrap();
        assert_eq!(String::from_utf8(told.stdout).unwrap(), format!("[{}]", args.join("][")));
    }
}
