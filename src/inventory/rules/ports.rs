//! Ports: every service runs on every node.

use std::collections::BTreeMap;

use super::Context;
use crate::cluster::Endpoint;
use crate::inventory::diagnostic::Code;
use crate::message::{Message, Phrase, msg};

pub(super) fn check(context: &mut Context<'_>) {
    let cluster = context.cluster;
    let mut seen: BTreeMap<u16, (&str, Phrase)> = BTreeMap::new();
    for endpoint in Endpoint::ALL {
        let (path, name, port) = (endpoint.key(), endpoint.title(), cluster.port(endpoint));
        let Some((first_path, first_name)) = seen.get(&port).copied() else {
            seen.insert(port, (path, name));
            continue;
        };
        if !context.known(&[path, first_path]) {
            continue;
        }
        let key = |path: &str| match context.value(path) {
            Some(_) => Message::verbatim(format!("`{path}`")),
            None => msg!("`{path}` (default: {port})"),
        };
        let title = msg!("{first_name} and {name} are both {port}");
        let problem = context
            .about(Code::PORTS, &[path, first_path], title)
            .why(msg!("Every node runs all services, and two services cannot listen on the same port."))
            .help(msg!("Set {first} or {second} to another port.", first = key(first_path), second = key(path)));
        context.report(problem);
    }
}
