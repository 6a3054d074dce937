//! The requests that read certificates and validate PostgreSQL's configuration.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The configuration that a temporary PostgreSQL instance is tested with.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rehearsal {
    /// All parameters of the node.
    pub parameters: BTreeMap<String, String>,
    /// The names of the parameters that this run sets.
    pub changed: BTreeSet<String>,
    /// The rules of `pg_hba.conf`.
    pub hba: Vec<String>,
    /// The locales that the host must provide, as options of `CREATE DATABASE`.
    pub locales: BTreeSet<String>,
    /// The settings of roles and databases, as the clause after `SET`.
    pub session_settings: BTreeSet<String>,
    /// The libraries that those settings load.
    pub session_libraries: BTreeSet<String>,
    /// The libraries of the installed extensions. They may define parameters.
    pub installed_libraries: BTreeSet<String>,
    /// The extensions that must be possible to create.
    pub extensions: BTreeSet<String>,
}

/// The test of a configuration on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RehearsalRequest {
    /// The directory of PostgreSQL's programs.
    pub programs: String,
    /// The data directory of the real server.
    pub data_directory: String,
    /// The configuration.
    pub configuration: Rehearsal,
    /// The time after which the host stops the test.
    pub seconds: u64,
}

/// The TLS files that PostgreSQL will use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateValidation {
    /// The directory that relative paths start from.
    pub data_directory: String,
    /// The values of the `ssl_*_file` parameters, by name.
    pub files: BTreeMap<String, String>,
    /// Whether an expired certificate is accepted. PostgreSQL starts with one, and a repair must not wait for its renewal.
    pub allow_expired: bool,
    /// Whether `ssl_cert_file` changes.
    pub is_new: bool,
    /// The time after which the host stops the validation.
    pub seconds: u64,
}

/// A file that may contain a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateFile {
    /// The purpose of the certificate.
    pub purpose: String,
    /// The path.
    pub path: String,
}

/// The first certificate in a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateDetails {
    /// The purpose, as in the request.
    pub purpose: String,
    /// The path, as in the request.
    pub path: String,
    /// Whole days until it expires, by the host's clock; `None` if the file contains no certificate.
    pub days_left: Option<i64>,
    /// The name of the CA that signed it.
    pub issuer: String,
    /// The serial number, in hexadecimal digits.
    pub serial: String,
}
