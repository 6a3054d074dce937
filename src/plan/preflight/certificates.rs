//! The preflight check of the certificate and the key that the user maintains on the database nodes.

use crate::component::{PreflightHost, postgresql};
use crate::health::{FileFault, Finding};
use crate::message::msg;

/// Reports the files that PostgreSQL could not read on one host.
pub(super) fn check(host: &PreflightHost<'_>) -> Vec<Finding> {
    let report = |(parameter, path): (&str, String)| {
        let (text, remedy) = match host.survey.certificate_faults.get(parameter)? {
            FileFault::Missing => (
                msg!("the file {path}, which `{parameter}` names, does not exist"),
                msg!(
                    "Copy the file to that path on the host, or correct the inventory. quorate does not copy it between nodes. On a new node, the file must be outside the data directory."
                ),
            ),
            FileFault::Unreadable => (
                msg!("the postgres user cannot read the file {path}, which `{parameter}` names"),
                msg!(
                    "Give the postgres user access to the file and its directories. A private key must be owned by postgres with mode 0600, or by root with mode 0640."
                ),
            ),
        };
        Some(Finding::down("tls.files", &host.node.name, text).remedy(remedy))
    };
    postgresql::users_key_pair(host.cluster, host.node).into_iter().filter_map(report).collect()
}
