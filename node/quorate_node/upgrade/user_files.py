"""The entries of a data directory that are not PostgreSQL's own, such as `log/`. The postgres user runs these functions."""

from __future__ import annotations

import os
import re
import shutil

from ..common.files import sync_directory
from ..restore.directories import remove_file, remove_tree

# These entries describe one cluster or one run of its server.
OF_CLUSTER = re.compile(
    r"base|global|pg_(commit_ts|dynshmem|logical|multixact|notify|replslot|serial|snapshots|stat|stat_tmp|subtrans|tblspc|twophase|wal|xact)"
    r"|pg_wal\.link|pg_upgrade_output\.d|PG_VERSION|postmaster\.(pid|opts)|(backup_label|backup_manifest|tablespace_map)(\.old)?"
    r"|current_logfiles|(standby|recovery)\.signal"
)

# Patroni, quorate and ALTER SYSTEM write these files, so each version has its own copy.
CONFIGURATION = re.compile(
    r"(postgresql(\.base|\.auto)?|pg_hba|pg_ident|pg_hosts)\.conf(\.backup)?|patroni\.dynamic\.json|archiver\.quorate|quorate-slots\.json"
    r"|quorate-slot-copies\.json"
)

# A larger file is not one that the configuration includes.
INCLUDED_BYTES = 1 << 20


def names(data: str) -> list[str]:
    entries = os.listdir(data) if os.path.isdir(data) else []
    return sorted(name for name in entries if not OF_CLUSTER.fullmatch(name) and not CONFIGURATION.fullmatch(name))


def copy_configuration(old: str, new: str) -> None:
    """Copies the configuration, and the files that it may include."""
    paths = [name for name in os.listdir(old) if CONFIGURATION.fullmatch(name)]
    for name in names(old):
        path = f"{old}/{name}"
        if os.path.islink(path) or (os.path.isfile(path) and os.access(path, os.R_OK) and os.path.getsize(path) < INCLUDED_BYTES):
            paths.append(name)
        elif os.path.isdir(path) and os.access(path, os.R_OK):
            paths += [f"{name}/{file}" for file in os.listdir(path) if file.endswith(".conf") and os.path.isfile(f"{path}/{file}")]
    for path in paths:
        os.makedirs(os.path.dirname(f"{new}/{path}"), 0o700, exist_ok=True)
        remove_file(f"{new}/{path}")
        shutil.copy2(f"{old}/{path}", f"{new}/{path}", follow_symlinks=False)


def move(source: str, target: str, replaces_copies: bool = False) -> None:
    """Renames the entries. If both directories have one, `replaces_copies` says whether the source has the original."""
    moved = [name for name in names(source) if replaces_copies or not os.path.lexists(f"{target}/{name}")]
    for name in moved:
        copy = f"{target}/{name}"
        (remove_tree if os.path.isdir(copy) and not os.path.islink(copy) else remove_file)(copy)
        os.rename(f"{source}/{name}", copy)
    if moved:
        sync_directory(target)
        sync_directory(source)


def merge(source: str, target: str) -> None:
    """Moves the entries that a running server's directory lacks, also into the directories that both have."""
    for name in names(source):
        below = f"{source}/{name}"
        for parent, _, files in os.walk(below) if os.path.isdir(f"{target}/{name}") and not os.path.islink(below) else ():
            for path in (f"{parent}/{file}" for file in files):
                if not os.path.lexists(moved := target + path.removeprefix(source)):
                    os.renames(path, moved)
    move(source, target)


def set_aside(data: str, beside: str) -> None:
    """Moves the entries of a data directory that is about to be deleted into a new directory."""
    if names(data):
        number = 1
        while os.path.lexists(kept := f"{beside}.kept-{number}"):
            number += 1
        os.mkdir(kept, 0o700)
        sync_directory(os.path.dirname(kept))
        move(data, kept)


def immovable(data: str) -> list[str]:
    """Returns the mount points below a data directory, and the directories that cannot get another parent."""
    with open("/proc/self/mounts", encoding="utf-8", errors="surrogateescape") as file:
        mounts = [re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), line.split(" ")[1]) for line in file]
    paths = [f"{data}/{name}" for name in names(data)]
    read_only = [path for path in paths if os.path.isdir(path) and not os.path.islink(path) and not os.access(path, os.W_OK)]
    return sorted({*read_only, *(path for path in mounts if path.startswith(f"{os.path.realpath(data)}/"))})
