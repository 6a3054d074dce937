//! The manual: its links, its table of contents, and its Japanese page of findings.

#![allow(clippy::unwrap_used, reason = "a page that cannot be read is a failure")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const ENGLISH: [&str; 3] = [
    include_str!("../../docs/reference/findings.md"),
    include_str!("../../docs/reference/checks.md"),
    include_str!("../../docs/reference/adoption.md"),
];
const JAPANESE: &str = include_str!("../../docs/reference/findings.ja.md");

/// What stands between backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

#[test]
fn the_japanese_page_has_every_finding() {
    let headings: Vec<&str> = JAPANESE.lines().filter(|line| line.starts_with("### ")).flat_map(quoted).collect();
    for page in ENGLISH {
        let first_cells = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" |").next());
        let ids: Vec<&str> = first_cells.flat_map(quoted).filter(|id| !["ok", "WARN", "FAIL"].contains(id)).collect();
        assert!(ids.len() > 20, "its tables are read wrongly: {ids:?}");
        for id in ids {
            assert!(headings.contains(&id), "docs/reference/findings.ja.md has no part on `{id}`");
        }
    }
}

/// Returns the Markdown files of the manual, of the design and of the repository's top directory.
fn pages() -> Vec<PathBuf> {
    let top = std::fs::read_dir(".").unwrap().map(|entry| entry.unwrap().path());
    let mut pages: Vec<PathBuf> =
        top.filter(|path| path.extension().is_some_and(|extension| extension == "md")).collect();
    for directory in ["docs", "design"] {
        super::modules::walk(Path::new(directory), "md", &mut pages);
    }
    pages.iter().map(|page| page.canonicalize().unwrap()).collect()
}

/// Returns the lines of a page that are not in a code block.
fn prose(page: &Path) -> Vec<String> {
    let (text, mut is_code) = (std::fs::read_to_string(page).unwrap(), false);
    let lines = text.lines().filter(|line| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    });
    lines.map(str::to_owned).collect()
}

/// Returns the targets of a page's links and images, except for other sites.
fn links(page: &Path) -> Vec<String> {
    let text = prose(page).join("\n");
    let targets = text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    targets.filter(|target| !target.contains("://")).map(str::to_owned).collect()
}

/// Returns the anchors of a page's headings, as mdBook and GitHub derive them.
fn anchors(page: &Path) -> BTreeSet<String> {
    let anchor = |heading: &String| {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    };
    prose(page).iter().filter(|line| line.starts_with('#')).map(anchor).collect()
}

#[test]
fn every_link_has_a_target() {
    let manual = Path::new("docs").canonicalize().unwrap();
    let (mut count, mut broken) = (0, Vec::new());
    for page in pages() {
        for link in links(&page) {
            count += 1;
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = if file.is_empty() { Ok(page.clone()) } else { page.with_file_name(file).canonicalize() };
            // The site has only the files of the manual, and renames each README.md to index.html.
            let is_on_site = |target: &Path| {
                target.starts_with(&manual) && (page.ends_with("SUMMARY.md") || !file.ends_with("README.md"))
            };
            let works = target.is_ok_and(|target| {
                (anchor.is_empty() || anchors(&target).contains(anchor))
                    && (!page.starts_with(&manual) || is_on_site(&target))
            });
            broken.extend((!works).then(|| format!("{}: {link}", page.display())));
        }
    }
    assert!(count > 100 && broken.is_empty(), "{count} links; broken:\n{}", broken.join("\n"));
}

#[test]
fn the_table_of_contents_lists_every_page() {
    let summary = Path::new("docs/SUMMARY.md").canonicalize().unwrap();
    let listed: Vec<PathBuf> = links(&summary).iter().map(|link| summary.with_file_name(link)).collect();
    let mut missing = pages();
    missing.retain(|page| page.starts_with(summary.parent().unwrap()) && *page != summary && !listed.contains(page));
    assert!(missing.is_empty(), "docs/SUMMARY.md lacks {missing:#?}");
}

#[test]
fn every_page_that_the_source_code_names_exists() {
    for source in super::modules::sources() {
        for (start, _) in source.whole.match_indices("docs/").chain(source.whole.match_indices("design/")) {
            let mut words = source.whole[start..].split(|c: char| !c.is_ascii_alphanumeric() && !"/-_.".contains(c));
            let path = Path::new(words.next().unwrap().trim_end_matches('.'));
            let is_page = path.extension().is_some_and(|extension| extension == "md");
            assert!(!is_page || path.exists(), "{} names {}", source.path, path.display());
        }
    }
}
