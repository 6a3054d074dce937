//! The installed copy of the node program, which every node has.

use std::borrow::Cow;
use std::sync::LazyLock;

use super::desired::{Activation, Content, DesiredNode, File};
use super::parts;
use crate::cluster::{ComponentName, sha256};
use crate::protocol::program::{INSTALLED, TEXT};

/// All nodes share one copy of the text.
static CONTENT: LazyLock<Content> = LazyLock::new(|| Content::new(TEXT.clone()));

/// Adds the program to a node. It is activated together with the files of `owner`.
pub(super) fn add(owner: ComponentName, desired: &mut DesiredNode) {
    desired
        .directories
        .extend(["/opt/quorate", "/opt/quorate/node"].map(|path| parts::directory(path, "root", "root", 0o755)));
    let file = parts::file(owner, INSTALLED, String::new(), None, Activation::None);
    desired.files.push(File { mode: 0o644, content: CONTENT.clone(), ..file });
}

/// Returns a file's text for a diff. quorate's own Python modules are replaced by one line with their checksum.
pub fn abridged<'a>(path: &str, text: &'a str) -> Cow<'a, str> {
    // `quorate-backup` of an earlier release contains the modules too.
    let start = if path == INSTALLED { text.find("\"\"\"") } else { text.find("import sys\nSOURCES = {}\n") };
    match start.filter(|_| [INSTALLED, super::pgbackrest::PROGRAM].contains(&path)).map(|index| text.split_at(index)) {
        Some((head, code)) => {
            let (lines, checksum) = (code.lines().count(), sha256(code.as_bytes()));
            format!("{head}# ({lines} lines, SHA-256 {checksum:.16})\n").into()
        }
        None => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::{INSTALLED, TEXT, abridged};

    #[test]
    fn the_source_code_is_not_taken_for_a_certificate() {
        assert!(TEXT.contains("-----BEGIN CERTIFICATE-----") && !super::CONTENT.has_certificate());
    }

    #[test]
    fn a_diff_shows_only_whether_the_code_has_changed() {
        let short = abridged(INSTALLED, &TEXT);
        assert_eq!(short.lines().count(), 3, "{short}");
        assert_ne!(abridged(INSTALLED, &TEXT.replace("def main(", "def other(")), short);
        assert_eq!(abridged("/etc/other", &TEXT), *TEXT);
    }
}
