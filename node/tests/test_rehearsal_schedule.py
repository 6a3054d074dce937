"""Which node performs a scheduled rehearsal, and when."""

import base64
import unittest

from quorate_node.backup.rehearsal_schedule import RETRY_SECONDS, TURN_SECONDS, Record, parse_view, turn

PREFIX = "/service/ha/"
DAY = 86400
NEVER = float("inf")


def view(**changes):
    """Returns a cluster with the leader db01 and the synchronous standby db02. A value of None removes a key."""
    keys = {f"members/{name}": '{"state": "running"}' for name in ("db01", "db02", "db03")}
    keys.update({"leader": "db01", "sync": '{"leader": "db01", "sync_standby": "db02"}', **changes})
    entries = [
        {"key": base64.b64encode((PREFIX + key).encode()).decode(), "value": base64.b64encode(value.encode()).decode(), "mod_revision": "9"}
        for key, value in keys.items()
        if value is not None
    ]
    return parse_view({"kvs": entries}, PREFIX)


def turns(cluster, record, interval=DAY, full=()):
    return [turn(cluster, record, node, interval, node not in full) for node in ("db01", "db02", "db03")]


class Schedule(unittest.TestCase):
    def test_the_record_is_read_with_its_revision(self):
        self.assertEqual(view()[:2], (None, 0))
        self.assertEqual(view(**{"quorate-rehearsal": "ok db03 100"})[:2], (Record("ok", "db03", 100), 9))
        self.assertEqual(view(**{"quorate-rehearsal": "damaged"})[:2], (None, 9))

    def test_the_asynchronous_replica_is_first_and_the_leader_has_no_turn(self):
        self.assertEqual(turns(view(), Record("waiting", "db02", 0)), [NEVER, TURN_SECONDS, 0])
        self.assertEqual(turns(view(), Record("ok", "db02", 0)), [NEVER, DAY + TURN_SECONDS, DAY])

    def test_no_node_has_a_turn_without_a_leader(self):
        self.assertEqual(turns(view(leader=None), Record("ok", "db03", 0)), [NEVER] * 3)

    def test_a_replica_that_is_not_running_is_skipped(self):
        for state in (None, '{"state": "creating replica"}'):
            self.assertEqual(turns(view(**{"members/db03": state}), Record("ok", "db03", 0)), [NEVER, DAY, NEVER])

    def test_a_replica_without_space_is_last(self):
        self.assertEqual(turns(view(), Record("ok", "db03", 0), full=["db03"]), [NEVER, DAY + TURN_SECONDS, DAY + 2 * TURN_SECONDS])

    def test_a_running_rehearsal_blocks_the_others_while_its_node_is_a_member(self):
        running = Record("running", "db03", 0)
        self.assertEqual(turns(view(), running), [NEVER, NEVER, RETRY_SECONDS])
        self.assertEqual(turns(view(**{"members/db03": None}), running), [NEVER, RETRY_SECONDS, NEVER])

    def test_a_failure_is_repeated_before_a_long_interval_ends(self):
        self.assertEqual(turns(view(), Record("failed", "db03", 0))[2], RETRY_SECONDS)
        self.assertEqual(turns(view(), Record("failed", "db03", 0), interval=60)[2], 60)
