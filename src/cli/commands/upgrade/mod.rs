//! `quorate upgrade`.

mod major;

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::cluster::{ComponentName, Version};
use quorate::component::releases;
use quorate::message::{msg, phrase};
use quorate::plan::{self, Offer, Operation};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::{IGNORABLE, NodeByNode};
use crate::cli::options::InvalidValue;

/// Options of `upgrade`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
#[command(mut_arg("ignore", |ignore| ignore.value_parser(PossibleValuesParser::new(IGNORABLE.into_iter().chain(plan::UPGRADE_CHECKS)))))]
pub(crate) struct Upgrade {
    /// Install this package version, such as 17.5, instead of the latest; an older version is allowed
    #[arg(long, value_name = "RELEASE", value_parser = release)]
    to: Option<String>,
    #[command(flatten)]
    on: NodeByNode,
    #[command(flatten)]
    major: major::Major,
}

fn details() -> String {
    help::details(
        &[
            phrase!(
                "Replicas are upgraded first, each one only when all other members are healthy. Then quorate switches over to an upgraded replica and upgrades the former leader."
            ),
            phrase!(
                "For a major upgrade, raise `postgresql.version` in the inventory and add --major. It stops all servers for a short time, and keeps one standby on the old version until --finish."
            ),
            phrase!("To change the version of another service, set it in the inventory and run `quorate apply`."),
        ],
        &[
            (
                "quorate upgrade",
                phrase!("Show the version in the package repositories, ask for confirmation and upgrade"),
            ),
            ("quorate upgrade db02", phrase!("Try the new version on db02 first")),
            ("quorate upgrade --to 17.5", phrase!("Downgrade from a newer minor version")),
            (
                "quorate upgrade --skip-unreachable db03",
                phrase!("Upgrade while db03 is down; run the command again when db03 is back"),
            ),
            ("quorate upgrade --major --rehearse", phrase!("Test a major upgrade on a copy, and predict its pause")),
        ],
    )
}

/// Takes what can be a release of a package, to name it to a host.
fn release(text: &str) -> Result<String, InvalidValue> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".-+~_:^".contains(&byte);
    let is_one = text.starts_with(|first: char| first.is_ascii_digit()) && text.bytes().all(fits);
    is_one.then(|| text.to_owned()).ok_or_else(|| InvalidValue(msg!("expected a package version such as 17.5")))
}

/// Says beforehand what the release that is asked for is known for.
fn warn_of_faults(context: &Context, verb: &Upgrade) -> Result<(), Failure> {
    let numbers = |release: &String| {
        release.split(|letter: char| !letter.is_ascii_digit() && letter != '.').next().map(str::to_owned)
    };
    let version = verb.to.as_ref().and_then(numbers).and_then(|numbers| Version::parse(&numbers).ok());
    let versions = version.map(|version| ((ComponentName::Postgresql, version), BTreeSet::new())).into_iter().collect();
    for finding in releases::judge(&context.cluster()?, &versions) {
        context.warning(&finding.text);
    }
    Ok(())
}

/// Installs another minor release of PostgreSQL, or performs a major upgrade.
pub(crate) fn run(context: &Context, verb: &Upgrade) -> Result<ExitCode, Failure> {
    if verb.major.is_requested(context)? {
        return major::run(context, &verb.major, &verb.on);
    }
    let words = verb.to.as_ref().map_or_else(|| "upgrade".to_owned(), |release| format!("upgrade --to {release}"));
    warn_of_faults(context, verb)?;
    // What each is offered, its archives will say.
    verb.on.run(context, &words, |nodes| {
        let offers = nodes.into_iter().map(|name| (name, Offer::default())).collect();
        Operation::Upgrade(plan::Upgrade { release: verb.to.clone(), offers })
    })
}
