//! The inputs of a run on the control machine: the inventory, secrets, templates, download catalog and cache.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate::apply::{self, ApplyError};
use quorate::artifact::{Bundle, Catalogue, Store};
use quorate::cluster::{Cluster, Secrets};
use quorate::component::Templates;
use quorate::host::Fleet;
use quorate::inventory;
use quorate::message::{Message, Phrase, msg, phrase};
use quorate::observe::{Events, Extent, Observation, Operator, RunContext};

use super::context::Context;
use super::failure::Failure;
use super::skip::Skip;
use super::{comparison, sudo};

/// The step that is shown while a command collects the state of the hosts.
pub(super) const CHECKING_HOSTS: Phrase = phrase!("checking all hosts");

/// The inputs of a run.
pub(crate) struct RunInput {
    pub(crate) cluster: Cluster,
    pub(crate) secrets: Secrets,
    pub(crate) operator: Operator,
    /// The bundle that packages and programs come from, if one was named.
    pub(crate) bundle: Option<Bundle>,
    /// The nodes that the run may skip.
    pub(crate) skip: Skip,
    templates: Templates,
    catalogue: Catalogue,
    store: Store,
    ignored: BTreeSet<String>,
}

impl RunInput {
    /// Reads the inventory and its secrets for a command.
    pub(crate) fn read(context: &Context, command: &str, ignored: BTreeSet<String>) -> Result<Self, Failure> {
        let text = inventory::read_text(&context.inventory)?;
        let cluster = context.cluster_of(&text)?;
        if ignored.contains(comparison::CHECK) {
            context.accept_outdated();
        }
        Self::new(context, &text, cluster, command, ignored)
    }

    /// Like [`Self::read`], for another inventory than the file, which may therefore be outdated. The hosts store `text` with the
    /// generation.
    pub(crate) fn of(
        context: &Context,
        text: &str,
        cluster: Cluster,
        command: &str,
        ignored: BTreeSet<String>,
    ) -> Result<Self, Failure> {
        context.accept_outdated();
        Self::new(context, text, cluster, command, ignored)
    }

    fn new(
        context: &Context,
        text: &str,
        mut cluster: Cluster,
        command: &str,
        ignored: BTreeSet<String>,
    ) -> Result<Self, Failure> {
        sudo::ready(&cluster)?;
        let secrets = context.checked_secrets(&mut cluster)?;
        Self::with_secrets(context, text, cluster, secrets, command, ignored)
    }

    /// Reads neither the secrets nor the sudo password.
    pub(super) fn with_secrets(
        context: &Context,
        text: &str,
        cluster: Cluster,
        secrets: Secrets,
        command: &str,
        ignored: BTreeSet<String>,
    ) -> Result<Self, Failure> {
        Ok(Self {
            secrets,
            templates: context.templates(&cluster)?,
            catalogue: catalogue(&cluster)?,
            store: store()?,
            operator: Operator { file: context.inventory_path(), ..operator(command, text) },
            cluster,
            ignored,
            bundle: None,
            skip: Skip::default(),
        })
    }

    /// Takes packages and programs from a bundle, if one is given. A bundle of an earlier release can have earlier versions.
    pub(crate) fn use_bundle(&mut self, context: &Context, bundle: Option<Bundle>) {
        for (program, version) in
            bundle.iter().flat_map(|bundle| bundle.manifest.select_earlier_versions(&mut self.cluster))
        {
            context.remark(msg!(
                "using {program} {version}, because an earlier release of quorate created the bundle with that version"
            ));
            context.hint(msg!("To keep this version in commands without `--bundle`, set `{program}: {{version: {version}}}` in the inventory."));
        }
        self.bundle = bundle;
    }

    /// Returns a note for each pinned checksum that overrides a built-in one.
    pub(crate) fn replaced(&self) -> Vec<Message> {
        let note = |pin: &String| {
            msg!(
                "note: the pinned checksum for {pin} in the inventory overrides the built-in checksum on hosts that do not have this version yet"
            )
        };
        self.catalogue.replaced().iter().map(note).collect()
    }

    /// Connects to the hosts, and warns if the inventory is outdated.
    pub(crate) async fn connect(&self, context: &Context) -> Result<Fleet, Failure> {
        let fleet = self.skip.fleet(&self.cluster).await?;
        context.compare_inventory(&fleet).await;
        context.show_outdated();
        Ok(fleet)
    }

    /// Collects the state of the hosts and computes the plan, without changing anything.
    pub(crate) fn preview(&self, context: &Context) -> Result<Observation, Failure> {
        context.step(CHECKING_HOSTS, async {
            let fleet = self.skip.fleet(&self.cluster).await?;
            let (run, (events, _received)) = (self.run_context(), Events::channel());
            let preview = Box::pin(apply::preview(&run, &fleet, &events, Extent::Plan));
            let (observation, ()) = tokio::join!(preview, context.compare_inventory(&fleet));
            fleet.close().await;
            observation.map_err(Failure::from)
        })
    }

    /// Returns the inputs as the library takes them.
    pub(crate) fn run_context(&self) -> RunContext<'_> {
        RunContext {
            cluster: &self.cluster,
            secrets: &self.secrets,
            templates: &self.templates,
            catalogue: &self.catalogue,
            store: &self.store,
            operator: &self.operator,
            ignored: &self.ignored,
            bundle: self.bundle.as_ref(),
        }
    }
}

/// Returns the user, machine, command and inventory that the hosts record for a run.
pub(crate) fn operator(command: &str, inventory: &str) -> Operator {
    let text = |path: &str| std::fs::read_to_string(path).map(|text| text.trim().to_owned()).ok();
    let var = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    Operator {
        user: var("SUDO_USER").or_else(|| var("USER")).or_else(|| var("LOGNAME")).unwrap_or_else(|| "root".to_owned()),
        machine: text("/proc/sys/kernel/hostname").unwrap_or_else(|| "unknown".to_owned()),
        command: command.to_owned(),
        inventory: inventory.to_owned(),
        file: String::new(),
    }
}

/// Returns the catalog of pinned downloads, including the inventory's pins.
pub(crate) fn catalogue(cluster: &Cluster) -> Result<Catalogue, Failure> {
    let embedded = Catalogue::embedded()
        .map_err(|error| Failure::bug(msg!("the built-in download catalog is invalid: {error}")))?;
    embedded.with(&cluster.artifacts.pins).map_err(|error| ApplyError::from(error).into())
}

/// Returns the cache of the control machine.
fn store() -> Result<Store, Failure> {
    let folder = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let cache = folder("XDG_CACHE_HOME").or_else(|| folder("HOME").map(|home| home.join(".cache")));
    let cache = cache.ok_or_else(|| {
        Failure::usage(
            msg!("could not determine the cache directory"),
            msg!("Set the environment variable HOME or XDG_CACHE_HOME."),
        )
    })?;
    Ok(Store::new(cache.join("quorate")))
}
