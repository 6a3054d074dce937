//! The codes of findings: stable, so that a search or a script can rely on them. A code is never used again for
//! something else; new ones go to the end of their group.

use std::fmt;

use crate::message::{Phrase, phrase};

/// A finding's code, such as `Q0201`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code(u16);

impl fmt::Display for Code {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Q{:04}", self.0)
    }
}

/// Declares the codes with the text that `quorate explain` shows.
macro_rules! codes {
    ($($name:ident = $number:literal, $title:expr, $text:expr;)*) => {
        impl Code {
            $(pub(super) const $name: Self = Self($number);)*
            /// All codes of the inventory, in order.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// What the code means, and what to do about it: a title and a paragraph.
            pub fn explain(self) -> Option<(Phrase, Phrase)> {
                match self {
                    $(Self::$name => Some(($title, $text)),)*
                    _ => None,
                }
            }

            /// Reads `Q0201` (or `q0201`, `0201`); only codes that exist.
            pub fn parse(text: &str) -> Option<Self> {
                let digits = text.trim_start_matches(['Q', 'q']);
                let number: u16 = digits.parse().ok().filter(|_| digits.len() == 4)?;
                Self::ALL.iter().copied().find(|code| code.0 == number)
            }
        }
    };
}

codes! {
    UNREADABLE = 101, phrase!("could not read the inventory"),
        phrase!("The file does not exist, is a directory, or is not readable by your user. Specify another file with `-i FILE`, or create an inventory with `quorate init`.");
    TOO_BIG = 102, phrase!("the inventory is too large"),
        phrase!("The size limit of an inventory is 4 MiB, which is enough for 5,000 roles and 5,000 databases. Check that you specified the right file.");
    NOT_UTF8 = 103, phrase!("unknown character encoding"),
        phrase!("quorate reads UTF-8, UTF-16, Shift_JIS (CP932), and EUC-JP that contains kana. A key or value of this file contains bytes whose encoding could not be determined. Save the file as UTF-8.");
    CHARACTER = 104, phrase!("invisible or control character"),
        phrase!("With control characters, invisible characters or characters that change the text direction, quorate would read something other than what an editor shows. Delete these characters.");
    SYNTAX = 105, phrase!("invalid YAML syntax"),
        phrase!("Common causes are wrong indentation, a missing colon, a missing space after a colon, an unclosed quote, a tab, and full-width punctuation. The error shows where the parser stopped, so the cause may be on an earlier line.");
    EMPTY = 106, phrase!("the inventory is empty"),
        phrase!("An inventory needs at least a cluster name (`cluster`), three nodes (`nodes`) and an entry address (`vip` or `balancer`).");
    DOCUMENTS = 107, phrase!("more than one YAML document"),
        phrase!("An inventory describes one cluster. Delete the second document, which begins at `---`, or move it to a separate file.");
    ALIAS = 108, phrase!("invalid alias or merge key"),
        phrase!("An alias (`*name`) needs an anchor (`&name`) earlier in the file, and a merge key (`<<`) takes a mapping or a list of mappings. Top-level keys that begin with `x-` can hold anchors. Quote text that begins with `*` or `&`.");
    TAG = 109, phrase!("unsupported YAML tag"),
        phrase!("YAML reads a value that begins with `!` as a tag. Only the standard tags, such as `!!str`, are supported. Quote text that begins with `!`.");
    TOO_DEEP = 110, phrase!("too many values or levels of nesting"),
        phrase!("An inventory or secrets file may have at most 24 levels of nesting, 150000 keys and values, 20000 keys in one mapping, and 16 MiB of text after its aliases are expanded. `nodes` may have at most 100 entries.");
    DUPLICATE_KEY = 111, phrase!("duplicate key"),
        phrase!("YAML does not define which value applies when a key appears twice, and parsers differ. Delete one of the two keys.");
    KEY = 112, phrase!("invalid key"),
        phrase!("A key must be a single word. In YAML, a brace or bracket at the beginning of a value begins a mapping or a list. Templates such as `{{{{ name }}}}` are not expanded in an inventory.");

    UNKNOWN_KEY = 201, phrase!("unknown key"),
        phrase!("quorate rejects unknown keys, because a misspelled key would otherwise be ignored silently. `quorate schema` and docs/reference/inventory.md list all keys.");
    MISSING_KEY = 202, phrase!("a required key is missing"),
        phrase!("`cluster`, `nodes` and either `vip` or `balancer` are required, and each node needs a `name` and an `address`. Some settings also require another key, such as `backup.host_key` for an SFTP repository.");
    WRONG_TYPE = 203, phrase!("the value has the wrong type"),
        phrase!("The key requires another type of value, for example a list instead of a single value, or an integer instead of text. docs/reference/inventory.md lists the type of each key.");
    OUT_OF_RANGE = 204, phrase!("the value is out of range"),
        phrase!("The valid range of a key comes from the program that uses the value, or from the limits within which the cluster is safe. docs/reference/inventory.md lists the range of each key.");
    CHOICE = 205, phrase!("the value is not one of the valid choices"),
        phrase!("The key accepts only the values from a fixed list. docs/reference/inventory.md lists them.");
    NAME = 206, phrase!("invalid name"),
        phrase!("A role or database name has 1 to 63 bytes and no control characters. A node name is a host name of at most 63 characters. Other names, such as the cluster name, are used in file names, systemd units and URLs, and allow fewer characters.");
    ADDRESS = 207, phrase!("invalid address"),
        phrase!("Write an IPv4 address such as 192.168.13.45, or an IPv6 address such as 2001:db8::45. A node, the VIP and a load balancer can also have a DNS name. Ports and IPv6 zone IDs are not accepted.");
    VERSION = 208, phrase!("invalid version number"),
        phrase!("Write one to three numbers separated by dots, such as 3.5.16. Pre-releases are not supported.");
    QUANTITY = 209, phrase!("invalid size or duration"),
        phrase!("Write a size as `512kB`, `16MB` or `2GB` (multiples of 1024), or as a number of bytes. Write a duration as `30s`, `15min`, `8h` or `1d`, or as a number of seconds.");
    LITERAL_SECRET = 210, phrase!("the inventory contains a secret"),
        phrase!("Inventories are shared and kept in version control, so they must not contain secrets. quorate reads a secret from the secrets file, a separate file, a file named by an environment variable, or the output of a command. Change any secret that was committed.");
    TEXT = 211, phrase!("the value has an invalid format"),
        phrase!("The value does not have the format that the key requires, such as a URL, a time of day or an SSH public key. This error also occurs for a line break, a leading `-` or a full-width space, which YAML or another program would misread.");
    NO_VALUE = 212, phrase!("the key has no value"),
        phrase!("Write a value, or delete the key to use the default.");
    PATH = 213, phrase!("invalid or unsafe path"),
        phrase!("A data directory must be a dedicated directory with an absolute path that does not contain `..`. It must not be a system directory. No path may be empty or begin with `-`.");
    UNRESOLVED = 214, phrase!("the DNS name does not resolve to one usable address"),
        phrase!("quorate resolves the names of the nodes and the VIP on the control machine each time it reads the inventory. Each name needs exactly one address in the address family of the cluster. The configuration files contain only addresses, so a failover does not depend on DNS. If DNS is unavailable, write the addresses in the inventory, or add the names to /etc/hosts on the control machine.");
    MISREAD = 215, phrase!("the value does not have the effect that it suggests"),
        phrase!("The value is valid, but its author probably meant something else. Examples are `false` as a host name, a network without its prefix length, and a module that is not preloaded. An installed cluster may already use the value, so quorate keeps its meaning. This is a warning.");

    VOTERS = 301, phrase!("the number of etcd voters is not three or five"),
        phrase!("Every node with the role `etcd` is a voter, and a node without `roles` has that role. etcd needs a majority of its voters for a quorum. Two voters tolerate no failure, and four tolerate only one, the same as three. With more than five, each etcd write waits for more members. Two database nodes need a third node with `roles: [etcd]` as a witness.");
    DUPLICATE_NAME = 302, phrase!("duplicate node name"),
        phrase!("Node names must differ in more than case, `-`, `_` and `.`, because Patroni derives the name of a replication slot from each node name.");
    DUPLICATE_ADDRESS = 303, phrase!("duplicate node address"),
        phrase!("Each node must run on a separate host.");
    VIP_IS_NODE = 305, phrase!("the VIP is the address of a node"),
        phrase!("The VIP moves between the nodes, so it must be an address that no machine uses.");
    SUBNET = 306, phrase!("an address is outside the subnet of the VIP"),
        phrase!("A node announces the VIP with ARP or IPv6 neighbor discovery, which work only within one subnet. The VIP and all nodes with the role `keepalived` must be in the same subnet.");
    UNUSABLE_ADDRESS = 307, phrase!("the address cannot be used for a host"),
        phrase!("The other nodes cannot connect to a loopback, multicast, broadcast or network address. IPv6 link-local and IPv4-mapped addresses are not supported.");
    PORTS = 308, phrase!("two services use the same port"),
        phrase!("Services that run on the same node need different ports, because HAProxy listens on all addresses. Two services may use the same port number if no node has the roles of both.");
    ORDER = 309, phrase!("`keepalived.order` does not match the nodes"),
        phrase!("`keepalived.order` must list every node with the role `keepalived` exactly once, beginning with the node that has the highest priority for the VIP.");
    SAME_HOST = 310, phrase!("two nodes have the same SSH host"),
        phrase!("Each node must run on a separate host.");
    DATABASE_NODES = 311, phrase!("the number of database nodes is not between two and nine"),
        phrase!("Every node with the role `postgresql` is a database node. One is the leader, and a failover needs at least one replica. quorate supports at most eight replicas.");
    MISSING_ROLE = 312, phrase!("no node has a required role"),
        phrase!("Clients connect through HAProxy, so at least one node needs the role `haproxy`. In a cluster with a VIP, at least one proxy also needs the role `keepalived`.");
    ROLES = 313, phrase!("invalid roles of a node"),
        phrase!("A node needs at least one role. The role `keepalived` requires the role `haproxy` on the same node, and a cluster with a VIP.");
    TWO_ENTRIES = 314, phrase!("more than one entry address"),
        phrase!("Clients connect through a VIP (`vip: ADDRESS`), through your own load balancer (`balancer: HOST`), or with a connection string that lists all proxies (`vip: none`). Choose one of the three.");
    SINGLE_ENTRY = 315, phrase!("all client connections depend on one node"),
        phrase!("If the only proxy or the only node that can hold the VIP fails, clients cannot connect although the database is running. Give these roles to at least two nodes. A load balancer on a node has the same risk. This is a warning.");
    NO_EFFECT = 316, phrase!("the key has no effect in this inventory"),
        phrase!("quorate ignores the key because of the node's roles or another key. For example, `tags` require the role `postgresql`, the section `keepalived` requires a VIP, and `version` does not apply to `install: package`. This is a warning.");
    ADDRESS_FAMILY = 317, phrase!("the cluster mixes IPv4 and IPv6"),
        phrase!("All nodes and the VIP must have the same address family. The IP addresses in the inventory determine the family. If it has only DNS names, the cluster uses IPv4 if every name has an IPv4 address, and IPv6 otherwise. A load balancer and the `allow_from` lists may use either family.");
    SITES = 318, phrase!("the inventories of the two sites do not fit together"),
        phrase!("Both sites hold the same database, so their inventories need the same cluster name, secrets, PostgreSQL version, roles, databases and backup repository. The names of the sites, and the names and addresses of all nodes, must differ. For the commands that operate a running cluster, this is only a warning.");
    MIGRATION = 319, phrase!("the section `migrate` does not fit the cluster"),
        phrase!("A migration copies an existing server to a new cluster on other hosts. That cluster can get a second site after the cutover.");
    REPLICA = 320, phrase!("the settings of a replica contradict each other"),
        phrase!("A delayed replica is never promoted and never synchronous. A cascading replica is never synchronous, and its chain of `replicatefrom` must end at a node that streams from the leader.");
    ZONES = 321, phrase!("the cluster does not survive the loss of a zone"),
        phrase!("The other zones must keep a majority of the etcd voters, a proxy, and a node that can be the leader. This needs three zones; one of them may have only a witness. This is a warning.");
    ROUTE = 322, phrase!("invalid entry in `haproxy.routes`"),
        phrase!("Each route needs a name and a port of its own, and at least one node that can have the role in `to`. A delayed replica, or a node with the tag `noloadbalance`, serves no route.");
    DIRECT = 323, phrase!("direct connections would not be safe"),
        phrase!("Without a proxy, something else must disconnect the clients of a former leader whose Patroni hangs: a VIP with `follows: leader`, or `patroni.watchdog: required`. Such a VIP needs keepalived on every node that can become the leader, and on no node without PostgreSQL. A pg_hba.conf rule that restricts the clients of HAProxy must also cover the direct ones. A cluster with two sites has no direct connections.");

    LEASE = 401, phrase!("`ttl` is too short"),
        phrase!("Patroni renews the leader lock every `loop_wait` seconds, and may retry twice for `retry_timeout`. `ttl` must be at least `loop_wait` + 2 × `retry_timeout`. Otherwise, a slow response from etcd can trigger a failover.");
    ELECTION = 402, phrase!("the etcd election timeout is too short"),
        phrase!("etcd requires an election timeout of at least five heartbeat intervals, and recommends ten.");
    SYNC_COUNT = 403, phrase!("too many synchronous standbys"),
        phrase!("One node is the leader, so `patroni.synchronous_node_count` must be less than the number of database nodes.");
    QUORUM_PATRONI = 404, phrase!("quorum commit requires Patroni 4.0"),
        phrase!("`durability: quorum` sets `synchronous_mode: quorum`, which was added in Patroni 4.0.");
    NO_CANDIDATE = 405, phrase!("the tags exclude too many nodes"),
        phrase!("The tags `nofailover` and `nosync` exclude so many nodes that there is no failover candidate or there are too few synchronous standbys.");
    LONG_ELECTION = 406, phrase!("the etcd election timeout is too long for Patroni"),
        phrase!("Patroni cannot renew the leader lock during an etcd leader election. The election must end well within `retry_timeout`.");
    LATE_CHECKS = 407, phrase!("HAProxy detects a failure later than Patroni"),
        phrase!("Patroni replaces a failed leader when the leader lock expires after `ttl`. HAProxy marks the server as down after `check_fall` failed health checks, one every `check_interval`. Until then, HAProxy routes clients to the failed leader.");
    NO_SPARE = 408, phrase!("no spare synchronous standby"),
        phrase!("With `durability: sync-strict` or `quorum-strict`, each commit waits for `synchronous_node_count` standbys. If the cluster has only that many standbys, the failure of one stops all writes. With two database nodes, this is a warning.");
    WATCHDOG = 409, phrase!("asynchronous replication needs a decision about the watchdog"),
        phrase!("A Patroni that hangs cannot stop PostgreSQL. With `durability: async`, the former leader then keeps acknowledging commits, which are lost when it rejoins. A watchdog resets its host first. Set `patroni.watchdog`, if only to `off`. This error stops only the commands that preview or change the configuration.");

    TOO_OLD = 501, phrase!("the version is too old"),
        phrase!("The oldest supported versions are etcd 3.4, Patroni 3.3, HAProxy 2.2, keepalived 2.2 and PostgreSQL 13.");
    PATRONI_POSTGRESQL = 502, phrase!("this Patroni version does not support this PostgreSQL version"),
        phrase!("PostgreSQL 17 requires Patroni 4.0 or later, 18 requires 4.0.7, and 19 requires 4.1.6.");

    OWNED_PARAMETER = 601, phrase!("the parameter is managed by Patroni or quorate"),
        phrase!("Patroni derives this parameter from the state of the cluster, or quorate derives it from another inventory key. A value that you set directly would be ignored or would break failover. If there is an inventory key for the setting, use that key.");
    DROPPED_PARAMETER = 602, phrase!("the parameter no longer exists in this PostgreSQL version"),
        phrase!("Patroni skips a parameter that PostgreSQL does not recognize, and only logs a warning. The setting would have no effect.");
    FUTURE_PARAMETER = 603, phrase!("the parameter requires a later PostgreSQL version"),
        phrase!("Patroni skips a parameter that PostgreSQL does not recognize, and only logs a warning. The setting would have no effect.");
    PARAMETER_MINIMUM = 604, phrase!("Patroni does not accept the value"),
        phrase!("If the value of a PostgreSQL parameter is below Patroni's minimum, Patroni logs a warning and uses its own default instead.");
    UNIT = 605, phrase!("the number needs a unit"),
        phrase!("A number without a unit is read in the default unit of the setting, which differs between settings. For example, `checkpoint_timeout: 30` means 30 seconds. Write the unit, as in `30s`, `30min` or `64MB`.");
    CONNECTIONS = 606, phrase!("the connection limits are inconsistent"),
        phrase!("HAProxy must not open more connections to a server than PostgreSQL's `max_connections` leaves available to clients. Without a VIP, all proxies share these connections, and a total that is too high causes a warning.");
    HBA_TRUST = 607, phrase!("`trust` authentication is not allowed"),
        phrase!("With `trust`, anyone who can reach the port can log in without a password as any role that the rule matches, including the superuser.");
    HBA_METHOD = 608, phrase!("unsupported authentication method"),
        phrase!("`md5` is insecure and is deprecated in PostgreSQL 18, and `password` sends the password in clear text. Use `scram-sha-256`, the format in which the cluster stores passwords.");
    HBA_REPLICATION = 609, phrase!("a replication rule names a role that cannot replicate"),
        phrase!("quorate writes the replication rules for the nodes. A rule for another client must name roles from `postgresql.roles` that have `replication: yes`.");
    HBA_LINE = 610, phrase!("invalid pg_hba.conf rule"),
        phrase!("Write `host DATABASE USER ADDRESS METHOD [OPTION=VALUE ...]`, or `local DATABASE USER METHOD`. Put a name or value that contains a space or a comma in double quotes. Each option must be valid for the rule's authentication method.");
    BUILT_IN_ROLE = 611, phrase!("reserved role name"),
        phrase!("quorate creates the roles postgres, replicator, rewind_user and quorate_probe itself, and quorate_pooler for PgBouncer. PostgreSQL reserves names that begin with `pg_`, and names such as `public`.");
    BUILT_IN_DATABASE = 612, phrase!("reserved database name"),
        phrase!("The databases postgres, template0 and template1 exist in every cluster, and cannot be listed in the inventory. PgBouncer reserves the names pgbouncer and quorate_auth.");
    UNKNOWN_OWNER = 613, phrase!("the owner of a database is not in `postgresql.roles`"),
        phrase!("The owner must exist before the database is created. Add the role to `postgresql.roles`.");
    DUPLICATE_ENTRY = 614, phrase!("duplicate list entry"),
        phrase!("A role, database, replication slot or rule is listed more than once. Delete the duplicate.");
    PARAMETER_NAME = 615, phrase!("invalid parameter name"),
        phrase!("A parameter name consists of letters, digits and `_`, and is not case-sensitive. The name of an extension's parameter contains one dot, as in `pg_stat_statements.max`.");
    PARAMETER_VALUE = 616, phrase!("invalid parameter value"),
        phrase!("Depending on its type, a parameter accepts `on` or `off`, a number within its range, one of a list of values, or text without a line break. The types and ranges come from PostgreSQL itself. Units are case-sensitive: B, kB, MB, GB, TB; us, ms, s, min, h, d. If `postgresql.version` is not set, a value is rejected only if no supported version accepts it.");
    CLUSTER_WIDE = 617, phrase!("the parameter must be the same on all nodes"),
        phrase!("Patroni reads this parameter only from its dynamic configuration, so a value for one node would have no effect. Set it in `postgresql.parameters`.");
    DURABILITY = 618, phrase!("the parameter puts durability at risk"),
        phrase!("With this parameter value, acknowledged commits could be lost or a replica could be corrupted, regardless of the `durability` setting.");
    UNKNOWN_PARAMETER = 619, phrase!("misspelled parameter name"),
        phrase!("PostgreSQL has no parameter with this name, but has one that differs by one or two letters. Patroni would skip the parameter and only log a warning.");
    ARCHIVE = 620, phrase!("invalid WAL archiving settings"),
        phrase!("With `archive_mode` on, PostgreSQL keeps every WAL segment until it is archived. Without an archive command, the disk fills up and PostgreSQL stops. PostgreSQL also rejects setting both `archive_command` and `archive_library`.");
    ARCHIVE_LOCAL = 621, phrase!("the WAL archive would be lost with its host"),
        phrase!("The WAL archive is needed when the disk of a host fails. A command that copies WAL to the same host, or that does nothing, leaves no archive in that case. pgBackRest and WAL-G send WAL to another machine. A network share is acceptable if the command checks that it is mounted: `mountpoint -q /mnt/archive && cp %p /mnt/archive/%f`.");
    SERVER_WIDE = 622, phrase!("the parameter cannot be set for a role or database"),
        phrase!("A role or database can only have parameters that a session can change. This parameter applies to the whole server, so set it in `postgresql.parameters`.");
    HBA_REJECT = 623, phrase!("a pg_hba.conf rule locks out the clients of HAProxy"),
        phrase!("For a connection through HAProxy, PostgreSQL sees the address of a node. A `reject` rule that covers the nodes therefore applies to all clients of the VIP, even if another rule accepts their own address. Before the `reject` rule, add a rule that accepts the address `samenet`, and restrict client addresses with `haproxy.allow_from`.");
    SLOT = 624, phrase!("invalid replication slot"),
        phrase!("A logical slot needs a database and `wal_level: logical`. A physical slot has no database and no plugin. The names of the nodes and names that begin with `quorate_` are reserved. The total number of slots must not exceed `max_replication_slots`.");
    HBA_CLIENT_ADDRESS = 625, phrase!("a pg_hba.conf rule does not apply to the clients of HAProxy"),
        phrase!("For a connection through HAProxy, PostgreSQL sees the address of a node and not that of the client. A rule for a client address therefore applies to direct connections only. Use `haproxy.allow_from` to restrict clients by address.");
    HBA_UNUSED = 626, phrase!("a pg_hba.conf rule has no effect"),
        phrase!("PostgreSQL uses the first rule that matches a connection, and quorate's rules for its own roles come first. A rule also has no effect if it needs a feature that the cluster does not use, such as TLS, the other address family or a user name map. This is a warning.");
    LOCKOUT = 630, phrase!("the parameter would block the cluster's own connections"),
        phrase!("Patroni, the replicas and quorate connect to the same server as the applications. A very short timeout for the whole server makes their logins and queries fail, and then Patroni cannot apply a corrected value either. A timeout without a unit is in milliseconds. Set a short timeout for one role in `postgresql.roles[].parameters`. A value that is short but usable causes only a warning.");
    TABLESPACE = 650, phrase!("invalid tablespace"),
        phrase!("A tablespace name must not begin with `pg_`. Its owner must be in `postgresql.roles`, and the tablespace of a database must be in `postgresql.tablespaces`.");
    MEMBERSHIP = 652, phrase!("invalid role membership"),
        phrase!("`member_of` accepts the roles in `postgresql.roles` and the predefined roles of PostgreSQL, such as `pg_monitor`. It does not accept the cluster's internal roles, and the memberships must not form a cycle.");
    WITHOUT_LOGIN = 653, phrase!("the key has no effect on a role without login"),
        phrase!("A password, a connection limit and session defaults apply when a role logs in. The members of a role do not inherit them. This is a warning.");
    LOCALE = 654, phrase!("invalid locale or encoding"),
        phrase!("A locale of the C library is written as `ja_JP.UTF-8`, and must match the encoding. With `locale_provider: icu`, the locale is a language tag such as `ja-JP`. With an encoding other than UTF8, the names of roles and databases must consist of ASCII characters.");

    SECRET_SOURCE = 701, phrase!("a secret must have exactly one source"),
        phrase!("Set exactly one of `file`, `env_file` and `command`.");
    SECRET_COMMAND = 702, phrase!("invalid command for a secret"),
        phrase!("Write the command that prints the secret as a list of arguments, such as `[pass, show, pg/superuser]`. It runs without a shell.");
    UNUSED_SECRET = 703, phrase!("unused key in the secrets file"),
        phrase!("The inventory uses no secret with this key, so its line in the secrets file has no effect. The key may be misspelled, or its role may have been removed. The password of a role has the key `role_NAME`. This is a warning, and the command continues.");
    NO_CERTIFICATES = 704, phrase!("TLS is off because there is no `certificates` secret"),
        phrase!("Releases of quorate without TLS support wrote no `certificates` secret and no `tls` key. With such files, a cluster that runs without TLS stays unencrypted. quorate refuses to use them for a new cluster or for a cluster with TLS. To enable TLS, run `quorate secrets add` and `quorate apply`. To keep TLS off without this warning, set `tls: off`.");

    SUM = 801, phrase!("invalid SHA-256 checksum"),
        phrase!("A SHA-256 checksum has 64 hexadecimal digits, as `sha256sum FILE` prints them. quorate verifies the download against it, so take the checksum from the publisher and not from the downloaded file.");
    PIN = 802, phrase!("invalid entry in `artifacts.pins`"),
        phrase!("In `artifacts.pins`, the kind `source` is for HAProxy and keepalived, `release` (with `arch`) and `modules` are for etcd, and `requirements` is for Patroni. A download needs a file name without a directory, and a checksum. A requirements file contains its own checksums.");
    PIN_UNUSED = 803, phrase!("no entry of `artifacts.pins` matches the requested version"),
        phrase!("`artifacts.pins` has entries for this component, but none of them matches the component's `version` and `install`.");
    ARTIFACT_FILE = 804, phrase!("could not use a file that the inventory names"),
        phrase!("quorate reads certificates and requirements files on the control machine. The file is missing, is not readable, or does not have the expected content. A relative path starts at the directory of the inventory.");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_unique_ordered_and_explained() {
        assert!(Code::ALL.windows(2).all(|pair| matches!(pair, [a, b] if a < b)));
        for &code in Code::ALL {
            assert!(
                code.explain()
                    .is_some_and(|(title, text)| !title.english().ends_with('.') && text.english().ends_with('.')),
                "{code}"
            );
            assert_eq!(Code::parse(&code.to_string()), Some(code));
        }
        assert_eq!(Code::parse("Q9999"), None);
    }
}
