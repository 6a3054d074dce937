"""Finds mistakes in the archive, and recovers to just before them, with the real PostgreSQL and pgBackRest.

These tests take minutes, so `python3 -m unittest` does not find them. tests/project/node_program.rs runs them in `make test-full`.
"""

import _strptime  # noqa: F401 (postgres may be unable to read the library of the Python that runs the tests)
import time
from unittest import mock

from quorate_node.common.progress import Progress
from quorate_node.common.texts import Refusal
from quorate_node.extract import find, workspace
from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.postgresql.sql import Server
from quorate_node.restore import target, wal_reader

from .test_restore import ScratchCluster, now

SCHEMA = """
CREATE TABLE public.orders (id serial PRIMARY KEY, note text DEFAULT 'new');
INSERT INTO public.orders SELECT FROM generate_series(1, 1000);
CREATE TABLE public.log (n int) PARTITION BY RANGE (n);
CREATE TABLE public.log_1 PARTITION OF public.log FOR VALUES FROM (0) TO (100);
CREATE TABLE public.log_2 PARTITION OF public.log FOR VALUES FROM (100) TO (200);
"""


class Find(ScratchCluster):
    """All tables of `SCHEMA` are newer than the backup."""

    def setUp(self):
        super().setUp()
        # Many records then continue in the next batch.
        for patch in (mock.patch.object(wal_reader, "BATCH_BYTES", 2 << 20), mock.patch.object(target, "RETRY_SECONDS", 0)):
            patch.start()
            self.addCleanup(patch.stop)
        self.sql(SCHEMA)
        # pgBackRest knows the end of the backup only to the second.
        time.sleep(1)
        self.since = now()

    def commit(self, script, database="postgres"):
        """Returns the ID of the transaction."""
        script = f"SET search_path = public; BEGIN; SELECT txid_current();\n{script}\nCOMMIT"
        return int(as_postgres(lambda: Server(self.site).execute(script, database)).split("\n")[0])

    def other_commit(self):
        """Returns a line for psql that commits in another session."""
        return f"\\! {self.site.program('psql')} -qc 'INSERT INTO public.log VALUES (1)'\n"

    def search(self, *tables, database="postgres", **fields):
        self.step("mark", target="find")
        with mock.patch.object(workspace, "configured_directory", {"data_dir": self.site.data, "bin_dir": self.site.bin_dir}.get):
            space = workspace.Workspace(self.site.port)
        request = {"target": self.since, "timeline": None, "accepts_loss": False, "database": database, "tables": tables, "locations": []}
        as_postgres(space.create)
        try:
            return find.search(self.site, space, {**request, **fields}, Progress())
        finally:
            as_postgres(space.discard)

    def found(self, *tables, used_copy=True, **fields):
        result = self.search(*tables, **fields)
        self.assertEqual(result["used_copy"], used_copy)
        keys = ("xid", "action", "tables", "inserted", "updated", "deleted")
        return [tuple(one[key] for key in keys)[: 6 if one["action"] == "changed" else 3] for one in result["transactions"]]

    def restore_before(self, xid, timeline=None):
        self.step("mark", target="before")
        found = self.step("locate", xid=xid, timeline=timeline)
        resolution = {"options": f"--before {xid}", "limit": found["limit"]}
        self.step("prepare", target=found["time"], timeline=found["timeline"], purpose="replace", resolution=resolution)
        return found

    def copy(self, script):
        return self.sql(script, f"{self.site.data}.restored")

    def test_changed_rows_of_an_existing_table_need_no_copy(self):
        updated = self.commit("UPDATE orders SET note = 'a'; SAVEPOINT a; DELETE FROM orders WHERE id < 11; SAVEPOINT b;"
                              "DELETE FROM orders; ROLLBACK TO b;")  # fmt: skip
        self.sql("BEGIN; DELETE FROM public.orders; ROLLBACK; BEGIN; TRUNCATE public.orders; ROLLBACK; TRUNCATE public.log")
        copied = self.commit("COPY orders (note) FROM PROGRAM 'seq 70000';")
        inserted = self.commit("INSERT INTO orders SELECT FROM generate_series(1, 60000);")
        expected = [(updated, 0, 1000, 10), (copied, 70000, 0, 0), (inserted, 60000, 0, 0)]
        self.assertEqual(self.found("orders", used_copy=False), [(xid, "changed", ["public.orders"], *rows) for xid, *rows in expected])
        with self.assertRaises(Refusal) as refused:
            self.search("order")
        self.assertEqual(refused.exception.token, "find_no_table")

    def test_a_rewrite_is_no_mistake_but_the_changes_before_it_are_found(self):
        deleted = self.commit("DELETE FROM orders WHERE id > 500;")
        self.sql("VACUUM FULL public.orders; CLUSTER public.orders USING orders_pkey; REINDEX TABLE public.orders; VACUUM FULL pg_class")
        self.sql("ALTER TABLE public.orders ALTER id TYPE bigint")
        updated = self.commit("UPDATE orders SET note = 'b';")
        truncated = self.commit("TRUNCATE orders RESTART IDENTITY;")
        self.sql("CREATE TABLE public.scratch AS SELECT 1; BEGIN; CREATE TABLE public.never (n int); DROP TABLE public.never; COMMIT")
        scratch, dropped = self.commit("DROP TABLE scratch;"), self.commit("SAVEPOINT a; DROP TABLE orders;")
        self.sql("CREATE TABLE public.orders (n int)")
        name = ["public.orders"]
        ends = [(truncated, "truncated", name), (dropped, "dropped", name)]
        self.assertEqual(self.found("orders"), [(deleted, "changed", name, 0, 0, 500), (updated, "changed", name, 0, 500, 0), *ends])
        self.assertEqual(self.found(), [ends[0], (scratch, "dropped", ["public.scratch"]), ends[1]])

    def test_a_partitioned_table_stands_for_its_partitions(self):
        inserted = self.commit("INSERT INTO log SELECT generate_series(0, 199);")
        one, both = self.commit("TRUNCATE log_1;"), self.commit("TRUNCATE log;")
        partition, whole = self.commit("DROP TABLE log_2;"), self.commit("DROP TABLE log;")
        expected = [
            (inserted, "changed", ["public.log"], 200, 0, 0), (one, "truncated", ["public.log_1"]), (both, "truncated", ["public.log"]),
            (partition, "dropped", ["public.log_2"]), (whole, "dropped", ["public.log"]),
        ]  # fmt: skip
        self.assertEqual(self.found("log"), expected)

    def test_a_truncation_names_all_its_tables(self):
        self.commit("CREATE TABLE items (order_id int REFERENCES orders);")
        self.commit("TRUNCATE log;")
        emptied = self.commit("TRUNCATE orders CASCADE;")
        self.assertEqual(self.found("orders"), [(emptied, "truncated", ["public.items", "public.orders"])])

    def test_a_locked_parent_does_not_stand_for_one_truncated_partition(self):
        emptied = self.commit("LOCK TABLE log; TRUNCATE log_1;")
        self.assertEqual(self.found("log_1"), [(emptied, "truncated", ["public.log_1"])])

    def test_a_table_is_followed_through_a_detach_a_swap_and_a_rewrite(self):
        inserted = self.commit("INSERT INTO log SELECT generate_series(0, 199);")
        deleted = self.commit("DELETE FROM orders WHERE id > 100;")
        self.commit("ALTER TABLE log DETACH PARTITION log_2; CREATE TABLE copy (LIKE orders);")
        self.commit("ALTER TABLE orders RENAME TO old; ALTER TABLE copy RENAME TO orders;")
        dropped, emptied = self.commit("DROP TABLE log_2, old;"), self.commit("TRUNCATE orders; ALTER TABLE orders ALTER id TYPE bigint;")
        result = self.search("log", "orders")
        expected = [(inserted, 200, ["public.log"]), (deleted, 900, ["public.orders"]), (dropped, 0, ["public.log_2", "public.old"])]
        self.assertEqual([(one["xid"], one["inserted"] + one["deleted"], one["tables"]) for one in result["transactions"]], expected)
        self.assertIn(str(emptied), [note["arguments"].get("xid") for note in result["notes"]])

    def test_a_database_that_was_closed_first_is_listed(self):
        self.sql("CREATE DATABASE shop; ALTER DATABASE shop ALLOW_CONNECTIONS false; DROP DATABASE shop")
        self.assertEqual([one[1] for one in self.found(database="shop")], ["dropped_database"])

    def test_a_dropped_database_is_whole_before_its_transaction(self):
        self.sql("CREATE DATABASE shop; CREATE DATABASE other")
        inserted = self.commit("CREATE TABLE items AS SELECT 1 AS n LIMIT 0; INSERT INTO items VALUES (1), (2);", "shop")
        self.sql("DROP DATABASE other; DROP DATABASE shop")
        changed, dropped = self.found("items", database="shop")
        self.assertEqual((changed, dropped[1]), ((inserted, "changed", ["public.items"], 2, 0, 0), "dropped_database"))
        self.restore_before(dropped[0])
        self.assertEqual(self.copy("\\connect shop\nSELECT count(*) FROM public.items"), "2")

    def test_a_restore_has_every_commit_before_the_transaction_and_then_the_id_is_ambiguous(self):
        self.sql("SELECT pg_switch_wal() FROM generate_series(1, 2); CHECKPOINT;\n" * 12)
        mistake = self.commit(f"INSERT INTO orders SELECT FROM generate_series(1, 100); DELETE FROM orders;\n{self.other_commit()}")
        rolled_back = int(self.sql("BEGIN; SELECT txid_current(); INSERT INTO public.log VALUES (2); ROLLBACK"))
        self.sql("INSERT INTO public.log VALUES (3); SELECT pg_switch_wal(); CHECKPOINT;\n" * 12)
        self.assertEqual(self.restore_before(mistake)["omitted_commits"], 0)
        self.assertEqual(self.copy("SELECT count(*), (SELECT sum(n) FROM public.log) FROM public.orders"), "1000|1")
        for unknown in (rolled_back, rolled_back + 1000, 3):
            self.assertEqual(self.refusal("locate", xid=unknown, timeline=None), "xid_unknown")
        self.replace_data()
        reused = next(xid for xid in iter(lambda: self.commit("INSERT INTO log VALUES (4);"), None) if xid > rolled_back)
        self.step("mark", target="before")
        self.assertEqual(self.refusal("locate", xid=reused, timeline=None), "xid_ambiguous")
        self.assertEqual([self.step("locate", xid=reused, timeline=number)["timeline"] for number in (1, 2)], [1, 2])
        self.assertEqual(self.step("locate", xid=mistake, timeline=None)["timeline"], 1)
        self.assertEqual(self.found("orders", timeline=1), [(mistake, "changed", ["public.orders"], 100, 0, 1100)])
        self.assertEqual(self.found("orders", used_copy=False), [])

    def test_setval_is_not_replayed_and_the_commits_after_it_are_counted(self):
        mistake = self.commit(f"SELECT setval('orders_id_seq', 1); DELETE FROM orders;\n{self.other_commit()}")
        self.assertEqual(self.restore_before(mistake)["omitted_commits"], 1)
        self.assertEqual(self.copy("SELECT last_value >= 1000 FROM public.orders_id_seq"), "t")

    def test_a_transaction_that_began_before_the_period_has_all_its_rows(self):
        self.sql("SELECT pg_switch_wal(); CHECKPOINT;\n" * 6)
        wait = f"SELECT pg_switch_wal(); CHECKPOINT;\n{self.other_commit()}" * 6
        script = f"BEGIN; SELECT txid_current(); DELETE FROM public.orders; {wait} SET timezone = UTC; SELECT clock_timestamp(); COMMIT"
        xid, *_, since = self.sql(script).split("\n")
        since = f"{since.removesuffix('+00'):0<26}+00"
        self.assertEqual(self.found("orders", used_copy=False, target=since), [(int(xid), "changed", ["public.orders"], 0, 0, 1000)])

    def test_a_gap_ends_the_search_only_with_consent(self):
        deleted = self.commit("DELETE FROM orders;")
        self.step("mark", target="first")
        self.commit("INSERT INTO log VALUES (1);")
        segment = self.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
        as_postgres(lambda: pgbackrest.run(self.site, "check"))
        next(self.root.glob(f"repository/archive/lab/*/*/{segment}-*")).unlink()
        with mock.patch("quorate_node.restore.steps.gaps.close"):
            with self.assertRaises(Refusal) as refused:
                self.search("orders")
            self.assertEqual((refused.exception.token, refused.exception.values[1]), ("find_unreadable", segment))
            self.assertEqual([one[0] for one in self.found("orders", used_copy=False, accepts_loss=True)], [deleted])
