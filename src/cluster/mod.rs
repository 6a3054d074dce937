//! The model: what a cluster is, once its inventory was read. Pure; imports no other module except `message`.
//!
//! Every value that could be wrong on its own is a newtype that can't hold a bad one ([`name`], [`version`]);
//! rules that need two values to judge live in `inventory::rules`. What only a host can tell (its memory, the interface
//! that carries the VIP) is [`Facts`]; what nobody may read is [`Secret`].

mod access;
mod address;
mod archiving;
mod artifacts;
mod backup;
mod catalog;
mod component;
mod connection;
mod control_machine;
mod digest;
mod durability;
mod endpoint;
mod entry;
pub mod exit;
mod extension;
mod facts;
mod grant;
pub mod hba;
mod locale;
mod migration;
mod monitoring;
mod name;
mod network;
mod pooler;
mod postgresql;
mod predefined_roles;
pub mod quantity;
mod recovered;
mod replicas;
mod roles;
mod route;
mod secret;
pub mod settings;
mod shell;
mod site;
mod slot;
mod standing;
mod storage;
mod timings;
mod transition;
mod version;
mod vocabulary;

pub use access::AccessModes;
pub use address::{InvalidNetwork, Network, full_prefix};
pub use archiving::DefaultArchiveMode;
pub use artifacts::{Artifacts, Pin, PinKind, Pinned, PinnedFile, Via};
pub use backup::{
    Backup, Bucket, CaFile, ReplicaSource, Repository, S3, S3Credentials, Server, UriStyle, WithoutBackups,
};
pub use catalog::{Catalog, FileOrigin, SourceContents, SourceDatabase, SourceRole, SourceTablespace};
pub use component::{ComponentName, Daemon, NodeRole};
pub use connection::{ClientSettings, ClientTls, JDBC_SOCKET_TIMEOUT};
pub use digest::{hex, read_sha256sum, sha256};
pub use durability::Durability;
pub use endpoint::{Endpoint, OwnRoles, POSTGRESQL_SOCKET_FOLDER, ServicePort};
pub use entry::{ClientNetwork, EntryAddress};
pub use extension::{CRON, CRON_DATABASE, Extension, PRELOAD};
pub use facts::{Arch, Facts, InstalledServers, Os, OsFamily};
pub use grant::{Access, Grant};
pub use hba::HbaRule;
pub use locale::{Encoding, Locale, LocaleName, LocaleProvider};
pub use migration::{MIGRATION_SLOT, Migration};
pub use monitoring::{EXPORTER_ROLE, Monitoring};
pub use name::{ClusterName, Identifier, Interface, InvalidName, Namespace, NodeName, ObjectName};
pub use network::{Firewall, FirewallMode, Follows, Renewal, SERVER_CERTIFICATE, Tls, TlsOrigin, Vip};
pub use pooler::{POOLER_AUTH_DATABASE, POOLER_ROLE, Pgbouncer, PoolMode, PooledDatabase, Pooler};
pub use postgresql::{
    COMMAND_PARAMETERS, Database, MAX_REPLICATION_SLOTS, PROBE_ROLE, PackageSource, ParameterValue, Postgresql,
    REPLICATION_ROLE, REWIND_ROLE, Role, SUPERUSER, elements,
};
pub use predefined_roles::PREDEFINED_ROLES;
pub use recovered::{RecoveredKeys, UNKNOWN_PASSWORD};
pub use route::{ClientRoute, Readers, RouteSettings};
pub use secret::{Secret, SecretName, SecretSource, Secrets, without_private_keys};
pub use settings::{Cluster, InstallMethod, Node, ReplicaBalance, Ssh, Sudo, Tags, Watchdog};
pub use shell::{shell_path, shell_word};
pub use site::{SITE_SLOT, Site};
pub use slot::{Decoding, MIRROR_PREFIX, Slot, SlotType, member_slot};
pub use standing::{Duty, Libraries, Standing, TextRules};
pub use storage::Tablespace;
pub use timings::{Preset, Timings};
pub use transition::Transition;
pub use version::{InvalidVersion, Version};
pub(crate) use vocabulary::words;
