//! The inventory and the secrets that `quorate adopt inspect` writes.
//!
//! As in `import.rs`, each value is one line, and a line that the inventory's own rules reject becomes a comment. The findings then
//! report the difference from the hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::import::{self, Imported, quoted};
use super::secrets_file::unfit;
use super::{Diagnostics, SecretError, load_text, random_secret, with_recovered_secrets};
use crate::cluster::{
    Cluster, EntryAddress, NodeName, NodeRole, REPLICATION_ROLE, REWIND_ROLE, Readers, SUPERUSER, Secret, SecretName,
    UNKNOWN_PASSWORD,
};
use crate::existing::{Existing, ExistingHost, NO_LAG_LIMIT, Target, is_confidential, size};

/// The top-level keys in the order of the file.
const ORDER: &str =
    "cluster nodes vip balancer ssh tls firewall durability timings etcd patroni haproxy keepalived postgresql";

/// What the user has chosen, since the hosts cannot tell it.
pub struct AdoptionChoices {
    /// The name of a cluster without Patroni.
    pub name: String,
    /// The entry address of a cluster without keepalived.
    pub entry: EntryAddress,
    /// The keys of the section `ssh`, with their values.
    pub ssh: Vec<(&'static str, String)>,
    /// The same for each node.
    pub ssh_of_nodes: BTreeMap<NodeName, Vec<(&'static str, String)>>,
}

struct Line {
    /// The lines above it that open its sections.
    sections: Vec<String>,
    text: String,
    is_required: bool,
    rejection: Option<String>,
}

#[derive(Default)]
struct Draft(Vec<Line>);

fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(|letter: char| letter.is_ascii_alphanumeric() || letter == '/')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-./".contains(letter));
    if is_plain && text != "null" { text.to_owned() } else { quoted(text) }
}

impl Draft {
    /// Adds a line below the sections in `path`, which are separated by dots, unless it has the same key as an earlier one.
    fn add(&mut self, node: Option<&NodeName>, path: &str, text: String) -> Option<&mut Line> {
        let node =
            node.into_iter().flat_map(|name| ["nodes:".to_owned(), format!("- name: {}", scalar(name.as_str()))]);
        let sections: Vec<String> = node.chain(path.split_terminator('.').map(|name| format!("{name}:"))).collect();
        let key = text.split_inclusive(": ").next().filter(|key| !key.starts_with('-'));
        if key.is_some_and(|key| self.0.iter().any(|line| line.sections == sections && line.text.starts_with(key))) {
            return None;
        }
        // A line goes after the last one that shares the most sections with it.
        let shared = |line: &Line| line.sections.iter().zip(&sections).take_while(|(one, other)| one == other).count();
        let last = self.0.iter().enumerate().max_by_key(|(_, line)| shared(line));
        let index = last.map_or(0, |(index, _)| index + 1);
        self.0.insert(index, Line { sections, text, is_required: false, rejection: None });
        self.0.get_mut(index)
    }

    fn set(&mut self, node: Option<&NodeName>, key: &str, value: &str) -> Option<&mut Line> {
        let (path, key) = key.rsplit_once('.').unwrap_or(("", key));
        self.add(node, path, format!("{key}: {value}"))
    }

    fn require(&mut self, node: Option<&NodeName>, key: &str, value: &str) {
        if let Some(line) = self.set(node, key, value) {
            line.is_required = true;
        }
    }

    fn nodes(&mut self, existing: &Existing, choices: &AdoptionChoices, has_vip: bool) {
        let roles = existing.roles(has_vip);
        let are_default = roles.iter().all(|roles| *roles == NodeRole::defaults(has_vip));
        for (host, roles) in existing.hosts.iter().zip(&roles) {
            let node = Some(&host.name);
            self.require(
                node,
                "address",
                &scalar(&existing.address(host).map_or_default(|address| address.to_string())),
            );
            if !are_default {
                self.require(
                    node,
                    "roles",
                    &format!("[{}]", roles.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(", ")),
                );
            }
            for (key, value) in choices.ssh_of_nodes.get(&host.name).into_iter().flatten() {
                self.require(node, &format!("ssh.{key}"), &scalar(value));
            }
        }
    }

    fn routes(&mut self, existing: &Existing) {
        let main: Vec<u16> = existing.main_routes().into_iter().flatten().map(|route| route.port).collect();
        for (proxy, route) in existing.routes().into_iter().filter(|(_, route)| !main.contains(&route.port)) {
            let Target::Readers(readers) = route.target else { continue };
            let nodes = existing.route_servers(proxy, route).0;
            let names: Vec<String> = nodes.iter().map(|name| scalar(name.as_str())).collect();
            let limited = if nodes.len() < existing.servers().len() {
                format!(", nodes: [{}]", names.join(", "))
            } else {
                String::new()
            };
            let kind = if readers == Readers::Any { "reads" } else { readers.as_str() };
            let (port, lag) = (route.port, size(route.max_lag.unwrap_or(NO_LAG_LIMIT)));
            let keys = [
                format!("name: {kind}_{port}"),
                format!("port: {port}"),
                format!("to: {readers}"),
                format!("max_lag: {lag}"),
            ];
            self.add(None, "haproxy.routes", format!("- {{{}{limited}}}", keys.join(", ")));
        }
    }

    /// A parameter belongs to the cluster if all servers have the same value, and otherwise to the nodes that have it.
    fn parameters(&mut self, existing: &Existing) {
        let servers = existing.servers();
        let all: Vec<(&ExistingHost, _)> = servers.iter().map(|(host, _)| (*host, existing.parameters(host))).collect();
        let nodes = if existing.has_members() { servers.len() } else { existing.hosts.len() };
        for (host, parameters) in &all {
            for (name, value) in parameters {
                let is_shared = all.iter().all(|(_, other)| other.get(name) == Some(value));
                let (node, path) =
                    if is_shared { (None, "postgresql.parameters") } else { (Some(&host.name), "parameters") };
                // A limit that is too low is an obstacle. The slots must not be left out because of it.
                let least = (name == "max_replication_slots").then(|| existing.needed_slots(nodes));
                let raised = least.filter(|least| value.parse().is_ok_and(|limit: usize| limit < *least));
                let value = raised.map_or_else(|| value.clone(), |limit| limit.to_string());
                let is_number = value.parse::<i64>().is_ok_and(|number| number.to_string() == value);
                if !is_confidential(&format!("{name}={value}")) {
                    self.add(
                        node,
                        path,
                        format!("{}: {}", scalar(name), if is_number { value } else { quoted(&value) }),
                    );
                }
            }
        }
    }

    fn postgresql(&mut self, existing: &Existing) {
        let entries = existing.catalog().map_or_default(import::entries);
        let (values, objects): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.group.is_empty());
        for entry in values {
            self.add(None, "postgresql", entry.text);
        }
        if !existing.md5_roles().is_empty() {
            self.set(None, "postgresql.md5_passwords", "yes");
        }
        self.parameters(existing);
        let rules = existing.primary().map_or_default(|(_, server)| existing.rules(server).kept);
        for rule in
            rules.iter().filter(|rule| rule.split(' ').all(|word| !word.contains('=') || !is_confidential(word)))
        {
            self.add(None, "postgresql.hba", format!("- {}", quoted(rule)));
        }
        for entry in objects.into_iter().filter(|entry| entry.group != "parameters") {
            self.add(None, &format!("postgresql.{}", entry.group), entry.text);
        }
        for slot in existing.slots() {
            let keys =
                [("name", Some(&slot.name)), ("database", slot.database.as_ref()), ("plugin", slot.plugin.as_ref())];
            let keys: Vec<String> =
                keys.into_iter().filter_map(|(key, value)| Some(format!("{key}: {}", quoted(value?)))).collect();
            self.add(None, "postgresql.slots", format!("- {{{}}}", keys.join(", ")));
        }
    }

    /// Returns the text, and the index of the line of the draft on each line of the text that is no comment.
    fn render(&self) -> (String, BTreeMap<usize, usize>) {
        let mut text: Vec<String> = include_str!("starter/adopted.yml").lines().map(str::to_owned).collect();
        let (mut indexes, mut open): (_, &[String]) = (BTreeMap::new(), &[]);
        for (index, line) in self.0.iter().enumerate() {
            let shared = open.iter().zip(&line.sections).take_while(|(one, other)| one == other).count();
            let indent = "  ".repeat(line.sections.len());
            // A section without any value would be an error, so it stays closed above a comment.
            let has_value = |depth: usize| {
                self.0.iter().any(|other| {
                    other.rejection.is_none() && other.sections.get(..=depth) == line.sections.get(..=depth)
                })
            };
            let depth = (shared..line.sections.len()).find(|depth| !has_value(*depth)).unwrap_or(line.sections.len());
            text.extend((shared == 0).then(String::new));
            open = line.sections.get(..depth).unwrap_or_default();
            text.extend(open.iter().enumerate().skip(shared).map(|(depth, name)| "  ".repeat(depth) + name));
            if let Some(reason) = &line.rejection {
                text.extend([format!("{indent}# Left out: {}", quoted(reason)), format!("{indent}# {}", line.text)]);
            } else {
                text.push(indent + &line.text);
                indexes.insert(text.len(), index);
            }
        }
        (text.join("\n") + "\n", indexes)
    }
}

fn draft(existing: &Existing, choices: &AdoptionChoices) -> Draft {
    let mut draft = Draft::default();
    draft.require(None, "cluster", &scalar(existing.patroni.as_ref().map_or(&choices.name, |patroni| &patroni.scope)));
    draft.require(None, "tls", "off");
    draft.require(None, "firewall", "manage");
    let (key, value) = match (existing.vip(), &choices.entry) {
        (Some((address, _)), _) => ("vip.address", address.to_string()),
        (None, EntryAddress::Vip(vip)) => ("vip.address", vip.name.clone().unwrap_or_else(|| vip.address.to_string())),
        (None, EntryAddress::Balancer(host)) => ("balancer", host.clone()),
        (None, EntryAddress::Proxies) => ("vip", "none".to_owned()),
    };
    draft.require(None, key, &scalar(&value));
    draft.nodes(existing, choices, key == "vip.address");
    for (key, value) in &choices.ssh {
        draft.require(None, &format!("ssh.{key}"), &scalar(value));
    }
    for setting in existing.settings() {
        // All tags are off by default.
        if setting.node.is_none() || setting.value != "false" {
            draft.set(setting.node.as_ref(), setting.key, &scalar(&setting.value));
        }
    }
    draft.routes(existing);
    draft.postgresql(existing);
    draft.0.sort_by_key(|line| {
        let key = line.sections.first().unwrap_or(&line.text).split(':').next();
        ORDER.split(' ').position(|known| Some(known) == key)
    });
    draft
}

/// Returns the inventory of an existing cluster.
///
/// # Errors
/// [`Diagnostics`] if quorate cannot have such a cluster, for example because of the number of its nodes.
pub fn describe(existing: &Existing, choices: &AdoptionChoices, path: &Path) -> Result<Imported, Diagnostics> {
    let mut draft = draft(existing, choices);
    // Each round rejects at least one more line.
    loop {
        let (text, indexes) = draft.render();
        let errors = match load_text(&text, path) {
            Ok(cluster) => {
                let left_out = draft.0.iter().filter(|line| line.rejection.is_some()).count();
                return Ok(Imported { text, cluster, left_out });
            }
            Err(errors) => errors,
        };
        let mut rejected = BTreeSet::new();
        for error in errors.findings() {
            let line = indexes.get(&error.line).and_then(|index| draft.0.get_mut(*index));
            if let Some(line) = line.filter(|line| !line.is_required) {
                line.rejection = Some(error.title.to_owned());
                rejected.insert(error.line);
            }
        }
        if rejected.is_empty() {
            return Err(errors);
        }
    }
}

/// Returns the existing password for a secret. `given` is the superuser's, if the user has supplied it.
fn known_password(existing: &Existing, name: &SecretName, given: Option<&Secret>) -> Option<Secret> {
    let (host, server) = existing.primary()?;
    let member = host.member.as_ref();
    let of = |purpose: &str, role: &str| {
        member
            .filter(|member| member.role(purpose).is_none_or(|own| own == role))
            .and_then(|member| member.password(purpose))
    };
    let is_fit = |secret: &Secret| unfit(&name.key(), secret.expose()).is_none();
    match name {
        SecretName::Superuser => {
            // Patroni logs in through the socket without a password, and PostgreSQL stores a verifier as it is.
            let verifier = server
                .verifiers
                .get(SUPERUSER)
                .map(|stored| Secret::new(stored.clone()))
                .filter(Secret::hides_password);
            let known = [of("superuser", SUPERUSER), given.cloned()].into_iter().flatten().filter(is_fit);
            known.into_iter().find(|secret| server.may_have_password(SUPERUSER, secret)).or(verifier)
        }
        SecretName::Replication => of("replication", REPLICATION_ROLE).filter(is_fit),
        SecretName::Rewind => of("rewind", REWIND_ROLE).filter(is_fit),
        SecretName::RestApi => member?.api_login().map(|(_, password)| password).filter(is_fit),
        _ => None,
    }
}

/// Returns the content of a new secrets file that changes no password of an existing cluster.
///
/// # Errors
/// [`SecretError::Random`] if the operating system has no random bytes.
pub fn existing_secrets(
    existing: &Existing,
    cluster: &Cluster,
    superuser: Option<&Secret>,
) -> Result<Vec<u8>, SecretError> {
    let mut values = Vec::new();
    for name in SecretName::BUILT_IN {
        values.push((name.key(), Some(known_password(existing, &name, superuser).map_or_else(random_secret, Ok)?)));
    }
    for role in cluster.postgresql.roles.iter().filter(|role| role.login) {
        values.push((SecretName::Role(role.name.to_string()).key(), Some(Secret::new(UNKNOWN_PASSWORD.to_owned()))));
    }
    with_recovered_secrets(&cluster.secrets_file, &values)
}
