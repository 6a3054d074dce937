//! Compares the protocol of HAProxy's health checks with that of Patroni's REST API.

use super::CONFIGURATION;
use crate::component::{Desired, DesiredNode, patroni};

/// Returns whether a node's HAProxy and every Patroni agree about TLS for the health checks. They can disagree if one of the two files comes
/// from an outdated custom template. A node without HAProxy always agrees.
pub fn asks_as_patroni_speaks(desired: &Desired, node: &DesiredNode) -> bool {
    fn text<'a>(node: &'a DesiredNode, path: &str) -> Option<&'a str> {
        node.files.iter().find(|file| file.path == path).map(|file| file.content.expose())
    }
    let Some(checks_with_tls) = text(node, CONFIGURATION).map(|text| text.contains(" check-ssl ")) else { return true };
    desired.nodes.values().filter_map(|node| text(node, patroni::CONFIGURATION)).all(|text| {
        let section = text.lines().skip_while(|line| *line != "restapi:").skip(1);
        let mut section = section.take_while(|line| !line.starts_with(char::is_alphabetic));
        checks_with_tls == section.any(|line| line.starts_with("  certfile:"))
    })
}
