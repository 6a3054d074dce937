//! A cluster as one page for a browser, with all that it needs in it: for a wall, a ticket, a colleague without a login.

use std::fmt::Write as _;

use super::findings::rows;
use super::status::{Cell, cells, places, summary, told};
use super::{Style, plain};
use crate::health::{Level, Status};

/// How the page looks, light or dark as its reader's system is.
const STYLE: &str = include_str!("page.css");

/// Returns the page. `at` is when the hosts were asked; a browser that shows it from a server asks for it anew every 30 seconds. Of the
/// style, only the invocation is used, to complete commands.
pub fn page(status: &Status, at: &str, style: Style) -> String {
    let style = Style { invocation: style.invocation, ..Style::default() };
    let (title, word) = (escaped(&format!("{} {}", status.cluster, summary(status))), word(status.level));
    let mut text = format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n<meta http-equiv=\"refresh\" content=\"30\">\n\
         <title>{word}: {title}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>\n<h1 class=\"{}\"><b>{word}</b> {title}</h1>\n",
        class(status.level)
    );
    for (finding, subjects) in rows(status.findings.iter().filter(|finding| finding.follows.is_none())) {
        let (class, word) = (class(finding.level), self::word(finding.level));
        let (what, remedy) = (escaped(&told(finding, &subjects, style)), escaped(&style.said(&finding.remedy)));
        let _ = writeln!(text, "<p class=\"finding {class}\"><b>{word}</b> <span>{what}<br>{remedy}</span></p>");
    }
    text.push_str("<div class=\"table\"><table>\n");
    let nodes: Vec<_> = status.nodes.iter().map(cells).collect();
    let heads = nodes.first().into_iter().flatten().map(|(head, ..)| format!("<th>{}</th>", escaped(head)));
    let _ = writeln!(text, "<tr>{}</tr>", heads.collect::<String>());
    for cells in &nodes {
        let cell = |(_, text, level): &Cell| format!("<td class=\"{}\">{}</td>", class(*level), escaped(text));
        let _ = writeln!(text, "<tr>{}</tr>", cells.iter().map(cell).collect::<String>());
    }
    text.push_str("</table></div>\n<dl>\n");
    for (name, what) in places(status) {
        let _ = writeln!(text, "<dt>{name}</dt><dd>{}</dd>", escaped(&what));
    }
    let _ = writeln!(text, "</dl>\n<footer>Asked at {}, by quorate status</footer>\n</body>\n</html>", escaped(at));
    text
}

const fn class(level: Level) -> &'static str {
    match level {
        Level::Ok => "ok",
        Level::Degraded => "warn",
        Level::Down => "fail",
    }
}

/// A level in a word, so that its colour is not needed.
const fn word(level: Level) -> &'static str {
    match level {
        Level::Ok => "OK",
        Level::Degraded => "WARN",
        Level::Down => "FAIL",
    }
}

/// Text from hosts as text of the page.
fn escaped(text: &str) -> String {
    plain(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
