//! Answers keys that other tools have taught: what the same thing is called here.

use super::super::rules::is_parameter;

/// Keys of Ansible, Patroni, keepalived and their kind, and what to write instead.
const KEYS: &[(&[&str], &str)] = &[
    (
        &["hosts", "servers", "machines", "instances", "members"],
        "write `nodes: [{name: db01, address: 192.168.13.45}, …]`",
    ),
    (&["all", "children"], "this is the form of an Ansible inventory; `quorate init` writes one of quorate's"),
    (&["vars", "host_vars", "group_vars"], "there are no variables: each value stands at its own key"),
    (&["ip", "ipaddr", "ip_address", "ansible_host", "ansible_ssh_host"], "write `address`, the node's IPv4 address"),
    (
        &["hostname", "fqdn"],
        "write `name`, the node's name, and `address`, its IPv4 address; a DNS name is for ssh alone: `ssh: {host: …}`",
    ),
    (&["ansible_user", "ansible_ssh_user", "remote_user", "ssh_user"], "write `ssh: {user: …}`"),
    (&["ansible_port", "ansible_ssh_port", "ssh_port"], "write `ssh: {port: …}`"),
    (
        &["ansible_ssh_private_key_file", "private_key", "ssh_key", "identity_file", "keyfile"],
        "write `ssh: {key: PATH}`",
    ),
    (
        &["become", "become_user", "become_method", "ansible_become"],
        "delete it: who logs in is root, or uses sudo; if that asks for a password, write `ssh: {sudo: password}`",
    ),
    (&["virtual_router_id", "vrid"], "write `keepalived: {router_id: …}`"),
    (&["virtual_ipaddress", "virtual_ip", "vip_address", "cluster_vip"], "write `vip: 192.168.13.48`"),
    (&["priority"], "write `keepalived: {order: [db01, db02, db03]}`: the first has the VIP as long as it can"),
    (&["scope", "cluster_name", "patroni_cluster_name"], "write `cluster: NAME`"),
    (&["postgres", "pg", "postgresql_version", "pg_version"], "write `postgresql: {version: …}`"),
    (&["pg_hba", "postgresql_pg_hba"], "write `postgresql: {hba: […]}`"),
    (&["users", "postgresql_users"], "write `postgresql: {roles: […]}`"),
    (
        &["dcs", "bootstrap"],
        "write what Patroni has under `bootstrap.dcs` as `timings`, `durability` and `postgresql: {parameters: …}`",
    ),
    (
        &["extensions", "extension"],
        "the inventory does not manage extensions; run `CREATE EXTENSION` in `quorate psql`",
    ),
    (
        &["locale", "encoding", "lc_collate", "lc_ctype", "icu_locale", "locale_provider", "template"],
        "the inventory has no key for this option of `CREATE DATABASE`; create the database in `quorate psql`, then list it here",
    ),
    (
        &["member_of", "in_role", "in_roles", "grants", "privileges"],
        "the inventory does not manage memberships or privileges; run `GRANT` in `quorate psql`",
    ),
    (&["synchronous_mode", "synchronous_mode_strict"], "write `durability: sync`, or `sync-strict`"),
];

/// Returns what to write instead of a key that other tools have.
pub(super) fn instead_of(key: &str) -> Option<&'static str> {
    KEYS.iter().find(|(keys, _)| keys.contains(&key)).map(|(_, instead)| *instead)
}

/// Returns where a parameter of `PostgreSQL` is written.
pub(super) fn parameter(key: &str) -> Option<String> {
    is_parameter(key)
        .then(|| format!("`{key}` is a parameter of PostgreSQL: write `postgresql: {{parameters: {{{key}: …}}}}`"))
}
