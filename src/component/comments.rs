//! Removes the comments from a rendered file, so that a changed comment does not reload or restart a service.

/// The comment syntax of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Syntax {
    /// `#` after white space and outside of quotes: scripts, nftables rules, HAProxy and keepalived.
    Hash,
    /// systemd units. `Description=` and `Documentation=` do not affect the service, so they count as comments.
    Unit,
    /// firewalld's XML. `<description>` counts as a comment.
    Xml,
    /// Keys, certificates, and formats whose parser in [`super::keys`] skips the comments.
    Other,
}

impl Syntax {
    fn of(path: &str, text: &str) -> Self {
        match path.rsplit_once('.').map(|(_, extension)| extension) {
            Some("service" | "timer") => Self::Unit,
            Some("xml") => Self::Xml,
            Some("cfg" | "nft" | "py") => Self::Hash,
            _ if text.starts_with("#!") || path.ends_with("/keepalived.conf") => Self::Hash,
            _ => Self::Other,
        }
    }
}

/// Returns the text of the file at `path` without comments and empty lines. The `#!` line of a script is kept.
pub(super) fn strip(path: &str, text: &str) -> String {
    match Syntax::of(path, text) {
        Syntax::Hash => {
            let interpreter = text.lines().next().filter(|line| line.starts_with("#!"));
            join(interpreter.into_iter().chain(text.lines().map(before_hash)))
        }
        Syntax::Unit => {
            let comments = ["#", ";", "Description=", "Documentation="];
            join(text.lines().filter(|line| !comments.iter().any(|start| line.trim_start().starts_with(start))))
        }
        Syntax::Xml => join(without(&without(text, "<!--", "-->"), "<description>", "</description>").lines()),
        Syntax::Other => text.to_owned(),
    }
}

fn join<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    lines.filter(|line| !line.trim().is_empty()).flat_map(|line| [line, "\n"]).collect()
}

/// Returns the part of a line before its comment.
fn before_hash(line: &str) -> &str {
    let (mut quote, mut is_escaped, mut follows_space) = (None, false, true);
    for (position, character) in line.char_indices() {
        let is_space = character.is_ascii_whitespace() && !is_escaped;
        match (quote, character) {
            _ if is_escaped => is_escaped = false,
            (None | Some('"'), '\\') => is_escaped = true,
            (None, '#') if follows_space => return line[..position].trim_end(),
            (None, '\'' | '"') => quote = Some(character),
            (Some(open), _) if open == character => quote = None,
            _ => {}
        }
        follows_space = is_space;
    }
    line
}

/// Removes each part from `open` to `close`. A part that is not closed is kept.
fn without(text: &str, open: &str, close: &str) -> String {
    let (mut kept, mut rest) = (String::new(), text);
    while let Some((before, (_, after))) =
        rest.split_once(open).and_then(|(before, inside)| Some((before, inside.split_once(close)?)))
    {
        kept.push_str(before);
        rest = after;
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    use super::super::keys::changed;

    #[test]
    fn a_changed_comment_is_no_change_in_any_format() {
        for (path, text) in [
            ("/etc/quorate/ufw", "#!/bin/sh\n# COMMENT\nset -eu # COMMENT\n"),
            ("/etc/quorate/firewall.nft", "table inet quorate {\n    # COMMENT\n}\n"),
            ("quorate.xml", "<!-- COMMENT\n-->\n<policy>\n  <description>COMMENT</description>\n</policy>\n"),
            ("quorate-backup.timer", "# COMMENT\n[Unit]\nDescription=COMMENT\n[Timer]\nOnCalendar=daily\n"),
            ("etcd.service", "[Unit]\nDescription=COMMENT\n; COMMENT\n[Service]\nType=notify\n"),
            ("haproxy.cfg", "global # COMMENT\n    maxconn 10 # COMMENT\n"),
            ("/etc/keepalived/keepalived.conf", "global_defs { # COMMENT\n    router_id a # COMMENT\n}\n"),
            ("slots.py", "LIMIT = 5  # COMMENT\n"),
        ] {
            let keys = changed(path, text, &text.replace("COMMENT", "the node's other text"));
            assert!(keys.is_empty(), "{path}: {keys:?}");
        }
    }

    #[test]
    fn text_that_only_looks_like_a_comment_is_a_change() {
        for (path, text) in [
            ("script", "#!/bin/VALUE\n"),
            ("script", "#!/bin/sh\necho ${name#VALUE}\n"),
            ("script", "#!/bin/sh\necho \"a \\\" # VALUE\"\n"),
            ("script", "#!/bin/sh\n! grep VALUE\n"),
            ("haproxy.cfg", "listen stats\n    stats auth 'admin:a #VALUE'\n"),
            ("haproxy.cfg", "listen stats\n    stats auth admin:a\\ #VALUE\n"),
            ("pgbackrest.conf", "[global]\nrepo1-cipher-pass=a #VALUE\n"),
            ("etcd.service", "[Service]\nExecStart=/bin/echo # VALUE\n"),
            ("quorate.xml", "<!-- a --><port port=\"VALUE\"/><!-- b -->\n"),
            ("token.key", "# VALUE\n"),
        ] {
            assert_eq!(changed(path, text, &text.replace("VALUE", "other")).len(), 1, "{path}: {text}");
        }
    }
}
