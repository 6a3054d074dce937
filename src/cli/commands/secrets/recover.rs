//! `quorate secrets recover`.

use std::collections::BTreeMap;
use std::process::ExitCode;

use quorate::cluster::{Cluster, SecretName, exit};
use quorate::component::recovery::{self, Held, Outcome};
use quorate::host::Fleet;
use quorate::message::{ToMessage, msg};
use quorate::{inventory, observe};
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::secrets_file;

type Outcomes = BTreeMap<SecretName, Outcome>;

/// Writes the secrets file from what the hosts hold. The hosts are not changed.
pub(super) fn run(context: &Context) -> Result<ExitCode, Failure> {
    let cluster = context.cluster_to_ask()?;
    let remaining = inventory::remaining_secrets(&cluster)?;
    let held = read_hosts(context, &cluster)?;
    let outcomes = recovery::recover(&cluster, &remaining.needed, &remaining.known, &held);
    let written = write(&cluster, &outcomes)?;

    let keys = |is_selected: fn(&Outcome) -> bool| -> Vec<String> {
        outcomes.iter().filter(|(_, outcome)| is_selected(outcome)).map(|(name, _)| name.key()).collect()
    };
    let recovered = keys(|outcome| matches!(outcome, Outcome::Recovered(_)));
    let replaced = keys(|outcome| matches!(outcome, Outcome::Replaced));
    let preserved = keys(|outcome| matches!(outcome, Outcome::Preserved(_)));
    let missing = keys(|outcome| matches!(outcome, Outcome::Missing));
    let file = cluster.secrets_file.display();
    if written.is_empty() {
        context.remark(msg!("nothing to recover: the secrets match the hosts"));
    } else {
        context.remark(msg!("wrote {file}"));
    }
    if !recovered.is_empty() {
        context.remark(msg!("recovered from the hosts: {keys}", keys = recovered.join(", ")));
    }
    if !replaced.is_empty() {
        context.remark(msg!("replaced with a new value: {keys}", keys = replaced.join(", ")));
    }
    if !preserved.is_empty() {
        context.remark(msg!(
            "these application passwords cannot be recovered, but continue to work: {keys}",
            keys = preserved.join(", ")
        ));
        context.hint(msg!("If an application still has such a password, enter it with `quorate secrets edit`. To set a new one, run `quorate secrets rotate KEY`."));
    }
    if !missing.is_empty() {
        context.warning(msg!(
            "no host has these logins, so add them to {file} manually: {keys}",
            keys = missing.join(", ")
        ));
    }
    let elsewhere: Vec<String> =
        remaining.elsewhere.iter().map(SecretName::key).filter(|key| written.contains(key)).collect();
    if !elsewhere.is_empty() {
        context.warning(msg!(
            "the inventory reads these secrets from another source, so move their values there from {file}: {keys}",
            keys = elsewhere.join(", ")
        ));
    }
    secrets_file::remind_of_backup_key(context, &replaced);
    let next = SecretName::NextCertificates;
    if outcomes.contains_key(&next) || remaining.known.get(&next).is_some() {
        context.hint(msg!("The old CA stays in use, but it cannot sign a certificate for a new or replaced host. Give the output of `quorate certs ca` to all clients that verify the server certificate, then run `quorate certs confirm`."));
    }
    if !written.is_empty() {
        context.next("apply");
    }
    context.result(&json!({
        "secrets_file": cluster.secrets_file.to_string_lossy(),
        "keys": written,
        "recovered": recovered,
        "replaced": replaced,
        "not_recovered": ([preserved, missing].concat()),
    }))
}

/// Reads the hosts that respond, and warns about the others.
fn read_hosts(context: &Context, cluster: &Cluster) -> Result<Held, Failure> {
    let (held, errors) = context.step(msg!("reading the secrets on the hosts"), async {
        let (fleet, unreachable) = Fleet::connect(cluster).await?;
        context.compare_inventory(&fleet).await;
        let (held, mut errors) = observe::held_secrets(cluster, &fleet).await;
        fleet.close().await;
        errors.extend(unreachable.into_values());
        Ok::<_, Failure>((held, errors))
    })?;
    if !held.has_database_node() && !errors.is_empty() {
        return Err(errors.into());
    }
    if !held.has_database_node() {
        return Err(Failure::new(
            exit::REFUSED,
            msg!("no database node has the configuration of cluster {name}", name = cluster.name),
            msg!("Check the name and the nodes in the inventory. For a new cluster, run `quorate secrets add`."),
        ));
    }
    for error in &errors {
        context.warning(error.to_message());
    }
    if !errors.is_empty() {
        context.hint(msg!(
            "Each host holds its own certificates. Run `quorate secrets recover` again when all hosts are reachable."
        ));
    }
    if held.verifiers.is_none() {
        context.warning(msg!(
            "no PostgreSQL server responded, so quorate will neither check nor change the passwords of applications"
        ));
    }
    Ok(held)
}

/// Writes the outcomes to the secrets file, and returns the keys that changed.
fn write(cluster: &Cluster, outcomes: &Outcomes) -> Result<Vec<String>, Failure> {
    let mut values = Vec::new();
    for (name, outcome) in outcomes {
        let value = match outcome {
            Outcome::Recovered(value) | Outcome::Preserved(value) => Some(value.clone()),
            Outcome::Replaced => Some(inventory::random_secret()?),
            Outcome::Removed => None,
            Outcome::Missing => continue,
        };
        values.push((name.key(), value));
    }
    if !values.is_empty() {
        let path = &cluster.secrets_file;
        secrets_file::store(path, &inventory::with_recovered_secrets(path, &values)?)?;
    }
    Ok(values.into_iter().map(|(key, _)| key).collect())
}
