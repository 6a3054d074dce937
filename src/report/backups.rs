//! The backups of a cluster as a table.

use std::fmt::Write as _;

use super::Style;
use super::removal::{size, timestamp};
use crate::backup::{BackupSet, PlannedExpiry};
use crate::message::{Message, msg, phrase, plural};
use crate::report::columns::Table;

/// Returns the table, with how far back one can go.
pub fn backups(sets: &[BackupSet], style: Style) -> String {
    if sets.is_empty() {
        return format!("{}\n", style.translate(msg!("There is no backup yet. Run `quorate backup now` to take one.")));
    }
    let time = |seconds| timestamp(seconds).strftime("%F %T");
    let head = [
        phrase!("FINISHED (UTC)"),
        phrase!("TYPE"),
        phrase!("DURATION"),
        phrase!("DATABASE SIZE"),
        phrase!("BACKUP SIZE"),
    ]
    .map(|title| style.translate(title));
    let cells = |set: &BackupSet| {
        [time(set.done).to_string(), set.kind.clone(), format!("{} s", set.seconds), size(set.size), size(set.stored)]
    };
    let mut table = Table::new([head].into_iter().chain(sets.iter().map(cells)));
    table.figures = &[2, 3, 4];
    let mut lines = table.lines().into_iter();
    let mut text = format!("{}\n", style.strong(lines.next().unwrap_or_default()));
    for (set, line) in sets.iter().zip(lines) {
        let _ = writeln!(text, "{line}");
        if let Some(version) = &set.former_version {
            let note = msg!(
                "this backup is from PostgreSQL {version}, before the major version was changed; `quorate extract` can read it, but only pgBackRest can restore all of it, with `--set={label}`",
                label = set.label
            );
            let _ = writeln!(text, "  {}", style.translate(note));
        }
        if set.incomplete {
            let warning = msg!("this backup cannot be restored: it or a backup that it depends on was deleted");
            let _ = writeln!(text, "  {}", style.warning(style.translate(warning)));
        }
        if set.error {
            let warning = match set.corrupt_files.as_slice() {
                [] => msg!("this backup has page checksum errors"),
                files => msg!("this backup has page checksum errors in {files}", files = files.join(", ")),
            };
            let _ = writeln!(text, "  {}", style.warning(style.translate(warning)));
        }
    }
    let summary = sets.iter().find(|set| !set.incomplete && set.former_version.is_none()).map_or_else(|| msg!("No backup can be restored. Run `quorate backup now` to take a full backup."), |first| msg!(
        "The earliest recovery point is {time} UTC. Run `quorate backup check` to check the WAL archive for gaps, or `quorate restore --latest --rehearse` to test a restore.",
        time = time(first.done)
    ));
    let _ = writeln!(text, "{}", style.lines(0, &style.translate(summary)).join("\n"));
    text
}

/// Returns what `quorate backup expire` deletes, and which recovery points remain.
pub fn expiry(planned: &PlannedExpiry) -> Message {
    let time = |set: &BackupSet| timestamp(set.done).strftime("%F %T").to_string();
    let mut lines: Vec<Message> = (planned.deleted.iter())
        .map(|set| {
            msg!(
                "delete the {kind} backup of {time} UTC ({size})",
                kind = set.kind,
                time = time(set),
                size = size(set.stored)
            )
        })
        .collect();
    let failed = planned.labels.len().saturating_sub(planned.deleted.len());
    lines.extend((failed > 0).then(|| {
        plural!(failed, "delete the files of {count} failed backup", "delete the files of {count} failed backups")
    }));
    lines.extend(planned.kept.first().filter(|_| !planned.deleted.is_empty()).map(|first| {
        msg!("The WAL before {time} UTC is deleted too, so no earlier time can be restored.", time = time(first))
    }));
    Message::lines(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_shown_with_how_far_back_one_can_go() {
        let told = r#"[{"name":"pg","status":{"code":0},"backup":[
            {"label":"20261220-143446F","type":"full","timestamp":{"start":1797777286,"stop":1797777288},
             "info":{"size":23068672,"delta":23068672,"repository":{"delta":2827264,"size":2827264}}},
            {"label":"20261220-143446F_20261220-143614I","type":"incr","timestamp":{"start":1797777374,"stop":1797777375},
             "info":{"size":23068672,"delta":400000,"repository":{"delta":157696}}}]}]"#;
        let sets = BackupSet::read(told.as_bytes()).unwrap();
        let shown = backups(&sets, Style::default());
        let lines: Vec<&str> = shown.lines().collect();
        assert_eq!(lines[0], "FINISHED (UTC)       TYPE  DURATION  DATABASE SIZE  BACKUP SIZE");
        assert_eq!(lines[1], "2026-12-20 14:34:48  full       2 s         22 MiB     2761 KiB");
        assert_eq!(
            lines[3],
            "The earliest recovery point is 2026-12-20 14:34:48 UTC. Run `quorate backup check` to check the WAL archive for gaps, or `quorate restore --latest --rehearse` to test a restore."
        );
        let away = br#"[{"name":"pg","backup":[],"repo":[{"status":{"code":99,"message":"[HostConnectError] timeout"}}],"status":{"code":99,"message":"other"}}]"#;
        assert_eq!(BackupSet::read(away), Err(Message::verbatim("[HostConnectError] timeout")));
        assert_eq!(BackupSet::read(br#"[{"name":"pg","backup":[],"status":{"code":2}}]"#), Ok(Vec::new()));
        assert!(backups(&[], Style::default()).starts_with("There is no backup yet"));
    }
}
