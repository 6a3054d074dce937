//! Whether `haproxy.cfg` rejects chunked HTTP requests, which is the workaround for CVE-2026-110354.

use super::releases::CHUNK_SIZE_LOOP;
use crate::cluster::{NodeName, Version};
use crate::component::{parts, releases};
use crate::health::Finding;
use crate::message::{Message, msg};

/// The rule of the built-in template.
const RULE: &str = "http-request reject if { req.hdr(transfer-encoding) -m found }";

/// The rule that HAProxy's maintainers have published.
const UPSTREAM_RULE: &str = "http-request reject if { req.hdr(transfer-encoding) -i chunked }";

/// The keywords that start a section. The lines of the sections that are no proxy must not count for the proxy before them.
const SECTIONS: [&str; 11] = [
    "global",
    "defaults",
    "frontend",
    "listen",
    "backend",
    "peers",
    "resolvers",
    "userlist",
    "ring",
    "cache",
    "log-forward",
];

/// A section of `haproxy.cfg`.
struct Section<'a> {
    keyword: &'a str,
    name: &'a str,
    /// Each line as its words, without the comment.
    lines: Vec<Vec<&'a str>>,
}

impl<'a> Section<'a> {
    fn lines_of(&self, keyword: &'static str) -> impl Iterator<Item = &Vec<&'a str>> {
        self.lines.iter().filter(move |words| words.first() == Some(&keyword))
    }

    fn mode(&self) -> Option<&'a str> {
        self.lines_of("mode").last()?.get(1).copied()
    }

    /// An earlier rule could answer the request, and HAProxy answers `monitor-uri` before all rules.
    fn rejects_chunked_requests(&self) -> bool {
        let first_rule = self.lines_of("http-request").next().map(|words| words.join(" ").to_lowercase());
        first_rule.is_some_and(|rule| rule == RULE || rule == UPSTREAM_RULE)
            && self.lines_of("monitor-uri").next().is_none()
    }
}

fn sections(configuration: &str) -> Vec<Section<'_>> {
    let mut sections: Vec<Section<'_>> = Vec::new();
    for line in configuration.lines() {
        let words: Vec<&str> = line.split_whitespace().take_while(|word| !word.starts_with('#')).collect();
        if let Some(keyword) = words.first().copied().filter(|word| SECTIONS.contains(word)) {
            sections.push(Section { keyword, name: words.get(1).copied().unwrap_or_default(), lines: Vec::new() });
        } else if let Some(section) = sections.last_mut() {
            section.lines.push(words);
        }
    }
    sections
}

/// Returns the HTTP frontends that accept chunked requests, such as `listen stats`.
pub fn unprotected_frontends(configuration: &str) -> Vec<String> {
    let (mut default_mode, mut unprotected) = (None, Vec::new());
    for section in sections(configuration) {
        if section.keyword == "defaults" {
            default_mode = section.mode();
        }
        let is_http =
            matches!(section.keyword, "frontend" | "listen") && section.mode().or(default_mode) == Some("http");
        if is_http && !section.rejects_chunked_requests() {
            unprotected.push(format!("{} {}", section.keyword, section.name));
        }
    }
    unprotected
}

/// Returns whether a chunked request can overload this release.
pub fn needs_chunked_rule(version: Version) -> bool {
    CHUNK_SIZE_LOOP.is_in(version)
}

/// Returns the warning about a template override whose frontends lack the rule.
pub fn template_lacks_rule(frontends: &[String]) -> Finding {
    let text = msg!(
        "templates/haproxy/haproxy.cfg accepts chunked HTTP requests in {frontends}; with such a request, a client can overload an HAProxy that has {bug}",
        frontends = Message::list(frontends.iter().map(Message::verbatim)),
        bug = CHUNK_SIZE_LOOP.name
    );
    Finding::degraded(releases::ID, "cluster", text).remedy(msg!(
        "Make `{rule}` the first `http-request` rule of each of these sections, and replace `monitor-uri` as the built-in template does.",
        rule = RULE
    ))
}

/// Returns the warning about hosts that do not have the rule yet.
pub fn hosts_lack_rule(nodes: &[&NodeName]) -> Finding {
    let text = msg!(
        "HAProxy on {nodes} accepts chunked HTTP requests, with which a client can overload it ({bug})",
        nodes = parts::listed(nodes.iter().copied()),
        bug = CHUNK_SIZE_LOOP.name
    );
    Finding::degraded(releases::ID, "cluster", text)
        .naming(nodes.iter().copied())
        .remedy(msg!("Run `quorate apply`, which adds a rule that rejects these requests."))
}
