"""Extracts from a backup with the real PostgreSQL and pgBackRest: where the copy is, which history it has, and how it is deleted.

These tests take a minute, so `python3 -m unittest` does not find them. tests/project/node_program.rs runs them in `make test-full`.
"""

import _strptime  # noqa: F401 (postgres may be unable to read the library of the Python that runs the tests)
import contextlib
import encodings.ascii  # noqa: F401
import hashlib  # noqa: F401
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from unittest import mock

from quorate_node.checks import set_aside
from quorate_node.common.texts import Refusal
from quorate_node.extract import main as extract
from quorate_node.extract import workspace
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.postgresql import side_copy
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.restore import files

from .support import PATIENCE
from .test_restore import IS_ROOT, ScratchCluster, now

REQUEST = {
    "source": "backup", "directory": None, "work_directory": None, "target": "latest", "timeline": None, "accepts_loss": False,
    "database": "postgres", "tables": ["early", "late"], "query": None, "writes_dump": True, "working_name": None, "locations": [],
    "leader": None, "subject": "subject",
}  # fmt: skip


class Copy(ScratchCluster):
    def setUp(self):
        super().setUp()
        directories = {"data_dir": self.site.data, "bin_dir": self.site.bin_dir}
        for patch in (
            mock.patch.object(workspace, "configured_directory", directories.get),
            mock.patch.object(extract, "CONFIGURATION", self.site.configuration),
            mock.patch.object(extract, "Site", lambda *_: self.site),
        ):
            patch.start()
            self.addCleanup(patch.stop)
        self.addCleanup(self.perform, "discard")
        self.archive()

    def archive(self):
        self.sql("SELECT txid_current()")
        as_postgres(lambda: pgbackrest.run(self.site, "check"))

    def perform(self, kind, **fields):
        return extract.perform("db01", {"kind": kind, "port": self.site.port, **fields})

    def dump(self, **fields):
        return self.perform("dump", **{**REQUEST, **fields})

    def rows(self, **fields):
        return [table["rows"] for table in self.dump(**fields)["tables"]]

    def refused(self, **fields):
        with self.assertRaises(Refusal) as refused:
            self.dump(**fields)
        return refused.exception.token

    def other_disk(self, prefix="it's 100% "):
        path = Path(tempfile.mkdtemp(prefix=prefix, dir="/var/tmp"))
        self.addCleanup(shutil.rmtree, path)
        if IS_ROOT:
            shutil.chown(path, "postgres")
        return path

    def test_a_database_that_was_dropped_during_the_backup_is_not_excluded(self):
        self.sql("CREATE DATABASE scratch; CREATE DATABASE other")
        # pgBackRest reads the clock at its start, and again between listing the files and copying them.
        self.sql("""
            ALTER FUNCTION clock_timestamp RENAME TO real_clock;
            CREATE SEQUENCE public.calls;
            CREATE FUNCTION pg_catalog.clock_timestamp() RETURNS timestamptz LANGUAGE plpgsql AS $$ BEGIN
                IF nextval('public.calls') > 1 THEN
                    WHILE EXISTS (SELECT FROM pg_database WHERE datname = 'scratch') LOOP PERFORM pg_sleep(0.05); END LOOP;
                END IF;
                RETURN real_clock();
            END $$""")
        command = pgbackrest.command(self.site, "--type=full", "--log-level-stderr=error", "backup")
        with subprocess.Popen(command, user="postgres" if IS_ROOT else None, cwd="/") as backup:
            deadline = time.monotonic() + PATIENCE
            while self.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "0" and time.monotonic() < deadline:
                time.sleep(0.05)
            self.sql("DROP DATABASE scratch")
        self.assertEqual(backup.returncode, 0)
        self.archive()
        self.assertEqual(self.rows(), [1, 1])

    def test_no_prefetcher_outlives_the_copy(self):
        target = now()
        # PostgreSQL itself reads up to `wal_decode_buffer_size` ahead.
        self.sql("CREATE TABLE public.later AS SELECT generate_series(1, 50000)")
        self.archive()
        # pgBackRest's prefetcher blocks on this file, as on a slow repository. Recovery does not need it.
        last = max(self.root.glob("repository/archive/lab/*/*/*.lz4"))
        self.addCleanup(lambda: os.close(os.open(last, os.O_RDWR)))
        restore = files.restore
        with mock.patch.object(files, "restore", lambda *arguments: (restore(*arguments), last.unlink(), os.mkfifo(last))):
            self.assertEqual(self.rows(target=target), [1, 1])
        commands = []
        for path in Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                commands.append(path.read_text(errors="replace"))
        self.assertEqual([command for command in commands if f"{self.site.data}.extract" in command], [])

    def test_a_complete_dump_outlives_a_failed_deletion_of_the_copy(self):
        remove = workspace.remove_tree

        def remove_unless_dumped(path):
            if os.path.exists(f"{self.site.data}.extract/dump"):
                raise OSError("Directory not empty")
            remove(path)

        with mock.patch.object(workspace, "remove_tree", remove_unless_dumped):
            dumped = self.dump()
        self.assertEqual(dumped["notes"][-1]["arguments"], {"error": "Directory not empty"})
        self.perform("keep_dump")
        self.assertEqual(sorted(os.listdir(dumped["directory"])), ["dump", "locations.json"])

    def test_a_complete_dump_outlives_a_disk_that_fills_up_afterwards(self):
        dump, full = extract.dump.extract, self.root / "state/full"

        def dump_and_fill(*arguments):
            dumped = dump(*arguments)
            full.touch()
            time.sleep(10 * side_copy.GUARD_SECONDS)
            return dumped

        with mock.patch.object(side_copy, "spare_bytes", lambda _: -1 if full.exists() else 1 << 40):
            with mock.patch.object(extract.dump, "extract", dump_and_fill):
                self.assertEqual(self.rows(), [1, 1])

    def test_another_disk_takes_the_copy_with_its_tablespaces(self):
        other = self.other_disk()
        (other / "dump").write_text("the user's")
        real_dump = extract.dump.extract

        def dump(space, *arguments):
            # The mounts must not have been made from the live locations.
            assert all(os.stat(location).st_dev == os.stat(other).st_dev for location in arguments[1]["locations"])
            return real_dump(space, *arguments)

        def spare_bytes(path):
            return 1 << 40 if os.path.realpath(path).startswith(str(other)) or os.stat(path).st_dev != self.root.stat().st_dev else 0

        with mock.patch.object(side_copy, "spare_bytes", spare_bytes), mock.patch.object(extract.dump, "extract", dump):
            self.assertEqual(self.refused(), "extract_no_space")
            dumped = self.dump(work_directory=f"{other}/")
        self.assertEqual(([table["rows"] for table in dumped["tables"]], os.listdir(dumped["directory"])), ([1, 1], ["dump"]))
        self.assertEqual(Path(dumped["directory"]).parent, other)
        query = {"data_directory": self.site.data, "etcd_directory": "/none", "tablespaces": [], "wal_directory": None, "cluster": "lab"}
        listed = {data["kind"]: data["paths"] for data in set_aside.collect(query, 0)["data"]}
        self.assertEqual(listed["extraction"], [f"{self.site.data}.extract", dumped["directory"]])
        self.assertTrue(self.perform("discard"))
        self.assertEqual((os.listdir(other), list(self.root.glob("*.extract")), list(self.root.glob("*/*.extract"))), (["dump"], [], []))

    def test_another_disk_takes_a_copy_of_data_that_was_set_aside(self):
        other, source = self.other_disk(), f"{self.site.data}.failed"
        self.stop()
        subprocess.run(["cp", "-a", self.site.data, source], check=True)
        self.start()
        fields = {"source": "set_aside", "directory": source, "target": None}
        self.assertEqual(self.rows(**fields, work_directory=str(other)), [1, 1])
        self.assertEqual(self.refused(**fields, work_directory=f"{source}/base"), "extract_directory_inside")
        self.assertEqual(os.listdir(other), [])

    def test_an_unsuitable_directory_is_refused(self):
        other = self.other_disk()
        (other / "link").symlink_to(f"{self.site.data}/base")
        cases = {"extract_bad_directory": ["relative", other / "absent", self.root / "log"]}
        cases["extract_directory_inside"] = [self.site.data, other / "link", *([self.root / "early"] if IS_ROOT else [])]
        cases["extract_directory_name"] = [self.other_disk("$HOME")]
        (other / "closed").mkdir(0o555)
        cases["extract_bad_directory"].append(other / "closed")
        for token, paths in cases.items():
            for path in paths:
                self.assertEqual(self.refused(work_directory=str(path)), token, path)
                self.assertEqual(list(self.root.glob("*.extract")), [])

    def test_the_timeline_is_named_and_its_end_is_no_gap(self):
        before = now()
        self.sql("INSERT INTO public.early VALUES (2)")
        abandoned = now()
        self.archive()
        self.step("prepare", target=before, purpose="replace")
        self.replace_data()
        self.sql("CHECKPOINT")
        after = now()
        self.archive()
        for fields, expected in [
            ({"target": after}, (2, False, 1)),
            ({"target": before, "timeline": 1}, (1, False, 1)),
            ({"target": abandoned}, (1, True, 2)),
            ({"timeline": 1}, (1, True, 2)),
        ]:
            dumped = self.dump(**fields)
            self.assertEqual((dumped["timeline"], dumped["is_abandoned"], dumped["tables"][0]["rows"]), expected, fields)
        self.assertEqual(self.refused(target=after, timeline=1), "extract_timeline_ended")
