"""Tries the staged settings of the backup repository before they go live. It writes nothing."""

from __future__ import annotations

import os

from ..common.texts import Refusal
from ..pgbackrest import access, gaps, repository
from ..pgbackrest import client as pgbackrest
from ..pgbackrest.records import Records, role
from ..pgbackrest.site import Site

READ_LIMIT = 60
# pgBackRest repeats a failed connection for this many seconds, and only then reports the reason.
IO_TIMEOUT = 10
# The options that name another file which may be staged.
FILES = ("repo1-sftp-private-key-file", "repo1-storage-ca-file")


def staged(path: str) -> str:
    directory, name = os.path.split(path)
    candidate = f"{directory}/.quorate-new-{name}~"
    return candidate if os.path.exists(candidate) else path


def read(site: Site, name: str) -> pgbackrest.Info:
    """Describes a repository, which may be empty. Raises the reason if it cannot be read."""
    try:
        info = pgbackrest.info(site, seconds=READ_LIMIT)
        if info.status == repository.OTHER_ERROR:
            raise pgbackrest.PgbackrestError(info.status, info.details)
    except pgbackrest.PgbackrestError as error:
        raise repository.explain(site, name, error) from None
    return info


def is_readable(site: Site) -> bool:
    try:
        read(site, "")
    except (Refusal, OSError):
        return False
    return True


def try_staged(live: Site, name: str) -> str | None:
    """Raises the reason why the staged settings must not replace the live ones. `name` is the new repository.

    If it has earlier backups of this cluster, returns the first WAL segment after them that is no longer available.
    """
    os.environ["PGBACKREST_IO_TIMEOUT"] = str(IO_TIMEOUT)
    new = Site(live.node, live.bin_dir, staged(live.configuration), live.state)
    is_moved = new.location != live.location
    # An outage of the repository must not block other changes.
    if not is_moved and new.options.get("repo1-cipher-pass") == live.options.get("repo1-cipher-pass") and not is_readable(live):
        return None
    for option in FILES:
        if option in new.options:
            os.environ["PGBACKREST_" + option.upper().replace("-", "_")] = staged(new.options[option])
    if is_moved and new.mount_marker:
        if not new.is_mounted():
            repository.require_mounted_directory(new)
        root = os.path.dirname(new.mount_marker)
        for directory in (f"{root}/archive/{new.stanza}", f"{root}/backup/{new.stanza}"):
            existing = next(filter(os.path.exists, (directory, os.path.dirname(directory), root)))
            for fault in access.denied(os.W_OK, existing):
                raise Refusal(*fault)
    info = read(new, name)
    own = role(live) if is_moved else None
    if not own or not own.is_leader or info.system_id is None:
        return None
    records = Records(live, name)
    if info.system_id != gaps.system_identifier(records):
        raise Refusal("foreign_repository", name)
    return gaps.first_unavailable(new, records, info)
