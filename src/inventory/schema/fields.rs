//! The rows of the table. Order is the order of docs/reference/inventory.md.
//!
//! `default` holds what counts when the key is left out, written as it could stand in the file; in parentheses if it
//! depends on the hosts or on other keys.

use super::Word;
use super::kind::{Field, Kind, choice, keys, optional, required, section};
use super::secrets::{SECRETS, SOURCE};
use super::slots::SLOT;
use crate::cluster::settings::{Etcd, Haproxy, Keepalived, Patroni};
use crate::cluster::{
    Artifacts, Backup, Database, Durability, Firewall, Node, PackageSource, Postgresql, Preset, Role, Ssh, Sudo, Tags,
    Timings, Tls, Vip,
};

pub(super) const PORT: Kind = Kind::Integer(1, 65_535);
/// The supported major versions of PostgreSQL.
pub(super) const MAJOR_VERSIONS: std::ops::RangeInclusive<i64> = 13..=18;
pub(super) const DAY: i64 = 86_400;

/// The whole inventory.
pub(in crate::inventory) const INVENTORY: &[Field] = &[
    optional("format", Kind::Integer(1, 1), "1", "1", "The version of this file's format."),
    required(
        "cluster",
        Kind::Text(Word::Cluster),
        "pg-prod",
        "The cluster's name: Patroni's scope and etcd's token. It can't be changed once the cluster runs.",
    ),
    required(
        "nodes",
        Kind::List(&Kind::Section(Node::KEYS)),
        "",
        "Three or five hosts. Each runs etcd, PostgreSQL with Patroni, HAProxy and keepalived; their order is the order in which they are preferred as holder of the VIP.",
    ),
    Field {
        key: "vip",
        kind: Kind::Short("address", Vip::KEYS),
        required: true,
        default: "",
        example: "192.168.13.48",
        doc: "The virtual address that clients connect to: an address alone, or a mapping.",
    },
    section("ssh", SSH_DEFAULTS, "How the nodes are reached; a node's own `ssh` overrides it key by key."),
    optional(
        "durability",
        choice!(Durability),
        "sync",
        "quorum",
        "What a commit waits for. `async`: the leader's disk alone, so a failover may lose the last commits. `sync`: one chosen standby, as long as there is one; if it is cut off, writes wait for seconds until another is chosen. `sync-strict`: a chosen standby always; without one, writes wait. `quorum`: any `patroni.synchronous_node_count` of the standbys, whichever answer first (Patroni 4.0): none is waited for alone, and a switchover takes longer.",
    ),
    optional(
        "tls",
        choice!(Tls),
        "allow",
        "require",
        "Who shows a certificate, and what is encrypted. `allow`: etcd takes nobody without one, Patroni is asked by https, and PostgreSQL's clients may encrypt. `require`: they must. `off`: nothing is encrypted, and whoever reaches etcd's port can change the cluster's settings. A running cluster can go from each to each.",
    ),
    optional(
        "server_certificate",
        Kind::Text(Word::Path),
        "(the cluster's own)",
        "server.crt",
        "The certificate that PostgreSQL shows, as your company's CA has signed it for `quorate certs request`: a file in PEM, with the certificates of the authorities between behind it.",
    ),
    Field {
        key: "firewall",
        kind: Kind::Short("mode", Firewall::KEYS),
        required: false,
        default: "manage",
        example: "close",
        doc: "Who reaches the nodes' own ports, those of etcd, Patroni and PostgreSQL: what quorate does about that, or a mapping.",
    },
    section("timings", Timings::KEYS, "How fast failures are noticed."),
    section("etcd", Etcd::KEYS, "The store that holds the leader's lease."),
    section("postgresql", Postgresql::KEYS, "The database. All of it reaches PostgreSQL through Patroni."),
    section("patroni", Patroni::KEYS, "The manager of PostgreSQL's roles."),
    section("haproxy", Haproxy::KEYS, "The router: one port leads to the leader, one to the replicas."),
    section("keepalived", Keepalived::KEYS, "The holder of the VIP."),
    section(
        "backup",
        Backup::KEYS,
        "Backups, and the WAL that brings them up to any moment since: made by pgBackRest every day, encrypted. Without this group there are none.",
    ),
    section("artifacts", Artifacts::KEYS, "Where downloads come from, for networks without a way out."),
    section("secrets", SECRETS, "Where secrets are read from. No secret stands in this file."),
];

keys!(Node {
    name: required(
        Kind::Text(Word::Node),
        "db01",
        "The node's name: its etcd member, Patroni member and HAProxy server. It may have capitals and dots, and at most 63 characters.",
    ),
    address: required(
        Kind::Text(Word::Address),
        "192.168.13.45",
        "The IPv4 address on which the nodes talk to each other.",
    ),
    ssh: section(Ssh::KEYS, "How this node is reached, where it differs from the common `ssh`."),
    interface: optional(
        Kind::Text(Word::Interface),
        "(the VIP's, or the one that routes to the VIP)",
        "ens224",
        "The interface that carries the VIP on this node.",
    ),
    tags: section(Tags::KEYS, "Patroni's tags for this node."),
    parameters: optional(
        Kind::Parameters,
        "{}",
        "{work_mem: 16MB}",
        "PostgreSQL parameters for this node alone; they win over `postgresql.parameters`.",
    ),
});

keys!(Ssh {
    host: optional(
        Kind::Text(Word::Host),
        "(the node's address)",
        "db01.example",
        "What ssh connects to: an address, a DNS name or an alias of your ssh configuration.",
    ),
    user: optional(
        Kind::Text(Word::User),
        "(ssh's own choice)",
        "deploy",
        "The login name, which may include a domain (`first.last@corp.example`). Anyone but root needs sudo.",
    ),
    sudo: optional(
        choice!(Sudo),
        "free",
        "password",
        "Whether sudo asks the login for its password. `free`: it does not. `password`: it does; you are asked for it once, or it is the secret `sudo_password`. All nodes take the same. Only in `quorate psql` and `quorate ssh` the host's own sudo asks.",
    ),
    port: optional(PORT, "(ssh's own choice)", "2222", "The port of sshd."),
    key: optional(Kind::Text(Word::SshPath), "(ssh's own choice)", "keys/deploy", "A private key file."),
    agent: optional(
        Kind::Bool,
        "no",
        "yes",
        "Whether ssh offers every key of its agent. If not, it offers the keys whose file it knows: `key`, those of your ssh configuration, `~/.ssh/id_*`. The public file is enough where the agent has the private key.",
    ),
    config: optional(
        Kind::Text(Word::SshPath),
        "(the user's own)",
        "ssh_config",
        "An ssh configuration file to read instead of the user's own.",
    ),
    host_key: optional(
        Kind::Text(Word::HostKey),
        "(known_hosts)",
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAICqF1K5sDv4HzmI5DbvVNnuN3Ya1V52ZZYQPwWb4VMO7",
        "The host's public key, `TYPE KEY`: it is pinned, and known_hosts is not asked.",
    ),
});

/// Every node may have its own `host`; the other keys can be common to all.
const SSH_DEFAULTS: &[Field] = Ssh::KEYS.split_at(1).1;

keys!(Tags {
    nofailover: optional(Kind::Bool, "no", "yes", "The node never becomes leader."),
    noloadbalance: optional(Kind::Bool, "no", "yes", "The node is not offered on the replicas' port."),
    clonefrom: optional(Kind::Bool, "no", "yes", "New replicas are preferably copied from this node."),
    nosync: optional(Kind::Bool, "no", "yes", "The node is never chosen as synchronous standby."),
});

keys!(Timings {
    preset: optional(
        choice!(Preset),
        "normal",
        "fast",
        "Settings that go together. `fast`: a vanished leader is replaced 10 s sooner, and a stall of 5 s may cost a failover. `safe`: 30 s later, for networks and disks that stall. What is written in the other keys of this group counts before it; their defaults below are those of `normal` (docs/concepts/failover.md).",
    ),
    ttl: optional(
        Kind::Seconds(20, DAY),
        "30s",
        "60s",
        "The leader's lease in etcd. A dead leader is replaced when it has run out; at least loop_wait + 2 × retry_timeout.",
    ),
    loop_wait: optional(Kind::Seconds(1, DAY), "10s", "5s", "How often Patroni looks."),
    retry_timeout: optional(
        Kind::Seconds(3, DAY),
        "10s",
        "8s",
        "How long Patroni retries etcd and PostgreSQL before the leader steps down.",
    ),
    primary_start_timeout: optional(
        Kind::Seconds(0, DAY),
        "(15s; 5min with `durability: async`)",
        "1min",
        "How long a crashed PostgreSQL may take to come back before another node takes over; 0 fails over at once. With `durability: async` a failover may lose commits that the crashed one still has, so it is given more time.",
    ),
    check_interval: optional(Kind::Seconds(1, 3600), "2s", "3s", "HAProxy's interval between checks of a server."),
    check_fall: optional(Kind::Integer(1, 100), "3", "2", "Failed checks until HAProxy takes a server out."),
    check_rise: optional(Kind::Integer(1, 100), "1", "2", "Good checks until HAProxy takes a server in."),
    advert_interval: optional(
        Kind::Seconds(1, 40),
        "1s",
        "2s",
        "Interval of keepalived's adverts; the VIP moves after about three.",
    ),
});

keys!(Postgresql {
    version: optional(
        Kind::Integer(*MAJOR_VERSIONS.start(), *MAJOR_VERSIONS.end()),
        "(the operating system's own)",
        "16",
        "The major version."
    ),
    packages: optional(
        choice!(PackageSource),
        "distribution",
        "pgdg",
        "Where packages come from: the distribution's archive, or that of the PostgreSQL project (on RHEL and its rebuilds always the latter). Where no repository of a host offers them, quorate sets it up.",
    ),
    repository: optional(
        Kind::Text(Word::Url),
        "(that of the PostgreSQL project)",
        "https://mirror.example/pub/repos/yum",
        "A mirror of the PostgreSQL project's archive: what stands for `https://download.postgresql.org/pub/repos/yum` or `https://apt.postgresql.org/pub/repos/apt`.",
    ),
    port: optional(PORT, "5432", "6432", "The port PostgreSQL listens on."),
    data_dir: optional(
        Kind::Text(Word::DataDir),
        "(the operating system's place for it)",
        "/srv/pgsql/data",
        "The data folder.",
    ),
    parameters: optional(
        Kind::Parameters,
        "(derived from the smallest node's memory)",
        "{work_mem: 16MB}",
        "PostgreSQL parameters for the whole cluster, written as in postgresql.conf: `64MB`, `30min`, `on`. Values are held against what PostgreSQL itself takes.",
    ),
    hba: optional(
        Kind::List(&Kind::Text(Word::Hba)),
        "[]",
        "[host app app samenet scram-sha-256]",
        "Rules for pg_hba.conf: `host DATABASE USER ADDRESS METHOD [OPTION=VALUE ...]`. They come after the rules for the cluster's own roles, and before the default that accepts every role through HAProxy with its password. For clients of HAProxy, PostgreSQL sees a node's address: write `samenet`, and restrict client addresses with `haproxy.allow_from`.",
    ),
    roles: optional(
        Kind::List(&Kind::Short("name", Role::KEYS)),
        "[]",
        "[{name: app}]",
        "Roles to create, with login."
    ),
    databases: optional(
        Kind::List(&Kind::Short("name", Database::KEYS)),
        "[]",
        "[{name: app}]",
        "Databases to create."
    ),
    slots: optional(
        Kind::List(&Kind::Short("name", SLOT)),
        "[]",
        "[{name: barman}]",
        "Permanent replication slots, which survive a switchover and a failover (docs/guides/replication-slots.md). Removing an entry does not drop the slot on the leader.",
    ),
});

keys!(Role {
    name: required(
        Kind::Text(Word::Object),
        "app",
        "The role's name, exactly as PostgreSQL stores it: upper and lower case differ."
    ),
    createdb: optional(Kind::Bool, "no", "yes", "It may create databases."),
    createrole: optional(
        Kind::Bool,
        "no",
        "yes",
        "It may create roles. Before PostgreSQL 16, such a role can make itself as powerful as a superuser."
    ),
    replication: optional(
        Kind::Bool,
        "no",
        "yes",
        "The role has the `REPLICATION` attribute, which the client of a replication slot needs. It can then read all changes in every database that it can connect to.",
    ),
    parameters: optional(
        Kind::Parameters,
        "{}",
        "{statement_timeout: 30s}",
        "What its sessions begin with in place of the cluster's values, as by `ALTER ROLE … SET`; one that you take out is taken back.",
    ),
    password: optional(
        Kind::Section(SOURCE),
        "(`role_NAME` in the secrets file)",
        "{file: app.password}",
        "Where its password is read from.",
    ),
});

keys!(Database {
    name: required(
        Kind::Text(Word::Object),
        "app",
        "The database's name, exactly as PostgreSQL stores it: upper and lower case differ."
    ),
    owner: optional(Kind::Text(Word::Object), "postgres", "app", "The role that owns it: one of `postgresql.roles`.",),
    parameters: optional(
        Kind::Parameters,
        "{}",
        "{search_path: 'app, public'}",
        "What sessions in it begin with in place of the cluster's values, as by `ALTER DATABASE … SET`; a role's own win, and one that you take out is taken back.",
    ),
});

keys!(Backup {
    repository: required(
        Kind::Text(Word::Repository),
        "/mnt/backup",
        "Where backups go. A folder that every node has mounted from another machine, and where `postgres` can write; a bucket of a service that speaks S3: `s3://ENDPOINT/BUCKET/PATH`; or a folder of an SFTP server: `sftp://USER@HOST/PATH`.",
    ),
    keep: optional(
        Kind::Seconds(DAY, 3650 * DAY),
        "14d",
        "30d",
        "How far back the cluster can be restored, to any moment; in whole days.",
    ),
    at: optional(
        Kind::Text(Word::TimeOfDay),
        "01:30",
        "22:00",
        "When the daily backup begins, by the hosts' clocks. The first of each week is a whole one.",
    ),
    host_key: optional(
        Kind::Text(Word::HostKey),
        "(none)",
        "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBGnLziIdy/tkbvo5M2RacndzOhsIvw85dikUnQFQfK80MA0aIHm+vjhWutGaOD09p15xwg1oc4tJ/9SMBTkGrNE=",
        "The public key of the SFTP server, `TYPE KEY`: backups go to no other one. `ssh-keyscan -t ecdsa HOST` prints it; the key of type `ed25519` counts where the server has none of that one.",
    ),
});
