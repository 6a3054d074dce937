"""The choice of a backup for a new replica, and the supervision of its restore."""

import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from quorate_node.pgbackrest import new_replica, replica, replica_choice, restore_command
from quorate_node.pgbackrest.client import Backup, Info
from quorate_node.pgbackrest.replica_choice import Declined, Source
from quorate_node.postgresql import wal

SEGMENT = 16 << 20
GIB = 1 << 30
# Timeline 1 ends in segment 0x10. A restore has abandoned timeline 2.
HISTORY = "1\t0/10000100\tafter LSN 0/10000100\n"
SOURCE = Source(7, wal.Position(3, 0x30 * SEGMENT + 40), HISTORY, 0x2F * SEGMENT, SEGMENT, 4 * SEGMENT, 0, [])


def backup(timeline, number, size=8 * GIB, system_id=7):
    first, last = (wal.segment_name(timeline, position, SEGMENT) for position in (number - 1, number))
    return Backup(f"{timeline}-{number}", "full", first, last, 0, size, system_id, {}, [])


def newest(*backups):
    return replica_choice.newest_backup(Info(0, list(backups), 7, "17-1", None), SOURCE)


class Choice(unittest.TestCase):
    def test_the_newest_backup_in_the_history_is_chosen(self):
        self.assertEqual(newest(backup(1, 5), backup(3, 0x20)), backup(3, 0x20))
        self.assertEqual(newest(backup(1, 5), backup(1, 0xF), backup(1, 0x14), backup(2, 0x18)), backup(1, 0xF))

    def test_a_backup_outside_the_history_is_never_chosen(self):
        for other in (backup(1, 0x10), backup(1, 0x11), backup(2, 5), backup(4, 0x20), backup(3, 0x31), backup(3, 0x20, system_id=8)):
            with self.subTest(other), self.assertRaises(Declined):
                newest(other)

    def test_the_repository_is_faster_for_a_large_database_with_little_wal(self):
        replica_choice.require_faster(backup(3, 0x20, GIB), SOURCE)
        with self.assertRaisesRegex(Declined, "smaller than 1 GiB"):
            replica_choice.require_faster(backup(3, 0x30, GIB - 1), SOURCE)
        with self.assertRaisesRegex(Declined, "more than half"):
            replica_choice.require_faster(backup(1, 5, GIB), SOURCE)

    def test_only_wal_that_the_source_may_have_removed_must_be_archived(self):
        def check(missing, newest_segment="000000030000000000000030"):
            replica_choice.require_wal(backup(1, 5), SOURCE, newest_segment, lambda segment: segment != missing)

        for missing in ("000000010000000000000004", "000000030000000000000010", "00000003000000000000002B"):
            with self.subTest(missing), self.assertRaisesRegex(Declined, missing):
                check(missing)
        check("000000010000000000000010")
        check("00000003000000000000002C")
        check("000000030000000000000021", newest_segment="000000030000000000000020")
        # A standby that was promoted by hand has left timeline 4.
        with self.assertRaisesRegex(Declined, "missing"):
            check("000000030000000000000021", newest_segment="000000040000000000000020")

    def test_recovery_reads_only_the_segments_of_its_history(self):
        def is_read(name):
            script = restore_command.segment_filter(SOURCE.history, 1, SEGMENT).replace("%f", name)
            return subprocess.run(["sh", "-c", script]).returncode == 0

        segments = [(timeline, number) for timeline in (1, 2, 3, 4) for number in (0xF, 0x10, 0x11, 0xA00)]
        read = [segment for segment in segments if is_read(wal.segment_name(*segment, SEGMENT))]
        self.assertEqual(read, [(1, 0xF), (3, 0xF), (3, 0x10), (3, 0x11), (3, 0xA00)])
        self.assertFalse(is_read("00000003.history"))

    def test_the_target_is_never_inside_the_backup(self):
        self.assertEqual(replica.recovery_target(backup(3, 0x2E), SOURCE), SOURCE.checkpoint)
        self.assertIsNone(replica.recovery_target(backup(3, 0x2F), SOURCE))


class Supervision(unittest.TestCase):
    def test_a_command_with_progress_may_take_longer_than_the_limit(self):
        self.assertEqual(new_replica.supervise(["sh", "-c", "sleep 0.5; exit 3"], lambda _: time.monotonic(), 0.1), 3)

    def test_a_stalled_command_is_stopped(self):
        pids = []
        with self.assertRaisesRegex(TimeoutError, "sleep made no progress"):
            new_replica.supervise(["sleep", "60"], pids.append, 0.1)
        with self.assertRaises(ProcessLookupError):
            os.kill(pids[0], 0)

    def transferred_by(self, script):
        with tempfile.TemporaryDirectory() as directory:
            command = ["sh", "-c", f"{script}; echo finished; read -r line", "sh", str(Path(directory, "file"))]
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as shell:
                self.assertEqual(shell.stdout.readline(), b"finished\n")
                return new_replica.transferred_mebibytes(shell.pid)

    def test_writes_are_progress(self):
        self.assertEqual(self.transferred_by('printf %3145728s x >"$1"'), 3)

    def test_reads_are_progress(self):
        self.assertEqual(self.transferred_by('truncate -s 3M "$1"; sha1sum "$1" >/dev/null'), 3)
