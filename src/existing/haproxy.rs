//! The configuration of an existing HAProxy.

use std::collections::BTreeMap;

use super::host::Records;
use super::{Leftover, LeftoverKind, host_and_port, is_listed};
use crate::cluster::{Readers, quantity};

/// The keywords that begin a section.
const SECTIONS: &str = "global defaults listen frontend backend resolvers userlist peers mailers program cache ring http-errors \
    log-forward fcgi-app crt-store traces";

/// The directives that concern the process, the logs or HTTP, or that quorate's configuration has too.
const HARMLESS: &str = "log log-* chroot user group uid gid daemon pidfile master-worker nbthread nbproc cpu-map ulimit-n stats \
    description node ca-base crt-base ssl-default-* ssl-dh-param-file ssl-server-verify tune.* spread-checks hard-stop-after mode retries \
    errorfile timeout default_backend";

/// The same for the directive `option`.
const OPTIONS: &str = "tcplog httplog dontlognull dontlog-normal log-health-checks logasap redispatch tcpka clitcpka srvtcpka \
    http-server-close http-keep-alive httpclose forwardfor tcp-check";

/// The options of a server that have a value, and are kept or harmless.
const SERVER_VALUES: &str = "port inter fastinter downinter fall rise maxconn on-marked-down on-marked-up init-addr init-state resolvers \
    verify ca-file slowstart id weight";

/// The servers that a port leads to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The leader.
    Primary,
    /// Servers for reads.
    Readers(Readers),
    /// It has no health check of Patroni that quorate can reproduce.
    Unknown,
}

/// A client port.
#[derive(Debug, Clone)]
pub struct OldRoute {
    /// The name of its section.
    pub section: String,
    /// The port.
    pub port: u16,
    /// The addresses that it listens on. An empty list means all.
    pub addresses: Vec<String>,
    /// Whether it listens on all IPv6 addresses.
    pub has_ipv6: bool,
    /// What its health check selects.
    pub target: Target,
    /// The lag limit of its health check, in bytes.
    pub max_lag: Option<u64>,
    /// The host and the port of each server.
    pub servers: Vec<(String, u16)>,
    /// The balancing algorithm.
    pub balance: String,
    /// The lowest `maxconn` that applies to it.
    pub max_connections: Option<u32>,
    /// Its timeouts and `inter` in whole seconds, and `fall` and `rise`, by their names.
    pub timings: BTreeMap<String, u32>,
}

/// The HAProxy of one host.
#[derive(Debug, Clone, Default)]
pub struct OldHaproxy {
    /// Its files, as a finding names them.
    pub place: String,
    /// Its ports that have servers.
    pub routes: Vec<OldRoute>,
    /// All ports that it listens on.
    pub ports: Vec<u16>,
    /// The port of its statistics page.
    pub stats_port: Option<u16>,
}

struct Section<'a> {
    kind: &'a str,
    name: &'a str,
    /// The lines of the preceding `defaults`, followed by its own.
    lines: Vec<Vec<&'a str>>,
    inherited: usize,
}

fn sections(text: &str) -> Vec<Section<'_>> {
    let mut all: Vec<Section<'_>> = Vec::new();
    for line in text.lines() {
        let words = line.split('#').next().unwrap_or_default().split_whitespace();
        let words: Vec<&str> = words.map(|word| word.trim_matches(['"', '\''])).collect();
        let Some(&kind) = words.first() else { continue };
        if is_listed(SECTIONS, kind) {
            let from = words.iter().skip_while(|word| **word != "from").nth(1);
            let defaults = all.iter().rfind(|one| one.kind == "defaults" && from.is_none_or(|name| one.name == *name));
            let inherits = from.is_some() || is_listed("listen frontend backend", kind);
            let lines = defaults.filter(|_| inherits).map_or_default(|one| one.lines.clone());
            all.push(Section { kind, name: words.get(1).copied().unwrap_or(kind), inherited: lines.len(), lines });
        } else if let Some(section) = all.last_mut() {
            section.lines.push(words);
        }
    }
    all
}

/// Reads a time, whose default unit is a millisecond, and rounds it up.
fn seconds(text: &str) -> Option<u32> {
    let text = text.strip_suffix('m').map_or_else(|| text.to_owned(), |minutes| format!("{minutes}min"));
    u32::try_from(u64::try_from(quantity::whole(&text, "ms")?).ok()?.div_ceil(1000)).ok()
}

impl Section<'_> {
    fn values<'a>(&'a self, keyword: &'a str) -> impl Iterator<Item = &'a str> {
        self.lines.iter().filter(move |line| line.first() == Some(&keyword)).filter_map(|line| line.get(1).copied())
    }
}

impl OldRoute {
    /// Reads the path of a health check. Patroni also accepts a method that is joined to it, as in `OPTIONS/master`.
    fn check(&mut self, uri: &str, left: &mut Vec<String>) {
        let (path, query) = uri.split_once('?').unwrap_or((uri, ""));
        self.target = match path.trim_end_matches('\\').split_once('/').map_or("", |(_, path)| path) {
            "" | "master" | "primary" | "leader" | "read-write" => Target::Primary,
            "replica" => Target::Readers(Readers::Replicas),
            "read-only" => Target::Readers(Readers::Any),
            "sync" | "synchronous" | "quorum" => Target::Readers(Readers::Sync),
            "async" | "asynchronous" => Target::Readers(Readers::Async),
            _ => Target::Unknown,
        };
        for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
            match quantity::whole(value, "B").filter(|_| name == "lag") {
                Some(bytes) => self.max_lag = u64::try_from(bytes).ok(),
                None => left.push(format!("httpchk {name}")),
            }
        }
    }

    fn limit(&mut self, text: &str) {
        self.max_connections =
            self.max_connections.into_iter().chain(text.parse().ok().filter(|limit| *limit > 0)).min();
    }

    fn server_options(&mut self, options: &[&str], weights: &mut Vec<String>, left: &mut Vec<String>) {
        let mut options = options.iter().copied();
        while let Some(name) = options.next() {
            let value = if is_listed(SERVER_VALUES, name) { options.next().unwrap_or_default() } else { "" };
            match name {
                "inter" => self.timings.extend(seconds(value).map(|value| (name.to_owned(), value))),
                "fall" | "rise" => self.timings.extend(value.parse().ok().map(|value| (name.to_owned(), value))),
                "maxconn" => self.limit(value),
                "weight" => weights.push(value.to_owned()),
                "check" | "check-ssl" => {}
                _ if is_listed(SERVER_VALUES, name) => {}
                // The next word may be this option's value, which is not shown.
                _ => return left.push(format!("server {name}")),
            }
        }
    }

    /// Reads the lines of a port and of its backend. Returns the directives that it did not consume.
    fn read<'a>(&mut self, lines: impl Iterator<Item = &'a Vec<&'a str>>) -> Vec<String> {
        let (mut left, mut weights) = (Vec::new(), Vec::new());
        for line in lines {
            match line.as_slice() {
                ["option", "httpchk", words @ ..] => {
                    self.check(words.iter().find(|word| word.contains('/')).unwrap_or(&"/"), &mut left);
                }
                ["http-check", "send", words @ ..] => {
                    if let Some(uri) = words.iter().skip_while(|word| **word != "uri").nth(1) {
                        self.check(uri, &mut left);
                    }
                }
                ["server", _, address, options @ ..] => {
                    let (host, port) = host_and_port(address);
                    self.servers.push((host.to_owned(), port.unwrap_or(self.port)));
                    self.server_options(options, &mut weights, &mut left);
                }
                ["default-server", options @ ..] => self.server_options(options, &mut Vec::new(), &mut left),
                ["timeout", name, value] => {
                    self.timings.extend(seconds(value).map(|value| ((*name).to_owned(), value)));
                }
                ["balance", name, ..] => (*name).clone_into(&mut self.balance),
                ["maxconn", limit] => self.limit(limit),
                ["bind", _, options @ ..] => {
                    let option = options.iter().find(|option| !is_listed("transparent v4v6", option));
                    left.extend(option.map(|option| format!("bind {option}")));
                }
                ["http-check", "expect", "status", "200"] | ["http-check", "connect", ..] => {}
                ["option", name, ..] | ["no", "option", name, ..] if is_listed(OPTIONS, name) => {}
                ["option", name, ..] => left.push(format!("option {name}")),
                [name, ..] if !is_listed(HARMLESS, name) => left.push((*name).to_owned()),
                _ => {}
            }
        }
        let is_even = weights.len() == self.servers.len() && weights.iter().all(|one| Some(one) == weights.first());
        left.extend((!weights.is_empty() && !is_even).then(|| "server weight".to_owned()));
        left
    }
}

impl OldHaproxy {
    pub(super) fn read(process: &Records, left: &mut Vec<Leftover>) -> Self {
        let text = process.files().map(|(_, text)| text).collect::<Vec<_>>().join("\n");
        let all = sections(&text);
        let mut found = Self { place: process.place(), ..Self::default() };
        let global_limit = all.iter().filter(|one| one.kind == "global").flat_map(|one| one.values("maxconn")).last();
        for section in &all {
            let backend = section.values("default_backend").last();
            let backend = all.iter().find(|one| one.kind != "frontend" && Some(one.name) == backend);
            let mut ports: BTreeMap<u16, Vec<&str>> = BTreeMap::new();
            for (address, port) in section.values("bind").flat_map(|list| list.split(',')).map(host_and_port) {
                // A socket or a range of ports gets the port 0, which no inventory has.
                ports.entry(port.unwrap_or(0)).or_default().push(address);
            }
            found.ports.extend(ports.keys());
            let has_servers =
                backend.unwrap_or(section).values("server").chain(section.values("use_backend")).next().is_some();
            let has_stats = backend.unwrap_or(section).values("stats").chain(section.values("stats")).next().is_some();
            let mut unknown = Vec::new();
            if has_servers {
                for (port, addresses) in ports {
                    let is_all = addresses.iter().any(|address| matches!(*address, "" | "*" | "0.0.0.0" | "::"));
                    let mut route = OldRoute {
                        section: section.name.to_owned(),
                        port,
                        has_ipv6: addresses.contains(&"::"),
                        addresses: addresses.into_iter().filter(|_| !is_all).map(str::to_owned).collect(),
                        target: Target::Unknown,
                        max_lag: None,
                        servers: Vec::new(),
                        balance: "roundrobin".to_owned(),
                        max_connections: global_limit.and_then(|limit| limit.parse().ok()),
                        timings: BTreeMap::new(),
                    };
                    unknown = route.read(section.lines.iter().chain(backend.into_iter().flat_map(|one| &one.lines)));
                    found.routes.push(route);
                }
            } else if is_listed("global listen frontend", section.kind) {
                found.stats_port = found.stats_port.or(ports.into_keys().next().filter(|_| has_stats));
                let names = section.lines.iter().skip(section.inherited).filter_map(|line| line.first());
                let names = names.filter(|name| !is_listed(HARMLESS, name) && !is_listed("bind maxconn option", name));
                unknown.extend(names.map(|name| (*name).to_owned()));
            } else if !is_listed("defaults backend resolvers userlist", section.kind) {
                unknown.push(section.kind.to_owned());
            }
            let leftover = |key| Leftover::new(LeftoverKind::Haproxy, &found.place, format!("{}: {key}", section.name));
            left.extend(unknown.into_iter().map(leftover));
        }
        found
    }
}
