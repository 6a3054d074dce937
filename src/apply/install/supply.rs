//! Selects what each host receives from an offline bundle: built programs, and the packages that it is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::programs::{self, Missing, Programs};
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::artifact::bundle::package_entry;
use crate::artifact::{ArtifactError, Bundle, Recipe, judge};
use crate::cluster::{Facts, NodeName};
use crate::component::Program;
use crate::host::{Command, Host};
use crate::message::{Message, msg};
use crate::observe::{Events, Observation, RunContext};
use crate::plan::IntermediateStage;
use crate::platform::{self, Platform};

/// The bundle files for each host.
pub(crate) type Supplies = BTreeMap<NodeName, Supply>;

/// The package index and the packages for one host. Hosts that need the same files share the bytes.
#[derive(Debug, Clone)]
pub(crate) struct Supply {
    /// The path, size and checksum of each file, in the order of the bytes.
    files: Vec<String>,
    bytes: Arc<Vec<u8>>,
}

/// Wraps a platform's script: `place` creates a temporary directory, which receives the files and is deleted
/// afterwards.
fn in_temporary_directory(place: &str, script: &str) -> String {
    let receive = include_str!("receive.sh");
    format!("{place}{receive}(\n{script}\n)\nexit \"$?\"\n")
}

impl Supply {
    /// Reads the named files from a bundle.
    fn of<'a>(bundle: &Bundle, names: impl IntoIterator<Item = &'a str>) -> Result<Self, ApplyError> {
        let (mut files, mut bytes) = (Vec::new(), Vec::new());
        let known: BTreeMap<_, _> = bundle.packages().collect();
        for name in names {
            let Some(sum) = known.get(name) else { continue };
            files.extend([name.to_owned(), sum.size.to_string(), sum.sha256.clone()]);
            bytes.extend(bundle.read(&package_entry(name))?);
        }
        Ok(Self { files, bytes: Arc::new(bytes) })
    }

    fn command(&self, id: &'static str, title: Message, script: String) -> Command {
        let command = Command::new(id, title, script).direct().arg((self.files.len() / 3).to_string());
        command.args(self.files.clone()).shared_stdin(Arc::clone(&self.bytes))
    }

    /// Returns a command whose script gets a temporary directory with the bundle's package index as its first argument.
    pub(crate) fn on_index(
        bundle: &Bundle,
        platform: &dyn Platform,
        id: &'static str,
        title: Message,
        script: &str,
    ) -> Result<Command, ApplyError> {
        let index = bundle.packages().map(|(name, _)| name).filter(|name| name.starts_with(platform.bundle_index()));
        Ok(Self::of(bundle, index)?.command(
            id,
            title,
            in_temporary_directory(include_str!("bundle-question-folder.sh"), script),
        ))
    }

    /// Returns the command that installs packages from these files only. The caller adds the package names.
    pub(crate) fn install(&self, title: Message, platform: &dyn Platform) -> Command {
        self.command(
            "install-packages",
            title,
            in_temporary_directory(include_str!("bundle-install-folder.sh"), platform.bundle_install_script()),
        )
    }
}

/// Checks that the bundle matches the hosts' system and contains everything that the plan needs.
///
/// # Errors
/// [`ArtifactError::Unfit`] with everything that is missing.
pub(crate) fn check_bundle(context: &RunContext<'_>, observation: &Observation) -> Result<(), ApplyError> {
    let Some(bundle) = context.bundle else { return Ok(()) };
    let manifest = &bundle.manifest;
    let mut reasons = BTreeSet::new();
    let systems = observation.facts();
    let matches = |facts: &Facts| facts.os.to_string() == manifest.os && facts.arch.to_string() == manifest.arch;
    let matches_any = systems.values().any(matches);
    for (name, facts) in &systems {
        let (os, arch) = (facts.os.to_string(), facts.arch.to_string());
        // Nodes can run different releases. A node that installs nothing does not use the bundle.
        let plan = observation.plan.nodes.get(name);
        let installs = plan.is_some_and(|plan| !plan.packages.is_empty() || !plan.programs.is_empty());
        if !matches(facts) && (installs || !matches_any) {
            reasons.insert(msg!(
                "the offline bundle is for {bundle_os} on {bundle_arch}, but {name} runs {os} on {arch}",
                bundle_os = manifest.os,
                bundle_arch = manifest.arch
            ));
        }
    }
    // For another system, every program and package would be reported as missing.
    if !reasons.is_empty() {
        return Err(unfit(bundle, reasons).into());
    }
    for (name, plan) in &observation.plan.nodes {
        let Some(facts) = observation.facts_of(name) else { continue };
        for program in &plan.programs {
            let recipe = recipe(context, bundle, program, facts)?;
            let (component, version) = (program.component.as_str(), program.version.to_string());
            let held = manifest.programs.iter().filter(|held| held.component == component);
            let held: Vec<_> = held.collect();
            if held.iter().any(|held| held.key == recipe.key) {
                continue;
            }
            if let Some(IntermediateStage::Version { component: one, first, then }) = observation.detour
                && (one, first) == (program.component, program.version)
            {
                let (file, component, first, then) =
                    (bundle.path().to_owned(), one.to_string(), version, then.to_string());
                return Err(ArtifactError::OnTheWay { file, component, first, then }.into());
            }
            reasons.insert(match held.first() {
                None => msg!("the offline bundle does not contain {program}", program = component),
                Some(held) if held.version == version => {
                    msg!(
                        "{component} {version} in the bundle was built with a different build script ({bundled}) than this version of quorate uses ({expected})",
                        bundled = held.key, expected = recipe.key
                    )
                }
                Some(held) => msg!("the offline bundle contains {component} {bundled}, but {version} is required", bundled = held.version),
            });
        }
        // An upgrade of OpenSSL is not listed under a plain package name.
        let named = plan.packages.iter().filter(|package| plan.openssl.as_ref() != Some(package));
        let missing = named.filter(|package| !manifest.packages.contains(package));
        reasons.extend(missing.map(|package| msg!("the offline bundle does not contain the package {package}")));
    }
    if reasons.is_empty() { Ok(()) } else { Err(unfit(bundle, reasons).into()) }
}

/// Returns the recipe with the key under which the bundle holds a program, if it does.
fn recipe(
    context: &RunContext<'_>,
    bundle: &Bundle,
    program: &Program,
    facts: &Facts,
) -> Result<Recipe, ArtifactError> {
    match bundle.manifest.earlier_recipe(context.cluster, program) {
        Some(earlier) => Ok(earlier),
        None => {
            Ok(Recipe::of(program, &facts.os, facts.arch, context.catalogue)?.as_bundled(&bundle.manifest.programs))
        }
    }
}

fn unfit(bundle: &Bundle, reasons: impl IntoIterator<Item = Message>) -> ArtifactError {
    ArtifactError::Unfit { file: bundle.path().to_owned(), reasons: reasons.into_iter().collect() }
}

/// Reads every missing program from a bundle.
pub(super) fn bundled(
    context: &RunContext<'_>,
    bundle: &Bundle,
    lacks: &[Missing<'_>],
) -> Result<Programs, ApplyError> {
    let (mut programs, mut known) = (Programs::new(), BTreeMap::new());
    for Missing { node, facts, programs: missing, .. } in lacks {
        for program in *missing {
            let recipe = recipe(context, bundle, program, facts)?;
            let key = &recipe.key;
            if !known.contains_key(key) {
                let bytes = bundle.program(key)?.ok_or_else(|| {
                    unfit(bundle, [msg!("the offline bundle does not contain {program}", program = key)])
                })?;
                judge(&bytes, &recipe.system).map_err(|problem| unfit(bundle, [msg!("{key}: {problem}")]))?;
                known.insert(key.clone(), programs::archive(&recipe, bytes));
            }
            if let Some(archive) = known.get(key) {
                programs.insert(((*node).clone(), program.root.clone()), archive.clone());
            }
        }
    }
    Ok(programs)
}

/// Sends the bundle's package index to each host, and returns the files that its package manager needs.
pub(crate) async fn supplies(run: &Run<'_>) -> Result<Supplies, ApplyError> {
    let Some(bundle) = run.context.bundle else { return Ok(Supplies::new()) };
    let missing = |host: &&Host| packages(run.observation, host).is_some();
    let answers = join_all(
        run.fleet
            .hosts()
            .filter(missing)
            .map(|host| async move { (host.name.clone(), needs(run.events, run.observation, bundle, host).await) }),
    )
    .await;
    let (mut supplies, mut shared) = (Supplies::new(), BTreeMap::<Vec<String>, Supply>::new());
    for (name, files) in answers {
        let files = files?;
        if !shared.contains_key(&files) {
            shared.insert(files.clone(), Supply::of(bundle, files.iter().map(String::as_str))?);
        }
        if let Some(supply) = shared.get(&files) {
            supplies.insert(name, supply.clone());
        }
    }
    Ok(supplies)
}

/// Returns the packages that a host is missing, and its platform.
fn packages(observation: &Observation, host: &Host) -> Option<(Vec<String>, &'static dyn Platform)> {
    let packages = observation.plan.nodes.get(&host.name)?.packages.clone();
    let facts = observation.facts_of(&host.name)?;
    Some((packages, platform::of(&facts.os).ok()?)).filter(|(packages, _)| !packages.is_empty())
}

/// Returns the files of a bundle that a host needs, the index first.
async fn needs(
    events: &Events,
    observation: &Observation,
    bundle: &Bundle,
    host: &Host,
) -> Result<Vec<String>, ApplyError> {
    let Some((packages, platform)) = packages(observation, host) else { return Ok(Vec::new()) };
    let is_index = |name: &str| name.starts_with(platform.bundle_index());
    let index: Vec<String> = bundle.packages().map(|(name, _)| name.to_owned()).filter(|name| is_index(name)).collect();
    let command = Supply::of(bundle, index.iter().map(String::as_str))?
        .command(
            "bundle-needs",
            msg!("determining the packages needed from the offline bundle"),
            in_temporary_directory(include_str!("bundle-question-folder.sh"), platform.bundle_needs_script()),
        )
        .args(packages)
        .timeout(Duration::from_secs(120));
    let title = command.step.clone();
    let ask = async {
        let output = host.run(&command).await.map_err(ApplyError::Lost)?;
        if !output.success() {
            let said = output.errors();
            let said: Vec<&str> = said.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
            let said = said.get(said.len().saturating_sub(6)..).unwrap_or_default().join("; ");
            return Err(unfit(
                bundle,
                [msg!(
                    "the package manager on {host} could not resolve the dependencies from the bundle: {said}",
                    host = host.name
                )],
            )
            .into());
        }
        let known: BTreeSet<&str> = bundle.packages().map(|(name, _)| name).collect();
        let stdout = output.text();
        let files: Vec<&str> = stdout.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        match files.iter().find(|file| !known.contains(*file)) {
            Some(file) => Err(unfit(
                bundle,
                [msg!("{host} needs {file}, which the offline bundle does not contain", host = host.name)],
            )
            .into()),
            None => Ok(index.iter().map(String::as_str).chain(files).map(str::to_owned).collect()),
        }
    };
    events.step(host.name.as_str(), title, ask).await
}
