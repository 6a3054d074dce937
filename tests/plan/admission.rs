//! The admission table: its refusals, the way out of each condition, and its page in the manual.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;

use quorate::cluster::{Cluster, NodeName, Os, OsFamily, Version};
use quorate::health::{ClusterState, Level, Releases, SiteRole, SiteState, Sites, StoredWorkflow, UnfinishedWorkflow};
use quorate::plan::admission::{Command, Condition, Conditions, Decision, decide};
use quorate::plan::{Operation, Plan, Preflight};
use serde_json::json;

use crate::common::look::{Look, name};
use crate::common::{cluster, cluster_with, tokyo};

/// A cluster in one condition. Some conditions imply another one.
struct Example {
    cluster: Cluster,
    state: ClusterState,
    candidate: Option<NodeName>,
    /// The id of its findings, and a command that their hint names.
    id: &'static str,
    hint: &'static str,
}

fn example(condition: Condition) -> Example {
    let plain = ClusterState { leader: Some(name("db01")), settings: Some(json!({})), ..ClusterState::default() };
    let standby =
        ClusterState { settings: Some(json!({"standby_cluster": {"host": "a"}})), is_standby: true, ..plain.clone() };
    let held = ClusterState { held: [name("db03")].into(), mute: [name("db03")].into(), ..ClusterState::default() };
    let migrating = || cluster_with("migrate: {source: [192.168.13.60], data_dir: /srv/old}");
    let with_replica = |key: &str| {
        let text = format!(
            "cluster: ha\nvip: 10.0.0.9\nnodes:\n{}  - {{name: db03, address: 10.0.0.3, {key}}}\n",
            "  - {name: db01, address: 10.0.0.1}\n  - {name: db02, address: 10.0.0.2}\n"
        );
        quorate::inventory::parse(&text, Path::new("/nowhere/ha.yml")).unwrap()
    };
    let recorded = |version: u32, workflow: &str, stage: &str| {
        let text = json!({"version": version, "name": workflow, "stage": stage, "resume": "onward", "cancel": "back"})
            .to_string();
        ClusterState { workflow: UnfinishedWorkflow::newest(&[StoredWorkflow { age: 0, text }]), ..plain.clone() }
    };
    let unfinished =
        |cluster, workflow, stage| (cluster, recorded(1, workflow, stage), "change.workflow", "quorate onward");
    let holds_replay = ClusterState { replay_holds: [name("db03")].into(), ..plain.clone() };
    let (cluster, state, id, hint) = match condition {
        Condition::HeldReplica => (with_replica("delay: 1h"), holds_replay, "change.replica", "extract --release db03"),
        Condition::HeldReplicaAffected => (cluster(3), holds_replay, "change.replica", "extract --release db03"),
        Condition::SecondSite => (tokyo(), plain.clone(), "change.site", "remove `site`"),
        Condition::StandbySite => (tokyo(), standby, "change.site", "the active site, osaka"),
        Condition::Fenced => {
            let own = SiteState { name: "tokyo".to_owned(), role: Some(SiteRole::Fenced), ..SiteState::default() };
            let sites = Some(Sites::new(own, SiteState::default(), 0));
            (tokyo(), ClusterState { sites, ..ClusterState::default() }, "change.site", "quorate site rejoin tokyo")
        }
        Condition::UnknownRole => (tokyo(), ClusterState::default(), "change.site", "quorate verify"),
        Condition::Migration => (migrating(), plain.clone(), "change.migration", "remove `migrate`"),
        Condition::FollowsSource => (migrating(), standby, "change.migration", "after `quorate migrate cutover`"),
        Condition::UndeclaredStandby => (cluster(3), standby, "change.standby", "Restore that section"),
        Condition::DelayedReplica => (with_replica("delay: 1h"), plain.clone(), "change.replica", ""),
        Condition::CascadingReplica => {
            (with_replica("tags: {replicatefrom: db02}"), plain.clone(), "change.replica", "`replicatefrom`")
        }
        Condition::Maintenance => {
            (cluster(3), ClusterState { paused: true, ..plain.clone() }, "change.paused", "quorate resume")
        }
        Condition::StoppedForRestore => (cluster(3), held, "change.refused", "quorate restore --cancel"),
        Condition::HeldCandidate => (cluster(3), held, "change.workflow", "quorate restore --cancel"),
        Condition::Restore => unfinished(cluster(3), "restore", "restore-copy"),
        Condition::Reboot => unfinished(cluster(3), "reboot", "reboot"),
        Condition::Upgrade => unfinished(cluster(3), "upgrade", "switch"),
        Condition::UpgradeAwaitsFinish => unfinished(cluster(3), "upgrade", "await-finish"),
        Condition::SiteSwitchover => unfinished(tokyo(), "site", "switch"),
        Condition::NoPrimarySite => {
            let (cluster, state, id, hint) = unfinished(tokyo(), "site", "switch");
            (cluster, ClusterState { leader: None, ..state }, id, hint)
        }
        Condition::Promotion => unfinished(tokyo(), "site promote", "switch"),
        Condition::Rejoin => unfinished(tokyo(), "site rejoin", "fence"),
        Condition::Cutover => unfinished(migrating(), "migrate cutover", "switch"),
        Condition::Adoption => unfinished(cluster(3), "adopt", "etcd"),
        Condition::AdoptionAwaitsFinish => unfinished(cluster(3), "adopt", "await-finish"),
        Condition::Crossover => unfinished(cluster(3), "os crossover", "hold-work"),
        Condition::MixedReleases => {
            let debian =
                |major| Os { family: OsFamily::Debian, id: "debian".to_owned(), version: Version::new(major, 0, 0) };
            let systems = [(name("db01"), debian(12)), (name("db02"), debian(13)), (name("db03"), debian(12))].into();
            let releases = Releases { systems, ..Releases::default() };
            (cluster(3), ClusterState { releases, ..plain.clone() }, "os.mixed", "quorate os prepare")
        }
        Condition::NewerRelease => (cluster(3), recorded(2, "other", "x"), "change.workflow", "Use that release"),
    };
    Example { cluster, state, candidate: (condition == Condition::HeldCandidate).then(|| name("db03")), id, hint }
}

impl Example {
    fn conditions(&self) -> Conditions<'_> {
        Conditions::of(&self.cluster, &self.state, self.candidate.as_ref())
    }
}

#[test]
fn a_plain_cluster_admits_every_command_without_a_warning() {
    let look = Look::settled();
    assert_eq!(Conditions::of(&look.cluster, &look.cluster_state, Some(&name("db02"))).present, BTreeSet::new());
}

#[test]
fn every_refusal_and_every_warning_has_its_id_and_names_the_next_step() {
    for condition in Condition::ALL {
        let example = example(condition);
        let mut conditions = example.conditions();
        assert!(
            conditions.present.contains(&condition) && conditions.present.len() <= 3,
            "{condition:?}: {:?}",
            conditions.present
        );
        conditions.present = [condition].into();
        for command in Command::ALL {
            let admission = conditions.admit(command);
            let findings = [admission.refusals, admission.warnings].concat();
            let found: Vec<_> = findings.iter().map(|finding| (finding.id, finding.level)).collect();
            let needs_health = matches!(command, Command::Drill | Command::MajorUpgrade | Command::RehearseUpgrade);
            let id = if condition == Condition::Maintenance && needs_health { "patroni.flags" } else { example.id };
            let expected = match decide(command, condition) {
                Decision::Refuse => Some((id, Level::Down)),
                Decision::Warn => Some((id, Level::Degraded)),
                Decision::Allow | Decision::End => None,
            };
            assert_eq!(found, Vec::from_iter(expected), "{command} in {condition:?}");
            assert!(findings.iter().all(|finding| finding.remedy.english().contains(example.hint)), "{findings:?}");
        }
    }
}

/// The manual's page summarizes the warnings, and the test above takes its expectations from the table.
#[test]
fn the_whole_table_is_as_recorded() {
    let mut lines = Vec::new();
    for command in Command::ALL {
        lines.push(command.to_string());
        for decision in [Decision::Refuse, Decision::Warn, Decision::End] {
            let conditions = Condition::ALL.into_iter().filter(|condition| decide(command, *condition) == decision);
            lines.extend(conditions.map(|condition| format!("    {decision:?} in {condition:?}")));
        }
    }
    insta::assert_snapshot!(lines.join("\n"));
}

/// Returns whether admitted commands can end all these conditions, one after another.
fn has_way_out(present: &BTreeSet<Condition>) -> bool {
    let is_admitted =
        |command: &Command| present.iter().all(|condition| decide(*command, *condition) != Decision::Refuse);
    present.is_empty()
        || Command::ALL.into_iter().filter(is_admitted).any(|command| {
            let mut remaining = present.clone();
            remaining.retain(|condition| decide(command, *condition) != Decision::End);
            remaining.len() < present.len() && has_way_out(&remaining)
        })
}

#[test]
fn admitted_commands_lead_from_every_condition_to_a_plain_cluster() {
    // The user ends these without a command: by restoring the section of the inventory, and by using the newer release.
    let conditions =
        Condition::ALL.into_iter().filter(|one| ![Condition::UndeclaredStandby, Condition::NewerRelease].contains(one));
    let is_workflow = |one: &Condition| {
        (Condition::Restore..=Condition::Cutover).contains(one)
            || (*one >= Condition::Adoption && *one != Condition::MixedReleases)
    };
    let is_upgrade = |condition: &Condition| [Condition::Upgrade, Condition::UpgradeAwaitsFinish].contains(condition);
    let conditions: Vec<_> = conditions.map(|condition| example(condition).conditions().present).collect();
    for first in &conditions {
        for second in &conditions {
            let mut both: BTreeSet<Condition> = first.union(second).copied().collect();
            // The hosts have one record, and that of an upgrade hides the other conditions.
            if both.iter().any(is_upgrade) {
                both.retain(is_workflow);
            }
            assert!(both.iter().filter(|one| is_workflow(one)).count() > 1 || has_way_out(&both), "{both:?}");
        }
    }
}

#[test]
fn a_failover_is_refused_only_for_a_held_node_or_a_possible_second_writer() {
    let refusing =
        Condition::ALL.into_iter().filter(|condition| decide(Command::Failover, *condition) == Decision::Refuse);
    assert_eq!(
        refusing.collect::<Vec<_>>(),
        [Condition::Fenced, Condition::UnknownRole, Condition::HeldCandidate, Condition::Adoption]
    );

    let Example { cluster, state, .. } = example(Condition::UpgradeAwaitsFinish);
    // The Patroni of db02 has not stopped yet.
    let (held, mute) = ([name("db02"), name("db03")].into(), [name("db03")].into());
    let state = ClusterState { leader: None, held, mute, ..state };
    for (node, is_refused) in [("db02", false), ("db03", true)] {
        let plan = Plan { actions: Operation::Failover(name(node)).actions(&cluster, &state), ..Plan::default() };
        let hosts = &quorate::plan::Hosts::new();
        let preflight =
            Preflight { cluster: &cluster, hosts, desired: None, plan: Some(&plan), cluster_state: Some(&state) };
        let refusals = preflight.admission(Command::Failover).refusals;
        assert_eq!(refusals.len(), usize::from(is_refused), "{refusals:?}");
        assert!(refusals.iter().all(|refusal| refusal.remedy.english().contains("quorate back")), "{refusals:?}");
    }
}

#[test]
fn a_leftover_fence_allows_a_failover_while_the_other_site_is_a_standby() {
    for (other, is_refused) in [(Some(SiteRole::Standby), false), (Some(SiteRole::Active), true), (None, true)] {
        let mut example = Example { candidate: Some(name("db02")), ..example(Condition::Fenced) };
        example.state.sites.as_mut().unwrap().other.role = other;
        assert_eq!(example.conditions().admit(Command::Failover).refusals.len(), usize::from(is_refused), "{other:?}");
    }
}

#[test]
fn a_lost_node_can_be_removed_after_a_site_switchover_was_rolled_back() {
    assert_eq!(example(Condition::SiteSwitchover).conditions().admit(Command::RemoveNode).refusals, []);
}

#[test]
fn an_upgrade_continues_in_its_own_maintenance_mode() {
    let Example { cluster, state, .. } = example(Condition::Upgrade);
    let state = ClusterState { paused: true, held: [name("db01")].into(), ..state };
    assert_eq!(Conditions::of(&cluster, &state, None).present, [Condition::Upgrade].into());
}

#[test]
fn the_manual_has_the_table() {
    let mut table = "| Condition | Refused | Warned | Ended by |\n|---|---|---|---|\n".to_owned();
    for condition in Condition::ALL {
        let [refused, warned, ending] = [Decision::Refuse, Decision::Warn, Decision::End].map(|decision| {
            let commands = Command::ALL.into_iter().filter(|command| decide(*command, condition) == decision);
            let commands: Vec<String> = commands.map(|command| format!("`{command}`")).collect();
            if decision == Decision::Warn && commands.len() > 6 {
                "most other commands".to_owned()
            } else {
                commands.join(", ")
            }
        });
        writeln!(table, "| {condition} | {refused} | {warned} | {ending} |").unwrap();
    }
    let path = Path::new("docs/reference/admission.md");
    let page = std::fs::read_to_string(path).unwrap();
    let (introduction, _) = page.split_once("| Condition |").unwrap();
    crate::inventory::corpus::recorded(path, &format!("{introduction}{table}"))
        .unwrap_or_else(|difference| panic!("{difference}"));
}
