"""The ownership of a backup repository, with the real PostgreSQL and pgBackRest. Each test plays several clusters on one server."""

import json
import os
import threading
import time
from pathlib import Path
from unittest import mock

from quorate_node.common.texts import Refusal
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.pgbackrest import owner
from quorate_node.postgresql.privileges import as_postgres

from .test_restore import ScratchCluster


class Ownership(ScratchCluster):
    def refusal_with(self, settings):
        """Returns why a cluster with this dynamic configuration may not write, or None."""
        Path(self.site.data, "patroni.dynamic.json").write_text(json.dumps(settings))
        try:
            as_postgres(lambda: owner.require(self.site))
        except Refusal as refusal:
            return refusal.token
        return None

    def take_over(self, seconds=0.1):
        with mock.patch.multiple(owner, QUIET_SECONDS=seconds, POLL_SECONDS=0.1):
            return as_postgres(lambda: owner.settings_after_restore(self.site))

    def test_only_the_latest_claim_writes(self):
        successor = self.take_over()
        self.assertIsNone(self.refusal_with(successor))
        self.assertEqual(self.refusal_with({}), "repository_taken")
        self.assertRaises(Refusal, as_postgres, lambda: pgbackrest.run(self.site, "expire"))

        promoted_site = {"quorate_site_promoted_at": successor[owner.CLAIMED_AT] + 1}
        self.assertIsNone(self.refusal_with(promoted_site))
        self.assertEqual(self.refusal_with(successor), "repository_taken")

    def test_a_copy_stays_one_but_can_write_to_another_repository(self):
        (self.root / "read-only").touch()
        copy = self.take_over()
        self.assertRaises(Refusal, as_postgres, lambda: pgbackrest.run(self.site, "backup"))
        (self.root / "read-only").unlink()
        self.assertEqual(self.refusal_with(copy), "repository_of_original")
        self.site.options["repo1-path"] = "/elsewhere"
        self.assertIn("stanza-create", pgbackrest.command(self.site, "stanza-create"))

    def test_a_running_owner_is_noticed_although_the_clocks_differ(self):
        def age(seconds):
            for path in self.root.glob("repository/archive/**/*"):
                os.utime(path, (time.time() - seconds,) * 2)

        self.stop()
        age(7200)
        write = threading.Timer(2, age, [7100])
        write.start()
        self.addCleanup(write.join)
        with self.assertRaises(Refusal) as refused:
            self.take_over(seconds=60)
        self.assertEqual(refused.exception.token, "owner_is_running")
