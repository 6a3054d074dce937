//! The journals of all hosts as one text, by time.

use std::fmt::Write as _;

use jiff::Timestamp;

use super::{Style, plain};
use crate::observe::logs::LogLine;

/// Formats the messages in the given order, each with its time in UTC.
pub fn logs(lines: &[LogLine], style: Style) -> String {
    let widest = |of: fn(&LogLine) -> &String| lines.iter().map(|line| of(line).len()).max().unwrap_or(0);
    let (nodes, components) = (widest(|line| &line.node), widest(|line| &line.component));
    let mut text = String::new();
    for line in lines {
        let at =
            line.at_us.try_into().ok().and_then(|at| Timestamp::from_microsecond(at).ok()).unwrap_or(Timestamp::MAX);
        let head = format!("{at:.3} {:<nodes$} {:<components$}", line.node, line.component);
        for said in plain(&line.text).lines() {
            let _ = writeln!(text, "{}  {said}", style.faint(&head));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::logs::parse;

    #[test]
    fn journals_become_one_text_by_time() {
        let entry = |at: u64, unit: &str, message: &str| {
            format!(r#"{{"__REALTIME_TIMESTAMP":"{at}","_SYSTEMD_UNIT":"{unit}.service","MESSAGE":{message}}}"#) + "\n"
        };
        let one = entry(1_765_000_000_500_000, "patroni", r#""promoted\nby request""#)
            + r#"{"__REALTIME_TIMESTAMP":"1765000002000000","_SYSTEMD_UNIT":"init.scope","UNIT":"etcd.service","MESSAGE":"Started"}"#;
        let other = entry(1_765_000_001_000_000, "haproxy", "[104, 105]") + "no JSON\n{}\n";
        let mut lines = [parse("db01", &one), parse("db02", &other)].concat();
        lines.sort();
        assert_eq!(
            logs(&lines, Style::default()),
            "2025-12-06T05:46:40.500Z db01 patroni  promoted\n\
             2025-12-06T05:46:40.500Z db01 patroni  by request\n\
             2025-12-06T05:46:41.000Z db02 haproxy  hi\n\
             2025-12-06T05:46:42.000Z db01 etcd     Started\n"
        );
    }
}
