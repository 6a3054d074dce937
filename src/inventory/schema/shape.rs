//! Checks the parsed YAML against the schema: reports unknown keys, wrong types and values out of range, and converts the rest into typed
//! values that know their lines.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use similar::get_close_matches;

use super::words::Refusal;
use super::{Field, Kind, Word, foreign};
use crate::cluster::SecretName;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::secret_words::{is_secret_key, is_secret_parameter};
use crate::inventory::text::swallowed_separator;
use crate::inventory::tree::{Entry, Node, Span, Tree, show};
use crate::inventory::value::{Data, Value};
use crate::inventory::{limits, parameter, syntax};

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
        data.map(|data| Value { data, span: tree.span })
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
                    format!("`{path}` holds a template, and nothing is replaced in an inventory"),
                )
                .why("braces open a mapping in YAML")
                .help("write the value itself"),
            );
            return None;
        }
        match (kind, &tree.node) {
            (_, _) if tree.is_empty() && !matches!(kind, Kind::Section(_) | Kind::Parameters) => {
                self.problems.push(
                    Diagnostic::new(Code::NO_VALUE, tree.span, format!("`{path}` has no value"))
                        .help("write one behind the colon (quote `null`, `~` and text that begins with `#`), or delete the key to get the default"),
                );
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
            (Kind::Short(key, fields), Node::Scalar { .. }) => {
                let field = fields.iter().find(|field| field.key == *key)?;
                let value = self.value(tree, &field.kind, &format!("{path}.{key}"))?;
                Some(Data::Section(vec![(field.key, tree.span, value)]))
            }
            (Kind::List(_), Node::List(items))
                if items.len() > limits::NODE_ENTRIES && matches!(path, "nodes" | "keepalived.order") =>
            {
                let title = format!("`{path}` has {} entries; a cluster has 3 or 5 nodes", items.len());
                self.problems.push(Diagnostic::new(Code::VOTERS, tree.span, title).help("keep five"));
                None
            }
            (Kind::List(item @ Kind::Text(Word::Network | Word::Protection)), Node::Scalar { .. }) => {
                Some(Data::List(vec![self.value(tree, item, &format!("{path}[0]"))?]))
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
                let refusal = |reason: String| Refusal {
                    code: Code::TEXT,
                    reason,
                    help: "quote the value if it is right".to_owned(),
                };
                let refusal = match kind.read(text, &self.folder) {
                    Ok(None) => return self.wrong_type(tree, kind, path),
                    Err(refusal) => refusal,
                    Ok(Some(_)) if swallowed.is_some() => refusal(format!("is `{}`", show(text))),
                    // YAML joins a line that is indented too deeply to the value above it.
                    Ok(Some(_))
                        if *plain
                            && matches!(kind, Kind::Text(Word::Object | Word::User))
                            && tree.span.end_line > tree.span.line =>
                    {
                        refusal("continues on the next line, which is indented too deeply".to_owned())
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
            self.literal_secret(tree.extent(), path);
            return None;
        }
        let first = if let Node::List(items) = &tree.node { items.first().unwrap_or(tree) } else { tree };
        if let Some(yaml) =
            first.text().and_then(syntax::as_yaml).filter(|_| matches!(kind, Kind::Section(_) | Kind::Parameters))
        {
            self.problems.push(syntax::assignment(first.span, yaml));
            return None;
        }
        self.problems.push(
            Diagnostic::new(
                Code::WRONG_TYPE,
                tree.span,
                format!("{} takes {}, not {}", owner(path), kind.what(), tree.kind()),
            )
            .help(kind.how_to_write(key)),
        );
        None
    }

    /// Reports a secret that stands in the file; its value is in no message.
    fn literal_secret(&mut self, span: Span, path: &str) {
        let place = match path.rsplit_once('.') {
            // It has no place in the secrets file.
            Some(("artifacts", _)) => {
                self.problems.push(
                    Diagnostic::new(Code::LITERAL_SECRET, span, format!("`{path}` holds a secret in clear text"))
                        .hide()
                        .why("inventories are shared and committed; who reads this file could log in")
                        .help("write {file: PATH}, {env_file: VARIABLE} or {command: [WORD, …]}. If this file was ever committed, change the secret"),
                );
                return;
            }
            Some((owner, "password")) if owner.rsplit('.').next() == Some("ssh") => {
                self.problems.push(
                    Diagnostic::new(Code::LITERAL_SECRET, span, "ssh logs in by key here, never by password")
                        .hide()
                        .help("`ssh-copy-id USER@HOST` puts your key on a host; then delete this line, and change the password if this file was ever committed"),
                );
                return;
            }
            Some(("secrets", name)) => format!(" as `{name}: …`"),
            Some((role, "password")) if role.contains(".roles[") => " as `role_NAME: …`".to_owned(),
            _ => {
                let keys: Vec<String> = SecretName::BUILT_IN.iter().map(SecretName::key).collect();
                format!(" under its key ({}, or role_NAME for a role)", keys.join(", "))
            }
        };
        self.problems.push(
            Diagnostic::new(Code::LITERAL_SECRET, span, format!("`{path}` holds a secret in clear text"))
                .hide()
                .why("inventories are shared and committed; who reads this file could log in")
                .help(format!(
                    "move it to the secrets file (0600, beside the inventory){place} and delete the key here; or write \
                     {{file: PATH}}, {{env_file: VARIABLE}} or {{command: [WORD, …]}}. If this file was ever committed, change the secret"
                )),
        );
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
                    if let Some(value) = self.value(&entry.value, &field.kind, &path) {
                        values.push((field.key, entry.key_span, value));
                    }
                }
                None => self.unknown_key(entry, fields, &path),
            }
        }
        for field in fields.iter().filter(|field| field.required) {
            if !entries.iter().any(|entry| entry.key == field.key) {
                let path_of_key = join(path, field.key);
                self.problems.push(
                    Diagnostic::new(Code::MISSING_KEY, span, format!("{} has no `{}`", owner(path), field.key))
                        .why(field.doc)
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
                    self.literal_secret(entry.value.span, path);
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
            self.literal_secret(entry.value.extent(), path);
            return;
        }
        let help = if entry.key.chars().any(|c| c.is_whitespace() && !c.is_ascii()) {
            "a full-width blank (U+3000) stands in front of it or in it; write ASCII blanks".to_owned()
        } else if let Some(instead) = foreign::instead_of(&entry.key) {
            instead.to_owned()
        } else if let Some(close) = close {
            format!("did you mean `{close}`?")
        } else if let Some(place) = foreign::parameter(&entry.key) {
            place
        } else if let Some(place) = elsewhere(&entry.key) {
            format!("`{}` belongs to {place}", entry.key)
        } else if !path.contains('.') {
            format!("known here: {}; a key that only holds anchors must begin with `x-`", known.join(", "))
        } else {
            format!("known here: {}", known.join(", "))
        };
        let owner = owner(path.rsplit_once('.').map_or("", |(owner, _)| owner));
        let title = format!("unknown key `{}` in {owner}", show(&entry.key));
        let problem = Diagnostic::new(Code::UNKNOWN_KEY, entry.key_span, title).help(help);
        let among_secrets = path.starts_with("secrets.") || path.contains(".password.");
        self.problems.push(if among_secrets { problem.hide_at(entry.value.extent()) } else { problem });
    }

    fn refuse(
        &mut self,
        span: Span,
        swallowed: Option<String>,
        kind: &Kind,
        path: &str,
        refusal: Refusal,
    ) -> Option<Data> {
        let key = path.rsplit('.').next().unwrap_or(path);
        let help = if refusal.help.is_empty() { kind.how_to_write(key) } else { refusal.help };
        let mut problem = Diagnostic::new(refusal.code, span, format!("`{path}` {}", refusal.reason));
        problem = match swallowed {
            Some(why) => problem.why(why).help(format!("delete that character or write it in ASCII; {help}")),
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
                    Diagnostic::new(Code::DUPLICATE_KEY, entry.key_span, format!("`{path}` is set twice"))
                        .also(first, "first written here")
                        .why("PostgreSQL ignores case in the names of parameters")
                        .help("keep one of the two"),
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

/// The group at a path, as a sentence names it.
fn owner(path: &str) -> String {
    if path.is_empty() { "the inventory".to_owned() } else { format!("`{path}`") }
}

fn join(path: &str, key: &str) -> String {
    let key = show(key);
    if path.is_empty() { key } else { format!("{path}.{key}") }
}

/// The known word that a misspelt one most likely means.
pub(in crate::inventory) fn closest<'a>(word: &str, known: &[&'a str]) -> Option<&'a str> {
    if word.len() > 64 {
        return None;
    }
    let lower = word.to_lowercase().replace('-', "_");
    if let Some(same) = known.iter().find(|known| **known == lower) {
        return Some(same);
    }
    // Two letters exchanged in a short word are below what counts as close.
    let exchanged = |known: &&&str| {
        let mut differ = known.bytes().zip(lower.bytes()).filter(|(left, right)| left != right);
        let first = [differ.next(), differ.next(), differ.next()];
        known.len() == lower.len() && matches!(first, [Some((a, b)), Some((c, d)), None] if a == d && b == c)
    };
    get_close_matches(lower.as_str(), known, 1, 0.7).first().or_else(|| known.iter().find(exchanged)).copied()
}

/// Where a key that is unknown here would be known: in which group of the inventory.
fn elsewhere(key: &str) -> Option<String> {
    let groups: Vec<String> = super::INVENTORY
        .iter()
        .filter(|group| group.key != "secrets")
        .filter_map(|group| match group.kind {
            Kind::Section(fields) | Kind::Short(_, fields) | Kind::List(&Kind::Section(fields)) => {
                fields.iter().any(|field| field.key == key).then(|| format!("`{}:`", group.key))
            }
            _ => None,
        })
        .chain(super::INVENTORY.iter().any(|field| field.key == key).then(|| "the top level".to_owned()))
        .collect();
    // A key such as `port` belongs to many groups; naming one would be a guess.
    (groups.len() == 1).then(|| groups.concat())
}
