//! Patroni: its file on each node, its settings in the DCS, the section that creates the cluster, its unit, its program.

mod api_guard;
mod check;
mod configuration;
mod delayed;
mod failover;
mod flags;
mod gates;
mod guards;
mod health;
mod host_files;
mod own;
mod preflight;
mod rejoin;
mod releases;
mod restart;
mod rules;
mod scripts;
mod sensitive;
mod service;
mod settings;
pub mod site;
mod slots;
mod state;
mod storage;
mod tags;
mod tls;
mod unexpected_settings;
mod view;

pub use api_guard::API_TIMEOUTS_SINCE;
pub use configuration::standing_lines;
pub use configuration::{bootstrap_file, reconfigure};
pub use delayed::{DELAY, HELD_DELAY};
pub use gates::{HAS_SETTINGS, LEADS, OF_REPLICAS, all_well};
pub use health::REPLICAS;
pub use own::{LocalStatus, NEAR, own};
pub use rejoin::{LAG, REJOIN, lagging};
pub use restart::restart_command;
pub use rules::LISTENS_EVERYWHERE;
pub use scripts::{RUNTIME, SENDER_TIMEOUT, has_short_replication_timeout, restore_command};
pub use settings::{dcs, same, shows_what_it_demands};
pub use slots::ignored_slots;
pub use state::standing;
pub use storage::STORAGE_DROP_IN;
pub use unexpected_settings::unexpected;

use serde::Serialize;

use crate::cluster::{Cluster, ComponentName, Daemon, InstallMethod, NodeName, NodeRole, Version, Watchdog, sha256};
use crate::component::certificates::Purpose;
use crate::component::desired::{DesiredNode, LeftoverFile, Program, Service};
use crate::component::firewall::Traffic;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::templates::{Templates, embedded};
use crate::component::traits::{Health, HostChecks, Render, Rollout};
use crate::component::{Build, ChangeKind, Component, HealthWait, KeepsRunning, PreflightHost, Sensitive, Source};
use crate::health::{Answers, ClusterState, Evidence, Finding, with_role};
use crate::platform::Platform;

/// The user of the REST API's changing verbs.
pub const RESTAPI_USER: &str = "patroni";

/// Its user in the DCS.
pub const DCS_USER: &str = "patroni";

/// Where Patroni's file lies.
pub const CONFIGURATION: &str = "/etc/patroni/patroni.yml";

/// The drop-in with which a major upgrade keeps Patroni stopped.
pub const UPGRADE_HOLD: &str = "/etc/systemd/system/patroni.service.d/quorate-upgrade.conf";

/// The link that exists while Patroni's unit is enabled.
pub const ENABLED_LINK: &str = "/etc/systemd/system/multi-user.target.wants/patroni.service";

/// The certificate that a node's Patroni shows to etcd, and the cluster's own roles to PostgreSQL; with its key.
pub const CLIENT_CERTIFICATE: &str = Purpose::EtcdClient.path();

/// The service that runs PostgreSQL and performs failovers.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Patroni),
    service: Some(&Patroni),
    host_checks: Some(&Patroni),
    traffic: |cluster| vec![Traffic::FromNodes(cluster.patroni.port), Traffic::FromNodes(cluster.postgresql.port)],
    version_option: Some("--version"),
    keeps_running: Some(KeepsRunning::Database),
    known_bugs: releases::FAULTS,
    recommended_releases: releases::RECOMMENDED,
    templates: embedded![
        "patroni/api-guard",
        "patroni/bootstrap.yml",
        "patroni/fetch-wal",
        "patroni/prepare-stop",
        "patroni/quorate-api-guard.service",
        "patroni/quorate-site-guard.service",
        "patroni/quorate-slots.service",
        "patroni/release-timelines",
        "patroni/check-position.py",
        "patroni/reserve-timelines.py",
        "patroni/rewind",
        "patroni/runtime.conf",
        "patroni/site-guard.py",
        "patroni/site.conf",
        "patroni/sitecustomize.py",
        "patroni/slots.py",
        "patroni/storage",
        "patroni/storage.conf",
        "patroni/sysctl.conf",
        "patroni/handover",
        "patroni/copy",
        "patroni/needrestart.conf",
        "patroni/patroni.service",
        "patroni/patroni.yml",
        "patroni/patronictl",
        "patroni/unattended-upgrades.conf",
        "patroni/watchdog.rules"
    ],
    rules: rules::RULES,
    reload_command: Some(include_str!("reload.sh")),
    finding_kinds: health::KINDS,
    symptoms: &[
        "patroni.api",
        "patroni.replicas",
        "patroni.sync",
        "patroni.system",
        "patroni.timeline",
        "postgresql.sessions",
        "haproxy.routes",
        "host.configuration",
    ],
    ..Component::new(ComponentName::Patroni, &Patroni)
};

struct Patroni;

impl Render for Patroni {
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        let cluster = node.inputs.cluster;
        let unit = Unit {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            program: &node.program(Daemon::Patroni),
            malloc_arena: node.version(Daemon::Patroni) >= Version::new(4, 1, 1),
            watchdog: cluster.patroni.watchdog != Watchdog::Off,
            data_in_usr: Some(node.postgresql_data_dir())
                .filter(|folder| folder.starts_with("/usr/") && !folder.starts_with("/usr/local/"))
                .and_then(|folder| folder.rsplit_once('/').map(|(parent, _)| parent.to_owned())),
            protection: parts::protection(node, ComponentName::Patroni, &cluster.patroni.unit),
        };
        let (folder, member_only) = parts::member_only(node, ComponentName::Patroni, templates)?;
        let mut directories = vec![
            directory("/etc/patroni", "root", "root", 0o755),
            folder,
            directory("/etc/sysctl.d", "root", "root", 0o755),
        ];
        let mut files = vec![
            configuration::configuration(node, templates, "")?,
            member_only,
            parts::unit(node, ComponentName::Patroni, templates.render("patroni/patroni.service", &unit)?),
        ];
        files.extend(scripts::files(node, templates)?);
        files.extend(storage::files(node, templates)?);
        files.extend(site::files(node, templates)?);
        tls::add(node, &mut directories, &mut files)?;
        host_files::add(node, templates, &mut directories, &mut files)?;
        Ok(DesiredNode {
            packages: parts::packages(node, Daemon::Patroni),
            directories,
            files,
            programs: program(node),
            services: vec![Service::of(ComponentName::Patroni)],
            ..DesiredNode::default()
        })
    }

    fn build(&self, _: InstallMethod) -> Option<Build> {
        // The script's first line names its final path, which does not exist yet.
        let smoke_test = &["bin/python3", "bin/patroni", "--version"];
        let only_to_build = include_str!("../../../templates/build/patroni-build.txt");
        let script = include_str!("../../../templates/build/patroni.sh");
        Some(Build { script, from: Source::Requirements(only_to_build), effort: 30, smoke_test })
    }

    fn traces(&self, platform: &dyn Platform) -> Vec<LeftoverFile> {
        std::iter::once(LeftoverFile::File(passfile(platform))).chain(scripts::traces(platform)).collect()
    }
}

impl Rollout for Patroni {
    fn sensitive(&self, key: &str, from: &str, to: &str) -> Vec<Sensitive> {
        sensitive::sensitive(key, from, to)
    }

    fn changed_last<'a>(&self, cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        cluster_state.leader.as_ref()
    }

    fn gate_after_start(&self) -> Option<HealthWait> {
        Some(gates::STREAMS)
    }

    fn gate_after_change(&self, moment: ChangeKind) -> HealthWait {
        match moment {
            ChangeKind::RestartedAlone => gates::ANSWERS,
            ChangeKind::Reloaded | ChangeKind::Restarted => all_well(90),
        }
    }
}

impl Health for Patroni {
    fn fill_state(&self, cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
        state::fill_state(cluster, &with_role(cluster, answers, NodeRole::Database), cluster_state);
    }

    fn summary(&self, cluster_state: &ClusterState) -> Vec<(&'static str, String)> {
        let settings = cluster_state.settings.as_ref().map(|all| sha256(all.to_string().as_bytes()));
        vec![
            ("the leader", parts::names(cluster_state.leader.as_ref())),
            (
                "the timeline",
                cluster_state.timeline.map_or_else(|| "unknown".to_owned(), |timeline| timeline.to_string()),
            ),
            ("who waits for a restart", parts::names(&cluster_state.pending)),
            ("the pause", if cluster_state.paused { "on" } else { "off" }.to_owned()),
            ("what the DCS holds", settings.unwrap_or_else(|| "none".to_owned())),
        ]
    }

    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        let answers = &evidence.answers_of(NodeRole::Database);
        health::findings(&Evidence { answers, ..*evidence })
    }
}

impl HostChecks for Patroni {
    fn preflight(&self, host: &PreflightHost<'_>) -> Vec<Finding> {
        preflight::watchdog(host).into_iter().collect()
    }
}

#[derive(Serialize)]
struct Unit<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    program: &'a str,
    malloc_arena: bool,
    watchdog: bool,
    /// The folder above the data, if it lies where the system's programs do. Not the data's own: Patroni renames that.
    data_in_usr: Option<String>,
    #[serde(flatten)]
    protection: parts::Protection<'a>,
}

/// The file into which Patroni writes the passwords that its replicas connect with.
fn passfile(platform: &dyn Platform) -> String {
    format!("{}/.pgpass_patroni", platform.postgres_home())
}

/// The pinned virtual environment.
fn program(node: &NodeInputs) -> Vec<Program> {
    if node.method(Daemon::Patroni) == InstallMethod::Package {
        return Vec::new();
    }
    let version = node.version(Daemon::Patroni);
    let link = |name: &str| (format!("/usr/local/bin/{name}"), format!("bin/{name}"));
    vec![Program {
        component: ComponentName::Patroni,
        method: InstallMethod::Source,
        version,
        interpreter: Some(node.platform.python().to_owned()),
        root: parts::program_root(ComponentName::Patroni, version),
        links: vec![link("patroni"), link("patronictl")],
    }]
}
