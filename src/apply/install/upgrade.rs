//! Minor upgrades of PostgreSQL: queries the releases that each host's repositories offer, and installs one.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use super::packages::{self, PACKAGES_LIMIT, UpgradeQueue};
use super::{check, proxy};
use crate::apply::error::{self, ApplyError};
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::cluster::{NodeName, NodeRole};
use crate::health::Finding;
use crate::host::{Command, Fleet, Host};
use crate::message::{ToMessage, msg};
use crate::observe::{Events, Observation, ObserveError, RunContext};
use crate::plan::{Offer, Upgrade};
use crate::platform::{self, Platform};

/// Queries the installed release of PostgreSQL on the database nodes, and whether the requested release is available.
pub(crate) async fn offers(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    observation: &Observation,
    asked: &Upgrade,
) -> Result<Upgrade, ApplyError> {
    let named = |host: &&Host| asked.offers.is_empty() || asked.offers.contains_key(&host.name);
    let is_database_node = |name: &NodeName| context.cluster.has_role(name, NodeRole::Database);
    if !asked.offers.keys().all(is_database_node) {
        // The planner refuses this operation.
        return Ok(asked.clone());
    }
    let hosts = fleet.hosts().filter(|host| is_database_node(&host.name)).filter(named);
    let queue = UpgradeQueue::default();
    let offers = hosts.map(|host| async {
        // `apply` sets up repositories only where a package is missing.
        let (platform, server) = server_package(observation, host)?;
        let repositories = observation.desired.nodes.get(&host.name).map(|node| node.repositories.as_slice());
        if let Some(repository) = repositories.unwrap_or_default().iter().find(|one| one.args.contains(&server)) {
            proxy::with_certificates(
                context,
                events,
                &[host],
                packages::set_up_repository(context, events, host, platform, &queue, repository),
            )
            .await
            .map_err(as_refusal)?;
        }
        let mut offer = query(context, events, host, platform, &server, asked.release.as_deref()).await?;
        // A specific release of the server leaves the extensions as they are.
        let of_extensions = observation.desired.extensions.iter().flat_map(|extension| &extension.packages);
        let is_installed =
            |name: &&String| observation.state(&host.name).is_some_and(|has| has.packages.contains(*name));
        let installed: BTreeSet<&String> =
            of_extensions.filter(is_installed).filter(|_| asked.release.is_none()).collect();
        for package in installed {
            offer.extensions.insert(package.clone(), query(context, events, host, platform, package, None).await?);
        }
        Ok::<_, ApplyError>((host.name.clone(), offer))
    });
    let (mut known, mut errors) = (BTreeMap::new(), Vec::new());
    for offer in join_all(offers).await {
        match offer {
            Ok((name, offer)) => drop(known.insert(name, offer)),
            Err(error) => errors.push(error),
        }
    }
    error::most_urgent(errors).map_or_else(|| Ok(Upgrade { offers: known, ..asked.clone() }), Err)
}

/// Queries the installed version of a package, and the requested or the newest one.
async fn query(
    context: &RunContext<'_>,
    events: &Events,
    host: &Host,
    platform: &dyn Platform,
    package: &str,
    release: Option<&str>,
) -> Result<Offer, ApplyError> {
    let title = msg!("checking the available PostgreSQL packages");
    let command = Command::new("offer-packages", title, platform.offer_script());
    let command = proxy::with_proxy(context, command.arg(package).args(release).timeout(PACKAGES_LIMIT));
    let output =
        proxy::with_certificates(context, events, &[host], step(events, host, command)).await.map_err(as_refusal)?;
    let (answer, irreversible) = (output.text(), output.errors().lines().any(|line| line == "irreversible"));
    let offer = Offer::parse(&answer).ok_or_else(|| {
        ApplyError::Bug(msg!(
            "could not parse the PostgreSQL package versions from {host}: {output}",
            host = host.name,
            output = answer.trim()
        ))
    })?;
    Ok(Offer { irreversible, ..offer })
}

/// Returns a host's platform and the name of its PostgreSQL server package.
pub(super) fn server_package(
    observation: &Observation,
    host: &Host,
) -> Result<(&'static dyn Platform, String), ApplyError> {
    let facts = observation.facts_of(&host.name);
    let facts = facts
        .ok_or_else(|| ApplyError::Bug(msg!("no system information was collected from {host}", host = host.name)))?;
    let platform = platform::of(&facts.os).map_err(|error| ApplyError::Bug(error.to_message()))?;
    let major = observation.hosts.get(&host.name).map_or(0, |host| host.postgresql);
    // The server package is the last one.
    Ok((platform, platform.postgresql_packages(major).pop().unwrap_or_default()))
}

/// Converts a failure of the query into a refusal, because nothing was approved or changed yet.
fn as_refusal(error: ApplyError) -> ApplyError {
    match error {
        ApplyError::Lost(error) => ObserveError::from(error).into(),
        ApplyError::Step(failure) => {
            let said = failure.said.lines().next_back().unwrap_or_default();
            let text = msg!("could not list the available PostgreSQL packages: {said}");
            ObserveError::Refused(vec![
                Finding::down(check::ID, &failure.host, text).remedy(check::REMEDY.to_message()),
            ])
            .into()
        }
        other => other,
    }
}

/// Installs the requested release on one node. PostgreSQL keeps running the previous version until it is restarted.
pub(crate) async fn upgrade(run: &Run<'_>, node: &NodeName, release: Option<&str>) -> Result<(), ApplyError> {
    let title = msg!("upgrading the PostgreSQL packages");
    let host = run.host(node)?;
    let (platform, server) = server_package(run.observation, host)?;
    let command = Command::new("upgrade-packages", title, platform.upgrade_script()).direct().arg(server).args(release);
    // The plan upgrades one node at a time and stops at the first failure.
    let (queue, change) = (UpgradeQueue::default(), packages::online(run.context, platform, command));
    proxy::with_certificates(
        run.context,
        run.events,
        &[host],
        packages::change_packages(run.events, host, &queue, change),
    )
    .await
}

/// Installs the newest packages of extensions on one node. The upgrade script is not used, because it replaces the saved packages of
/// the server.
pub(crate) async fn upgrade_extensions(run: &Run<'_>, node: &NodeName, names: &[String]) -> Result<(), ApplyError> {
    let title = msg!("upgrading the packages of the extensions");
    let host = run.host(node)?;
    let (platform, _) = server_package(run.observation, host)?;
    let command = Command::new("install-packages", title, platform.install_script()).direct().args(names);
    let (queue, change) = (UpgradeQueue::default(), packages::online(run.context, platform, command));
    let install = packages::change_packages(run.events, host, &queue, change);
    proxy::with_certificates(run.context, run.events, &[host], install).await
}
