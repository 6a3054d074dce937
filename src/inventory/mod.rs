//! The inventory: YAML text to a [`Cluster`], or everything that is wrong with it at once.
//!
//! ```text
//! text ─▶ tree (values with places) ─▶ shape (read by the one table of keys) ─▶ build (Cluster) ─▶ rules ─▶ Cluster
//!            └───────────────────────────────┴──────── findings ────────────────────────────────┴─────▶ Diagnostics
//! ```
//!
//! Pure but for [`loader`], the one file that reads files, variables and commands, and looks up DNS names. The only module that
//! knows the inventory's YAML.

mod addresses;
mod adopted;
mod build;
mod code;
mod diagnostic;
mod encoding;
mod flat;
mod format;
mod hba;
mod import;
mod limits;
mod loader;
mod other_site;
mod parameter;
mod quantity;
mod render;
mod rules;
mod schema;
mod secret_error;
mod secret_lines;
mod secret_words;
mod secrets_change;
mod secrets_edit;
mod secrets_file;
mod secrets_recovery;
mod site_keys;
mod starter;
mod syntax;
mod text;
mod tree;
mod value;

use std::path::Path;

pub use addresses::Resolver;
pub use adopted::{AdoptionChoices, describe, existing_secrets};
pub use code::Code;
pub use diagnostic::{Diagnostics, Finding};
pub use flat::{cluster_settings, flatten, is_local_key};
pub use import::{Imported, import, with_migration};
pub use loader::{
    load, load_for, load_former, load_text, load_with_warnings, read_secrets, read_secrets_with_warnings,
    read_sudo_password, read_text, resolve, with_new_secrets,
};
pub use render::Line;
pub use rules::parameter_definitions;
pub use schema::{Host, document, json_schema, reference};
pub use secret_error::SecretError;
pub use secrets_change::{complete_rotation_hint, keys_to_add, keys_to_rotate};
pub use secrets_edit::quoted_secret_key;
pub use secrets_file::{keys_of_secrets_file, new_secrets, new_secrets_file, placeholder_secrets};
pub use secrets_recovery::{
    RemainingSecrets, random_secret, remaining_secrets, with_next_authority, with_recovered_secrets,
};
pub use starter::{Hosts, Login, balancer_host, starter, starter_backups};

use crate::cluster::{Cluster, WithoutBackups};
use schema::{INVENTORY, Kind, Shaper};

/// The reason for reading an inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// To preview or activate its configuration.
    Change,
    /// To operate a running cluster. An ineffective `pg_hba.conf` rule or a very short timeout is only a warning then: a cluster may
    /// already run with it, and it must not block `status`, a failover or a restore.
    Operate,
}

/// Reads the files that an inventory names.
#[derive(Clone, Copy)]
struct Files {
    /// Reads a certificate or a list of requirements.
    text: rules::Look,
    /// Reads the inventory of the other site.
    inventory: rules::Look,
}

impl Files {
    /// Reads no file.
    const NONE: Self = Self { text: |_| Ok(None), inventory: |_| Ok(None) };
}

/// Reads an inventory's text. `file` is where it stands: for messages, and because relative paths start at its folder.
/// No DNS name of a node or the VIP is found; see [`parse_with`].
///
/// # Errors
/// [`Diagnostics`] holds everything that is wrong with it, in the order of its lines.
pub fn parse(text: &str, file: &Path) -> Result<Cluster, Diagnostics> {
    parse_with(text, file, &|_| Ok(Vec::new()))
}

/// Like [`parse`], with a resolver for the DNS names of the nodes and the VIP.
///
/// # Errors
/// [`Diagnostics`]: all errors in the inventory.
pub fn parse_with(text: &str, file: &Path, resolver: Resolver<'_>) -> Result<Cluster, Diagnostics> {
    parse_at(text, file, file, Files::NONE, resolver, Purpose::Change).map(|(cluster, _)| cluster)
}

/// Like [`parse`], with the name to show apart from the path to start relative paths at, and a way to look at files that it
/// names. Returns the warnings too.
fn parse_at(
    text: &str,
    shown: &Path,
    file: &Path,
    files: Files,
    resolver: Resolver<'_>,
    purpose: Purpose,
) -> Result<(Cluster, Diagnostics), Diagnostics> {
    let look = files.text;
    if text.len() > limits::FILE_BYTES {
        return Err(Diagnostics::unreadable(shown, text::too_large()));
    }
    let mut problems = Vec::new();
    text::check(text, &mut problems);
    let folder = file.parent().unwrap_or(Path::new("")).to_owned();
    let mut shaper = Shaper { problems, folder, ..Shaper::default() };
    let root = tree::read(text, tree::Anchors::Expand, &mut shaper.problems).and_then(|mut tree| {
        if let Some(problem) = format::newer(&tree) {
            shaper.problems.push(problem);
            return None;
        }
        schema::normalize(&mut tree, &mut shaper.problems);
        shaper.value(&tree, &Kind::Section(INVENTORY), "")
    });
    // After too many errors the rest of the file was skipped, so the rules would report missing values.
    let mut root = root.filter(|_| shaper.problems.len() < limits::ERRORS);
    if let Some(root) = &mut root {
        addresses::resolve(root, resolver, &mut shaper);
    }
    let mut cluster = root.as_ref().and_then(|root| build::cluster(root, file));
    let Shaper { mut problems, refused, .. } = shaper;
    if let Some((root, site)) = root.as_ref().zip(cluster.as_mut().and_then(|cluster| cluster.site.as_mut())) {
        problems.extend(other_site::read(root, site, files, resolver));
    }
    if let (Some(root), Some(cluster)) = (&root, &cluster) {
        problems.extend(rules::check(root, cluster, &refused, look));
    }
    if purpose == Purpose::Operate {
        let tolerated = [Code::HBA_REJECT, Code::HBA_CLIENT_ADDRESS, Code::LOCKOUT, Code::SITES, Code::WATCHDOG];
        for problem in &mut problems {
            problem.is_warning |= tolerated.contains(&problem.code);
        }
    }
    let (warnings, errors): (Vec<_>, Vec<_>) = problems.into_iter().partition(|problem| problem.is_warning);
    match cluster {
        Some(mut cluster) if errors.is_empty() => {
            rules::read_ca_file(&mut cluster, look);
            // The rules have checked the repository. For everything but a restore, a copy is a cluster without backups.
            if let Some(source) = cluster.backup.take_if(|backup| backup.read_only) {
                cluster.without_backups = WithoutBackups::CopyOf(Box::new(source));
            }
            let cluster = cluster.showing(root.and_then(|root| rules::chain(&root, look).ok()?));
            Ok((cluster, Diagnostics::new(shown, text, warnings)))
        }
        _ => Err(Diagnostics::new(shown, text, errors)),
    }
}
