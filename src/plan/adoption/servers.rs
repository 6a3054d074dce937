//! The obstacles in the hosts, in PostgreSQL and in the inventory.

use std::path::Path;

use super::{CLUSTER, HEALTH, HOST, INSTALLED, INVENTORY, MIGRATE, ROLE, Review, SERVER, UNREADABLE, listed};
use crate::cluster::{Durability, FileOrigin, Node, NodeRole, POSTGRESQL_SOCKET_FOLDER, SUPERUSER, Tls};
use crate::existing::{ExistingHost, OldPostgresql};
use crate::message::msg;
use crate::platform::{self, Platform};

pub(super) fn check(review: &mut Review<'_>) {
    let (existing, cluster) = (review.existing, review.cluster);
    for node in &cluster.nodes {
        match existing.host(&node.name) {
            Some(host) => node_of(review, node, host),
            None => review.refuse(
                HOST,
                &node.name,
                msg!("the host could not be read"),
                msg!("Adoption needs every host. Restore the SSH connection to it."),
            ),
        }
    }
    if let Some(hosts) = listed(existing.missing_hosts()) {
        let text = msg!("these hosts belong to the cluster, but are not in the inventory: {hosts}");
        review.refuse(HOST, CLUSTER, text, msg!("Add them to `nodes`, or remove them from the old cluster."));
    }
    health(review);
    inventory(review);
    for (role, secret) in &existing.foreign_passwords {
        let text = msg!("the role {role} has another password than the secret `{key}`", key = secret.key());
        let hint = msg!(
            "Run `quorate secrets edit`, and enter the role's current password. A secret needs at least 8 ASCII characters without spaces, so change any other password in the old cluster first."
        );
        review.refuse(ROLE, CLUSTER, text, hint);
    }
    if let Some(roles) = listed(existing.md5_roles()).filter(|_| !cluster.postgresql.md5_passwords) {
        review.refuse(
            ROLE,
            CLUSTER,
            msg!("these roles have an MD5 password, so quorate's rules would reject them: {roles}"),
            msg!("Set `postgresql.md5_passwords: yes`, or set their passwords again with SCRAM."),
        );
    }
    if let Some((host, server)) = existing.primary() {
        primary(review, host, server);
    }
}

fn node_of(review: &mut Review<'_>, node: &Node, host: &ExistingHost) {
    let name = &node.name;
    for error in &host.errors {
        review.refuse(HOST, name, error.clone(), UNREADABLE);
    }
    if let Some(owner) = &host.owner {
        let hint = msg!(
            "Run `quorate status` with that cluster's inventory. It also shows how to continue an unfinished adoption."
        );
        review.refuse(INSTALLED, name, msg!("the host already belongs to the quorate cluster {owner}"), hint);
    }
    if !host.has_address(node.address)
        || review.existing.address(host).is_some_and(|own| host.member.is_some() && own != node.address)
    {
        let text = msg!("the old cluster does not reach this host at {address}", address = node.address);
        review.refuse(INVENTORY, name, text, msg!("Correct the node's `address`."));
    }
    let platform = host.os.as_ref().and_then(|os| platform::of(os).ok());
    if platform.is_none() {
        review.refuse(HOST, name, msg!("the operating system is not one of {known}", known = platform::KNOWN), MIGRATE);
    }
    if host.server_ports.len() > 1 {
        let text = msg!("several PostgreSQL servers run on this host");
        review.refuse(SERVER, name, text, msg!("Stop and disable the servers that do not belong to the cluster."));
    }
    if !node.has_role(NodeRole::Database) {
        return;
    }
    if let Some(server) = &host.postgresql {
        running(review, node, host, server);
        if let Some(platform) = platform {
            programs(review, node, server, platform);
        }
    } else if host.member.is_some() && host.server_ports.is_empty() {
        review.refuse(
            HEALTH,
            name,
            msg!("Patroni runs, but PostgreSQL does not"),
            msg!("Repair the old cluster first. `patronictl list` shows its state."),
        );
    } else if host.server_ports.is_empty() {
        empty(review, host);
    }
}

/// Other vendors' packages use the same directories, and conflict with those that quorate installs.
fn programs(review: &mut Review<'_>, node: &Node, server: &OldPostgresql, platform: &dyn Platform) {
    let (directory, packages) = (platform.postgresql_bin_dir(server.major), platform.postgresql_packages(server.major));
    let origin = server.catalog.as_ref().and_then(|catalog| catalog.origins.get(&catalog.program()));
    let is_packaged =
        origin.is_none_or(|origin| matches!(origin, FileOrigin::Package(name) if packages.contains(name)));
    if !is_packaged || directory != server.bin_dir {
        let text = msg!(
            "the programs in {found} are not those that quorate uses: the package {package} in {directory}",
            found = server.bin_dir,
            package = packages.last().cloned().unwrap_or_default()
        );
        let hint =
            msg!("Restart the server with the programs of that package first. Otherwise, use `quorate migrate`.");
        review.refuse(SERVER, &node.name, text, hint);
    }
}

fn running(review: &mut Review<'_>, node: &Node, host: &ExistingHost, server: &OldPostgresql) {
    let (existing, name) = (review.existing, &node.name);
    if host.member.is_none() && (existing.has_members() || !server.is_primary) {
        let hint = msg!(
            "Stop and disable this server, and move its data directory away. quorate then creates a new replica here."
        );
        review.refuse(SERVER, name, msg!("this PostgreSQL is neither a member of Patroni nor the only server"), hint);
    }
    if existing.primary().is_some_and(|(_, primary)| primary.identifier != server.identifier) {
        review.refuse(
            SERVER,
            name,
            msg!("this PostgreSQL has another system identifier than the primary"),
            msg!("Name only the hosts of one cluster."),
        );
    }
    if !server.is_primary && !server.is_streaming {
        review.refuse(
            HEALTH,
            name,
            msg!("this replica is not streaming"),
            msg!("Repair the old cluster first. `patronictl list` shows its state."),
        );
    }
    if let Some(names) = listed(&server.pending_restart) {
        let hint =
            msg!("Restart PostgreSQL first, under Patroni with `patronictl restart`, or set the running values again.");
        review.refuse(HEALTH, name, msg!("these parameters wait for a restart: {names}"), hint);
    }
    if let Some(files) = listed(&server.invalid_files) {
        let hint = msg!(
            "Correct them, and reload PostgreSQL. The views `pg_file_settings` and `pg_hba_file_rules` show the errors."
        );
        review.refuse(HEALTH, name, msg!("PostgreSQL cannot load these files: {files}"), hint);
    }
    let entries = |parameter| {
        server.setting(parameter).split(',').map(|entry| entry.trim().trim_matches('"').trim_end_matches('/'))
    };
    if !entries("unix_socket_directories")
        .any(|directory| directory == POSTGRESQL_SOCKET_FOLDER || directory == "/run/postgresql")
    {
        let text = msg!("PostgreSQL has no socket in {directory}", directory = POSTGRESQL_SOCKET_FOLDER);
        review.refuse(
            SERVER,
            name,
            text,
            msg!("Add that directory to `unix_socket_directories`, and restart PostgreSQL."),
        );
    }
    let all = if node.address.is_ipv6() { "::" } else { "0.0.0.0" };
    if !entries("listen_addresses").any(|entry| entry == "*" || entry == all || host.resolves_to(entry, node.address)) {
        let text = msg!("PostgreSQL does not listen on {address}", address = node.address);
        review.refuse(SERVER, name, text, msg!("Add that address to `listen_addresses`, and restart PostgreSQL."));
    }
}

/// Checks a host that will get a copy of the database.
fn empty(review: &mut Review<'_>, host: &ExistingHost) {
    let Some((primary, server)) = review.existing.primary() else { return };
    if host.machine != primary.machine {
        let text = msg!(
            "the primary has `{primary}`, but this host has `{own}`, which may sort or store data differently",
            primary = primary.machine,
            own = host.machine
        );
        review.refuse(
            HOST,
            &host.name,
            text,
            msg!("Use a host with the primary's architecture and operating system release."),
        );
    }
    if let Some(files) = listed(&host.missing_files) {
        let text = msg!("the primary uses these files, which belong to no package and are missing here: {files}");
        review.refuse(
            HOST,
            &host.name,
            text,
            msg!("Install the file on every database node, or drop the objects that use it."),
        );
    }
    let parameters = review.existing.parameters(primary);
    let inside = parameters
        .iter()
        .filter(|(name, path)| name.starts_with("ssl_") && Path::new(path).starts_with(&server.data_dir));
    if let Some(names) = listed(inside.map(|(name, _)| name)) {
        let text = msg!(
            "these parameters name files in the data directory, which a new node cannot have before its copy: {names}"
        );
        let hint = msg!(
            "Move the files to another directory on all database nodes. Change the parameters on the server and in the inventory, and reload PostgreSQL."
        );
        review.refuse(SERVER, &primary.name, text, hint);
    }
    let Some(catalog) = &server.catalog else { return };
    if let Some(files) = listed(&catalog.unreadable) {
        let hint = msg!("Move them out of the data directory, or make them readable for its owner.");
        review.refuse(
            SERVER,
            &primary.name,
            msg!("the copy to a new node would fail, because PostgreSQL cannot read these files: {files}"),
            hint,
        );
    }
    let locations = review.cluster.postgresql.tablespace_locations();
    if let Some(names) =
        listed(catalog.tablespaces.iter().filter(|one| !locations.contains(&one.location)).map(|one| &one.name))
    {
        let text = msg!("these tablespaces are not in the inventory: {names}");
        review.refuse(
            INVENTORY,
            CLUSTER,
            text,
            msg!("A new node needs their directories. Add them to `postgresql.tablespaces`."),
        );
    }
}

fn primary(review: &mut Review<'_>, host: &ExistingHost, server: &OldPostgresql) {
    let nodes = review.cluster.database_nodes().count();
    // A copy to a new node takes two WAL senders.
    let senders = if review.existing.has_members() { 0 } else { nodes + 1 };
    for (name, needed) in [("max_replication_slots", review.existing.needed_slots(nodes)), ("max_wal_senders", senders)]
    {
        if server.setting(name).parse().is_ok_and(|limit: usize| limit < needed) {
            let text =
                msg!("`{name}` is {limit}, but the cluster needs at least {needed}", limit = server.setting(name));
            review.refuse(
                SERVER,
                &host.name,
                text,
                msg!("Raise it on the servers and in the inventory, and restart PostgreSQL."),
            );
        }
    }
    if server.setting("wal_level") == "minimal" {
        review.refuse(
            SERVER,
            &host.name,
            msg!("`wal_level` is `minimal`"),
            msg!("Set `wal_level = replica`, and restart PostgreSQL."),
        );
    }
    let superuser = server.catalog.as_ref().map(|catalog| catalog.role(SUPERUSER));
    if superuser.is_some_and(|role| role.is_none_or(|role| !role.has("superuser") || !role.has("login"))) {
        let text = msg!("Patroni needs the role postgres as a superuser that can log in");
        review.refuse(ROLE, CLUSTER, text, msg!("Create that role, or run `ALTER ROLE postgres LOGIN SUPERUSER`."));
    }
}

fn health(review: &mut Review<'_>) {
    let existing = review.existing;
    let repair = || msg!("Repair the old cluster first. `patronictl list` shows its state.");
    let primaries = existing.hosts.iter().filter(|host| host.is_primary()).count();
    if primaries > 1 || (primaries == 0 && existing.hosts.iter().all(|host| host.errors.is_empty())) {
        review.refuse(HEALTH, CLUSTER, msg!("the cluster needs exactly one primary, but has {primaries}"), repair());
    }
    let Some(patroni) = &existing.patroni else { return };
    let has_role = |roles: &[&str]| patroni.members.iter().any(|member| roles.contains(&member.role.as_str()));
    if !has_role(&["leader", "standby_leader"]) {
        review.refuse(HEALTH, CLUSTER, msg!("no member holds the leader lock"), repair());
    } else if patroni.durability() != Durability::Async
        && !has_role(&["sync_standby", "quorum_standby", "standby_leader"])
    {
        review.refuse(HEALTH, CLUSTER, msg!("synchronous mode is on, but no standby is synchronous"), repair());
    }
    let unhealthy = patroni.members.iter().filter(|member| !matches!(member.state.as_str(), "running" | "streaming"));
    if let Some(members) = listed(unhealthy.map(|member| &member.name)) {
        review.refuse(HEALTH, CLUSTER, msg!("these members are not running: {members}"), repair());
    }
    if patroni.is_on("/pause") {
        review.refuse(
            HEALTH,
            CLUSTER,
            msg!("the old cluster is paused"),
            msg!("Finish the maintenance, and run `patronictl resume`."),
        );
    }
    if patroni.has_schedule {
        review.refuse(
            HEALTH,
            CLUSTER,
            msg!("a switchover or a restart is scheduled"),
            msg!("Wait for it, or cancel it with `patronictl flush`."),
        );
    }
}

fn inventory(review: &mut Review<'_>) {
    let (existing, cluster) = (review.existing, review.cluster);
    let later = [
        ("tls", cluster.tls != Tls::Off),
        ("backup", cluster.backup.is_some()),
        ("pgbouncer", cluster.has_endpoint(crate::cluster::Endpoint::PooledPrimary)),
        ("site", cluster.site.is_some()),
        ("migrate", cluster.migrate.is_some()),
    ];
    if let Some(keys) = listed(later.iter().filter(|(_, is_set)| *is_set).map(|(key, _)| key)) {
        let hint = msg!("Set `tls: off` and remove the others. Add them after `quorate adopt --finish`.");
        review.refuse(INVENTORY, CLUSTER, msg!("adoption cannot enable these keys: {keys}"), hint);
    }
    for setting in existing.settings().iter().filter(|setting| setting.is_fixed) {
        if let Some(new) = setting.difference(cluster) {
            let text = msg!(
                "`{key}` is {new} in the inventory, but {old} in the old cluster",
                key = setting.key,
                old = setting.value
            );
            let hint = msg!(
                "Write the old value. If the hosts differ or the inventory rejects it, change the old cluster first, or use `quorate migrate`."
            );
            review.refuse(INVENTORY, CLUSTER, text, hint);
        }
    }
    for host in existing.hosts.iter().filter(|host| host.member.is_some()) {
        if host.member_name() != host.name.as_str() {
            let text = msg!("this host's Patroni member is named {member}", member = host.member_name());
            let hint = msg!(
                "Give the node that name. If the inventory rejects it, rename the member in the old cluster first."
            );
            review.refuse(INVENTORY, &host.name, text, hint);
        }
    }
}
