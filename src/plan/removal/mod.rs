//! (Desired, Leftovers) → Removal: what `destroy` takes away from which host, in order, and what forbids it. Pure.
//!
//! A host's own mark says whose it is; without it nothing there is ours. What is named in no desired state, no generation, no record
//! of what was made, and does not say that quorate manages it, is somebody else's and stays.

mod guard;
mod leftovers;
mod steps;

pub use leftovers::{
    DataKind, DataMark, FoundData, FoundFile, FoundUnit, Leftovers, args as leftovers_args, script as leftovers_script,
};
pub use steps::{DataFate, DataThing, RemovalItem, RemovalKind, RemovalStage, RemovalStep};

use std::collections::{BTreeMap, BTreeSet};

use super::{Hosts, Impact, retired};
use crate::cluster::{Cluster, ComponentName, NodeName};
use crate::component::{self, Activation, DataFolders, Desired, DesiredNode, KeepsRunning};
use crate::health::Finding;
use crate::message::{Message, msg};

/// All that a removal is made from.
#[derive(Clone, Copy)]
pub struct RemovalInput<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// What all nodes should hold.
    pub desired: &'a Desired,
    /// What was seen of each host.
    pub hosts: &'a Hosts,
    /// What becomes of the data.
    pub data: DataFate,
}

/// What `destroy` does.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Removal {
    /// All steps, in order.
    pub steps: Vec<RemovalStep>,
    /// What forbids it all.
    pub refused: Vec<Finding>,
    /// What stays on a host though one might look for it here, and why.
    pub stays: Vec<(NodeName, Message)>,
    /// How many connections clients have now.
    pub clients: usize,
}

impl Removal {
    /// Plans it.
    pub fn make(input: RemovalInput<'_>) -> Self {
        let mut removal = Self::default();
        for node in &input.cluster.nodes {
            let Some(host) = input.hosts.get(&node.name) else { continue };
            let Some(leftovers) = &host.leftovers else { continue };
            let one = One { input, name: &node.name, leftovers, folders: &host.folders };
            if one.is_ours(&mut removal) {
                one.plan(&mut removal);
            }
        }
        // Stable: nodes of one rank stay in the inventory's order.
        removal.steps.sort_by_key(|step| (step.stage, step.rank));
        removal
    }

    /// Whether nothing is to be done.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// The worst that it does.
    pub fn impact(&self) -> Impact {
        self.steps.iter().map(|step| step.impact).max().unwrap_or_default()
    }

    /// What is removed, without what changes while a cluster runs: sizes, dates, who leads, where the VIP is.
    pub fn shape(&self) -> BTreeSet<(String, Vec<(RemovalKind, String)>)> {
        let moves = |thing: &&RemovalItem| matches!(thing.kind, RemovalKind::Address | RemovalKind::Process);
        let things = |step: &RemovalStep| {
            step.things.iter().filter(|thing| !moves(thing)).map(|thing| (thing.kind, thing.name.clone())).collect()
        };
        let all = self.steps.iter().map(|step| (step.id.clone(), things(step)));
        all.filter(|(_, things): &(_, Vec<_>)| !things.is_empty()).collect()
    }
}

/// One host.
struct One<'a> {
    input: RemovalInput<'a>,
    name: &'a NodeName,
    leftovers: &'a Leftovers,
    folders: &'a DataFolders,
}

impl One<'_> {
    /// Whether the host is this cluster's; another's refuses everything, one that is nobody's is passed over.
    fn is_ours(&self, removal: &mut Removal) -> bool {
        let cluster = self.input.cluster.name.as_str();
        match self.leftovers.owner.as_deref() {
            Some(owner) if owner != cluster => {
                let text = msg!("the host belongs to the cluster {owner}, not to {cluster}");
                let remedy = msg!("Use the inventory of that cluster, or remove the host from this inventory.");
                removal.refused.push(Finding::down("destroy.owner", self.name, text).remedy(remedy));
                false
            }
            Some(_) => {
                self.identity(removal);
                true
            }
            // A run that failed before it claimed the host may have left a journal, and an account for builds.
            None => !self.leftovers.memory.is_empty(),
        }
    }

    /// What the host's files say of the cluster must be what the inventory says: a folder of another name is not ours to guess at.
    fn identity(&self, removal: &mut Removal) {
        let mut differs = |what: Message| {
            let remedy = msg!(
                "Use the inventory that was applied last. Each host has a copy in /var/lib/quorate/generations/current/inventory.yml."
            );
            removal.refused.push(Finding::down("destroy.inventory", self.name, what).remedy(remedy));
        };
        let said = |key: &str| self.leftovers.identity.get(key);
        if let Some(name) = said("name").filter(|name| *name != self.name.as_str()) {
            differs(msg!("the host's Patroni member name is {name}, which does not match the inventory"));
        }
        for (component, wanted) in self.folders {
            if let Some(folder) = said(component.as_str()).filter(|folder| *folder != wanted) {
                differs(msg!(
                    "the {component} data directory is {folder} on the host, but {wanted} in the inventory",
                    component = component.title()
                ));
            }
        }
        let Some(members) = said("members") else { return };
        let live: BTreeSet<(&str, &str)> = members
            .split(',')
            .filter_map(|member| member.split_once('='))
            .map(|(name, url)| (name, host_of(url).unwrap_or(url)))
            .collect();
        let addresses: BTreeMap<String, &str> =
            self.input.cluster.voters().map(|node| (node.address.to_string(), node.name.as_str())).collect();
        let wanted: BTreeSet<(&str, &str)> =
            addresses.iter().map(|(address, name)| (*name, address.as_str())).collect();
        if live != wanted {
            let words = |set: &BTreeSet<(&str, &str)>| {
                set.iter().map(|(name, address)| format!("{name}={address}")).collect::<Vec<_>>().join(", ")
            };
            differs(msg!(
                "the host's cluster has the nodes {live}, but the inventory has {wanted}",
                live = words(&live),
                wanted = words(&wanted)
            ));
        }
    }

    fn plan(&self, removal: &mut Removal) {
        removal.clients += self.leftovers.clients;
        let empty = DesiredNode::default();
        let wanted = self.input.desired.nodes.get(self.name).unwrap_or(&empty);
        let mut stages: BTreeMap<RemovalStage, Vec<RemovalItem>> = BTreeMap::new();
        for service in &wanted.services {
            if self.leftovers.units.get(&service.unit).is_some_and(|unit| ours(&service.unit, unit)) {
                let runs = self.leftovers.units.get(&service.unit).is_some_and(FoundUnit::runs);
                let note = if runs { Message::default() } else { msg!("already stopped") };
                let things = stages.entry(RemovalStage::of(service.component)).or_default();
                things.push(thing(RemovalKind::Service, &service.unit).with_note(note));
            }
        }
        for component in component::all() {
            if let Some(thing) = component.keeps_running.and_then(|one| self.keeps_running(one)) {
                stages.entry(RemovalStage::of(component.name)).or_default().push(thing);
            }
        }
        self.files(wanted, &mut stages, removal);
        self.data(&mut stages, removal);
        self.rest(&mut stages);
        for (stage, things) in stages.into_iter().filter(|(_, things)| !things.is_empty()) {
            removal.steps.push(RemovalStep {
                id: format!("{}/{}/remove", self.name, stage.as_str()),
                node: self.name.clone(),
                stage,
                rank: self.rank(stage),
                impact: self.impact(stage, &things),
                things,
            });
        }
    }

    /// What is there of that which may outlive a service.
    fn keeps_running(&self, one: KeepsRunning) -> Option<RemovalItem> {
        match one {
            KeepsRunning::Vip => {
                let vip = self.input.cluster.vip()?.address.to_string();
                self.holds_the_vip().then(|| thing(RemovalKind::Address, &vip))
            }
            KeepsRunning::Database => {
                let folder = self.folders.get(&ComponentName::Postgresql).filter(|_| self.leftovers.serving)?;
                Some(thing(RemovalKind::Process, folder))
            }
        }
    }

    fn holds_the_vip(&self) -> bool {
        self.input.cluster.vip().is_some_and(|vip| self.leftovers.addresses.contains(&format!(" {}/", vip.address)))
    }

    /// What a stage does to clients: an outage if anything of it serves now.
    fn impact(&self, stage: RemovalStage, things: &[RemovalItem]) -> Impact {
        let serves = |thing: &RemovalItem| match thing.kind {
            RemovalKind::Address | RemovalKind::Process => true,
            RemovalKind::Service => self.leftovers.units.get(&thing.name).is_some_and(FoundUnit::runs),
            _ => false,
        };
        match stage {
            RemovalStage::Data => Impact::DestroysData,
            RemovalStage::Service(_) if things.iter().any(serves) => Impact::Outage,
            RemovalStage::Service(_) | RemovalStage::Files | RemovalStage::Rest | RemovalStage::Memory => Impact::None,
        }
    }

    /// The holder of the VIP gives it up when nobody is left to take it; the leader stops when its replicas have.
    fn rank(&self, stage: RemovalStage) -> u8 {
        u8::from(match stage.keeps_running() {
            Some(KeepsRunning::Vip) => self.holds_the_vip(),
            Some(KeepsRunning::Database) => self.leftovers.leads == Some(true),
            None => false,
        })
    }

    fn files(
        &self,
        wanted: &DesiredNode,
        stages: &mut BTreeMap<RemovalStage, Vec<RemovalItem>>,
        removal: &mut Removal,
    ) {
        let mut reloads = BTreeSet::new();
        for (path, found) in &self.leftovers.files {
            let file = wanted.files.iter().find(|file| file.path == *path);
            let applied = self.leftovers.applied.get(path);
            let known =
                found.managed || applied.is_some() || file.is_some_and(|file| file.content.sha256() == found.sum);
            if !known {
                removal.stays.push((self.name.clone(), msg!("{path} is not managed by quorate")));
                continue;
            }
            let changed = applied.is_some_and(|sums| !sums.contains(&found.sum));
            let note = if changed { msg!("changed manually since it was applied") } else { Message::default() };
            // A file of earlier settings goes with the service that its name tells of.
            let unit = retired::unit(path);
            let service = wanted.services.iter().find(|service| Some(service.unit.as_str()) == unit);
            let component = file.map(|file| file.component).or_else(|| service.map(|service| service.component));
            let served = |component: &ComponentName| wanted.services.iter().any(|one| one.component == *component);
            let stage = component.filter(served).map_or(RemovalStage::Files, RemovalStage::of);
            if let Some(file) = file.filter(|file| stage == RemovalStage::Files && file.activation != Activation::None)
            {
                let unit = file.component.unit();
                // One that is ours goes, and has nothing to read any more.
                if !self.leftovers.files.contains_key(&format!("{}{unit}", retired::UNITS)) {
                    reloads.insert(unit);
                }
            }
            let things = stages.entry(stage).or_default();
            // A timer of earlier settings, or what one starts: systemd would go on with it without its file.
            things.extend(unit.filter(|_| service.is_none()).map(|unit| thing(RemovalKind::Service, unit)));
            things.push(thing(RemovalKind::File, path).with_note(note));
        }
        let after = reloads.iter().map(|unit| thing(RemovalKind::Reload, unit));
        if !reloads.is_empty() {
            stages.entry(RemovalStage::Files).or_default().extend(after);
        }
    }

    fn data(&self, stages: &mut BTreeMap<RemovalStage, Vec<RemovalItem>>, removal: &mut Removal) {
        for found in &self.leftovers.data {
            let named = named(found);
            if self.input.data == DataFate::Stays {
                removal.stays.push((
                    self.name.clone(),
                    msg!("{directory} is a data directory (`--keep-data`)", directory = named),
                ));
            } else if found.mark == DataMark::Strange {
                let text = msg!(
                    "{directory} does not contain the expected {kind}",
                    directory = named,
                    kind = found.kind.label()
                );
                removal.stays.push((self.name.clone(), text));
            } else if let Some(why) = foreign(found).or_else(|| guard::forbids(&found.real, &self.leftovers.mounts)) {
                let text = msg!("cannot safely delete {directory}: {why}", directory = named);
                let remedy = msg!(
                    "Move the data manually, or unmount the file system inside the directory. To leave the data in place, add `--keep-data`."
                );
                removal.refused.push(Finding::down("destroy.folder", self.name, text).remedy(remedy));
            } else {
                let real = if found.real == found.path { String::new() } else { found.real.clone() };
                let (kind, bytes, whole, written) = (found.kind, found.bytes, found.whole, found.written);
                let data = DataThing { kind, real, bytes, whole, written };
                let note = if found.mark == DataMark::Empty { msg!("empty directory") } else { Message::default() };
                let thing = RemovalItem { data: Some(data), note, ..thing(RemovalKind::Data, &found.path) };
                stages.entry(RemovalStage::Data).or_default().push(thing);
            }
        }
    }

    fn rest(&self, stages: &mut BTreeMap<RemovalStage, Vec<RemovalItem>>) {
        let mut rest = Vec::new();
        let (leftovers, keeps) = (self.leftovers, self.input.data == DataFate::Stays);
        rest.extend(
            leftovers
                .links
                .iter()
                .map(|(link, to)| thing(RemovalKind::Link, link).with_note(Message::verbatim(format!("→ {to}")))),
        );
        if leftovers.programs_folder {
            let names: Vec<&str> = leftovers.programs.iter().filter_map(|path| path.rsplit('/').next()).collect();
            rest.push(thing(RemovalKind::Program, "/opt/quorate").with_note(Message::verbatim(names.join(", "))));
        }
        let made =
            |kind: &'static str| leftovers.made.iter().filter(move |(known, _)| known == kind).map(|(_, name)| name);
        let masked = |unit: &&String| leftovers.units.get(*unit).is_some_and(|unit| unit.load == "masked");
        rest.extend(made("mask").filter(masked).map(|unit| thing(RemovalKind::Mask, unit)));
        rest.extend(leftovers.scripts.iter().map(|path| thing(RemovalKind::File, path)));
        rest.extend(leftovers.leftovers.iter().map(|path| thing(RemovalKind::Leftover, path)));
        let kept = |name: &&String| keeps && leftovers.data.iter().any(|data| data.owner == **name);
        rest.extend(made("account").filter(|name| !kept(name)).map(|name| thing(RemovalKind::Account, name)));
        // What lies deepest goes first.
        let mut folders: Vec<&String> = made("folder")
            .chain(&leftovers.alone)
            .filter(|folder| !leftovers.data.iter().any(|data| data.path == **folder || data.real == **folder))
            .filter(|folder| !keeps || !leftovers.data.iter().any(|data| data.path.starts_with(&format!("{folder}/"))))
            .collect();
        folders.sort_by(|a, b| b.cmp(a));
        let if_empty = msg!("only if empty");
        rest.extend(folders.into_iter().map(|folder| thing(RemovalKind::Folder, folder).with_note(if_empty.clone())));
        stages.insert(RemovalStage::Rest, rest);
        let stays: &[&str] = if keeps { &KEPT } else { &[] };
        let goes = leftovers.memory.iter().any(|name| !stays.contains(&name.as_str()));
        if goes {
            let note = if keeps {
                msg!("except the cluster name and the run history")
            } else {
                msg!("including the run history and all configuration generations")
            };
            stages.insert(RemovalStage::Memory, vec![thing(RemovalKind::Memory, "/var/lib/quorate").with_note(note)]);
        }
    }
}

/// The state files that stay with the data: its cluster, its major version, what quorate created for it, and the run history.
pub const KEPT: [&str; 5] = ["cluster", "format", "former-programs", "journal", "made"];

impl FoundUnit {
    /// Whether it runs, or tries to.
    pub fn runs(&self) -> bool {
        !matches!(self.active.as_str(), "inactive" | "failed" | "")
    }
}

/// Whether a unit is one that we wrote: a package may have another one of that name, which stays.
fn ours(unit: &str, found: &FoundUnit) -> bool {
    found.file == format!("/etc/systemd/system/{unit}") || (found.load == "not-found" && found.runs())
}

/// Why a folder is no data of the cluster's, whatever link led there; an empty one is nobody's data.
fn foreign(found: &FoundData) -> Option<Message> {
    let account = found.kind.account();
    (found.mark != DataMark::Empty && found.owner != account)
        .then(|| msg!("the directory is owned by {owner}, not by {account}", owner = found.owner))
}

fn named(found: &FoundData) -> Message {
    if found.real == found.path {
        Message::verbatim(&found.path)
    } else {
        msg!("{path} (resolves to {target})", path = found.path, target = found.real)
    }
}

fn thing(kind: RemovalKind, name: &str) -> RemovalItem {
    RemovalItem { kind, name: name.to_owned(), note: Message::default(), data: None }
}

/// Returns the host of a URL. An IPv6 address is returned without its brackets.
fn host_of(url: &str) -> Option<&str> {
    let (_, rest) = url.split_once("://")?;
    rest.strip_prefix('[').map_or_else(|| rest.split(':').next(), |rest| rest.split(']').next())
}
