//! The checksums that bind a saved plan to its inputs.
//!
//! Every input is destructured without `..`, so a new field does not compile until it is added here or explicitly ignored.
//! The hashed text is part of the file format: to cover more, add a subject instead of changing one.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::Seen;
use crate::component::postgresql::Deviation;
use crate::component::{Account, Check, Desired, DesiredNode, Directory, File, Program, Repository, Service};
use crate::health::{ClusterState, Voters};
use crate::plan::{
    Action, Applied, Entry, FileChanges, HostView, LiveFile, NodePlan, ObservedNode, Plan, PlanInputs, SettingsChange,
    UnitState,
};

/// The subject of the target state.
pub(super) const TARGET: &str = "target";

/// Returns salted checksums by node and subject. The place `cluster` has the subjects that belong to no node.
pub(super) fn of(situation: PlanInputs<'_>, plan: &Plan, salted: &impl Fn(&str) -> String) -> BTreeMap<String, Seen> {
    // The inventory's text has its own checksum.
    let PlanInputs { cluster: _, desired, hosts, cluster_state } = situation;
    // The extensions and the access modes show in the packages, in the files, in the dynamic configuration and in the actions.
    let Desired { nodes, dcs, hba, roles, extensions: _, access: _ } = desired;
    let mut places: BTreeMap<String, Seen> = BTreeMap::new();
    let mut add = |place: &str, subject: &str, value: Value| {
        places.entry(place.to_owned()).or_default().insert(subject.to_owned(), salted(&value.to_string()));
    };
    let roles: BTreeMap<_, _> = roles.iter().map(|(name, statements)| (name, statements.sha256())).collect();
    add("cluster", TARGET, json!([dcs, hba, roles]));
    add("cluster", "members", members(cluster_state));
    add("cluster", "changes", changes(plan));
    for (name, node) in nodes {
        add(name.as_str(), TARGET, target(node));
    }
    for (name, host) in hosts {
        // The survey and the facts affect a plan only through the target state, and the preflight checks run again.
        let HostView {
            state,
            live,
            forecast,
            folders,
            postgresql,
            programs,
            python,
            survey: _,
            facts: _,
            leftovers: _,
            offered_server: _,
        } = host;
        let Some(state) = state else { continue };
        let folders: Vec<_> = folders.iter().collect();
        add(name.as_str(), "state", json!([observed(state), live, folders, postgresql, programs, python]));
        let transaction = forecast.as_ref().and_then(|forecast| forecast.transaction.as_ref());
        add(name.as_str(), "upgrades", json!(transaction.map_or(&[][..], |transaction| &transaction.upgrades)));
    }
    places
}

fn list<T>(items: &[T], value: impl Fn(&T) -> Value) -> Value {
    items.iter().map(value).collect()
}

fn target(node: &DesiredNode) -> Value {
    let DesiredNode {
        packages,
        accounts,
        directories,
        files,
        programs,
        services,
        masked,
        reload_only_services,
        repositories,
        labelled,
        booleans,
    } = node;
    let service = |Service { component, unit, version }: &Service| {
        json!([component, unit, version.map(|version| version.to_string())])
    };
    json!([
        [list(accounts, account), list(directories, directory), list(files, file), list(programs, program)],
        [list(services, service), list(reload_only_services, service), list(repositories, repository)],
        [packages, masked, booleans],
        labelled
    ])
}

fn account(Account { name, home }: &Account) -> Value {
    json!([name, home])
}

fn directory(Directory { path, owner, group, mode }: &Directory) -> Value {
    json!([path, owner, group, mode])
}

fn file(File { component, path, owner, group, mode, content, check, activation }: &File) -> Value {
    let check = check.as_ref().map(|Check { argv, user, keep_name }| json!([argv, user, keep_name]));
    json!([component, path, owner, group, mode, content.sha256(), check, *activation as u8])
}

fn program(Program { component, method, version, interpreter, root, links }: &Program) -> Value {
    json!([component, method, version.to_string(), interpreter, root, links])
}

fn repository(Repository { name: _, mark, script, args }: &Repository) -> Value {
    json!([mark, script, args])
}

/// Returns the state of a host. File and process times are covered by their result, in [`changes`].
fn observed(node: &ObservedNode) -> Value {
    let ObservedNode {
        entries,
        sums,
        accounts,
        packages,
        programs,
        // The checksum of a program's archive covers its system.
        builds: _,
        links,
        units,
        labels,
        booleans,
        data,
        mounts,
        identity,
        owner,
        undo,
        applied,
        begun,
        written,
        // The run history also grows with commands that change nothing that a plan depends on.
        journal: _,
    } = node;
    let entry = |Entry { owner, group, mode, folder, modified: _ }: &Entry| json!([owner, group, mode, folder]);
    let unit = |unit: &UnitState| {
        let UnitState {
            load,
            active,
            enabled,
            stale,
            program,
            additions,
            pid: _,
            restarts: _,
            started: _,
            reloaded: _,
            restart_due: _,
            // The preflight checks refuse every plan while this is set.
            is_held: _,
        } = unit;
        json!([load, active, enabled, stale, program, additions])
    };
    let entries: BTreeMap<_, _> = entries.iter().map(|(path, found)| (path, entry(found))).collect();
    let units: BTreeMap<_, _> = units.iter().map(|(name, found)| (name, unit(found))).collect();
    let applied = applied.as_ref().map(
        |Applied {
             generation,
             step,
             build,
             sums,
             settings,
             roles,
             salt,
             extensions: _,
             inventory: _,
             access: _,
             disabled_roles: _,
         }| { json!([generation, step, build, sums, settings, roles, salt]) },
    );
    json!([
        [entries, units],
        [sums, programs, links, identity],
        [accounts, packages, labels, booleans, data, mounts, undo, written],
        owner,
        applied,
        begun
    ])
}

/// Returns the members of Patroni and etcd.
fn members(state: &ClusterState) -> Value {
    let ClusterState {
        listed,
        voters,
        // The field `observed` of a saved plan has these.
        leader: _,
        timeline: _,
        pending: _,
        paused: _,
        held: _,
        settings: _,
        vip_holder: _,
        // These change in normal operation. Their effect on a plan is covered by its actions and by `changes`.
        cannot_take_vip: _,
        streaming: _,
        synchronous: _,
        lag: _,
        lacks: _,
        copying: _,
        delayed: _,
        workflow: _,
        starting: _,
        rewinding: _,
        replaying: _,
        wal_end: _,
        last_timeline: _,
        members: _,
        mute: _,
        api_in_the_clear: _,
        failsafe: _,
        databases: _,
        obstacles: _,
        interpreter_links: _,
        blocked_apis: _,
        replay_holds: _,
        unresponsive_primaries: _,
        unreachable_primaries: _,
        runtime: _,
        pools: _,
        read_servers: _,
        is_standby: _,
        sites: _,
        migration: _,
        // This follows from the inventory.
        without_database: _,
        // The standings show in the target state.
        releases: _,
    } = state;
    // Likewise, the ignored fields are in `observed`, or affect only the actions.
    let Voters {
        removed,
        awaited,
        others,
        unstarted,
        versions,
        listed: count,
        leader: _,
        serving: _,
        logs: _,
        full: _,
        login: _,
        lists: _,
        non_voters: _,
    } = voters;
    let versions: Vec<_> = versions.iter().map(|(node, version)| (node, version.to_string())).collect();
    json!([listed, removed, awaited, others, unstarted, versions, count])
}

/// Returns the details of a plan that the JSON form of its actions omits.
fn changes(plan: &Plan) -> Value {
    // `derived` and `without_vip` affect only the output, and a plan with refused changes is never applied.
    let Plan {
        nodes,
        bootstrap,
        settings,
        roles,
        running,
        hba,
        actions,
        derived: _,
        without_vip: _,
        refused: _,
        // The reasons of the actions describe these.
        runtime: _,
        new_passwords: _,
    } = plan;
    let SettingsChange { patch, undo, changes: _ } = settings;
    let deviation =
        |Deviation { name, by_system, running: _, wanted: _, needs_restart: _ }: &Deviation| json!([name, by_system]);
    let running: Vec<_> = running.iter().map(|(node, found)| (node, list(found, deviation))).collect();
    let nodes: Vec<_> = nodes.iter().map(|(node, missing)| (node, preparation(missing))).collect();
    let part = |FileChanges { files, links }: &FileChanges| {
        json!([list(files, |LiveFile { path, keep_date }| json!([path, keep_date])), links])
    };
    let parts = |action: &Action| action.parts().into_iter().map(|(node, one)| json!([node, part(one)])).collect();
    json!([nodes, bootstrap, patch, undo, roles, running, Vec::from_iter(hba), list(actions, parts)])
}

fn preparation(plan: &NodePlan) -> Value {
    let NodePlan {
        repositories,
        new_repositories,
        packages,
        openssl,
        mask,
        accounts,
        directories,
        programs,
        links,
        booleans,
        labels,
        files,
        // The reasons of the action describe this.
        restores_base_file: _,
    } = plan;
    json!([
        [
            list(repositories, repository),
            list(accounts, account),
            list(directories, directory),
            list(programs, program),
            list(files, file)
        ],
        [packages, mask, booleans, labels],
        new_repositories.len(),
        openssl,
        links
    ])
}
