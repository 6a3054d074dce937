"""`quorate extract --find`: lists the transactions that have dropped, truncated or most changed a table."""

from __future__ import annotations

import contextlib
import functools
import pickle
from typing import cast

from ..common.texts import Refusal, notice
from ..postgresql import side_copy, wal
from ..postgresql.privileges import as_postgres
from ..postgresql.psql import SqlError
from ..postgresql.sql import Server
from ..restore import damage, planning, target, transaction
from ..restore.wal_reader import Reader, Unreadable
from . import find_copy, from_backup
from .find_names import Names, outcomes, rewritten, within
from .find_scan import Scan

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..common.progress import Progress
    from ..pgbackrest.site import Site
    from ..protocol import ExtractRequestDump, ExtractRequestFind, Mistake, MistakeKind, Mistakes, Notice
    from ..restore.records import ChosenBackup, Wanted
    from .find_scan import Transaction
    from .records import Attempt
    from .workspace import Workspace

VALID_DATABASES = "SELECT json_agg(oid::bigint) FROM pg_database WHERE datconnlimit <> -2"

# At a stop, another transaction may have locked a catalog, and nothing releases that lock.
CATALOG_SECONDS = 120

# This many drops and truncations are listed.
NEWEST = 50


class Finder:
    """The postgres user runs these methods."""

    def __init__(self, site: Site, workspace: Workspace, request: ExtractRequestFind, progress: Progress) -> None:
        self.site, self.workspace, self.request, self.progress = site, workspace, request, progress
        planning.ensure_mounted(site)
        self.live, self.since, self.notes = planning.read_live(site), request["target"] or "", list["Notice"]()
        # The backup after the chosen one.
        self.newer: str | None = None
        self.archive = damage.ArchivedWal(site, self.choose_backup(), site.data, workspace.root, self.live["segment_bytes"])
        self.reader = Reader(self.archive, functools.partial(progress.report, "search"))
        self.names, self.mistakes = Names(request["database"], request["tables"]), list["Mistake"]()
        # The cluster's catalog says nothing about a history that it has abandoned.
        self.is_own_history = self.archive.history.timeline == self.live["timeline"]
        current = self.current_databases()
        for oid, name in current.items() if self.names.wanted else ():
            self.names.look(Server(site), oid, name, set(), set())
        self.first = self.first_segment()
        self.scan = self.read()
        self.commits = self.unnamed_commits()

    def current_databases(self) -> dict[int, str]:
        return self.names.current(Server(self.site)) if self.is_own_history else {}

    def choose_backup(self) -> ChosenBackup:
        """Returns the newest backup before the period, or else the oldest one."""
        if not self.live["owns_backups"]:
            raise Refusal("no_backup")
        wanted: Wanted = {"target": "latest", "timeline": self.request["timeline"], "purpose": "replace", "live": self.live}
        backup = planning.choose(self.site, wanted, None, self.live["system_id"])
        # pgBackRest rounds the end of a backup down.
        while backup.get("stopped", 0) + 1 > planning.seconds(self.since):
            try:
                backup, self.newer = planning.choose(self.site, wanted, backup["label"], self.live["system_id"]), backup["label"]
            except Refusal:
                self.since = damage.utc_text(backup.get("stopped", 0) + 1).replace("+00", ".000000+00")
                self.notes.append(notice("find_later_start", self.since))
                break
        if backup["other_timelines"]:
            self.notes.append(notice("find_other_timelines", ", ".join(map(str, backup["other_timelines"]))))
        return backup

    def first_segment(self) -> int:
        """Goes back to the oldest transaction that was running when the period began, so that all its rows are counted."""
        archive, step = self.archive, 1
        with contextlib.suppress(target.Unreadable, target.BackupTooLate, Unreadable):
            search = target.Search(self.site, self.site.data, f"{archive.scratch}/scan", archive.history, archive.segment_bytes)
            number = (search.find(self.since, archive.backup["last_segment"], lambda _: None, archive.newest) or 0) // archive.segment_bytes
            while number - step > archive.backup_start:
                if ids := transaction.running(self.reader, number - step, number - 1):
                    return transaction.segment_before(self.reader, ids[1], archive.backup_start, number - step + 1)
                number, step = number - step, step * 2
        return archive.backup_start

    def read(self) -> Scan:
        scan = Scan(self.since, self.names.files)
        try:
            for chunk in self.reader.read(self.first, self.archive.newest):
                scan.read(chunk)
        except Unreadable as stop:
            loss = self.archive.loss(stop.fault, "latest", scan.last_end.time if scan.last_end else None)
            if not self.request["accepts_loss"]:
                raise Refusal("find_unreadable", loss["since"], loss["first_segment"]) from None
            if (warning := notice("find_unreadable", loss["since"], loss["first_segment"])) not in self.notes:
                self.notes.append(warning)
        return scan

    def unnamed_commits(self) -> list[Transaction]:
        """Returns the commits that only a copy can explain. A database that no longer exists may have had the wanted name."""
        server, deletions, current = Server(self.site), self.scan.deletions, self.current_databases()
        others = set(server.select(VALID_DATABASES) if self.is_own_history else ()) - set(current)
        for oid, name in current.items() if self.names.wanted else ():
            self.names.learn_strangers(server, oid, name, {one for deletion in deletions for one in within(deletion.locked, oid)})
        commits = [one for one in deletions if databases_of(one) - others and self.names.may_matter(one)]
        commits += [self.scan.last_end] if self.scan.last_end and self.names.wanted and not self.is_own_history else []
        # A table may have lost its name or its parent before it was dropped.
        commits += [self.scan.first_end] if self.scan.first_end and self.names.wanted and commits else []
        return sorted(commits, key=lambda commit: commit.stop)

    def add(self, commit: Transaction, kind: MistakeKind, tables: list[str]) -> None:
        self.mistakes.append(self.mistake(commit.xid, commit.time, commit.lsn, kind, tables, [0, 0, 0]))

    def mistake(self, xid: int, time: str, lsn: int, kind: MistakeKind, tables: list[str], rows: list[int]) -> Mistake:
        return {
            "xid": xid, "committed": time, "timeline": transaction.timeline_at(self.archive.history, lsn), "lsn": wal.format_lsn(lsn),
            "action": kind, "tables": tables, "inserted": rows[0], "updated": rows[1], "deleted": rows[2],
        }  # fmt: skip

    def examine(self, stepped: find_copy.SteppedCopy, server: Server, commit: Transaction) -> list[int]:
        """Reads the catalog before and after a commit. Returns the excluded databases that it needs."""
        stepped.advance(server, *commit.stop)
        names, before = self.names, {}
        databases = {oid: name for oid, name in names.current(server).items() if oid in databases_of(commit) or not databases_of(commit)}
        if databases and commit.dropped_database:
            self.add(commit, "dropped_database", [])
        for oid, name in databases.items() if names.wanted or commit.deleted else ():
            if origins := from_backup.excluded_origins(self.workspace.data, oid):
                return origins
            before[oid] = names.look(server, oid, name, within(commit.locked, oid), within(commit.deleted, oid))
            names.learn_strangers(server, oid, name, within(commit.locked, oid))
        if databases and commit.deleted:
            stepped.advance(server, find_copy.record_end(commit.lsn, commit.length, self.archive.segment_bytes), commit.lsn)
            for oid, name in databases.items():
                after = names.look(server, oid, name, set(before[oid]), set())
                wanted = {number: table for number, table in before[oid].items() if table["named"] or not names.wanted}
                for kind, affected in outcomes(commit, oid, wanted, after).items():
                    # The repair of TRUNCATE CASCADE needs the other tables too, and no later step could name them.
                    self.add(commit, kind, outcomes(commit, oid, before[oid], after)[kind] if kind == "truncated" else affected)
                if commit.has_replaced_twice and (doubtful := rewritten(commit, oid, wanted, after)):
                    self.notes.append(notice("find_rewritten", commit.xid, commit.time, ", ".join(doubtful)))
        return []

    def choose_copy(self, included: list[int]) -> from_backup.Choice:
        attempt: Attempt = {"older_than": self.newer, "included": [*self.names.databases, *included], "fault": None}
        return from_backup.choose(self.site, self.workspace, self.copy_request(), attempt, self.progress)

    def copy_request(self) -> ExtractRequestDump:
        """The search has already refused a loss that is not accepted."""
        changes = {"target": "latest", "timeline": self.archive.history.timeline, "accepts_loss": True, "resolution": None}
        return cast("ExtractRequestDump", {**self.request, **changes})

    def explain(self, choice: from_backup.Choice) -> Mistakes | list[int]:
        """Returns the OIDs of further databases to restore instead, if the wanted one was copied from an excluded one."""
        known, stepped = set(self.names.files), find_copy.SteppedCopy(self.workspace, self.archive, self.progress)
        with side_copy.guarded(self.workspace.root, choice["locations"]):
            copy = from_backup.restore(self.site, self.workspace, self.copy_request(), choice, self.progress)
            if not copy:
                raise Refusal("find_not_replayed", wal.format_lsn(self.commits[0].lsn))
            with stepped.running(copy, self.live["limits"], self.commits[0].stop[0]) as server:
                server.seconds = CATALOG_SECONDS
                for commit in filter(self.names.may_matter, self.commits):
                    try:
                        if origins := self.examine(stepped, server, commit):
                            return origins
                    except SqlError as error:
                        # Only the wanted database may be locked or closed.
                        if server.is_in_recovery() is None and not isinstance(error, TimeoutError):
                            raise
                        self.notes.append(notice("find_unnamed", commit.xid, commit.time, error))
                        self.names.unseen.clear()
        # Counting the rows of every file in the first pass would need memory for every transaction.
        if self.names.files.keys() - known:
            self.scan = self.read()
        return self.result()

    def result(self) -> Mistakes:
        if not self.names.databases and (self.is_own_history or self.commits):
            raise Refusal("find_no_database", self.request["database"], self.since)
        if self.names.unseen:
            raise Refusal("find_no_table", ", ".join(sorted(self.names.unseen)), self.request["database"], self.since)
        mistakes, labels = self.mistakes[-NEWEST:], {b"%d/%d" % file: name for file, name in self.names.files.items()}
        for _, lsn, xid, time, rows in self.scan.largest:
            sums = [sum(count for (_, column), count in rows.items() if column == wanted) for wanted in range(3)]
            mistakes.append(self.mistake(xid, time, -lsn, "changed", sorted({labels[file] for file, _ in rows}), sums))
        return {
            "since": self.since,
            "until": self.scan.last_end.time if self.scan.last_end else None,
            "transactions": sorted(mistakes, key=lambda one: wal.parse_lsn(one["lsn"])),
            "omitted": max(0, len(self.mistakes) - NEWEST),
            "wal_bytes": (self.archive.newest + 1 - self.first) * self.archive.segment_bytes,
            "used_copy": bool(self.commits),
            "notes": self.notes,
        }


def databases_of(commit: Transaction) -> set[int]:
    return {commit.dropped_database} if commit.dropped_database else {database for database, _ in commit.deleted}


def search(site: Site, workspace: Workspace, request: ExtractRequestFind, progress: Progress) -> Mistakes:
    """Runs as root. The copy needs a process with its own mounts, so the state of the search passes through a file of postgres."""
    state, included = f"{workspace.root}/search", list[int]()

    def begin() -> Mistakes | None:
        finder = Finder(site, workspace, request, progress)
        if not finder.commits:
            return finder.result()
        with open(state, "wb") as file:
            pickle.dump(finder, file)
        return None

    def resumed() -> Finder:
        with open(state, "rb") as file:
            finder: Finder = pickle.load(file)
        return finder

    def with_copy() -> Mistakes | None:
        choice = as_postgres(lambda: resumed().choose_copy(included))
        result = as_postgres(lambda: resumed().explain(choice), choice["locations"], workspace.holding)
        if isinstance(result, dict):
            return result
        included.extend(result)
        as_postgres(workspace.remove_copy)
        return None

    result = as_postgres(begin)
    # Each attempt includes another database, so their number is limited.
    while not result:
        result = with_copy()
    return result
