"""Recovers from an archive with a damaged or missing file, with the real PostgreSQL and pgBackRest.

These tests take minutes, so `python3 -m unittest` does not find them. tests/project/node_program.rs runs them in `make test-full`.
"""

import _strptime  # noqa: F401 (postgres may be unable to read the library of the Python that runs the tests)
import json
import os
import shutil
import subprocess
from unittest import mock

from quorate_node.backup import expire
from quorate_node.common.progress import Progress
from quorate_node.common.texts import Refusal
from quorate_node.extract import from_directory, workspace
from quorate_node.extract import main as extract
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.pgbackrest import gaps
from quorate_node.pgbackrest.records import Records
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.restore import files, main, server, target

from .test_restore import ScratchCluster, now

COUNT = "SELECT count(*) FROM public.batches"


def cut_in_half(path):
    os.truncate(path, path.stat().st_size // 2)


def empty(path):
    os.truncate(path, 0)


def overwrite_records(path):
    """pgBackRest fetches this file without an error."""
    content = bytearray(subprocess.run(["gzip", "-dc", path], capture_output=True, check=True).stdout)
    content[1000:1100] = b"x" * 100
    path.write_bytes(subprocess.run(["gzip"], input=content, capture_output=True, check=True).stdout)


class DamagedWal(ScratchCluster):
    """Three segments after the backup have 100 rows each. The third is the last one in the archive."""

    def setUp(self):
        super().setUp()
        for patch in (mock.patch.dict(server.SETTINGS, wal_retrieve_retry_interval="300ms"), mock.patch.object(target, "RETRY_SECONDS", 0)):
            patch.start()
            self.addCleanup(patch.stop)
        configuration = self.root / "pgbackrest.conf"
        configuration.write_text(configuration.read_text().replace("lz4", "gz"))
        self.sql("CREATE TABLE public.batches (n int); SELECT pg_switch_wal()")
        self.segments, self.times = [], []
        for _ in range(3):
            self.add_batch()

    def add_batch(self):
        self.sql("INSERT INTO public.batches SELECT generate_series(1, 100)")
        self.times.append(now())
        self.segments.append(self.sql("SELECT pg_walfile_name(pg_current_wal_lsn())"))
        as_postgres(lambda: pgbackrest.run(self.site, "check"))

    def file(self, segment):
        return next(self.root.glob(f"repository/archive/lab/*/*/{segment}-*"))

    def rows(self):
        return self.sql(COUNT, f"{self.site.data}.restored")

    def refused(self, work, segment, token="wal_damaged"):
        with self.assertRaises(Refusal) as refused:
            work()
        self.assertEqual((refused.exception.token, refused.exception.values[0]), (token, segment), refused.exception)
        return str(refused.exception)

    def prepare(self, recovery_target="latest", purpose="replace", **fields):
        return lambda: self.step("prepare", target=recovery_target, purpose=purpose, **fields)

    def accept(self, *arguments):
        """Returns the first lost segment, and the rows of the copy."""
        self.prepare(*arguments, accepts_loss=True)()
        return self.step("describe")["shortfall"]["loss"]["first_segment"], self.rows()

    def workspace(self):
        directories = {"data_dir": self.site.data, "bin_dir": self.site.bin_dir}
        with mock.patch.object(workspace, "configured_directory", directories.get):
            space = workspace.Workspace(self.site.port)
        as_postgres(space.create)
        return space

    def extract(self, recovery_target, accepts_loss=False):
        request = {
            "source": "backup", "target": recovery_target, "timeline": None, "accepts_loss": accepts_loss, "database": "postgres",
            "tables": ["batches"], "query": None, "writes_dump": False, "working_name": None, "locations": [], "subject": "",
        }  # fmt: skip
        attempt = {"older_than": None, "included": [], "fault": None}
        space = self.workspace()
        try:
            dumps = (extract.dump_backup(self.site, space, request, attempt, Progress()) for _ in range(3))
            dumped = next(filter(None, dumps))
        finally:
            as_postgres(space.discard)
        return dumped["loss"] and dumped["loss"]["first_segment"], dumped["tables"][0]["rows"]

    def test_a_restore_ends_at_a_truncated_file_only_with_consent(self):
        damaged, intact = self.segments[1], self.file(self.segments[1]).read_bytes()
        cut_in_half(self.file(damaged))
        self.assertIn("pgbackrest: [", self.refused(self.prepare(), damaged))
        with mock.patch.object(files, "restore", side_effect=OSError("the files were restored again")):
            self.assertEqual(self.accept(), (damaged, "100"))
        loss = self.step("describe")["shortfall"]["loss"]
        self.assertEqual((loss["last_segment"], loss["wal_bytes"]), (self.segments[2], 2 << 20))
        self.assertLess(loss["since"], self.times[0])
        # The copy stays as it was described, even if the file comes back.
        self.file(damaged).write_bytes(intact)
        self.replace_data()
        self.assertEqual(self.sql(COUNT), "100")

    def test_each_kind_of_damage_fails_a_rehearsal_and_an_extraction(self):
        for damage, index in [(empty, 1), (empty, 2), (cut_in_half, 2), (overwrite_records, 1), (overwrite_records, 2), (os.unlink, 1)]:
            with self.subTest(damage=damage.__name__, index=index):
                segment, token = self.segments[index], "wal_absent" if damage is os.unlink else "wal_damaged"
                path = self.file(segment)
                intact = path.read_bytes()
                damage(path)
                self.refused(self.prepare("latest", "rehearsal"), segment, token)
                self.assertEqual(json.loads((self.root / "state/rehearsal-failure").read_text())["segment"], segment)
                self.assertEqual(list(self.root.glob("data.*")), [])
                self.refused(lambda: self.extract("latest"), segment, token)
                self.assertEqual(self.extract("latest", accepts_loss=True), (segment, 100 * index))
                path.write_bytes(intact)
        self.assertEqual(self.extract("latest"), (None, 300))
        self.assertEqual(main.rehearse(self.site)["coverage"], "latest")
        overwrite_records(self.file(self.segments[2]))
        self.refused(lambda: main.rehearse(self.site), self.segments[2])

    def test_a_time_after_the_damage_fails_and_one_before_it_succeeds(self):
        for _ in range(12):
            self.add_batch()
        # The search for the target skips the first of these segments, and reads the second.
        for index in (4, 12):
            with self.subTest(index):
                path, segment, time = self.file(self.segments[index]), self.segments[index], self.times[12]
                intact = path.read_bytes()
                cut_in_half(path)
                self.refused(self.prepare(time), segment)
                self.refused(lambda: self.extract(self.times[12]), segment)
                self.assertEqual(self.extract(time, accepts_loss=True), (segment, 100 * index))
                self.assertEqual(self.accept(time), (segment, f"{100 * index}"))
                self.step("keep")
                self.assertFalse(self.step("status")["copy"]["is_running"])
                self.assertEqual(self.extract(self.times[index - 2]), (None, 100 * (index - 1)))
                path.write_bytes(intact)
                self.prepare(time)()
                self.assertEqual((self.step("describe")["shortfall"], self.rows()), (None, "1300"))
                self.step("discard")
        cut_in_half(self.file(self.segments[4]))
        self.accept(self.times[12])
        self.replace_data()
        self.assertEqual(self.sql(COUNT), "400")

    def test_a_file_that_disappears_during_the_restore_is_still_its_target(self):
        restore, last = files.restore, self.segments[2]
        with mock.patch.object(files, "restore", lambda *arguments: (restore(*arguments), self.file(last).unlink())):
            self.refused(self.prepare(), last, "wal_absent")

    def test_a_kept_copy_must_reach_the_target_of_the_next_run(self):
        self.prepare()()
        self.step("keep")
        self.assertFalse(self.step("status")["copy"]["is_running"])
        self.execute("pg_ctl", "-D", f"{self.site.data}.restored", "stop")
        self.add_batch()
        cut_in_half(self.file(self.segments[3]))
        with mock.patch.object(files, "restore", side_effect=OSError("the files were restored again")):
            self.refused(self.prepare(), self.segments[3])

    def test_a_lost_cluster_comes_back_up_to_the_damage(self):
        self.stop()
        for path in [self.site.data, *self.root.glob("*/PG_*_*")]:
            shutil.rmtree(path)
        self.execute("initdb", "--no-sync", "--wal-segsize=1", "--locale=C", self.site.data)
        with open(f"{self.site.data}/postgresql.conf", "a") as file:
            file.write(f"listen_addresses = ''\nunix_socket_directories = '{self.root}'\n")
        self.start()
        damaged = self.segments[1]
        cut_in_half(self.file(damaged))
        for recovery_target in (self.times[1], "latest"):
            self.step("keep")
            self.refused(self.prepare(recovery_target), damaged)
            self.assertEqual(self.accept(recovery_target), (damaged, "100"))
        self.replace_data()
        self.assertEqual(self.sql(COUNT), "100")

    def test_a_replica_without_a_leader_cannot_prove_that_it_has_the_latest_data(self):
        self.stop()
        (self.root / "data/standby.signal").touch()
        self.start()
        space = self.workspace()
        request = {"source": "replica", "directory": None, "target": "latest", "leader": None, "accepts_loss": False, "locations": []}
        with self.assertRaises(Refusal) as refused:
            as_postgres(lambda: from_directory.copy(space, request, Progress()))
        self.assertEqual(refused.exception.token, "extract_wal_ends")
        copy = as_postgres(lambda: from_directory.copy(space, {**request, "accepts_loss": True}, Progress()))
        self.assertIn("ends before the recovery target", copy["notes"][0]["message"])

    def test_damage_around_a_timeline_switch(self):
        self.stop()
        (self.root / "data/standby.signal").touch()
        self.start()
        self.sql("SELECT pg_promote(); CHECKPOINT")
        self.add_batch()
        for index in (2, 3):
            path = self.file(self.segments[index])
            intact = path.read_bytes()
            cut_in_half(path)
            self.refused(self.prepare(), self.segments[index])
            self.assertEqual(self.accept(), (self.segments[index], f"{100 * index}"))
            self.step("keep")
            path.write_bytes(intact)
        self.prepare()()
        self.assertEqual(self.rows(), "400")

    def test_an_older_backup_replaces_one_whose_own_wal_is_damaged(self):
        as_postgres(lambda: pgbackrest.run(self.site, "backup"))
        first, second = as_postgres(lambda: [backup.last_segment for backup in pgbackrest.info(self.site).backups])
        cut_in_half(self.file(second))
        self.refused(self.prepare(), second)
        self.assertEqual(self.accept(), (second, "300"))
        self.assertEqual(self.extract("latest", accepts_loss=True), (second, 300))
        self.step("discard")
        cut_in_half(self.file(first))
        self.assertEqual(self.refusal("prepare", target="latest", purpose="replace", accepts_loss=True), "no_usable_backup")

    def test_a_restore_in_place_is_refused_before_the_stop_if_no_backup_can_be_recovered(self):
        own = as_postgres(lambda: pgbackrest.info(self.site).backups[0].last_segment)
        cut_in_half(self.file(own))
        self.refused(self.prepare("latest", "in_place"), own)
        self.assertEqual(self.refusal("prepare", target="latest", purpose="in_place", accepts_loss=True), "no_usable_backup")

    def test_a_restore_in_place_states_a_known_loss_before_the_stop(self):
        empty(self.file(self.segments[1]))
        self.prepare("latest", "in_place", accepts_loss=True)()
        self.assertEqual(self.step("status")["copy"]["expected_loss"]["arguments"]["segment"], self.segments[1])

    def test_a_restore_in_place_states_the_loss_that_rules_out_the_newest_backup(self):
        as_postgres(lambda: pgbackrest.run(self.site, "backup"))
        own = as_postgres(lambda: pgbackrest.info(self.site).backups[-1].last_segment)
        cut_in_half(self.file(own))
        self.prepare("latest", "in_place", accepts_loss=True)()
        self.assertEqual(self.step("status")["copy"]["expected_loss"]["arguments"]["segment"], own)

    def test_an_expiry_keeps_the_old_backup_if_the_wal_of_the_new_one_is_damaged(self):
        as_postgres(lambda: pgbackrest.run(self.site, "--type=full", "backup"))
        first, second = as_postgres(lambda: [[one.label, one.last_segment] for one in pgbackrest.info(self.site).backups])
        cut_in_half(self.file(second[1]))
        with self.assertRaises(Refusal) as refused:
            as_postgres(lambda: expire.expire(self.site, "place", [first[0]]))
        self.assertEqual(refused.exception.token, "remaining_backups_damaged")
        empty(self.file(second[1]))
        self.assertEqual(as_postgres(lambda: expire.preview(self.site))["deleted"], [])

    def test_a_restore_in_place_continues_on_the_stopped_cluster(self):
        damaged = self.segments[1]
        cut_in_half(self.file(damaged))
        self.prepare("latest", "in_place")()
        self.stop()
        self.step("archive_remaining")
        self.step("take_data")
        self.refused(self.prepare("latest", "in_place"), damaged)
        self.assertEqual(self.accept("latest", "in_place"), (damaged, "100"))
        self.replace_data(is_running=False)
        self.assertEqual(self.sql(COUNT), "100")

    def test_an_empty_file_is_archived_again_or_is_a_gap(self):
        def close():
            records = Records(self.site, "place")
            records.note("full", self.segments[0])
            return gaps.close(self.site, records, resume=False)

        empty(self.file(self.segments[1]))
        self.refused(self.prepare("latest", "in_place"), self.segments[1])
        self.assertIsNone(as_postgres(close))
        self.assertEqual(self.extract("latest"), (None, 300))
        empty(self.file(self.segments[1]))
        (self.root / "data/pg_wal" / self.segments[1]).unlink()
        self.assertEqual(as_postgres(close), self.segments[1])
