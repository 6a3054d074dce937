//! Answers the keys of features that quorate does not support.

use crate::message::{Message, Phrase, ToMessage, phrase};

const POOLER: Phrase = phrase!(
    "The connection pooler of quorate is PgBouncer. Write `pgbouncer: on` at the top level, or a mapping with keys such as `mode` and `pool_size`."
);
const OTHER_STORE: Phrase = phrase!(
    "quorate does not support an existing etcd cluster or another DCS, such as Consul or ZooKeeper. It installs its own etcd on the nodes with the role `etcd`."
);
const WITHOUT_HAPROXY: Phrase =
    phrase!("quorate does not support a cluster without HAProxy. To choose its hosts, give them the role `haproxy`.");
const WITHOUT_BACKUP: Phrase = phrase!("For a cluster without backups, write `backup: none`.");
const WITHOUT_KEEPALIVED: Phrase = phrase!("For a cluster without a VIP, write `vip: none`.");

/// Sections (none for any), keys, and the answer. Spaces separate the names. `pgbouncer` also stands for `pgbouncer_port`.
const FEATURES: &[(&str, &str, Phrase)] = &[
    ("pgbouncer databases", "pool_mode", phrase!("Write `mode` instead of `pool_mode`, in the section `pgbouncer`.")),
    ("pgbouncer", "default_pool_size max_db_connections", phrase!("Write `pool_size` instead.")),
    ("pgbouncer", "max_client_conn", phrase!("Write `max_clients` instead.")),
    ("pgbouncer", "listen_port port", phrase!("Write `primary_port` or `replica_port` instead.")),
    ("grants", "user users grantee to", phrase!("Write `role` instead, with one entry for each role.")),
    ("", "node_exporter pgbouncer_exporter", phrase!("quorate does not install this exporter. Install it yourself.")),
    ("", "pgbouncer pgpool pgcat odyssey pooler pool_mode", POOLER),
    ("", "etcd3 etcd_hosts external_etcd consul zookeeper exhibitor kubernetes raft dcs_type dcs_exists", OTHER_STORE),
    ("etcd", "host hosts endpoint endpoints url urls srv external existing members servers enabled", OTHER_STORE),
    ("", "with_haproxy use_haproxy no_haproxy haproxy_enabled", WITHOUT_HAPROXY),
    ("haproxy", "enable enabled disable disabled", WITHOUT_HAPROXY),
    ("backup", "enable enabled disable disabled", WITHOUT_BACKUP),
    ("keepalived", "enable enabled disable disabled", WITHOUT_KEEPALIVED),
    (
        "",
        "standby_cluster patroni_standby_cluster standby_leader replica_cluster",
        phrase!(
            "To run a standby cluster, give it an inventory of its own, and add the section `site` to both inventories."
        ),
    ),
    (
        "",
        "replicatefrom replicate_from upstream cascade",
        phrase!("For a cascading replica, add `replicatefrom` to the `tags` of its node."),
    ),
    (
        "",
        "recovery_conf recovery_min_apply_delay apply_delay delay delayed",
        phrase!(
            "For a delayed replica, write `delay: 4h` in its entry of `nodes`. quorate does not support other recovery settings."
        ),
    ),
    (
        "",
        "wal_g walg wal_e barman pg_probackup",
        phrase!(
            "quorate does not support backup tools other than pgBackRest, which the `backup` section configures. To keep your own tool, set `archive_command` in `postgresql.parameters` instead."
        ),
    ),
    (
        "",
        "citus vip_manager callbacks pg_ident nostream create_replica_methods post_init post_bootstrap",
        phrase!("quorate does not support this feature, so the inventory has no key for it."),
    ),
    (
        "roles",
        "superuser nosuperuser inherit noinherit bypassrls nobypassrls valid_until",
        phrase!(
            "The inventory does not support this role attribute. A new role has PostgreSQL's defaults: NOSUPERUSER, NOBYPASSRLS, INHERIT and no expiry."
        ),
    ),
    (
        "roles",
        "options role_attr_flags attributes flags",
        phrase!("Write each attribute of a role as a key, such as `createdb: yes` or `login: no`."),
    ),
];

/// Returns the answer to a key of a section, such as `etcd` or `roles`.
pub(super) fn feature(section: &str, key: &str) -> Option<Message> {
    let key = key.to_ascii_lowercase().replace('-', "_");
    let is_key = |word: &str| key.strip_prefix(word).is_some_and(|rest| rest.is_empty() || rest.starts_with('_'));
    let mut rows =
        FEATURES.iter().filter(|(place, ..)| place.is_empty() || place.split(' ').any(|name| name == section));
    rows.find(|(_, keys, _)| keys.split(' ').any(is_key)).map(|(.., answer)| answer.to_message())
}
