"""WAL archiving and the backup schedule, on a data directory made of plain files. The lab tests run them with the real daemons."""

import contextlib
import io
import os
import struct
import subprocess
import sys
import tempfile
import time
import unittest
from datetime import datetime, timedelta, timezone
from pathlib import Path
from unittest import mock

from quorate_node.backup import schedule, take
from quorate_node.common.texts import Refusal
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.pgbackrest import gaps, push, repository, rescue, spool, unarchived
from quorate_node.pgbackrest.records import Row
from quorate_node.pgbackrest.site import Site
from quorate_node.postgresql import psql, sql, wal

from .support import PATIENCE

SIZE = 1 << 12
SYSTEM = 4711
DAY = 86_400

# Logs its arguments. The file `behavior` can make it fail or hang. Otherwise it archives into the flat directory `archive`.
PGBACKREST = """#!/bin/sh
root=${0%/*}
case $* in *"repo-ls archive/lab") echo '{}' && exit ;; esac
echo "$*" >>"$root/calls"
[ ! -e "$root/behavior" ] || . "$root/behavior"
for last; do :; done
case $* in
*archive-push*) cd "$root/data" && cp "$last" "$root/archive/" ;;
*repo-ls*/17-1) ls "$root/archive" ;;
*repo-ls*)
    printf '{'
    find "$root/archive" -name "${last##*/}*" -printf '"%f-0123456789012345678901234567890123456789.zst": {"size": %s}, '
    echo '".": {}}' ;;
*info) echo '[{"status": {"code": 0}, "db": [{"id": 1, "version": "17", "system-id": 4711}]}]' ;;
esac
"""


def name(number, timeline=1, size=SIZE):
    return wal.segment_name(timeline, number, size)


def content(number, system=SYSTEM):
    return unarchived.HEADER.pack(number * SIZE, system, SIZE).ljust(SIZE, bytes([number % 256]))


class Node(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        for path in ("data/pg_wal/archive_status", "data/global", "state", "archive", "repository"):
            (self.root / path).mkdir(parents=True)
        self.wal = self.root / "data/pg_wal"
        (self.root / "data/global/pg_control").write_bytes(struct.pack("=Q", SYSTEM))
        (self.root / "repository/quorate-lab").write_text("marker\n")
        (self.root / "pgbackrest").write_text(PGBACKREST)
        (self.root / "pgbackrest").chmod(0o755)
        self.configure()
        self.postmaster("ready")
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(mock.patch.dict(os.environ, PATH=f"{self.root}:{os.environ['PATH']}"))
        stack.enter_context(mock.patch.object(push, "HANDOVER", str(self.root / "handover")))
        stack.enter_context(mock.patch.object(push, "SHUTDOWN_GRACE", 2 * PATIENCE))
        stack.enter_context(mock.patch.object(unarchived, "reserve", return_value=0))
        self.errors = stack.enter_context(contextlib.redirect_stderr(io.StringIO()))
        self.output = stack.enter_context(contextlib.redirect_stdout(io.StringIO()))

    def configure(self, options=""):
        path = self.root / "pgbackrest.conf"
        path.with_suffix(".new").write_text(f"[global]\nrepo1-path={self.root}/repository\n{options}\n[lab]\npg1-path={self.root}/data\n")
        path.with_suffix(".new").replace(path)
        self.site = Site("db01", "/nowhere", str(path), str(self.root / "state"))

    def postmaster(self, status, started=1):
        (self.root / "data/postmaster.pid").write_text(f"0\n/data\n{started}\n5432\n/run\n\n1 1\n{status}\n")

    def write(self, *numbers, timeline=1, status="ready"):
        for number in numbers:
            (self.wal / name(number, timeline)).write_bytes(content(number))
            (self.wal / f"archive_status/{name(number, timeline)}.{status}").touch()

    def recycle(self, number, as_number):
        """Does what a restartpoint and the WAL receiver do: the same inode gets a new name and new content."""
        (self.wal / f"archive_status/{name(number)}.ready").unlink()
        with open((self.wal / name(number)).rename(self.wal / name(as_number)), "r+b") as file:
            file.write(content(as_number))

    def behave(self, script):
        (self.root / "behavior").write_text(script)

    def calls(self):
        return spool.read_text(str(self.root / "calls")).splitlines()

    def archived(self):
        return {path.name: path.read_bytes() for path in (self.root / "archive").iterdir()}

    def kept(self):
        return [os.path.basename(path) for path in unarchived.kept(self.site)]

    def push(self, number):
        return push.run_push(self.site, {}, ["pgbackrest-push", f"pg_wal/{name(number)}"])


class Push(Node):
    def acknowledge(self, number):
        path = Path(spool.acknowledgements(self.site), f"{name(number)}.ok")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
        return path

    def wait_until_copied(self, *numbers):
        deadline = time.monotonic() + PATIENCE
        while self.kept() != [name(number) for number in numbers] or any(os.stat(path).st_nlink > 1 for path in unarchived.kept(self.site)):
            self.assertLess(time.monotonic(), deadline, self.kept())
            time.sleep(0.01)

    def test_a_failure_is_retried_by_postgresql(self):
        self.write(1)
        self.behave("exit 103")
        self.assertEqual(self.push(1), 1)
        self.behave("")
        self.assertEqual((self.push(1), self.archived(), self.kept()), (0, {name(1): content(1)}, []))

    def test_nothing_is_written_or_acknowledged_without_the_mount(self):
        self.write(1, 2)
        self.push(1)
        acknowledgement, marker = self.acknowledge(2), self.root / "repository/quorate-lab"
        marker.unlink()
        self.assertEqual((self.push(2), len(self.calls())), (1, 1))
        marker.write_text("marker\n")
        self.assertEqual((self.push(2), acknowledgement.exists()), (0, False))

    def test_acknowledgements_last_until_postgresql_or_the_configuration_changes(self):
        self.write(1, 2)
        self.push(1)
        for change, is_valid in [(lambda: None, True), (lambda: self.postmaster("ready", started=2), False), (self.configure, False)]:
            acknowledgement = self.acknowledge(2)
            change()
            self.push(1)
            self.assertEqual(acknowledgement.exists(), is_valid)

    def test_a_hung_upload_does_not_delay_a_switchover_and_the_backlog_is_kept(self):
        self.write(1, 2)
        # This upload would succeed within the grace period of an ordinary shutdown.
        self.behave(f"exec sleep {PATIENCE}")
        (self.root / "handover").write_text(f"{int(time.time()) + 3600}\n")
        self.postmaster("stopping")
        self.assertEqual(self.push(1), 126)
        self.wait_until_copied(1, 2)

    def test_a_late_shutdown_archives_its_last_segment_but_no_backlog(self):
        self.write(1)
        self.postmaster("stopping")
        os.utime(self.root / "data/postmaster.pid", (0, 0))
        self.assertEqual(self.push(1), 0)
        self.write(2, 3)
        self.assertEqual((self.push(2), list(self.archived())), (126, [name(1)]))
        self.wait_until_copied(1, 2, 3)

    def test_patroni_does_not_wait_for_the_repository_before_a_rewind(self):
        self.write(1)
        self.assertEqual(push.run_push(self.site, {}, ["pgbackrest-push", str(self.wal / name(1))]), 1)
        self.assertEqual((self.kept(), self.calls()), ([name(1)], []))

    def test_a_restarted_primary_leaves_its_backlog_to_postgresql(self):
        self.write(1, 2, 3)
        unarchived.try_to_keep(self.site, spool.ready(self.site))
        self.recycle(1, 9)
        self.push(2)
        self.assertEqual(self.kept(), [name(1)])

    def test_the_whole_queue_is_dropped_above_the_limit_even_without_the_mount(self):
        self.configure("archive-push-queue-max=12KiB")
        (self.root / "repository/quorate-lab").unlink()
        dropped = Path(spool.dropped_path(self.site))
        self.write(1, 2, 3)
        self.assertEqual((self.push(1), dropped.exists()), (1, False))
        self.write(4)
        for number in range(1, 5):
            self.assertEqual(self.push(number), 0)
            rescue.mark_done(self.site, name(number))
        self.write(5)
        self.assertEqual((self.push(5), dropped.read_text()), (1, f"{name(4)}\n"))
        for complete_from, remains in [(4, True), (5, False)]:
            spool.forget_dropped(self.site, name(complete_from))
            self.assertEqual(dropped.exists(), remains)

    def test_a_history_file_is_never_dropped(self):
        self.configure("archive-push-queue-max=12KiB")
        self.write(1, 2, 3, 4)
        self.assertFalse(push.drops(self.site, "00000002.history", False))
        self.assertTrue(push.drops(self.site, name(1), False))

    def test_uploaded_segments_do_not_count_against_the_limit(self):
        self.configure(f"archive-push-queue-max={SIZE}")
        self.write(1)
        self.push(1)
        self.write(2)
        self.acknowledge(2)
        self.push(1)
        self.assertEqual((len(self.calls()), os.path.exists(spool.dropped_path(self.site))), (2, False))

    def test_sizes_have_the_units_of_pgbackrest(self):
        for text, size in [("512", 512), ("512B", 512), ("2k", 2048), ("3GB", 3 << 30), ("1TiB", 1 << 40), ("", None)]:
            self.configure(f"archive-push-queue-max={text}")
            self.assertEqual(spool.queue_limit(self.site), size)

    def test_only_the_uploads_of_this_cluster_are_stopped(self):
        self.behave("echo started; read -r line")
        processes = []
        for stanza, command in [("lab", "archive-push:async"), ("other", "archive-push"), ("lab", "backup")]:
            arguments = [self.root / "pgbackrest", f"--config={self.site.configuration}", f"--stanza={stanza}", command]
            processes.append(subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            self.addCleanup(processes[-1].__exit__, None, None, None)
            self.addCleanup(processes[-1].kill)
            processes[-1].stdout.readline()
        spool.stop_uploads(self.site)
        self.assertEqual([processes[0].wait(PATIENCE), processes[1].poll(), processes[2].poll()], [-9, None, None])


class FormerLeader(Node):
    def test_the_backlog_survives_recycling_while_the_repository_fails(self):
        self.write(1, 2)
        self.behave("exit 103")
        self.assertRaises(OSError, rescue.archive_remaining, self.site)
        self.recycle(1, 9)
        self.behave("")
        rescue.archive_remaining(self.site)
        self.assertEqual(self.archived(), {name(1): content(1), name(2): content(2)})
        self.assertEqual((spool.ready(self.site), list(self.root.glob("data.*"))), ([], []))
        self.assertTrue(all("--no-archive-async --reset-archive-push-queue-max" in call for call in self.calls()))

    def test_no_status_file_disappears_under_pg_rewind(self):
        self.write(1)
        unarchived.try_to_keep(self.site, [name(1)])
        with self.rewinding(lambda: True):
            rescue.archive_remaining(self.site)
            rescue.archive_remaining(self.site)
            self.assertEqual((self.archived(), spool.ready(self.site)), ({name(1): content(1)}, [name(1)]))
            self.assertEqual(len(self.calls()), 1)
        rescue.archive_remaining(self.site)
        self.assertEqual(spool.ready(self.site), [])

    def rewinding(self, is_running):
        # A real process would also be seen by the tests that run beside this one.
        found = {1: ["pg_rewind", f"--target-pgdata={self.site.data}/"]}
        return mock.patch.object(spool, "processes", lambda program: found if program == "pg_rewind" and is_running() else {})

    def write_history(self, text):
        (self.wal / "00000002.history").write_text(text)
        (self.wal / "archive_status/00000002.history.ready").touch()

    def test_pg_wal_is_not_read_once_pg_rewind_has_started(self):
        self.write(1)
        self.write_history("1\t0/3000000\tno recovery target specified\n")
        with self.rewinding(self.calls):
            rescue.archive_remaining(self.site)
        self.assertEqual((list(self.archived()), len(self.calls())), ([name(1)], 1))

    def test_a_link_that_pg_rewind_empties_is_archived_after_the_rewind(self):
        self.write(1)
        unarchived.keep(self.site, [name(1)])
        (self.wal / name(1)).write_bytes(b"")
        with self.rewinding(lambda: True):
            rescue.archive_remaining(self.site)
        self.assertEqual((self.archived(), len(self.kept())), ({}, 1))
        (self.wal / name(1)).write_bytes(content(1))
        (self.wal / f"archive_status/{name(1)}.ready").unlink()
        rescue.archive_remaining(self.site)
        self.assertEqual((self.archived(), self.kept()), ({name(1): content(1)}, []))

    def test_a_link_that_a_failed_rewind_left_empty_is_reported(self):
        self.write(1, status="done")
        unarchived.keep(self.site, [name(1)])
        (self.wal / name(1)).write_bytes(b"")
        rescue.archive_remaining(self.site)
        self.assertEqual((self.archived(), self.kept()), ({}, []))
        self.assertIn(f"{name(1)} cannot be archived", self.errors.getvalue())

    def test_an_emptied_history_file_is_never_archived(self):
        self.write_history("")
        rescue.archive_remaining(self.site)
        self.assertEqual(self.archived(), {})

    def test_an_overwritten_link_is_never_archived(self):
        self.write(1, 2)
        unarchived.keep(self.site, spool.ready(self.site))
        self.recycle(1, 9)
        rescue.archive_remaining(self.site)
        self.assertEqual((list(self.archived()), self.kept()), ([name(2)], []))
        self.assertIn(f"{name(1)} cannot be archived", self.errors.getvalue())

    def test_the_wal_of_a_replaced_cluster_is_never_archived(self):
        self.write(1, status="done")
        unarchived.try_to_keep(self.site, [name(1)])
        (self.root / "data/global/pg_control").write_bytes(struct.pack("=Q", SYSTEM + 1))
        rescue.archive_remaining(self.site)
        self.assertEqual((self.archived(), self.kept()), ({}, []))

    def test_the_backlog_stays_while_the_data_directory_is_recreated(self):
        self.write(1)
        unarchived.try_to_keep(self.site, [name(1)])
        (self.root / "data").rename(self.root / "deleted")
        self.assertRaises(OSError, rescue.archive_remaining, self.site)
        self.assertEqual(self.kept(), [name(1)])

    def test_copies_leave_space_for_postgresql(self):
        self.write(1)
        with mock.patch.object(unarchived, "reserve", return_value=1 << 60):
            unarchived.try_to_keep(self.site, [name(1)])
        self.assertEqual((self.wal / name(1)).stat().st_nlink, 2)

    def test_a_segment_that_the_new_leader_has_archived_does_not_block_the_others(self):
        self.write(1, 2)
        self.behave(f"case $* in *{name(1)}) exit 45 ;; esac")
        rescue.archive_remaining(self.site)
        self.assertEqual((list(self.archived()), self.kept()), ([name(2)], []))

    def test_the_files_of_the_current_leader_are_left_to_it(self):
        self.write(1)
        self.write(2, timeline=2)
        rescue.archive_remaining(self.site, streamed_timeline=2)
        self.assertEqual((list(self.archived()), spool.ready(self.site)), ([name(1)], []))

    def test_a_stopped_node_does_not_upload_the_files_that_pg_rewind_has_copied(self):
        self.write(1)
        unarchived.try_to_keep(self.site, [name(1)])
        self.write(2, timeline=2)
        for content_of_file in ("", "db02"):
            (self.root / "data/archiver.quorate").write_text(content_of_file)
            self.assertEqual(push.run_push(self.site, {}, ["pgbackrest-push", str(self.wal / name(2, 2))]), 1)
            rescue.archive_remaining(self.site)
            self.assertEqual((list(self.archived()), spool.ready(self.site)), ([name(1)], [name(2, 2)]))
        rescue.archive_remaining(self.site, streamed_timeline=3)
        self.assertEqual((list(self.archived()), spool.ready(self.site)), ([name(1)], []))

    def test_a_promoted_node_owns_its_backlog_even_on_a_full_disk(self):
        for number, write_text in [(1, spool.write_text), (2, mock.Mock(side_effect=OSError("no space")))]:
            (self.root / "data/archiver.quorate").write_text("db02")
            self.write(number)
            self.behave("exit 103")
            with mock.patch.object(spool, "write_text", write_text):
                self.assertEqual(self.push(number), 1)
            self.behave("")
            rescue.archive_remaining(self.site)
            self.assertIn(name(number), self.archived())

    def test_a_hung_upload_is_ended_and_its_segment_stays(self):
        self.write(1)
        self.behave(f"exec sleep {PATIENCE}")
        with mock.patch.object(rescue, "UPLOAD_LIMIT", 0.1):
            self.assertRaises(TimeoutError, rescue.archive_remaining, self.site)
        self.assertEqual(self.kept(), [name(1)])


class Backups(Node):
    def take(self):
        (self.root / "repository/backup/lab").mkdir(parents=True, exist_ok=True)
        self.records = mock.Mock(repository="/mnt", **{"marker.return_value": "marker"})
        backup = mock.Mock(corrupt_files=[], first_segment=name(1))
        with mock.patch.object(take, "read_back", return_value=backup):
            take.take(self.site, self.records, "full", is_requested=True)
        return [call.split()[3:] for call in self.calls() if not call.endswith(" info")][-2:]

    def test_a_failed_expiry_has_its_own_record(self):
        self.behave("case $* in *expire) echo 'ERROR: [061]: unable to remove'; exit 104 ;; esac")
        self.assertEqual(self.take(), [["--type=full", "--no-expire-auto", "backup"], ["expire"]])
        notes = [mock.call("full", name(1)), mock.call("expire", "pgbackrest: [061]: unable to remove")]
        self.assertEqual(self.records.note.mock_calls, notes)
        self.assertEqual((self.records.fail.called, self.records.clear_expiry_error.called), (False, False))
        self.behave("")
        self.take()
        self.assertEqual((self.records.clear_expiry_error.called, os.listdir(self.root / "repository/backup/lab")), (True, []))

    def test_a_directory_without_symbolic_links_gets_the_type_cifs(self):
        with mock.patch.object(os, "symlink", side_effect=OSError("not supported")):
            self.assertEqual([call[0] for call in self.take()], ["--repo1-type=cifs"] * 2)

    def test_a_backup_that_fails_or_stalls_is_recorded_and_nothing_expires(self):
        for behavior, limit, error in [("echo 'ERROR: full'; exit 64", PATIENCE, "full"), (f"exec sleep {PATIENCE}", 0.2, "no progress")]:
            self.behave(f"case $* in *backup) {behavior} ;; esac")
            with mock.patch.object(repository, "STALL_LIMIT", limit):
                self.assertRaisesRegex(OSError, error, self.take)
            self.assertIn(error, self.records.fail.call_args[0][0])
            self.assertFalse(any(call.endswith(" expire") for call in self.calls()))

    def test_a_hung_system_call_ends_the_program_with_a_record(self):
        os.mkfifo(self.root / "hung")
        program = "import sys; from quorate_node.pgbackrest import repository as r\nwith r.exit_if_hung(0.1, print): open(sys.argv[1])"
        command = [sys.executable, "-uBc", program, self.root / "hung"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, cwd=Path(__file__).parents[1])
        self.assertEqual((result.returncode, result.stdout), (1, "the backup repository did not respond within 0 s\n"))

    def test_a_hung_statement_is_an_error(self):
        (self.root / "psql").write_text(f"#!/bin/sh\nexec sleep {PATIENCE}\n")
        (self.root / "psql").chmod(0o755)
        self.site.bin_dir = str(self.root)
        with mock.patch.object(psql, "AS_POSTGRES", []):
            self.assertRaisesRegex(psql.SqlError, "no response", sql.Server(self.site, seconds=0.1).execute, "COMMIT")


class Gaps(Node):
    def close(self, current, timeline=1, first=1, marker="marker", resume=True):
        records = mock.Mock(repository="/mnt", **{"first_segment.return_value": name(first), "marker.return_value": marker})
        records.server.select.return_value = [name(current, timeline), wal.format_lsn(current * SIZE + 40), SIZE, SYSTEM]
        return gaps.close(self.site, records, resume)

    def archive(self, *numbers, timeline=1):
        for number in numbers:
            (self.root / "archive" / name(number, timeline)).write_bytes(content(number))

    def fork(self, number):
        (self.wal / "00000002.history").write_text(f"1\t{wal.format_lsn(number * SIZE + 40)}\tno recovery target specified\n")

    def test_a_gap_is_closed_from_pg_wal_if_the_leader_has_the_files(self):
        self.archive(1)
        self.archive(4, timeline=2)
        self.fork(4)
        self.write(3, status="done")
        self.assertEqual(self.close(5, timeline=2), name(2))
        self.write(2, status="done")
        self.assertIsNone(self.close(5, timeline=2))
        self.assertEqual(sorted(self.archived()), [name(1), name(2), name(3), "00000002.history", name(4, 2)])
        self.assertEqual((self.output.getvalue(), self.kept()), ("missing WAL files that were archived from pg_wal: 3\n", []))

    def test_the_files_before_a_lost_one_are_archived(self):
        self.write(1, 3, status="done")
        self.assertEqual((self.close(4), list(self.archived())), (name(2), [name(1)]))

    def test_a_failed_repair_or_a_recycled_file_is_a_gap(self):
        self.write(1, status="done")
        self.behave("case $* in *archive-push*) exit 103 ;; esac")
        self.assertEqual(self.close(2), name(1))
        self.behave("")
        (self.wal / name(2)).write_bytes(content(7))
        self.assertEqual(self.close(3), name(2))

    def test_the_leader_repairs_nothing_on_an_sftp_server(self):
        self.configure("repo1-type=sftp")
        self.write(1, status="done")
        self.assertEqual((self.close(2), self.archived()), (name(1), {}))

    def test_holes_in_the_queue_are_no_gap(self):
        self.archive(1, 3)
        self.write(2, 3, 4)
        self.assertEqual((self.close(5), sorted(self.archived())), (None, [name(1), name(3)]))

    def test_an_unreadable_archive_is_no_gap(self):
        self.behave("case $* in *repo-ls*) exit 103 ;; esac")
        self.assertRaises(OSError, self.close, 3)

    def test_the_periodic_check_lists_only_new_directories(self):
        directory = (1 << 32) // SIZE
        self.archive(*range(directory - 2, directory + 4))
        self.assertIsNone(self.close(directory + 2, first=directory - 2))
        before = len(self.calls())
        self.assertIsNone(self.close(directory + 2, first=directory - 2))
        self.assertIsNone(self.close(directory + 4, first=directory - 2))
        self.assertEqual([call.split()[-2:] for call in self.calls()[before:]], [["repo-ls", "archive/lab/17-1/0000000100000001"]])

    def test_the_checkpoint_holds_only_for_its_repository_and_history(self):
        self.archive(2, 3, 4)
        self.fork(3)
        checkpoint = f'{{"repository": "marker /mnt", "system_id": {SYSTEM}, "archive_id": "17-1", "segment": "{name(4)}"}}'
        for text, arguments, gap in [
            (checkpoint, {}, None),
            (checkpoint, {"resume": False}, name(1)),
            (checkpoint, {"marker": "new"}, name(1)),
            (checkpoint, {"timeline": 2}, name(1)),
            (checkpoint.replace(str(SYSTEM), "1"), {}, name(1)),
            (checkpoint.replace(name(4), name(9)), {}, name(1)),
            (checkpoint[:20], {}, name(1)),
            ("[]", {}, name(1)),
        ]:
            Path(gaps.checkpoint_path(self.site)).write_text(text)
            self.assertEqual(self.close(5, **arguments), gap, (text, arguments))


class Repository(Node):
    def token(self, known, may_start_over=False):
        with self.assertRaises(Refusal) as refused:
            repository.identify(self.site, known, may_start_over)
        return refused.exception.token

    def test_only_a_full_backup_accepts_another_repository(self):
        self.assertEqual(self.token("former"), "replaced")
        self.assertEqual([repository.identify(self.site, *arguments) for arguments in [("former", True), (None, False)]], ["marker"] * 2)

    def test_a_directory_that_is_not_mounted_is_refused(self):
        (self.root / "repository/quorate-lab").unlink()
        self.assertEqual(self.token(None, may_start_over=True), "local_disk")
        (self.root / "repository").rmdir()
        self.assertEqual(self.token(None), "no_directory")

    def test_known_errors_get_their_token(self):
        self.configure("repo1-s3-endpoint=s3.example\nrepo1-sftp-host=nas")
        for code, output, token in [
            (28, "ERROR: [028]: backup and archive info files exist but do not match the database", "other_cluster"),
            (29, "unable to load info file 'a' or 'b':\nFormatError: key/value found outside of section", "wrong_passphrase"),
            (95, "[CryptoError] unable to verify certificate presented by 's3.example:443': [18] self-signed", "untrusted_certificate"),
            (101, "public key authentication failed: libssh2 error [-18]", "sftp_login"),
            (101, "host [a] and configured fingerprint (repo-sftp-host-fingerprint) [b] do not match", "sftp_host_key"),
            (-9, "", "killed"),
        ]:
            self.assertEqual(repository.explain(self.site, "/mnt", pgbackrest.PgbackrestError(code, output)).token, token)

    def test_an_existing_stanza_does_not_need_the_archive_lock(self):
        self.behave("case $* in *stanza-create) exit 50 ;; esac")
        with mock.patch.object(repository.sql, "control_data", return_value={"Database system identifier": str(SYSTEM)}) as control:
            repository.create_stanza(self.site, "/mnt", patience=0)
            control.return_value = {"Database system identifier": "1"}
            self.assertRaises(repository.Locked, repository.create_stanza, self.site, "/mnt", patience=0)


class Schedule(unittest.TestCase):
    def test_the_kind_of_backup_that_is_due(self):
        for rows, kind in [
            ({}, "full"),
            ({"full": Row(60, "")}, None),
            ({"full": Row(DAY, "")}, "incr"),
            ({"full": Row(9 * DAY, ""), "incr": Row(60, "")}, None),
            ({"full": Row(6.9 * DAY, ""), "incr": Row(DAY, "")}, "full"),
            ({"full": Row(60, ""), "failed": Row(1, "error")}, "incr"),
            ({"full": Row(60, ""), "began": Row(1, "incr")}, "incr"),
            ({"full": Row(60, ""), "began": Row(1, "full")}, "full"),
        ]:
            self.assertEqual(schedule.due_kind(rows, 3600), kind, rows)

    def test_the_wait_doubles_up_to_two_hours(self):
        for failures, minutes in [(1, 2), (2, 4), (6, 64), (7, 120), (5000, 120)]:
            waits = [schedule.backs_off(Row(minutes * 60 + offset, str(failures)), False, DAY) for offset in (-1, 1)]
            self.assertEqual(waits, [True, False])

    def test_a_single_interruption_or_new_settings_are_retried_at_once(self):
        self.assertFalse(schedule.backs_off(None, False, DAY))
        self.assertFalse(schedule.backs_off(Row(0, "1"), True, DAY))
        self.assertTrue(schedule.backs_off(Row(0, "2"), True, DAY))
        self.assertFalse(schedule.backs_off(Row(60, "5"), False, 30))

    def test_the_scheduled_time_is_today_or_yesterday(self):
        now = datetime(2026, 3, 29, 3, 0, tzinfo=timezone(timedelta(hours=2)))
        self.assertEqual([schedule.seconds_since(at, now) for at in ("02:30", "03:00", "03:01")], [1800, 0, DAY - 60])
