//! Which keys of a file changed: its text as keys and values, whatever the daemon's own language is.
//!
//! Comments and blank lines are no keys. Values may be secrets; they are compared, never shown.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde_json::Value;

/// The keys that differ between two texts of the file at `path`, in order. Only comments differ: none.
pub fn changed(path: &str, live: &str, wanted: &str) -> Vec<String> {
    changes(path, live, wanted).into_keys().collect()
}

/// The same, each with what it was and what it becomes: nothing where it is not there, all values where it stands several times.
pub fn changes(path: &str, live: &str, wanted: &str) -> BTreeMap<String, [Vec<String>; 2]> {
    let (mut live, mut changes) = (keys(path, live), BTreeMap::new());
    for (key, wanted) in keys(path, wanted) {
        let live = live.remove(&key).unwrap_or_default();
        if live != wanted {
            let key = if same_network(&live, &wanted) {
                format!("{key} socket")
            } else if same_addresses(&live, &wanted) {
                format!("{key} scheme")
            } else if other_members(&live, &wanted) {
                format!("{key} members")
            } else if same_authority(&live, &wanted) {
                format!("second {key}")
            } else if without_loopback(&live, &wanted) {
                format!("{key} loopback")
            } else if let Some(scope) = listening_scope(&live, &wanted) {
                format!("{key} {scope}")
            } else if same_port(&live, &wanted) {
                // No key below `bind`: that row is about another port.
                format!("{key}-options")
            } else {
                key
            };
            changes.insert(if live.is_empty() { key } else { as_route_port(key) }, [live, wanted]);
        }
    }
    changes.extend(live.into_iter().map(|(key, live)| (as_route_port(key), [live, Vec::new()])));
    changes
}

/// Renames the key of a route's `bind` line that moves or goes, so that one rule covers the routes of any name.
fn as_route_port(key: String) -> String {
    let name = key.strip_prefix("listen route-").and_then(|rest| rest.strip_suffix(" bind"));
    name.map(|name| format!("route port {name}")).unwrap_or(key)
}

/// Whether two lists of URLs differ by the host's own socket alone.
fn same_network(live: &[String], wanted: &[String]) -> bool {
    let urls = |values: &[String]| {
        let urls = values.iter().flat_map(|value| value.split(','));
        urls.filter(|url| url.starts_with("http")).map(str::to_owned).collect::<BTreeSet<String>>()
    };
    let live = urls(live);
    !live.is_empty() && live == urls(wanted)
}

/// Whether two lists of URLs lead to the same places by the network, be it encrypted or not.
fn same_addresses(live: &[String], wanted: &[String]) -> bool {
    let places = |values: &[String]| {
        let urls = values.iter().flat_map(|value| value.split(','));
        let urls = urls.filter_map(|url| url.strip_prefix("http").map(|url| url.trim_start_matches('s')));
        urls.filter(|url| !url.starts_with("://127.")).map(str::to_owned).collect::<BTreeSet<String>>()
    };
    let live = places(live);
    !live.is_empty() && live == places(wanted)
}

/// Returns whether some of a list's addresses and ports are others, and not all.
fn other_members(live: &[String], wanted: &[String]) -> bool {
    let places = |values: &[String]| match values {
        [list] => serde_json::from_str::<BTreeSet<SocketAddr>>(list).unwrap_or_default(),
        _ => BTreeSet::new(),
    };
    let (live, wanted) = (places(live), places(wanted));
    !live.is_disjoint(&wanted)
}

/// Returns whether some of a file's certificates stay, and others come or go.
fn same_authority(live: &[String], wanted: &[String]) -> bool {
    wanted.iter().any(|one| one.contains("-BEGIN CERTIFICATE-") && live.contains(one))
}

/// Returns whether a list of addresses differs by the one of the host's own network alone.
fn without_loopback(live: &[String], wanted: &[String]) -> bool {
    let rest = |values: &[String]| values.iter().map(|value| value.replacen("127.0.0.1,", "", 1)).collect::<Vec<_>>();
    rest(live) == rest(wanted)
}

/// Returns the new scope of a listening address that keeps its port, and changes to or from the wildcard address.
fn listening_scope(live: &[String], wanted: &[String]) -> Option<&'static str> {
    let address = |values: &[String]| match values {
        [text] => text.trim_matches('"').replacen("127.0.0.1,", "", 1).parse::<SocketAddr>().ok(),
        _ => None,
    };
    let (live, wanted) = (address(live)?, address(wanted)?);
    let is_everywhere = wanted.ip().is_unspecified();
    (live.port() == wanted.port() && live.ip().is_unspecified() != is_everywhere).then_some(if is_everywhere {
        "everywhere"
    } else {
        "own-address"
    })
}

/// Returns whether a line of HAProxy still listens at the same address and port, with other options.
fn same_port(live: &[String], wanted: &[String]) -> bool {
    let place = |values: &[String]| match values {
        [text] => text.strip_prefix("bind ").and_then(|rest| rest.split(' ').next()).map(str::to_owned),
        _ => None,
    };
    place(live).is_some() && place(live) == place(wanted)
}

/// A file's keys; a key may stand several times.
fn keys(path: &str, text: &str) -> BTreeMap<String, Vec<String>> {
    let mut keys: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let text = &super::comments::strip(path, text);
    let pairs = match path.rsplit_once('.').map(|(_, ending)| ending) {
        Some("env") => environment(text),
        Some("yml") => yaml(text),
        Some("service" | "ini") => unit(text),
        Some("cfg") => sections(text),
        Some("conf") => blocks(text),
        Some("pem") => certificates(text),
        _ => vec![("text".to_owned(), text.to_owned())],
    };
    for (key, value) in pairs {
        keys.entry(key).or_default().push(value);
    }
    keys
}

/// The lines that say something.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| {
        let line = line.trim_start();
        !line.is_empty() && !line.starts_with(['#', '!', ';'])
    })
}

/// Certificates and keys, one after the other.
fn certificates(text: &str) -> Vec<(String, String)> {
    let mut one = String::new();
    let mut all = Vec::new();
    for line in lines(text) {
        one.extend([line, "\n"]);
        if line.starts_with("-----END") {
            all.push(std::mem::take(&mut one));
        }
    }
    all.extend((!one.is_empty()).then_some(one));
    all.into_iter().map(|one| ("certificate".to_owned(), one)).collect()
}

/// `KEY=value`.
fn environment(text: &str) -> Vec<(String, String)> {
    lines(text).map(|line| line.split_once('=').unwrap_or((line, ""))).map(owned).collect()
}

/// `[Section]` and `Key=value`, as in systemd's units and PgBouncer's configuration.
fn unit(text: &str) -> Vec<(String, String)> {
    let mut section = "";
    let mut pairs = Vec::new();
    for line in lines(text).map(str::trim) {
        if line.starts_with('[') {
            section = line;
        } else {
            let (key, value) = line.split_once('=').unwrap_or((line, ""));
            pairs.push((format!("{section} {}", key.trim_end()), value.to_owned()));
        }
    }
    pairs
}

/// HAProxy's sections begin at the margin; a key is the section and the line's first words.
fn sections(text: &str) -> Vec<(String, String)> {
    let mut section = "";
    let mut pairs = Vec::new();
    for line in lines(text) {
        if line.starts_with(char::is_whitespace) {
            let line = line.trim();
            let named = ["option ", "timeout ", "server ", "acl ", "tcp-request "];
            let words = if named.iter().any(|start| line.starts_with(start)) { 2 } else { 1 };
            let key: Vec<&str> = line.split_whitespace().take(words).collect();
            pairs.push((format!("{section} {}", key.join(" ")), line.to_owned()));
        } else {
            section = line.trim();
        }
    }
    pairs
}

/// keepalived's blocks in braces; a key is the kinds of the blocks and the line's first word.
fn blocks(text: &str) -> Vec<(String, String)> {
    let mut open: Vec<&str> = Vec::new();
    let mut pairs = Vec::new();
    for line in lines(text).map(str::trim) {
        if let Some(head) = line.strip_suffix('{') {
            // The kind alone: the name of an instance is the cluster's.
            open.push(head.split_whitespace().next().unwrap_or(""));
        } else if line == "}" {
            open.pop();
        } else {
            let first = line.split_whitespace().next().unwrap_or("");
            // Entries of a list are values of the block, not keys. An IPv6 address can start with a letter.
            let entry = first.starts_with(|c: char| c.is_ascii_digit()) || first.contains(':');
            let key = open.iter().copied().chain((!entry).then_some(first)).collect::<Vec<_>>().join(" ");
            pairs.push((key, line.to_owned()));
        }
    }
    pairs
}

/// Dotted paths. A text that is no YAML is one key of its own: it differs from any that is.
fn yaml(text: &str) -> Vec<(String, String)> {
    let mut pairs = Vec::new();
    match serde_yaml::from_str::<Value>(text) {
        Ok(value) => flatten("", &value, &mut pairs),
        Err(_) => pairs.push(("text".to_owned(), text.to_owned())),
    }
    // Patroni's list for one role is usually an alias of the common list. A change of the rules then counts once.
    for common in ["postgresql.pg_hba", "postgresql.pg_ident"] {
        let list = pairs.iter().find(|(key, _)| key == common).map(|(_, list)| list.clone());
        for (_, value) in pairs.iter_mut().filter(|(key, _)| key != common && key.starts_with(common)) {
            if list.as_ref() == Some(value) {
                common.clone_into(value);
            }
        }
    }
    pairs
}

fn flatten(path: &str, value: &Value, pairs: &mut Vec<(String, String)>) {
    match value {
        Value::Object(map) => {
            for (key, value) in map {
                let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
                flatten(&path, value, pairs);
            }
        }
        other => pairs.push((path.to_owned(), other.to_string())),
    }
}

fn owned((key, value): (&str, &str)) -> (String, String) {
    (key.trim().to_owned(), value.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_named_by_its_key_in_each_language() {
        for (path, live, wanted, keys) in [
            ("a.env", "# x\nA=1\nB=2\n", "# y\nA=1\nB=3\nC=4\n", vec!["B", "C"]),
            ("a.yml", "a: {b: 1, c: [1]}\nd: x", "a: {b: 2, c: [1, 2]}\nd: x", vec!["a.b", "a.c"]),
            ("a.service", "[Unit]\nA=1\n[Service]\nA=1\n", "[Unit]\nA=1\n[Service]\nA=2\n", vec!["[Service] A"]),
            (
                "a.cfg",
                "defaults\n  timeout client 1s\n  timeout server 1s\nlisten x\n  bind *:1\n",
                "defaults\n  timeout client 2s\n  timeout server 1s\nlisten x\n  bind *:2\n",
                vec!["defaults timeout client", "listen x bind"],
            ),
            ("b.cfg", "listen x\n  bind *:1 a\n", "listen x\n  bind *:1 b\n", vec!["listen x bind-options"]),
            (
                "a.conf",
                "vrrp_instance a {\n  priority 1\n  virtual_ipaddress {\n    10.0.0.1/24\n  }\n}\n",
                "vrrp_instance b {\n  priority 2\n  virtual_ipaddress {\n    10.0.0.2/24\n  }\n}\n",
                vec!["vrrp_instance priority", "vrrp_instance virtual_ipaddress"],
            ),
            ("script", "a", "b", vec!["text"]),
        ] {
            assert_eq!(changed(path, live, wanted), keys, "{path}");
        }
    }

    #[test]
    fn an_option_of_a_port_costs_a_reload_and_a_new_port_more() {
        let path = crate::component::haproxy::CONFIGURATION;
        let row = |wanted: &str| {
            let text = |bind: &str| format!("listen primary\n  bind {bind}\n");
            let keys = changed(path, &text("*:5000 tcp-ut 30s"), &text(wanted));
            keys.iter()
                .filter_map(|key| crate::component::rules::of_file(path, key))
                .map(|rule| rule.id)
                .collect::<Vec<_>>()
        };
        assert_eq!(row("*:5000 transparent tcp-ut 30s"), ["haproxy.configuration"]);
        assert_eq!(row("*:5001 tcp-ut 30s"), ["haproxy.ports"]);
    }

    #[test]
    fn comments_and_order_of_keys_are_no_change() {
        assert!(changed("a.env", "# x\nA=1\nB=2", "B=2\n\n# y\nA=1").is_empty());
        assert!(changed("a.yml", "a: 1 # x\nb: 2", "b: 2\na: 1").is_empty());
        assert!(changed("a.cfg", "global\n  # x\n  a 1", "global\n  a 1\n  # y").is_empty());
    }

    #[test]
    fn what_can_not_be_read_differs_as_a_whole() {
        assert_eq!(changed("a.yml", "{", "a: 1"), ["a", "text"]);
    }
}
