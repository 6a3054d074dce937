"""Performs one restore request as root. All work on the data runs in child processes as the postgres user."""

from __future__ import annotations

import contextlib
import fcntl
import functools
import json
import os
import subprocess
import time

from ..common.progress import Progress
from ..common.texts import Refusal
from ..patroni.edit import edit_configuration
from ..pgbackrest import owner, spool
from ..pgbackrest.site import Site
from ..postgresql import side_copy
from ..postgresql.privileges import as_postgres
from . import damage, recovery, steps, transaction
from .directories import Directories

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Callable

    from ..protocol import Restored, RestoreStep, RestoreStepPrepare
    from .records import Plan

# While this file exists, systemd does not start Patroni, not even after a reboot.
HOLD = "/etc/systemd/system/patroni.service.d/quorate-restore.conf"
HOLD_TEXT = f"""# Managed by quorate. A restore in place is in progress: finish it, or run `quorate restore --cancel`.
[Unit]
ConditionPathExists=!{HOLD}
"""

REHEARSAL_UNIT = "quorate-rehearsal.service"

LOCK_SECONDS = 30

# It exists with postgresql.wal_dir.
STORAGE_SCRIPT = "/etc/patroni/storage"
# Its arguments after each step. Without one, it sets the WAL of a renamed data directory aside, so that `forget` deletes it.
STORAGE_ARGUMENTS: dict[str, list[str]] = {
    "empty": [],
    "swap": ["restored"],
    **{step: ["clean"] for step in ("keep", "discard", "forget", "forget_unless_rewound")},
}

# The error of the last rehearsal that an operator started and that failed. `quorate verify` reports it until a later one covers it.
REHEARSAL_FAILURE = "rehearsal-failure"
# The refusals that concern the request or this node, and say nothing about the backups.
UNTESTED = {
    "ambiguous_time", "ambiguous_timeline", "busy", "copy_filled_disk", "copy_replaced", "has_tables", "no_backup",
    "no_backup_for_timeline", "no_space", "no_timeline", "tablespaces_changed", "timeline_changed", "too_early",
}  # fmt: skip


@contextlib.contextmanager
def locked(site: Site, seconds: float = LOCK_SECONDS) -> Iterator[None]:
    """Lets one step at a time work on the directories, and completes the renames of an interrupted one."""
    descriptor, deadline = os.open(os.path.dirname(site.data), os.O_RDONLY | os.O_DIRECTORY), time.monotonic() + seconds
    try:
        while True:
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            if time.monotonic() > deadline:
                raise Refusal("busy")
            time.sleep(0.1)
        if os.path.exists(Directories(site.data).journal):
            as_postgres(Directories(site.data).finish_moves)
        as_postgres(Directories(site.data).rename_former_holdings)
        yield
    finally:
        os.close(descriptor)


def prepare(site: Site, request: RestoreStepPrepare) -> None:
    """Creates the copy. While the live data exists, a restore in place is only planned."""
    progress, older_than = Progress(), None
    progress.report("search")
    while True:
        plan = as_postgres(functools.partial(recovery.plan_restore, site, request, progress, older_than))
        if request["purpose"] == "in_place" and Directories(site.data).has_data():
            return
        if recover(site, plan, request["accepts_loss"], progress) or not plan["backup"]:
            return
        older_than = plan["backup"]["label"]


def recover(site: Site, plan: Plan, accepts_loss: bool, progress: Progress) -> bool:
    def work() -> bool:
        is_rehearsal = plan["purpose"] in ("rehearsal", "scheduled")
        with side_copy.guarded(Directories(site.data).copy, plan["locations"]) if is_rehearsal else contextlib.nullcontext():
            return recovery.recover(site, plan, accepts_loss, progress)

    try:
        as_postgres(lambda: recovery.create_holdings(site, plan))
        return as_postgres(work, plan["locations"])
    except (Refusal, OSError):
        as_postgres(lambda: recovery.abandon(site))
        raise


def set_hold(is_held: bool) -> None:
    if is_held:
        os.makedirs(os.path.dirname(HOLD), 0o755, exist_ok=True)
        with open(HOLD, "w", encoding="utf-8") as file:
            file.write(HOLD_TEXT)
            os.fchmod(file.fileno(), 0o644)
            file.flush()
            os.fsync(file.fileno())
    else:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(HOLD)
        with contextlib.suppress(OSError):  # Other drop-ins may exist.
            os.rmdir(os.path.dirname(HOLD))
    subprocess.run(["systemctl", "daemon-reload"], check=True)


def perform(site: Site, step: RestoreStep) -> object:
    if step["kind"] == "status":
        with contextlib.suppress(Refusal), locked(site, 0):
            pass
        return as_postgres(lambda: steps.status(site, os.path.exists(HOLD)))
    if step["kind"] == "mark":
        return as_postgres(lambda: steps.mark(site, step["target"]))
    if step["kind"] == "locate":
        return as_postgres(lambda: transaction.locate(site, step["xid"], step["timeline"]))
    if step["kind"] == "list_slots":
        return as_postgres(lambda: steps.list_slots(site, step["target"]))
    if step["kind"] in ("hold", "release"):
        as_postgres(lambda: steps.checkpoint(site))
        set_hold(step["kind"] == "hold")
        return None
    if step["kind"] == "record_test":
        return as_postgres(lambda: steps.record_test(site, step["coverage"]))
    unlocked = {
        "check_replaceable": steps.check_replaceable,
        "check_no_backup": steps.check_no_backup,
        "flush": steps.flush,
        "abort_shutdown": steps.abort_shutdown,
    }
    if step["kind"] in unlocked:
        return as_postgres(lambda: unlocked[step["kind"]](site))
    if os.path.lexists(f"/run/systemd/units/invocation:{REHEARSAL_UNIT}"):
        subprocess.run(["systemctl", "stop", REHEARSAL_UNIT], capture_output=True)
    with locked(site):
        return perform_locked(site, step)


def record_failure(site: Site, error: Exception) -> None:
    with contextlib.suppress(OSError):
        as_postgres(lambda: spool.write_text(f"{site.state}/{REHEARSAL_FAILURE}", json.dumps(damage.failure(error))))


def perform_locked(site: Site, step: RestoreStep) -> object:
    if step["kind"] == "prepare":
        try:
            prepare(site, step)
        except (Refusal, OSError) as error:
            if step["purpose"] == "rehearsal" and not (isinstance(error, Refusal) and error.token in UNTESTED):
                record_failure(site, error)
            raise
        # The backups have failed the test, even if the operator has accepted the loss.
        plan = as_postgres(Directories(site.data).plan)
        if step["purpose"] == "rehearsal" and plan and (loss := plan.get("loss")):
            record_failure(site, damage.refusal(loss))
        return None
    if step["kind"] == "verify":
        verified = as_postgres(lambda: steps.verify(site, step["time"]))
        if verified["is_other_cluster"]:
            edit_configuration(as_postgres(lambda: owner.settings_after_restore(site)))
        return verified
    if step["kind"] == "promote":
        plan = as_postgres(lambda: steps.recovered_plan(site, step["time"]))
        return as_postgres(lambda: steps.promote(site, step["time"], step["roles_sql"]), plan["locations"])
    functions: dict[str, Callable[[Site], object]] = {
        "describe": steps.describe,
        "archive_remaining": steps.archive_remaining,
        "take_data": steps.take_data,
        "empty": steps.empty,
        "swap": lambda site: Directories(site.data).swap(),
        "keep": steps.keep,
        "discard": recovery.discard,
        "forget": steps.forget,
        "forget_unless_rewound": steps.forget_unless_rewound,
    }
    return as_postgres(lambda: functions[step["kind"]](site))


SCHEDULED: RestoreStepPrepare = {
    "kind": "prepare", "target": "latest", "timeline": None, "resolution": None, "purpose": "scheduled", "accepts_loss": False,
}  # fmt: skip


def rehearse(site: Site) -> Restored:
    with locked(site, 0):
        directories = Directories(site.data)
        plan = as_postgres(directories.plan)
        if plan["purpose"] != "scheduled" if plan else os.path.exists(directories.copy):
            # An unconfirmed restore in place leaves only a plan, which expires after a day.
            is_unconfirmed = plan and plan["purpose"] == "in_place" and directories.has_data() and not os.path.exists(HOLD)
            if not is_unconfirmed or time.time() - os.path.getmtime(directories.state) < 86400:
                raise Refusal("busy")
            as_postgres(lambda: recovery.discard(site))
        try:
            prepare(site, SCHEDULED)
            return as_postgres(lambda: steps.describe(site))
        finally:
            as_postgres(lambda: recovery.discard(site))


def discard_rehearsal(site: Site) -> None:
    with contextlib.suppress(Refusal), locked(site, 0):
        plan = as_postgres(Directories(site.data).plan)
        if plan and plan["purpose"] == "scheduled":
            as_postgres(lambda: recovery.discard(site))


def perform_request(site: Site, step: RestoreStep) -> object:
    """Performs a step that quorate has sent. The WAL then follows the data directories that the step has renamed or deleted."""
    result = perform(site, step)
    if step["kind"] in STORAGE_ARGUMENTS and os.path.exists(STORAGE_SCRIPT):
        command = ["/bin/sh", STORAGE_SCRIPT, *STORAGE_ARGUMENTS[step["kind"]]]
        failed = subprocess.call(command, cwd="/", user="postgres", group="postgres", extra_groups=[])
        # The next start of Patroni repeats a failed cleanup.
        if failed and step["kind"] == "swap":
            raise OSError(f"{STORAGE_SCRIPT} failed with exit code {failed}")
    return result
