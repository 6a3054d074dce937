//! `quorate migrate inspect`.

use std::path::PathBuf;
use std::process::ExitCode;

use quorate::cluster::{Cluster, Migration, Secret, SecretName, UNKNOWN_PASSWORD, exit};
use quorate::health::{Finding, Level, Verdict};
use quorate::inventory;
use quorate::message::{msg, phrase, plural};
use quorate::observe::{ObserveError, source};
use quorate::plan::migration::{Inspection, SourcePreparation};
use quorate::report::table;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::{files, help, output, secrets_file, sudo};

/// Options of `migrate inspect`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Inspect {
    /// The IP address or DNS name of the existing primary (default: `migrate.source`)
    #[arg(value_name = "HOST", value_parser = |text: &str| inventory::balancer_host(text).map_err(|error| error.english().to_owned()))]
    host: Option<String>,
    /// The port of its PostgreSQL (default: 5432)
    #[arg(long, requires = "host", value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// A file with the password of its superuser, if a login through the socket needs one
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "Create the inventory of the new hosts with `quorate init` first. This command adds the sections `migrate` and `postgresql` to it. If it already has `migrate`, the command only repeats the checks. It changes nothing on the source."
        )],
        &[("quorate migrate inspect 192.168.13.20", phrase!("Read the server on that host over SSH"))],
    )
}

/// Returns the error for an inventory without a source.
pub(super) fn no_source() -> Failure {
    let hint = msg!("Run `quorate migrate inspect HOST` with the address of the existing primary.");
    Failure::usage(msg!("the inventory has no section `migrate`"), hint)
}

impl Inspect {
    /// Returns the cluster with the source that the options name. Its data directory is not known yet.
    fn with_source(&self, context: &Context, text: &str) -> Result<Cluster, Failure> {
        let host = self.host.clone().ok_or_else(no_source)?;
        let text = inventory::with_migration(text, &[host], self.port.unwrap_or(5432), "/unknown");
        if text.lines().any(|line| line.starts_with("postgresql:")) {
            let hint = msg!("Remove that section, and add your own keys again after this command.");
            return Err(Failure::usage(msg!("the inventory already has a section `postgresql`"), hint));
        }
        Ok(inventory::load_text(&text, &context.inventory)?)
    }
}

/// Inspects the source, and completes the inventory.
pub(super) fn run(context: &Context, options: &Inspect) -> Result<ExitCode, Failure> {
    let text = inventory::read_text(&context.inventory)?;
    let written = context.cluster_of(&text)?;
    let is_new = written.migrate.is_none();
    let mut cluster = if is_new { options.with_source(context, &text)? } else { written };
    let migration = cluster.migrate.clone().ok_or_else(no_source)?;
    if let Some(host) = options.host.as_ref().filter(|host| !migration.source.contains(host)) {
        let hint =
            msg!("Add the host to `migrate.source`, or remove the sections `migrate` and `postgresql` to start again.");
        return Err(Failure::usage(msg!("{host} is not in `migrate.source`"), hint));
    }
    let (secrets, password) =
        (Context::secrets(&cluster)?, options.password_file.as_deref().map(files::password).transpose()?);
    sudo::ready(&cluster)?;
    sudo::ready(&cluster.with_source_hosts())?;
    let inspect = async {
        source::inspect(&cluster, &secrets, password.as_ref()).await.map_err(|error| match error {
            // Each finding has its own hint.
            ObserveError::Refused(_) => Failure { hints: Vec::new(), ..error.into() },
            _ => error.into(),
        })
    };
    let inspection = context.step(phrase!("reading the source"), inspect)?;
    if is_new {
        cluster = complete_inventory(context, &text, migration, &inspection)?;
    }
    let (findings, preparation) = (inspection.findings(&cluster), inspection.preparation(&cluster, &secrets));
    let is_refused = Verdict::of(&findings).level() == Level::Down;
    if context.json {
        let mut lines = context.json_lines("migrate")?;
        for finding in &findings {
            lines.record("finding", finding)?;
        }
        let SourcePreparation { sql, slot_command, hba } = &preparation;
        lines.closing("result", &json!({"changed": is_new, "sql": sql, "slot_command": slot_command, "hba": hba}))?;
    } else {
        show(context, &findings, &preparation, is_refused);
    }
    Ok(if is_refused { ExitCode::from(exit::REFUSED) } else { ExitCode::SUCCESS })
}

/// Writes the secrets of the source's roles, and then the inventory.
fn complete_inventory(
    context: &Context,
    text: &str,
    mut migration: Migration,
    inspection: &Inspection,
) -> Result<Cluster, Failure> {
    let standbys = inspection.catalog.standbys.iter().filter(|address| !migration.source.contains(address));
    migration.source.extend(standbys.cloned().collect::<Vec<_>>());
    let imported = inventory::import(text, &context.inventory, &migration, &inspection.catalog)?;
    let cluster = imported.cluster;
    let logins = cluster.postgresql.roles.iter().filter(|role| role.login);
    let unknown = Some(Secret::new(UNKNOWN_PASSWORD.to_owned()));
    let values: Vec<_> =
        logins.map(|role| (SecretName::Role(role.name.as_str().to_owned()).key(), unknown.clone())).collect();
    if !cluster.secrets_command.is_empty() {
        context.hint(msg!(
            "In your secret store, set the secret `role_NAME` of each role that can log in to `{value}`.",
            value = UNKNOWN_PASSWORD
        ));
    } else if !values.is_empty() {
        secrets_file::store(
            &cluster.secrets_file,
            &inventory::with_recovered_secrets(&cluster.secrets_file, &values)?,
        )?;
    }
    let path = context.inventory.canonicalize().unwrap_or_else(|_| context.inventory.clone());
    files::rewrite(&path, imported.text.as_bytes()).map_err(|error| Failure::unwritable(&path, &error))?;
    context.remark(msg!(
        "added the sections `migrate` and `postgresql` to {inventory}",
        inventory = context.inventory.display()
    ));
    if imported.left_out > 0 {
        context.warning(plural!(
            imported.left_out,
            "{count} entry is only a comment there, after `Left out` and the reason",
            "{count} entries are only comments there, each after `Left out` and the reason"
        ));
    }
    Ok(cluster)
}

fn show(context: &Context, findings: &[Finding], preparation: &SourcePreparation, is_refused: bool) {
    if !findings.is_empty() {
        output::print(&table(findings, true, context.out));
    }
    if is_refused {
        return context.hint(msg!("Remove these obstacles, then run `quorate migrate inspect` again."));
    }
    let steps = [
        (
            msg!("Run this with psql on the source's primary, as a superuser, in the database postgres:"),
            preparation.sql.clone(),
        ),
        (
            msg!("Run this on a host of the source, with `-c` and its Patroni configuration file:"),
            preparation.slot_command.clone().unwrap_or_default(),
        ),
        (
            msg!("Add these lines at the top of pg_hba.conf on every host of the source, and reload PostgreSQL:"),
            preparation.hba.join("\n"),
        ),
    ];
    for (title, text) in steps.into_iter().filter(|(_, text)| !text.is_empty()) {
        output::print(&format!("\n{}\n\n{text}\n\n", context.out.strong(context.out.translate(title))));
    }
    context.next("check");
}
