//! Warns about values that are valid but probably mean something else to their author. An installed cluster may already use such a
//! value, so it keeps its meaning and is never refused.

use std::net::IpAddr;

use super::Context;
use crate::cluster::{Network, full_prefix};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::schema::{Kind, Word, Written, has_port, is_switch_word, without_balancer};
use crate::inventory::text::COMMAS;
use crate::inventory::tree::show;
use crate::inventory::value::{Take, Value};
use crate::message::msg;

pub(super) fn check(context: &mut Context<'_>) {
    for Written { kind, value, .. } in context.written {
        let (Kind::Text(word), Some(text)) = (kind, value.text()) else { continue };
        let problem = match word {
            Word::Network => network(value),
            Word::Object if !value.is_quoted && text.contains(COMMAS) => Some(comma(value, text)),
            Word::Host if has_port(text) => Some(port(value)),
            // A command may be `false`, and `no` is a language.
            Word::Argument | Word::Locale => None,
            _ => switch(value, text, *word),
        };
        context.problems.extend(problem.map(Diagnostic::warning));
    }
    let Some(keep) = context.cluster.backup.as_ref().map(|backup| backup.keep) else { return };
    let days = keep / 86_400;
    if keep != days * 86_400 {
        let title = msg!("`backup.keep` is rounded down to `{days}d`");
        let help = msg!("Write a whole number of days.");
        context.report(context.about(Code::MISREAD, &["backup.keep"], title).help(help).warning());
    }
}

/// Reports a word such as `false` or `none` where a host, a name or a path belongs.
fn switch(value: &Value, text: &str, word: Word) -> Option<Diagnostic> {
    let is_automatic = word == Word::Interface && ["auto", "default"].contains(&text);
    if !(is_switch_word(text) || is_automatic) || (value.is_quoted && word != Word::Balancer) {
        return None;
    }
    let help = if word == Word::Balancer {
        without_balancer()
    } else {
        msg!("To use the default, delete the key or the list item. If this is the real name, quote it.")
    };
    let title = msg!("`{text}` is read as a name, and turns nothing on or off");
    Some(Diagnostic::new(Code::MISREAD, value.span, title).help(help))
}

fn port(value: &Value) -> Diagnostic {
    Diagnostic::new(Code::MISREAD, value.span, msg!("the port is read as part of the host name"))
        .help(msg!("Set the SSH port with `ssh: {{port: …}}`."))
}

fn comma(value: &Value, text: &str) -> Diagnostic {
    Diagnostic::new(Code::MISREAD, value.span, msg!("`{name}` is read as one name with a comma", name = show(text)))
        .help(msg!("Write each name as a list item of its own. If the comma is part of the name, quote the name."))
}

/// Reports the address of a network that lacks its prefix length.
fn network(value: &Value) -> Option<Diagnostic> {
    let text = String::take(Some(value))?;
    let Network { address, prefix } = text.parse().ok()?;
    let help = if address.is_unspecified() && prefix == full_prefix(address) {
        msg!("To allow every address, write `{address}/0`.")
    } else {
        let usual: &[u8] = if matches!(address, IpAddr::V4(_)) { &[8, 16, 24] } else { &[48, 64] };
        let networks = usual.iter().map(|&prefix| Network { address, prefix });
        let network = networks.filter(|_| !text.contains('/')).find(|network| network.first() == address)?;
        msg!("For a network, add its prefix length, as in `{network}`. For one host, write `{address}/{prefix}`.")
    };
    let title = msg!("`{text}` is read as one address, and not as a network");
    Some(Diagnostic::new(Code::MISREAD, value.span, title).help(help))
}
