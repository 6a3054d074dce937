//! The values that `quorate secrets recover` writes in place of a secret that the hosts do not hold.
//!
//! Each has a space, which no other secret may contain, so it cannot be mistaken for a value that a user chose.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use super::Secret;

/// The secret of a role whose password quorate must leave as it is.
pub const UNKNOWN_PASSWORD: &str = "unknown password";

/// The start of an encoded [`RecoveredKeys`]. The number is the version of the format.
const PREFIX: &str = "recovered 1 ";

/// The keys and certificates that were derived from a lost secret, in PEM. The private key of the CA is never among them.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecoveredKeys {
    /// The CA certificates that the nodes trust.
    pub authority: String,
    /// Each certificate with its key, by `PURPOSE NODE`.
    pub certificates: BTreeMap<String, String>,
    /// The other private keys, by their use.
    pub keys: BTreeMap<String, String>,
    /// Patroni's password in etcd.
    pub dcs_password: Option<String>,
}

impl RecoveredKeys {
    /// Returns whether a secret claims to be recovered keys, even if it is damaged.
    pub fn is_marked(secret: &str) -> bool {
        secret.starts_with(PREFIX)
    }

    /// Decodes a secret. Returns `None` for an ordinary or a damaged one.
    pub fn decode(secret: &str) -> Option<Self> {
        serde_json::from_slice(&STANDARD.decode(secret.strip_prefix(PREFIX)?).ok()?).ok()
    }

    /// Returns the keys as one line for the secrets file.
    pub fn encode(&self) -> Secret {
        // Maps of strings always serialize.
        Secret::new(format!("{PREFIX}{}", STANDARD.encode(serde_json::to_vec(self).unwrap_or_default())))
    }
}

impl Secret {
    /// Returns whether this secret of a role stands for a password that quorate does not know.
    pub fn hides_password(&self) -> bool {
        self.expose() == UNKNOWN_PASSWORD || self.expose().starts_with("SCRAM-SHA-256$")
    }
}
