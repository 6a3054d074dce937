"""Stores the mark of the active site's leader in the backup repository. `site_mark.py` decides what it means.

pgBackRest has no command that stores an arbitrary file. `archive-push` accepts a file that is no WAL segment, and replaces it
in the directory of the current cluster's archive. Earlier releases wrote two files at the top of the repository,
which are only read.
"""

from __future__ import annotations

import contextlib
import json
import re
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from . import client as pgbackrest
from . import spool
from .client import CRYPTO_ERROR, FILE_MISSING
from .skipped_timelines import REQUEST_SECONDS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .site import Site

NAME = "quorate-site-mark"
# This file in the state directory has the last mark that this node has tried to store.
LOCAL_COPY = "site-mark"


class Mark(NamedTuple):
    # The system identifier of the database.
    system: str
    promoted_at: int
    timeline: int
    # The URL of the leader's Patroni.
    member: str


class Stored(NamedTuple):
    # The directories of the archive, newest first. Each major upgrade adds one.
    archives: list[str]
    # The content of the newest file `NAME`, and whether it is in the newest directory. An expiry deletes the other directories.
    text: str
    is_in_newest: bool
    # The contents of the earlier releases' files, by the end of their names.
    earlier_files: dict[str, str]
    local_copy: str

    def unsuperseded(self, name: str) -> str:
        """The writer of a mark records the earlier files, which it cannot overwrite. They count only if they have changed."""
        with contextlib.suppress(ValueError, LookupError, TypeError):
            # A damaged mark must not revive them. With SFTP, the mark is also missing while it is replaced.
            if json.loads(self.text if parse(self.text) else self.local_copy)["supersedes"][name] == self.earlier_files[name]:
                return ""
        return self.earlier_files[name]

    @property
    def leader(self) -> Mark | None:
        """The mark with the latest promotion. Within one site, a changed earlier file is the more recent one."""
        marks = (parse(self.unsuperseded("leader")), parse(self.text))
        return max(filter(None, marks), key=lambda mark: mark.promoted_at, default=None)

    @property
    def promoted_at(self) -> int:
        """The time of the latest promotion, or 0."""
        earlier, mark = self.unsuperseded("promoted"), self.leader
        return max(int(earlier) if earlier.isdecimal() else 0, mark.promoted_at if mark else 0)


def parse(text: str) -> Mark | None:
    with contextlib.suppress(ValueError, LookupError, TypeError):
        fields = json.loads(text)
        mark = Mark(*(fields[name] for name in Mark._fields))
        if mark.promoted_at >= 0 and mark.timeline > 0 and mark.member:
            return mark
    return None


def read(site: Site, seconds: float = REQUEST_SECONDS) -> Stored:
    """Raises OSError unless the repository is known to have or to lack each file. `seconds` limits each request."""

    def get(*arguments: str) -> str | None:
        try:
            return pgbackrest.run(site, "repo-get", *arguments, seconds=seconds).strip()
        except pgbackrest.PgbackrestError as error:
            if error.code not in (FILE_MISSING, CRYPTO_ERROR) or not site.is_mounted():
                raise
            # A crash of the file server can truncate the file. It must not prevent the next write.
            return None if error.code == FILE_MISSING else ""

    # A failover waits for these requests, so they overlap.
    with ThreadPoolExecutor(2) as pool:
        requests = {name: pool.submit(get, "--raw", f"quorate-{site.stanza}-{name}") for name in ("leader", "promoted")}
        names = pgbackrest.run(site, "repo-ls", f"archive/{site.stanza}", seconds=seconds).split()
        archives = sorted((name for name in names if re.fullmatch(r"[0-9.]+-[0-9]+", name)), key=lambda name: -int(name.partition("-")[2]))
        texts = ((get(f"archive/{site.stanza}/{archive}/{NAME}"), archive) for archive in archives)
        text, archive = next(((text, archive) for text, archive in texts if text is not None), ("", None))
    earlier_files = {name: request.result() or "" for name, request in requests.items()}
    return Stored(archives, text, archives[:1] == [archive], earlier_files, read_local_copy(site))


def read_local_copy(site: Site) -> str:
    with contextlib.suppress(FileNotFoundError):
        return Path(site.state, LOCAL_COPY).read_text(encoding="utf-8", errors="replace")
    return ""


def has(stored: Stored, mark: Mark) -> bool:
    return stored.is_in_newest and parse(stored.text) == stored.leader == mark and stored.promoted_at == mark.promoted_at


def write(site: Site, mark: Mark, stored: Stored) -> None:
    """Writes the files that do not have the mark yet."""
    is_current = has(stored, mark)
    text = stored.text if is_current else json.dumps({**mark._asdict(), "supersedes": stored.earlier_files})
    if text != stored.local_copy:
        spool.write_text(f"{site.state}/{LOCAL_COPY}", text)
    if not is_current:
        with tempfile.TemporaryDirectory(dir=site.state) as directory:
            path = Path(directory, NAME)
            path.write_text(f"{text}\n", encoding="utf-8")
            pgbackrest.push_file(site, str(path), REQUEST_SECONDS)
