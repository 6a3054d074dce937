//! Text for users about the observations in a saved plan.
//!
//! The strings that are matched here are identifiers of the format `quorate-plan/1`, although they look like prose.

use crate::message::{Message, msg};

/// Describes an observation that differs between a saved plan and the cluster.
pub(super) fn change(place: &str, key: &str, before: Option<&String>, after: Option<&String>) -> Message {
    let (subject, before, after) = (subject(key), value(before), value(after));
    msg!("{place}: {subject} changed from {before} to {after}")
}

fn subject(key: &str) -> Message {
    match key {
        "the leader" => msg!("the leader"),
        "the timeline" => msg!("the timeline"),
        "who waits for a restart" => msg!("the list of members with a pending restart"),
        "the pause" => msg!("maintenance mode"),
        "what the DCS holds" => msg!("the checksum of Patroni's dynamic configuration"),
        "the leader of etcd" => msg!("the etcd leader"),
        "who serves etcd" => msg!("the list of healthy etcd members"),
        "the holder of the VIP" => msg!("the node that holds the VIP"),
        "the generation" => msg!("the generation"),
        "missing packages" => msg!("the list of missing packages"),
        "missing accounts" => msg!("the list of missing operating system accounts"),
        "missing confirmations of a run that died" => msg!("the list of unconfirmed changes"),
        "target" => msg!("the checksum of the target state"),
        "state" => msg!("the checksum of the host's state"),
        "upgrades" => msg!("the checksum of the package upgrades"),
        "members" => msg!("the checksum of the Patroni and etcd member lists"),
        "changes" => msg!("the checksum of the planned changes"),
        name => Message::verbatim(name),
    }
}

fn value(seen: Option<&String>) -> Message {
    match seen.map(String::as_str) {
        None | Some("nobody" | "none") => msg!("(none)"),
        Some("unknown") => msg!("(unknown)"),
        Some("not empty") => msg!("(contains data)"),
        Some(seen) => Message::verbatim(with_short_checksums(seen)),
    }
}

fn with_short_checksums(seen: &str) -> String {
    let words = seen.split(' ').map(|word| {
        let sum = word.len() == 64 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        if sum { format!("{}…", word.get(..8).unwrap_or(word)) } else { word.to_owned() }
    });
    words.collect::<Vec<_>>().join(" ")
}
