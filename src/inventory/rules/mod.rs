//! Rules that need more than one value to judge. Each file is one subject; each rule points at all values it judged.
//!
//! Rules run although other values were refused, so that one run shows everything. A rule never judges a value that was
//! refused: the default that stands in for it would be blamed for what nobody wrote.

mod archive;
mod artifacts;
mod bucket;
mod certificate;
mod components;
mod databases;
mod direct;
mod entry;
mod extensions;
mod grants;
mod hba;
mod locales;
mod lockout;
mod memberships;
mod migration;
mod misread;
mod modules;
mod monitoring;
mod names;
mod network;
mod nodes;
mod parameter_table;
mod parameter_value;
mod parameters;
mod pooler;
mod ports;
mod replicas;
mod roles;
mod routes;
mod secrets;
mod site;
mod slots;
mod storage;
mod units;
mod unused;
mod versions;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

pub(super) use bucket::read_ca_file;
pub(super) use certificate::chain;
pub(super) use network::unusable;
pub(super) use parameter_table::is_parameter;
pub use parameter_table::parameter_definitions;
pub(super) use parameter_value::plain;

use super::build;
use super::diagnostic::{Code, Diagnostic};
use super::schema::{self, Written};
use super::tree::Span;
use super::value::{Data, Value, get, key_span, list, text};
use crate::cluster::{Cluster, NodeRole};
use crate::message::{Message, Phrase, ToMessage, msg};

/// What rules look at, and where they put what they find.
pub(super) struct Context<'a> {
    /// The values as written, with their places.
    root: &'a Value,
    /// Each of those values with its row of the table.
    written: &'a [Written<'a>],
    /// The same with defaults.
    cluster: &'a Cluster,
    /// Paths whose value was refused.
    refused: &'a BTreeSet<String>,
    /// How files of the operator's machine are looked at.
    look: Look,
    problems: Vec<Diagnostic>,
    /// The number of searches for a similar name so far.
    suggestions: Cell<usize>,
}

/// Reads a file that the inventory names, or says why it can't be read. Where nothing is read, it finds nothing wrong.
pub(super) type Look = fn(&Path) -> Result<Option<String>, Message>;

/// Runs all rules.
pub(super) fn check(root: &Value, cluster: &Cluster, refused: &BTreeSet<String>, look: Look) -> Vec<Diagnostic> {
    let written = &schema::written(root);
    let mut context =
        Context { root, written, cluster, refused, look, problems: Vec::new(), suggestions: Cell::new(0) };
    for rule in [
        roles::check,
        nodes::check,
        entry::check,
        direct::check,
        network::check,
        ports::check,
        monitoring::check,
        components::check,
        pooler::check,
        versions::check,
        parameters::check,
        archive::check,
        bucket::check,
        hba::check,
        memberships::check,
        locales::check,
        databases::check,
        extensions::check,
        modules::check,
        misread::check,
        slots::check,
        storage::check,
        secrets::check,
        artifacts::check,
        certificate::check,
        site::check,
        migration::check,
        replicas::check,
        routes::check,
        grants::check,
        units::check,
        unused::check,
        names::check,
    ] {
        rule(&mut context);
    }
    context.problems
}

/// An entry of `nodes`. Unlike [`Cluster::nodes`], these include the nodes whose name or address is invalid.
struct WrittenNode<'a> {
    value: &'a Value,
    /// The node's name, or its position in the list if the name is invalid.
    name: String,
    roles: BTreeSet<NodeRole>,
    /// False if `roles` or one of its items is invalid.
    has_known_roles: bool,
}

impl WrittenNode<'_> {
    fn has_role(&self, role: NodeRole) -> bool {
        self.roles.contains(&role)
    }

    /// Returns the place of the node's roles, or of the node if it has the default roles.
    fn roles_span(&self) -> Span {
        get(Some(self.value), "roles").unwrap_or(self.value).span
    }
}

impl<'a> Context<'a> {
    /// Returns the entries of `nodes` in the order of the file.
    fn written_nodes(&self) -> Vec<WrittenNode<'a>> {
        let has_vip = self.cluster.vip().is_some();
        // An entry that is not a mapping is missing from the list, but counts in the paths.
        let paths = (0..).map(|index| format!("nodes[{index}]")).filter(|path| !self.refused.contains(path));
        let node = |(value, path): (&'a Value, String)| WrittenNode {
            value,
            roles: build::roles(Some(value), has_vip),
            has_known_roles: self.known(&[&format!("{path}.roles")]),
            name: text(Some(value), "name").map_or(path, str::to_owned),
        };
        list(Some(self.root), "nodes").iter().zip(paths).map(node).collect()
    }

    /// The value at a path such as `timings.ttl`, if it is written.
    fn value(&self, path: &str) -> Option<&Value> {
        path.split('.').try_fold(self.root, |value, key| get(Some(value), key))
    }

    /// Whether none of these paths, nor anything below them, was refused.
    fn known(&self, paths: &[&str]) -> bool {
        !paths.iter().any(|path| {
            let below = |separator: char| {
                let prefix = format!("{path}{separator}");
                self.refused.range(prefix.clone()..).next().is_some_and(|refused| refused.starts_with(&prefix))
            };
            // A group that was refused takes its keys along.
            let mut groups = path.match_indices('.').filter_map(|(end, _)| path.get(..end));
            self.refused.contains(*path) || below('.') || below('[') || groups.any(|group| self.refused.contains(group))
        })
    }

    /// A finding about several keys, at the first that is written; the others are shown too.
    fn about(&self, code: Code, paths: &[&str], title: Message) -> Diagnostic {
        let mut written = paths.iter().filter_map(|path| self.place(path));
        let mut problem = Diagnostic::new(code, written.next().unwrap_or(Span::START), title);
        for span in written {
            problem = problem.also(span, Message::default());
        }
        problem
    }

    /// Where a path is written: the value, or the key of a group or list.
    fn place(&self, path: &str) -> Option<Span> {
        let value = self.value(path)?;
        let (group, key) =
            path.rsplit_once('.').map_or((Some(self.root), path), |(group, key)| (self.value(group), key));
        match value.data {
            Data::Section(_) | Data::List(_) | Data::Parameters(_) => key_span(group, key),
            Data::One(..) => Some(value.span),
        }
    }

    fn report(&mut self, problem: Diagnostic) {
        self.problems.push(problem);
    }

    /// Reports every text that stands in the list a second time.
    fn twice(
        &mut self,
        items: &[(String, Span)],
        code: Code,
        title: impl Fn(&str) -> Message,
        why: Phrase,
        help: Phrase,
    ) {
        let mut seen: BTreeMap<&str, Span> = BTreeMap::new();
        for (text, span) in items {
            match seen.get(text.as_str()) {
                Some(first) => self.report(
                    Diagnostic::new(code, *span, title(text))
                        .label(msg!("repeated here"))
                        .also(*first, msg!("first used here"))
                        .why(why.to_message())
                        .help(help.to_message()),
                ),
                None => {
                    seen.insert(text, *span);
                }
            }
        }
    }
}
