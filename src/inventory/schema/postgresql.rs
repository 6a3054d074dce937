//! The keys of the `postgresql` section, with its roles and databases.

use super::Word;
use super::fields::{MAJOR_VERSIONS, PORT};
use super::kind::{Kind, choice, keys, optional, required};
use super::secrets::SOURCE;
use super::slots::SLOT;
use crate::cluster::{Database, Extension, LocaleProvider, PackageSource, Postgresql, Role};
use crate::message::phrase;

keys!(Postgresql {
    version: optional(
        Kind::Integer(*MAJOR_VERSIONS.start(), *MAJOR_VERSIONS.end()),
        "(the installed version; for a new cluster, the default version of the operating system)",
        "16",
        "The PostgreSQL major version. To raise it on an installed cluster, use `quorate upgrade --major`."
    ),
    packages: optional(
        choice!(PackageSource),
        "distribution",
        "pgdg",
        "The package repository for PostgreSQL. `distribution`: the repository of the operating system. `pgdg`: the repository of the PostgreSQL project, which is always used on RHEL and its rebuilds. If no configured repository of a host has the packages, quorate adds the PGDG repository.",
    ),
    repository: optional(
        Kind::Text(Word::Url),
        "(the PGDG repository)",
        "https://mirror.example/pub/repos/yum",
        "The URL of a mirror of the PGDG repository. It replaces `https://download.postgresql.org/pub/repos/yum` or `https://apt.postgresql.org/pub/repos/apt`.",
    ),
    port: optional(
        PORT,
        "5432",
        "6432",
        "The port that PostgreSQL listens on. Applications connect to the HAProxy ports instead."
    ),
    data_dir: optional(
        Kind::Text(Word::DataDir),
        "(the default of the operating system)",
        "/srv/pgsql/data",
        "The PostgreSQL data directory.",
    ),
    wal_dir: optional(
        Kind::Text(Word::DataDir),
        "(the data directory)",
        "/srv/wal",
        "The directory that contains `pg_wal` on every database node. It must not be on the root file system, and can be a mount point. See [storage](../guides/storage.md).",
    ),
    tablespaces: optional(
        Kind::List(&Kind::Section(crate::cluster::Tablespace::KEYS)),
        "[]",
        "[{name: fast, location: /srv/fast/pg}]",
        "The tablespaces that quorate creates. Removing an entry does not drop the tablespace.",
    ),
    parameters: optional(
        Kind::Parameters,
        "(derived from the memory of the smallest node)",
        "{work_mem: 16MB}",
        "PostgreSQL parameters for all nodes, with values as in postgresql.conf: `64MB`, `30min`, `on`. quorate validates the values. Changing some parameters requires a restart, which `quorate plan` shows.",
    ),
    hba: optional(
        Kind::List(&Kind::Text(Word::Hba)),
        "[]",
        "[host app app samenet scram-sha-256]",
        "Rules for pg_hba.conf: `host DATABASE USER ADDRESS METHOD [OPTION=VALUE ...]`. Your rules come after the rules for the cluster's own roles, and before the default rule that accepts every role through HAProxy with its password. For clients of HAProxy, PostgreSQL sees a node's address instead of the client's: write `samenet` as the ADDRESS, and restrict client addresses with `haproxy.allow_from`.",
    ),
    md5_passwords: optional(
        Kind::Bool,
        "no",
        "yes",
        "Lets roles whose password is stored as an MD5 hash log in wherever a rule has `scram-sha-256`, and through PgBouncer. Other roles still use SCRAM. See [MD5 passwords](../guides/migrate.md#md5-passwords).",
    ),
    locale: optional(
        Kind::Text(Word::Locale),
        "(`C.UTF-8`; `C` with another encoding; `und` with ICU)",
        "ja_JP.UTF-8",
        "The sort order and character classification of the cluster, and the default for its databases. quorate installs the locale on every database node. It cannot be changed later. See [locale and encoding](../guides/roles-and-databases.md#locale-and-encoding).",
    ),
    encoding: optional(
        Kind::Text(Word::Encoding),
        "(the encoding in the locale's name, or `UTF8`)",
        "EUC_JP",
        "The encoding of the cluster, and the default for its databases. It cannot be changed later.",
    ),
    locale_provider: optional(
        choice!(LocaleProvider),
        "(`libc` for a new cluster)",
        "icu",
        "The library that provides the locale. `icu` needs PostgreSQL 15 or later, and takes a language tag such as `ja-JP` as the locale. It cannot be changed later.",
    ),
    direct_from: optional(
        Kind::List(&Kind::Text(Word::Network)),
        "[]",
        "[10.1.0.0/16]",
        "The addresses and networks whose clients connect to PostgreSQL without a proxy. quorate opens the firewall and pg_hba.conf for them. It needs `vip.follows: leader` or `patroni.watchdog: required`. See [direct connections](../guides/topology.md#direct-connections)."
    ),
    roles: optional(
        Kind::List(&Kind::Short("name", Role::KEYS)),
        "[]",
        "[{name: app}]",
        "The roles that quorate creates. See [roles and databases](../guides/roles-and-databases.md)."
    ),
    unmanaged_roles: optional(
        Kind::List(&Kind::Text(Word::Object)),
        "[]",
        "[legacy]",
        "The roles that quorate stops managing, and leaves as they are. Any other role that you remove from `roles` loses its login and its sessions."
    ),
    databases: optional(
        Kind::List(&Kind::Short("name", Database::KEYS)),
        "[]",
        "[{name: app}]",
        "The databases that quorate creates."
    ),
    extensions: optional(
        Kind::List(&Kind::Short("name", Extension::KEYS)),
        "[]",
        "[{name: hypopg, package: postgresql-17-hypopg}]",
        "Extensions and modules that quorate installs on every database node, with their packages and libraries. A common extension needs no entry here. To create an extension, list it in `postgresql.databases[].extensions`. See [extensions](../guides/extensions.md).",
    ),
    slots: optional(
        Kind::List(&Kind::Short("name", SLOT)),
        "[]",
        "[{name: barman}]",
        "Permanent replication slots, which survive a switchover and a failover. An unused slot retains WAL, and removing an entry does not drop the slot on the leader. See [replication slots](../guides/replication-slots.md).",
    ),
});

keys!(Role {
    name: required(
        Kind::Text(Word::Object),
        "app",
        phrase!("The role name is used exactly as written, and is case-sensitive.")
    ),
    login: optional(
        Kind::Bool,
        "yes",
        "no",
        "Whether the role can log in. A role without login is a group or an owner: it has no password and needs no secret.",
    ),
    member_of: optional(
        Kind::List(&Kind::Text(Word::Object)),
        "[]",
        "[pg_read_all_data]",
        "The roles whose privileges this role inherits: roles from `postgresql.roles`, or predefined roles such as `pg_read_all_data` and `pg_monitor`. A membership that you remove from this key is revoked.",
    ),
    connection_limit: optional(
        Kind::Integer(-1, 262_143),
        "(not managed)",
        "20",
        "The maximum number of concurrent connections of the role on each node, or `-1` for no limit. Removing the key removes the limit.",
    ),
    createdb: optional(
        Kind::Bool,
        "no",
        "yes",
        "Gives the role the `CREATEDB` attribute, so that it can create databases."
    ),
    createrole: optional(
        Kind::Bool,
        "no",
        "yes",
        "Gives the role the `CREATEROLE` attribute. Before PostgreSQL 16, such a role can make itself as powerful as a superuser."
    ),
    replication: optional(
        Kind::Bool,
        "no",
        "yes",
        "Gives the role the `REPLICATION` attribute, which the client of a replication slot needs. The role can then read all changes in every database that it can connect to.",
    ),
    parameters: optional(
        Kind::Parameters,
        "{}",
        "{statement_timeout: 30s}",
        "Session defaults for the role, set with `ALTER ROLE … SET`. They override the cluster's values. A parameter that you remove from this key is reset.",
    ),
    password: optional(
        Kind::Section(SOURCE),
        "(`role_NAME` in the secrets file)",
        "{file: app.password}",
        "The source of the role's password.",
    ),
});

keys!(Database {
    name: required(
        Kind::Text(Word::Object),
        "app",
        phrase!("The database name is used exactly as written, and is case-sensitive.")
    ),
    locale: optional(
        Kind::Text(Word::Locale),
        "(the cluster's locale)",
        "ja_JP.UTF-8",
        "The sort order and character classification of the database. quorate installs the locale on every database node. It cannot be changed after the database is created.",
    ),
    encoding: optional(
        Kind::Text(Word::Encoding),
        "(the encoding in the locale's name, or the cluster's)",
        "EUC_JP",
        "The encoding of the database. It cannot be changed after the database is created.",
    ),
    locale_provider: optional(
        choice!(LocaleProvider),
        "(the cluster's provider)",
        "icu",
        "The library that provides the locale of the database. It cannot be changed after the database is created.",
    ),
    owner: optional(
        Kind::Text(Word::Object),
        "postgres",
        "app",
        "The owner of the database: `postgres` or a role from `postgresql.roles`.",
    ),
    connect: optional(
        Kind::List(&Kind::Text(Word::Object)),
        "(every role)",
        "[app]",
        "The roles that may connect to the database, with their members. quorate revokes `CONNECT` from `PUBLIC`, and grants it to these roles, the owner and the roles in `grants`. Superusers and grants made with SQL are not affected. Without the key, every role may connect.",
    ),
    grants: optional(
        Kind::List(&Kind::Short("role", crate::cluster::Grant::KEYS)),
        "[]",
        "[{role: app, access: read-write}]",
        "Gives roles [access to the tables](../guides/roles-and-databases.md#grants) of the database or of one schema, including the tables that the owner creates later.",
    ),
    extensions: optional(
        Kind::List(&Kind::Text(Word::Extension)),
        "[]",
        "[vector, pg_stat_statements]",
        "The extensions that quorate installs, preloads if necessary, and creates in the database. An extension that you remove from this list is not dropped. See [extensions](../guides/extensions.md).",
    ),
    tablespace: optional(
        Kind::Text(Word::Object),
        "(not managed)",
        "pg_default",
        "The tablespace in which the database is created: `pg_default` or one from `postgresql.tablespaces`. quorate does not move an existing database.",
    ),
    parameters: optional(
        Kind::Parameters,
        "{}",
        "{search_path: 'app, public'}",
        "Session defaults for the database, set with `ALTER DATABASE … SET`. They override the cluster's values, and a role's parameters override them. A parameter that you remove from this key is reset.",
    ),
});
