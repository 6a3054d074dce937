"""The work on the leader after clients have returned. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import os

from ..backup import take
from ..common.texts import Refusal
from ..pgbackrest import client as pgbackrest
from ..pgbackrest import owner, repository
from ..pgbackrest.records import Records
from ..pgbackrest.site import CONFIGURATION, Site
from ..postgresql.psql import SqlError
from ..postgresql.sql import Server, control_data
from .checks import DATABASES

OUTDATED_EXTENSIONS = "SELECT coalesce(json_agg(name), '[]') FROM pg_available_extensions WHERE installed_version <> default_version"

# pg_upgrade drops the tables of a subscription from versions before 17. Once enabled, it would confirm changes without applying them.
EMPTIED_SUBSCRIPTIONS = """
SELECT coalesce(json_agg(json_build_array(subname, subslotname)), '[]') FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid
WHERE datname = current_database() AND NOT subenabled AND NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubid = s.oid)
"""


def detach_subscriptions(server: Server) -> list[str]:
    """PostgreSQL refuses to enable a subscription without a slot. Returns each one as DATABASE.NAME, with its former slot."""
    detach = """SET synchronous_commit = local; ALTER SUBSCRIPTION :"name" SET (slot_name = NONE)"""
    databases = server.select("SELECT json_agg(datname) FROM pg_database WHERE oid IN (SELECT subdbid FROM pg_subscription)")
    found = [(database, *row) for database in databases or [] for row in server.select(EMPTIED_SUBSCRIPTIONS, database)]
    for database, name, _ in found:
        server.execute(detach, database, name=name)
    return [f"{database}.{name} (slot_name = {slot or 'NONE'})" for database, name, slot in found]


def adopt_backups(node: str, bin_dir: str, is_undo: bool) -> bool:
    """Makes the stanza accept the running cluster. Returns whether a full backup is due. The earlier backups stay in the repository."""
    if not os.path.exists(CONFIGURATION):
        return False
    site = Site(node, bin_dir)
    if site.is_read_only:
        return False
    directory = site.options.get("repo1-path", "")
    with take.backup_lock(site, wait=True), repository.exit_if_hung(3 * repository.RESPONSE_LIMIT):
        if not site.is_mounted():
            raise Refusal("not_mounted", directory)
        # The next request reports an error of the repository.
        with contextlib.suppress(OSError):
            owner.require(site)
        info = pgbackrest.info(site, seconds=repository.RESPONSE_LIMIT)
        if info.status == repository.NO_STANZA or str(info.system_id) == control_data(site, site.data)["Database system identifier"]:
            return not info.backups
        records = Records(site, directory)
        records.create_table()
        records.forget_history(keeps_restores=is_undo)
        try:
            repository.run(site, directory, "stanza-upgrade", patience=repository.RESPONSE_LIMIT)
        except repository.Locked:
            raise OSError("another pgBackRest command holds the lock of the stanza") from None
    return True


def update_extensions(server: Server) -> list[dict[str, str]]:
    """Returns the updates that failed. An extension keeps working in its previous version."""
    failures = []
    for database in server.select(DATABASES):
        for extension in server.select(OUTDATED_EXTENSIONS, database):
            try:
                server.execute("""SET lock_timeout = '10s'; ALTER EXTENSION :"name" UPDATE""", database, name=extension)
            except SqlError as error:
                failures.append({"database": database, "extension": extension, "error": str(error)})
    return failures
