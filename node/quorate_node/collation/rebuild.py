"""Rebuilds the indexes that depend on changed rules for text, on the leader or on a side copy."""

from __future__ import annotations

import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from ..postgresql import psql
from . import catalog

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection
    from typing import Callable

    from ..postgresql.sql import Server
    from ..protocol import IndexFailure, Rebuilt
    from .catalog import Dependent

MOST_SESSIONS = 4

# The database keeps its search_path, on which the function of an index may rely. PostgreSQL runs that function as the table's owner.
OPTIONS = "-c default_transaction_read_only=off -c client_min_messages=error -c statement_timeout=0 -c lock_timeout=0"
SETTINGS_SINCE_17 = """
SELECT pg_catalog.set_config(name, '0', false) FROM pg_catalog.pg_settings
WHERE name OPERATOR(pg_catalog.=) ANY ('{transaction_timeout,event_triggers}');
"""

# A collation that does not suit the database's encoding cannot be named.
REFRESH_VERSIONS = r"""
DO $$
DECLARE
    one record;
BEGIN
    FOR one IN SELECT oid, collnamespace, collname, collversion FROM pg_collation WHERE collversion IS NOT NULL AND collprovider <> 'd' LOOP
        BEGIN
            IF one.collversion <> pg_collation_actual_version(one.oid) THEN
                EXECUTE format('ALTER COLLATION %s.%I REFRESH VERSION', one.collnamespace::regnamespace, one.collname);
            END IF;
        EXCEPTION WHEN undefined_object THEN NULL;
        END;
    END LOOP;
END $$;
SELECT format('ALTER DATABASE %I REFRESH COLLATION VERSION', datname) FROM pg_database d
WHERE datname = current_database() AND to_jsonb(d) ->> 'datcollversion' IS NOT NULL \gexec
"""


def affected_indexes(server: Server, changed: Collection[str]) -> list[Dependent]:
    """The largest come first, so that the sessions end at about the same time."""
    indexes = (one for one in catalog.dependents(server)["objects"] if one["kind"] == "index")
    return sorted((one for one in indexes if one["is_stale"] or set(one["rules"]) & set(changed)), key=lambda one: -one["bytes"])


def key(index: Dependent) -> str:
    return ascii((index["database"], index["name"]))


def rebuild(server: Server, changed: Collection[str], skipped: Collection[str], report: Callable[[str, int, int], None]) -> Rebuilt:
    """Calls `report` with the key of each rebuilt index, the bytes that are done, and their total. One failure does not stop the rest."""
    started, lock, done = time.monotonic(), threading.Lock(), 0
    indexes = [index for index in affected_indexes(server, changed) if key(index) not in skipped]
    total = sum(index["bytes"] for index in indexes)

    def reindex(index: Dependent) -> IndexFailure | None:
        nonlocal done
        # PostgreSQL has quoted the name.
        script = f"{SETTINGS_SINCE_17}\nREINDEX INDEX {index['name']};"
        try:
            server.psql(psql.STOP_ON_ERROR, "--file=-", script=script, database=index["database"], options=OPTIONS)
        except psql.SqlError as error:
            # The login has printed a warning about the collation version, whose hint would hide the fault.
            message = re.split(r"^psql:<stdin>:\d+: ", str(error), flags=re.MULTILINE)[-1]
            return {"database": index["database"], "name": index["name"], "error": " ".join(message.split())}
        with lock:
            done += index["bytes"]
            report(key(index), done, total)
        return None

    with ThreadPoolExecutor(max(1, min(MOST_SESSIONS, (os.cpu_count() or 1) // 2))) as sessions:
        failures = [failure for failure in sessions.map(reindex, indexes) if failure]
    for database in [] if failures else catalog.open_databases(server):
        server.execute(catalog.WITHOUT_EVENT_TRIGGERS.format(REFRESH_VERSIONS), database)
    return {"milliseconds": round(1000 * (time.monotonic() - started)), "failures": failures}
