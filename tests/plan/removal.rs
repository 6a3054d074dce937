//! What a removal takes and what it leaves, planned from what a host has: cases that the fake hosts don't have.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::{BTreeMap, BTreeSet};

use quorate::cluster::{Cluster, ComponentName, NodeName};
use quorate::component::{Activation, Content, Desired, DesiredNode, File, Service};
use quorate::message::{Language, Message};
use quorate::plan::{
    DataFate, DataKind, DataMark, FoundData, FoundFile, FoundUnit, HostView, Hosts, Impact, Leftovers, Removal,
    RemovalInput, RemovalItem, RemovalKind, RemovalStage,
};
use quorate::report::Style;

use crate::common;

struct Case {
    cluster: Cluster,
    node: DesiredNode,
    leftovers: Leftovers,
}

impl Case {
    /// A host of the cluster, with nothing but its mark.
    fn new() -> Self {
        let leftovers = Leftovers {
            owner: Some("ha".to_owned()),
            memory: ["cluster".to_owned()].into(),
            mounts: ["/".to_owned()].into(),
            ..Leftovers::default()
        };
        Self { cluster: common::cluster(3), node: DesiredNode::default(), leftovers }
    }

    fn make(&self, data: DataFate) -> Removal {
        let name = NodeName::new("db01").unwrap();
        let folders = common::look::folders("/srv/etcd", "/srv/pg");
        let host = HostView { leftovers: Some(self.leftovers.clone()), folders, ..HostView::default() };
        let desired = Desired { nodes: BTreeMap::from([(name.clone(), self.node.clone())]), ..Desired::default() };
        let hosts = Hosts::from([(name, host)]);
        Removal::make(RemovalInput { cluster: &self.cluster, desired: &desired, hosts: &hosts, data })
    }

    fn holds(&mut self, real: &str, mark: DataMark) {
        self.leftovers.data.push(FoundData {
            kind: DataKind::of(ComponentName::Postgresql),
            mark,
            owner: "postgres".to_owned(),
            bytes: 1 << 20,
            written: 1_795_386_908,
            whole: true,
            real: real.to_owned(),
            path: "/srv/pg".to_owned(),
        });
    }
}

fn things(removal: &Removal, stage: RemovalStage) -> Vec<&RemovalItem> {
    removal.steps.iter().filter(|step| step.stage == stage).flat_map(|step| &step.things).collect()
}

#[track_caller]
fn refused(removal: &Removal, id: &str, why: &str) {
    let found: Vec<_> = removal.refused.iter().filter(|finding| finding.id == id).collect();
    assert!(found.iter().any(|finding| finding.text.english().contains(why)), "{:?}", removal.refused);
}

#[test]
fn what_a_link_leads_to_is_data_and_named() {
    let mut case = Case::new();
    case.holds("/mnt/fast/pg", DataMark::Known);
    let removal = case.make(DataFate::Goes);
    let data = things(&removal, RemovalStage::Data)[0].data.clone().unwrap();
    assert_eq!((data.real.as_str(), data.bytes), ("/mnt/fast/pg", 1 << 20));
    assert_eq!(removal.impact(), Impact::DestroysData);
    let shown = quorate::report::removal(&removal, Style::default());
    assert!(shown.lines().all(|line| !line.ends_with(' ')), "{shown}");
    assert!(
        shown.contains("/srv/pg  PostgreSQL data, resolves to /mnt/fast/pg, 1024 KiB, last written 2026-11-22T"),
        "{shown}"
    );
    let japanese = Style { language: Language::Japanese, ..Style::default() };
    let shown = quorate::report::removal(&removal, japanese);
    assert!(shown.ends_with("（上記のデータはすべて削除され、元に戻せません）\n"), "{shown}");
}

#[test]
fn data_without_a_link_is_named_once_and_what_moves_is_no_part_of_the_shape() {
    let mut case = Case::new();
    case.holds("/srv/pg", DataMark::Known);
    let mut removal = case.make(DataFate::Goes);
    let shown = quorate::report::removal(&removal, Style::default());
    assert!(shown.contains("/srv/pg") && !shown.contains("resolves to"), "{shown}");
    let before = removal.shape();
    assert!(before.iter().any(|(_, things)| things.iter().any(|(_, name)| name.contains("/srv/pg"))), "{before:?}");
    let address =
        RemovalItem { kind: RemovalKind::Address, name: "192.0.2.1".to_owned(), note: Message::default(), data: None };
    removal.steps[0].things.push(address);
    assert_eq!(removal.shape(), before);
}

#[test]
fn a_mount_below_and_a_folder_of_the_system_refuse_it_all() {
    let mut case = Case::new();
    case.holds("/srv/pg", DataMark::Known);
    case.leftovers.mounts.insert("/srv/pg/backups".to_owned());
    refused(&case.make(DataFate::Goes), "destroy.folder", "at /srv/pg/backups");
    assert!(case.make(DataFate::Stays).refused.is_empty(), "nothing of it is removed then");
    let mut case = Case::new();
    case.holds("/var/lib", DataMark::Known);
    refused(&case.make(DataFate::Goes), "destroy.folder", "a system directory");
    // Whoever is `postgres` may put a link to anything where a tablespace stands.
    let mut case = Case::new();
    case.holds("/srv/precious", DataMark::Known);
    case.leftovers.data[0].owner = "root".to_owned();
    refused(&case.make(DataFate::Goes), "destroy.folder", "owned by root, not by postgres");
    // A file system of its own is emptied.
    let mut case = Case::new();
    case.holds("/srv/pg", DataMark::Known);
    case.leftovers.mounts.insert("/srv/pg".to_owned());
    assert!(case.make(DataFate::Goes).refused.is_empty());
}

#[test]
fn what_is_no_data_stays() {
    let mut case = Case::new();
    case.holds("/srv/pg", DataMark::Strange);
    let removal = case.make(DataFate::Goes);
    assert!(things(&removal, RemovalStage::Data).is_empty() && removal.refused.is_empty());
    assert!(
        removal.stays[0].1.english().contains("does not contain the expected PostgreSQL data"),
        "{:?}",
        removal.stays
    );
}

#[test]
fn a_file_whose_component_has_no_service_of_ours_tells_its_reader() {
    let mut case = Case::new();
    let path = "/etc/somebody/policies/quorate.xml";
    case.node.files.push(File {
        component: ComponentName::Firewalld,
        path: path.to_owned(),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o644,
        content: Content::new("x\n".to_owned()),
        check: None,
        activation: Activation::Reload,
    });
    case.leftovers.files.insert(path.to_owned(), FoundFile { sum: "0".repeat(64), managed: true });
    let removal = case.make(DataFate::Goes);
    let gone: Vec<_> =
        things(&removal, RemovalStage::Files).iter().map(|thing| (thing.kind, thing.name.as_str())).collect();
    assert_eq!(gone, [(RemovalKind::File, path), (RemovalKind::Reload, "firewalld.service")]);
}

#[test]
fn a_unit_of_a_package_stays_and_ours_goes_even_without_its_file() {
    let mut case = Case::new();
    for (component, unit) in [(ComponentName::Haproxy, "haproxy.service"), (ComponentName::Etcd, "etcd.service")] {
        case.node.services.push(Service { unit: unit.to_owned(), ..Service::of(component) });
    }
    let unit = |load: &str, file: &str| FoundUnit {
        load: load.to_owned(),
        active: "active".to_owned(),
        enabled: "enabled".to_owned(),
        file: file.to_owned(),
    };
    case.leftovers.units = BTreeMap::from([
        ("haproxy.service".to_owned(), unit("loaded", "/lib/systemd/system/haproxy.service")),
        ("etcd.service".to_owned(), unit("not-found", "")),
    ]);
    let removal = case.make(DataFate::Goes);
    assert!(things(&removal, RemovalStage::of(ComponentName::Haproxy)).is_empty());
    let etcd = things(&removal, RemovalStage::of(ComponentName::Etcd))[0];
    assert_eq!((etcd.kind, etcd.note.english(), removal.impact()), (RemovalKind::Service, "", Impact::Outage));
}

#[test]
fn files_of_earlier_settings_go_and_hand_changed_ones_are_named() {
    let mut case = Case::new();
    let (old, other) = ("/etc/haproxy/old.cfg".to_owned(), "/etc/haproxy/other.cfg".to_owned());
    case.leftovers.files.insert(old.clone(), FoundFile { sum: "b".to_owned(), managed: false });
    case.leftovers.files.insert(other.clone(), FoundFile { sum: "c".to_owned(), managed: false });
    case.leftovers.applied.insert(old.clone(), BTreeSet::from(["a".to_owned()]));
    let removal = case.make(DataFate::Goes);
    let files = things(&removal, RemovalStage::Files);
    assert_eq!((files.len(), files[0].name.as_str()), (1, old.as_str()));
    assert!(files[0].note.english().contains("changed manually"));
    assert_eq!(removal.stays[0].1.english(), format!("{other} is not managed by quorate"));
}

#[test]
fn only_what_was_made_here_goes_and_the_owner_of_kept_data_stays() {
    let mut case = Case::new();
    case.holds("/srv/pg", DataMark::Known);
    let made = [
        ("account", "postgres"),
        ("account", "haproxy"),
        ("folder", "/srv"),
        ("folder", "/srv/pg"),
        ("folder", "/etc/etcd"),
    ];
    case.leftovers.made = made.map(|(kind, name)| (kind.to_owned(), name.to_owned())).into();
    let names = |data| {
        let removal = case.make(data);
        things(&removal, RemovalStage::Rest).iter().map(|thing| thing.name.clone()).collect::<Vec<_>>()
    };
    assert_eq!(names(DataFate::Goes), ["haproxy", "postgres", "/srv", "/etc/etcd"]);
    assert_eq!(names(DataFate::Stays), ["haproxy", "/etc/etcd"]);
}

#[test]
fn unreadable_answers_are_none() {
    assert!(Leftovers::parse(b"").is_none() && Leftovers::parse(b"=found 0 0\n\n").is_none());
    let whole = "=owner 0 2\nha\n=found 0 0\n\n=mounts 0 1\n/\n=units 0 0\n\n=clients 0 3\na\nb\n=addresses 0 0\n\n";
    assert_eq!(Leftovers::parse(whole.as_bytes()).unwrap().clients, 2);
    for name in ["mounts", "units", "clients", "addresses"] {
        let failed = whole.replace(&format!("={name} 0"), &format!("={name} 1"));
        assert!(Leftovers::parse(failed.as_bytes()).is_none(), "{name}");
    }
    assert!(
        Leftovers::parse(format!("{whole}=data 0 3\nx\ty\n").as_bytes()).is_none(),
        "a line of data that can't be read"
    );
}

#[test]
fn a_timer_of_earlier_settings_stops_before_its_file_goes() {
    let mut case = Case::new();
    let timer = "/etc/systemd/system/quorate-backup.timer";
    case.leftovers.files.insert(timer.to_owned(), FoundFile { sum: "x".to_owned(), managed: true });
    let removal = case.make(DataFate::Goes);
    let found: Vec<(RemovalKind, &str)> =
        things(&removal, RemovalStage::Files).iter().map(|thing| (thing.kind, thing.name.as_str())).collect();
    assert_eq!(found, [(RemovalKind::Service, "quorate-backup.timer"), (RemovalKind::File, timer)]);
}

#[test]
fn a_dry_run_says_what_happens_to_each_thing_in_both_languages() {
    let mut case = Case::new();
    case.holds("/mnt/fast/pg", DataMark::Known);
    case.node.services.push(Service::of(ComponentName::Patroni));
    let (leftovers, file) = (&mut case.leftovers, "/etc/systemd/system/patroni.service".to_owned());
    let unit = FoundUnit { active: "inactive".to_owned(), file: file.clone(), ..FoundUnit::default() };
    leftovers.units.insert("patroni.service".to_owned(), unit);
    leftovers.files.insert(file.clone(), FoundFile { sum: "b".to_owned(), managed: true });
    leftovers.applied.insert(file, ["a".to_owned()].into());
    leftovers.files.insert("/etc/haproxy/other.cfg".to_owned(), FoundFile::default());
    leftovers.links.insert("/usr/local/bin/etcd".to_owned(), "/opt/quorate/etcd-3.6.16/bin/etcd".to_owned());
    leftovers.programs.insert("/opt/quorate/etcd-3.6.16".to_owned());
    leftovers.leftovers.insert("/var/tmp/quorate-build-1".to_owned());
    leftovers.made =
        [("account", "etcd"), ("folder", "/etc/etcd")].map(|(kind, name)| (kind.to_owned(), name.to_owned())).into();
    leftovers.memory.insert("generations".to_owned());
    leftovers.addresses = format!(" {}/24", case.cluster.vip().unwrap().address);
    (leftovers.serving, leftovers.programs_folder, leftovers.clients) = (true, true, 3);
    let shown = |language, data| quorate::report::removal(&case.make(data), Style { language, ..Style::default() });
    let both = |data| [Language::English, Language::Japanese].map(|language| shown(language, data)).join("\n");
    insta::assert_snapshot!([DataFate::Goes, DataFate::Stays].map(both).join("\n"));
}
