//! Colour, never as the only carrier of a meaning; and text from hosts made harmless.

use std::fmt::Display;
use std::io::IsTerminal;
use std::os::fd::AsFd;

use textwrap::WordSeparator;
use textwrap::core::Word;

use super::commands::{Invocation, code_spans};
use crate::health::Level;
use crate::message::{Language, ToMessage};

/// Returns the columns of a stream's terminal, if it is one.
pub fn columns(stream: impl IsTerminal + AsFd) -> Option<usize> {
    // One that does not say is as wide as they once were.
    stream.is_terminal().then(|| terminal_size::terminal_size_of(stream).map_or(80, |(width, _)| width.0.into()))
}

/// When to colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ColorChoice {
    /// On a terminal, unless `NO_COLOR` or `TERM=dumb` say no.
    #[default]
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// How one stream is written to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Style {
    /// Escape sequences allowed.
    pub color: bool,
    /// The columns of the terminal; none where nothing is wrapped.
    pub width: Option<usize>,
    /// The language of messages. It follows the locale at a terminal, and is English in pipes and files.
    pub language: Language,
    /// The current run. The commands in texts are completed with its inventory and options.
    pub invocation: Option<&'static Invocation>,
}

/// The codes of our colours, and the end of each.
const CODES: [&str; 6] = ["32", "33", "1;31", "2", "1", "0"];

/// Whether a text goes on, behind an escape byte, as the sequence of that code.
fn sequence(text: &str, code: &str) -> bool {
    text.strip_prefix('[').and_then(|text| text.strip_prefix(code)).is_some_and(|text| text.starts_with('m'))
}

impl Style {
    /// Decides for a stream, which is a terminal if it has a `width`. `var` reads an environment variable.
    pub fn decide(choice: ColorChoice, width: Option<usize>, var: impl Fn(&str) -> Option<String>) -> Self {
        let set = |name: &str| var(name).is_some_and(|value| !value.is_empty());
        let color = match choice {
            ColorChoice::Always => true,
            ColorChoice::Never => false,
            ColorChoice::Auto => width.is_some() && !set("NO_COLOR") && var("TERM").as_deref() != Some("dumb"),
        };
        // The first that is set counts, as in the C library.
        let locale = ["LC_ALL", "LC_MESSAGES", "LANG"].into_iter().filter_map(var).find(|locale| !locale.is_empty());
        let japanese = width.is_some() && locale.is_some_and(|locale| locale.starts_with("ja"));
        let language = if japanese { Language::Japanese } else { Language::English };
        Self { color, width, language, invocation: None }
    }

    /// Returns a message in the stream's language, with its `quorate …` commands completed.
    pub fn translate(self, message: impl ToMessage) -> String {
        self.completed(&message.to_message().translate(self.language))
    }

    fn paint(self, code: &str, text: impl Display) -> String {
        if self.color { format!("\u{1b}[{code}m{text}\u{1b}[0m") } else { text.to_string() }
    }

    /// Any text as it may be written to this stream: of what steers a terminal nothing is left but our own colours, whoever said it.
    pub fn harmless(self, text: &str) -> String {
        let own = |rest: &&str| self.color && CODES.iter().any(|code| sequence(rest, code));
        let mut parts = text.split('\u{1b}');
        let mut shown = plain(parts.next().unwrap_or_default());
        for part in parts {
            shown.push(if own(&part) { '\u{1b}' } else { '\u{fffd}' });
            shown.push_str(&plain(part));
        }
        shown
    }

    /// Completes the `quorate …` commands in a text, so that they can be pasted.
    pub fn completed(self, text: &str) -> String {
        self.invocation.map_or_else(|| text.to_owned(), |invocation| invocation.complete(text))
    }

    /// Completes a line that consists of one command.
    pub fn completed_line(self, line: &str) -> String {
        self.invocation.map_or_else(|| line.to_owned(), |invocation| invocation.command_line(line))
    }

    /// Returns a text of several words as lines that fit, all of them indented. Only a terminal gets more than one.
    pub fn lines(self, indent: usize, text: &str) -> Vec<String> {
        self.wrapped(indent, indent, text)
    }

    /// Wraps a text whose first line has another indentation than the others.
    fn wrapped(self, first: usize, indent: usize, text: &str) -> Vec<String> {
        let [first, blanks] = [first, indent].map(|width| " ".repeat(width));
        let text = self.completed(text);
        let Some(width) = self.width else { return vec![format!("{first}{text}").replace(NO_BREAK, " ")] };
        // A terminal that is narrower than this wraps by itself as well.
        let width = width.max(indent + 20);
        // A line break inside a command or a path would be pasted too. A long one overflows instead, and the terminal wraps it.
        let options = textwrap::Options::new(width)
            .word_separator(WordSeparator::Custom(words))
            // An option or a file's name stays whole.
            .word_splitter(textwrap::WordSplitter::NoHyphenation)
            .break_words(false)
            .initial_indent(&first)
            .subsequent_indent(&blanks);
        textwrap::wrap(&text, options).into_iter().map(|line| line.replace(NO_BREAK, " ")).collect()
    }

    /// Wraps a line; what does not fit goes below, indented to that column.
    pub fn hanging(self, column: usize, line: &str) -> String {
        let words = line.trim_start();
        self.wrapped(line.len() - words.len(), column, words).join("\n")
    }

    /// Returns the colored word for a level, four columns wide.
    pub(super) fn level(self, level: Level) -> String {
        match level {
            Level::Ok => self.good("ok  "),
            Level::Degraded => self.warning("WARN"),
            Level::Down => self.bad("FAIL"),
        }
    }

    /// All is well.
    pub fn good(self, text: impl Display) -> String {
        self.paint("32", text)
    }

    /// Not as it shall be.
    pub fn warning(self, text: impl Display) -> String {
        self.paint("33", text)
    }

    /// Broken.
    pub fn bad(self, text: impl Display) -> String {
        self.paint("1;31", text)
    }

    /// Less important.
    pub fn faint(self, text: impl Display) -> String {
        self.paint("2", text)
    }

    /// A heading.
    pub fn strong(self, text: impl Display) -> String {
        self.paint("1", text)
    }
}

/// A blank at which no line ends.
pub(super) const NO_BREAK: char = '\u{a0}';

/// Splits a line where it may be wrapped: never between a pair of backticks, and never inside a path, an option or an address.
fn words(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    // Japanese has no blanks to break at. In other texts a path or an address stays whole.
    let is_japanese = line.contains(|c| matches!(c, '\u{3040}'..='\u{30ff}' | '\u{4e00}'..='\u{9fff}'));
    // The Unicode rules alone allow no break before a `/`, even after a space.
    let words = WordSeparator::AsciiSpace.find_words(line).flat_map(move |word| {
        let mut parts: Vec<usize> = if is_japanese {
            WordSeparator::UnicodeBreakProperties
                .find_words(word.word)
                .map(|part| part.word.len() + part.whitespace.len())
                .collect()
        } else {
            vec![word.word.len()]
        };
        let last = parts.pop().unwrap_or(0);
        parts.into_iter().chain([last + word.whitespace.len()])
    });
    let (spans, mut start, mut end) = (code_spans(line), 0, 0);
    Box::new(words.filter_map(move |length| {
        end += length;
        let is_in_code = spans.iter().any(|span| span.start < end && end < span.end);
        (!is_in_code && !is_in_word(line, end)).then(|| Word::from(&line[std::mem::replace(&mut start, end)..end]))
    }))
}

/// Returns whether a position is inside a word that the Unicode line breaking rules would split.
///
/// In Japanese text these are runs of ASCII characters, paths with Japanese names, and words written in katakana or in kanji with their
/// hiragana endings.
fn is_in_word(line: &str, position: usize) -> bool {
    /// A longer run of hiragana may be split, so that it fits into a narrow terminal.
    const LONGEST_ENDING: usize = 8;
    let (head, tail) = line.split_at(position);
    let (Some(before), Some(after)) = (head.chars().next_back(), tail.chars().next()) else { return false };
    let is_hiragana = |c: &char| matches!(c, '\u{3041}'..='\u{309f}');
    let is_katakana = |c: char| matches!(c, '\u{30a1}'..='\u{30fa}' | 'ー');
    let is_kanji = |c: char| matches!(c, '\u{4e00}'..='\u{9fff}');
    let ends_path = |c: char| c.is_whitespace() || "、。（）「」".contains(c);
    let is_in_path = !ends_path(after) && head.rsplit(ends_path).next().is_some_and(|word| word.contains('/'));
    let ending = head.chars().rev().take_while(is_hiragana).count();
    // A compound verb such as 書き込み, and a number with its counter such as `3 台`.
    let is_compound = "きみりびえけしちぎれ".contains(before) && is_kanji(after);
    let is_counter = before == ' ' && is_kanji(after) && head.trim_end().ends_with(|c: char| c.is_ascii_digit());
    is_in_path
        || is_compound
        || is_counter
        || (before.is_ascii_graphic() && after.is_ascii_graphic())
        || (is_katakana(before) && is_katakana(after))
        || (is_kanji(before) && is_kanji(after))
        || (is_hiragana(&after) && !before.is_whitespace() && !"、。".contains(before) && ending < LONGEST_ENDING)
}

/// Text from a host without anything that could steer a terminal or turn its direction.
pub fn plain(text: &str) -> String {
    text.chars()
        .map(|c| match c {
            '\n' | '\t' => c,
            c if c.is_control() => '\u{fffd}',
            '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}' => '\u{fffd}',
            c => c,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_what_steers_a_terminal_our_colours_alone_are_left() {
        let (colours, none) = (Style { color: true, ..Style::default() }, Style::default());
        let text = format!("{} \u{1b}[2J\u{1b}]0;pwned\u{7}\u{1b}[1;31mx\u{202e}\u{9b}31m", colours.bad("no"));
        assert_eq!(
            colours.harmless(&text),
            "\u{1b}[1;31mno\u{1b}[0m \u{fffd}[2J\u{fffd}]0;pwned\u{fffd}\u{1b}[1;31mx\u{fffd}\u{fffd}31m"
        );
        assert!(!none.harmless(&text).contains('\u{1b}'));
        for paint in [Style::good, Style::warning, Style::bad, Style::faint, Style::strong] {
            let text = paint(colours, "x");
            assert_eq!(colours.harmless(&text), text);
        }
    }

    #[test]
    fn colour_is_decided_by_choice_terminal_and_environment() {
        let none = |_: &str| None;
        let no_color = |name: &str| (name == "NO_COLOR").then(|| "1".to_owned());
        let dumb = |name: &str| (name == "TERM").then(|| "dumb".to_owned());
        assert!(Style::decide(ColorChoice::Auto, Some(80), none).color);
        assert!(!Style::decide(ColorChoice::Auto, None, none).color);
        assert!(!Style::decide(ColorChoice::Auto, Some(80), no_color).color);
        assert!(!Style::decide(ColorChoice::Auto, Some(80), dumb).color);
        assert!(Style::decide(ColorChoice::Always, None, no_color).color);
        assert!(!Style::decide(ColorChoice::Never, Some(80), none).color);
    }

    #[test]
    fn japanese_is_for_terminals_with_that_locale() {
        let japanese = |name: &str| (name == "LANG").then(|| "ja_JP.UTF-8".to_owned());
        let overruled = |name: &str| Some(if name == "LANG" { "ja_JP.UTF-8" } else { "C" }.to_owned());
        let decide = |width, var: &dyn Fn(&str) -> Option<String>| {
            Style::decide(ColorChoice::Auto, width, var).language == Language::Japanese
        };
        assert!(decide(Some(80), &japanese));
        assert!(!decide(None, &japanese) && !decide(Some(80), &overruled) && !decide(Some(80), &|_| None));
    }

    #[test]
    fn a_command_is_never_broken() {
        let style = Style { width: Some(30), ..Style::default() };
        let lines = style.lines(0, "first look, then type `quorate verify --wait`, and wait");
        assert_eq!(lines, ["first look, then type", "`quorate verify --wait`, and", "wait"]);
        let long = style.lines(0, "`install -m 600 /dev/null inventory.secrets.yml`");
        assert_eq!(long, ["`install -m 600 /dev/null inventory.secrets.yml`"]);
    }

    #[test]
    fn japanese_is_not_broken_inside_a_command_a_path_or_a_word() {
        let whole = [
            "`quorate apply --ignore 検査の名前 -i /var/lib/a-b.yml`",
            "/var/lib/postgresql/17/data-old",
            "/srv/本番環境/設定.yml",
            "--skip-unreachable",
            "192.0.2.10:5432",
            "スイッチオーバー",
            "自動復旧",
            "書き込み",
            "3 台",
        ];
        let text = format!("先に {} を確認してから、もう一度やり直してください。", whole.join(" と "));
        for width in 20..100 {
            let lines = Style { width: Some(width), ..Style::default() }.lines(0, &text);
            assert!(lines.len() > 1);
            for word in whole {
                assert!(
                    lines.iter().any(|line| line.contains(word)),
                    "{word} is broken at {width} columns: {lines:#?}"
                );
            }
        }
    }

    #[test]
    fn a_list_of_paths_is_wrapped_in_japanese_text() {
        let lines =
            Style { width: Some(24), ..Style::default() }.lines(0, "/etc/haproxy, /etc/patroni, /etc/etcd 空なら削除");
        assert_eq!(lines, ["/etc/haproxy,", "/etc/patroni, /etc/etcd", "空なら削除"]);
    }

    #[test]
    fn what_does_not_fit_into_a_line_goes_below_its_words() {
        let style = Style { width: Some(30), ..Style::default() };
        assert_eq!(
            style.hanging(7, "  ok   waiting until all is well 0.2\u{a0}s"),
            "  ok   waiting until all is\n       well 0.2 s"
        );
        assert_eq!(Style::default().hanging(7, "  ok   0.2\u{a0}s"), "  ok   0.2 s");
    }

    #[test]
    fn a_host_can_not_steer_the_terminal() {
        assert_eq!(plain("a\u{1b}[2Jb\u{202e}c\n\td\r"), "a\u{fffd}[2Jb\u{fffd}c\n\td\u{fffd}");
    }
}
