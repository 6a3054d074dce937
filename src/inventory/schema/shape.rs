//! Checks the parsed YAML against the schema: reports unknown keys, wrong types and values out of range, and converts the rest into typed
//! values that know their lines.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;

use super::advice::{self, closest};
use super::kind::{is_off_word, switch};
use super::words::Refusal;
use super::{Field, Kind, Word, entry_choices, unsupported};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::secret_words::{is_secret_key, is_secret_parameter};
use crate::inventory::text::swallowed_separator;
use crate::inventory::tree::{Entry, Node, Span, Tree, show};
use crate::inventory::value::{Data, NoBackups, NoVip, Value};
use crate::inventory::{limits, parameter, syntax};
use crate::message::{Message, ToMessage, msg};

/// After this many errors "did you mean …?" is offered no more: comparing words takes time.
const MOST_GUESSES: usize = 50;

/// The walk over a tree, and what it finds.
#[derive(Debug, Default)]
pub(in crate::inventory) struct Shaper {
    /// What is wrong.
    pub(in crate::inventory) problems: Vec<Diagnostic>,
    /// Paths whose value is missing here because it was refused: rules about them have nothing to judge.
    pub(in crate::inventory) refused: BTreeSet<String>,
    /// The inventory's folder, at which relative paths start.
    pub(in crate::inventory) folder: PathBuf,
}

impl Shaper {
    /// Reads one value of the given kind; `None` after a refusal.
    pub(in crate::inventory) fn value(&mut self, tree: &Tree, kind: &Kind, path: &str) -> Option<Value> {
        let before = self.problems.len();
        let data = self.data(tree, kind, path);
        if data.is_none() || (self.problems.len() > before && !matches!(kind, Kind::Section(_) | Kind::Short(..))) {
            self.refused.insert(path.to_owned());
        }
        let is_quoted = matches!(tree.node, Node::Scalar { plain: false, .. });
        data.map(|data| Value { data, span: tree.span, is_quoted })
    }

    fn data(&mut self, tree: &Tree, kind: &Kind, path: &str) -> Option<Data> {
        if self.problems.len() >= limits::ERRORS || is_open_braces(tree, &self.problems) {
            return None;
        }
        if is_template(tree) {
            self.problems.push(
                Diagnostic::new(
                    Code::KEY,
                    tree.span,
                    msg!("`{path}` contains a template, but templates are not expanded in an inventory"),
                )
                .help(msg!("Write the actual value.")),
            );
            return None;
        }
        if let Some(problem) = advice::missing_spaces(tree) {
            self.problems.push(problem);
            return None;
        }
        match (kind, &tree.node) {
            (_, _) if tree.is_empty() && !matches!(kind, Kind::Section(_) | Kind::Parameters) => {
                let help = if matches!(path, "vip" | "vip.address" | "balancer") {
                    entry_choices()
                } else {
                    msg!(
                        "Write a value after the colon, or delete the key to use the default. Quote `null`, `~` and text that begins with `#`."
                    )
                };
                self.problems
                    .push(Diagnostic::new(Code::NO_VALUE, tree.span, msg!("`{path}` has no value")).help(help));
                None
            }
            (Kind::Section(fields) | Kind::Short(_, fields), Node::Map(entries)) => {
                Some(self.section(tree.span, entries, fields, path))
            }
            // A group without a key is a group of defaults, as long as nothing in it is required.
            (Kind::Section(fields), _) if tree.is_empty() && !fields.iter().any(|field| field.required) => {
                Some(Data::Section(Vec::new()))
            }
            (Kind::Parameters, _) if tree.is_empty() => Some(Data::Parameters(Vec::new())),
            (_, Node::Scalar { text, .. }) if path == "backup" && is_off_word(text) => {
                Some(Data::One(NoBackups::WORD.to_owned(), Rc::new(NoBackups)))
            }
            (_, Node::Scalar { text, .. }) if path == "vip" && text.eq_ignore_ascii_case(NoVip::WORD) => {
                Some(Data::One(text.clone(), Rc::new(NoVip)))
            }
            (_, Node::Scalar { text, .. }) if path == "vip" && (text.is_empty() || switch(text) == Some(false)) => {
                let title = msg!("invalid value `{value}` for `{path}`", value = show(text));
                self.problems.push(Diagnostic::new(Code::ADDRESS, tree.span, title).help(entry_choices()));
                None
            }
            (Kind::Short(key, fields), Node::Scalar { .. }) => {
                let field = fields.iter().find(|field| field.key == *key)?;
                let value = self.value(tree, &field.kind, &format!("{path}.{key}"))?;
                Some(Data::Section(vec![(field.key, tree.span, value)]))
            }
            (Kind::List(_), Node::List(items))
                if items.len() > limits::NODE_ENTRIES && matches!(path, "nodes" | "keepalived.order") =>
            {
                let (count, limit) = (items.len(), limits::NODE_ENTRIES);
                let title = msg!("`{path}` has {count} entries, but the limit is {limit}");
                let help = msg!("List only the nodes of one cluster.");
                self.problems.push(Diagnostic::new(Code::TOO_DEEP, tree.span, title).help(help));
                None
            }
            (Kind::List(item), Node::List(items)) => Some(Data::List(
                items
                    .iter()
                    .enumerate()
                    .filter_map(|(index, tree)| self.value(tree, item, &format!("{path}[{index}]")))
                    .collect(),
            )),
            (Kind::Parameters, Node::Map(entries)) => Some(self.parameters(entries, path)),
            (_, Node::Scalar { text, plain }) => {
                let swallowed = swallowed_separator(text).filter(|_| *plain);
                let refusal = |reason: Message| Refusal {
                    code: Code::TEXT,
                    reason,
                    help: Some(msg!("If the value is correct as written, quote it.")),
                };
                let refusal = match kind.read(text, path, &self.folder) {
                    Ok(None) => return self.wrong_type(tree, kind, path),
                    Err(refusal) => refusal,
                    Ok(Some(_)) if swallowed.is_some() => {
                        refusal(msg!("YAML reads the value of `{path}` as `{value}`", value = show(text)))
                    }
                    // YAML joins a line that is indented too deeply to the value above it.
                    Ok(Some(_))
                        if *plain
                            && matches!(kind, Kind::Text(Word::Object | Word::User))
                            && tree.span.end_line > tree.span.line =>
                    {
                        refusal(msg!("the value of `{path}` continues on the next line, which is indented too deeply"))
                    }
                    Ok(Some(read)) => return Some(Data::One(text.clone(), read)),
                };
                self.refuse(tree.span, swallowed, kind, path, refusal)
            }
            _ => self.wrong_type(tree, kind, path),
        }
    }

    fn wrong_type(&mut self, tree: &Tree, kind: &Kind, path: &str) -> Option<Data> {
        let key = path.rsplit('.').next().unwrap_or(path);
        // Where a mapping names the source of a secret, a single value is most likely the secret itself.
        let source = |fields: &[Field]| fields.iter().any(|field| field.key == "env_file");
        let literal = matches!(kind, Kind::Section(fields) if is_secret_key(key) || source(fields));
        if literal {
            self.problems.push(advice::literal_secret(tree.extent(), path));
            return None;
        }
        let first = if let Node::List(items) = &tree.node { items.first().unwrap_or(tree) } else { tree };
        if let Some(yaml) =
            first.text().and_then(syntax::as_yaml).filter(|_| matches!(kind, Kind::Section(_) | Kind::Parameters))
        {
            self.problems.push(syntax::assignment(first.span, yaml));
            return None;
        }
        let (expected, found) = (kind.what(), tree.kind());
        let title = if path.is_empty() {
            msg!("the inventory must be a mapping, not {found}")
        } else {
            msg!("`{path}` must be {expected}, not {found}")
        };
        // `haproxy: false` gets the same answer as `haproxy: {enabled: false}`.
        let disabled = tree.text().filter(|text| is_off_word(text)).and_then(|_| unsupported::feature(path, "enabled"));
        let help = disabled.unwrap_or_else(|| kind.how_to_write(key));
        self.problems.push(Diagnostic::new(Code::WRONG_TYPE, tree.span, title).help(help));
        None
    }

    fn section(&mut self, span: Span, entries: &[Entry], fields: &'static [Field], path: &str) -> Data {
        let mut values = Vec::new();
        for entry in entries {
            if path.is_empty() && entry.key.starts_with("x-") {
                self.secrets_in_extension(entry, &show(&entry.key));
                continue;
            }
            let path = join(path, &entry.key);
            match fields.iter().find(|field| field.key == entry.key) {
                Some(field) => {
                    let before = self.problems.len();
                    if let Some(value) = self.value(&entry.value, &field.kind, &path) {
                        values.push((field.key, entry.key_span, value));
                    }
                    let single = match &entry.value.node {
                        Node::List(items) if items.len() == 1 => items.first().and_then(Tree::text),
                        _ => entry.value.text(),
                    };
                    if let (Some([problem]), Some(text)) = (self.problems.get_mut(before..), single) {
                        problem.suggest(advice::for_refused_value(text, field, fields));
                    }
                }
                None => self.unknown_key(entry, fields, &path),
            }
        }
        for field in fields.iter().filter(|field| field.required) {
            if !entries.iter().any(|entry| entry.key == field.key) {
                let path_of_key = join(path, field.key);
                let title = msg!("required key `{key}` is missing", key = path_of_key);
                self.problems.push(
                    Diagnostic::new(Code::MISSING_KEY, span, title)
                        .why(field.doc.to_message())
                        .help(field.kind.how_to_write_required(field)),
                );
                self.refused.insert(path_of_key);
            }
        }
        Data::Section(values)
    }

    /// Reports passwords below an `x-` key. The schema ignores these keys, but the hosts keep a copy of the whole inventory.
    fn secrets_in_extension(&mut self, entry: &Entry, path: &str) {
        let children = match &entry.value.node {
            Node::List(items) => items.as_slice(),
            Node::Map(_) => std::slice::from_ref(&entry.value),
            Node::Scalar { .. } => {
                let is_secret = is_secret_parameter(&entry.key.to_ascii_lowercase());
                if is_secret && !entry.value.is_empty() && self.problems.len() < limits::ERRORS {
                    self.problems.push(advice::literal_secret(entry.value.span, path));
                }
                return;
            }
        };
        for child in children {
            let Node::Map(entries) = &child.node else { continue };
            for entry in entries {
                self.secrets_in_extension(entry, &join(path, &entry.key));
            }
        }
    }

    fn unknown_key(&mut self, entry: &Entry, fields: &[Field], path: &str) {
        if self.problems.len() >= limits::ERRORS {
            return;
        }
        self.refused.insert(path.to_owned());
        let known: Vec<&str> = fields.iter().map(|field| field.key).collect();
        let close = (self.problems.len() < MOST_GUESSES).then(|| closest(&entry.key, &known)).flatten();
        // A misspelt `pasword` holds a secret too, and so does whatever stands among the secrets.
        let secret = [Some(entry.key.as_str()), close].into_iter().flatten().any(is_secret_key);
        if secret && !matches!(entry.value.node, Node::Map(_)) && !entry.value.is_empty() {
            self.problems.push(advice::literal_secret(entry.value.extent(), path));
            return;
        }
        let help = advice::unknown_key(entry, close, fields, path);
        let key = show(&entry.key);
        let title = match path.rsplit_once('.') {
            Some((section, _)) => msg!("unknown key `{key}` in `{section}`"),
            None => msg!("unknown key `{key}` in the inventory"),
        };
        let problem = Diagnostic::new(Code::UNKNOWN_KEY, entry.key_span, title).help(help);
        let among_secrets = path.starts_with("secrets.") || path.contains(".password.");
        self.problems.push(if among_secrets { problem.hide_at(entry.value.extent()) } else { problem });
    }

    fn refuse(
        &mut self,
        span: Span,
        swallowed: Option<Message>,
        kind: &Kind,
        path: &str,
        refusal: Refusal,
    ) -> Option<Data> {
        let key = path.rsplit('.').next().unwrap_or(path);
        let help = match refusal.help {
            Some(_) if refusal.code == Code::ADDRESS && path.starts_with("migrate.source") => {
                msg!("Write only the IP address or DNS name. The port of the source belongs in `migrate.port`.")
            }
            help => help.unwrap_or_else(|| kind.how_to_write(key)),
        };
        let mut problem = Diagnostic::new(refusal.code, span, refusal.reason);
        problem = match swallowed {
            Some(why) => {
                let delete = msg!("Delete the non-ASCII character, or replace it with its ASCII equivalent.");
                problem.why(why).help(Message::sentences([delete, help]))
            }
            None => problem.help(help),
        };
        self.problems.push(if refusal.code == Code::LITERAL_SECRET { problem.hide() } else { problem });
        None
    }

    fn parameters(&mut self, entries: &[Entry], path: &str) -> Data {
        let mut parameters = Vec::new();
        let mut seen = BTreeMap::new();
        for entry in entries {
            if self.problems.len() >= limits::ERRORS {
                break;
            }
            let name = entry.key.to_ascii_lowercase();
            let path = join(path, &name);
            if let Some(first) = seen.insert(name, entry.key_span) {
                self.problems.push(
                    Diagnostic::new(Code::DUPLICATE_KEY, entry.key_span, msg!("`{path}` is set twice"))
                        .also(first, msg!("first set here"))
                        .why(msg!("PostgreSQL ignores case in parameter names."))
                        .help(msg!("Delete one of the two lines.")),
                );
                continue;
            }
            match parameter::read(entry, &path) {
                Ok(parameter) => parameters.push(parameter),
                Err(problem) => {
                    self.refused.insert(path);
                    self.problems.push(*problem);
                }
            }
        }
        Data::Parameters(parameters)
    }
}

/// Whether `{{ name }}` without quotes stands there: a mapping whose key was refused for being one itself.
fn is_open_braces(tree: &Tree, problems: &[Diagnostic]) -> bool {
    matches!(&tree.node, Node::Map(entries) if entries.is_empty())
        && problems.iter().any(|problem| problem.code == Code::KEY && problem.primary.span.line == tree.span.line)
}

/// Whether `{{ name }}` stands in a text.
fn is_template(tree: &Tree) -> bool {
    matches!(&tree.node, Node::Scalar { text, .. } if [("{{", "}}"), ("{%", "%}")].iter().any(|(open, close)| text.contains(open) && text.contains(close)))
}

fn join(path: &str, key: &str) -> String {
    let key = show(key);
    if path.is_empty() { key } else { format!("{path}.{key}") }
}
