"""The tasks of `quorate backup`."""

from __future__ import annotations

import contextlib
import json

from ..common import texts
from ..pgbackrest import access, chain, repository
from ..pgbackrest import client as pgbackrest
from . import check, expire, take, trial

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..pgbackrest.site import Settings, Site
    from ..protocol import BackupListing, BackupReport, BackupTask

# The script that starts the timer's backups. A requested backup uses its settings, because the inventory may have pending changes.
SCRIPT = "/usr/local/sbin/quorate-backup"


def installed_settings() -> Settings:
    """The shell script of an early release has no settings."""
    try:
        with open(SCRIPT, encoding="utf-8") as file:
            settings: Settings = json.JSONDecoder().raw_decode(file.read().partition("\nSETTINGS = ")[2])[0]
    except (FileNotFoundError, ValueError):
        raise texts.Refusal("not_set_up") from None
    return settings


def list_backups(site: Site) -> BackupListing:
    """quorate reads pgBackRest's description itself, and reports a repository that cannot be read."""
    listing: BackupListing = {"info": pgbackrest.run(site, "--output=json", "info"), "incomplete": [], "corrupt_files": {}}
    with contextlib.suppress(OSError, ValueError, LookupError):
        listing["incomplete"] = chain.incomplete(site)
        # pgBackRest lists the files only for one backup at a time.
        for label in (backup["label"] for backup in json.loads(listing["info"])[0]["backup"] if backup.get("error")):
            listing["corrupt_files"][label] = pgbackrest.info(site, label).with_earlier_entries().backups[-1].corrupt_files
    return listing


def perform(site: Site, task: BackupTask) -> object:
    if task["kind"] == "list":
        return list_backups(site)
    if task["kind"] == "preview_expiry":
        return expire.preview(site)
    if task["kind"] == "expire":
        return expire.expire(site, task["repository"], task["labels"])
    if task["kind"] == "try_staged":
        with repository.exit_if_hung(3 * trial.READ_LIMIT):
            return trial.try_staged(site, task["repository"])
    if task["kind"] == "find_fault":
        with repository.exit_if_hung(check.READ_LIMIT):
            return access.first_fault(site, is_thorough=False)
    command = ("full" if task["is_full"] else "incr") if task["kind"] == "take" else "check"
    settings = installed_settings()
    taken = None if command == "check" else take.take_on_request(site, settings, command)
    is_leader = check.check(site, settings) if command == "check" else taken is not None
    report: BackupReport = {"is_leader": is_leader, "is_full": taken == "full", "notices": texts.REPORTED}
    return report
