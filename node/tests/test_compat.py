"""The files that an earlier release wrote on a node. tests/compat/README.md describes them."""

import shutil
from pathlib import Path

from quorate_node.common import jobs
from quorate_node.patroni import delayed
from quorate_node.pgbackrest import mark_store

from .support import TestCase

FILES = Path(__file__).resolve().parents[2] / "tests/compat/2625b2dd"


class EarlierRelease(TestCase):
    def test_a_held_replica_is_recognized_and_gets_its_delay_back(self):
        configuration, edited = FILES / "held/patroni.yml", []
        self.patch(delayed, "HOLD", shutil.copy(FILES / "held/state/replay-hold", self.directory))
        self.patch(delayed, "PATRONI_CONFIGURATION", configuration)
        self.patch(delayed, "configured_directory", lambda _: self.directory)
        self.patch(delayed, "change_and_reload", lambda change: edited.append(change(configuration.read_text())))
        self.assertTrue(delayed.describe_hold()["is_effective"])
        self.assertTrue(delayed.release())
        self.assertEqual(edited, ["    'recovery_min_apply_delay': '3600s'\n"])

    def test_the_job_of_an_extraction_is_read(self):
        self.patch(jobs, "DIRECTORY", str(FILES / "held/state/jobs"))
        self.patch(jobs, "is_running", lambda _: False)
        [status] = jobs.statuses(["extract"])
        self.assertEqual((status["key"], status["state"]), ("2687fad075c9", {"kind": "succeeded"}))

    def test_the_marks_of_a_promoted_site_are_read(self):
        files = {name: (FILES / f"sites/repository/quorate-lab-{name}").read_text().strip() for name in ("leader", "promoted")}
        stored = mark_store.Stored(["17-1"], "", False, files, "")
        self.assertEqual((stored.promoted_at, stored.leader.promoted_at), (int(files["promoted"]),) * 2)
        self.assertTrue(stored.leader.member.startswith("https://192.168.13."))
