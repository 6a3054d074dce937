//! The rows of the table. Order is the order of docs/reference/inventory.md.
//!
//! `default` holds what counts when the key is left out, written as it could stand in the file; in parentheses if it
//! depends on the hosts or on other keys.

use super::Word;
use super::kind::{Doc, Field, Kind, choice, keys, optional, required, section};
use super::secrets::SECRETS;
use crate::cluster::settings::{Etcd, Haproxy, Keepalived, Patroni};
use crate::cluster::{
    Artifacts, Backup, Durability, Firewall, FirewallMode, Follows, Migration, Monitoring, Node, Pgbouncer, Postgresql,
    Preset, Site, Ssh, Sudo, Timings, Tls, Vip,
};
use crate::message::phrase;

pub(super) const PORT: Kind = Kind::Integer(1, 65_535);
/// The supported major versions of PostgreSQL.
pub(super) const MAJOR_VERSIONS: std::ops::RangeInclusive<i64> = 13..=19;
pub(super) const DAY: i64 = 86_400;

/// The whole inventory.
pub(in crate::inventory) const INVENTORY: &[Field] = &[
    optional("format", Kind::Integer(1, 1), "1", "1", "The version of the inventory format."),
    required(
        "cluster",
        Kind::Text(Word::Cluster),
        "pg-prod",
        phrase!(
            "The cluster name is used as Patroni's scope and etcd's cluster token. It cannot be changed after installation."
        ),
    ),
    required(
        "nodes",
        Kind::List(&Kind::Section(Node::KEYS)),
        "",
        phrase!(
            "A cluster needs three or five etcd voters, two to nine database nodes and at least one proxy. By default, every node has all of these roles. The order of the nodes is their priority for holding the VIP."
        ),
    ),
    Field {
        key: "vip",
        kind: Kind::Short("address", Vip::KEYS),
        required: true,
        default: "",
        example: "192.168.13.48",
        doc: Doc::Translated(phrase!(
            "The VIP is the virtual IP address that clients connect to. No other machine may use this address. Write an address or a mapping. For a cluster without a VIP, set `balancer` instead, or write `vip: none` if clients list all proxies in their connection string."
        )),
    },
    optional(
        "balancer",
        Kind::Text(Word::Balancer),
        "(none)",
        "db.example.com",
        "The address of your own load balancer, which clients connect to instead of a VIP. The balancer must forward `haproxy.primary_port`, `haproxy.replica_port` and the ports of routes and PgBouncer to the same ports on the proxies, and can check them at `haproxy.health_port`. The PostgreSQL server certificates name this address, and `quorate verify` writes through it. quorate does not configure the balancer.",
    ),
    section(
        "ssh",
        SSH_DEFAULTS,
        "The SSH settings for all nodes, with the keys of `nodes[].ssh` except `host`. A node's own `ssh` section overrides individual keys.",
    ),
    optional(
        "protect",
        Kind::Bool,
        "yes",
        "yes",
        "Has no effect. `apply` and `rollback` always need `--remove-protection` for a plan that [removes protection](../guides/change.md#remove-protection).",
    ),
    optional(
        "templates",
        Kind::Text(Word::Path),
        "(none)",
        "templates",
        "The directory with your [overrides of the built-in templates](../guides/change.md#override-a-template). A relative path starts at the inventory's directory. The option `--templates` takes precedence.",
    ),
    optional(
        "durability",
        choice!(Durability),
        "(strict, or `sync` with fewer than three nodes that can be synchronous)",
        "sync-strict",
        "The replication mode, which determines when a commit is acknowledged. `async`: a commit waits only for the leader's disk, so a failover can lose the latest commits. `sync`: a commit also waits for the synchronous standby that Patroni has chosen. `quorum`: a commit waits for any `patroni.synchronous_node_count` of the standbys (Patroni 4.0 or later). In these two modes, a leader without a standby continues alone. With `sync-strict` and `quorum-strict`, its commits wait instead. See [the default](../concepts/failover.md#the-default).",
    ),
    optional(
        "tls",
        choice!(Tls),
        "(`require`; an installed cluster keeps its mode)",
        "allow",
        "Controls TLS between the components and for clients. `allow`: etcd requires client certificates, Patroni's REST API uses HTTPS, and PostgreSQL clients may use TLS. `require`: as `allow`, but PostgreSQL clients must use TLS. `off`: nothing is encrypted, and anyone who can reach etcd's port can change the cluster's configuration. `tls` can be changed on a running cluster.",
    ),
    optional(
        "server_certificate",
        Kind::Text(Word::Path),
        "(issued by the cluster's CA)",
        "server.crt",
        "A PEM file with the PostgreSQL server certificate that your own CA issued for `quorate certs request`, followed by any intermediate certificates. You must replace the certificate before it expires.",
    ),
    Field {
        key: "firewall",
        kind: Kind::Short("mode", Firewall::KEYS),
        required: false,
        default: "(`close`; an installed cluster keeps its mode)",
        example: "close",
        doc: Doc::English(
            "Controls access to the etcd, Patroni and PostgreSQL ports of the nodes. Write a firewall mode, or a mapping with `mode` and `allow_from`.",
        ),
    },
    section(
        "monitoring",
        Monitoring::KEYS,
        "Opens the metrics of Patroni, etcd and HAProxy to your monitoring servers. `quorate monitoring config` prints the matching Prometheus configuration.",
    ),
    section(
        "timings",
        Timings::KEYS,
        "Timeouts for failure detection. Shorter values give a faster failover, but a brief network or disk stall is then more likely to trigger one.",
    ),
    section("etcd", Etcd::KEYS, "Settings for etcd, which stores the leader lock and Patroni's dynamic configuration."),
    section(
        "postgresql",
        Postgresql::KEYS,
        "Settings for PostgreSQL: its version, parameters, pg_hba.conf rules, roles, databases and replication slots.",
    ),
    section("patroni", Patroni::KEYS, "Settings for Patroni, which runs PostgreSQL and performs failovers."),
    section(
        "haproxy",
        Haproxy::KEYS,
        "Settings for HAProxy, which routes one port to the leader and one to the replicas.",
    ),
    Field {
        key: "pgbouncer",
        kind: Kind::Short("enabled", Pgbouncer::KEYS),
        required: false,
        default: "off",
        example: "on",
        doc: Doc::English(
            "Runs PgBouncer on every proxy, on two additional ports. Write `on`, or a mapping with its settings. See [connection pooling](../guides/pooling.md).",
        ),
    },
    section(
        "keepalived",
        Keepalived::KEYS,
        "Settings for keepalived, which assigns the VIP to one node. They have no effect without a VIP.",
    ),
    section(
        "backup",
        Backup::KEYS,
        "Daily encrypted backups and WAL archiving with pgBackRest, for point-in-time recovery. Without this section, the cluster has no backups, and `plan` and `status` say so. Write `backup: none` if that is intended.",
    ),
    section(
        "site",
        Site::KEYS,
        "Joins this cluster with a cluster at another site. One of them is active, and the other is its standby. A new cluster with this section is created as the standby. See [a second site](../guides/sites.md).",
    ),
    section(
        "migrate",
        Migration::KEYS,
        "Creates the cluster as a standby of an existing server, the source. `quorate migrate inspect` writes this section. See [migration](../guides/migrate.md).",
    ),
    section(
        "artifacts",
        Artifacts::KEYS,
        "The sources of downloads, for networks with a proxy or without internet access.",
    ),
    section(
        "secrets",
        SECRETS,
        "The sources of passwords and other secrets. The inventory itself must not contain a secret.",
    ),
];

keys!(Vip {
    address: required(
        Kind::Text(Word::Address),
        "192.168.13.48",
        phrase!(
            "The virtual IPv4 or IPv6 address, or a DNS name that resolves to it. It may include the prefix length: `192.168.13.48/24`."
        )
    ),
    name: optional(
        Kind::Text(Word::Domain),
        "(`address`, if that is a DNS name)",
        "db.example.com",
        "The DNS name of the VIP. It is added to the PostgreSQL server certificates, so that clients can verify the server by this name. quorate does not create the DNS record.",
    ),
    prefix: optional(
        Kind::Integer(8, 128),
        "(the prefix length of the interface)",
        "24",
        "The prefix length of the VIP's subnet, at most 32 for IPv4. If it is set, all nodes with the role `keepalived` must be in that subnet.",
    ),
    interface: optional(
        Kind::Text(Word::Interface),
        "(the interface that has a route to the VIP)",
        "ens192",
        "The network interface to which the VIP is assigned, on every node with the role `keepalived`.",
    ),
    follows: optional(
        choice!(Follows),
        "proxy",
        "leader",
        "`proxy`: any node with a working HAProxy holds the VIP. `leader`: the leader holds it, and the clients in `postgresql.direct_from` connect to PostgreSQL's own port on it. A change restarts PostgreSQL. See [direct connections](../guides/topology.md#direct-connections).",
    ),
});

keys!(Firewall {
    mode: optional(
        choice!(FirewallMode),
        "(`close`; an installed cluster keeps its mode)",
        "manage",
        "How quorate configures the firewall of each host. `manage`: if firewalld or ufw is running, quorate opens the ports between the nodes and the HAProxy ports for clients; a host without a firewall stays open. `close`: as `manage`, and on a host without firewalld, nftables rules restrict the etcd, Patroni and PostgreSQL ports to the nodes and `allow_from`. `leave`: quorate does not configure the firewall, and you must open the ports yourself.",
    ),
    allow_from: optional(
        Kind::List(&Kind::Text(Word::Network)),
        "[]",
        "[192.168.13.10, 10.1.0.0/16]",
        "Other addresses that may connect to the etcd, Patroni and PostgreSQL ports of the nodes, such as a host that connects to PostgreSQL directly. Clients of HAProxy and the addresses in `monitoring.allow_from` need no entry in `firewall.allow_from`.",
    ),
});

keys!(Ssh {
    host: optional(
        Kind::Text(Word::Host),
        "(the node's address or DNS name)",
        "db01.example",
        "The host that SSH connects to: an IP address, a DNS name or an alias from your SSH configuration.",
    ),
    user: optional(
        Kind::Text(Word::User),
        "(from the SSH configuration)",
        "deploy",
        "The SSH user, which may include a domain (`first.last@corp.example`). A user other than root needs sudo.",
    ),
    sudo: optional(
        choice!(Sudo),
        "free",
        "password",
        "Whether sudo requires the password of the SSH user. `free`: no password is required. `password`: quorate reads the secret `sudo_password` or prompts once, and uses the same password on all nodes. In `quorate psql` and `quorate ssh`, sudo on the host prompts for the password instead.",
    ),
    port: optional(PORT, "(from the SSH configuration)", "2222", "The SSH port."),
    key: optional(
        Kind::Text(Word::SshPath),
        "(from the SSH configuration)",
        "keys/deploy",
        "The private SSH key file."
    ),
    agent: optional(
        Kind::Bool,
        "no",
        "yes",
        "Offers all keys of the SSH agent to the host. With `no`, SSH offers only the keys that have a file: `key`, the keys in your SSH configuration, and `~/.ssh/id_*`. The public key file is enough if the agent has the private key. An agent with many keys can exceed the host's limit on login attempts (`MaxAuthTries`).",
    ),
    config: optional(
        Kind::Text(Word::SshPath),
        "(your own SSH configuration)",
        "ssh_config",
        "An SSH configuration file to use instead of `~/.ssh/config`.",
    ),
    host_key: optional(
        Kind::Text(Word::HostKey),
        "(known_hosts)",
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAICqF1K5sDv4HzmI5DbvVNnuN3Ya1V52ZZYQPwWb4VMO7",
        "The public host key, as `TYPE KEY`. If it is set, quorate accepts only this key and ignores `known_hosts`.",
    ),
});

/// Every node may have its own `host`; the other keys can be common to all.
pub(super) const SSH_DEFAULTS: &[Field] = Ssh::KEYS.split_at(1).1;

keys!(Timings {
    preset: optional(
        choice!(Preset),
        "normal",
        "fast",
        "A consistent set of values for the `timings` section. `fast`: an unresponsive leader is replaced 10 s sooner than with `normal`, but a stall of 5 s can trigger a failover. `safe`: the leader is replaced 30 s later than with `normal`, which suits networks and disks that stall. The other keys of this section override the preset, and their listed defaults are those of `normal`. See [failover](../concepts/failover.md).",
    ),
    ttl: optional(
        Kind::Seconds(20, DAY),
        "30s",
        "60s",
        "The lifetime of the leader lock in etcd. If the leader stops responding, Patroni promotes a replica after the lock expires. `ttl` must be at least `loop_wait` + 2 × `retry_timeout`.",
    ),
    loop_wait: optional(
        Kind::Seconds(1, DAY),
        "10s",
        "5s",
        "The interval at which Patroni checks PostgreSQL and renews the leader lock."
    ),
    retry_timeout: optional(
        Kind::Seconds(3, DAY),
        "10s",
        "8s",
        "How long Patroni retries etcd and PostgreSQL operations. An etcd or network outage that lasts longer than `retry_timeout` can demote the leader.",
    ),
    primary_start_timeout: optional(
        Kind::Seconds(0, DAY),
        "(15s, or 5min with `durability: async`)",
        "1min",
        "How long PostgreSQL on the leader may take to recover from a crash before Patroni fails over. With 0, Patroni fails over immediately. The default is longer with `durability: async`, because a failover can then lose commits that only the crashed leader has.",
    ),
    check_interval: optional(
        Kind::Seconds(1, 3600),
        "2s",
        "3s",
        "The interval between HAProxy's health checks of a server."
    ),
    check_fall: optional(
        Kind::Integer(1, 100),
        "3",
        "2",
        "The number of consecutive failed health checks after which HAProxy marks a server as down. With a low value, a brief stall can disconnect clients."
    ),
    check_rise: optional(
        Kind::Integer(1, 100),
        "1",
        "2",
        "The number of consecutive successful health checks after which HAProxy marks a server as up. A higher value delays routing to a new leader."
    ),
    advert_interval: optional(
        Kind::Seconds(1, 40),
        "1s",
        "2s",
        "The interval between keepalived's VRRP advertisements. The VIP moves to another node after about three missed advertisements.",
    ),
});
