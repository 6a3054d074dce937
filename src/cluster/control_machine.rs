//! The settings that take effect on the control machine.

use std::collections::BTreeMap;

use super::{Cluster, SecretSource};

impl Cluster {
    /// Takes from `own` all settings that run or read something on the control machine: logins, the sources of secrets, and downloads.
    /// An earlier inventory is read from the hosts, where other people may have changed it.
    #[must_use]
    pub fn on_the_side_of(mut self, own: &Self) -> Self {
        for node in &mut self.nodes {
            if let Some(same) = own.node(&node.name) {
                node.ssh = same.ssh.clone();
            }
        }
        let sources: BTreeMap<_, _> = own.postgresql.roles.iter().map(|role| (&role.name, &role.password)).collect();
        for role in &mut self.postgresql.roles {
            role.password = sources.get(&role.name).map_or(SecretSource::SecretsFile, |source| (*source).clone());
        }
        self.artifacts = own.artifacts.clone();
        self.templates.clone_from(&own.templates);
        if self.site.is_some() && own.site.is_some() {
            self.site.clone_from(&own.site);
        }
        // Only the current inventory may name hosts to log in to.
        if self.migrate.is_some() {
            self.migrate.clone_from(&own.migrate);
        }
        self.secrets_file.clone_from(&own.secrets_file);
        self.secrets_command.clone_from(&own.secrets_command);
        self.secret_sources.clone_from(&own.secret_sources);
        self.secrets_editor.clone_from(&own.secrets_editor);
        if self.server_certificate.is_some() && own.server_certificate.is_some() {
            self.server_certificate.clone_from(&own.server_certificate);
        }
        let repository = match &mut self.without_backups {
            super::WithoutBackups::CopyOf(source) => Some(&mut **source),
            _ => self.backup.as_mut(),
        };
        if let Some(file) = repository.and_then(|backup| backup.s3.ca_file.as_mut())
            && let Some(own) = own.repository().and_then(|backup| backup.s3.ca_file.as_ref())
        {
            file.clone_from(own);
        }
        self
    }
}
