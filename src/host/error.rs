//! Why a host gave no answer, or refused. Those of the first kind end a run with exit code 4 before anything was changed.

use std::time::Duration;

use crate::cluster::shell_word;
use crate::message::{Message, Phrase, ToMessage, impl_error, msg, phrase};

/// A host that could not be asked.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum HostError {
    /// Nothing answers at the address.
    Unreachable {
        /// The node.
        host: String,
        /// What ssh said.
        reason: Message,
    },
    /// No pinned key for this host.
    HostKeyUnknown {
        /// The node.
        host: String,
    },
    /// The host shows another key than the pinned one.
    HostKeyChanged {
        /// The node.
        host: String,
        /// The fingerprint that it shows.
        shown: Message,
        /// Where the pinned key stands.
        pinned: Message,
    },
    /// The login was refused.
    Authentication {
        /// The node.
        host: String,
        /// What ssh said.
        reason: Message,
    },
    /// The login works, but gives no shell that runs commands: a forced command, `nologin`, a shell that fails.
    Shell {
        /// The node.
        host: String,
        /// What came in place of an answer.
        reason: Message,
    },
    /// The login works, but not as root.
    Privilege {
        /// The node.
        host: String,
        /// The login's user name on the host.
        login: String,
        /// What sudo said.
        reason: Message,
    },
    /// The host has no Python that can run the node program.
    NoPython {
        /// The node.
        host: String,
    },
    /// The node program exited before it was ready.
    NodeProgram {
        /// The node.
        host: String,
        /// The last line of its standard error.
        reason: String,
    },
    /// The line broke before the whole answer was there; what the command did is not known.
    Lost {
        /// The node.
        host: String,
        /// What was being done.
        step: Message,
    },
    /// sshd takes no further session on the connection.
    Sessions {
        /// The node.
        host: String,
        /// What was to be done.
        step: Message,
    },
    /// No answer in time.
    Timeout {
        /// The node.
        host: String,
        /// What was being done.
        step: Message,
        /// The limit.
        after: Duration,
    },
    /// More than any answer to that question can have.
    Flood {
        /// The node.
        host: String,
        /// What was being done.
        step: Message,
        /// The limit, in bytes.
        most: u64,
    },
    /// Another run has the lock. Exit code 6: nothing was done.
    Locked {
        /// The node that refused.
        host: String,
        /// Whose run it is.
        who: String,
        /// The machine that it runs on.
        from: String,
        /// When it took the lock, RFC 3339.
        since: String,
        /// Its verb.
        command: String,
    },
    /// Another run has the lock, and its record of the holder is missing or unreadable.
    LockedByUnknown {
        /// The node that refused.
        host: String,
    },
    /// The lock was lost in the middle of a run: this step was not begun.
    Fenced {
        /// The node.
        host: String,
        /// What was to be done.
        step: Message,
    },
    /// A later release of quorate wrote the host's state. Exit code 5: the command did not start.
    NewerState {
        /// The node.
        host: String,
        /// The format of the state.
        format: u32,
        /// The version of quorate that wrote it.
        writer: String,
    },
    /// The file with the format of the host's state is damaged. Exit code 5: the command did not start.
    UnknownState {
        /// The node.
        host: String,
        /// The start of the file.
        mark: String,
    },
    /// ssh itself could not be run here.
    Local {
        /// What the system said.
        reason: Message,
    },
}

impl ToMessage for HostError {
    fn to_message(&self) -> Message {
        match self {
            Self::Unreachable { host, reason } => msg!("{host}: could not connect over SSH: {reason}"),
            Self::HostKeyUnknown { host } => {
                msg!("{host}: the SSH host key is unknown: it is neither in the inventory nor in known_hosts")
            }
            Self::HostKeyChanged { host, shown, pinned } => msg!(
                "{host}: the SSH host key has CHANGED: the host presents {shown}, which does not match the key in {pinned}; another machine may be impersonating this host"
            ),
            Self::Authentication { host, reason } => msg!("{host}: SSH authentication failed: {reason}"),
            Self::Shell { host, reason } => msg!("{host}: logged in over SSH, but could not run commands: {reason}"),
            Self::Privilege { host, reason, .. } => msg!("{host}: the SSH user could not become root: {reason}"),
            Self::NoPython { host } => msg!("{host}: Python 3.9 or later is not installed"),
            Self::NodeProgram { host, reason } => msg!("{host}: could not start the node program: {reason}"),
            Self::Lost { host, step } => msg!("{host}: the SSH connection was lost while {step}"),
            Self::Sessions { host, step } => {
                msg!("{host}: sshd refused to open another session for {step}: MaxSessions is too low")
            }
            Self::Timeout { host, step, after } => {
                msg!("{host}: timed out after {seconds} s while {step}", seconds = after.as_secs())
            }
            Self::Flood { host, step, most } => {
                msg!("{host}: the output exceeded the limit of {megabytes} MB while {step}", megabytes = most >> 20)
            }
            Self::Locked { host, who, from, since, command } => msg!(
                "{host}: another run holds the cluster lock: {who} on {from} started \"quorate {command}\" at {since}"
            ),
            Self::LockedByUnknown { host } => {
                msg!("{host}: another run holds the cluster lock; its user and command are unknown")
            }
            Self::Fenced { host, step } => {
                msg!("{host}: this run lost the cluster lock, and stopped instead of {step}")
            }
            Self::NewerState { host, format, writer } => msg!(
                "{host}: quorate {writer} wrote the state of this host in format {format}, but this version of quorate reads only format {supported}",
                supported = super::STATE_FORMAT
            ),
            Self::UnknownState { host, mark } => {
                msg!("{host}: /var/lib/quorate/format contains an invalid format version: `{mark}`")
            }
            Self::Local { reason } => msg!("could not run ssh on the control machine: {reason}"),
        }
    }
}

impl_error!(HostError);

/// What sudo says where its settings have `requiretty`, whatever the password.
pub(super) const TTY: &str = "must have a tty";

impl HostError {
    /// Wraps an error of the control machine's operating system.
    pub(super) fn local(error: impl std::fmt::Display) -> Self {
        Self::Local { reason: Message::verbatim(error) }
    }

    /// Returns whether the host is reachable, but has state that this release must not use.
    pub const fn is_unsupported_state(&self) -> bool {
        matches!(self, Self::NewerState { .. } | Self::UnknownState { .. })
    }

    /// What to do about it.
    pub fn hint(&self) -> Message {
        match self {
            Self::Unreachable { .. } => msg!("Start the host, or correct its address and SSH port in the inventory."),
            Self::HostKeyUnknown { .. } => msg!(
                "Log in once with ssh, and compare the fingerprint with the one shown on the host's console. Alternatively, store the host key in the node's inventory entry: `ssh: {{ host_key: \"ssh-ed25519 AAAA…\" }}`."
            ),
            Self::HostKeyChanged { .. } => msg!(
                "Run `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on the host's console. Replace the stored key only if that command prints the fingerprint shown here."
            ),
            Self::Authentication { .. } => msg!(
                "Set `ssh: {{ user: …, key: … }}` in the inventory. If the key is only in your SSH agent (see `ssh-add -l`), set `ssh: {{ agent: yes }}`."
            ),
            Self::Shell { .. } => msg!(
                "Check that the SSH user has a login shell in /etc/passwd, and that neither authorized_keys nor sshd_config forces a command."
            ),
            // The text is sudo's own. The last matching `Defaults` line wins, and /etc/sudoers includes /etc/sudoers.d before its end.
            Self::Privilege { login, reason, .. } if reason.english().contains(TTY) => {
                let command = append_to_sudoers(&format!("Defaults:\"{login}\" !requiretty"));
                msg!(
                    "On this host sudo requires a terminal (requiretty). To exempt the SSH user in the last line of /etc/sudoers, run `{command}` as root on the host."
                )
            }
            Self::Privilege { login, .. } => {
                let command = append_to_sudoers(&format!("\"{login}\" ALL=(root) NOPASSWD: /usr/bin/timeout, /bin/sh"));
                msg!(
                    "The SSH user needs sudo. If sudo asks for a password, set `ssh: {{ sudo: password }}` in the inventory. To allow sudo without a password, run `{command}` as root on the host."
                )
            }
            Self::NoPython { .. } => msg!("Run `quorate apply`, which installs Python."),
            Self::NodeProgram { .. } => msg!(
                "Run `python3 -c 'import json, ssl'` as root on the host. If it fails, reinstall the Python packages."
            ),
            Self::Sessions { .. } => {
                msg!("Set `MaxSessions 4` or higher in /etc/ssh/sshd_config on the host, and reload sshd.")
            }
            Self::Flood { .. } => {
                msg!(
                    "Log in to the host with ssh to find the source of the excessive output. Check the login scripts first."
                )
            }
            Self::Lost { .. } | Self::Timeout { .. } => RUN_AGAIN.to_message(),
            Self::Locked { .. } | Self::LockedByUnknown { .. } => msg!(
                "Wait for the other run to finish. If that run has crashed, its lock expires within 30 s; if the lock remains, run `quorate unlock`."
            ),
            Self::Fenced { .. } => msg!(
                "The SSH connection stalled for too long, or another user ran `quorate unlock`. Check `quorate history`, then run the same command again."
            ),
            Self::NewerState { writer, .. } => {
                msg!("Use quorate {writer} or later for this cluster. See docs/guides/upgrade-quorate.md.")
            }
            Self::UnknownState { .. } => {
                msg!("Copy /var/lib/quorate/format from another node of the cluster to this host.")
            }
            Self::Local { .. } => msg!("Install the OpenSSH client, and check that `ssh -V` runs."),
        }
    }
}

/// The hint after a run that was interrupted.
pub(crate) const RUN_AGAIN: Phrase =
    phrase!("Run the same command again. It checks the hosts and performs the remaining actions.");

/// Returns a command that appends a line to /etc/sudoers. visudo rejects the change if the result is invalid.
fn append_to_sudoers(line: &str) -> String {
    format!(r"printf '%s\n' {} | SUDO_EDITOR='tee -a' visudo", shell_word(line))
}

/// Reads what ssh said when it could not connect to `address`.
pub(super) fn classify(host: &str, address: &str, said: &str) -> HostError {
    let last_line = said
        .lines()
        .map(str::trim)
        .rfind(|line| !line.is_empty() && !line.contains("WARNING") && !line.starts_with("@@@"));
    let mentions = |text: &str| last_line.is_some_and(|line| line.contains(text));
    let reason = last_line.map_or_else(|| msg!("ssh printed no error message"), Message::verbatim);
    let host = host.to_owned();
    if said.contains("REMOTE HOST IDENTIFICATION HAS CHANGED") {
        HostError::HostKeyChanged { shown: shown_key(said), pinned: pinned_key(said, &host), host }
    } else if said.contains("Host key verification failed") || said.contains("host key is known") {
        HostError::HostKeyUnknown { host }
    } else if said.contains("Permission denied") || said.contains("Too many authentication failures") {
        HostError::Authentication { host, reason }
    } else if mentions("UNKNOWN port 65535") {
        // ssh's words for a ProxyCommand that ended; what that one said goes elsewhere.
        let reason = msg!("the ProxyCommand or ProxyJump in the SSH configuration could not reach {address}");
        HostError::Unreachable { host, reason }
    } else {
        let reason = if mentions(address) { reason } else { msg!("{address}: {reason}") };
        HostError::Unreachable { host, reason }
    }
}

/// The fingerprint in ssh's warning: the line after "… sent by the remote host is".
fn shown_key(said: &str) -> Message {
    let mut lines = said.lines().skip_while(|line| !line.contains("sent by the remote host is"));
    let fingerprint = lines.nth(1).map(|line| line.trim().trim_end_matches('.'));
    fingerprint
        .filter(|text| text.starts_with("SHA256:"))
        .map_or_else(|| msg!("an unidentified key"), Message::verbatim)
}

/// Where the key stands that the host should have shown: `Offending ED25519 key in FILE:LINE`.
fn pinned_key(said: &str, host: &str) -> Message {
    let place = said.lines().find_map(|line| line.trim().strip_prefix("Offending ")?.split_once(" key in "));
    match place {
        // The file that a run makes of the inventory's own key.
        Some((_, file)) if file.contains(&format!("/{host}.known:")) => msg!("the inventory (`ssh.host_key`)"),
        Some((_, file)) => Message::verbatim(file),
        None => Message::verbatim("known_hosts"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_ssh_says_is_told_apart() {
        let ask = |said: &str| classify("db01", "192.0.2.1", said);
        let unknown = "No ED25519 host key is known for 192.0.2.1 and you have requested strict checking.\nHost key verification failed.";
        assert!(matches!(ask(unknown), HostError::HostKeyUnknown { .. }));
        let refused = "ops@db01: Permission denied (publickey).";
        assert!(matches!(ask(refused), HostError::Authentication { .. }));
        let down = "ssh: connect to host 192.0.2.1 port 22: No route to host";
        assert_eq!(ask(down), HostError::Unreachable { host: "db01".to_owned(), reason: Message::verbatim(down) });
        let proxy = ask("Connection closed by UNKNOWN port 65535").to_string();
        assert!(proxy.contains("ProxyCommand") && proxy.contains("192.0.2.1"), "{proxy}");
    }

    #[test]
    fn a_changed_key_is_shown_with_the_place_of_the_pinned_one() {
        let said = |file: &str| {
            format!(
                "@@@@@\n@    WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED!     @\n@@@@@\nSomeone could be eavesdropping on you right now.\n\
                 The fingerprint for the ED25519 key sent by the remote host is\nSHA256:abc.\nPlease contact your system administrator.\n\
                 Offending ED25519 key in {file}\nHost key verification failed."
            )
        };
        let changed = |shown: &str, pinned: &str| HostError::HostKeyChanged {
            host: "db01".to_owned(),
            shown: Message::verbatim(shown),
            pinned: Message::verbatim(pinned),
        };
        let ask = |said: &str| classify("db01", "192.0.2.1", said);
        assert_eq!(ask(&said("/home/a/.ssh/known_hosts:3")), changed("SHA256:abc", "/home/a/.ssh/known_hosts:3"));
        assert_eq!(ask(&said("/tmp/q-1/db01.known:1")), changed("SHA256:abc", "the inventory (`ssh.host_key`)"));
        assert_eq!(ask("REMOTE HOST IDENTIFICATION HAS CHANGED"), changed("an unidentified key", "known_hosts"));
    }
}
