"""Compares the running cluster with an empty one of the new version. The postgres user runs these functions."""

from __future__ import annotations

import os
import shutil

from ..backup.sql import Server, SqlError
from ..backup.texts import Refusal
from . import instance

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .layout import Layout
    from .records import Setup

# An invalid database has the connection limit -2.
DATABASES = "SELECT json_agg(datname) FROM pg_database WHERE datallowconn AND datconnlimit <> -2"

# Both versions use the host's C library, so only the collations of ICU can change. The column of their locale has several names.
CONTENTS = """
SELECT json_build_object(
    'extensions', (SELECT json_agg(extname) FROM pg_extension),
    'libraries', (SELECT json_agg(DISTINCT probin) FROM pg_proc WHERE oid >= 16384 AND probin IS NOT NULL),
    'catalog_bytes', (SELECT sum(pg_total_relation_size(oid)) FROM pg_class
        WHERE oid < 16384 AND relkind = 'r' AND relname <> 'pg_largeobject'),
    'collations', (SELECT json_object_agg(locale, version) FROM (
        SELECT coalesce(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate'), pg_collation_actual_version(c.oid)
        FROM pg_collation c, to_jsonb(c) j WHERE collprovider = 'i' AND c.oid IN (SELECT unnest(indcollation::oid[]) FROM pg_index)
        UNION
        SELECT coalesce(j ->> 'datlocale', j ->> 'daticulocale'), j ->> 'datcollversion'
        FROM pg_database d, to_jsonb(d) j WHERE datname = current_database() AND j ->> 'datlocprovider' = 'i') used (locale, version)))
"""

COLLATION_VERSION = """
BEGIN;
CREATE COLLATION public.probe (provider = icu, locale = :'locale');
SELECT collversion FROM pg_collation WHERE collname = 'probe';
ROLLBACK;
"""

# The new catalogs, their dump and their WAL each need about the size of the old catalogs.
CATALOG_COPIES = 3
RESERVE_BYTES = 200 << 20


def size_of(directory: str) -> int:
    return sum(os.path.getsize(f"{parent}/{name}") for parent, _, names in os.walk(directory) for name in names)


def require_space(directory: str, needed: int) -> None:
    if (free := shutil.disk_usage(directory).free) < needed:
        raise Refusal("upgrade_no_space", directory, needed >> 20, free >> 20)


def prepare(setup: Setup, layout: Layout) -> list[str]:
    """Tests the new version on this node. Only the leader keeps the new cluster. Returns the ICU locales whose version changes."""
    layout.discard()
    layout.check()
    live = Server(instance.installation(setup, setup["old"]))
    contents = [live.select(CONTENTS, database) for database in live.select(DATABASES)]
    copied = size_of(f"{layout.old}/pg_xact") + size_of(f"{layout.old}/pg_multixact")
    require_space(layout.old, CATALOG_COPIES * sum(found["catalog_bytes"] for found in contents) + copied + RESERVE_BYTES)
    os.mkdir(layout.work, 0o700)
    try:
        instance.create(setup, layout.old, layout.staged, layout.staged_wal)
        with instance.running(setup["new"], layout.staged) as new:
            available = new.select("SELECT json_agg(name) FROM pg_available_extensions")
            if missing := sorted({name for found in contents for name in found["extensions"]} - set(available)):
                raise Refusal("upgrade_no_extension", setup["new"]["major"], ", ".join(missing))
            for library in sorted({name for found in contents for name in found["libraries"] or []}):
                new.execute("LOAD :'library'", library=library)
            used = {(locale, version) for found in contents for locale, version in (found["collations"] or {}).items()}
            changed = sorted({locale for locale, version in used if collation_version(new, locale) != version})
        if setup["role"] == "leader":
            instance.pg_upgrade(setup, layout.old, layout.staged, is_check=True)
        else:
            layout.discard()
    except OSError as error:
        raise Refusal("upgrade_check", setup["new"]["major"], error) from None
    return changed


def collation_version(server: Server, locale: str) -> str | None:
    try:
        return server.execute(COLLATION_VERSION, locale=locale)
    except SqlError:
        return None
