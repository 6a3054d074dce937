//! `quorate certs`.

use std::process::ExitCode;

use quorate::cluster::{Cluster, Renewal, SecretName, Secrets, Tls, Transition};
use quorate::component::certificates;
use quorate::health::{Certificate, Level};
use quorate::host::Fleet;
use quorate::message::msg;
use quorate::{inventory, observe, report};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::{output, secrets_file, sudo};

/// Verbs of `certs`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Certs {
    /// Print the CA certificate that clients need for `sslmode=verify-full`
    Ca,
    /// Print a certificate signing request for your own CA, for `server_certificate` in the inventory
    Request,
    /// List the certificates on all nodes with purpose, days left, issuer and serial number
    Status,
    /// After `secrets recover`, confirm that the clients have the new CA, so that the next `apply` starts to use it
    Confirm,
}

/// Runs one of them; none changes a host.
pub(crate) fn run(context: &Context, verb: &Certs) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    if cluster.tls == Tls::Off {
        return Err(Failure::usage(
            msg!("the cluster has no certificates, because the inventory sets `tls: off`"),
            msg!("Set `tls: allow` in the inventory to enable TLS."),
        ));
    }
    match verb {
        Certs::Ca => authority(context, &cluster),
        Certs::Request => request(context, &cluster),
        Certs::Status => status(context, &cluster),
        Certs::Confirm => confirm(context, &cluster),
    }
}

/// Returns the CA certificates that clients need, in PEM.
pub(super) fn client_ca(cluster: &Cluster, secrets: &Secrets) -> Result<String, Failure> {
    // Clients get both before the nodes show certificates of the new one.
    let former = secrets.get(&SecretName::FormerCertificates).is_some();
    let cluster = cluster
        .during(Transition { renewal: if former { Renewal::Shown } else { Renewal::Done }, ..cluster.transition });
    let next =
        secrets.get(&SecretName::NextCertificates).map(|next| certificates::authority_of(&cluster, next.expose()));
    let all = next.into_iter().chain([certificates::authority(&cluster, secrets)]);
    all.collect::<Result<String, _>>().map_err(|error| Failure::bug(msg!("{error}")))
}

/// Starts the rotation from a recovered CA to the next one.
fn confirm(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    secrets_file::store(&cluster.secrets_file, &inventory::with_next_authority(cluster)?)?;
    context.remark(msg!("confirmed the new CA in {file}", file = cluster.secrets_file.display()));
    secrets_file::explain_rotation(context, cluster);
    secrets_file::result(context, cluster, &[SecretName::Certificates.key()])
}

/// Prints what clients need.
fn authority(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let text = client_ca(cluster, &inventory::read_secrets(cluster)?)?;
    if cluster.gives("ssl_cert_file") {
        context.warning(msg!("the inventory sets `ssl_cert_file`, so clients need the CA that issued that certificate instead of this one"));
    }
    context.text_result(&text)
}

/// Prints what another authority signs.
fn request(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let text = certificates::request(cluster, &inventory::read_secrets(cluster)?);
    let code = context.text_result(&text.map_err(|error| Failure::bug(msg!("{error}")))?)?;
    context.hint(msg!(
        "Have your CA sign this request, set `server_certificate: FILE` in the inventory, then run `quorate apply`."
    ));
    Ok(code)
}

/// Shows what lies on the hosts, and ends as `verify` would for it.
fn status(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    sudo::ready(cluster)?;
    let ask = async {
        let (fleet, away) = Fleet::connect(cluster).await?;
        let told = observe::certificates(cluster, &fleet).await;
        fleet.close().await;
        let (all, mut silent) = told?;
        silent.extend(away.into_values());
        Ok::<_, Failure>((all, silent))
    };
    let (all, silent) = context.step(msg!("reading the certificates"), ask)?;
    if context.json {
        let mut lines = context.json_lines("certs status")?;
        all.iter().try_for_each(|one| lines.record("certificate", one))?;
    } else if !all.is_empty() {
        output::print(&report::certificates(&all, context.out));
    }
    if !silent.is_empty() {
        return Err(silent.into());
    }
    let mut level = all.iter().map(Certificate::level).max().unwrap_or(Level::Ok);
    if level != Level::Ok {
        context.hint(msg!("Run `quorate apply` to restore the certificates that quorate issues. To renew `server_certificate`, run `quorate certs request`."));
    }
    // A proxy has no certificate of its own.
    let holders = cluster.nodes.iter().filter(|node| node.roles.iter().any(|role| role.holds_data()));
    for node in holders.filter(|node| all.iter().all(|one| one.node != node.name.as_str())) {
        context.warning(msg!("{node} has no certificates; run `quorate apply` to install them", node = node.name));
        level = level.max(Level::Degraded);
    }
    Ok(ExitCode::from(level.exit_code()))
}
