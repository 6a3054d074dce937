//! `quorate render`.

use std::collections::BTreeSet;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Component, Path, PathBuf};
use std::process::ExitCode;

use quorate::artifact::Recipe;
use quorate::cluster::Cluster;
use quorate::component::{self, AssumedFacts, Inputs, RenderError};
use quorate::message::{Message, ToMessage, msg, phrase};
use quorate::platform;

use crate::cli::assumptions::{operating_system, show_assumptions};
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input;

/// Options of `render`.
#[derive(Debug, clap::Args)]
#[command(after_help = phrase!("This command is the offline validator of the inventory: it reports the errors and warnings that do not depend on the hosts, and contacts no host. It assumes Debian 13 (see --os) on x86-64, with 4 GiB of memory, a data disk of 40 GB, and no firewalld, ufw or SELinux. `quorate check` examines the real hosts.").english())]
pub(crate) struct Render {
    /// Write the files to this directory, as `DIR/NODE/PATH`
    #[arg(short, long, value_name = "DIR")]
    output: PathBuf,
    /// Write the real secrets instead of `(secret)`, in files that only you can read
    #[arg(long)]
    with_secrets: bool,
    /// Assume this operating system instead of Debian 13, such as `debian-12`, `ubuntu-24.04`, `rhel-9` or `rocky-9`
    #[arg(long, value_name = "SYSTEM")]
    os: Option<String>,
}

/// Warns about extension packages that do not fit the default PostgreSQL version. The inventory's rules cover an explicit version.
fn check_packages(context: &Context, cluster: &Cluster, assumed: &AssumedFacts) {
    let postgresql = &cluster.postgresql;
    let platform = assumed.facts.values().next().and_then(|facts| platform::of(&facts.os).ok());
    let default = platform.and_then(|platform| platform.postgresql_versions(postgresql.packages).first());
    let Some(&version) = default.filter(|_| postgresql.version.is_none()) else { return };
    for warning in postgresql.extensions.iter().filter_map(|extension| extension.other_major_version(version)) {
        context.warning(warning);
    }
}

/// Writes every file of every node.
pub(crate) fn run(context: &Context, verb: &Render) -> Result<ExitCode, Failure> {
    let os = verb.os.as_deref().map(operating_system).transpose()?;
    let mut cluster = context.cluster()?;
    let secrets = match context.checked_secrets(&mut cluster) {
        Err(failure) if !verb.with_secrets => {
            context.warning(msg!(
                "{error}; the files contain `(secret)` in place of each secret",
                error = failure.message
            ));
            quorate::inventory::placeholder_secrets([&cluster])?
        }
        read => read?,
    };
    let templates = context.templates(&cluster)?;
    let mut assumed = component::assumed_facts(&cluster);
    if let Some(os) = &os {
        assumed = assumed.on(os);
    }
    check_packages(context, &cluster, &assumed);
    let inputs = Inputs { cluster: &cluster, facts: &assumed.facts, secrets: &secrets };
    let desired = component::desired(&inputs, &templates).map_err(|error| {
        let depends_on_os = os.is_none() && matches!(error, RenderError::NotOffered { .. });
        let mut failure = Failure::from(quorate::observe::ObserveError::from(error));
        if depends_on_os {
            failure
                .hints
                .insert(0, msg!("If the hosts do not run Debian 13, name their system, as in `--os debian-12`."));
        }
        failure
    })?;
    let mut written = BTreeSet::new();
    for (name, node) in &desired.nodes {
        for file in &node.files {
            let path = format!("{name}{}", file.path);
            let text = if verb.with_secrets { file.content.expose().to_owned() } else { file.content.masked(&secrets) };
            write(&verb.output.join(&path), &text, verb.with_secrets)?;
            written.insert(path);
        }
    }
    let count = written.len();
    let dcs = serde_json::to_string_pretty(&desired.dcs).map_err(|error| Failure::bug(Message::verbatim(error)))?;
    write(&verb.output.join("dcs.json"), &format!("{dcs}\n"), false)?;
    forget(&verb.output, &written)?;
    let catalogue = run_input::catalogue(&cluster)?;
    let programs: BTreeSet<Message> = desired
        .nodes
        .iter()
        .filter_map(|(name, node)| Some((assumed.facts.get(name)?, &node.programs)))
        .flat_map(|(facts, programs)| programs.iter().map(move |program| (facts, program)))
        .filter_map(|(facts, program)| Recipe::of(program, &facts.os, facts.arch, &catalogue).err())
        .map(|error| error.to_message())
        .collect();
    for problem in programs {
        context.warning(problem);
    }
    show_assumptions(context, &assumed.assumptions);
    let (nodes, directory) = (desired.nodes.len(), verb.output.display());
    context.remark(msg!("wrote {count} files for {nodes} nodes to {directory}"));
    written.insert("dcs.json".to_owned());
    context.result(&serde_json::json!({"directory": verb.output.to_string_lossy(), "files": written, "assumptions": assumed.assumptions}))
}

/// Removes what an earlier `render` wrote there and this one did not, and notes what this one wrote: nobody shall review files that no host gets.
fn forget(folder: &Path, written: &BTreeSet<String>) -> Result<(), Failure> {
    let list = folder.join(".rendered");
    let before = std::fs::read_to_string(&list).unwrap_or_default();
    let is_below = |path: &&str| Path::new(path).components().all(|part| matches!(part, Component::Normal(_)));
    for path in before.lines().filter(|path| !written.contains(*path)).filter(is_below) {
        let path = folder.join(path);
        // Whoever removed it already has done the same.
        let _ = std::fs::remove_file(&path);
        // Up to the first folder that holds something else.
        let empty = path.ancestors().skip(1).take_while(|parent| *parent != folder);
        let _ = empty.map(std::fs::remove_dir).take_while(Result::is_ok).count();
    }
    write(&list, &written.iter().flat_map(|path| [path, "\n"]).collect::<String>(), false)
}

fn write(path: &Path, text: &str, private: bool) -> Result<(), Failure> {
    let failed = |error: std::io::Error| Failure::unwritable(path, &error);
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder).map_err(failed)?;
    }
    let mode = if private { 0o600 } else { 0o644 };
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create(true).truncate(true).mode(mode).open(path).map_err(failed)?;
    file.set_permissions(std::fs::Permissions::from_mode(mode)).map_err(failed)?;
    std::io::Write::write_all(&mut file, text.as_bytes()).map_err(failed)
}
