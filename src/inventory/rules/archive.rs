//! Archiving of WAL: on only together with a way to archive, and not onto the disk that it shall outlive.

use super::Context;
use super::parameters::is_off;
use crate::cluster::{ParameterValue, Repository};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::value::{get, parameters};
use crate::message::{Phrase, ToMessage, msg, phrase};

/// The programs that copy a file within one host, or prepare that.
const COPYING: &[&str] = &["cp", "mv", "ln", "install", "test", "[", "mkdir", "sync", "true", ":"];
/// Further programs that read and write only local files, unless an argument names a host.
const FILTERS: &[&str] = &[
    "gzip", "pigz", "bzip2", "pbzip2", "xz", "zstd", "lz4", "lzop", "gpg", "cat", "dd", "tee", "rsync", "chmod",
    "touch",
];

pub(super) fn check(context: &mut Context<'_>) {
    server(context);
    if !context.known(&["postgresql.parameters"]) {
        return;
    }
    let parameters = parameters(get(Some(context.root), "postgresql"));
    let written = |name: &str| parameters.iter().find(|parameter| parameter.name.as_str() == name);
    let filled = |name: &str| {
        written(name).filter(|parameter| !matches!(&parameter.value, ParameterValue::Text(text) if text.is_empty()))
    };
    if context.cluster.backup.is_some() {
        let own = ["archive_mode", "archive_command", "archive_library"].iter().find_map(|name| written(name));
        if let Some(own) = own {
            let title = msg!("`{name}` cannot be set together with `backup`", name = own.name);
            let problem = Diagnostic::new(Code::ARCHIVE, own.span, title)
                .why(msg!("With `backup`, quorate configures WAL archiving to the backup repository."))
                .help(msg!("Remove the parameter. To use your own archiving, remove `backup` instead."));
            context.report(problem);
        }
        return;
    }
    let way: Vec<&Parameter> = ["archive_command", "archive_library"].iter().filter_map(|name| filled(name)).collect();
    if let Some(mode) = written("archive_mode").filter(|mode| !is_off(&mode.value) && way.is_empty()) {
        context.report(
            Diagnostic::new(Code::ARCHIVE, mode.span, msg!("`archive_mode` is enabled, but neither `archive_command` nor `archive_library` is set"))
                .why(msg!("PostgreSQL keeps every WAL segment until it is archived, so the disk would fill up and the server would stop."))
                .help(msg!("Set `archive_command`, for example to 'pgbackrest --stanza=main archive-push %p', or remove `archive_mode`.")),
        );
    }
    let mode = written("archive_mode");
    for unused in way.iter().filter(|_| mode.is_some_and(|mode| is_off(&mode.value))) {
        let title = msg!("`{key}` has no effect with `{setting}`", key = unused.name, setting = "archive_mode: off");
        context.report(Diagnostic::new(Code::NO_EFFECT, unused.span, title).help(msg!("Delete the key.")).warning());
    }
    let command = filled("archive_command").filter(|_| mode.is_none_or(|mode| !is_off(&mode.value)));
    if let Some(command) = command
        && let ParameterValue::Text(text) = &command.value
        && let Some(why) = keeps_nothing(text, &[COPYING, FILTERS].concat())
    {
        let problem =
            Diagnostic::new(Code::ARCHIVE_LOCAL, command.span, msg!("this `archive_command` does not copy WAL to another host"))
                .why(why.to_message())
                .help(msg!("Remove `archive_command` and set `backup: {{repository: /mnt/backup}}`, which stores WAL and backups on a network share, in an S3 bucket or on an SFTP server. To keep an `archive_command` that copies to a network share instead, begin it with `mountpoint -q DIRECTORY &&`."));
        // An installed cluster may have any other local command, so it gets only a warning.
        let is_refused = mode.is_some() && keeps_nothing(text, COPYING).is_some();
        context.report(if is_refused { problem } else { problem.warning() });
    }
    if let [command, library] = way.as_slice() {
        context.report(
            Diagnostic::new(Code::ARCHIVE, library.span, msg!("`archive_command` and `archive_library` are both set"))
                .also(command.span, msg!("also set here"))
                .why(msg!("PostgreSQL does not archive WAL if both are set."))
                .help(msg!("Remove one of the two parameters.")),
        );
    }
}

/// Whoever answers at that address would get the backups.
fn server(context: &mut Context<'_>) {
    let backup = context.cluster.backup.as_ref().filter(|backup| backup.host_key.is_none());
    if let Some(Repository::Server(server)) = backup.map(|backup| &backup.repository)
        && context.known(&["backup"])
    {
        let problem = context
            .about(
                Code::MISSING_KEY,
                &["backup.repository"],
                msg!("`backup.host_key` is required for an SFTP repository"),
            )
            .why(msg!("Without the host key, the nodes cannot verify that they send backups to the right server."))
            .help(msg!(
                "Set `host_key` to the `TYPE KEY` that `ssh-keyscan -p {port} -t ecdsa {host}` prints. If it prints no key, use `-t ed25519`.",
                port = server.port, host = server.host
            ));
        context.report(problem);
    }
}

/// Returns why a command leaves no archive on another host: it does nothing, or runs only the `local` programs. A command that checks a
/// mount first is assumed to copy to a network share.
fn keeps_nothing(command: &str, local: &[&str]) -> Option<Phrase> {
    let programs: Vec<&str> = command
        .split(['&', '|', ';'])
        .filter_map(|part| part.split_whitespace().find(|word| !matches!(*word, "!" | "(" | "{")))
        .map(|word| word.rsplit('/').next().unwrap_or(word))
        .collect();
    let only = |known: &[&str]| programs.iter().all(|program| known.contains(program));
    if only(&["true", ":", "exit", "cd"]) {
        Some(phrase!(
            "The archive command succeeds without storing the WAL segment, so PostgreSQL removes the WAL that point-in-time recovery needs."
        ))
    } else if only(local) && !(programs.contains(&"rsync") && command.contains(':')) {
        Some(phrase!(
            "A local archive is lost together with its host, and PostgreSQL stops if the archive fills the disk."
        ))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::{COPYING, FILTERS, Phrase};

    fn keeps_nothing(command: &str) -> Option<Phrase> {
        super::keeps_nothing(command, &[COPYING, FILTERS].concat())
    }

    #[test]
    fn what_stays_on_the_host_is_no_archive() {
        for local in [
            "cp %p /archive/%f",
            "test ! -f /archive/%f && cp %p /archive/%f",
            "[ ! -f /a/%f ] && /bin/cp %p /a/%f; sync",
            "gzip < %p > /archive/%f.gz",
            "rsync -a %p /archive/%f",
            "/bin/true",
            ":",
            "cd .",
        ] {
            assert!(keeps_nothing(local).is_some(), "{local}");
        }
        for away in [
            "pgbackrest --stanza=main archive-push %p",
            "envdir /etc/wal-g wal-g wal-push %p",
            "mountpoint -q /mnt/nas && cp %p /mnt/nas/%f",
            "rsync -a %p backup:/archive/%f",
            "gzip < %p | ssh backup 'cat > /archive/%f.gz'",
            "/usr/local/bin/archive %p %f",
        ] {
            assert_eq!(keeps_nothing(away), None, "{away}");
        }
    }
}
