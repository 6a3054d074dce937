"""Performs one step of an extraction as root. All work on the data runs in child processes as the postgres user."""

from __future__ import annotations

import contextlib
import os

from ..common.files import sync_directory
from ..common.progress import Progress
from ..common.texts import Refusal, notice
from ..patroni import delayed
from ..pgbackrest.site import CONFIGURATION, Site
from ..postgresql import side_copy
from ..postgresql.privileges import as_postgres
from . import dump, find, from_backup, from_directory, load, missing, source_wal
from .workspace import Workspace

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..protocol import Dumped, ExtractRequest, ExtractRequestDump, ExtractRequestFind, Mistakes
    from .records import Attempt

# The hold must not wait long for a leader that does not respond.
LEADER_SECONDS = 3

# The refusals that name `--directory`, for the steps that create a copy.
LACK_OF_SPACE = {"copy_no_space": "extract_no_space", "copy_filled_disk": "extract_filled_disk"}


@contextlib.contextmanager
def guarded(workspace: Workspace, locations: list[str]) -> Iterator[None]:
    """Unlike `side_copy.guarded`, it does not fail work that has completed. The deletion of the copy frees the disk next."""
    is_complete = False
    try:
        with side_copy.guarded(workspace.root, locations):
            yield
            is_complete = True
    except Refusal:
        if not is_complete:
            raise


def dump_directory(workspace: Workspace, request: ExtractRequestDump, progress: Progress) -> Dumped | list[int]:
    copy = as_postgres(lambda: from_directory.copy(workspace, request, progress))

    def extract() -> Dumped | list[int]:
        with guarded(workspace, copy["locations"]):
            return dump.extract(workspace, request, copy, progress)

    return as_postgres(extract, copy["locations"], workspace.holding)


def dump_backup(site: Site, workspace: Workspace, request: ExtractRequestDump, attempt: Attempt, progress: Progress) -> Dumped | None:
    """Returns None after it has changed `attempt` for the next one."""
    choice = as_postgres(lambda: from_backup.choose(site, workspace, request, attempt, progress))

    def extract() -> tuple[Dumped | list[int] | None, tuple[int, str | None] | None]:
        with guarded(workspace, choice["locations"]):
            copy = from_backup.restore(site, workspace, request, choice, progress)
            if not copy:
                return None, None
            try:
                return dump.extract(workspace, request, copy, progress), None
            except OSError:
                if fault := from_backup.find_fault(site, workspace, request, choice, copy):
                    return None, fault
                raise

    result, fault = as_postgres(extract, choice["locations"], workspace.holding)
    if isinstance(result, dict):
        return result
    if fault:
        attempt["fault"] = fault
    elif result is None:
        attempt["older_than"] = choice["backup"]["label"]
    else:
        attempt["included"] += result
    as_postgres(workspace.remove_copy)
    return None


def create_dump(node: str, workspace: Workspace, request: ExtractRequestDump) -> object:
    """Leaves only the dump, or nothing after a failure."""
    progress = Progress()
    result: Dumped | list[int] | None
    progress.report("search")
    as_postgres(workspace.discard)
    try:
        as_postgres(workspace.create)
        if request["source"] != "backup":
            result = dump_directory(workspace, request, progress)
        elif not os.path.exists(CONFIGURATION):
            raise Refusal("not_set_up")
        else:
            attempt: Attempt = {"older_than": None, "included": [], "fault": None}
            # Each attempt includes another database, takes an older backup or ends earlier, so their number is limited.
            while not (result := dump_backup(Site(node, workspace.installation.bin_dir), workspace, request, attempt, progress)):
                pass
    except (Refusal, OSError):
        # A failed deletion must not hide the cause. quorate tries it again.
        with contextlib.suppress(OSError):
            as_postgres(workspace.discard)
        raise
    if isinstance(result, dict):
        try:
            as_postgres(lambda: keep_only_dump(workspace, result))
        except OSError as error:
            result["notes"].append(notice("extract_copy_left", error))
    return result


def keep_only_dump(workspace: Workspace, dumped: Dumped) -> None:
    """The dump may have to wait for a later run, so it must survive a power cut."""
    for path in [*(f"{workspace.root}/{file['name']}" for file in dumped["files"]), workspace.root, os.path.dirname(workspace.root)]:
        sync_directory(path)
    workspace.remove_copy()


def keep_dump(workspace: Workspace) -> None:
    load.drop_unfinished(workspace)
    workspace.remove_copy()


def find_mistakes(node: str, workspace: Workspace, request: ExtractRequestFind) -> Mistakes:
    if not os.path.exists(CONFIGURATION):
        raise Refusal("not_set_up")
    as_postgres(workspace.discard)
    try:
        as_postgres(workspace.create)
        return find.search(Site(node, workspace.installation.bin_dir), workspace, request, Progress())
    finally:
        as_postgres(workspace.discard)


def discard(workspace: Workspace) -> bool:
    existed = workspace.discard()
    load.drop_unfinished(workspace)
    return existed


def perform(node: str, step: ExtractRequest) -> object:
    directory = step.get("work_directory")
    try:
        return perform_step(node, Workspace(step["port"], directory if isinstance(directory, str) else None), step)
    except Refusal as refusal:
        if "work_directory" in step and refusal.token in LACK_OF_SPACE:
            raise Refusal(LACK_OF_SPACE[refusal.token], *refusal.values) from None
        raise


def perform_step(node: str, workspace: Workspace, step: ExtractRequest) -> object:
    if step["kind"] == "hold":
        delayed.hold(workspace.server())
        source_wal.connect(step["leader"], LEADER_SECONDS)
        return None
    if step["kind"] == "release":
        return delayed.release()
    if step["kind"] == "dump":
        return create_dump(node, workspace, step)
    if step["kind"] == "find":
        return find_mistakes(node, workspace, step)
    if step["kind"] == "survey":
        return as_postgres(lambda: load.survey(workspace, step["new_database"]))
    if step["kind"] == "list_objects":
        return as_postgres(lambda: missing.existing(workspace, step["database"]))
    if step["kind"] == "prepare_load":
        return as_postgres(lambda: load.prepare(workspace, step["needs"]))
    if step["kind"] == "check_space":
        return as_postgres(lambda: load.check_space(workspace, step))
    if step["kind"] == "load":
        progress = Progress()
        return as_postgres(lambda: load.load(workspace, step, progress))
    if step["kind"] == "keep_dump":
        return as_postgres(lambda: keep_dump(workspace))
    return as_postgres(lambda: discard(workspace))
