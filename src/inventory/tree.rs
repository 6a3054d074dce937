//! YAML text to a tree in which every value knows its place. The only module that knows the YAML parser.
//!
//! Aliases and merge keys are expanded here, within [`limits`]. An error in an aliased list or mapping points at its anchor.

mod span;

use std::collections::BTreeMap;

use saphyr_parser::{Event, Parser, ScalarStyle, Tag};

pub(super) use self::span::Span;
use super::diagnostic::{Code, Diagnostic};
use super::encoding::UNDECODED;
use super::limits;
use crate::message::{Message, msg};

/// A value and its place.
#[derive(Debug, Clone)]
pub(super) struct Tree {
    /// What stands there.
    pub(super) node: Node,
    /// Where.
    pub(super) span: Span,
}

/// What a value can be before the schema looks at it.
#[derive(Debug, Clone)]
pub(super) enum Node {
    /// A scalar's text, and whether it was written without quotes.
    Scalar {
        /// The text, escapes resolved.
        text: String,
        /// Whether it is a plain scalar (`on`, `12` and the like mean something other than text).
        plain: bool,
    },
    /// A list.
    List(Vec<Tree>),
    /// A mapping, in the order of the file, without duplicates.
    Map(Vec<Entry>),
}

/// A key of a mapping with its value.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// The key.
    pub(super) key: String,
    /// Where the key stands.
    pub(super) key_span: Span,
    /// The value.
    pub(super) value: Tree,
}

impl Tree {
    /// Whether nothing was written: `key:` alone, `~` or `null`.
    pub(super) fn is_empty(&self) -> bool {
        matches!(&self.node, Node::Scalar { text, plain: true } if matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL"))
    }

    /// Returns the text of a scalar.
    pub(super) fn text(&self) -> Option<&str> {
        match &self.node {
            Node::Scalar { text, .. } => Some(text),
            _ => None,
        }
    }

    /// Returns the number of values in it, the bytes of their text, and its depth.
    fn size(&self) -> (usize, usize, usize) {
        let add = |sum: (usize, usize, usize), one: (usize, usize, usize)| {
            (sum.0 + one.0, sum.1 + one.1, sum.2.max(one.2 + 1))
        };
        match &self.node {
            Node::Scalar { text, .. } => (1, text.len(), 0),
            Node::List(items) => items.iter().map(Self::size).fold((1, 0, 1), add),
            Node::Map(entries) => {
                entries.iter().flat_map(|entry| [(1, entry.key.len(), 0), entry.value.size()]).fold((1, 0, 1), add)
            }
        }
    }

    /// From its beginning to the end of the last value in it.
    pub(super) fn extent(&self) -> Span {
        let last = match &self.node {
            Node::Scalar { .. } => None,
            Node::List(items) => items.last(),
            Node::Map(entries) => entries.last().map(|entry| &entry.value),
        };
        let end = last.map_or(self.span, Self::extent);
        Span { end_line: end.end_line, end_column: end.end_column, ..self.span }
    }

    /// Returns the name of its type, with an article.
    pub(super) fn kind(&self) -> Message {
        match &self.node {
            _ if self.is_empty() => msg!("an empty value"),
            Node::Scalar { .. } => msg!("a single value"),
            Node::List(_) => msg!("a list"),
            Node::Map(_) => msg!("a mapping"),
        }
    }
}

/// Whether a file may use anchors and aliases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Anchors {
    /// They are expanded.
    Expand,
    /// They are errors. In a secrets file, a value that begins with `&` or `*` is an unquoted password.
    Refuse,
}

/// An open mapping or list while events come in.
enum Frame {
    List(Vec<Tree>, Span),
    Map(OpenMap),
}

/// A mapping whose end has not come yet.
#[derive(Default)]
struct OpenMap {
    entries: Vec<Entry>,
    span: Span,
    /// A key that waits for its value.
    key: Option<Key>,
    /// Where each key stood first.
    seen: BTreeMap<String, Span>,
    /// The entries of its merge keys, in order of precedence.
    merged: Vec<Entry>,
}

enum Key {
    Named(String, Span),
    Merge,
}

/// Reads `text`. Returns `None` if it is empty, is not YAML, or exceeds a limit.
pub(super) fn read(text: &str, anchors: Anchors, problems: &mut Vec<Diagnostic>) -> Option<Tree> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let anchored = (anchors == Anchors::Expand).then(BTreeMap::new);
    let mut reader =
        Reader { stack: Vec::new(), root: None, document: Span::START, anchored, values: 0, bytes: 0, problems };
    let (mut parser, lines) = (Parser::new_from_str(text), text.lines().collect::<Vec<_>>());
    while let Some(event) = parser.next_event() {
        let result = match event {
            Ok((Event::Scalar(value, style @ (ScalarStyle::Literal | ScalarStyle::Folded), anchor, tag), span))
                if !value.trim().is_empty() =>
            {
                reader.event(Event::Scalar(value, style, anchor, tag), Span::from_yaml(span).without_indicator(&lines))
            }
            Ok((event, span)) => reader.event(event, Span::from_yaml(span)),
            Err(error) => {
                let span = Span::point(error.marker().line().max(1), error.marker().col());
                Err(Box::new(super::syntax::explain(text, span, error.info())))
            }
        };
        if let Err(problem) = result {
            problems.push(*problem);
            return None;
        }
        if reader.problems.len() >= limits::ERRORS {
            return None;
        }
    }
    if reader.root.is_none() {
        reader.problems.push(
            Diagnostic::new(Code::EMPTY, Span::START, msg!("the inventory is empty"))
                .help(msg!("Set at least `cluster`, `nodes` and `vip`. `quorate init` creates an inventory.")),
        );
    }
    reader.root
}

struct Reader<'a> {
    /// The open lists and mappings, each with the id of its anchor. The id 0 means that it has none.
    stack: Vec<(Frame, usize)>,
    root: Option<Tree>,
    /// Where the current document begins.
    document: Span,
    /// The values of the anchors by id. `None` if anchors are refused.
    anchored: Option<BTreeMap<usize, Tree>>,
    values: usize,
    bytes: usize,
    problems: &'a mut Vec<Diagnostic>,
}

/// An error after which the rest of the file is not read.
type Fatal = Box<Diagnostic>;

impl Reader<'_> {
    fn event(&mut self, event: Event<'_>, span: Span) -> Result<(), Fatal> {
        match event {
            Event::DocumentStart(_) => self.document = span,
            Event::Alias(anchor) => self.alias(anchor, span)?,
            Event::Scalar(text, style, anchor, tag) => {
                if text.contains(UNDECODED) {
                    return Err(Box::new(super::syntax::unknown_encoding(span)));
                }
                self.begin(anchor, tag.as_deref(), text.len(), span)?;
                let plain = style == ScalarStyle::Plain && tag.is_none_or(|tag| tag.suffix != "str");
                self.finish(Tree { node: Node::Scalar { text: text.into_owned(), plain }, span }, anchor)?;
            }
            Event::SequenceStart(anchor, tag) => {
                self.begin(anchor, tag.as_deref(), 0, span)?;
                self.stack.push((Frame::List(Vec::new(), span), anchor));
            }
            Event::MappingStart(anchor, tag) => {
                self.begin(anchor, tag.as_deref(), 0, span)?;
                self.stack.push((Frame::Map(OpenMap { span, ..OpenMap::default() }), anchor));
            }
            Event::SequenceEnd | Event::MappingEnd => match self.stack.pop() {
                Some((Frame::List(items, span), anchor)) => {
                    self.finish(Tree { node: Node::List(items), span }, anchor)?;
                }
                Some((Frame::Map(OpenMap { mut entries, span, mut seen, merged, .. }), anchor)) => {
                    entries
                        .extend(merged.into_iter().filter(|one| seen.insert(one.key.clone(), one.key_span).is_none()));
                    self.finish(Tree { node: Node::Map(entries), span }, anchor)?;
                }
                None => {}
            },
            _ => {}
        }
        Ok(())
    }

    /// Checks the anchor and the tag of a new value, and counts it.
    fn begin(&mut self, anchor: usize, tag: Option<&Tag>, bytes: usize, span: Span) -> Result<(), Fatal> {
        if anchor != 0 && self.anchored.is_none() {
            return Err(Box::new(Diagnostic::new(
                Code::ALIAS,
                span,
                msg!("YAML anchors are not allowed in this file"),
            )));
        }
        let is_standard = |tag: &Tag| {
            tag.handle == "tag:yaml.org,2002:" && ["str", "int", "float", "bool", "seq", "map"].contains(&&*tag.suffix)
        };
        // The tag is not shown: it may be an unquoted password.
        if tag.is_some_and(|tag| !is_standard(tag)) {
            return Err(Box::new(super::syntax::unsupported_tag(span)));
        }
        self.count((1, bytes, 0), span)
    }

    fn count(&mut self, (values, bytes, depth): (usize, usize, usize), span: Span) -> Result<(), Fatal> {
        self.values += values;
        self.bytes += bytes;
        let title = if self.stack.len() + depth > limits::DEPTH {
            msg!("the file has more than {limit} levels of nesting", limit = limits::DEPTH)
        } else if self.values > limits::VALUES {
            msg!("the file has more than {limit} keys and values", limit = limits::VALUES)
        } else if matches!(self.stack.last(), Some((Frame::Map(map), _)) if map.entries.len() >= limits::KEYS) {
            msg!("a mapping has more than {limit} keys", limit = limits::KEYS)
        } else if self.bytes > limits::EXPANDED_BYTES {
            msg!("the aliases expand to more than {limit} MiB of text", limit = limits::EXPANDED_BYTES >> 20)
        } else {
            return Ok(());
        };
        Err(Box::new(
            Diagnostic::new(Code::TOO_DEEP, span, title)
                .why(msg!("Each alias counts as a copy of its anchor's value."))
                .help(msg!(
                    "Make the file smaller. The size limits of an inventory are listed in docs/reference/inventory.md."
                )),
        ))
    }

    fn alias(&mut self, anchor: usize, span: Span) -> Result<(), Fatal> {
        let Some(value) = self.anchored.as_ref().and_then(|anchored| anchored.get(&anchor)) else {
            let title = msg!("this alias is inside the value that it refers to");
            let help = msg!("Move the alias out of the value that it refers to.");
            return Err(Box::new(Diagnostic::new(Code::ALIAS, span, title).help(help)));
        };
        let node = value.node.clone();
        self.count(value.size(), span)?;
        self.finish(Tree { node, span }, 0)
    }

    /// Adds a complete value to its parent.
    fn finish(&mut self, value: Tree, anchor: usize) -> Result<(), Fatal> {
        if let Some(anchored) = self.anchored.as_mut().filter(|_| anchor != 0) {
            anchored.insert(anchor, value.clone());
        }
        if let [.., (Frame::List(..), _), (Frame::Map(OpenMap { key: Some(Key::Named(key, span)), seen, .. }), _)] =
            &self.stack[..]
            && let Some(first) = seen.get(key).filter(|first| first.column == span.column)
        {
            let help =
                msg!("To begin another list item, write `- ` before this key. Otherwise, delete one of the two keys.");
            return Err(Box::new(duplicate(key, *span, *first).help(help)));
        }
        match self.stack.last_mut() {
            None if value.is_empty() => {}
            None if self.root.is_none() => self.root = Some(value),
            None => return Err(Box::new(super::syntax::second_document(self.document))),
            Some((Frame::List(items, _), _)) => items.push(value),
            Some((Frame::Map(map), _)) => match map.key.take() {
                None => map.key = Some(key(value, self.problems)),
                Some(Key::Merge) => merge(map, value, self.problems),
                Some(Key::Named(key, key_span)) => entry(map, Entry { key, key_span, value }, self.problems),
            },
        }
        Ok(())
    }
}

/// A mapping's key, which must be one plain word.
fn key(value: Tree, problems: &mut Vec<Diagnostic>) -> Key {
    match value.node {
        Node::Scalar { text, plain: true } if text == "<<" => Key::Merge,
        Node::Scalar { text, .. } => Key::Named(text, value.span),
        Node::List(_) | Node::Map(_) => {
            problems.push(
                Diagnostic::new(Code::KEY, value.span, msg!("a list or a mapping cannot be a key"))
                    .why(msg!("In YAML, `{{` begins a mapping. Templates such as `{{{{ name }}}}` are not expanded in an inventory."))
                    .help(msg!("Write the actual value. Quote it if it begins with a brace.")),
            );
            Key::Named(String::new(), value.span)
        }
    }
}

/// Collects the entries of a merge key, whose value is a mapping or a list of mappings.
fn merge(map: &mut OpenMap, value: Tree, problems: &mut Vec<Diagnostic>) {
    for source in if let Node::List(items) = value.node { items } else { vec![value] } {
        let kind = source.kind();
        match source.node {
            Node::Map(entries) => map.merged.extend(entries),
            _ => problems.push(
                Diagnostic::new(Code::ALIAS, source.span, msg!("the merge key `<<` requires a mapping, not {kind}"))
                    .help(msg!("Write `<<: *name` with the anchor of a mapping, or `<<: [*first, *second]`.")),
            ),
        }
    }
}

/// Adds an entry unless its key stands there already.
fn entry(map: &mut OpenMap, entry: Entry, problems: &mut Vec<Diagnostic>) {
    if entry.key.is_empty() {
        // An empty key stands for one that was reported already, or for `: value`.
        if !problems.iter().any(|problem| problem.is_at(entry.key_span)) {
            problems.push(
                Diagnostic::new(Code::KEY, entry.key_span, msg!("a key is missing before the colon"))
                    .help(msg!("Write `key: value`. If the colon is part of a value, quote the value.")),
            );
        }
        return;
    }
    if let Some(first) = map.seen.get(&entry.key) {
        let help = msg!("Delete one of the two keys, or merge their contents.");
        problems.push(duplicate(&entry.key, entry.key_span, *first).help(help));
        return;
    }
    map.seen.insert(entry.key.clone(), entry.key_span);
    map.entries.push(entry);
}

fn duplicate(key: &str, span: Span, first: Span) -> Diagnostic {
    Diagnostic::new(Code::DUPLICATE_KEY, span, msg!("duplicate key `{key}`", key = show(key)))
        .label(msg!("set again here"))
        .also(first, msg!("first set here"))
        .why(msg!("YAML does not define which value applies when a key appears twice."))
}

/// Text from the inventory as it may stand in a message: short, and without anything a terminal would obey.
pub(super) fn show(text: &str) -> String {
    const LONGEST: usize = 60;
    let shown: String = text.chars().take(LONGEST).flat_map(char::escape_debug).collect();
    let shown = shown.replace("\\'", "'").replace("\\\"", "\"");
    if text.chars().count() > LONGEST { format!("{shown}…") } else { shown }
}
