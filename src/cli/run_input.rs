//! The operator's side of a run: the inventory and all that comes with it, read once.

use std::collections::BTreeSet;

use quorate::artifact::{Bundle, Catalogue, Store};
use quorate::cluster::{Cluster, Secrets};
use quorate::component::Templates;
use quorate::inventory;
use quorate::message::{Message, msg};
use quorate::observe::{Operator, RunContext};

use super::context::Context;
use super::failure::Failure;
use super::skip::Skip;

/// All that a run works with.
pub(crate) struct RunInput {
    pub(crate) cluster: Cluster,
    pub(crate) secrets: Secrets,
    pub(crate) operator: Operator,
    /// The bundle that packages and programs come from, if one was named.
    pub(crate) bundle: Option<Bundle>,
    /// Hosts that it may do without.
    pub(crate) skip: Skip,
    templates: Templates,
    catalogue: Catalogue,
    store: Store,
    ignored: BTreeSet<String>,
}

impl RunInput {
    /// Reads the inventory and its secrets for a verb.
    pub(crate) fn read(context: &Context, command: &str, ignored: BTreeSet<String>) -> Result<Self, Failure> {
        let text = inventory::read_text(&context.inventory)?;
        let cluster = context.cluster_of(&text)?;
        Self::of(context, &text, cluster, command, ignored)
    }

    /// The same for another cluster than the inventory's; `text` is what the hosts keep of it.
    pub(crate) fn of(
        context: &Context,
        text: &str,
        mut cluster: Cluster,
        command: &str,
        ignored: BTreeSet<String>,
    ) -> Result<Self, Failure> {
        super::sudo::ready(&cluster)?;
        Ok(Self {
            secrets: context.checked_secrets(&mut cluster)?,
            templates: context.templates()?,
            catalogue: Context::catalogue(&cluster)?,
            store: Context::store()?,
            operator: Context::operator(command, text),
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

    /// Own versions that are used instead of the catalogue's: said with every plan.
    pub(crate) fn replaced(&self) -> Vec<Message> {
        let note = |pin: &String| {
            msg!(
                "note: the pinned checksum for {pin} in the inventory overrides the built-in checksum on hosts that do not have this version yet"
            )
        };
        self.catalogue.replaced().iter().map(note).collect()
    }

    /// As a run takes it.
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
