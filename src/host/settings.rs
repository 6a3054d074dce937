//! What a run gives ssh in place of the operator's own settings, and what of those stays.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::HostError;
use crate::cluster::{Node, Ssh, sha256};

/// Writes the run's own settings of ssh for a node into a folder; returns their file.
pub(super) fn configure(node: &Node, folder: &Path, limit: Duration) -> Result<PathBuf, HostError> {
    let host = node.name.as_str();
    // A name may be longer than what is left of a socket's path.
    let config = folder.join(&sha256(host.as_bytes())[..8]);
    std::fs::write(&config, ssh_config(&node.ssh, folder, host, limit)).map_err(HostError::local)?;
    if let Some(key) = &node.ssh.host_key {
        std::fs::write(folder.join(format!("{host}.known")), format!("{host} {key}\n")).map_err(HostError::local)?;
    }
    Ok(config)
}

/// The run's own ssh configuration: ssh takes the first value it meets, so ours stand before the user's.
fn ssh_config(ssh: &Ssh, folder: &Path, host: &str, limit: Duration) -> String {
    let mut text = String::new();
    if ssh.host_key.is_some() {
        // For this host alone: ssh hands the file on to the ssh of a jump host, which has another key.
        let _ = writeln!(
            text,
            "Host {}\n  HostKeyAlias {host}\n  UserKnownHostsFile {}\n  GlobalKnownHostsFile /dev/null",
            ssh.host,
            folder.join(format!("{host}.known")).display()
        );
    }
    text.push_str(
        "Host *\n  BatchMode yes\n  StrictHostKeyChecking yes\n  UpdateHostKeys no\n  ForwardAgent no\n  ForwardX11 no\n  \
         PermitLocalCommand no\n  ClearAllForwardings yes\n  RequestTTY no\n  RemoteCommand none\n  ServerAliveInterval 5\n  ServerAliveCountMax 3\n  \
         VerifyHostKeyDNS no\n  NoHostAuthenticationForLocalhost no\n  GSSAPIDelegateCredentials no\n  AddKeysToAgent no\n",
    );
    // A killed run leaves no connection behind for longer than a minute. `Master` keeps it open while quorate runs.
    let _ = writeln!(text, "  ControlPersist 60s\n  ConnectTimeout {}", limit.as_secs());
    // A host needs to see no keys but its own, and sshd ends a login after six wrong ones.
    let _ = writeln!(text, "  IdentitiesOnly {}", if ssh.agent && ssh.key.is_none() { "no" } else { "yes" });
    match &ssh.config {
        Some(path) => {
            let _ = writeln!(text, "Include \"{}\"", path.display());
        }
        None => text.push_str("Include ~/.ssh/config\nInclude /etc/ssh/ssh_config\n"),
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::master::{Master, Refused};
    use super::*;

    /// A host's login by a user's own configuration, and the file that ssh is given.
    fn with_own(folder: &Path, own: std::path::PathBuf) -> (Ssh, std::path::PathBuf) {
        let ssh = Ssh {
            host: "db01".to_owned(),
            port: None,
            user: None,
            sudo: crate::cluster::Sudo::Free,
            key: None,
            agent: false,
            config: Some(own),
            host_key: None,
        };
        let config = folder.join("config");
        std::fs::write(&config, ssh_config(&ssh, folder, "db01", Duration::from_secs(10))).unwrap();
        (ssh, config)
    }

    /// ssh itself says what counts: nothing in the operator's own files gives a host more than it needs.
    #[test]
    fn the_operators_own_settings_loosen_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let own = folder.path().join("own");
        let loose = [
            ("StrictHostKeyChecking", "no", "true"),
            ("VerifyHostKeyDNS", "yes", "false"),
            ("NoHostAuthenticationForLocalhost", "yes", "no"),
            ("ForwardAgent", "yes", "no"),
            ("AddKeysToAgent", "yes", "false"),
            ("UpdateHostKeys", "yes", "false"),
            ("PermitLocalCommand", "yes", "no"),
            ("IdentitiesOnly", "no", "yes"),
        ];
        let lines: Vec<String> = loose.iter().map(|(key, value, _)| format!("{key} {value}")).collect();
        std::fs::write(&own, lines.join("\n")).unwrap();
        let (_, config) = with_own(folder.path(), own);
        let told = std::process::Command::new("ssh").arg("-GF").arg(&config).arg("db01").output().unwrap();
        let told = String::from_utf8(told.stdout).unwrap();
        for (key, _, right) in loose {
            let line = format!("{} {right}", key.to_lowercase());
            assert!(told.lines().any(|other| other == line), "not {line:?} in:\n{told}");
        }
    }

    /// ssh gives the same file to the ssh that it starts for a jump host.
    #[test]
    fn a_pinned_key_is_that_of_no_jump_host() {
        let folder = tempfile::tempdir().unwrap();
        let own = folder.path().join("own");
        std::fs::write(&own, "").unwrap();
        let (mut ssh, config) = with_own(folder.path(), own);
        ssh.host_key = Some("ssh-ed25519 AAAA".to_owned());
        std::fs::write(&config, ssh_config(&ssh, folder.path(), "node", Duration::from_secs(10))).unwrap();
        for (host, pinned) in [("db01", true), ("bastion", false)] {
            let told = std::process::Command::new("ssh").arg("-GF").arg(&config).arg(host).output().unwrap();
            let told = String::from_utf8(told.stdout).unwrap();
            assert_eq!(
                (told.contains("hostkeyalias"), told.contains("node.known")),
                (pinned, pinned),
                "{host}: {told}"
            );
        }
    }

    /// Ctrl-C goes to the foreground's process group, and a jump host's ssh must not be in it.
    #[tokio::test]
    async fn what_ssh_starts_is_out_of_the_terminals_reach() {
        let folder = tempfile::tempdir().unwrap();
        let (own, group) = (folder.path().join("own"), folder.path().join("group"));
        // Field 5 of a process's stat is its group.
        let proxy = format!("ProxyCommand cut -d ' ' -f 5 </proc/self/stat >{}", group.display());
        std::fs::write(&own, proxy).unwrap();
        let (ssh, config) = with_own(folder.path(), own);
        assert!(matches!(Master::start(&ssh, &config).await, Err(Refused::Said(_))));
        let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
        let ours = stat.rsplit(") ").next().unwrap().split(' ').nth(2).unwrap().to_owned();
        assert_ne!(std::fs::read_to_string(group).unwrap().trim(), ours);
    }
}
