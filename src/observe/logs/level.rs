//! Finds the level of a log message, and tells PostgreSQL's messages from Patroni's.
//!
//! journald gives the priority `info` to all lines on standard error, so the level comes from the format of each service.

use crate::cluster::{ComponentName, words};

words! {
    /// The severity of a log message.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum LogLevel {
        /// Details for developers.
        Debug = "debug",
        /// Normal operation, including PostgreSQL's `LOG` and `NOTICE`.
        #[default]
        Info = "info",
        /// A warning.
        Warning = "warning",
        /// An error, including `FATAL`, `PANIC` and `ALERT`.
        Error = "error",
    }
}

/// The fields that PostgreSQL writes on separate lines after a message.
const DETAILS: [&str; 7] = ["DETAIL", "HINT", "QUERY", "CONTEXT", "LOCATION", "STATEMENT", "BACKTRACE"];

/// Classifies the messages of one node, oldest first. A line that continues a message gets the level of that message.
#[derive(Debug, Clone, Default)]
pub(super) struct Classifier {
    postgresql: LogLevel,
    patroni: LogLevel,
}

impl Classifier {
    /// Returns the level of a line that a service wrote, and whether the line is from PostgreSQL.
    pub(super) fn classify(&mut self, service: &str, priority: LogLevel, text: &str) -> (LogLevel, bool) {
        if service != ComponentName::Patroni.as_str() {
            return (
                of_go_logger(text).or_else(|| in_brackets(text)).or_else(|| of_pgbouncer(text)).unwrap_or(priority),
                false,
            );
        }
        if let Some(level) = of_patroni(text) {
            self.patroni = level;
            return (level, false);
        }
        if text.starts_with('\t') {
            return (self.postgresql, true);
        }
        if let Some(severity) = postgresql_severity(text) {
            if !DETAILS.contains(&severity) {
                self.postgresql = named(severity).unwrap_or_default();
            }
            return (self.postgresql, true);
        }
        // A Python traceback, or the output of a program such as pg_rewind or pgBackRest.
        let own = text.split_whitespace().take(4).find_map(|word| named(word.strip_suffix(':')?));
        (own.unwrap_or(self.patroni), false)
    }
}

/// Returns the level for a syslog priority.
pub(super) fn of_priority(priority: Option<&str>) -> LogLevel {
    match priority {
        Some("0" | "1" | "2" | "3") => LogLevel::Error,
        Some("4") => LogLevel::Warning,
        Some("7") => LogLevel::Debug,
        _ => LogLevel::Info,
    }
}

fn named(word: &str) -> Option<LogLevel> {
    match word.to_ascii_lowercase().as_str() {
        "debug" => Some(LogLevel::Debug),
        "info" | "log" | "notice" => Some(LogLevel::Info),
        "warn" | "warning" => Some(LogLevel::Warning),
        "error" | "fatal" | "panic" | "dpanic" | "critical" | "alert" => Some(LogLevel::Error),
        _ => None,
    }
}

/// Reads `DATE TIME,MILLISECONDS LEVEL: …`.
fn of_patroni(text: &str) -> Option<LogLevel> {
    let mut words = text.split(' ').skip(1);
    words.next().filter(|time| time.contains(','))?;
    named(words.next()?.strip_suffix(':')?)
}

/// Returns the word in `PREFIX SEVERITY:  …`. The prefix can be anything, but only PostgreSQL writes two spaces after the colon.
fn postgresql_severity(text: &str) -> Option<&str> {
    // The last line of a Python traceback can quote an error of PostgreSQL.
    if text.split(' ').next()?.ends_with("Error:") {
        return None;
    }
    let (head, _) = text.split_once(":  ")?;
    head.rsplit(|c: char| !c.is_ascii_uppercase()).next().filter(|word| word.len() >= 3)
}

/// Reads the two formats of etcd: `{"level":"LEVEL",…`, and `DATE TIME L | …` in version 3.4.
fn of_go_logger(text: &str) -> Option<LogLevel> {
    if let Some(rest) = text.strip_prefix(r#"{"level":""#) {
        return named(rest.split('"').next()?);
    }
    match text.split_once(" | ")?.0.split(' ').nth(2)? {
        "C" | "E" => Some(LogLevel::Error),
        "W" => Some(LogLevel::Warning),
        _ => None,
    }
}

/// Reads `DATE TIME ZONE [PID] LEVEL …`.
fn of_pgbouncer(text: &str) -> Option<LogLevel> {
    let mut words = text.split(' ').skip(3);
    words.next().filter(|pid| pid.starts_with('['))?;
    named(words.next()?)
}

/// Reads `[LEVEL] …`, which HAProxy writes on standard error.
fn in_brackets(text: &str) -> Option<LogLevel> {
    named(text.strip_prefix('[')?.split_once(']')?.0)
}

#[cfg(test)]
mod tests {
    use super::LogLevel::{Error, Info, Warning};
    use super::*;

    #[test]
    fn each_line_gets_the_level_and_the_source_of_its_message() {
        let mut classifier = Classifier::default();
        for (service, text, level, is_postgresql) in [
            ("patroni", "2026-01-02 03:04:05.678 UTC [7] app@app ERROR:  division by zero", Error, true),
            ("patroni", "2026-01-02 03:04:05,679 INFO: no action. FATAL:  quoted", Info, false),
            ("patroni", "2026-01-02 03:04:05.680 UTC [7] app@app STATEMENT:  SELECT", Error, true),
            ("patroni", "\t1 / 0", Error, true),
            ("patroni", "[7]:LOG:  statement: SELECT 'ERROR:  x'", Info, true),
            ("patroni", "2026-01-02 03:04:06,000 ERROR: Can not fetch local timeline", Error, false),
            ("patroni", "Traceback (most recent call last):", Error, false),
            ("patroni", "psycopg2.OperationalError: connection failed: FATAL:  starting up", Error, false),
            ("patroni", "2026-01-02 03:04:07.000 P00   WARN: archive is slow", Warning, false),
            ("etcd", r#"{"level":"warn","msg":"error"}"#, Warning, false),
            (
                "pgbouncer-rw",
                "2026-01-02 03:04:05.678 UTC [71] WARNING pooler error: query_wait_timeout",
                Warning,
                false,
            ),
            ("etcd", "2026-01-02 03:04:05.678901 E | rafthttp: failed", Error, false),
            ("haproxy", "[ALERT]    (9) : backend has no server available!", Error, false),
            ("keepalived", "(VI_1) Entering MASTER STATE", Info, false),
        ] {
            assert_eq!(classifier.classify(service, Info, text), (level, is_postgresql), "{text}");
        }
        assert_eq!(classifier.classify("haproxy", of_priority(Some("4")), "Server is DOWN"), (Warning, false));
    }
}
