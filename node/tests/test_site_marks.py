"""The marks of two sites in a real repository."""

import contextlib
import json
import os
import shutil
from pathlib import Path
from unittest import mock

from quorate_node.backup import take
from quorate_node.common.texts import Refusal
from quorate_node.patroni import members
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.pgbackrest import site_mark
from quorate_node.pgbackrest.records import Records
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.sites import guard
from quorate_node.sites.guard import Verdict

from . import test_restore

TOKYO, OSAKA = "db01", "db04"


class Marks(test_restore.ScratchCluster):
    """The scratch cluster is tokyo's leader, which was never promoted. With another history file, it also stands for osaka's."""

    @contextlib.contextmanager
    def leader(self, member, promoted_at=0, timeline=1, has_site=True):
        settings = {members.PROMOTED_AT: promoted_at}
        history = Path(self.site.data, f"pg_wal/{timeline:08X}.history")
        if timeline > 1:
            as_postgres(lambda: history.write_text("1\t0/9000000\tno recovery target specified\n"))
        patroni = {"local_url": lambda: member, "get": lambda *_: settings, "saved_settings": lambda _: settings}
        with mock.patch.multiple(members, holds_primary_lock=lambda _: True, **patroni):
            with mock.patch.object(site_mark, "GUARD", self.site.configuration if has_site else "/nonexistent"):
                yield history
        history.unlink(missing_ok=True)

    def timer(self, *leader):
        with self.leader(*leader):
            as_postgres(lambda: site_mark.require_current(self.site))

    def verdict(self):
        with mock.patch("quorate_node.pgbackrest.site.Site", lambda *_: self.site), mock.patch.object(guard, "REPOSITORY_SECONDS", 60):
            return guard.ask_repository(0, [TOKYO])

    def pgbackrest(self, *arguments):
        return as_postgres(lambda: pgbackrest.run(self.site, *arguments))

    def failing(self, command, code):
        """Makes one command of pgBackRest fail."""
        real = pgbackrest.command

        def replaced(site, *arguments):
            return ["sh", "-c", f"exit {code}"] if command in arguments else real(site, *arguments)

        return mock.patch.object(pgbackrest, "command", replaced)

    def write_as_earlier_release(self, member, promoted_at, timeline):
        mark = {"system": members.system_identifier(self.site.data), "promoted_at": promoted_at, "timeline": timeline, "member": member}
        for name, text in (("leader", json.dumps(mark)), ("promoted", str(promoted_at))):
            as_postgres(lambda name=name, text=text: (self.root / f"repository/quorate-lab-{name}").write_text(f"{text}\n"))

    def upgrade(self):
        """A major upgrade gives the stanza another cluster, and the first expiry removes the former archive."""
        self.stop()
        Path(self.site.data).rename(self.root / "former")
        self.execute("initdb", "--no-sync", "--wal-segsize=1", "--locale=C", self.site.data)
        shutil.copy(self.root / "former/postgresql.conf", self.site.data)
        self.pgbackrest("--no-online", "stanza-upgrade")
        self.start()
        self.pgbackrest("check")

    def test_a_promotion_fences_the_other_site_and_outlives_an_expiry_and_an_upgrade(self):
        self.timer(TOKYO)
        self.assertEqual(self.verdict(), Verdict.ALLOWED)
        self.timer(OSAKA, 900, 12)
        self.assertEqual(self.verdict(), Verdict.REPLACED)
        self.pgbackrest("--type=full", "--repo1-retention-full=1", "backup")
        self.assertEqual(self.verdict(), Verdict.REPLACED)
        self.assertRaises(Refusal, self.timer, TOKYO)

        self.upgrade()
        self.assertRaises(Refusal, self.timer, TOKYO)
        with self.leader(OSAKA, 900, has_site=False):
            self.assertTrue(as_postgres(lambda: site_mark.record_timeline(self.site)))
        self.pgbackrest("--type=full", "--repo1-retention-full=1", "backup")
        self.assertEqual(len(list(self.root.glob("repository/archive/lab/*-*"))), 1)
        (self.root / "state/site-replaced").unlink()
        self.assertRaises(Refusal, self.timer, TOKYO)
        self.assertIn("\nstatus: ok", self.pgbackrest("--output=text", "--verbose", "verify"))

    def test_a_mark_that_is_missing_or_outdated_proves_nothing(self):
        self.assertEqual(self.verdict(), Verdict.UNVERIFIED)
        self.timer(TOKYO)
        failure = self.root / "state/site-mark-failure"
        with self.failing("repo-ls", 49):
            self.timer(TOKYO)
        self.assertIn("49", failure.read_text())

        with self.leader(OSAKA, 900, 12) as history:
            self.pgbackrest("archive-push", str(history))
        with self.failing("archive-push", 103):
            self.timer(OSAKA, 900, 12)
        self.assertIn("103", failure.read_text())
        self.assertEqual(self.verdict(), Verdict.UNVERIFIED)
        self.timer(OSAKA, 900, 12)
        self.assertFalse(failure.exists())
        self.assertEqual(self.verdict(), Verdict.REPLACED)

    def test_the_marks_of_an_earlier_release_count_until_they_are_superseded(self):
        self.timer(TOKYO)
        self.write_as_earlier_release(OSAKA, 900, 12)
        self.assertEqual(self.verdict(), Verdict.REPLACED)
        # A cluster without a second site takes the repository over, although it cannot overwrite these files.
        for has_site, expected in ((True, Verdict.REPLACED), (False, Verdict.ALLOWED)):
            with self.leader(TOKYO, has_site=has_site):
                self.assertTrue(as_postgres(lambda: site_mark.record_timeline(self.site)))
            self.assertEqual(self.verdict(), expected)
        self.timer(TOKYO)

        # A replaced site of the earlier release does not see the promotion, and keeps writing its own marks.
        self.timer(OSAKA, 1000, 12)
        self.write_as_earlier_release(TOKYO, 0, 2)
        self.assertEqual(self.verdict(), Verdict.REPLACED)

    def test_superseded_files_stay_superseded_after_damage_and_after_an_upgrade(self):
        self.write_as_earlier_release(OSAKA, 900, 12)
        with self.leader(TOKYO, has_site=False):
            as_postgres(lambda: site_mark.record_timeline(self.site))
            (mark,) = self.root.glob("repository/archive/lab/*/quorate-*")
            mark.write_bytes(b"")
            self.assertEqual(self.verdict(), Verdict.UNVERIFIED)
            as_postgres(lambda: site_mark.record_timeline(self.site))
            self.assertEqual(self.verdict(), Verdict.ALLOWED)
            self.upgrade()
            as_postgres(lambda: site_mark.record_timeline(self.site))
        self.pgbackrest("--type=full", "--repo1-retention-full=1", "backup")
        # Another node has no copy of the mark.
        (self.root / "state/site-mark").unlink()
        self.assertEqual(self.verdict(), Verdict.ALLOWED)

    def test_an_expiry_protects_an_intact_backup_from_before_an_upgrade(self):
        self.upgrade()
        self.pgbackrest("--type=full", "--no-expire-auto", "backup")
        report = json.loads(self.pgbackrest("--output=json", "info"))
        report[0]["backup"][-1]["error"] = True
        unreadable = [{"status": {"code": 99}}]
        Path(self.site.data, "patroni.dynamic.json").write_text("{}")
        for shown in (report, unreadable):
            with mock.patch.object(pgbackrest, "info", return_value=pgbackrest.parse_info(json.dumps(shown))) as info:
                with mock.patch.object(pgbackrest, "accepting_corrupt_pages", side_effect=AssertionError):
                    self.assertTrue(as_postgres(lambda: take.expire(self.site, Records(self.site, "place"), []) or info.called))

    def test_a_damaged_mark_in_an_encrypted_repository_is_written_again(self):
        shutil.rmtree(self.root / "repository/archive")
        shutil.rmtree(self.root / "repository/backup")
        configuration = Path(self.site.configuration)
        configuration.write_text(configuration.read_text().replace("[lab]", "repo1-cipher-type=aes-256-cbc\nrepo1-cipher-pass=x\n[lab]"))
        self.pgbackrest("stanza-create")
        self.timer(TOKYO)
        for length in (0, 40):
            os.truncate(next(self.root.glob("repository/archive/lab/*/quorate-*")), length)
            self.assertEqual(self.verdict(), Verdict.UNVERIFIED)
            self.timer(TOKYO)
            self.assertEqual(self.verdict(), Verdict.ALLOWED)
