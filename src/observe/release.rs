//! Accepts a cluster that is exactly as another release of quorate left it, in `verify` and in the operations before the next `apply`.
//!
//! A release can change defaults and generated files. Such pending changes are no fault. They are accepted only if nothing else can
//! explain them: the inventory and the secrets are those of the current generation, and the hosts still have what it applied.

use serde_json::Value;

use super::{Observation, RunContext};
use crate::cluster::{Cluster, NodeName, SecretName, Secrets, sha256};
use crate::component::{DesiredNode, File, patroni};
use crate::health::{ExpectedState, Finding, Level, Probes, Scope};
use crate::host::{Command, Fleet};
use crate::message::msg;
use crate::plan::{self, Applied, HostView, ObservedNode};
use crate::verify;

const CONFIGURATION: &str = "host.configuration";

/// The findings that compare the running settings with the wanted ones. Each has the finding that is `ok` if the comparison was made.
const COMPARED: [(&str, &str); 4] = [
    ("postgresql.hba", "postgresql.hba"),
    ("postgresql.parameters", "postgresql.parameters"),
    ("patroni.settings", "patroni.settings"),
    ("patroni.commands", "patroni.settings"),
];

/// The configuration that another release applied, and that has not changed since.
pub(super) struct OtherRelease {
    generation: u32,
    dcs: Value,
    hba: Vec<String>,
}

impl OtherRelease {
    /// Returns it if only the change of release explains the plan. Queries the hosts only if another release wrote the generation.
    pub(super) async fn find(context: &RunContext<'_>, fleet: &Fleet, observation: &Observation) -> Option<Self> {
        let applied = plan::applied(&observation.hosts)?;
        let is_other_release = applied.build.as_deref() != Some(crate::host::build());
        if observation.plan.is_empty() || !is_other_release || !is_untouched(context, fleet, observation, applied).await
        {
            return None;
        }
        Some(Self {
            generation: applied.generation,
            dcs: applied.settings.clone(),
            hba: applied_hba(observation, applied),
        })
    }

    /// Removes the warnings about running settings that are as this configuration has them.
    pub(super) fn accept_settings(&self, cluster: &Cluster, probes: &Probes, scope: Scope, findings: &mut [Finding]) {
        let judged = verify::evaluate(cluster, ExpectedState { dcs: &self.dcs, hba: &self.hba }, probes, scope);
        let is_as_applied = |id: &str| {
            COMPARED.iter().any(|(compared, witness)| {
                *compared == id
                    && probes.values().all(Result::is_ok)
                    && judged.iter().any(|finding| finding.id == *witness)
                    && judged.iter().all(|finding| finding.id != id || finding.level == Level::Ok)
            })
        };
        self.accept(findings, is_as_applied);
    }

    /// Removes the warning about the pending changes of files.
    pub(super) fn accept_files(&self, findings: &mut [Finding]) {
        self.accept(findings, |id| id == CONFIGURATION);
    }

    fn accept(&self, findings: &mut [Finding], is_explained: impl Fn(&str) -> bool) {
        for finding in findings.iter_mut().filter(|one| one.level == Level::Degraded && is_explained(one.id)) {
            let text = msg!(
                "unchanged since configuration generation {number}; `quorate plan` shows what this release of quorate would change",
                number = self.generation
            );
            *finding = Finding::ok(finding.id, &finding.subject, text);
        }
    }
}

/// Returns whether the inventory, the secrets and all hosts are as they were when the generation was recorded.
async fn is_untouched(context: &RunContext<'_>, fleet: &Fleet, observation: &Observation, applied: &Applied) -> bool {
    let desired = &observation.desired;
    let has_new_file = |(name, node): (&NodeName, &DesiredNode)| {
        let own = observation.state(name).and_then(|state| state.applied.as_ref());
        own.is_some_and(|own| node.files.iter().any(|file| !own.has(file)))
    };
    let brings_changes = applied.settings != desired.dcs || desired.nodes.iter().any(has_new_file);
    // A generation does not record the operator's own templates.
    if !brings_changes || applied.step.is_some() || context.templates.has_overrides() {
        return false;
    }
    let command = Command::new(
        "applied",
        msg!("comparing the files with the current configuration generation"),
        include_str!("applied.sh"),
    );
    let answers = fleet.ask_all(|_| command.clone()).await;
    let inventory = sha256(context.operator.inventory.as_bytes());
    desired.nodes.iter().all(|(name, node)| {
        let answer = answers.get(name).and_then(|answer| answer.as_ref().ok()).filter(|output| output.success());
        let (Some(output), Some(host)) = (answer, observation.hosts.get(name)) else { return false };
        let (text, Some(state)) = (output.text(), &host.state) else { return false };
        text.starts_with(&inventory)
            && is_settled(state, applied.generation)
            && has_everything_in(&text, observation, name)
            && has_secrets(context.secrets, node, host)
    })
}

/// Returns whether a node has that generation, and no run has changed it since.
fn is_settled(node: &ObservedNode, generation: u32) -> bool {
    node.applied.as_ref().is_some_and(|applied| applied.generation == generation)
        && node.written.is_empty()
        && node.begun.is_empty()
        && node.undo.is_empty()
        && node.units.values().all(|unit| !unit.stale && unit.restart_due <= unit.started)
}

/// Returns whether a node lacks nothing that the earlier release installed. `installed` has the name of each item in single quotes.
fn has_everything_in(installed: &str, observation: &Observation, name: &NodeName) -> bool {
    let (Some(lacks), Some(state), Some(wanted)) =
        (observation.plan.nodes.get(name), observation.state(name), observation.desired.nodes.get(name))
    else {
        return false;
    };
    let was_installed = |item: &str| installed.contains(&format!("'{item}'"));
    let links = wanted.programs.iter().flat_map(|program| &program.links).map(|(link, _)| link);
    let is_broken = |link: &&String| {
        let in_program = |target: &String| target.match_indices('/').any(|(end, _)| was_installed(&target[..end]));
        !state.links.get(*link).is_some_and(in_program)
    };
    let mut missing = (lacks.packages.iter().chain(&lacks.mask))
        .chain(lacks.accounts.iter().map(|account| &account.name))
        .chain(lacks.directories.iter().map(|directory| &directory.path))
        .chain(lacks.programs.iter().map(|program| &program.root))
        .chain(links.filter(is_broken));
    state.booleans.is_empty() && state.labels.is_empty() && !missing.any(|item| was_installed(item))
}

/// Returns whether the files on a node have the current secrets and CA certificates.
fn has_secrets(secrets: &Secrets, wanted: &DesiredNode, host: &HostView) -> bool {
    let Some(applied) = host.state.as_ref().and_then(|state| state.applied.as_ref()) else { return false };
    let is_public_certificate =
        |file: &&File| file.content.has_certificate() && !file.content.expose().contains("PRIVATE KEY");
    let has_authorities = wanted.files.iter().filter(is_public_certificate).all(|file| applied.has(file));
    has_authorities
        && secrets.get(&SecretName::FormerCertificates).is_none()
        && secrets.iter().all(|(name, secret)| {
            let mut one = Secrets::default();
            one.insert(name.clone(), secret.clone());
            let is_in = |text: &str| one.redact(text) != Secrets::default().redact(text);
            let mut users = wanted.files.iter().filter(|file| is_in(file.content.expose()));
            users.all(|file| host.live.get(&file.path).is_none_or(|live| is_in(live)))
        })
}

/// Returns the `pg_hba.conf` rules of a generation. The first releases kept them in Patroni's dynamic configuration.
fn applied_hba(observation: &Observation, applied: &Applied) -> Vec<String> {
    let Some(live) = observation.hosts.values().find_map(|host| host.live.get(patroni::CONFIGURATION)) else {
        return observation.desired.hba.clone();
    };
    let file: Value = serde_yaml::from_str(live).unwrap_or_default();
    let rules = [&file, &applied.settings].into_iter().find_map(|settings| settings.pointer("/postgresql/pg_hba"));
    rules.and_then(|rules| serde_json::from_value(rules.clone()).ok()).unwrap_or_default()
}
