//! A removal for people: what goes from which host, the data and its clients last, and the sum.

use std::fmt::Write as _;

use super::{Style, plain};
pub(super) use crate::health::size;
use crate::message::{Message, msg, plural};
use crate::plan::{Removal, RemovalItem, RemovalKind};
use crate::report::columns::{Table, display_width};

/// What goes, once for all hosts that have it; then what stays, the data of each host, who is connected, and the sum.
pub fn removal(removal: &Removal, style: Style) -> String {
    let mut nodes: Vec<&str> = removal.steps.iter().map(|step| step.node.as_str()).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let mut rows: Vec<(String, Paint, String)> = Vec::new();
    let mut row = |label: Message, paint: Paint, name: &str, about: &Message, places: &[&str]| {
        let about = if about.is_empty() { String::new() } else { format!("  {}", style.translate(about)) };
        let places = if places.len() < nodes.len() { format!("  ({})", places.join(", ")) } else { String::new() };
        rows.push((style.translate(label), paint, plain(&format!("{name}{about}{places}"))));
    };
    let things = removal.steps.iter().flat_map(|step| step.things.iter().map(|thing| (step.node.as_str(), thing)));
    let (data, others): (Vec<_>, Vec<_>) = things.partition(|(_, thing)| thing.data.is_some());
    for Row { kind, names, note, places } in folded(&grouped(others)) {
        row(label(kind), Style::faint, &names, note, &places);
    }
    for (what, places) in grouped(removal.stays.iter().map(|(node, what)| (node.as_str(), what))) {
        row(msg!("keep"), Style::good, &style.translate(what), &Message::default(), &places);
    }
    for (node, thing) in data {
        row(label(thing.kind), Style::bad, &thing.name, &about(thing), &[node]);
    }
    let nodes = nodes.join(", ");
    let mut text = String::new();
    let paragraph = |text: &mut String, indent: usize, message: Message, paint: Paint| {
        for line in style.lines(indent, &style.translate(message)) {
            let _ = writeln!(text, "{}", paint(style, line));
        }
    };
    paragraph(&mut text, 0, msg!("steps to remove the cluster from {nodes}:"), Style::strong);
    let labels = Table::new(rows.iter().map(|(label, paint, _)| [paint(style, label.clone())])).padded();
    for (label, (.., what)) in labels.iter().zip(&rows) {
        let _ = writeln!(text, "  {label}{}", style.lines(display_width(label) + 2, what).join("\n").trim_start());
    }
    if removal.clients > 0 {
        let clients = plural!(
            removal.clients,
            "{count} client connection will be closed",
            "{count} client connections will be closed"
        );
        paragraph(&mut text, 2, clients, Style::bad);
    }
    paragraph(&mut text, 0, sum(removal), Style::strong);
    text
}

/// Colors a text.
type Paint = fn(Style, String) -> String;

/// Returns what `destroy` does with a thing of this kind.
fn label(kind: RemovalKind) -> Message {
    match kind {
        RemovalKind::Service => msg!("remove service"),
        RemovalKind::Process => msg!("stop PostgreSQL"),
        RemovalKind::Address => msg!("release VIP"),
        RemovalKind::File => msg!("delete file"),
        RemovalKind::Reload => msg!("reload service"),
        RemovalKind::Data => msg!("DELETE DATA"),
        RemovalKind::Link => msg!("delete link"),
        RemovalKind::Program => msg!("delete programs"),
        RemovalKind::Mask => msg!("unmask unit"),
        RemovalKind::Account => msg!("delete account"),
        RemovalKind::Folder => msg!("delete directory"),
        RemovalKind::Leftover => msg!("delete temp file"),
        RemovalKind::Memory => msg!("delete state"),
    }
}

/// What is the same on several hosts, once, in the order in which it first comes.
fn grouped<'a, T: PartialEq>(all: impl IntoIterator<Item = (&'a str, &'a T)>) -> Vec<(&'a T, Vec<&'a str>)> {
    let mut groups: Vec<(&T, Vec<&str>)> = Vec::new();
    for (node, one) in all {
        match groups.iter_mut().find(|(other, _)| *other == one) {
            Some((_, nodes)) => nodes.push(node),
            None => groups.push((one, vec![node])),
        }
    }
    for (_, nodes) in &mut groups {
        nodes.sort_unstable();
    }
    groups
}

/// A line of the list.
struct Row<'a> {
    kind: RemovalKind,
    names: String,
    note: &'a Message,
    places: Vec<&'a str>,
}

/// Joins things of one kind that are on the same hosts and of which the same is to be said; files only if they are in one folder, which is
/// named once.
fn folded<'a>(things: &[(&'a RemovalItem, Vec<&'a str>)]) -> Vec<Row<'a>> {
    let mut rows: Vec<(&str, Row<'_>)> = Vec::new();
    for (thing, places) in things {
        let whole = ("", thing.name.as_str());
        let (folder, name) = match thing.kind {
            RemovalKind::Folder => whole,
            _ => thing.name.rsplit_once('/').unwrap_or(whole),
        };
        let like = |row: &Row<'_>| (row.kind, row.note, &row.places) == (thing.kind, &thing.note, places);
        if let Some((_, row)) = rows.iter_mut().find(|(beside, row)| *beside == folder && like(row)) {
            row.names.extend([", ", name]);
        } else {
            let row = Row { kind: thing.kind, names: thing.name.clone(), note: &thing.note, places: places.clone() };
            rows.push((folder, row));
        }
    }
    rows.into_iter().map(|(_, row)| row).collect()
}

fn about(thing: &RemovalItem) -> Message {
    let Some(data) = &thing.data else { return Message::default() };
    let mut facts = vec![data.kind.label()];
    facts.extend((!data.real.is_empty()).then(|| msg!("resolves to {target}", target = data.real)));
    if data.written == 0 {
        facts.push(msg!("empty directory"));
    } else {
        let size = size(data.bytes);
        let time = timestamp(data.written);
        facts.push(if data.whole { Message::verbatim(size) } else { msg!("more than {size}") });
        facts.push(msg!("last written {time}"));
    }
    Message::list(facts)
}

fn sum(removal: &Removal) -> Message {
    let all = || removal.steps.iter().flat_map(|step| &step.things);
    let count = |kind: RemovalKind| all().filter(|thing| thing.kind == kind).count();
    let [services, files, folders] = [RemovalKind::Service, RemovalKind::File, RemovalKind::Data].map(count);
    let size = size(all().filter_map(|thing| thing.data.as_ref()).map(|data| data.bytes).sum());
    let counts = Message::list([
        plural!(services, "{count} service", "{count} services"),
        plural!(files, "{count} file", "{count} files"),
        plural!(folders, "{count} data directory ({size})", "{count} data directories ({size})"),
    ]);
    let meaning =
        if folders > 0 { msg!("the data listed above is deleted permanently") } else { msg!("no data is deleted") };
    let impact = msg!("impact: {class} ({meaning})", class = removal.impact().as_str());
    Message::clauses([msg!("to be removed: {counts}"), impact])
}

/// Converts a Unix time that a host reported. A value beyond the year 9999 is clamped.
pub(super) fn timestamp(seconds: u64) -> jiff::Timestamp {
    seconds
        .try_into()
        .ok()
        .and_then(|seconds| jiff::Timestamp::from_second(seconds).ok())
        .unwrap_or(jiff::Timestamp::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_short() {
        assert_eq!(size(0), "0 B");
        assert_eq!(size(9_999), "9999 B");
        assert_eq!(size(41 << 20), "41 MiB");
        assert_eq!(size(u64::MAX), "16777215 TiB");
    }
}
