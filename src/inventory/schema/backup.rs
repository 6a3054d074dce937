//! The keys of the `backup` section.

use super::Word;
use super::fields::DAY;
use super::kind::{Kind, choice, keys, optional, required, section};
use crate::cluster::{Backup, ReplicaSource, S3, S3Credentials, UriStyle};
use crate::message::phrase;

/// The range of pgBackRest's `process-max`.
const PROCESSES: Kind = Kind::Integer(1, 999);

keys!(Backup {
    repository: required(
        Kind::Text(Word::Repository),
        "/mnt/backup",
        phrase!(
            "The backup repository stores the backups and the WAL archive. It is a network share that every node has mounted and that `postgres` can write to, an S3-compatible bucket (`s3://ENDPOINT/BUCKET/PATH`), or a directory on an SFTP server (`sftp://USER@HOST/PATH`)."
        ),
    ),
    read_only: optional(
        Kind::Bool,
        "no",
        "yes",
        "The repository belongs to another cluster of the same name, and `quorate restore` makes this cluster a copy of it. The copy takes no backups, archives no WAL and deletes nothing there. See [a copy for staging](../guides/restore.md#make-a-copy-for-staging).",
    ),
    keep: optional(
        Kind::Seconds(DAY, 3650 * DAY),
        "14d",
        "30d",
        "The retention period of backups, in whole days. The cluster can be restored to any point in time within this period. Older backups and their WAL are deleted.",
    ),
    at: optional(
        Kind::Text(Word::TimeOfDay),
        "01:30",
        "22:00",
        "The start time of the daily backup, in the local time of the hosts. The first backup of each week is a full backup.",
    ),
    host_key: optional(
        Kind::Text(Word::HostKey),
        "(none)",
        "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBGnLziIdy/tkbvo5M2RacndzOhsIvw85dikUnQFQfK80MA0aIHm+vjhWutGaOD09p15xwg1oc4tJ/9SMBTkGrNE=",
        "The public host key of the SFTP server, as `TYPE KEY`. The nodes reject a server with any other key. `ssh-keyscan -t ecdsa HOST` prints the key. Use the `ed25519` key only if the server has no ECDSA key.",
    ),
    processes: optional(
        PROCESSES,
        "(a quarter of the host's CPUs, from 2 to 8)",
        "4",
        "The number of processes that compress and send the files of a backup. They compete with queries for the leader's CPUs and disk.",
    ),
    archive_processes: optional(
        PROCESSES,
        "(half of the host's CPUs, from 2 to 8)",
        "16",
        "The number of WAL segments that are archived in parallel. Raise it if the archive backlog grows although the network and the CPUs are not saturated. See [WAL archiving](../guides/wal-archiving.md).",
    ),
    restore_processes: optional(
        PROCESSES,
        "(the number of the host's CPUs, from 2 to 32; at most 8 with SFTP)",
        "16",
        "The number of processes that fetch and decompress files during a restore or a rehearsal.",
    ),
    archive_wait: optional(
        Kind::Seconds(10, DAY),
        "5min",
        "30min",
        "The time that a backup or `quorate backup check` waits for a WAL segment to be archived before it fails (pgBackRest's `archive-timeout`).",
    ),
    archive_queue_max: optional(
        Kind::Bytes(64 << 20, 1 << 50),
        "(no limit)",
        "200GB",
        "The size of the archive backlog above which unarchived WAL is dropped, so that it cannot fill the leader's disk. The cluster cannot be restored to any time between the first dropped segment and the end of the next backup.",
    ),
    rehearse_every: optional(
        Kind::Seconds(60, 365 * DAY),
        "(no scheduled rehearsals)",
        "7d",
        "The interval at which the cluster restores its latest backup to a scratch directory, as a test. `quorate verify` reports the result.",
    ),
    replica_source: optional(
        choice!(ReplicaSource),
        "auto",
        "repository",
        "The source from which a new or reinitialized replica copies the database. `repository`: the latest backup, which puts no load on the leader. `leader`: `pg_basebackup`. `auto`: the source that is expected to be faster.",
    ),
    s3: section(S3::KEYS, "Settings for an S3 repository. See [object storage](../guides/object-storage.md)."),
});

keys!(S3 {
    region: optional(
        Kind::Text(Word::Region),
        "(the region in the name of the endpoint, or `us-east-1`)",
        "eu-central-1",
        "The region that requests are signed for.",
    ),
    uri_style: optional(
        choice!(UriStyle),
        "(`host` for endpoints that end in `.amazonaws.com`, otherwise `path`)",
        "host",
        "Where requests name the bucket. `host`: `https://BUCKET.ENDPOINT/`. `path`: `https://ENDPOINT/BUCKET/`.",
    ),
    ca_file: optional(
        Kind::Text(Word::Path),
        "(the trust store of each host)",
        "storage-ca.crt",
        "A PEM file on the control machine with the CA certificates that the endpoint's certificate is verified with. quorate copies the certificates to the nodes.",
    ),
    credentials: optional(
        choice!(S3Credentials),
        "key",
        "instance",
        "The source of the credentials. `key`: the access key in the secret `backup_login`. `instance`: the IAM role of each node's EC2 instance, which needs no secret.",
    ),
});
