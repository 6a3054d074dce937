"""The client for pgBackRest: runs its commands, and reads the repository into typed records."""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
from typing import NamedTuple

from ..common.texts import Refusal
from ..postgresql import wal
from . import spool

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any, Callable

    from .site import Site

# A file with another suffix is a partial segment, a backup label or an unfinished upload.
ARCHIVED_SEGMENT = re.compile(r"[0-9A-F]{24}-[0-9a-f]{40}(\.(gz|bz2|lz4|zst))?")
# An SFTP server reports too many open files only as a general failure. Early versions of pgBackRest leave out that code.
SFTP_OPEN_FAILED = re.compile(r"unable to open file '(.+?)' for read(?:: libssh2 error \[-31\]: sftp error \[4\]|$)", re.MULTILINE)
# pgBackRest warns of an unknown option in its configuration or environment before it applies the log level. Since version 2.53, it prints
# that on standard output, ahead of the result.
OPTION_WARNINGS = re.compile(r"\A(?:P00 +WARN: .*\n)+")
# The commands that change the repository.
WRITING = {"archive-push", "backup", "check", "expire", "stanza-create", "stanza-upgrade"}
# pgBackRest's exit codes.
FILE_MISSING = 55
CRYPTO_ERROR = 95


class PgbackrestError(OSError):
    """A command failed. `code` is its exit code, which is also the number in pgBackRest's error message."""

    def __init__(self, code: int, output: str) -> None:
        # The error can quote binary data from a file that could not be decrypted.
        self.code, self.output = code, re.sub(r"[^\n -~]", "", output).strip()
        reason = " ".join(" ".join(self.output.split("ERROR: ", 1)[-1].splitlines()[:3]).split())
        super().__init__(f"pgbackrest: {reason or f'exit code {code}'}")


class Backup(NamedTuple):
    label: str
    kind: str
    # The first and the last WAL segment that the backup needs.
    first_segment: str
    last_segment: str
    # When the backup ended, rounded down to seconds since the epoch.
    stopped: int
    # The size of the restored files in bytes.
    size: int
    system_id: int
    # The locations by OID, and the files with page checksum errors. `info` reports them only for a label.
    tablespaces: dict[int, str]
    corrupt_files: list[str]
    # The LSN at which the backup ends. pgBackRest reports it since version 2.38.
    stop_lsn: int | None = None
    # The labels of the backups that store some of its files.
    references: tuple[str, ...] = ()
    # Whether it has page checksum errors. `info` reports this for every backup.
    is_corrupt: bool = False


class Info(NamedTuple):
    # 0 is a usable repository, 1 a missing stanza, and 2 a stanza without a backup.
    status: int
    # Oldest first.
    backups: list[Backup]
    # The system identifier of the stanza's current cluster, and the name of its directory in the archive, such as `17-1`.
    system_id: int | None
    archive_id: str | None
    newest_segment: str | None
    # The description of the status.
    message: str = ""
    # An undone major upgrade leaves earlier entries of the same cluster: their backups, and their directories in the archive.
    earlier_backups: tuple[Backup, ...] = ()
    earlier_archives: tuple[str, ...] = ()
    # Whether any entry has a backup without page checksum errors, also one from before a major upgrade.
    has_intact_backup: bool = False
    # The whole description of the status, whose first line is `message`.
    details: str = ""

    def with_earlier_entries(self) -> Info:
        """Returns everything that a restore can use. `Archive` reads the joined names as one archive."""
        archive_id = self.archive_id and " ".join([*self.earlier_archives, self.archive_id])
        return self._replace(backups=[*self.earlier_backups, *self.backups], archive_id=archive_id, earlier_backups=(), earlier_archives=())


def command(site: Site, *arguments: str, log_level: str = "error") -> list[str]:
    refused = spool.read_text(f"{site.state}/{spool.NOT_OWNER}") if WRITING.intersection(arguments) else None
    if refused is not None and (site.is_read_only or refused.startswith(str(site.location))):
        raise Refusal("repository_not_own")
    return ["pgbackrest", f"--config={site.configuration}", f"--stanza={site.stanza}", f"--log-level-console={log_level}", *arguments]


def run(site: Site, *arguments: str, seconds: float | None = None) -> str:
    """Returns the result that a command prints. Raises PgbackrestError, or TimeoutError after `seconds`."""
    try:
        result = subprocess.run(
            command(site, *arguments), stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace", timeout=seconds
        )
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"pgbackrest did not finish within {seconds:.0f} s") from None
    if result.returncode != 0:
        raise PgbackrestError(result.returncode, result.stdout + result.stderr)
    return OPTION_WARNINGS.sub("", result.stdout)


@contextlib.contextmanager
def accepting_corrupt_pages() -> Iterator[None]:
    """Since version 2.60, `restore` and `expire` fail at a backup with page checksum errors. Earlier versions reject the option."""
    os.environ["PGBACKREST_CHECKSUM_PAGE_ERROR"] = "n"
    try:
        yield
    finally:
        del os.environ["PGBACKREST_CHECKSUM_PAGE_ERROR"]


def push_file(site: Site, path: str, seconds: float) -> None:
    """Archives a file at once, whatever the length of the archive queue."""
    run(site, "--no-archive-async", "--reset-archive-push-queue-max", "archive-push", path, seconds=seconds)


def complete_restore(attempt: Callable[[], None]) -> None:
    """Repeats a restore that has reached an SFTP server's limit of open files. `attempt` must keep the files that are restored.

    pgBackRest does not close a file on the server after it has restored it, so one connection can download only about 1,000 files.
    A file that also fails on a new connection has another problem, and its error is raised.
    """
    failed_files: set[str] = set()
    while True:
        try:
            return attempt()
        except PgbackrestError as error:
            match = SFTP_OPEN_FAILED.search(error.output)
            if not match or match[1] in failed_files:
                raise
            failed_files.add(match[1])


def info(site: Site, label: str | None = None, seconds: float | None = None, system_id: int | None = None) -> Info:
    """Describes the repository, or one backup in detail. pgBackRest lists only the first and the last directory of the archive for it."""
    if label is None:
        return parse_info(run(site, "--output=json", "info", seconds=seconds), system_id)
    try:
        return parse_info(run(site, "--output=json", f"--set={label}", "info", seconds=seconds), system_id)
    except PgbackrestError as error:
        if "only valid for text output" not in error.output:
            raise
    # Older versions of pgBackRest give the details of a backup only as text.
    summary, text = info(site, None, seconds, system_id), run(site, f"--set={label}", "info", seconds=seconds)
    tablespaces = {int(oid): location for oid, location in re.findall(r"^.* \(([0-9]+)\) => (/.*)$", text, re.MULTILINE)}
    corrupt = [file for files in re.findall(r"^ *error list: (.*)$", text, re.MULTILINE) for file in files.split(", ")]
    found = [backup for backup in (*summary.earlier_backups, *summary.backups) if backup.label == label]
    return summary._replace(backups=[one._replace(tablespaces=tablespaces, corrupt_files=corrupt) for one in found], earlier_backups=())


def cluster_before(site: Site, seconds: float) -> tuple[int, int] | None:
    """Returns the system identifier and the major version of the newest backup that ended before a time."""
    try:
        stanza = json.loads(run(site, "--output=json", "info"))[0]
        clusters = {cluster["id"]: (cluster["system-id"], int(cluster["version"])) for cluster in stanza.get("db", [])}
        earlier = [backup for backup in stanza.get("backup", []) if backup["timestamp"]["stop"] < seconds]
        return clusters[earlier[-1]["database"]["id"]] if earlier else None
    except (ValueError, LookupError, TypeError) as error:
        raise OSError(f"could not read the output of `pgbackrest info`: {error!r}") from None


def parse_info(text: str, of_cluster: int | None = None) -> Info:
    """Describes the cluster with the system identifier `of_cluster`, or else the newest one."""
    try:
        # The error about a wrong passphrase quotes binary data.
        stanza = json.loads(text, strict=False)[0]
        clusters = {cluster["id"]: cluster for cluster in stanza.get("db", [])}
        current = clusters.get(max((number for number, one in clusters.items() if of_cluster in (None, one["system-id"])), default=None))
        archive_id = f"{current['version']}-{current['id']}" if current else None
        newest = next((archive["max"] for archive in stanza.get("archive", []) if archive["id"] == archive_id), None)
        identity = {number: (cluster["version"], cluster["system-id"]) for number, cluster in sorted(clusters.items())}
        earlier = [number for number in identity if current and number != current["id"] and identity[number] == identity[current["id"]]]

        # The backups from before a major upgrade belong to another entry, with its own WAL.
        def backups_of(numbers: list[int]) -> list[Backup]:
            found = [(one, one["database"]["id"]) for one in stanza.get("backup", [])]
            return [parse_backup(one, identity[number][1]) for one, number in found if number in numbers]

        # The repository's own status has the error, and the stanza's only its category.
        details = (stanza.get("repo") or [stanza])[0]["status"].get("message", "")
        message = details.partition("\n")[0]
        backups, system_id = (backups_of([current["id"]]), current["system-id"]) if current else ([], None)
        archives = tuple(f"{identity[number][0]}-{number}" for number in earlier)
        status, has_intact = stanza["status"]["code"], any(not one.get("error") for one in stanza.get("backup", []))
        return Info(status, backups, system_id, archive_id, newest, message, tuple(backups_of(earlier)), archives, has_intact, details)
    except (ValueError, LookupError, TypeError) as error:
        raise OSError(f"could not read the output of `pgbackrest info`: {error!r}") from None


def parse_backup(backup: dict[str, Any], system_id: int) -> Backup:
    return Backup(
        label=backup["label"],
        kind=backup["type"],
        first_segment=backup["archive"]["start"],
        last_segment=backup["archive"]["stop"],
        stopped=backup["timestamp"]["stop"],
        size=backup["info"]["size"],
        system_id=system_id,
        tablespaces={tablespace["oid"]: tablespace["destination"] for tablespace in backup.get("tablespace") or []},
        corrupt_files=backup.get("error-list") or [],
        stop_lsn=wal.parse_lsn(stop) if (stop := (backup.get("lsn") or {}).get("stop")) else None,
        references=tuple(backup.get("reference") or ()),
        is_corrupt=bool(backup.get("error")),
    )


class SegmentFile(NamedTuple):
    # Relative to the repository.
    path: str
    # The stored size in bytes, and the time of the upload in seconds since the epoch.
    size: int
    uploaded: int

    @property
    def checksum(self) -> str:
        """The SHA-1 checksum of the segment, as the file's name has it."""
        return self.path.rpartition("-")[2][:40]


class Archive:
    """The WAL archive of one cluster. It has a directory for each 4 GB of WAL on a timeline, and is never listed recursively."""

    def __init__(self, site: Site, archive_id: str, seconds: float | None = None) -> None:
        self.site, self.seconds = site, seconds
        self.paths = [f"archive/{site.stanza}/{name}" for name in archive_id.split()]
        self.listed: tuple[str, dict[str, SegmentFile]] = ("", {})

    def names(self, directory: str = "") -> dict[str, str]:
        """Returns the entries of a directory, each with its path."""
        paths = [f"{path}/{directory}".rstrip("/") for path in self.paths]
        return {name: f"{path}/{name}" for path in paths for name in run(self.site, "repo-ls", path, seconds=self.seconds).split()}

    def timelines(self) -> list[int]:
        """Returns the timelines that have a history file, in ascending order."""
        return sorted(wal.timeline_of(name) for name in self.names() if re.fullmatch(r"[0-9A-F]{8}\.history", name))

    def history(self, timeline: int) -> str:
        """Returns the content of a history file."""
        name = wal.history_name(timeline)
        path = self.names().get(name) if len(self.paths) > 1 else None
        return run(self.site, "repo-get", path or f"{self.paths[-1]}/{name}", seconds=self.seconds)

    def segment(self, segment: str) -> SegmentFile | None:
        """Lists the segment's directory, unless the previous call has listed it."""
        directory = segment[:16]
        if self.listed[0] != directory:
            files = {}
            for path in (f"{path}/{directory}" for path in self.paths):
                for name, entry in json.loads(run(self.site, "--output=json", "repo-ls", path, seconds=self.seconds)).items():
                    if ARCHIVED_SEGMENT.fullmatch(name):
                        files[name[:24]] = SegmentFile(f"{path}/{name}", entry["size"], entry.get("time", 0))
            self.listed = (directory, files)
        return self.listed[1].get(segment)

    def has_segment(self, segment: str) -> bool:
        """An empty file does not count. A crash of the file server can leave one."""
        file = self.segment(segment)
        return file is not None and file.size > 0
