//! The values that ssh receives: hosts, login names and host keys.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::words::{Refusal, not_allowed, refuse};
use crate::inventory::diagnostic::Code;
use crate::inventory::syntax::write_this;
use crate::message::{Phrase, ToMessage, msg, phrase};

/// Checks a login name. A directory login has a domain: `user@corp.example`, `CORP\user` or `CORP+user`.
pub(super) fn user(text: &str) -> Result<(), Refusal> {
    const SEPARATORS: [char; 4] = ['@', '\\', '+', ' '];
    let help = phrase!("Write a user name, such as `deploy`, `first.last@corp.example` or `'CORP\\deploy'`.");
    alphabet(text, 255, "_.-@\\+ ", help)?;
    if text.split(SEPARATORS).any(|part| part.is_empty() || part.starts_with('-')) {
        return refuse(Code::NAME, msg!("a part of the user name is empty or begins with `-`"), help.to_message());
    }
    Ok(())
}

/// An address, a DNS name, or an alias of the user's own ssh configuration.
pub(super) fn host(text: &str) -> Result<(), Refusal> {
    if let Some((user, host)) = text.rsplit_once('@') {
        return refuse(
            Code::TEXT,
            msg!("the host includes a user name"),
            write_this(&format!("ssh: {{host: {host}, user: {user}}}")),
        );
    }
    let help =
        phrase!("Write an IP address, a DNS name or an alias from your SSH configuration, such as `db01.example`.");
    alphabet(text, 253, "_.-:", help)
}

/// Returns `TYPE KEY`, without the comment that follows them in a `.pub` file.
pub(super) fn host_key(text: &str) -> Result<String, Refusal> {
    let mut words = text.split_ascii_whitespace();
    let kind = words.next().unwrap_or_default();
    let encoded = words.next().unwrap_or_default();
    let known = [
        "ssh-ed25519",
        "ssh-rsa",
        "ecdsa-sha2-nistp256",
        "ecdsa-sha2-nistp384",
        "ecdsa-sha2-nistp521",
        "sk-ssh-ed25519@openssh.com",
        "sk-ecdsa-sha2-nistp256@openssh.com",
    ];
    // The type stands in the key too, behind its length.
    let key = STANDARD.decode(encoded).ok();
    let whole = key.is_some_and(|key| key.get(4..).is_some_and(|key| key.starts_with(kind.as_bytes())));
    if known.contains(&kind) && whole {
        return Ok(format!("{kind} {encoded}"));
    }
    refuse(
        Code::TEXT,
        msg!("expected an SSH public key in the form `TYPE KEY`"),
        msg!(
            "Write the key type and the key as `ssh-keyscan HOST` prints them after the host name: `ssh-ed25519 AAAA…`."
        ),
    )
}

/// A word that begins with a letter or `_`.
fn alphabet(text: &str, longest: usize, more: &str, help: Phrase) -> Result<(), Refusal> {
    let help = help.to_message();
    if text.starts_with('-') {
        return refuse(Code::TEXT, msg!("ssh would read a value that begins with `-` as an option"), help);
    }
    let bad = text.chars().find(|&c| !(c.is_ascii_alphanumeric() || more.contains(c)));
    if let Some(bad) = bad {
        return refuse(Code::NAME, not_allowed(bad), help);
    }
    if text.is_empty() || text.len() > longest {
        let reason = msg!("the value must have 1 to {longest} characters, not {count}", count = text.len());
        return refuse(Code::NAME, reason, help);
    }
    Ok(())
}
