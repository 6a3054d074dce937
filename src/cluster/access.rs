//! The modes of `tls` and `firewall` for an inventory that omits these keys.

use serde_json::{Value, json};

use super::{Cluster, FirewallMode, Tls, TlsOrigin};

/// How a cluster restricts access to its ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AccessModes {
    /// The value of `tls`.
    pub tls: Tls,
    /// The value of `firewall.mode`.
    pub firewall: FirewallMode,
}

impl Default for AccessModes {
    fn default() -> Self {
        Self::NEW
    }
}

impl AccessModes {
    /// The modes of a new cluster, which `quorate init` writes too.
    pub const NEW: Self = Self { tls: Tls::Require, firewall: FirewallMode::Close };
    /// The defaults of the releases whose generations do not record the modes.
    pub const UNRECORDED: Self = Self { tls: Tls::Allow, firewall: FirewallMode::Manage };
    /// The key in the record of a generation.
    pub const RECORD_KEY: &str = "access";

    /// Returns the value for the record of a generation.
    pub fn to_record(self) -> Value {
        json!({"tls": self.tls.as_str(), "firewall": self.firewall.as_str()})
    }

    /// Reads them from the record of a generation.
    pub fn of_record(record: &Value) -> Option<Self> {
        let word = |key: &str| record.get(Self::RECORD_KEY)?.get(key)?.as_str();
        Some(Self { tls: Tls::of_word(word("tls")?)?, firewall: FirewallMode::of_word(word("firewall")?)? })
    }
}

impl Cluster {
    /// Returns whether a mode depends on the installed cluster.
    pub fn omits_access_mode(&self) -> bool {
        self.tls_origin == TlsOrigin::Default || self.firewall.mode.is_none()
    }

    /// Returns the modes in effect. `current` are those of the installed cluster, or [`AccessModes::NEW`].
    pub fn access_modes(&self, current: AccessModes) -> AccessModes {
        let is_omitted = self.tls_origin == TlsOrigin::Default && self.tls == Tls::Allow;
        AccessModes {
            tls: if is_omitted && current.tls == Tls::Require { Tls::Require } else { self.tls },
            firewall: self.firewall.mode.unwrap_or(current.firewall),
        }
    }
}
