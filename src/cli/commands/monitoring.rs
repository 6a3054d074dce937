//! `quorate monitoring`.

use std::process::ExitCode;

use clap::builder::NonEmptyStringValueParser;
use quorate::cluster::Tls;
use quorate::message::msg;
use quorate::report::{alert_rules, scrape_config};

use crate::cli::context::Context;
use crate::cli::failure::Failure;

/// Subcommands of `monitoring`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Monitoring {
    /// Print the Prometheus scrape configuration for Patroni, etcd and HAProxy
    Config {
        /// The path of the cluster's CA certificate on the Prometheus server (default: CLUSTER-ca.pem, next to the configuration file)
        #[arg(long, value_name = "FILE", value_parser = NonEmptyStringValueParser::new())]
        ca_file: Option<String>,
    },
    /// Print the Prometheus alert rules
    Rules,
}

/// Prints a file for Prometheus. It reads only the inventory.
pub(crate) fn run(context: &Context, verb: &Monitoring) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    // Some rules use only the metrics of `quorate status`, so the rules do not require the endpoints.
    let Monitoring::Config { ca_file } = verb else { return context.text_result(&alert_rules(&cluster)) };
    if !cluster.monitoring.is_enabled() {
        return Err(Failure::usage(
            msg!("the metrics endpoints are disabled, because `monitoring.allow_from` is empty"),
            msg!(
                "List the address of your Prometheus server in `monitoring.allow_from` in the inventory, then run `quorate apply`."
            ),
        ));
    }
    let ca_file = ca_file.clone().unwrap_or_else(|| format!("{}-ca.pem", cluster.name));
    let code = context.text_result(&scrape_config(&cluster, &ca_file))?;
    if cluster.tls != Tls::Off {
        context.hint(msg!("Save the output of `quorate certs ca` as {ca_file} on the Prometheus server."));
    }
    Ok(code)
}
