//! Releases that are known to be bad: which faults a version has, and which version to go to. The rows stand in the components' folders.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use crate::cluster::{Cluster, ComponentName, NodeName, Version};
use crate::health::Finding;
use crate::message::{Message, Phrase, msg};

/// The finding's id.
pub const ID: &str = "version.known-bad";

/// A fault of some releases of a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    /// Its CVE, or what else upstream knows it by.
    pub name: &'static str,
    /// Ranges of releases: the first one that has it, and the one that fixes it.
    pub releases: &'static [(Version, Version)],
    /// Whether it harms a cluster.
    pub here: Here,
    /// What it means for a cluster, in one sentence; of a fault that no finding names, why none does.
    pub means: Phrase,
    /// The address at which it was read.
    pub source: &'static str,
}

/// Whether a fault harms a cluster that quorate has set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Here {
    /// It does, and a finding names it.
    Harms,
    /// The part that has it is not used, or quorate works around it.
    Spared,
}

impl Fault {
    /// Returns whether that version has it.
    pub fn is_in(&self, version: Version) -> bool {
        let within =
            |(first, fixed): &(Version, Version)| (first.numbers()..fixed.numbers()).contains(&version.numbers());
        self.releases.iter().any(within)
    }
}

/// Returns all releases of a minor line before the one that fixes a fault.
pub(super) const fn line(major: u16, minor: u16, fixed: u16) -> (Version, Version) {
    (Version::new(major, minor, 0), Version::new(major, minor, fixed))
}

/// Returns all faults, component by component.
pub fn faults() -> impl Iterator<Item = (ComponentName, &'static Fault)> {
    super::all().flat_map(|component| component.known_bugs.iter().map(|fault| (component.name, fault)))
}

/// Returns the faults of a version, the worst one first.
pub fn faults_of(component: ComponentName, version: Version) -> impl Iterator<Item = &'static Fault> {
    faults().filter(move |(name, fault)| *name == component && fault.is_in(version)).map(|(_, fault)| fault)
}

/// Returns the version to go to from one that is bad: of its own minor line, or of the next one that has such.
pub fn better(component: ComponentName, version: Version) -> Option<Version> {
    let sound = super::of(component).recommended_releases;
    sound.iter().find(|sound| sound.at_least(version.major(), version.minor())).or(sound.last()).copied()
}

/// Versions in use, and the nodes that run each; no node for one that is only asked for.
pub type Versions<'a> = BTreeMap<(ComponentName, Version), BTreeSet<&'a NodeName>>;

/// Returns a finding for each version that is known to be bad.
pub fn judge(cluster: &Cluster, versions: &Versions<'_>) -> Vec<Finding> {
    versions.iter().filter_map(|((component, version), nodes)| finding(cluster, *component, *version, nodes)).collect()
}

fn finding(
    cluster: &Cluster,
    component: ComponentName,
    version: Version,
    nodes: &BTreeSet<&NodeName>,
) -> Option<Finding> {
    let mut faults = faults_of(component, version).filter(|fault| fault.here == Here::Harms);
    let worst = faults.next()?;
    let mut release = Message::verbatim(format!("{} {version}", component.title()));
    if !nodes.is_empty() {
        release = msg!("{release} on {nodes}", nodes = super::parts::listed(nodes.iter().copied()));
    }
    let text = msg!("{release} has a known bug ({bug}): {effect}", bug = worst.name, effect = worst.means);
    let others: Vec<&str> = faults.map(|fault| fault.name).collect();
    let others = (!others.is_empty()).then(|| msg!("other known bugs: {bugs}", bugs = others.join(", ")));
    let text = Message::clauses([text].into_iter().chain(others));
    let remedy = better(component, version).map_or_default(|better| upgrade_hint(cluster, component, better));
    Some(Finding::degraded(ID, "cluster", text).naming(nodes.iter().copied()).remedy(remedy))
}

/// Returns the hint for an upgrade of a component.
fn upgrade_hint(cluster: &Cluster, component: ComponentName, to: Version) -> Message {
    match component {
        ComponentName::Etcd => super::etcd::upgrade_hint(cluster, to),
        // The inventory sets only the major version.
        ComponentName::Postgresql => {
            msg!("Run `quorate upgrade` as soon as the nodes' package repositories provide PostgreSQL {to} or later.")
        }
        // The inventory cannot choose the version of a package.
        _ => inventory_hint(
            component,
            to,
            crate::platform::packaged(cluster).any(|daemon| daemon.component() == component),
        ),
    }
}

/// Returns the hint for an upgrade that is made by changing the inventory.
pub(super) fn inventory_hint(component: ComponentName, to: Version, switch_to_source: bool) -> Message {
    let install = if switch_to_source { "install: source, " } else { "" };
    let setting = format!("{component}: {{ {install}version: {to} }}");
    msg!("To upgrade, set `{setting}` in the inventory and run `quorate apply`.")
}

/// Returns the faults as Markdown: those that findings name, or the others.
pub fn table(named: bool) -> String {
    let last = if named { "Effect on a cluster" } else { "Why quorate does not report it" };
    let mut text = format!("| Component | Affected releases | Bug | {last} |\n|---|---|---|---|\n");
    for (component, fault) in faults().filter(|(_, fault)| (fault.here == Here::Harms) == named) {
        let ranges = fault.releases.iter().map(|(first, fixed)| format!("≥ {first} and < {fixed}"));
        let ranges = ranges.collect::<Vec<_>>().join(", ");
        let _ = writeln!(
            text,
            "| {} | {ranges} | [{}]({}) | {} |",
            component.title(),
            fault.name,
            fault.source,
            fault.means.english()
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_begins_with_its_first_release_and_ends_before_the_one_that_fixes_it() {
        let names = |component, text: &str| -> Vec<&'static str> {
            faults_of(component, Version::parse(text).unwrap()).map(|fault| fault.name).collect()
        };
        let has = |component, text: &str, name: &str| names(component, text).contains(&name);
        for (component, name, bad, good) in [
            (ComponentName::Etcd, "CVE-2026-33413", ["3.5.0", "3.5.27"], ["3.5.28", "3.6.9"]),
            (ComponentName::Etcd, "CVE-2026-73499", ["3.4.45", "3.7.0"], ["3.5.33", "3.7.1"]),
            (ComponentName::Haproxy, "CVE-2026-110354", ["3.2.0", "3.2.25"], ["3.1.9", "3.2.26"]),
            // Two numbers: what is not written counts as 0.
            (ComponentName::Postgresql, "CVE-2026-6460", ["17.0", "17.11"], ["17.12", "13.23"]),
        ] {
            assert!(bad.iter().all(|bad| has(component, bad, name)), "{name}: {bad:?}");
            assert!(!good.iter().any(|good| has(component, good, name)), "{name}: {good:?}");
        }
        assert!(names(ComponentName::Haproxy, "3.5.0").is_empty() && names(ComponentName::Etcd, "3.3.1").is_empty());
    }

    #[test]
    fn the_way_leads_along_the_own_line_and_to_a_release_without_a_known_fault() {
        let better = |component, text: &str| better(component, Version::parse(text).unwrap()).unwrap().to_string();
        // A running etcd goes one minor release at a time.
        for (from, to) in [("3.4.15", "3.5.37"), ("3.5.16", "3.5.37"), ("3.6.0", "3.6.18"), ("3.7.0", "3.7.5")] {
            assert_eq!(better(ComponentName::Etcd, from), to);
        }
        assert_eq!(better(ComponentName::Haproxy, "3.3.2"), "3.4.7");
        assert_eq!(better(ComponentName::Postgresql, "17.5"), "17.12");
        for component in super::super::all() {
            for version in component.recommended_releases {
                assert_eq!(faults_of(component.name, *version).next(), None, "{} {version}", component.name);
            }
        }
        for (component, fault) in faults().filter(|(_, fault)| fault.here == Here::Harms) {
            let (first, _) = fault.releases.first().unwrap();
            assert!(super::better(component, *first).is_some(), "{fault:?}");
        }
    }
}
