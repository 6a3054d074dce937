//! `quorate bundle`, and the options of the verbs that install from one.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use quorate::apply::{self, ApplyError, BundleOrder};
use quorate::artifact;
use quorate::artifact::bundle::{Manifest, Written};
use quorate::cluster::{Cluster, Node, NodeName, Ssh};
use quorate::host::Fleet;
use quorate::message::{Message, Phrase, ToMessage, msg, phrase, plural};
use quorate::observe::{Events, ObserveError};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::RunInput;
use crate::cli::{files, help, output, progress};

/// Commands of `bundle`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Bundle {
    /// Create a bundle with all packages and programs that the nodes need
    #[command(after_help = create_details())]
    Create(Create),
    /// Verify all checksums of a bundle and list its contents
    #[command(after_help = verify_details())]
    Verify(Verify),
}

/// Options of `bundle create`.
#[derive(Debug, clap::Args)]
pub(crate) struct Create {
    /// Write the bundle to this file
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
    /// Build on this host, given as a node name or as `[USER@]HOST[:PORT]` (default: the first reachable database node)
    #[arg(long, value_name = "DESTINATION")]
    on: Option<String>,
    /// Sign the checksums with this SSH key: a private key, or a public key whose private key is in ssh-agent
    #[arg(long, value_name = "KEY")]
    sign: Option<PathBuf>,
}

/// Options of `bundle verify`.
#[derive(Debug, clap::Args)]
pub(crate) struct Verify {
    /// The bundle to verify
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    signer: Signer,
}

/// The required signer of a bundle.
#[derive(Debug, clap::Args)]
pub(crate) struct Signer {
    /// Require a bundle signature by a key listed in this file (see ALLOWED SIGNERS in ssh-keygen(1))
    #[arg(long, value_name = "FILE", requires = "signer")]
    allowed_signers: Option<PathBuf>,
    /// Require the signing key to belong to this identity in the allowed signers file
    #[arg(long, value_name = "NAME", requires = "allowed_signers")]
    signer: Option<String>,
}

/// The source of packages and programs for a run.
#[derive(Debug, clap::Args)]
pub(crate) struct Source {
    /// Install packages and programs only from this bundle, without any download
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
    #[command(flatten)]
    signer: Signer,
}

fn create_details() -> String {
    help::details(
        &[phrase!(
            "The host that builds the offline bundle must run the same operating system as the database nodes and must have access to the package repositories."
        )],
        &[
            ("quorate bundle create -o pg.bundle", phrase!("Build on the first reachable database node")),
            ("quorate bundle create -o pg.bundle --on root@vm13", phrase!("Build on a host outside the cluster")),
            ("quorate bundle create -o pg.bundle --sign ~/.ssh/id_ed25519", phrase!("Sign the offline bundle")),
        ],
    )
}

fn verify_details() -> String {
    help::details(
        &[],
        &[
            ("quorate bundle verify pg.bundle", Phrase::EMPTY),
            (
                "quorate bundle verify pg.bundle --allowed-signers signers --signer ops@example.org",
                phrase!("Verify the signature as well"),
            ),
        ],
    )
}

/// The node name of a build host that is not in the inventory.
const STAGING: &str = "staging";

/// Creates or verifies a bundle.
pub(crate) fn run(context: &Context, verb: &Bundle) -> Result<ExitCode, Failure> {
    match verb {
        Bundle::Create(verb) => create(context, verb),
        Bundle::Verify(verb) => {
            let bundle = open(&verb.file, &verb.signer)?;
            let written = Written { id: bundle.id.clone(), bytes: bundle.bytes };
            let files = bundle.packages().count();
            show(context, "bundle verify", bundle.path(), &bundle.manifest, &written, Some((files, bundle.is_signed())))
        }
    }
}

impl Source {
    /// Opens and verifies the bundle of `--bundle`, if the option is given.
    pub(crate) fn open(&self, context: &Context) -> Result<Option<artifact::Bundle>, Failure> {
        let Some(file) = &self.bundle else {
            return match self.signer.allowed_signers {
                None => Ok(None),
                Some(_) => Err(Failure::usage(
                    msg!("`--allowed-signers` and `--signer` require an offline bundle"),
                    msg!("Add `--bundle FILE`."),
                )),
            };
        };
        let bundle = open(file, &self.signer)?;
        if !context.json {
            context.remark(msg!(
                "using bundle {file}: {id} ({size})",
                file = file.display(),
                id = bundle.id,
                size = size(bundle.bytes)
            ));
        }
        Ok(Some(bundle))
    }
}

fn open(file: &Path, signer: &Signer) -> Result<artifact::Bundle, Failure> {
    let bundle = artifact::Bundle::open(file).map_err(ApplyError::from)?;
    if let (Some(allowed), Some(name)) = (&signer.allowed_signers, &signer.signer) {
        bundle.signed_by(allowed, name).map_err(ApplyError::from)?;
    }
    Ok(bundle)
}

fn create(context: &Context, verb: &Create) -> Result<ExitCode, Failure> {
    writable(&verb.output)?;
    let input = RunInput::read(context, "bundle create", BTreeSet::new())?;
    let staging = verb.on.as_deref().map(|on| staging(&input.cluster, on)).transpose()?;
    let made = progress::follow(context, "bundle create", async |events| make(&input, staging, events, verb).await);
    let ((manifest, written), _) = made.map_err(|failure| failure.redacted(&input.secrets))?;
    show(context, "bundle create", &verb.output, &manifest, &written, None)
}

/// Connects to the build host and creates the bundle.
async fn make(
    input: &RunInput,
    staging: Option<Node>,
    events: &Events,
    verb: &Create,
) -> Result<(Manifest, Written), Failure> {
    let hosts = match staging {
        Some(node) => Cluster { nodes: vec![node], ..input.cluster.clone() },
        // The other nodes may run another operating system release.
        None => Cluster { nodes: input.cluster.database_nodes().cloned().collect(), ..input.cluster.clone() },
    };
    let (fleet, failures) = Fleet::connect(&hosts).await?;
    let first = hosts.nodes.iter().map(|node| &node.name).find(|name| fleet.host(name).is_some());
    let Some(first) = first else {
        fleet.close().await;
        return Err(ObserveError::Hosts(failures.into_values().collect()).into());
    };
    let order = BundleOrder { place: &verb.output, key: verb.sign.as_deref() };
    let made = apply::create_bundle(&input.run_context(), &fleet, first, events, order).await;
    fleet.close().await;
    Ok(made?)
}

/// Splits `HOST[:PORT]`. An IPv6 address needs brackets if a port follows; ssh takes it without them.
fn host_and_port(text: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = match text.strip_prefix('[') {
        Some(rest) => match rest.split_once(']')? {
            (host, "") => (host, None),
            (host, rest) => (host, Some(rest.strip_prefix(':')?)),
        },
        None => match text.split_once(':') {
            Some((host, port)) if !port.contains(':') => (host, Some(port)),
            _ => (text, None),
        },
    };
    Some((host, port.map(str::parse).transpose().ok()?))
}

/// Parses `--on`: a node, or another host, which gets the first database node's sudo, agent and SSH configuration.
fn staging(cluster: &Cluster, on: &str) -> Result<Node, Failure> {
    if let Some(node) = cluster.nodes.iter().find(|node| node.name.as_str() == on) {
        return Ok(node.clone());
    }
    let wrong = || {
        Failure::usage(msg!("invalid value `{on}` for `--on`"), msg!("Specify a node name or `[USER@]HOST[:PORT]`."))
    };
    let (user, rest) = on.split_once('@').map_or((None, on), |(user, rest)| (Some(user.to_owned()), rest));
    let (host, port) = host_and_port(rest).ok_or_else(wrong)?;
    let word = |text: &str| {
        !text.is_empty()
            && !text.starts_with('-')
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-:".contains(&byte))
    };
    if !word(host) || !user.as_deref().is_none_or(word) {
        return Err(wrong());
    }
    let like = cluster.database_nodes().next().ok_or_else(wrong)?;
    let name = NodeName::new(STAGING).map_err(|error| Failure::bug(error.to_message()))?;
    let ssh = Ssh {
        host: host.to_owned(),
        port,
        user,
        sudo: like.ssh.sudo,
        key: None,
        agent: like.ssh.agent,
        config: like.ssh.config.clone(),
        host_key: None,
    };
    Ok(Node { name, ssh, ..like.clone() })
}

/// Refuses to overwrite anything but a bundle, because `-o` is easily confused with `-i`.
fn writable(file: &Path) -> Result<(), Failure> {
    match artifact::bundle::looks_like_one(file) {
        Ok(true) => Ok(()),
        Ok(false) => Err(Failure::usage(
            msg!("{file} already exists and is not a bundle", file = file.display()),
            msg!("Choose another file name. `-o` overwrites only bundles."),
        )),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && files::directory(file).is_dir() => Ok(()),
        Err(error) => Err(Failure::unwritable(file, &error)),
    }
}

/// Prints a bundle. For a verified bundle, `read` has the number of package files and whether it is signed.
fn show(
    context: &Context,
    command: &str,
    file: &Path,
    manifest: &Manifest,
    written: &Written,
    read: Option<(usize, bool)>,
) -> Result<ExitCode, Failure> {
    if context.json {
        let mut record = serde_json::json!({
            "exit": 0, "file": file.display().to_string(), "id": written.id, "bytes": written.bytes, "manifest": manifest,
        });
        if let (Some((files, signed)), Some(record)) = (read, record.as_object_mut()) {
            record.insert("package_files".to_owned(), files.into());
            record.insert("signed".to_owned(), signed.into());
        }
        context.json_lines(command)?.record("result", &record)?;
        return Ok(ExitCode::SUCCESS);
    }
    let programs: Vec<String> =
        manifest.programs.iter().map(|program| format!("{} {}", program.component, program.version)).collect();
    let Manifest { os, arch, made_on, cluster, inventory_sha256, created, quorate, packages, .. } = manifest;
    let checksum = inventory_sha256.get(..12).unwrap_or_default();
    let programs = if programs.is_empty() { msg!("none") } else { Message::verbatim(programs.join(", ")) };
    let mut lines = vec![
        (phrase!("bundle"), Message::verbatim(format!("{} ({})", file.display(), size(written.bytes)))),
        (phrase!("id"), Message::verbatim(&written.id)),
        (phrase!("platform"), Message::verbatim(format!("{os}, {arch}"))),
        (phrase!("created"), msg!("{created} on {made_on} by quorate {quorate}")),
        (phrase!("cluster"), msg!("{cluster} (inventory checksum {checksum})")),
        (phrase!("programs"), programs),
        (phrase!("packages"), Message::verbatim(packages.join(", "))),
    ];
    if let Some((files, signed)) = read {
        lines.push((
            phrase!("files"),
            plural!(
                files,
                "{count} package file, including dependencies; all checksums are valid",
                "{count} package files, including dependencies; all checksums are valid"
            ),
        ));
        lines.push((phrase!("signed"), if signed { msg!("yes") } else { msg!("no") }));
    }
    let cells = |(label, text)| [context.out.translate(label), quorate::report::plain(&context.out.translate(text))];
    output::print(&(quorate::report::Table::new(lines.into_iter().map(cells)).lines().join("\n") + "\n"));
    Ok(ExitCode::SUCCESS)
}

fn size(bytes: u64) -> String {
    format!("{} MB", bytes.div_ceil(1_000_000))
}

#[cfg(test)]
mod tests {
    use super::host_and_port;

    #[test]
    fn an_ipv6_address_has_brackets_before_a_port() {
        for (text, expected) in [
            ("build", Some(("build", None))),
            ("build:2222", Some(("build", Some(2222)))),
            ("fd00::1:22", Some(("fd00::1:22", None))),
            ("[fd00::1]", Some(("fd00::1", None))),
            ("[fd00::1]:22", Some(("fd00::1", Some(22)))),
            ("[fd00::1]22", None),
            ("[fd00::1", None),
            ("build:ssh", None),
        ] {
            assert_eq!(host_and_port(text), expected, "{text}");
        }
    }
}
