//! Reads the journal of one node page by page, and remembers the position.

use std::time::Duration;

use serde_json::Value;

use super::level::Classifier;
use super::{LIMIT, LogLine, LogQuery, LogsError, READING, log_line};
use crate::cluster::{ComponentName, NodeName};
use crate::host::{Command, Output};
use crate::message::ToMessage;

/// Prints the host's time, the entries, and journalctl's exit code if the page has room for it. Arguments: the size of the page, then
/// options of journalctl. `head` sets the limit, because `--lines` with `--since` selects the oldest entries before systemd 254.
const JOURNAL: &str = r#"most=$1; shift; date +%s
{ TZ=UTC journalctl -q --no-pager --all -o json --output-fields=MESSAGE,PRIORITY,UNIT,_SYSTEMD_UNIT "$@"; echo "exit $?"; } | head -n "$most""#;

/// Where the next page begins.
#[derive(Debug, Clone)]
enum Position {
    /// Nothing has been read. The first page has the newest entries.
    Start,
    /// The journal had no entry up to this Unix time, by the host's clock.
    Time(u64),
    /// The cursor of the last entry that was read.
    Cursor(String),
}

/// The position in the journal of one node.
#[derive(Debug, Clone)]
pub struct Reader {
    pub(super) node: NodeName,
    query: LogQuery,
    position: Position,
    classifier: Classifier,
}

/// The result of one request.
pub(super) struct Page {
    /// The selected messages, oldest first. They may contain secrets.
    pub(super) lines: Vec<LogLine>,
    /// Whether the journal may have more entries than the page.
    pub(super) is_full: bool,
}

impl Reader {
    pub(super) fn new(node: NodeName, query: &LogQuery) -> Self {
        Self { node, query: query.clone(), position: Position::Start, classifier: Classifier::default() }
    }

    fn page_size(&self) -> usize {
        if matches!(self.position, Position::Start) { self.query.window() } else { LIMIT }
    }

    /// Returns the command that reads the next page.
    pub(super) fn command(&self) -> Command {
        let start = match &self.position {
            Position::Start => {
                let since = self.query.since.as_deref().map(|since| match humantime::parse_duration(since) {
                    Ok(age) => format!("--since=-{}s", age.as_secs()),
                    Err(_) => format!("--since={since}"),
                });
                std::iter::once("--reverse".to_owned()).chain(since).collect()
            }
            Position::Time(seconds) => vec![format!("--since=@{seconds}")],
            // `--after-cursor` skips an unread entry if the cursor's own entry has been deleted.
            Position::Cursor(cursor) => vec![format!("--cursor={cursor}")],
        };
        let units = self.query.services().into_iter().map(|service| format!("--unit={}", service.unit()));
        let command = Command::new("journal-of", READING.to_message(), JOURNAL).arg(self.page_size().to_string());
        command.args(start).args(units).with_files().timeout(Duration::from_secs(120))
    }

    /// Parses the output of [`Reader::command`], and moves the position behind it.
    pub(super) fn accept(&mut self, output: &Output) -> Result<Page, LogsError> {
        let text = output.text();
        let code = text.lines().next_back().and_then(|line| line.strip_prefix("exit "));
        let time = text.lines().next().and_then(|line| line.parse::<u64>().ok());
        let Some(time) = time.filter(|_| output.success() && code.is_none_or(|code| code == "0")) else {
            return Err(LogsError::Journal(self.node.clone(), output.errors().trim().to_owned()));
        };
        let mut entries: Vec<&str> = text.lines().filter(|line| line.starts_with('{')).collect();
        let is_full = entries.len() >= self.page_size();
        let is_first = matches!(self.position, Position::Start);
        if is_first {
            entries.reverse();
            self.position = Position::Time(time);
        }
        let mut lines = Vec::new();
        for entry in entries.into_iter().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
            let Some(cursor) = entry.get("__CURSOR").and_then(Value::as_str) else { continue };
            if !matches!(&self.position, Position::Cursor(last) if last == cursor) {
                self.position = Position::Cursor(cursor.to_owned());
                lines.extend(self.select(&entry));
            }
        }
        let skipped = self.query.lines.filter(|_| is_first).map_or(0, |wanted| lines.len().saturating_sub(wanted));
        Ok(Page { lines: lines.split_off(skipped), is_full })
    }

    /// Returns the message of a journal entry if the query selects it.
    fn select(&mut self, entry: &Value) -> Option<LogLine> {
        let mut line = log_line(self.node.as_str(), entry)?;
        let mut is_postgresql = false;
        // systemd's own messages about a service have the right priority.
        if entry.get("UNIT").is_none() {
            (line.level, is_postgresql) = self.classifier.classify(&line.component, line.level, &line.text);
        }
        if self.query.is_postgresql_only() && line.component == ComponentName::Patroni.as_str() {
            if !is_postgresql {
                return None;
            }
            ComponentName::Postgresql.as_str().clone_into(&mut line.component);
        }
        self.query.level.is_none_or(|least| line.level >= least).then_some(line)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::observe::logs::LogLevel;

    fn reader(source: ComponentName, level: Option<LogLevel>) -> Reader {
        let query = LogQuery { sources: vec![source], since: Some("2m".to_owned()), lines: None, level };
        Reader::new(NodeName::new("db01").unwrap(), &query)
    }

    fn output(entries: &[(u8, &str)], code: u8) -> Output {
        let entry = |(at, text): &(u8, &str)| {
            let at = at.to_string();
            json!({"__CURSOR": at, "__REALTIME_TIMESTAMP": at, "_SYSTEMD_UNIT": "patroni.service", "MESSAGE": text})
                .to_string()
                + "\n"
        };
        let stdout = format!("1765000000\n{}exit {code}\n", entries.iter().map(entry).collect::<String>());
        Output { code: 0, stdout: stdout.into_bytes(), stderr: Vec::new(), began: std::time::UNIX_EPOCH }
    }

    fn times(reader: &mut Reader, entries: &[(u8, &str)]) -> Vec<u64> {
        reader.accept(&output(entries, 0)).unwrap().lines.iter().map(|line| line.at_us).collect()
    }

    #[test]
    fn pages_neither_repeat_nor_skip_an_entry() {
        let mut reader = reader(ComponentName::Patroni, None);
        assert_eq!(reader.command().args[1..3], ["--reverse", "--since=-120s"]);
        assert!(reader.accept(&output(&[], 1)).is_err());
        assert!(times(&mut reader, &[]).is_empty());
        assert_eq!(reader.command().args[1], "--since=@1765000000");
        assert_eq!(times(&mut reader, &[(1, "a"), (2, "a")]), [1, 2]);
        assert_eq!(reader.command().args[1], "--cursor=2");
        assert_eq!(times(&mut reader, &[(2, "a"), (3, "b")]), [3]);
        assert_eq!(times(&mut reader, &[(4, "the journal was rotated")]), [4]);
    }

    #[test]
    fn a_filter_keeps_the_details_of_a_message_across_pages() {
        let mut reader = reader(ComponentName::Postgresql, Some(LogLevel::Warning));
        let newest_first = [(3, "[7] ERROR:  x"), (2, "2026-01-02 03:04:05,678 ERROR: y"), (1, "[7] LOG:  z")];
        assert_eq!(times(&mut reader, &newest_first), [3]);
        assert_eq!(times(&mut reader, &[(3, "[7] ERROR:  x"), (4, "[7] HINT:  x"), (5, "[7] LOG:  z")]), [4]);
    }
}
