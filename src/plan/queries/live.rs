//! The third question to a host, asked only where files differ: what stands in them.

use std::collections::BTreeMap;

use super::sections;

/// The texts of a host's live files, by path; those that are not there are not here.
pub type LiveFiles = BTreeMap<String, String>;

/// The script with its shell functions; its arguments are the paths.
pub fn script() -> String {
    format!("{}{}", sections::PRELUDE, include_str!("live.sh"))
}

/// Reads an answer.
pub fn parse(answer: &[u8]) -> Option<LiveFiles> {
    let read = sections::parse(answer)?.into_iter().filter(|(_, section)| section.code == 0);
    // The shell cuts the last newline off, which each of our files has.
    Some(read.map(|(path, section)| (path, section.text + "\n")).collect())
}
