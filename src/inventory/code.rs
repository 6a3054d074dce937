//! The codes of findings: stable, so that a search or a script can rely on them. A code is never used again for
//! something else; new ones go to the end of their group.

use std::fmt;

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
    ($($name:ident = $number:literal, $title:literal, $text:literal;)*) => {
        impl Code {
            $(pub(super) const $name: Self = Self($number);)*
            /// All codes of the inventory, in order.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// What the code means, and what to do about it: a title and a paragraph.
            pub fn explain(self) -> Option<(&'static str, &'static str)> {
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
    UNREADABLE = 101, "The inventory can't be read", "The file is missing, is a folder, or may not be read by you. `-i FILE` names another one; `quorate init` writes a starter.";
    TOO_BIG = 102, "The inventory is too big", "An inventory has at most 4 MiB. That is enough for 5,000 roles and 5,000 databases.";
    NOT_UTF8 = 103, "Text in an unknown character encoding", "quorate reads UTF-8, UTF-16, Shift_JIS (CP932), and EUC-JP that contains kana. A key or value of this file has bytes whose encoding is not certain. Save the file as UTF-8.";
    CHARACTER = 104, "A character that must not stand in an inventory", "Control characters, invisible characters and those that turn the direction of text make a file read otherwise than it looks. Delete them.";
    SYNTAX = 105, "The inventory is not valid YAML", "Most often the indentation is wrong, a colon or a blank behind it is missing, a quote is open, or a tab stands where blanks must. The place is where the reader noticed; the cause may stand some lines above.";
    EMPTY = 106, "The inventory is empty", "The smallest inventory names the cluster, three nodes with addresses, and the VIP.";
    DOCUMENTS = 107, "More than one YAML document", "One inventory describes one cluster. What stands behind a second `---` would be ignored.";
    ALIAS = 108, "An alias or merge key that cannot be expanded", "An alias (`*name`) needs an anchor (`&name`) earlier in the file, and a merge key (`<<`) takes a mapping or a list of mappings. Top-level keys that begin with `x-` can hold anchors. Quote text that begins with `*` or `&`.";
    TAG = 109, "An unsupported YAML tag", "YAML reads a value that begins with `!` as a tag. Only the standard tags, such as `!!str`, are supported. Quote text that begins with `!`.";
    TOO_DEEP = 110, "Too many values or levels of nesting", "A file has at most 24 levels of nesting, 150000 keys and values, 20000 keys in one mapping, and 16 MiB of text after its aliases are expanded.";
    DUPLICATE_KEY = 111, "A key is written twice", "YAML leaves open which of the two counts, and readers differ. Keep one.";
    KEY = 112, "This can't be a key", "Keys are plain words. Braces and brackets at the beginning of a value open a mapping or list in YAML; templates are not replaced in an inventory.";

    UNKNOWN_KEY = 201, "An unknown key", "A key that quorate doesn't know is refused, since a misspelt one would silently have no effect. `quorate schema` and docs/reference/inventory.md list all keys.";
    MISSING_KEY = 202, "A required key is missing", "`cluster`, `nodes` and `vip` are required, and each node has a `name` and an `address`.";
    WRONG_TYPE = 203, "A value of the wrong type", "The key takes another kind of value: a list where a single value stands, a number where text stands, or the like.";
    OUT_OF_RANGE = 204, "A value outside its range", "The limits are those of the program that uses the value, or those below which a cluster can't be kept safe.";
    CHOICE = 205, "Not one of the choices", "The key takes one word of a fixed list.";
    NAME = 206, "Not a valid name", "A role or database name has 1 to 63 bytes and no control characters. A node name is a host name of at most 63 characters. Other names are used in file names, units and URLs, and allow fewer characters.";
    ADDRESS = 207, "Not an address", "Write four numbers, such as 192.168.13.45. Names are not resolved: the systems need addresses that don't depend on a resolver.";
    VERSION = 208, "Not a version", "Write up to three numbers, such as 3.5.16. Pre-releases are not supported.";
    QUANTITY = 209, "Not a size or duration", "Sizes: `512kB`, `16MB`, `2GB` (1024 each) or plain bytes. Durations: `30s`, `15min`, `8h`, `1d` or plain seconds.";
    LITERAL_SECRET = 210, "A secret stands in the inventory", "Inventories are shared and committed, so secrets live elsewhere: in the secrets file, in a file, in the file that an environment variable names, or in what a command prints. A secret that stood in a committed file must be changed.";
    TEXT = 211, "Text that could be misread", "Newlines, leading dashes and the like would be read as something else by a program further down.";
    NO_VALUE = 212, "A key without a value", "Write a value, or delete the key to get the default.";
    PATH = 213, "A dangerous path", "Data folders are absolute, without `..`, and folders of their own.";

    VOTERS = 301, "The number of nodes is not three or five", "A majority must be able to agree. Two nodes survive no loss, four survive no more than three do, and beyond five each commit of the DCS waits for more machines.";
    DUPLICATE_NAME = 302, "Two nodes have the same name", "Node names must differ in more than case, `-`, `_` and `.`, because Patroni derives the name of a replication slot from each.";
    DUPLICATE_ADDRESS = 303, "Two nodes have the same address", "Each node is a host of its own.";
    VIP_IS_NODE = 305, "The VIP is a node's own address", "The VIP moves between nodes, so it must be an address that nobody has.";
    SUBNET = 306, "An address lies outside the VIP's subnet", "A VIP moves by ARP, which works within one subnet only.";
    UNUSABLE_ADDRESS = 307, "An address that no host can have", "Loopback, multicast, broadcast and network addresses can't be reached by the other nodes.";
    PORTS = 308, "Two services on one port", "All services share the node, and HAProxy listens on all addresses.";
    ORDER = 309, "The order of nodes is not complete", "`keepalived.order` names every node exactly once, the most preferred first.";
    SAME_HOST = 310, "Two nodes are reached at the same ssh host", "Each node is a host of its own.";

    LEASE = 401, "The leader's lease is too short", "Patroni renews its lease every `loop_wait` seconds and may retry twice for `retry_timeout`: ttl must be at least loop_wait + 2 × retry_timeout, or a slow DCS costs a failover.";
    ELECTION = 402, "etcd's election is too fast for its heartbeat", "etcd wants an election timeout of at least five heartbeats, and advises ten.";
    SYNC_COUNT = 403, "More synchronous standbys than there can be", "One node is the leader, so at most all others can be synchronous.";
    QUORUM_PATRONI = 404, "Quorum commit needs Patroni 4.0", "`durability: quorum` is `synchronous_mode: quorum`, which came with Patroni 4.0.";
    NO_CANDIDATE = 405, "No node may take over", "Tags exclude so many nodes that a failover or a synchronous commit has none left.";
    ETCD_LEASE = 406, "etcd's election takes too long for Patroni", "While etcd elects, Patroni can't renew its lease; the election must end well before `retry_timeout` does.";
    LATE_CHECKS = 407, "HAProxy notices later than a failover takes", "A dead leader is replaced when its lease of `ttl` has run out. HAProxy takes it out after `check_fall` checks, one every `check_interval`: until then clients are sent to it.";
    NO_SPARE = 408, "No synchronous standby to spare", "With `durability: sync-strict` writes wait until `synchronous_node_count` standbys have them. If there are no more standbys than that, the loss of one stops all writes.";

    TOO_OLD = 501, "A version that is too old", "quorate renders what these versions read: etcd 3.4, Patroni 3.3, HAProxy 2.2, keepalived 2.2 and PostgreSQL 13 or later.";
    PATRONI_POSTGRESQL = 502, "This Patroni does not know this PostgreSQL", "Each release of PostgreSQL needs a Patroni that knows it: 17 needs 4.0, 18 needs 4.0.7.";

    OWNED_PARAMETER = 601, "A parameter that Patroni or quorate sets", "Patroni derives it from the cluster's state, or quorate from another key; a value here would be dropped, or break failover.";
    DROPPED_PARAMETER = 602, "A parameter that this PostgreSQL no longer has", "Patroni leaves out what PostgreSQL doesn't know, with no more than a warning in its log: the setting would have no effect.";
    FUTURE_PARAMETER = 603, "A parameter that this PostgreSQL does not have yet", "Patroni leaves out what PostgreSQL doesn't know, with no more than a warning in its log: the setting would have no effect.";
    PARAMETER_MINIMUM = 604, "A value that Patroni would not take", "Below its own minimum Patroni logs a warning and silently uses its default.";
    UNIT = 605, "A number whose unit is easily mistaken", "A bare number is read in the parameter's own unit, which differs from one to the next. Write the unit.";
    CONNECTIONS = 606, "Connection limits that do not fit each other", "HAProxy must not let more clients through than PostgreSQL has slots for them.";
    HBA_TRUST = 607, "`trust` lets anyone in", "Whoever reaches the port would be whoever they say they are, the superuser included.";
    HBA_METHOD = 608, "An authentication method that is not offered", "`md5` and `password` are broken or clear text; PostgreSQL 18 warns of md5. Passwords are stored as scram-sha-256.";
    HBA_REPLICATION = 609, "A replication rule for a role that cannot replicate", "quorate writes the replication rules for the nodes. A rule for another client must name roles of `postgresql.roles` that have `replication: yes`.";
    HBA_LINE = 610, "An invalid pg_hba.conf rule", "Write `host DATABASE USER ADDRESS METHOD [OPTION=VALUE ...]`, or `local DATABASE USER METHOD`. Put a name or value that contains a space or a comma in double quotes. Each option must belong to the rule's method.";
    BUILT_IN_ROLE = 611, "A role that every cluster has", "postgres, replicator, rewind_user and quorate_probe are made by quorate; names with `pg_` belong to PostgreSQL.";
    BUILT_IN_DATABASE = 612, "A database that every cluster has", "postgres, template0 and template1 exist from the start.";
    UNKNOWN_OWNER = 613, "A database's owner is not among the roles", "The owner must exist before the database is created.";
    DUPLICATE_ENTRY = 614, "Written twice", "A role, database or line of the list stands there more than once.";
    PARAMETER_NAME = 615, "Not the name of a parameter", "A parameter name consists of letters, digits and `_`, in any case. The name of an extension's parameter has one dot: `pg_stat_statements.max`.";
    PARAMETER_VALUE = 616, "Not a value of a parameter", "Each parameter takes one value: on or off, a number within its limits, one of its words, or text without a line break; the table of them is from PostgreSQL itself. Units are written exactly so: B, kB, MB, GB, TB; us, ms, s, min, h, d. Without `postgresql.version` only what no supported version takes is refused.";
    CLUSTER_WIDE = 617, "A parameter that must be equal on all nodes", "Patroni takes it from the cluster's settings alone; a value for one node would have no effect.";
    DURABILITY = 618, "A parameter that gives up what was promised", "Commits that were confirmed could be lost, or a replica could be damaged, whatever `durability` says.";
    UNKNOWN_PARAMETER = 619, "A misspelt parameter", "The name is no parameter of PostgreSQL, and one letter or two away from one. Patroni would drop it with no more than a warning.";
    ARCHIVE = 620, "Archiving that can't work", "With `archive_mode` on, PostgreSQL keeps every WAL segment until it is archived: without a command the disk fills and the database stops. A command and a library together are refused by PostgreSQL.";
    ARCHIVE_LOCAL = 621, "An archive that does not outlive its host", "An archive is for the day on which the host's disk is lost. A command that copies to a folder of the same host, or does nothing, leaves none on that day. pgBackRest and WAL-G send WAL to other machines. A network share is fine if the command makes sure that it is mounted: `mountpoint -q /mnt/archive && cp %p /mnt/archive/%f`.";
    SERVER_WIDE = 622, "A parameter that no role or database has of its own", "PostgreSQL lets sessions begin only with values that a session can have; all others are the server's.";
    HBA_REJECT = 623, "A pg_hba.conf rule that locks out clients of HAProxy", "For a connection through HAProxy, PostgreSQL sees the address of a node. A `reject` rule that covers the nodes therefore applies to all clients of the VIP, even if another rule accepts their own address. Accept them with the address `samenet` before that rule, and restrict client addresses with `haproxy.allow_from`.";
    SLOT = 624, "An invalid replication slot", "A logical slot needs a database and `wal_level: logical`. A physical slot has no database and no plugin. The names of the nodes and names that begin with `quorate_` are reserved. All slots must fit into `max_replication_slots`.";
    HBA_CLIENT_ADDRESS = 625, "A pg_hba.conf rule that does not apply to clients of HAProxy", "For a connection through HAProxy, PostgreSQL sees the address of a node and not that of the client. A rule for a client address therefore applies to direct connections only. Use `haproxy.allow_from` to restrict clients by address.";
    HBA_UNUSED = 626, "A pg_hba.conf rule that has no effect", "PostgreSQL uses the first rule that matches a connection, and quorate's rules for its own roles come first. A rule also has no effect if it needs something that the cluster does not have, such as TLS, IPv6 or a user name map. This is a warning.";
    LOCKOUT = 630, "A parameter that would lock out the cluster's own connections", "Patroni, the replicas and quorate connect to the same server as the applications. A very short timeout for the whole server makes their logins and queries fail, and then Patroni cannot apply a corrected value either. A timeout without a unit is in milliseconds. Set a short limit for one role in `postgresql.roles[].parameters`. A value that is short but can work gets a warning.";

    SECRET_SOURCE = 701, "A secret with no or several sources", "A secret is read from one place: `file`, `env_file` or `command`.";
    SECRET_COMMAND = 702, "Not a command", "A command is a list of words, run without a shell: `[pass, show, pg/superuser]`.";
    UNUSED_SECRET = 703, "An unused key in the secrets file", "The inventory uses no secret with this key, so the line has no effect. The key may be misspelt, or its role may have been removed. The password of a role has the key `role_NAME`. This is a warning.";

    SUM = 801, "Not a sha256 sum", "A sum has 64 hexadecimal digits, as `sha256sum FILE` prints them. It is what a download is judged by, so take it from the publisher, not from the download itself.";
    PIN = 802, "A pin that can't be used", "`source` is for HAProxy and keepalived, `release` (with its architecture) for etcd, `requirements` for Patroni. A download has a plain file name and a sum; a file of requirements has its own sums in it.";
    PIN_UNUSED = 803, "No pin is of the version that is asked for", "The component's `version` and `install` say what is installed; pins of that component are there, but none of that version and kind.";
    ARTIFACT_FILE = 804, "A file for downloads can't be read", "The CA's certificates and a file of requirements are read on your machine; relative paths start at the inventory's folder.";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_unique_ordered_and_explained() {
        assert!(Code::ALL.windows(2).all(|pair| matches!(pair, [a, b] if a < b)));
        for &code in Code::ALL {
            assert!(code.explain().is_some_and(|(title, text)| !title.ends_with('.') && text.ends_with('.')), "{code}");
            assert_eq!(Code::parse(&code.to_string()), Some(code));
        }
        assert_eq!(Code::parse("Q9999"), None);
    }
}
