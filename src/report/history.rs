//! The history of a cluster as a table: newest run first, and what one can go back to.

use std::fmt::Write as _;

use super::change::{controls_access, key};
use super::{Style, plain};
use crate::host::journal::KeyChange;
use crate::host::{Ending, PastRun, Undone};
use crate::message::{Message, Phrase, msg, phrase, plural};
use crate::report::columns::{Table, display_width};

/// What the columns are called.
const HEAD: [Phrase; 7] = [
    phrase!("RUN"),
    phrase!("STARTED (UTC)"),
    phrase!("USER"),
    phrase!("COMMAND"),
    phrase!("GENERATION"),
    phrase!("RESULT"),
    phrase!("TIME"),
];
/// The columns that leave a narrow screen, the first one first: TIME, USER and RUN.
const SPARED: [usize; 3] = [6, 2, 0];
/// How many changed keys of an inventory are shown for a run.
const CHANGES: usize = 6;

/// The table with its last line. `current` is the generation that is live, `kept` those that a rollback can go to.
pub fn history(runs: &[PastRun], current: Option<u32>, kept: &[u32], style: Style) -> String {
    let head = HEAD.map(|title| style.translate(title));
    let started = head[1].clone();
    let rows = runs.iter().map(|run| row(run, current, kept, style));
    let mut lines = Table::new([head].into_iter().chain(rows)).narrowed(style.width, &SPARED).lines().into_iter();
    let head = lines.next().unwrap_or_default();
    // The details of a run begin below its time.
    let indent = head.split(&started).next().map_or(0, display_width).max(2);
    let mut text = format!("{}\n", style.strong(&head));
    for (run, line) in runs.iter().zip(lines) {
        let _ = writeln!(text, "{line}");
        for more in details(run).iter().map(|note| style.translate(note)).chain(changes(&run.changes, style)) {
            for line in style.lines(indent, &plain(&more)) {
                let _ = writeln!(text, "{}", style.faint(line));
            }
        }
    }
    for line in style.lines(0, &style.translate(last(current, kept))) {
        let _ = writeln!(text, "{}", style.strong(line));
    }
    text
}

/// Returns the lines for the changes of an inventory. Access rules are always listed in full.
fn changes(changed: &[KeyChange], style: Style) -> Vec<String> {
    let lines = |access: bool| {
        let texts = |value: &serde_json::Value| (!value.is_null()).then(|| value.to_string()).into_iter().collect();
        let keys = changed.iter().filter(move |change| controls_access(&change.key) == access);
        let lines = keys.flat_map(move |change| key(&change.key, &[&change.from, &change.to].map(texts)));
        lines.map(move |line| style.translate(line))
    };
    let others: Vec<String> = lines(false).collect();
    let more = (others.len() > CHANGES).then(|| {
        style.translate(plural!(others.len() - CHANGES, "and {count} more change", "and {count} more changes"))
    });
    lines(true).chain(others.into_iter().take(CHANGES)).chain(more).collect()
}

/// Returns the command without its options, if they would make the column too wide. The whole command is then shown below the row.
fn short_command(run: &PastRun) -> Option<&str> {
    const WIDEST: usize = 24;
    run.command.split_once(" -").filter(|_| run.command.len() > WIDEST).map(|(name, _)| name)
}

fn row(run: &PastRun, current: Option<u32>, kept: &[u32], style: Style) -> [String; 7] {
    let mut cells = [
        run.run.clone(),
        // Without the seconds: 2026-11-25T14:02:11Z.
        run.at.get(..16).unwrap_or(&run.at).replace('T', " "),
        run.who.clone(),
        short_command(run).unwrap_or(&run.command).to_owned(),
        style.translate(generation(run, current, kept)),
        style.translate(result(run)),
        run.seconds.map_or_else(|| "-".to_owned(), time),
    ]
    .map(|cell| plain(&cell));
    cells[5] = match run.result {
        Ending::Ok => style.good(&cells[5]),
        Ending::Running => style.strong(&cells[5]),
        Ending::Interrupted | Ending::RolledBack | Ending::UndoneByTheHost => style.warning(&cells[5]),
        Ending::Failed => style.bad(&cells[5]),
    };
    cells
}

/// A run that ended well made its generation; any other left the one that was.
fn generation(run: &PastRun, current: Option<u32>, kept: &[u32]) -> Message {
    match (run.generation, run.result) {
        (Some(number), Ending::Ok) => {
            let generation = if number > 1 { format!("{}→{number}", number - 1) } else { number.to_string() };
            if Some(number) == current {
                msg!("{generation} (current)")
            } else if kept.contains(&number) {
                msg!("{generation} (kept)")
            } else {
                Message::verbatim(generation)
            }
        }
        (Some(number), _) if number > 1 => Message::verbatim(number - 1),
        _ => Message::verbatim('-'),
    }
}

fn result(run: &PastRun) -> Message {
    let code = run.exit.unwrap_or_default();
    match run.result {
        Ending::Ok => msg!("succeeded"),
        Ending::Running => msg!("in progress"),
        Ending::Failed => msg!("failed ({code})"),
        Ending::RolledBack => msg!("rolled back ({code})"),
        Ending::Interrupted => msg!("interrupted"),
        Ending::UndoneByTheHost => msg!("interrupted, rolled back by the host"),
    }
}

/// Returns the notes below a run: why it failed, what was rolled back, and which changes needed a separate approval.
fn details(run: &PastRun) -> Vec<Message> {
    let undone = run.undone.iter().map(|Undone { host, unit, ok }| {
        if *ok {
            msg!("{host}: the change to {unit} was rolled back")
        } else {
            msg!("{host}: the change to {unit} could NOT be rolled back")
        }
    });
    // What a run was about to do it has done only if it ended well.
    let sensitive = run.sensitive.iter().filter(|_| run.result == Ending::Ok).take(CHANGES);
    let sensitive = sensitive.map(|change| msg!("approved: {change}"));
    let command = short_command(run).map(|_| Message::verbatim(&run.command));
    command.into_iter().chain(run.error()).chain(undone).chain(sensitive).collect()
}

/// `12s`, `1m05s`, `2h03m`.
fn time(seconds: u64) -> String {
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds}s"),
        (0, minutes, seconds) => format!("{minutes}m{seconds:02}s"),
        (hours, minutes, _) => format!("{hours}h{minutes:02}m"),
    }
}

fn last(current: Option<u32>, kept: &[u32]) -> Message {
    let Some(current) = current else {
        return msg!("there is no configuration generation yet: no `apply` has succeeded");
    };
    let earlier: Vec<&u32> = kept.iter().filter(|number| **number != current).collect();
    match earlier.as_slice() {
        [] => msg!("configuration generation {current} is current; no earlier generation is available for a rollback"),
        [.., newest] => msg!(
            "configuration generation {current} is current; earlier generations: {earlier}; to return to one, run for example `quorate rollback {newest}`",
            earlier = Message::list(earlier.iter().map(Message::verbatim))
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::cluster::NodeName;
    use crate::message::Language;

    fn run(run: &str, generation: u32, result: Ending) -> PastRun {
        PastRun {
            run: run.to_owned(),
            at: "2026-11-22T14:02:11Z".to_owned(),
            who: "aki@ws1".to_owned(),
            command: "apply".to_owned(),
            generation: Some(generation),
            actions: 3,
            sensitive: Vec::new(),
            changes: Vec::new(),
            result,
            exit: Some(0),
            reason: None,
            seconds: Some(72),
            undone: Vec::new(),
            hosts: BTreeSet::new(),
        }
    }

    #[test]
    fn a_long_command_is_shown_below_its_row() {
        let command = "restore --time '2026-12-01 14:03:00+09' --show='SELECT count(*) FROM orders'";
        let runs = [PastRun { command: command.to_owned(), ..run("79", 1, Ending::Ok) }];
        let text = history(&runs, Some(1), &[1], Style::default());
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[1].len() < 80 && lines[1].contains(" restore "), "{text}");
        assert_eq!(lines[2].trim(), command);
    }

    #[test]
    fn the_table_says_who_when_what_and_how_it_ended() {
        let password = "the role `app` changes".to_owned();
        let failed = PastRun {
            sensitive: vec![password.clone()],
            exit: Some(10),
            reason: Some("db02/haproxy/reload failed\nmore".to_owned()),
            undone: vec![Undone { host: NodeName::new("db02").unwrap(), unit: "haproxy.service".to_owned(), ok: true }],
            ..run("8b", 3, Ending::RolledBack)
        };
        let cut = PastRun { exit: None, seconds: None, ..run("8c", 3, Ending::Interrupted) };
        let second = PastRun { sensitive: vec![password], ..run("8a", 2, Ending::Ok) };
        let runs = [cut, failed, second, run("79", 1, Ending::Ok)];
        let text = history(&runs, Some(2), &[1, 2], Style::default());
        assert_eq!(
            text,
            "RUN  STARTED (UTC)     USER     COMMAND  GENERATION     RESULT            TIME\n\
             8c   2026-11-22 14:02  aki@ws1  apply    2              interrupted       -\n\
             8b   2026-11-22 14:02  aki@ws1  apply    2              rolled back (10)  1m12s\n\
             \x20    change failed: db02/haproxy/reload failed\n\
             \x20    db02: the change to haproxy.service was rolled back\n\
             8a   2026-11-22 14:02  aki@ws1  apply    1→2 (current)  succeeded         1m12s\n\
             \x20    approved: the role `app` changes\n\
             79   2026-11-22 14:02  aki@ws1  apply    1 (kept)       succeeded         1m12s\n\
             configuration generation 2 is current; earlier generations: 1; to return to one, run for example `quorate rollback 1`\n"
        );
        assert!(
            history(&runs, Some(2), &[1, 2], Style { color: true, ..Style::default() })
                .contains("\u{1b}[32msucceeded\u{1b}[0m")
        );
        assert!(last(None, &[]).english().contains("no configuration generation"));
        let japanese = Style { language: Language::Japanese, ..Style::default() };
        let text = history(&runs, Some(2), &[1, 2], japanese);
        for part in [
            "実行 ID",
            "中断",
            "ロールバック済み (10)",
            "1→2 (現在)",
            "への変更をロールバックしました",
            "現在の構成世代は 2",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}
