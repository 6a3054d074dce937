//! The option `--from` of `plan` and `diff`, which compares with another inventory instead of the hosts.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate::inventory;
use quorate::observe::{AssumedCluster, Observation};
use serde_json::json;

use super::assumptions::{operating_system, show_assumptions};
use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;
use super::signals;

/// The inventory that the cluster is assumed to have.
#[derive(Debug, clap::Args)]
pub(crate) struct Former {
    /// Compare with this earlier inventory instead of the hosts; this needs neither SSH nor secrets
    #[arg(long, value_name = "FILE", conflicts_with = "skip_unreachable")]
    from: Option<PathBuf>,
    /// With --from, assume this operating system instead of Debian 13, such as `ubuntu-24.04` or `rhel-9`
    #[arg(long, value_name = "SYSTEM", requires = "from")]
    os: Option<String>,
}

impl Former {
    /// Plans the change from the earlier inventory, and shows the assumptions. Returns `None` without `--from`.
    pub(crate) fn preview(
        &self,
        context: &Context,
        verb: &'static str,
        ignored: BTreeSet<String>,
    ) -> Result<Option<(RunInput, Observation)>, Failure> {
        let Some(file) = &self.from else { return Ok(None) };
        let os = self.os.as_deref().map(operating_system).transpose()?;
        let (text, former_text) = (inventory::read_text(&context.inventory)?, inventory::read_text(file)?);
        let cluster = context.cluster_of(&text)?;
        let former = inventory::load_former(&former_text, file, &cluster)?;
        let secrets = inventory::placeholder_secrets([&former, &cluster])?;
        let input = RunInput::with_secrets(context, &text, cluster, secrets, verb, ignored)?;
        let run = input.run_context();
        let assumed = AssumedCluster::new(&run, &former, &former_text, os.as_ref())?;
        let assumptions = assumed.assumptions();
        if context.json {
            context
                .json_lines(verb)?
                .record("assumed", &json!({"from": file.to_string_lossy(), "assumptions": assumptions}))?;
        } else {
            show_assumptions(context, &assumptions);
        }
        let observation = signals::block_on(async { Ok(Box::pin(assumed.observe(&run)).await?) })?;
        Ok(Some((input, observation)))
    }
}
