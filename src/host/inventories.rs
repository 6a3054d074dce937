//! Lists and reads the inventories that a host stores with its generations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Command;
use crate::cluster::ClusterName;
use crate::message::msg;

/// The oldest inventories are left out of a response that would exceed this number of bytes.
const RESPONSE_LIMIT: usize = 15 << 20;

/// The run that recorded a generation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GenerationRun {
    /// The number of the generation.
    pub generation: u32,
    /// The user and the control machine, such as `aki@ws1`.
    pub who: String,
    /// The time, as RFC 3339 in UTC.
    pub at: String,
    /// The command, such as `apply` or `rollback 6`.
    pub command: String,
    /// The path of the inventory on the control machine. Earlier releases did not record it.
    pub file: Option<String>,
}

/// The inventory of one generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredInventory {
    /// The run that applied it.
    pub run: GenerationRun,
    /// Its text.
    pub text: String,
}

/// The directory of a generation, and the sizes of its two files.
#[derive(Debug)]
struct Entry {
    number: u32,
    directory: String,
    record_bytes: usize,
    inventory_bytes: usize,
}

/// The inventories that one host stores.
#[derive(Debug)]
pub struct Listing {
    /// The number of the host's current generation.
    pub current: u32,
    /// The current generation comes first, and the oldest one last.
    entries: Vec<Entry>,
}

impl Listing {
    /// Returns the query whose output [`Listing::parse`] reads.
    pub fn query(cluster: &ClusterName) -> Command {
        let step = msg!("listing the stored inventories");
        Command::new("list-inventories", step, include_str!("stored-inventories.sh")).arg(cluster.as_str())
    }

    /// Returns `None` if the host lacks the inventory of its current generation, or has no generation of this cluster.
    pub fn parse(output: &str) -> Option<Self> {
        let mut lines = output.lines();
        let current: u32 = lines.next()?.parse().ok()?;
        let sizes: BTreeMap<&str, usize> = lines
            .filter_map(|line| line.split_once(' ').and_then(|(size, path)| Some((path, size.parse().ok()?))))
            .collect();
        let entry = |(path, record_bytes): (&&str, &usize)| {
            let directory = path.strip_suffix("/record.json")?;
            let number = directory.trim_start_matches("earlier/").parse().ok().filter(|number| *number <= current)?;
            let inventory_bytes = *sizes.get(format!("{directory}/inventory.yml").as_str())?;
            Some(Entry { number, directory: directory.to_owned(), record_bytes: *record_bytes, inventory_bytes })
        };
        let mut entries: Vec<Entry> = sizes.iter().filter_map(entry).collect();
        entries.sort_by_key(|entry| std::cmp::Reverse(entry.number));
        entries.dedup_by_key(|entry| entry.number);
        let mut total = 0_usize;
        entries.retain(|entry| {
            total = total.saturating_add(entry.record_bytes).saturating_add(entry.inventory_bytes);
            total <= RESPONSE_LIMIT
        });
        (entries.first()?.number == current).then_some(Self { current, entries })
    }

    /// Returns the number of inventories.
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the command whose output [`Listing::split`] reads.
    pub fn read(&self) -> Command {
        let paths = |entry: &Entry| ["record.json", "inventory.yml"].map(|name| format!("{}/{name}", entry.directory));
        let script = r#"cd /var/lib/quorate/generations && cat -- "$@""#;
        Command::new("read-inventories", msg!("reading the stored inventories"), script)
            .args(self.entries.iter().flat_map(paths))
    }

    /// Returns the inventories, oldest first; `None` if a run has changed the files since they were listed.
    pub fn split(&self, mut output: &[u8]) -> Option<Vec<StoredInventory>> {
        let mut inventories = Vec::new();
        for entry in &self.entries {
            let (record, rest) = output.split_at_checked(entry.record_bytes)?;
            let (text, rest) = rest.split_at_checked(entry.inventory_bytes)?;
            output = rest;
            let run = GenerationRun { generation: entry.number, ..serde_json::from_slice(record).unwrap_or_default() };
            inventories.push(StoredInventory { run, text: String::from_utf8_lossy(text).into_owned() });
        }
        inventories.reverse();
        output.is_empty().then_some(inventories)
    }
}
