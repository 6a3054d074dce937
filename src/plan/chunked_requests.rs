//! Finds the proxies that lack the configuration rule against CVE-2026-110354.

use std::collections::BTreeSet;

use super::Hosts;
use crate::cluster::ComponentName;
use crate::component::{Desired, DesiredNode, haproxy};
use crate::health::Finding;

/// Returns the warning of `check` and `plan`. A template is reported for every HAProxy version, because the version can change.
pub(super) fn planned(desired: &Desired, hosts: &Hosts) -> Option<Finding> {
    in_template(desired.nodes.values()).or_else(|| {
        let is_open = |name: &&_| {
            let live = hosts.get(*name).and_then(|host| host.live.get(haproxy::CONFIGURATION));
            live.is_some_and(|text| !haproxy::unprotected_frontends(text).is_empty())
        };
        let affected = desired.nodes.iter().filter(|(_, node)| is_affected(node));
        let open: Vec<_> = affected.map(|(name, _)| name).filter(is_open).collect();
        (!open.is_empty()).then(|| haproxy::hosts_lack_rule(&open))
    })
}

/// Returns the warning of `verify`: a template override lacks the rule, and the HAProxy version needs it.
pub fn unprotected_haproxy(desired: &Desired) -> Option<Finding> {
    in_template(desired.nodes.values().filter(|node| is_affected(node)))
}

fn in_template<'a>(nodes: impl Iterator<Item = &'a DesiredNode>) -> Option<Finding> {
    let files = nodes.flat_map(|node| &node.files).filter(|file| file.path == haproxy::CONFIGURATION);
    let frontends: BTreeSet<String> =
        files.flat_map(|file| haproxy::unprotected_frontends(file.content.expose())).collect();
    (!frontends.is_empty()).then(|| haproxy::template_lacks_rule(&Vec::from_iter(frontends)))
}

/// A package does not count, because a distribution fixes a bug without changing the version.
fn is_affected(node: &DesiredNode) -> bool {
    let mut programs = node.programs.iter();
    programs.any(|program| program.component == ComponentName::Haproxy && haproxy::needs_chunked_rule(program.version))
}
