//! A rule of `pg_hba.conf`.

/// One line of `pg_hba.conf`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HbaRule {
    /// `host`, `hostssl`, `hostnossl` or `local`.
    pub kind: String,
    /// The database, or `all`.
    pub database: String,
    /// The role, or `all`.
    pub user: String,
    /// The network (`192.168.13.0/24`); none for `local`.
    pub address: Option<String>,
    /// The method: `scram-sha-256`, `cert`, `peer`, `reject` …; never `trust`.
    pub method: String,
}
