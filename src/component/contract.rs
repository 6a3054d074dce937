//! The interface of a component: other modules use each one only through the trait [`Component`], and find them all by [`all`].

use std::sync::OnceLock;

use super::build::Build;
use super::desired::{DesiredNode, Trace};
use super::etcd::Etcd;
use super::finding_kind::FindingKind;
use super::firewalld::Firewalld;
use super::gate::{Duty, Gate, KeepsRunning, Moment};
use super::haproxy::Haproxy;
use super::inputs::{NodeInputs, RenderError};
use super::keepalived::Keepalived;
use super::nftables::Nftables;
use super::patroni::Patroni;
use super::pgbackrest::Pgbackrest;
use super::postgresql::Postgresql;
use super::preflight::{Candidate, KernelFault};
use super::releases::Fault;
use super::rules::Rule;
use super::sensitive::Sensitive;
use super::templates::{Template, Templates};
use super::ufw::Ufw;
use crate::cluster::{Cluster, ComponentName, Daemon, InstallMethod, Node, NodeName, Version};
use crate::health::{Answers, Asked, ClusterState, Doing, Evidence, Finding, Probe, Routes};
use crate::message::{Message, Phrase};
use crate::platform::Platform;

/// One component: everything else iterates over [`all`] and asks this.
pub trait Component: Sync {
    /// Returns its name, and with it its unit and its place in the order.
    fn name(&self) -> ComponentName;

    // What it brings to a node.

    /// Returns what a node shall hold for it.
    ///
    /// # Errors
    /// [`RenderError`]: a secret is missing, or a template fails.
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError>;

    /// Returns the templates that its files are made from.
    fn templates(&self) -> &'static [Template] {
        &[]
    }

    /// Returns how its program is built, if quorate can bring it that way.
    fn build(&self, _method: InstallMethod) -> Option<Build> {
        None
    }

    /// Returns a command that proves that its program can start on a host; the path begins at the folder the program is installed in.
    fn smoke_test(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns whether it has a service of its own that quorate starts.
    fn is_service(&self) -> bool {
        true
    }

    /// Returns what is known of its data, if it has any.
    fn data(&self) -> Option<Data> {
        None
    }

    /// Returns the files that its programs make in folders of others.
    fn traces(&self, _platform: &dyn Platform) -> Vec<Trace> {
        Vec::new()
    }

    /// Returns those of its files that stay on a host when the inventory does not ask for them any more.
    fn stays(&self) -> &'static [&'static str] {
        &[]
    }

    // Whether a host suits it.

    /// Judges a host before anything is installed or changed there; level `down` refuses it.
    fn preflight(&self, _host: &Candidate<'_>) -> Vec<Finding> {
        Vec::new()
    }

    /// Returns the settings of a host's kernel that it suffers from.
    fn kernel_faults(&self, _host: &Candidate<'_>) -> Vec<KernelFault> {
        Vec::new()
    }

    // What a change of it costs.

    /// Returns what each class of change costs: the narrow rows before the wide ones.
    fn rules(&self) -> &'static [Rule];

    /// Returns what whoever applies a change should be asked about by itself; the values are as in its file, or JSON of a setting in the DCS.
    fn sensitive(&self, _key: &str, _from: &str, _to: &str) -> Vec<Sensitive> {
        Vec::new()
    }

    /// Returns the keys of its files whose values quorate computes, because the inventory does not set them.
    fn derived_keys(&self, _: &Cluster) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns why it can't go from one version to the other in one step, if it can't.
    fn no_step(&self, _from: Version, _to: Version) -> Option<Phrase> {
        None
    }

    /// Returns what it does on a node, as it runs, before it goes from one version to the other there.
    fn before_step(&self, _from: Version, _to: Version) -> Option<Aside> {
        None
    }

    /// Returns the faults that its releases are known for, the worst one first.
    fn faults(&self) -> &'static [Fault] {
        &[]
    }

    /// Returns the releases to go to from a bad one: of each minor line the newest that can be installed, the oldest line first.
    fn sound_releases(&self) -> &'static [Version] {
        &[]
    }

    /// Returns the releases that lead from one minor line to the next, as far as they can be installed that way.
    fn on_the_way(&self, _method: InstallMethod) -> &'static [Version] {
        &[]
    }

    /// Says how a cluster gets another release.
    fn upgrade(&self, cluster: &Cluster, to: Version) -> Message {
        // The inventory does not choose the version of a package.
        let packaged = crate::platform::packaged(cluster).any(|daemon| daemon.component() == self.name());
        let install = if packaged { "install: source, " } else { "" };
        super::releases::upgrade_hint(&format!("{}: {{ {install}version: {to} }}", self.name()))
    }

    // What is asked of it, and how its answers are judged.

    /// Returns what the probe on a node has to know to ask it: names and values.
    fn questions(&self, _cluster: &Cluster, _node: &Node, _asked: Asked<'_>) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    /// Fills in what its answers say of who leads and who stands by.
    fn fill_state(&self, _cluster: &Cluster, _answers: &Answers<'_>, _cluster_state: &mut ClusterState) {}

    /// Returns in a word what its running service does on a node that answers.
    fn doing(&self, _node: &Node, _probe: &Probe, _cluster_state: &ClusterState) -> Doing {
        Doing::well("ok")
    }

    /// Returns how many more nodes may fail, whichever they are, before clients can't write any more, and what is missing then; below 0
    /// where it is missing already.
    fn failures_left(
        &self,
        _cluster: &Cluster,
        _answers: &Answers<'_>,
        _cluster_state: &ClusterState,
    ) -> Option<(i64, Phrase)> {
        None
    }

    /// Returns where it leads the clients that come to a node, if it does that.
    fn routes<'a>(&self, _cluster: &Cluster, _probe: &'a Probe) -> Option<Routes<'a>> {
        None
    }

    /// Judges its part of the answers.
    fn findings(&self, _evidence: &Evidence<'_>) -> Vec<Finding> {
        Vec::new()
    }

    /// Returns what is known of its findings whatever they say, where that is more than nothing.
    fn finding_kinds(&self) -> &'static [FindingKind] {
        &[]
    }

    /// Returns the checks in which it shows too that its service does not run.
    fn symptoms(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns its state as keys and values. They are stored in saved plans, so they are identifiers and must not be reworded.
    fn summary(&self, _cluster_state: &ClusterState) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    /// Returns what to say of its members, if they are those that [vote](crate::health::Voters).
    fn votes(&self) -> Option<Votes> {
        None
    }

    // In which order it is changed, and what is awaited.

    /// Returns the node that matters most to it, which is changed last.
    fn last<'a>(&self, _cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        None
    }

    /// Returns whether the VIP leaves a node on which its service stops.
    fn holds_the_vip(&self) -> bool {
        false
    }

    /// Returns what its [last](Self::last) node does for the others, if that can move to another node before a restart.
    fn duty(&self) -> Option<Duty> {
        None
    }

    /// Returns what must be well once its services were started, before anything is built upon them.
    fn started(&self) -> Option<Gate> {
        None
    }

    /// Returns what must be well after a change on a node, before the next node has its turn.
    fn changed(&self, moment: Moment) -> Gate;

    /// Returns what its program is asked to do before and after a reload, if anything.
    fn around_reload(&self) -> Option<[Aside; 2]> {
        None
    }

    /// Returns how it is told of the leader that it leads clients to, if it does that.
    fn leader_updates(&self) -> Option<LeaderUpdates> {
        None
    }

    /// Returns the shell command with which its service reads its files anew, if that is not systemd's own.
    fn reload_command(&self) -> Option<&'static str> {
        None
    }

    /// Returns whether it reads a changed file only at the next turn of its loop.
    fn reads_at_next_turn(&self) -> bool {
        false
    }

    /// Returns what may outlive its service.
    fn keeps_running(&self) -> Option<KeepsRunning> {
        None
    }

    /// Returns whether its services start one after the other, in the order of the inventory.
    fn starts_in_order(&self) -> bool {
        false
    }

    /// Returns whether the nodes need it to reach each other: it is changed before a new cluster starts, and after the rest of one that
    /// serves.
    fn connects_nodes(&self) -> bool {
        false
    }
}

/// Data that a component keeps on a node.
#[derive(Debug, Clone, Copy)]
pub struct Data {
    /// Says its folder.
    pub folder: fn(&NodeInputs<'_>) -> String,
    /// Says the folders that it may lie in, as far as the inventory alone tells.
    pub sought: fn(&Cluster) -> Vec<String>,
    /// Whose it is. A folder of somebody else's holds no data of it, wherever a link leads.
    pub account: &'static str,
    /// The finding that says whose data is there before an install.
    pub finding: &'static str,
}

/// A Python program that a node runs beside a step.
#[derive(Debug, Clone, Copy)]
pub struct Aside {
    /// What it does, for people.
    pub title: Phrase,
    /// Its text.
    pub program: &'static str,
    /// Its argument.
    pub argument: &'static str,
}

/// The programs that tell a router of the leader. Each reads on standard input where the leader's Patroni is asked whether it leads.
#[derive(Debug, Clone, Copy)]
pub struct LeaderUpdates {
    /// Tells it of a new leader as soon as that leads.
    pub follow: Aside,
    /// Keeps it from taking the leader out while Patroni restarts there and PostgreSQL runs on.
    pub hold: Aside,
}

/// What is special to members that vote.
#[derive(Debug, Clone, Copy)]
pub struct Votes {
    /// Why they take no writes when their database is full.
    pub full: Phrase,
    /// The condition of a compaction that is planned while they have no quorum and cannot report their size.
    pub if_full: Phrase,
    /// What to do when too few of them have their data; its argument is a node that has it.
    pub recovery: fn(&str) -> Message,
    /// Says whether a node's files have a login for everybody there who needs one.
    pub can_log_in: fn(&DesiredNode) -> bool,
    /// Says whether the inventory asks for authentication, and this version of a daemon cannot be used with it.
    pub prevents_auth: fn(&Cluster, Daemon, Version) -> bool,
    /// Makes them demand a login.
    pub enable_auth: Aside,
    /// Lets a certificate be enough for them.
    pub disable_auth: Aside,
}

/// The components that are built in, in the order in which a cluster is built.
const BUILT_IN: [&dyn Component; 9] =
    [&Firewalld, &Ufw, &Nftables, &Etcd, &Postgresql, &Patroni, &Haproxy, &Keepalived, &Pgbackrest];

/// The others.
static MORE: OnceLock<&'static [&'static dyn Component]> = OnceLock::new();

/// Adds components to those that are built in; returns whether it came in time: once, and before anything was asked of them.
pub fn add(more: &'static [&'static dyn Component]) -> bool {
    MORE.set(more).is_ok()
}

/// Returns all components, in the order in which a cluster is built.
pub fn all() -> impl Iterator<Item = &'static dyn Component> {
    BUILT_IN.into_iter().chain(MORE.get_or_init(|| &[]).iter().copied())
}

/// Returns the component of that name.
pub fn of(name: ComponentName) -> &'static dyn Component {
    all().find(|component| component.name() == name).unwrap_or_else(|| unreachable!("{name} was not added"))
}
