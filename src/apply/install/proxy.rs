//! Applies the inventory's proxy and CA certificates to downloads on the hosts (packages, pip, `via: host`).

use futures_util::future::join_all;

use crate::apply::error::ApplyError;
use crate::apply::step::step;
use crate::artifact::{ArtifactError, no_proxy};
use crate::cluster::{Secret, SecretName};
use crate::host::{Command, Host};
use crate::message::msg;
use crate::observe::{Events, RunContext};

/// The path of the CA bundle on the hosts. Its directory is deleted at the end of the installation, or at the next
/// boot.
const BUNDLE: &str = "/run/quorate-ca/bundle.pem";

/// Adds the inventory's proxy and CA certificates to a command, if it has any.
///
/// apt, dnf, curl, wget, pip and OpenSSL read both from the environment. `QUORATE_CA` is for programs that need the
/// path of the CA bundle as an option.
pub(super) fn with_proxy(context: &RunContext<'_>, mut command: Command) -> Command {
    let artifacts = &context.cluster.artifacts;
    if let Some(proxy) = &artifacts.proxy {
        let login = context.secrets.get(&SecretName::ProxyLogin).map(Secret::for_url);
        let proxy = match (login, proxy.split_once("://")) {
            (Some(login), Some((scheme, host))) => format!("{scheme}://{login}@{host}"),
            _ => proxy.clone(),
        };
        let mut direct = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
        direct.extend(no_proxy().split(',').map(|one| one.trim().to_owned()).filter(|one| !one.is_empty()));
        for name in ["http_proxy", "https_proxy"] {
            command = command.variable(name, proxy.clone());
        }
        command = command.variable("no_proxy", direct.join(","));
    }
    if let Some(proxy) = &artifacts.go_proxy {
        command = command.variable("GOPROXY", proxy.trim_end_matches('/'));
    }
    if artifacts.ca.is_some() {
        for name in ["SSL_CERT_FILE", "CURL_CA_BUNDLE", "PIP_CERT", "REQUESTS_CA_BUNDLE", "QUORATE_CA"] {
            command = command.variable(name, BUNDLE);
        }
        command = command.variable("APT_CONFIG", "/run/quorate-ca/apt.conf");
    }
    command
}

/// Uploads the inventory's CA certificates to the hosts, runs `work`, and removes them whatever the result is.
pub(super) async fn with_certificates<T>(
    context: &RunContext<'_>,
    events: &Events,
    hosts: &[&Host],
    work: impl Future<Output = Result<T, ApplyError>>,
) -> Result<T, ApplyError> {
    if context.cluster.artifacts.ca.is_none() {
        return work.await;
    }
    let brought = join_all(hosts.iter().map(|host| upload_certificates(context, events, host))).await;
    let done = match brought.into_iter().collect() {
        Ok(()) => work.await,
        Err(error) => Err(error),
    };
    let forgotten = join_all(hosts.iter().map(|host| remove_certificates(events, host))).await;
    // A failure of the work takes precedence over a failure of the cleanup.
    let done = done?;
    forgotten.into_iter().collect::<Result<(), ApplyError>>().map(|()| done)
}

/// Uploads the inventory's CA certificates to a host, if it has any.
async fn upload_certificates(context: &RunContext<'_>, events: &Events, host: &Host) -> Result<(), ApplyError> {
    let Some(path) = &context.cluster.artifacts.ca else { return Ok(()) };
    let pem = std::fs::read(path).map_err(|source| ArtifactError::Store { path: path.clone(), source })?;
    let script = include_str!("bring-certificates.sh");
    let command =
        Command::new("bring-certificates", msg!("uploading the CA certificates for downloads"), script).stdin(pem);
    step(events, host, command).await.map(drop)
}

/// Removes the CA certificates; no service needs them.
async fn remove_certificates(events: &Events, host: &Host) -> Result<(), ApplyError> {
    step(
        events,
        host,
        Command::new(
            "clear-certificates",
            msg!("removing the CA certificates for downloads"),
            "rm -rf /run/quorate-ca",
        ),
    )
    .await
    .map(drop)
}

/// Removes the credentials from URLs. Those in a host's own repository configuration are not in the secrets file, so
/// they would not be redacted.
pub(super) fn without_logins(text: &str) -> String {
    let mut parts = text.split("://");
    let mut whole = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(['/', ' ', '\t', '\n']).unwrap_or(part.len());
        let login = part.get(..end).and_then(|place| place.rfind('@')).map_or(0, |at| at + 1);
        whole.extend(["://", part.get(login..).unwrap_or_default()]);
    }
    whole
}
