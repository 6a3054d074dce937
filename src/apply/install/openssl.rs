//! The version of OpenSSL on a host, for the keys of the builds that link it.

use crate::apply::error::ApplyError;
use crate::apply::step::step;
use crate::artifact::Recipe;
use crate::cluster::{Os, Version};
use crate::host::{Command, Host};
use crate::message::msg;
use crate::observe::Events;
use crate::platform;

/// Returns the major and minor version in the version of an OpenSSL package.
pub(super) fn series(package_version: &str) -> Option<Version> {
    platform::upstream_version(package_version).map(|version| Version::of_two(version.major(), version.minor()))
}

/// Returns the installed version of OpenSSL, on a system whose minor releases differ in it.
pub(super) async fn installed_version(events: &Events, host: &Host, os: &Os) -> Result<Option<Version>, ApplyError> {
    let Ok(platform) = platform::of(os) else { return Ok(None) };
    let Some(package) = platform.changing_openssl() else { return Ok(None) };
    let title = msg!("checking the version of OpenSSL");
    let output = step(events, host, Command::new("openssl-version", title, platform.version_query()).arg(package));
    Ok(output.await?.text().lines().find_map(series))
}

/// Returns the recipe with the key of what a host has just built: installing the build tools may have upgraded its OpenSSL.
pub(super) async fn as_built(events: &Events, host: &Host, os: &Os, recipe: Recipe) -> Result<Recipe, ApplyError> {
    let openssl = if recipe.links_openssl() { installed_version(events, host, os).await? } else { None };
    Ok(recipe.with_openssl(openssl))
}
