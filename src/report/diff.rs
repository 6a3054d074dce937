//! A difference for people: unified, per file, with the nodes that share it; or one line a file.

use std::fmt::Write as _;

use super::change::{item, sign};
use super::{Style, plain};
use crate::message::{Message, Phrase, ToMessage, msg, phrase, plural};
use crate::plan::{
    AlteredParameter, Cause, Difference, FileDifference, HBA_FILE, RunningDifference, SettingDifference, item_changes,
    object_label,
};
use crate::report::columns::Table;
use serde_json::Value;
use similar::TextDiff;

/// What the settings in the DCS are called among the files.
pub const SETTINGS: Phrase = phrase!("Patroni's dynamic configuration (patronictl show-config)");

/// What the cluster holds for its applications is called.
const OBJECTS: Phrase = phrase!("roles and databases");

/// The remark for a value that was changed on the host.
const MANUAL: Phrase = phrase!("changed manually");

/// Lists the entries of `ALTER SYSTEM` that `apply` leaves alone.
pub fn altered(entries: &[AlteredParameter], style: Style) -> String {
    let heading = style.strong(style.translate(msg!("set with ALTER SYSTEM, and not managed by quorate")));
    let line =
        |AlteredParameter { node, name, value }: &AlteredParameter| plain(&format!(" {node}: {name} = {value}\n"));
    format!("{heading}\n{}\n", entries.iter().map(line).collect::<String>())
}

/// The whole of it.
pub fn diff(difference: &Difference, style: Style) -> String {
    let mut text = String::new();
    let mut section = |heading: Message, lines: Vec<String>| {
        let _ = writeln!(text, "{}", style.strong(style.translate(heading)));
        for line in lines {
            let _ = writeln!(text, "{}", painted(&line, style));
        }
        text.push('\n');
    };
    for file in &difference.files {
        section(head(file), unified(file).lines().map(str::to_owned).collect());
    }
    if !difference.settings.is_empty() {
        let lines =
            |setting: &SettingDifference| setting_lines(setting, difference.derived.contains(&setting.path), style);
        section(SETTINGS.to_message(), difference.settings.iter().flat_map(lines).collect());
    }
    for node in by_daemon(difference) {
        let Some(first) = node.first() else { continue };
        let lines = node.iter().flat_map(|one| {
            let by = remark(if one.by_system { phrase!("set with ALTER SYSTEM") } else { MANUAL }, style);
            let rules = difference.hba.get(&one.node).filter(|_| one.name == HBA_FILE);
            let rules =
                rules.and_then(|[from, to]| list_lines(HBA_FILE, &from.clone().into(), &to.clone().into(), &by, style));
            let [from, to] = [&one.from, &one.to].map(|value| plain(&value.translate(style.language)));
            rules.unwrap_or_else(|| vec![format!("-{} = {from}{by}", one.name), format!("+{} = {to}", one.name)])
        });
        let hints = node.iter().filter_map(|one| Some(format!(" {}", plain(&style.translate(one.remedy.as_ref()?)))));
        section(located(&running_title(first), first.node.as_str()), lines.chain(hints).collect());
    }
    if !difference.objects.is_empty() {
        let lines = difference.objects.iter().map(|one| {
            let remark = if one.new { String::new() } else { remark(phrase!("updated"), style) };
            format!("+{}{remark}", plain(&style.translate(object_label(&one.name))))
        });
        section(OBJECTS.to_message(), lines.collect());
    }
    text + &sum(difference, style)
}

/// Returns the differences of each running daemon.
fn by_daemon(difference: &Difference) -> impl Iterator<Item = &[RunningDifference]> {
    difference.running.chunk_by(|one, other| (&one.node, one.component) == (&other.node, other.component))
}

fn running_title(difference: &RunningDifference) -> Message {
    msg!("running {component} configuration", component = difference.component.title())
}

/// Returns a remark for the end of a line.
fn remark(text: Phrase, style: Style) -> String {
    format!("    ({})", style.translate(text))
}

fn located(subject: &Message, nodes: &str) -> Message {
    msg!("{subject} on {nodes}")
}

/// Path, nodes, lines gained and lost, remarks.
type Row = (String, String, (usize, usize), Message);

/// One line a file.
pub fn stat(difference: &Difference, style: Style) -> String {
    let cluster = || style.translate(msg!("cluster"));
    let manual = |count: usize| if count > 0 { msg!("{count} changed manually") } else { Message::default() };
    let rows: Vec<Row> = difference
        .files
        .iter()
        .map(|file| (file.path.clone(), nodes(file), (file.added, file.removed), Message::list(remarks(file))))
        .chain((!difference.settings.is_empty()).then(|| {
            let count = |value: fn(&SettingDifference) -> &Option<String>| {
                difference.settings.iter().filter(|setting| value(setting).is_some()).count()
            };
            let hand = difference.settings.iter().filter(|setting| setting.cause == Cause::Hand).count();
            (style.translate(SETTINGS), cluster(), (count(|one| &one.to), count(|one| &one.from)), manual(hand))
        }))
        .chain(by_daemon(difference).filter_map(|node| {
            let (count, first) = (node.len(), node.first()?);
            Some((style.translate(running_title(first)), first.node.to_string(), (count, count), manual(count)))
        }))
        .chain(
            (!difference.objects.is_empty())
                .then(|| (style.translate(OBJECTS), cluster(), (difference.objects.len(), 0), Message::default())),
        )
        .collect();
    let cells = |(path, nodes, (added, removed), remark): Row| {
        let added = style.good(format!("{:>5}", format!("+{added}")));
        let removed = style.bad(format!("{:<5}", format!("-{removed}")));
        [path, nodes, format!("{added} {removed}"), style.translate(remark)]
    };
    let text: String = Table::new(rows.into_iter().map(cells)).lines().into_iter().map(|line| line + "\n").collect();
    text + &sum(difference, style)
}

/// A file's difference with its two heads; empty if no line differs.
pub fn unified(file: &FileDifference) -> String {
    if file.hunks.is_empty() {
        return String::new();
    }
    let from = if file.created || file.unread { "/dev/null".to_owned() } else { format!("a{}", file.path) };
    format!("--- {from}\n+++ b{}\n{}", file.path, plain(&file.hunks))
}

/// Two texts as a unified diff; empty if they are the same.
pub fn text_diff(old: &str, new: &str, from: &str, to: &str) -> String {
    let (old, new) = (plain(old), plain(new));
    TextDiff::from_lines(&old, &new).unified_diff().context_radius(3).header(from, to).to_string()
}

/// A line of a unified diff, coloured by its first letter.
pub fn painted(line: &str, style: Style) -> String {
    match line.as_bytes().first() {
        _ if line.starts_with("--- ") || line.starts_with("+++ ") => style.strong(line),
        Some(b'+') => style.good(line),
        Some(b'-') => style.bad(line),
        Some(b'@') => style.faint(line),
        _ => line.to_owned(),
    }
}

fn head(file: &FileDifference) -> Message {
    let heading = located(&Message::verbatim(&file.path), &nodes(file));
    remarks(file).into_iter().fold(heading, |heading, remark| msg!("{heading} ({remark})"))
}

fn nodes(file: &FileDifference) -> String {
    file.nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn remarks(file: &FileDifference) -> Vec<Message> {
    let mut remarks = Vec::new();
    match (file.cause, file.created) {
        (Cause::Hand, true) => remarks.push(msg!("deleted manually")),
        (_, true) => remarks.push(msg!("new file")),
        (Cause::Hand, false) => remarks.push(MANUAL.to_message()),
        (Cause::Both, false) => remarks.push(msg!("changed both manually and in the inventory")),
        _ => {}
    }
    if file.comments_only {
        remarks.push(msg!("comments only"));
    }
    if let Some((from, to)) = &file.attributes {
        remarks.push(msg!("owner and mode: {from} → {to}"));
    }
    if file.retired {
        remarks.push(msg!("to be removed: no longer required by the inventory"));
    } else if file.unread {
        remarks.push(msg!("could not read the file on the host"));
    } else if file.hunks.is_empty() && file.attributes.is_none() {
        remarks.push(msg!("only trailing whitespace or line endings differ"));
    }
    remarks
}

/// Returns one line for each changed item, or `None` if the values are not lists.
fn list_lines(key: &str, from: &Value, to: &Value, remark: &str, style: Style) -> Option<Vec<String>> {
    let changes = item_changes(key, from, to)?;
    Some(
        changes
            .iter()
            .map(|change| format!("{}{key}: {}{remark}", sign(change), plain(&item(change).translate(style.language))))
            .collect(),
    )
}

fn setting_lines(setting: &SettingDifference, derived: bool, style: Style) -> Vec<String> {
    let remark = match setting.cause {
        Cause::Hand => remark(MANUAL, style),
        _ if derived => remark(phrase!("derived"), style),
        _ => String::new(),
    };
    let remark = remark.as_str();
    let json =
        |text: &Option<String>| text.as_deref().map_or(Some(Value::Null), |text| serde_json::from_str(text).ok());
    let lists = json(&setting.from).zip(json(&setting.to));
    if let Some(lines) = lists.and_then(|(from, to)| list_lines(&setting.path, &from, &to, remark, style)) {
        return lines;
    }
    let line = |sign: char, value: &Option<String>, remark: &str| {
        value.as_ref().map(|value| format!("{sign}{}: {}{remark}", setting.path, plain(value)))
    };
    let last = if setting.to.is_some() { ("", remark) } else { (remark, "") };
    line('-', &setting.from, last.0).into_iter().chain(line('+', &setting.to, last.1)).collect()
}

/// Returns the last line.
fn sum(difference: &Difference, style: Style) -> String {
    let files: usize = difference.files.iter().map(|file| file.nodes.len()).sum();
    let (settings, objects) = (difference.settings.len() + difference.running.len(), difference.objects.len());
    let mut counts =
        vec![plural!(files, "{count} file", "{count} files"), plural!(settings, "{count} setting", "{count} settings")];
    counts.extend((objects > 0).then(|| plural!(objects, "{count} role or database", "{count} roles and databases")));
    let total = msg!("{counts} differ from the inventory", counts = Message::list(counts));
    let manual = difference.by_hand();
    let manual = (manual > 0).then(|| {
        plural!(
            manual,
            "`quorate apply` will overwrite {count} manual change",
            "`quorate apply` will overwrite {count} manual changes"
        )
    });
    let text = style.translate(Message::clauses([total].into_iter().chain(manual)));
    format!("{}\n", style.strong(style.lines(0, &text).join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::NodeName;
    use crate::plan::ObjectDifference;

    fn file(hunks: &str, (added, removed): (usize, usize), cause: Cause) -> FileDifference {
        FileDifference {
            keys: std::collections::BTreeMap::new(),
            path: "/etc/haproxy/haproxy.cfg".to_owned(),
            nodes: ["db01", "db02"].map(|name| NodeName::new(name).unwrap()).to_vec(),
            cause,
            hunks: hunks.to_owned(),
            added,
            removed,
            created: removed == 0 && added > 0,
            unread: false,
            retired: false,
            comments_only: false,
            attributes: None,
        }
    }

    fn whole() -> Difference {
        let settings = vec![
            SettingDifference {
                path: "ttl".into(),
                from: Some("40".into()),
                to: Some("30".into()),
                cause: Cause::Hand,
            },
            SettingDifference { path: "x".into(), from: Some("1".into()), to: None, cause: Cause::Inventory },
        ];
        let changed = file("@@ -1,3 +1,3 @@\n a\n-  b 1\n+  b 2\n   c\n", (1, 1), Cause::Hand);
        let unit = FileDifference {
            path: "/etc/x.service".into(),
            ..file("@@ -0,0 +1,2 @@\n+x\n+y\n", (2, 0), Cause::Inventory)
        };
        let mode = FileDifference {
            attributes: Some(("root:root 0600".into(), "root:root 0640".into())),
            ..file("", (0, 0), Cause::Hand)
        };
        let object = |name: &str, new| ObjectDifference { name: name.to_owned(), new };
        let objects = vec![object("role app", false), object("role shop", true)];
        Difference { files: vec![changed, unit, mode], settings, objects, ..Difference::default() }
    }

    #[test]
    fn files_and_settings_are_shown_as_one_knows_them() {
        let text = diff(&whole(), Style::default());
        assert_eq!(
            text,
            "/etc/haproxy/haproxy.cfg on db01, db02 (changed manually)\n--- a/etc/haproxy/haproxy.cfg\n+++ b/etc/haproxy/haproxy.cfg\n\
             @@ -1,3 +1,3 @@\n a\n-  b 1\n+  b 2\n   c\n\n\
             /etc/x.service on db01, db02 (new file)\n--- /dev/null\n+++ b/etc/x.service\n@@ -0,0 +1,2 @@\n+x\n+y\n\n\
             /etc/haproxy/haproxy.cfg on db01, db02 (changed manually) (owner and mode: root:root 0600 → root:root 0640)\n\n\
             Patroni's dynamic configuration (patronictl show-config)\n-ttl: 40\n+ttl: 30    (changed manually)\n-x: 1\n\n\
             roles and databases\n+role app    (updated)\n+role shop\n\n\
             6 files, 2 settings, 2 roles and databases differ from the inventory; `quorate apply` will overwrite 5 manual changes\n"
        );
        assert!(diff(&whole(), Style { color: true, ..Style::default() }).contains("\u{1b}[32m+  b 2\u{1b}[0m"));
    }

    #[test]
    fn one_line_a_file() {
        let text = stat(&whole(), Style::default());
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 6);
        assert!(lines[0].ends_with("db01, db02     +1 -1     changed manually"), "{}", lines[0]);
        assert!(lines[1].contains("+2 -0     new file"), "{}", lines[1]);
        assert!(lines[3].ends_with("cluster        +1 -2     1 changed manually"), "{}", lines[3]);
    }
}
