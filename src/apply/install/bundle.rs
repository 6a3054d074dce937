//! Creates an offline bundle. One host with internet access builds the programs and downloads the packages, and the
//! control machine writes the file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::packages::{self, PACKAGES_LIMIT, UpgradeQueue};
use super::programs::{Missing, Programs};
use super::{build, openssl, proxy};
use crate::apply::error::ApplyError;
use crate::apply::packages_error::PackageFailure;
use crate::apply::run;
use crate::apply::step::{failure, step};
use crate::artifact::ArtifactError;
use crate::artifact::bundle::{BundleWriter, BundledProgram, Manifest, Sum, Written, package_entry, program_entry};
use crate::cluster::{Facts, NodeName, exit, sha256};
use crate::component::{self, Inputs, Program, Repository};
use crate::health::Survey;
use crate::host::{Command, Fleet, Held, Host};
use crate::message::{ToMessage, msg, plural};
use crate::observe::{self, Event, Events, ObserveError, RunContext};
use crate::platform;

/// Arguments: a directory, and files in it.
const READ: &str = r#"cd "$1" && shift && cat -- "$@""#;

/// The number of bytes that one command reads.
const BATCH_BYTES: u64 = 32 << 20;

/// The output file of a bundle, and its signing key.
#[derive(Debug, Clone, Copy)]
pub struct BundleOrder<'a> {
    /// The file.
    pub place: &'a Path,
    /// The key that signs the list of checksums.
    pub key: Option<&'a Path>,
}

/// The combined requirements of all nodes.
struct Wanted {
    programs: Vec<Program>,
    packages: Vec<String>,
    repositories: Vec<Repository>,
}

/// Creates a bundle of everything that the nodes need, using the host `on`. That host is changed only as far as the
/// builds require.
///
/// # Errors
/// [`ApplyError`]: no partial bundle is left behind.
pub async fn create_bundle(
    context: &RunContext<'_>,
    fleet: &Fleet,
    on: &NodeName,
    events: &Events,
    order: BundleOrder<'_>,
) -> Result<(Manifest, Written), ApplyError> {
    let host = fleet.host(on).ok_or_else(|| ApplyError::not_connected(on))?;
    events.send(Event::Phase { name: "look" });
    let survey = observe::survey(context, host, events).await?;
    let mut facts = facts(context, host, &survey)?;
    facts.openssl = openssl::installed_version(events, host, &facts.os).await?;
    let wanted = wanted(context, &facts)?;
    events.send(Event::Phase { name: "build" });
    // The host is treated as missing every program, so that all of them are built for the bundle.
    let lack = Missing { node: on, facts: &facts, archive: survey.archive.as_deref(), programs: &wanted.programs };
    let making = build::order(context, events, &[lack], false).await?;
    let programs = proxy::with_certificates(
        context,
        events,
        &[host],
        build::make(context, fleet, events, making, &UpgradeQueue::default()),
    )
    .await?;
    events.send(Event::Phase { name: "fetch" });
    let (folder, held) = temporary_directory(host).await?;
    let repository = format!("{folder}/packages");
    let fetched =
        proxy::with_certificates(context, events, &[host], fetch(context, events, host, &facts, &repository, &wanted))
            .await;
    let made = match fetched {
        Ok(files) => {
            events.send(Event::Phase { name: "write" });
            let contents =
                Contents { context, host, survey: &survey, facts: &facts, wanted: &wanted, programs: &programs };
            let writing = contents.write(&repository, files, order);
            events.step("", msg!("writing the offline bundle"), writing).await
        }
        Err(error) => Err(error),
    };
    held.release().await;
    made
}

/// Returns the facts of a node with this host's system and architecture. Other facts do not affect packages and
/// programs.
fn facts(context: &RunContext<'_>, host: &Host, survey: &Survey) -> Result<Facts, ApplyError> {
    let like = component::assumed_facts(context.cluster).facts.into_values().next();
    let arch = crate::cluster::Arch::from_machine(&survey.machine);
    match (like, survey.os.clone(), arch) {
        (Some(like), Some(os), Some(arch)) => Ok(Facts { os, arch, ..like }),
        _ => Err(ApplyError::Unsuited(msg!(
            "{host} runs {system} on {architecture}, which quorate does not support",
            host = host.name,
            system = survey.os_name,
            architecture = survey.machine
        ))),
    }
}

fn wanted(context: &RunContext<'_>, facts: &Facts) -> Result<Wanted, ApplyError> {
    let all = context.cluster.nodes.iter().map(|node| (node.name.clone(), facts.clone())).collect();
    let inputs = Inputs { cluster: context.cluster, facts: &all, secrets: context.secrets };
    let desired = component::desired(&inputs, context.templates)?;
    let (mut programs, mut packages, mut repositories) = (Vec::new(), BTreeSet::new(), Vec::new());
    for node in desired.nodes.into_values() {
        packages.extend(node.packages);
        programs.extend(node.programs.into_iter().filter(|one| !programs.contains(one)).collect::<Vec<_>>());
        repositories
            .extend(node.repositories.into_iter().filter(|one| !repositories.contains(one)).collect::<Vec<_>>());
    }
    Ok(Wanted { programs, packages: packages.into_iter().collect(), repositories })
}

/// Creates a temporary directory on the host. It is deleted when the guard is dropped or the connection is lost.
async fn temporary_directory(host: &Host) -> Result<(String, Box<dyn Held>), ApplyError> {
    let command =
        Command::new("bundle-folder", msg!("creating a temporary directory"), include_str!("bundle-folder.sh"));
    let (output, held) = host.hold(&command).await.map_err(ObserveError::from)?;
    let path = output.text().trim().to_owned();
    match held {
        Some(held) if path.starts_with("/var/tmp/quorate-bundle-") => Ok((path, held)),
        _ => Err(as_fetch(ApplyError::Step(Box::new(failure(host, &command, &output))))),
    }
}

/// Downloads the packages from the repositories that the nodes would use. Returns the size and checksum of each file,
/// by path.
async fn fetch(
    context: &RunContext<'_>,
    events: &Events,
    host: &Host,
    facts: &Facts,
    folder: &str,
    wanted: &Wanted,
) -> Result<BTreeMap<String, Sum>, ApplyError> {
    let platform = platform::of(&facts.os).map_err(|error| ApplyError::Bug(error.to_message()))?;
    let queue = UpgradeQueue::default();
    for one in &wanted.repositories {
        packages::set_up_repository(context, events, host, platform, &queue, one).await.map_err(as_fetch)?;
    }
    let packages = &wanted.packages;
    let title = plural!(
        packages.len(),
        "downloading {count} package and its dependencies",
        "downloading {count} packages and their dependencies"
    );
    let command = Command::new("fetch-packages", title, platform.fetch_script()).arg(folder).args(packages);
    // It may install the program that creates the index.
    packages::change_packages(events, host, &queue, packages::online(context, platform, command))
        .await
        .map_err(as_fetch)?;
    let list = Command::new(
        "list-packages",
        msg!("computing the checksums of the packages"),
        include_str!("list-packages.sh"),
    )
    .arg(folder);
    let output = step(events, host, list.timeout(PACKAGES_LIMIT)).await.map_err(as_fetch)?;
    let read = |line: &str| {
        let mut words = line.splitn(3, ' ');
        let (sha256, size, path) = (words.next()?.to_owned(), words.next()?.parse().ok()?, words.next()?.to_owned());
        Some((path, Sum { sha256, size }))
    };
    let text = output.text();
    text.lines()
        .map(|line| {
            read(line).ok_or_else(|| {
                ApplyError::Bug(msg!("{host}: could not parse the checksum line: {line}", host = host.name))
            })
        })
        .collect()
}

/// Everything that goes into a bundle.
struct Contents<'a> {
    context: &'a RunContext<'a>,
    host: &'a Host,
    survey: &'a Survey,
    facts: &'a Facts,
    wanted: &'a Wanted,
    programs: &'a Programs,
}

impl Contents<'_> {
    async fn write(
        &self,
        folder: &str,
        files: BTreeMap<String, Sum>,
        order: BundleOrder<'_>,
    ) -> Result<(Manifest, Written), ApplyError> {
        let (mut entries, mut built, mut programs) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for program in &self.wanted.programs {
            let archive = self.programs.get(&(self.host.name.clone(), program.root.clone()));
            let archive =
                archive.ok_or_else(|| ApplyError::Bug(msg!("{program} was not built", program = program.component)))?;
            let entry = program_entry(&archive.key);
            let sum = Sum { sha256: archive.sha256.clone(), size: archive.bytes.len() as u64 };
            entries.insert(entry.clone(), sum);
            built.insert(entry, std::sync::Arc::clone(&archive.bytes));
            programs.push(BundledProgram {
                component: program.component.to_string(),
                version: program.version.to_string(),
                key: archive.key.clone(),
            });
        }
        let named = files.into_iter().map(|(path, sum)| (package_entry(&path), (path, sum)));
        let packages: BTreeMap<String, (String, Sum)> = named.collect();
        entries.extend(packages.iter().map(|(entry, (_, sum))| (entry.clone(), sum.clone())));
        let manifest = self.manifest(programs);
        let mut writer = BundleWriter::begin(order.place, &manifest, entries, order.key)?;
        for batch in batches(packages) {
            let paths = batch.iter().map(|(_, path, _)| path.clone());
            let command = Command::new("read-packages", msg!("copying the packages to the control machine"), READ)
                .with_files()
                .arg(folder)
                .args(paths)
                .timeout(PACKAGES_LIMIT);
            let output = self.host.run(&command).await.map_err(ObserveError::from)?;
            if !output.success() {
                return Err(as_fetch(ApplyError::Step(Box::new(failure(self.host, &command, &output)))));
            }
            let mut rest = output.stdout.as_slice();
            for (entry, _, size) in batch {
                let size = usize::try_from(size).unwrap_or(usize::MAX);
                let (bytes, after) = rest.split_at_checked(size).unwrap_or((rest, &[]));
                writer.add(&entry, bytes)?;
                rest = after;
            }
        }
        while let Some((entry, _)) = writer.next() {
            let entry = entry.clone();
            let bytes =
                built.get(&entry).ok_or_else(|| ApplyError::Bug(msg!("the bundle entry {entry} has no content")))?;
            writer.add(&entry, bytes)?;
        }
        Ok((manifest, writer.finish()?))
    }

    fn manifest(&self, programs: Vec<BundledProgram>) -> Manifest {
        Manifest {
            format_version: Manifest::format_version(),
            quorate: env!("CARGO_PKG_VERSION").to_owned(),
            created: run::now(),
            cluster: self.context.cluster.name.to_string(),
            inventory_sha256: sha256(self.context.operator.inventory.as_bytes()),
            os: self.facts.os.to_string(),
            arch: self.facts.arch.to_string(),
            made_on: self.survey.os_name.clone(),
            programs,
            packages: self.wanted.packages.clone(),
        }
    }
}

/// Groups the files, in order, into batches that fit in memory. Each file is its entry, path and size.
fn batches(packages: BTreeMap<String, (String, Sum)>) -> Vec<Vec<(String, String, u64)>> {
    let (mut all, mut size) = (Vec::<Vec<_>>::new(), BATCH_BYTES);
    for (entry, (path, sum)) in packages {
        match all.last_mut() {
            Some(last) if size + sum.size <= BATCH_BYTES => {
                size += sum.size;
                last.push((entry, path, sum.size));
            }
            _ => {
                size = sum.size;
                all.push(vec![(entry, path, sum.size)]);
            }
        }
    }
    all
}

/// Converts a failed download into an artifact error, which tells the user that the cluster was not changed.
fn as_fetch(error: ApplyError) -> ApplyError {
    match error {
        ApplyError::Step(failure) => ArtifactError::Fetch { host: failure.host, said: failure.said }.into(),
        ApplyError::Packages(failure) => PackageFailure { exit: exit::ARTIFACT, ..*failure }.into(),
        ApplyError::Lost(error) => ObserveError::from(error).into(),
        other => other,
    }
}
