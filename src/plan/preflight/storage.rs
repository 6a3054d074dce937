//! The preflight checks of the WAL directory and the tablespaces.

use crate::cluster::{ComponentName, Node, NodeName, NodeRole, ParameterValue};
use crate::component::PreflightHost;
use crate::component::postgresql::Object;
use crate::health::{Database, Finding, StorageContent, StorageDirectory};
use crate::message::{Message, ToMessage, msg};
use crate::plan::{Preflight, shape};

const MOUNT: &str = "disk.mount";
const CONTENT: &str = "data.storage";
const CHANGE: &str = "change.storage";

/// The free bytes that the WAL directory and each tablespace need.
pub(super) const NEEDED: u64 = 512 << 20;

/// Reports a directory whose disk is not mounted.
pub(in crate::plan) fn missing_mount(node: &NodeName, path: &str, found: &StorageDirectory) -> Option<Finding> {
    let text = match &found.unmounted {
        Some(target) => msg!("{path} is on {target}, which /etc/fstab lists but which is not mounted"),
        None if found.mount_point == "/" => msg!("{path} is on the root file system, so its disk is not mounted"),
        None => return None,
    };
    Some(Finding::down(MOUNT, node, text).remedy(msg!(
        "Mount the disk on that host, and add it to /etc/fstab. Patroni does not start without it. Then run `quorate apply`."
    )))
}

impl Preflight<'_> {
    /// Checks the directories on one host.
    pub(super) fn storage(&self, host: &PreflightHost<'_>) -> Vec<Finding> {
        let (node, postgresql) = (host.node, &self.cluster.postgresql);
        if !node.has_role(NodeRole::Database) {
            return Vec::new();
        }
        let mut findings = Vec::new();
        for path in postgresql.storage_directories() {
            let Some(found) = host.survey.storage.directories.get(&path) else {
                let text = msg!("could not determine the file system of {path}");
                let remedy = PreflightHost::run_as_root(&format!("findmnt -T {path}"));
                findings.push(Finding::down(MOUNT, &node.name, text).remedy(remedy));
                continue;
            };
            let is_wal = postgresql.wal_directory().as_ref() == Some(&path);
            findings
                .push(missing_mount(&node.name, &path, found).unwrap_or_else(|| mounted(node, &path, found, is_wal)));
            findings.extend(self.storage_content(node, &path, found.content));
        }
        findings.extend(wal_capacity(host));
        findings.extend(moved_wal(host));
        findings
    }

    fn storage_content(&self, node: &Node, path: &str, content: StorageContent) -> Option<Finding> {
        let state = self.hosts.get(&node.name)?.state.as_ref()?;
        let text = match content {
            StorageContent::NoDirectory => msg!("{path} is a file or a symbolic link, not a directory"),
            StorageContent::Foreign => {
                msg!("{folder} contains data that does not belong to this cluster", folder = path)
            }
            StorageContent::Database
                if !shape::owns(self.cluster, state, ComponentName::Postgresql) || self.is_new_location(path) =>
            {
                return Some(self.unmanaged_data(CONTENT, node, ComponentName::Postgresql, path));
            }
            StorageContent::Database | StorageContent::Empty => return None,
        };
        Some(Finding::down(CONTENT, &node.name, text).remedy(super::data::MOVE_DATA_AWAY.to_message()))
    }

    fn primary_server(&self) -> Option<&Database> {
        self.cluster_state?.databases.values().find(|server| !server.in_recovery)
    }

    /// Returns whether a path is the location of a tablespace that the running database does not have yet.
    fn is_new_location(&self, path: &str) -> bool {
        self.cluster.postgresql.tablespace_locations().iter().any(|location| location == path)
            && self.primary_server().is_some_and(|server| server.tablespaces.values().all(|one| one.location != path))
    }

    /// Refuses the changes of tablespaces that would have to move data, and a new tablespace while a database node is unreachable.
    pub(super) fn tablespace_changes(&self) -> Vec<Finding> {
        let Some(server) = self.primary_server() else { return Vec::new() };
        let refuse = |text: Message, remedy: Message| Finding::down(CHANGE, "cluster", text).remedy(remedy);
        let absent = self
            .cluster
            .database_nodes()
            .find(|node| self.hosts.get(&node.name).is_none_or(|host| host.survey.is_none() && host.state.is_none()));
        let mut findings = Vec::new();
        for wanted in &self.cluster.postgresql.tablespaces {
            let (name, location) = (wanted.name.as_str(), wanted.location.display().to_string());
            let occupant = server.tablespaces.iter().find(|(_, found)| found.location == location);
            let is_planned = self.plan.is_some_and(|plan| plan.roles.contains(&Object::Tablespace(name).key()));
            findings.extend(match (server.tablespaces.get(name), occupant, absent) {
                (Some(found), ..) if found.location != location => Some(refuse(
                    msg!("tablespace {name} is in {found}, but the inventory requires {location}", found = found.location),
                    msg!("Restore the previous location. To move the data, add another tablespace, and use ALTER TABLE or ALTER DATABASE with SET TABLESPACE."),
                )),
                (None, Some((other, _)), _) => Some(refuse(
                    msg!("{location} is already the location of tablespace {other}"),
                    msg!("Choose another location, or rename the tablespace with ALTER TABLESPACE first."),
                )),
                (None, None, Some(node)) if is_planned => Some(refuse(
                    msg!("cannot create tablespace {name} while {node} is unreachable", node = node.name),
                    msg!("Recover or remove the node first. A replica without the directory stops when it replays CREATE TABLESPACE."),
                )),
                _ => None,
            });
        }
        for database in &self.cluster.postgresql.databases {
            let name = database.name.as_str();
            let (Some(wanted), Some(found)) = (&database.tablespace, server.default_tablespaces.get(name)) else {
                continue;
            };
            if wanted.as_str() != found {
                findings.push(refuse(
                    msg!("database {name} is in tablespace {found}, but the inventory requires {wanted}", wanted = wanted.as_str()),
                    msg!("Apply the inventory without the database's `tablespace` first. Then disconnect its clients, move it with ALTER DATABASE and SET TABLESPACE, and set the key again."),
                ));
            }
        }
        findings
    }
}

/// `pg_basebackup` needs an empty tablespace location, and a mount point can contain `lost+found`.
fn mounted(node: &Node, path: &str, found: &StorageDirectory, is_wal: bool) -> Finding {
    if found.mount_point == path && !is_wal {
        return Finding::down(MOUNT, &node.name, msg!("the tablespace location {path} is a mount point"))
            .remedy(msg!("Set a subdirectory such as {path}/pg in the inventory."));
    }
    Finding::ok(MOUNT, &node.name, msg!("{path} is on the file system {mount_point}", mount_point = found.mount_point))
}

/// The default of `max_wal_size` follows the disk. A value in the inventory may not fit.
fn wal_capacity(host: &PreflightHost<'_>) -> Option<Finding> {
    let (disk, path) = (host.survey.storage.wal_disk?, host.cluster.postgresql.wal_directory()?);
    let wanted = host.parameter("max_wal_size").and_then(ParameterValue::bytes_of_megabytes)?;
    (wanted >= disk.total).then(|| {
        let text = msg!(
            "max_wal_size ({wanted} MiB) does not fit on the file system of {path} ({total} MiB)",
            wanted = wanted >> 20,
            total = disk.total >> 20
        );
        Finding::down("disk.space", &host.node.name, text).remedy(msg!("Lower `max_wal_size`, or enlarge the disk."))
    })
}

/// Refuses a new `wal_dir` for a database whose WAL is elsewhere. Once the key is applied, the node maintains the link itself.
fn moved_wal(host: &PreflightHost<'_>) -> Option<Finding> {
    let (storage, postgresql) = (&host.survey.storage, &host.cluster.postgresql);
    let (found, wanted) = (storage.wal.as_ref()?, postgresql.wal_target()?);
    (*found != wanted && storage.applied_wal_dir != postgresql.wal_directory()).then(|| {
        Finding::down(CHANGE, &host.node.name, msg!("the WAL is in {found}, but the inventory requires {wanted}")).remedy(msg!(
            "Restore the previous value of `postgresql.wal_dir`, or move the WAL on one replica at a time: stop Patroni, move {found} to {wanted}, make `pg_wal` in the data directory a symbolic link to it, and start Patroni."
        ))
    })
}
