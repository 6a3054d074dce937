"""Tests the choice of a backup, and the search for a recovery target."""

import types
import unittest

from quorate_node.backup import pgbackrest, wal
from quorate_node.backup.restore import planning, target
from quorate_node.backup.texts import Refusal

TARGET = "2026-12-01 05:03:00.000000+00"
SEGMENT_BYTES = 16 << 20


def record(lsn, description):
    return f"rmgr: Transaction len (rec/tot):     34/    34, tx:        740, lsn: {lsn}, prev 0/01000000, desc: {description}\n"


def commit(lsn, time):
    return record(lsn, f"COMMIT 2026-12-01 {time} UTC")


class LastTransactionTest(unittest.TestCase):
    def test_a_commit_at_the_target_is_included(self):
        records = commit("0/10", "05:02:59.000000") + commit("0/20", "05:03:00.000000")
        self.assertEqual(target.last_transaction(records, TARGET, None), ("before", 0x20, ""))
        records += commit("0/30", "05:03:00.000001") + commit("0/40", "05:02:00.000000")
        self.assertEqual(target.last_transaction(records, TARGET, None), ("after", 0x20, ""))

    def test_the_name_of_a_prepared_transaction_is_not_its_time(self):
        prepare = record("0/10", "PREPARE gid : 2030-01-01 00:00:00.000000 UTC\nx: 2026-12-01 05:02:00.000000 UTC")
        self.assertEqual(target.last_transaction(prepare, TARGET, None), ("before", 0x10, ""))

    def test_a_later_commit_during_the_backup_needs_an_older_backup(self):
        self.assertEqual(target.last_transaction(commit("0/10", "05:02:00.000000"), TARGET, 0x50), ("before", 0x50, ""))
        self.assertEqual(target.last_transaction(commit("0/10", "05:04:00.000000"), TARGET, 0x50).outcome, "unfinished")


class SearchTest(unittest.TestCase):
    def find(self, last_before, missing=()):
        """Each segment has one commit, whose LSN is the number of the segment."""
        search, read = target.Search(None, "", "/nonexistent/scan", wal.History(1, ""), SEGMENT_BYTES), []

        def scan(number, *_):
            read.append(number)
            if number in missing:
                return target.Scanned("missing")
            return target.Scanned("before", number) if number <= last_before else target.Scanned("after")

        search.scan = scan
        return search.find(TARGET, wal.segment_name(1, 5, SEGMENT_BYTES), lambda _: None), len(read)

    def test_few_segments_of_a_large_archive_are_read(self):
        for last_before in (5, 6, 1000, 499_999):
            lsn, count = self.find(last_before)
            self.assertEqual(lsn, last_before)
            self.assertLess(count, 80)

    def test_a_gap_at_the_target_is_reported(self):
        with self.assertRaisesRegex(Refusal, "after 000000010000000000000009 is missing"):
            self.find(9, missing={10})


class ChoiceTest(unittest.TestCase):
    def test_a_backup_of_an_abandoned_period_serves_only_targets_before_that_restore(self):
        backups = [pgbackrest.Backup(str(stopped), "full", "", "", stopped, 0, 0, {}, []) for stopped in (10, 30, 60)]
        restores = [{"abandoned_timeline": 1, "target": 20, "performed": 50}]
        for time, labels in ((10, []), (40, ["10", "30"]), (55, ["10"]), (70, ["10", "60"])):
            self.assertEqual([backup.label for backup in planning.usable(backups, restores, time)], labels)

    def test_recovery_skips_a_timeline_that_the_cluster_does_not_descend_from(self):
        history = "1\t0/3000000\tno recovery target specified\n"
        archive = types.SimpleNamespace(timelines=lambda: [2, 3, 4], history=lambda _: history)
        live = {"timeline": 3, "history": history, "owns_backups": True}
        backup = {"last_segment": wal.segment_name(1, 2, SEGMENT_BYTES), "timeline": None}
        self.assertEqual(planning.recovery_history(archive, live, backup).timeline, 3)
        self.assertEqual(planning.recovery_history(archive, {**live, "owns_backups": False}, backup).timeline, 4)
