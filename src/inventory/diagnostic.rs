//! What is wrong with an inventory: every finding with its code, its places, why it matters and what to write.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub(super) use super::code::Code;
use super::render::Line;
use super::secret_lines::SecretLines;
use super::tree::Span;
use crate::message::{Message, ToMessage};

/// One finding.
#[derive(Debug, Clone)]
pub(super) struct Diagnostic {
    /// Its stable code.
    pub(super) code: Code,
    /// What is wrong, in one sentence.
    pub(super) title: Message,
    /// Where, and a word on what stands there.
    pub(super) primary: Label,
    /// Other places that belong to it.
    pub(super) others: Vec<Label>,
    /// Why that is a problem.
    pub(super) why: Option<Message>,
    /// What to write.
    pub(super) help: Option<Message>,
    /// A place that must not be shown.
    pub(super) hidden: Option<Span>,
    /// A warning is reported, but does not stop the command.
    pub(super) is_warning: bool,
}

/// A place with a word on it.
#[derive(Debug, Clone)]
pub(super) struct Label {
    /// The place.
    pub(super) span: Span,
    /// The word; may be empty.
    pub(super) text: Message,
}

impl Diagnostic {
    /// A finding with nothing but its title.
    pub(super) fn new(code: Code, span: Span, title: Message) -> Self {
        let primary = Label { span, text: Message::default() };
        Self { code, title, primary, others: Vec::new(), why: None, help: None, hidden: None, is_warning: false }
    }

    /// Turns the error into a warning.
    pub(super) fn warning(mut self) -> Self {
        self.is_warning = true;
        self
    }

    /// A word under the caret.
    pub(super) fn label(mut self, text: Message) -> Self {
        self.primary.text = text;
        self
    }

    /// Another place that belongs to it.
    pub(super) fn also(mut self, span: Span, text: Message) -> Self {
        self.others.push(Label { span, text });
        self
    }

    /// Why it is a problem.
    pub(super) fn why(mut self, text: Message) -> Self {
        self.why = Some(text);
        self
    }

    /// What to write.
    pub(super) fn help(mut self, text: Message) -> Self {
        self.help = Some(text);
        self
    }

    /// Puts a specific hint before the general one.
    pub(super) fn suggest(&mut self, hint: Option<Message>) {
        if hint.is_some() && self.hidden.is_none() {
            self.help = Some(Message::sentences(hint.into_iter().chain(self.help.take())));
        }
    }

    /// Keeps what stands at the primary place out of the rendered text.
    pub(super) fn hide(self) -> Self {
        let span = self.primary.span;
        self.hide_at(span)
    }

    /// Keeps what stands at a place out of the rendered text.
    pub(super) fn hide_at(mut self, span: Span) -> Self {
        self.hidden = Some(span);
        self
    }

    /// Whether it points at exactly this place.
    pub(super) fn is_at(&self, span: Span) -> bool {
        self.primary.span == span
    }
}

/// One finding in English, for JSON. No text of it holds a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Finding<'a> {
    /// Its stable code.
    pub code: Code,
    /// Whether it is a warning, which does not stop the command.
    pub is_warning: bool,
    /// The file, as the user named it.
    pub file: &'a Path,
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// What is wrong, in one sentence.
    pub title: &'a str,
    /// Why that is a problem.
    pub why: Option<&'a str>,
    /// What to write.
    pub help: Option<&'a str>,
}

/// All that is wrong with one inventory, in the order of its lines.
#[derive(Clone)]
pub struct Diagnostics {
    file: PathBuf,
    text: String,
    items: Vec<Diagnostic>,
    secrets: SecretLines,
}

impl Diagnostics {
    /// Sorts the findings by place and keeps the text they point into.
    pub(super) fn new(file: &Path, text: &str, mut items: Vec<Diagnostic>) -> Self {
        items.sort_by_key(|item| (item.primary.span.line, item.primary.span.column, item.code));
        // An invisible character spoils the value that it stands in; what else is wrong with that line follows from it.
        let spoilt: BTreeSet<usize> =
            items.iter().filter(|item| item.code == Code::CHARACTER).map(|item| item.primary.span.line).collect();
        items.retain(|item| item.code == Code::CHARACTER || !spoilt.contains(&item.primary.span.line));
        let secrets = if items.is_empty() { SecretLines::default() } else { SecretLines::of(text) };
        for item in &mut items {
            secrets.censor(item);
        }
        Self { file: file.to_owned(), text: text.to_owned(), items, secrets }
    }

    /// A finding about the file as a whole, which could not be read.
    pub(super) fn unreadable(file: &Path, problem: Diagnostic) -> Self {
        Self::new(file, "", vec![problem])
    }

    /// Returns the number of findings. A list of errors has at least one; a list of warnings may be empty.
    pub fn count(&self) -> usize {
        self.items.len()
    }

    /// Returns the file, as the user named it.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// The findings one by one, for machines.
    pub fn findings(&self) -> impl Iterator<Item = Finding<'_>> {
        self.items.iter().map(|item| Finding {
            code: item.code,
            is_warning: item.is_warning,
            file: &self.file,
            line: item.primary.span.line,
            column: item.primary.span.column + 1,
            title: item.title.english(),
            why: item.why.as_ref().map(Message::english),
            help: item.help.as_ref().map(Message::english),
        })
    }

    /// Returns the lines to show: every finding with its source lines and carets, then the count. They contain no control characters.
    pub fn lines(&self) -> Vec<Line> {
        super::render::render(&self.file, &self.text, &self.items, &self.secrets)
    }

    /// Returns the English text of [`Self::lines`].
    pub fn render(&self) -> String {
        self.to_message().english().to_owned()
    }
}

impl ToMessage for Diagnostics {
    fn to_message(&self) -> Message {
        Message::concat(self.lines().iter().flat_map(|line| [line.to_message(), Message::verbatim('\n')]))
    }
}

impl std::fmt::Display for Diagnostics {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.render())
    }
}

impl std::fmt::Debug for Diagnostics {
    /// As rendered: the text itself may hold a secret that must not get into a log.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.render())
    }
}

impl std::error::Error for Diagnostics {}
