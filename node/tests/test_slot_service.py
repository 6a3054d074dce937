"""The decisions of node/quorate_node/patroni/slots.py. The lab tests run the program against PostgreSQL."""

import contextlib
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from quorate_node.patroni import slots as service

from .test_restore import ScratchCluster

service.STRANDED_SECONDS = 0

PERMANENT = {"slots": {"db02": {"member": True}, "barman": {}, "quorate_cdc": {"mirror_of": "cdc"}}}
DATABASES = {"db02": None, "barman": None, "manual": None, "cdc": "app", "quorate_cdc": "app", "manual_logical": "app"}


class Recorder(service.Maintainer):
    """Records the dropped slots and the statements, and sends none."""

    def __init__(self, data, version):
        super().__init__(Path(data), "", version)
        self.dropped = set()
        self.statements = []
        self.decodes = self.has_logical_wal = True

    def leader_can_decode(self):
        return self.has_logical_wal

    def is_decodable(self, slot):
        return self.decodes

    def execute(self, statement, *arguments, **options):
        self.statements.append(statement)

    def drop(self, server, slot, reason):
        self.dropped.add(slot.name)

    def play(self, dynamic=PERMANENT, nofailover=False, standby=True, streaming=True, databases=DATABASES, **changed):
        """Runs the tasks of one round, and returns the slots that were dropped so far."""
        fields = {"pid": None, "streaming": False, "lost": False, "failover": True, "xmin": 0, "catalog_xmin": 0, **changed}
        slots = {name: service.Slot(name, database, restart=1, position=1, **fields) for name, database in databases.items()}
        server = service.Server(standby, standby and streaming, 1, 0, 1000, "", None, slots, promoted_at=500)
        configuration = service.Configuration.parse(dynamic, nofailover)
        for task in self.tasks(server, configuration).values():
            task()
        return self.dropped


class Decisions(unittest.TestCase):
    def recorder(self, version="4.1.5"):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        return Recorder(directory.name, version)

    def test_a_replica_keeps_the_copies_that_patroni_advances(self):
        for version in ["3.2.2", "4.1.5", ""]:
            self.assertEqual(self.recorder(version).play(), set())

    def test_a_tagged_replica_keeps_only_manual_slots(self):
        self.assertEqual(self.recorder().play(nofailover=True), {"db02", "barman", "cdc", "quorate_cdc"})

    def test_physical_copies_are_dropped_if_they_are_frozen(self):
        for version, fields in [("3.0.2", {}), ("3.2.2", {"xmin": 700}), ("4.1.5", {"catalog_xmin": 700})]:
            self.assertEqual(self.recorder(version).play(**fields), {"db02", "barman"})

    def test_a_possible_leader_and_an_active_slot_are_spared(self):
        for state in [{"standby": False}, {"streaming": False}, {"pid": 42}]:
            self.assertEqual(self.recorder("3.0.2").play(nofailover=True, xmin=700, **state), set())

    def test_a_retired_copy_is_dropped_once_it_is_inactive(self):
        recorder = self.recorder()
        recorder.play()
        self.assertEqual(recorder.play({}, pid=42), set())
        self.assertEqual(recorder.play({}), {"db02", "barman", "cdc", "quorate_cdc"})

    def test_a_mirror_that_apply_creates_again_survives_until_it_is_listed(self):
        recorder, mirror, now = self.recorder(), {"quorate_cdc": "app"}, service.time.time()
        recorder.play(standby=False, databases=mirror)
        recorder.play({}, standby=False, databases={})
        with mock.patch.object(service.time, "time", return_value=now + 600):
            self.assertEqual(recorder.play({}, standby=False, databases=mirror), set())
            with mock.patch.object(service.time, "monotonic", return_value=service.time.monotonic() + 61):
                self.assertEqual(recorder.play({}, standby=False, databases=mirror), {"quorate_cdc"})

    def test_an_invalid_mirror_without_its_original_stays(self):
        self.assertEqual(self.recorder().play(standby=False, databases={"quorate_cdc": "app"}, lost=True), set())

    def test_a_missing_mirror_starts_at_the_position_of_its_original(self):
        copy = "pg_copy_logical_replication_slot('cdc', 'quorate_cdc')"
        for state, expected in [({"standby": False}, 1), ({"standby": False, "lost": True}, 0), ({}, 0)]:
            recorder = self.recorder()
            recorder.play(databases={"cdc": "app"}, **state)
            self.assertEqual(sum(copy in statement for statement in recorder.statements), expected, state)

    def test_a_mirror_that_would_leave_out_changes_is_not_used_on_a_replica_and_is_reported_on_a_leader(self):
        for standby, decodes, expected in [(True, True, (1, set())), (True, False, (0, set())), (False, False, (1, {"cdc"}))]:
            recorder = self.recorder()
            recorder.decodes = decodes
            recorder.play(standby=standby, databases={"quorate_cdc": "app"})
            self.assertEqual((sum("pg_copy" in statement for statement in recorder.statements), recorder.skipped), expected)

    def test_a_promotion_before_the_mirror_was_copied_is_reported(self):
        nothing, mirror = {"databases": {}}, {"databases": {"quorate_cdc": "app"}}
        stopped = {"streaming": False}
        for rounds, expected in [
            ([nothing, nothing, nothing | stopped], 1),
            ([nothing, nothing, mirror | stopped], 0),
            ([nothing | stopped, nothing | stopped], 0),
        ]:
            recorder = self.recorder()
            for state in [*rounds, mirror | {"standby": False}]:
                recorder.play(**state)
            self.assertEqual(sum("origin_create('quorate_skipped_cdc')" in statement for statement in recorder.statements), expected)

    def test_a_slot_that_the_former_leader_could_not_create_is_not_reported(self):
        recorder = self.recorder()
        recorder.has_logical_wal = False
        for standby in [True, True, False]:
            recorder.play(standby=standby, databases={})
        self.assertEqual(recorder.statements, [])

    def test_a_trial_is_repeated_after_a_change_of_the_mirror_a_pause_or_a_promotion(self):
        recorder = self.recorder()
        with mock.patch.object(recorder, "is_decodable", return_value=False) as trial:
            for catalog_xmin, now, standby in [(5, 0, True), (5, 1, True), (6, 2, True), (6, 40, True), (6, 41, False)]:
                with mock.patch.object(service.time, "monotonic", return_value=now):
                    recorder.play(databases={"quorate_cdc": "app"}, catalog_xmin=catalog_xmin, standby=standby)
        self.assertEqual(trial.call_count, 4)

    def test_a_trial_that_fails_does_not_leave_a_leader_without_the_slot(self):
        missing, other = service.MissingFileError, service.ServerError
        for standby, error, expected in [(True, missing, (1, set())), (True, other, (0, set())), (False, other, (1, {"cdc"}))]:
            recorder = self.recorder()
            with mock.patch.object(recorder, "is_decodable", side_effect=error), contextlib.suppress(other):
                recorder.play(standby=standby, databases={"quorate_cdc": "app"})
            self.assertEqual((sum("pg_copy" in statement for statement in recorder.statements), recorder.skipped), expected)

    def test_only_the_first_request_after_a_promotion_can_show_skipped_changes(self):
        for was_standby, requests, expected in [(True, [None, 501, 600], 1), (True, [None, 500, 600], 0), (False, [600], 0)]:
            recorder = self.recorder()
            recorder.play(standby=was_standby)
            for requested in requests:
                recorder.play(standby=False, requested=requested)
            self.assertEqual(sum("origin_create('quorate_skipped_cdc')" in statement for statement in recorder.statements), expected)

    def test_a_copy_that_needs_missing_wal_is_replaced(self):
        for error, expected in [(service.MissingFileError, {"cdc"}), (service.ServerError, set())]:
            recorder = self.recorder()
            with mock.patch.object(recorder, "follow", side_effect=error), contextlib.suppress(service.ServerError):
                recorder.play()
            self.assertEqual(recorder.dropped, expected)

    def test_only_a_consumer_whose_request_was_checked_is_disconnected(self):
        for pid, expected in [(42, "active_pid = 42"), (None, "active_pid = 0")]:
            recorder = self.recorder()
            recorder.play(standby=False, failover=False, pid=pid)
            (statement,) = (statement for statement in recorder.statements if "pg_terminate_backend" in statement)
            self.assertTrue(statement.endswith(expected), statement)


class Decoding(ScratchCluster):
    def slot(self):
        query = "SELECT concat_ws(' ', restart_lsn - '0/0', confirmed_flush_lsn - '0/0') FROM pg_replication_slots"
        restart, position = map(int, self.sql(query).split())
        return service.Slot("cdc", "postgres", None, False, False, False, 0, 0, restart, position)

    def test_a_slot_without_its_saved_snapshots_cannot_decode_until_the_open_transactions_have_ended(self):
        Path(self.site.data, "pg_hba.conf").write_text("local all all trust\n")
        maintainer = service.Maintainer(Path(self.site.data), f"{self.root}/.s.PGSQL.5432")
        with mock.patch.object(service, "read", return_value=self.site.bin_dir):
            self.assertFalse(maintainer.leader_can_decode())
            self.sql("ALTER SYSTEM SET wal_level = logical")
            self.stop()
            self.start()
            self.assertTrue(maintainer.leader_can_decode())
        advance = "CHECKPOINT; SELECT pg_replication_slot_advance('cdc', pg_current_wal_lsn());"
        self.sql("SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')")
        self.assertTrue(maintainer.is_decodable(self.slot()))
        # A transaction without WAL of its own lets the slot restart at a moment at which it is open.
        with contextlib.closing(service.Connection(maintainer.socket_path, "postgres")) as session:
            session.query("BEGIN; SELECT txid_current()")
            self.sql(advance * 2)
            session.query("COMMIT")
        self.assertTrue(maintainer.is_decodable(self.slot()))
        for snapshot in Path(self.site.data, "pg_logical/snapshots").iterdir():
            snapshot.unlink()
        self.assertFalse(maintainer.is_decodable(self.slot()))
        self.sql(advance * 2)
        self.assertTrue(maintainer.is_decodable(self.slot()))
