//! The state of a change that takes several stages, such as enabling TLS.

use super::{OwnRoles, Renewal};

/// How one stage differs from the inventory. `observe/detours.rs` derives it from the hosts in each run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transition {
    /// etcd accepts connections with and without a certificate, because TLS is being enabled or disabled.
    pub etcd_accepts_both: bool,
    /// Patroni's REST API keeps its former scheme until HAProxy checks it in both ways.
    pub api_keeps_scheme: bool,
    /// Some PostgreSQL still presents a certificate that the inventory no longer names.
    pub has_former_server_certificate: bool,
    /// Whether the cluster's own roles present a certificate to PostgreSQL.
    pub own_roles: OwnRoles,
    /// The step of a rotation of the CA.
    pub renewal: Renewal,
}

impl Transition {
    /// The cluster is as its inventory describes it.
    pub const NONE: Self = Self {
        etcd_accepts_both: false,
        api_keeps_scheme: false,
        has_former_server_certificate: false,
        own_roles: OwnRoles::Settled,
        renewal: Renewal::Done,
    };
}

impl super::Cluster {
    /// Returns the configuration of an intermediate stage.
    #[must_use]
    pub fn during(&self, transition: Transition) -> Self {
        Self { transition, ..self.clone() }
    }
}
