"""The hold of a delayed replica."""

import os
import time

from quorate_node.patroni import delayed

from .support import TestCase

DAY = 86400


class Hold(TestCase):
    def test_a_hold_expires_when_the_pending_commit_is_as_old_as_the_longest_delay(self):
        self.patch(delayed, "configured_directory", lambda _: self.directory)
        self.patch(delayed, "PATRONI_CONFIGURATION", self.write("patroni.yml", f"    recovery_min_apply_delay: {delayed.HELD_DELAY}\n"))
        for delay, days in [("'14400s'", 24), ("'604800s'", 17.85), ("7d", 17.85), ("'2073600s'", 0.85)]:
            self.patch(delayed, "HOLD", self.write("hold", delay))
            for age, is_effective in [(days - 0.1, True), (days + 0.1, False)]:
                os.utime(delayed.HOLD, (0, time.time() - age * DAY))
                hold = delayed.describe_hold()
                self.assertEqual(hold["is_effective"], is_effective, (delay, age))
                self.assertAlmostEqual(hold["seconds_left"] / DAY, 0.1 if is_effective else 0, 1)
