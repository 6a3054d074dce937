//! Gets every missing program from the cache, or builds it once per system.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use super::build_job::{self, Ingredient};
use super::packages::UpgradeQueue;
use super::programs::{self, Archive, Missing, Programs, Wanted};
use super::spread::Spread;
use super::{build_tools, openssl};
use crate::apply::error::{self, ApplyError};
use crate::apply::job;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::step::failure;
use crate::artifact::{ArtifactError, Downloader, Recipe, judge};
use crate::cluster::{Facts, NodeName, SecretName, Via};
use crate::host::{Command, Fleet, Host};
use crate::message::msg;
use crate::observe::{Events, RunContext};

/// How long a run waits for the builds of another run on the same host.
const BUILD_LOCK_LIMIT: Duration = Duration::from_secs(3600);

/// Takes the host's build lock. Builds of two runs would terminate each other's processes.
const BUILD_LOCK: &str = "mkdir -p /run/quorate && exec 9>>/run/quorate/build && flock -w 3600 9 && keep";

/// A recipe with its inputs, and the hosts that need its program.
struct Work<'a> {
    recipe: Recipe,
    inputs: Vec<Ingredient>,
    builder: Missing<'a>,
    users: Vec<Missing<'a>>,
}

impl Work<'_> {
    /// Returns whether the host that builds has to download an input.
    fn downloads_on_host(&self) -> bool {
        self.inputs.iter().any(|input| matches!(input, Ingredient::Order(_)))
    }
}

/// The missing programs: those that are already built, and the builds of the others.
#[derive(Default)]
pub(crate) struct BuildPlan<'a> {
    programs: Programs,
    works: Vec<Work<'a>>,
    /// The cache locks, by system. They keep other runs on this machine from building for it.
    locks: BTreeMap<String, File>,
}

impl BuildPlan<'_> {
    /// Returns an order that needs no build.
    pub(super) fn ready(programs: Programs) -> Self {
        Self { programs, ..Self::default() }
    }
}

/// Looks up the missing programs in the cache, and downloads the sources of the others. A failed download therefore
/// stops the run before any host is changed.
pub(super) async fn order<'a>(
    context: &RunContext<'_>,
    events: &Events,
    lacks: &[Missing<'a>],
    serves: bool,
) -> Result<BuildPlan<'a>, ApplyError> {
    let (wanted, unknown) = recipes(context, lacks);
    unknown.into_iter().next().map_or(Ok(()), Err)?;
    let (mut order, mut missing) = (BuildPlan::default(), Vec::new());
    for (recipe, users) in wanted {
        let path = context.store.built(&recipe.key);
        let mut kept = context.store.read(&path)?;
        if kept.is_none() {
            if !order.locks.contains_key(&recipe.system) {
                order.locks.insert(recipe.system.clone(), lock_cache(context, events, &recipe.system, &path).await?);
            }
            kept = context.store.read(&path)?;
        }
        let Some(bytes) = kept else {
            missing.push((recipe, users));
            continue;
        };
        // Write access to the cache must not allow writing arbitrary files on the hosts.
        judge(&bytes, &recipe.system).map_err(|problem| ArtifactError::Archive { path, problem })?;
        hand_out(&mut order.programs, &programs::archive(&recipe, bytes), users.iter().map(|user| user.node));
    }
    for (recipe, builder, users) in spread(context, serves).over(missing) {
        let inputs = inputs(context, events, &recipe, builder.archive).await?;
        order.works.push(Work { recipe, inputs, builder, users });
    }
    Ok(order)
}

/// Returns the conditions for assigning builds to hosts.
pub(super) const fn spread(context: &RunContext<'_>, serves: bool) -> Spread {
    Spread { via: context.cluster.artifacts.via, serves }
}

/// Returns the recipes of the missing programs with the hosts that need them, sorted by key, and an error for each
/// version without a pinned checksum.
pub(super) fn recipes<'a>(context: &RunContext<'_>, lacks: &[Missing<'a>]) -> (Vec<Wanted<'a>>, Vec<ArtifactError>) {
    let (mut wanted, mut unknown) = (BTreeMap::<String, Wanted<'a>>::new(), Vec::new());
    for lack in lacks {
        for program in lack.programs {
            match Recipe::of(program, &lack.facts.os, lack.facts.arch, context.catalogue) {
                Ok(recipe) => {
                    let recipe = recipe.with_openssl(lack.facts.openssl);
                    wanted.entry(recipe.key.clone()).or_insert_with(|| (recipe, Vec::new())).1.push(*lack);
                }
                Err(error) => unknown.push(error),
            }
        }
    }
    (wanted.into_values().collect(), unknown)
}

/// Runs the builds on all build hosts at once. Returns all programs of the order.
pub(super) async fn make(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    order: BuildPlan<'_>,
    queue: &UpgradeQueue,
) -> Result<Programs, ApplyError> {
    let BuildPlan { mut programs, works, locks } = order;
    let builds = by_builder(fleet, works).await.into_iter().map(|(builder, (facts, works))| async move {
        let host = fleet.host(builder).ok_or_else(|| ApplyError::not_connected(builder))?;
        build_all(context, events, host, facts, works, queue).await
    });
    let mut errors = Vec::new();
    for built in join_all(builds).await {
        match built {
            Ok(built) => built.iter().for_each(|(archive, users)| hand_out(&mut programs, archive, users)),
            Err(error) => errors.push(error),
        }
    }
    drop(locks);
    error::most_urgent(errors).map_or(Ok(programs), Err)
}

/// Groups the builds by host. A build that an earlier run started stays on its host, even if this run would choose another one.
async fn by_builder<'a>(fleet: &Fleet, works: Vec<Work<'a>>) -> BTreeMap<&'a NodeName, (&'a Facts, Vec<Work<'a>>)> {
    let candidates =
        fleet.hosts().filter(|host| works.iter().flat_map(|work| &work.users).any(|user| *user.node == host.name));
    // A host that cannot list its jobs, such as one without Python, keeps the builds that were assigned to it and gets no others.
    let lists = candidates.map(|host| async move { (&host.name, job::list(host).await.ok()) });
    let jobs: BTreeMap<_, _> = join_all(lists).await.into_iter().collect();
    let mut builders = BTreeMap::new();
    for work in works {
        let has_started = |user: &&Missing<'a>| {
            jobs.get(user.node).into_iter().flatten().flatten().any(|job| build_job::is_reusable(job, &work.recipe))
        };
        let builder = *work.users.iter().find(has_started).unwrap_or(&work.builder);
        builders.entry(builder.node).or_insert_with(|| (builder.facts, Vec::new())).1.push(work);
    }
    builders
}

/// Waits until no other run on this machine builds for a system, because it may build the same programs. All runs lock
/// the systems in the same order, which prevents a deadlock.
async fn lock_cache(context: &RunContext<'_>, events: &Events, system: &str, path: &Path) -> Result<File, ApplyError> {
    let folder = context.store.folder(path)?;
    // On a file system without locks, both runs build.
    let busy = || flock(&folder, FlockOperation::NonBlockingLockExclusive) == Err(Errno::WOULDBLOCK);
    if busy() {
        let wait = poll(Duration::MAX, Pace::Millis(500), async |_| Ok(Attempt::done_if(!busy(), ())));
        let title = msg!("waiting for another run to finish its builds for {system}");
        events.step("", title, wait).await?;
    }
    Ok(folder)
}

/// Installs the build dependencies on a host, runs its builds, and stores the results in the cache.
async fn build_all(
    context: &RunContext<'_>,
    events: &Events,
    host: &Host,
    facts: &Facts,
    works: Vec<Work<'_>>,
    queue: &UpgradeQueue,
) -> Result<Vec<(Archive, Vec<NodeName>)>, ApplyError> {
    let build_lock =
        Command::new("build-lock", msg!("waiting for other builds on this host"), BUILD_LOCK).timeout(BUILD_LOCK_LIMIT);
    let holding = events.step(host.name.as_str(), build_lock.step.clone(), host.hold(&build_lock));
    let (output, held) = holding.await.map_err(ApplyError::Lost)?;
    if held.is_none() {
        return Err(ApplyError::Step(Box::new(failure(host, &build_lock, &output))));
    }
    let recipes: Vec<&Recipe> = works.iter().map(|work| &work.recipe).collect();
    let needs_downloader = works.iter().any(Work::downloads_on_host);
    build_tools::build_packages(context, events, host, facts, &recipes, needs_downloader, queue).await?;
    // Concurrent builds keep the cores busy while one of them configures or downloads. sshd's session limit must leave
    // room for the package installation and two locks.
    let at_once = facts.sessions.map_or(usize::MAX, |allowed| allowed.saturating_sub(3).max(1) as usize);
    let builds = works.into_iter().map(|Work { recipe, inputs, users, .. }| async move {
        let built = Box::pin(build_and_store(context, events, host, facts, &recipe, inputs)).await;
        // The job stays if the next run can use it: after a lost connection, or if the cache could not be written.
        if !matches!(built, Err(ApplyError::Lost(_) | ApplyError::Artifact(ArtifactError::Store { .. }))) {
            let forgotten = build_job::forget(host, &recipe).await;
            if built.is_ok() {
                forgotten?;
            }
        }
        Ok((built?, users.iter().map(|user| user.node.clone()).collect()))
    });
    let built = stream::iter(builds).buffered(at_once).collect::<Vec<_>>().await.into_iter().collect();
    drop(held);
    built
}

/// Builds one program, validates its archive, and stores it in the cache.
async fn build_and_store(
    context: &RunContext<'_>,
    events: &Events,
    host: &Host,
    facts: &Facts,
    recipe: &Recipe,
    inputs: Vec<Ingredient>,
) -> Result<Archive, ApplyError> {
    let bytes = build_job::build(context, events, host, recipe, inputs).await?;
    let recipe = openssl::as_built(events, host, &facts.os, recipe.clone()).await?;
    judge(&bytes, &recipe.system).map_err(|problem| ApplyError::Archive {
        program: format!("{} {}", recipe.program.component, recipe.program.version),
        host: host.name.to_string(),
        problem,
    })?;
    context.store.write(&context.store.built(&recipe.key), &bytes)?;
    Ok(programs::archive(&recipe, bytes))
}

/// Returns the downloader of the control machine.
pub(super) fn downloader(context: &RunContext<'_>) -> Downloader {
    let login = context.secrets.get(&SecretName::ProxyLogin).cloned();
    Downloader::new(context.cluster.artifacts.clone(), login, context.store.clone())
}

/// Returns a recipe's inputs: downloaded and verified on this machine, or download instructions for the build host.
async fn inputs(
    context: &RunContext<'_>,
    events: &Events,
    recipe: &Recipe,
    archive: Option<&str>,
) -> Result<Vec<Ingredient>, ApplyError> {
    let mut inputs: Vec<Ingredient> =
        recipe.own_inputs.iter().map(|text| Ingredient::Own(text.as_bytes().to_vec())).collect();
    let downloader = downloader(context);
    for input in &recipe.inputs {
        if context.cluster.artifacts.via == Via::Host && downloader.in_folder(input)?.is_none() {
            inputs.push(Ingredient::Order(downloader.order(input, archive)));
            continue;
        }
        let (input, downloader, archive) = (input.clone(), downloader.clone(), archive.map(str::to_owned));
        let name = msg!("downloading {file}", file = input.file);
        let bytes = events
            .step("", name, async move {
                let fetched = tokio::task::spawn_blocking(move || downloader.bytes(&input, archive.as_deref())).await;
                fetched.map_err(|error| ArtifactError::Store {
                    path: PathBuf::new(),
                    source: std::io::Error::other(error),
                })?
            })
            .await?;
        inputs.push(Ingredient::File(bytes));
    }
    Ok(inputs)
}

/// Assigns an archive to every host that needs it.
fn hand_out<'a>(programs: &mut Programs, archive: &Archive, users: impl IntoIterator<Item = &'a NodeName>) {
    let root = &archive.program.root;
    programs.extend(users.into_iter().map(|user| ((user.clone(), root.clone()), archive.clone())));
}
