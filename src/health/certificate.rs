//! What a host says of the certificates that lie there.

use serde::{Deserialize, Serialize};

use super::Level;

/// One certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub struct Certificate {
    /// The node that has it.
    pub node: String,
    /// What it is for.
    pub purpose: String,
    /// Its file.
    pub path: String,
    /// Whole days until it expires, by the host's clock; `None` if the file holds no certificate.
    pub days_left: Option<i64>,
    /// The name of the authority that has signed it.
    pub issuer: String,
    /// Its serial number, in hexadecimal digits.
    pub serial: String,
}

impl Certificate {
    /// Judges how many days a certificate has left.
    pub const fn level_at(days_left: i64) -> Level {
        match days_left {
            ..7 => Level::Down,
            7..30 => Level::Degraded,
            _ => Level::Ok,
        }
    }

    /// Judges it.
    pub fn level(&self) -> Level {
        self.days_left.map_or(Level::Down, Self::level_at)
    }
}

/// A fault of the certificate that a service presents.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CertificateFault {
    /// It expires in this many days.
    Expires(i64),
    /// The file at this path holds a certificate that the server has not loaded.
    NotLoaded(String),
    /// OpenSSL rejects it.
    Rejected {
        /// The `X509_V_ERR_*` code.
        code: i64,
        /// OpenSSL's text for that code.
        reason: String,
    },
}

impl CertificateFault {
    /// Returns whether the certificate has expired, or is about to.
    pub fn is_urgent(&self) -> bool {
        /// `X509_V_ERR_CERT_HAS_EXPIRED`.
        const EXPIRED: i64 = 10;
        match self {
            Self::Expires(days) => Certificate::level_at(*days) == Level::Down,
            Self::NotLoaded(_) => false,
            Self::Rejected { code, .. } => *code == EXPIRED,
        }
    }
}
