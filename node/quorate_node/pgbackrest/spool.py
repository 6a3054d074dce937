"""The queue of WAL files that wait for the archive: PostgreSQL's `.ready` files, and pgBackRest's asynchronous uploads.

archive_command imports this module for every segment, so it imports nothing that is slow to load.
"""

from __future__ import annotations

import os

from ..common.files import sync_directory

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .site import Site

# While a file of this name is in the state directory, the other site has replaced this one, and no WAL is archived.
SITE_REPLACED = "site-replaced"
# The file of this name has the timeline for which the site's mark and the skipped history files are in the repository.
ANNOUNCED_TIMELINE = "announced-timeline"
# While a file of this name is there, another cluster owns the repository that it names. See `owner.py`.
NOT_OWNER = "not-owner"
# The file of this name is rewritten whenever this node has found that its cluster owns the repository.
OWNER_LEASE = "owner-lease"
OWNER_LEASE_SECONDS = 150
SIGKILL = 9
SEGMENT_NAME_LENGTH = 24


def read_text(path: str) -> str:
    """Returns an empty text for a file that does not exist, or that belongs to a process which has exited."""
    try:
        with open(path, "rb") as file:
            return file.read().decode("utf-8", "replace")
    except (FileNotFoundError, ProcessLookupError):
        return ""


def write_text(path: str, text: str, sync: bool = False) -> None:
    temporary = f"{path}.{os.getpid()}"
    try:
        with open(temporary, "w", encoding="utf-8") as file:
            file.write(text)
            if sync:
                file.flush()
                os.fsync(file.fileno())
        os.replace(temporary, path)
    finally:
        remove(temporary)


def remove(path: str) -> None:
    try:
        os.unlink(path)
    except FileNotFoundError:
        pass


def names_in(directory: str) -> list[str]:
    """Returns the sorted names, or none if the directory does not exist."""
    try:
        return sorted(os.listdir(directory))
    except FileNotFoundError:
        return []


class Postmaster:
    """The current content of postmaster.pid."""

    def __init__(self, site: Site) -> None:
        self.path = f"{site.data}/postmaster.pid"
        lines = [line.strip() for line in read_text(self.path).split("\n")] + [""] * 7
        self.pid, self.started, self.is_stopping = lines[0], lines[2], lines[7] == "stopping"

    def is_running(self) -> bool:
        # After a crash of the host, the process ID can belong to another program. In single-user mode it is negative.
        name, _, fields = read_text(f"/proc/{self.pid.lstrip('-') or 0}/stat").rpartition(") ")
        return name.endswith(("(postgres", "(postmaster")) and not fields.startswith("Z")


def status_path(site: Site, name: str, status: str) -> str:
    return f"{site.data}/pg_wal/archive_status/{name}.{status}"


def ready(site: Site) -> list[str]:
    """Returns the WAL files that PostgreSQL has not recorded as archived, oldest first."""
    return [name.removesuffix(".ready") for name in names_in(f"{site.data}/pg_wal/archive_status") if name.endswith(".ready")]


def archiver_path(site: Site) -> str:
    """Returns the file that names the node whose archiver has written the `.ready` files.

    pg_rewind copies it together with the leader's `.ready` files. It copies in the order of names, so this file comes first.
    """
    return f"{site.data}/archiver.quorate"


def owns_ready_files(site: Site) -> bool:
    """Returns False if the `.ready` files are copies of another node's. That node archives them."""
    # The file is empty while pg_rewind copies it.
    return read_text(archiver_path(site)) == site.node or not os.path.exists(archiver_path(site))


def claim_ready_files(site: Site) -> None:
    """Records that this node is the primary."""
    path = archiver_path(site)
    if read_text(path) != site.node:
        # Neither a full disk nor a crash may leave another name, or an empty file.
        remove(path)
        sync_directory(site.data)
        write_text(path, site.node, sync=True)


def acknowledgements(site: Site) -> str:
    """Returns the directory in which pgBackRest creates NAME.ok for each file that it has uploaded ahead of PostgreSQL's request."""
    return f"{site.options.get('spool-path', site.state + '/spool')}/archive/{site.stanza}/out"


def processes(program: str) -> dict[int, list[str]]:
    """Returns the arguments of this user's processes of a program, by process ID."""
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if read_text(f"/proc/{pid}/comm") == f"{program}\n" and os.stat(f"/proc/{pid}").st_uid == os.geteuid():
                found[int(pid)] = read_text(f"/proc/{pid}/cmdline").split("\0")
        except OSError:
            continue
    return found


def is_rewinding() -> bool:
    """Returns whether this user runs pg_rewind. Its arguments can name the data directory in many ways, so they are not compared."""
    return bool(processes("pg_rewind"))


def uploaders(site: Site) -> list[int]:
    """Returns the process IDs of this cluster's `pgbackrest archive-push` commands and of their workers."""
    found = []
    for pid, arguments in processes("pgbackrest").items():
        is_ours = f"--stanza={site.stanza}" in arguments and f"--config={site.configuration}" in arguments
        if is_ours and any(argument.partition(":")[0] == "archive-push" for argument in arguments):
            found.append(pid)
    return found


def stop_uploads(site: Site) -> None:
    """Kills the uploads. They outlive PostgreSQL, and two uploads of one segment would write to the same temporary file."""
    for pid in uploaders(site):
        try:
            os.kill(pid, SIGKILL)
        except ProcessLookupError:
            pass


def queue_limit(site: Site) -> int | None:
    """Returns `archive-push-queue-max` in bytes. pgBackRest's units, such as G, GB and GiB, are all powers of 1024."""
    text = site.options.get("archive-push-queue-max", "").lower().rstrip("ib")
    number = text.rstrip("kmgtp")
    return int(number) << 10 * " kmgtp".index(text[len(number) :] or " ") if number.isdigit() else None


def dropped_path(site: Site) -> str:
    """Returns the file that names the newest segment which was dropped because of the queue limit. The health checks read it."""
    return f"{site.state}/dropped"


def forget_dropped(site: Site, complete_from: str) -> None:
    """Removes the record of dropped WAL if recovery does not need any segment before `complete_from` that is missing."""
    dropped = read_text(dropped_path(site)).strip()
    if dropped and dropped < complete_from:
        remove(dropped_path(site))
