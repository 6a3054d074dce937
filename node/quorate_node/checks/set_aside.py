"""Lists the data that quorate or Patroni has set aside on this host, whatever the host's roles are now.

It reads only the names in a few directories, so its cost does not depend on the size of the data. `destroy` must work without Python,
and finds the same directories with src/plan/removal/leftovers.sh.
"""

from __future__ import annotations

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from ..protocol import SetAsideQuery

    # The paths of each kind of data. The main directory comes first.
    Paths = dict[str, list[str]]

# The directories and accounts that quorate has created on this host.
MADE = "/var/lib/quorate/made"
BACKUP_CONFIGURATION = "/etc/pgbackrest/pgbackrest.conf"
UNARCHIVED_WAL = "/var/lib/pgbackrest/unarchived-wal"
# These links exist while a unit is enabled, and while it runs.
UNIT_LINKS = ("/etc/systemd/system/multi-user.target.wants/{}.service", "/run/systemd/units/invocation:{}.service")


def exists(path: str) -> bool:
    """Unlike os.path.lexists, it raises an error if the answer is unknown."""
    try:
        os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return False
    return True


def children(directory: str, prefix: str = "") -> list[str]:
    try:
        return [f"{directory}/{name}" for name in sorted(os.listdir(directory)) if name.startswith(prefix)]
    except (FileNotFoundError, NotADirectoryError):
        return []


def siblings(path: str, suffix: str) -> list[str]:
    """Returns the paths that begin with `path` and `suffix`."""
    return children(os.path.dirname(path), os.path.basename(path) + suffix)


def lines(path: str) -> list[str]:
    if not os.path.isfile(path):
        return []
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read().splitlines()


def existing(paths: Iterable[str]) -> list[str]:
    return [path for path in dict.fromkeys(paths) if exists(path)]


def link_targets(links: Iterable[str]) -> list[str]:
    return [os.path.realpath(link) for link in links if os.path.islink(link)]


def tablespaces(directories: Iterable[str]) -> list[str]:
    return link_targets(link for directory in directories for link in children(f"{directory}/pg_tblspc"))


def is_used(unit: str) -> bool:
    return any(exists(link.format(unit)) for link in UNIT_LINKS)


def is_running(data: str) -> bool:
    return any(os.path.realpath(f"/proc/{pid}/cwd") == os.path.realpath(data) for pid in lines(f"{data}/postmaster.pid")[:1])


def data_directories(query: SetAsideQuery) -> list[str]:
    """Returns the possible paths of the data directory. The default depends on the operating system and on the major version."""
    if query["data_directory"]:
        return [query["data_directory"]]
    versions = [path for home in query["postgres_homes"] for path in children(home) if os.path.basename(path).isdigit()]
    return [f"{version}/{name}" for version in versions for name in dict.fromkeys([query["cluster"], "data"])]


def left_by_restores(query: SetAsideQuery, candidates: list[str]) -> Paths:
    """restore/directories.py and templates/patroni/storage describe these directories."""

    def beside(*suffixes: str) -> list[str]:
        return existing(f"{data}.{suffix}" for suffix in suffixes for data in candidates)

    def wal_of(directories: list[str]) -> list[str]:
        return link_targets(f"{directory}/pg_wal" for directory in directories)

    copy, previous = beside("restored"), beside("before-restore")
    locations = [*map(os.path.realpath, query["tablespaces"]), *tablespaces([*candidates, *copy, *previous])]
    copy_wal = wal_of(copy)
    # The live WAL has such a name while the storage script moves it.
    live_wal = wal_of(candidates)
    for path in children(os.path.realpath(query["wal_directory"]), "pg_wal.kept-") if query["wal_directory"] else []:
        if path not in live_wal and not path.endswith(".kept-0"):
            (copy if path in copy_wal else previous).append(path)
    for paths, name in ((copy, "quorate.restored"), (previous, "quorate.before-restore")):
        paths.extend(existing(f"{location}/{prefix}{name}" for location in locations for prefix in ("pgsql_tmp.", "")))
    if beside("former-taken"):
        copy, previous = [], copy + previous
    if copy or previous:
        (copy or previous).extend(beside("restore-state", "restore-moves", "former-taken"))
    return {"before_restore": previous, "restored_copy": copy}


def left_by_patroni(query: SetAsideQuery, candidates: list[str]) -> Paths:
    """Patroni renames the directories that it could not initialize or delete. The storage script keeps the WAL of lost data."""
    failed = [path for data in candidates for path in siblings(data, ".failed")]
    locations = [path for path in tablespaces(failed) if path.endswith(".failed")]
    locations += [f"{os.path.realpath(location)}.failed" for location in query["tablespaces"]]
    wal = [f"{query['wal_directory']}/pg_wal"] if query["wal_directory"] else []
    return {
        "failed_data_directory": existing([*failed, *locations, *(f"{path}.failed" for path in wal)]),
        "orphaned_wal": existing(f"{path}.orphaned" for path in wal),
    }


def database_paths(data: str) -> list[str]:
    """Returns a data directory with its WAL and its tablespaces. Its owner chooses the links, so targets of other owners are left out."""
    files = [path for major in lines(f"{data}/PG_VERSION")[:1] for place in tablespaces([data]) for path in children(place, f"PG_{major}_")]
    linked = existing([*link_targets([data, f"{data}/pg_wal"]), *files])
    return [data, *(path for path in linked if os.stat(path).st_uid == os.stat(data).st_uid)]


def collect(query: SetAsideQuery, _seconds: int) -> dict[str, object]:
    """The data directories of PostgreSQL and etcd are listed too. They count as set aside once the node has lost the role."""
    candidates, etcd, made = data_directories(query), query["etcd_directory"], lines(MADE)
    has_restore_program, runs_patroni = exists(BACKUP_CONFIGURATION), is_used("patroni")
    found = {**left_by_restores(query, candidates), **left_by_patroni(query, candidates)}
    found["unarchived_wal"] = existing([*(f"{data}.unarchived-wal" for data in candidates), UNARCHIVED_WAL])
    found["before_rejoin"] = [path for data in candidates for path in siblings(data, ".before-rejoin-")]
    extractions, locations = existing(f"{data}.extract" for data in candidates), tablespaces(candidates)
    elsewhere = link_targets(f"{path}/elsewhere" for path in extractions)
    extractions += existing(path for path in elsewhere if os.path.basename(path).startswith("quorate-extract-"))
    found["extraction"] = extractions and extractions + existing(f"{location}/pgsql_tmp.quorate.extract" for location in locations)
    found["etcd_before_recovery"] = existing([f"{etcd}/before-recovery"])
    found["etcd_removed_member"] = existing([f"{etcd}/removed"])
    in_use = {"unarchived_wal": runs_patroni and has_restore_program, "postgresql": runs_patroni, "etcd": is_used("etcd")}
    # On a host without the role, a directory at the same path may belong to another installation.
    for data in filter(lambda data: exists(f"{data}/global"), candidates):
        if f"folder {data}" in made or f"cluster_name = '{query['cluster']}'" in lines(f"{data}/postgresql.conf"):
            found.setdefault("postgresql", []).extend(database_paths(data))
            in_use["postgresql"] |= is_running(data)
    if f"folder {etcd}" in made or "account etcd" in made:
        found["etcd"] = existing([f"{etcd}/member"])
    listed = [{"kind": kind, "paths": paths, "is_in_use": in_use.get(kind, False)} for kind, paths in found.items() if paths]
    return {"has_restore_program": has_restore_program, "data": listed}
