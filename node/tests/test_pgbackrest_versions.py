"""The behavior and the private files of pgBackRest that can differ between its versions. The shard `newest` also runs these tests."""

import os
import subprocess
from pathlib import Path

from quorate_node.backup import expire, take
from quorate_node.pgbackrest import access, spool
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.pgbackrest.records import Records
from quorate_node.postgresql.privileges import as_postgres

from .test_restore import ScratchCluster


class Versions(ScratchCluster):
    def pgbackrest(self, *arguments):
        return as_postgres(lambda: pgbackrest.run(self.site, *arguments))

    def labels(self):
        return as_postgres(lambda: [backup.label for backup in pgbackrest.info(self.site).backups])

    def back_up(self):
        self.pgbackrest("--type=full", "--no-expire-auto", "backup")
        return self.labels()[-1]

    def corrupt_a_page(self):
        file = Path(self.site.data, self.sql("CREATE TABLE public.cold AS SELECT 1; SELECT pg_relation_filepath('public.cold')"))
        self.stop()
        subprocess.run([self.site.program("pg_checksums"), "--enable", "--no-sync", self.site.data], capture_output=True)
        with open(file, "r+b") as table:
            os.pwrite(table.fileno(), b"damage", 5000)
        self.start()

    def test_the_warning_about_an_unknown_option_is_not_part_of_a_result(self):
        labels, names = self.labels(), self.pgbackrest("repo-ls", "archive")
        with open(self.site.configuration, "a") as file:
            file.write("option-of-a-later-version=y\n")
        with pgbackrest.accepting_corrupt_pages():
            self.assertEqual((self.labels(), self.pgbackrest("repo-ls", "archive")), (labels, names))

    def test_backups_expire_if_none_is_intact(self):
        (intact,) = self.labels()
        self.corrupt_a_page()
        labels, records = [self.back_up(), self.back_up()], Records(self.site, "place")
        as_postgres(lambda: records.note_corrupt_files(self.site.node, ["base/5/16384"]))
        with pgbackrest.accepting_corrupt_pages():
            self.pgbackrest(f"--set={intact}", "expire")
        self.assertEqual(self.labels(), labels)
        as_postgres(lambda: take.expire(self.site, records, ["--repo1-retention-full=1"]))
        self.assertEqual(self.labels(), labels[1:])

    def test_a_corrupt_page_prevents_neither_a_restore_nor_the_expiry_after_its_repair(self):
        self.corrupt_a_page()
        corrupt = self.back_up()
        self.assertEqual(len(as_postgres(lambda: pgbackrest.info(self.site, corrupt).backups[0].corrupt_files)), 1)
        self.step("mark", target="latest")
        self.step("prepare", target="latest", purpose="rehearsal")
        self.assertEqual(self.sql("TABLE public.late", f"{self.site.data}.restored"), "1")

        second = self.back_up()
        self.sql("DROP TABLE public.cold; CHECKPOINT")
        repaired = self.back_up()
        as_postgres(lambda: take.expire(self.site, Records(self.site, "place"), ["--repo1-retention-full=3"]))
        self.assertEqual(self.labels(), [corrupt, second, repaired])
        as_postgres(lambda: expire.expire(self.site, "place", [corrupt]))
        self.assertEqual(self.labels(), [second, repaired])

    def test_the_acknowledgement_of_an_upload_and_the_stop_file_are_found(self):
        self.sql("ALTER SYSTEM SET archive_command = 'false'; SELECT pg_reload_conf()")
        self.stop()
        self.start()
        self.sql("UPDATE public.late SET n = 2; SELECT pg_switch_wal()")
        segment = spool.ready(self.site)[0]
        self.pgbackrest("--archive-async", "archive-push", f"{self.site.data}/pg_wal/{segment}")
        self.assertIn(f"{segment}.ok", spool.names_in(spool.acknowledgements(self.site)))

        self.assertIsNone(access.stop_file(self.site))
        self.pgbackrest("stop")
        self.assertIsNotNone(access.stop_file(self.site))
