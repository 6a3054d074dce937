//! The rows of the table for where secrets are read from.

use super::Word;
use super::kind::{Field, Kind, optional};

pub(super) const SECRETS: &[Field] = &[
    optional(
        "file",
        Kind::Text(Word::Path),
        "(the inventory's path with the extension `.secrets.yml`)",
        "secrets/prod.yml",
        "The path of the secrets file. Only its owner may have access to it (mode 0600).",
    ),
    optional(
        "command",
        Kind::List(&Kind::Text(Word::Argument)),
        "(none)",
        "[sops, decrypt, prod.secrets.enc.yml]",
        "A command that prints the content of the secrets file, for example by decrypting it. It is a list of arguments, and runs without a shell.",
    ),
    optional(
        "edit",
        Kind::List(&Kind::Text(Word::Argument)),
        "(your editor, with the secrets file)",
        "[sops, edit, prod.secrets.enc.yml]",
        "The command that `quorate secrets edit` runs. It is a list of arguments, and runs without a shell.",
    ),
    optional(
        "superuser",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: superuser.password}",
        "The source of the password of the superuser `postgres`.",
    ),
    optional(
        "replication",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: replication.password}",
        "The source of the password of the replication role `replicator`.",
    ),
    optional(
        "rewind",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: rewind.password}",
        "The source of the password of `rewind_user`, the role that pg_rewind uses.",
    ),
    optional(
        "restapi",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: restapi.password}",
        "The source of the password of Patroni's REST API.",
    ),
    optional(
        "haproxy_stats",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: stats.password}",
        "The source of the password of HAProxy's statistics page.",
    ),
    optional(
        "probe",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: probe.password}",
        "The source of the password of `quorate_probe`, the role with which `quorate verify` writes and reads a test row.",
    ),
    optional(
        "backup_passphrase",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: backup.passphrase}",
        "The source of the passphrase that encrypts backups. A backup cannot be restored without the passphrase, so keep a copy in another place.",
    ),
    optional(
        "backup_login",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: bucket.login}",
        "The source of the S3 credentials for the backup repository, as `ACCESS_KEY:SECRET_KEY`. The credentials need permission to list, read, write and delete objects.",
    ),
    optional(
        "backup_key",
        Kind::Section(SOURCE),
        "(the secrets file)",
        "{file: backup.key}",
        "The source of the secret from which the SSH key for an SFTP backup repository is derived. `quorate backup key` prints the public key.",
    ),
    optional(
        "sudo_password",
        Kind::Section(SOURCE),
        "(the secrets file, or a prompt)",
        "{command: [pass, show, ops]}",
        "The source of the SSH user's sudo password, if `ssh.sudo` is `password`.",
    ),
];

pub(super) const SOURCE: &[Field] = &[
    optional(
        "file",
        Kind::Text(Word::Path),
        "",
        "app.password",
        "A file that contains only the secret. Only the owner and the group of the file may have permissions on it (no `o+rwx`).",
    ),
    optional(
        "env_file",
        Kind::Text(Word::Variable),
        "",
        "APP_PASSWORD_FILE",
        "An environment variable that contains the path of a file with the secret.",
    ),
    optional(
        "command",
        Kind::List(&Kind::Text(Word::Argument)),
        "",
        "[pass, show, pg/app]",
        "A command that prints the secret. It is a list of arguments, and runs without a shell.",
    ),
];
