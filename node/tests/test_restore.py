"""Restores a scratch instance with the real PostgreSQL and pgBackRest. Root runs them as postgres, and also tests tablespaces."""

import os
import shutil
import subprocess
import tempfile
import unittest
from datetime import datetime, timezone
from pathlib import Path
from unittest import mock

from quorate_node.common.texts import Refusal
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.pgbackrest.site import Site
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.postgresql.sql import Server
from quorate_node.restore import files, main, server

from .support import fast_directory, postgresql_programs, require

IS_ROOT = os.geteuid() == 0

CONFIGURATION = """[global]
repo1-path={root}/repository
compress-type=lz4
start-fast=y
lock-path={root}/state/lock
spool-path={root}/state/spool
log-level-file=off
[lab]
pg1-path={root}/data
pg1-socket-path={root}
"""

SETTINGS = """
listen_addresses = ''
unix_socket_directories = '{root}'
fsync = off
autovacuum = off
archive_mode = on
archive_command = 'pgbackrest --config={root}/pgbackrest.conf --stanza=lab --pg1-path="$PWD" archive-push %p'
"""

BACKUP_TABLE = """
CREATE SCHEMA quorate;
CREATE TABLE quorate.backup (kind text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(), said text NOT NULL);
INSERT INTO quorate.backup (kind, said) VALUES ('repository', 'marker place');
"""

VALUES = "SELECT (TABLE public.early), (TABLE public.late)"


def now():
    return datetime.now(timezone.utc).strftime("%Y-%m-%d %H:%M:%S.%f+00")


class ScratchCluster(unittest.TestCase):
    """A primary with one backup. The table `early` is older than the backup, and `late` is newer."""

    def setUp(self):
        require("pgbackrest")
        self.root = Path(tempfile.mkdtemp(dir=fast_directory()))
        self.addCleanup(shutil.rmtree, self.root)
        for name in ("repository", "state", "early", "late"):
            (self.root / name).mkdir()
        (self.root / "repository/quorate-lab").write_text("marker\n")
        (self.root / "pgbackrest.conf").write_text(CONFIGURATION.format(root=self.root))
        for path in [self.root, *self.root.rglob("*")] if IS_ROOT else []:
            shutil.chown(path, "postgres")
        self.site = Site("db01", postgresql_programs(), f"{self.root}/pgbackrest.conf", f"{self.root}/state")
        self.execute("initdb", "--no-sync", "--wal-segsize=1", "--locale=C", self.site.data)
        with open(f"{self.site.data}/postgresql.conf", "a") as file:
            file.write(SETTINGS.format(root=self.root))
        Path(self.site.data, "patroni.dynamic.json").write_text("{}")
        self.addCleanup(self.stop_servers)
        self.start()
        self.sql(BACKUP_TABLE)
        self.create("early")
        as_postgres(lambda: [pgbackrest.run(self.site, command) for command in ("stanza-create", "backup")])
        self.create("late")

    def execute(self, program, *arguments):
        result = subprocess.run(
            [self.site.program(program), *arguments], user="postgres" if IS_ROOT else None, cwd="/", capture_output=True, text=True
        )
        self.assertEqual(result.returncode, 0, result.stderr)

    def start(self):
        self.execute("pg_ctl", "-D", self.site.data, "-l", f"{self.root}/log", "start")

    def stop(self):
        self.execute("pg_ctl", "-D", self.site.data, "stop")

    def stop_servers(self):
        for path in self.root.glob("data*/postmaster.pid"):
            self.execute("pg_ctl", "-D", path.parent, "-m", "immediate", "stop")

    def sql(self, script, socket_dir=None):
        return as_postgres(lambda: Server(self.site, socket_dir).execute(script))

    def create(self, name):
        if IS_ROOT:
            self.sql(f"CREATE TABLESPACE {name} LOCATION '{self.root}/{name}'")
        self.sql(f"CREATE TABLE public.{name} TABLESPACE {name if IS_ROOT else 'pg_default'} AS SELECT 1 AS n")

    def step(self, kind, **fields):
        return main.perform(self.site, {"kind": kind, **({"timeline": None, "accepts_loss": False} if kind == "prepare" else {}), **fields})

    def refusal(self, kind, **fields):
        with self.assertRaises(Refusal) as refused:
            self.step(kind, **fields)
        return refused.exception.token

    def replace_data(self, is_running=True):
        time = self.step("describe")["time"]
        self.step("verify", time=time)
        if is_running:
            self.stop()
        self.step("archive_remaining")
        self.step("promote", time=time, roles_sql="")
        self.step("swap")
        self.start()


class Restore(ScratchCluster):
    def long_a_rehearsal_ends_although_the_archive_keeps_growing(self):
        """tests/project/node_program.rs runs this test in `make test-full`."""
        restore = files.restore

        def restore_while_the_leader_writes(*arguments):
            restore(*arguments)
            Server(self.site).execute("UPDATE public.early SET n = 2")
            pgbackrest.run(self.site, "check")

        # Recovery seems not to reach the end of the archive. The time limit only keeps a failing test from hanging.
        at_the_end = "SELECT now() > pg_postmaster_start_time() + interval '5 minutes'"
        # PostgreSQL 15 and later read ahead. The two delays make them fetch the next segment 2 s before they replay the last commit.
        self.sql("SELECT pg_sleep(2)")
        self.step("mark", target="latest")
        slow_replay = mock.patch.dict(server.SETTINGS, recovery_min_apply_delay="8s")
        with mock.patch.object(files, "restore", restore_while_the_leader_writes), slow_replay:
            with mock.patch.object(server, "IS_WAITING_FOR_WAL", at_the_end):
                self.step("prepare", target="latest", purpose="rehearsal")
        self.assertEqual(self.sql(at_the_end, f"{self.site.data}.restored"), "f")
        self.assertEqual(self.sql("TABLE public.late", f"{self.site.data}.restored"), "1")
        self.assertEqual(self.sql("SELECT said FROM quorate.backup WHERE kind = 'restore'", f"{self.site.data}.restored"), "latest")

    def test_a_restore_its_undo_and_a_restore_in_place(self):
        target = now()
        self.sql("UPDATE public.early SET n = 2; UPDATE public.late SET n = 2; CHECKPOINT")
        self.step("mark", target=target)
        live_files = {path: path.read_bytes() for path in self.root.glob("*/PG_*/*/*")}
        self.step("prepare", target=target, purpose="replace")
        self.assertEqual(self.sql(VALUES, f"{self.site.data}.restored"), "1|1")
        self.assertEqual({path: path.read_bytes() for path in self.root.glob("*/PG_*/*/*")}, live_files)
        self.assertEqual(self.refusal("prepare", target="latest", purpose="replace"), "busy")
        self.assertEqual(self.refusal("prepare", target=target, timeline=1, purpose="replace"), "busy")
        self.replace_data()
        self.assertEqual(self.sql(VALUES), "1|1")

        held = next(self.root.glob("*/*quorate.before-restore"))
        held.rename(held.with_name("aside"))
        self.assertEqual(self.refusal("prepare", target="undo", purpose="replace"), "undo_no_tablespace")
        # An earlier release gave the directory this name.
        held.with_name("aside").rename(held.with_name("quorate.before-restore"))
        self.step("prepare", target="undo", purpose="replace")
        self.replace_data()
        self.assertEqual(self.sql(VALUES), "2|2")
        self.step("forget")

        self.step("mark", target=target)
        self.step("prepare", target=target, purpose="in_place")
        self.stop()
        self.step("archive_remaining")
        self.step("take_data")
        self.step("prepare", target=target, purpose="in_place")
        self.replace_data(is_running=False)
        self.assertEqual(self.sql(VALUES), "1|1")
        self.assertEqual([*self.root.glob("data.*"), *self.root.glob("*/*quorate.*")], [])
