"""The steps of a change of the operating system, on a real server."""

import json
import os
import pwd
import shutil
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from quorate_node.collation import catalog, rebuild
from quorate_node.common.texts import Refusal
from quorate_node.patroni import configuration
from quorate_node.postgresql import side_copy
from quorate_node.postgresql.installation import Installation
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.postgresql.sql import Server
from quorate_node.release import rehearsal, standing, steps

from .support import fast_directory, postgresql_programs

USER = "postgres" if os.geteuid() == 0 else pwd.getpwuid(os.geteuid()).pw_name
PORT = 55434

ORDER, CLASSES, ICU = "utf8_order", "utf8_classes", "icu"

SCHEMA = """
SET search_path = public;
CREATE EXTENSION citext; CREATE EXTENSION pg_trgm; CREATE EXTENSION btree_gin;
CREATE COLLATION blind (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TYPE pair AS (n int, word text COLLATE "de-x-icu");
CREATE TYPE span AS RANGE (subtype = text, collation = "de-x-icu");
CREATE DOMAIN pairs AS pair[]; CREATE DOMAIN vector AS tsvector;
ALTER DATABASE "a 'b" SET standard_conforming_strings = off;
CREATE FUNCTION own(jsonb) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
CREATE TABLE t (n int, a text, c text COLLATE "C", g text COLLATE "de-x-icu", b text COLLATE blind, i citext, j jsonb, p pairs, s span,
    r int4range, v vector, small text GENERATED ALWAYS AS (lower(a)) STORED, twice int GENERATED ALWAYS AS (2 * n) STORED,
    CONSTRAINT filled CHECK (a <> ''), CONSTRAINT early CHECK (g < 'x'));
CREATE TABLE by_range (a text) PARTITION BY RANGE (a);
CREATE TABLE by_list (a text) PARTITION BY LIST (a);
"""

# Each index with the rules that it depends on.
INDEXES = {
    "(n)": [],
    "(c)": [],
    "(lower(c))": [],
    "(a text_pattern_ops)": [],
    "USING hash (a)": [],
    "USING gin (j)": [],
    "USING gin (v)": [],
    "(lower(r))": [],
    "(n) WHERE a = 'open'": [],
    "(a)": [ORDER],
    "(j)": [ORDER],
    "USING gin (a)": [ORDER],
    "(n) WHERE a < 'm'": [ORDER],
    "(n) WHERE (a, n) < ('m', 1)": [ORDER],
    "(n) WHERE a ILIKE 'm%'": [CLASSES],
    "USING hash (i)": [CLASSES],
    "USING gin (to_tsvector('simple', c))": [CLASSES],
    "USING gin (c gin_trgm_ops)": [CLASSES],
    "(lower(a))": [CLASSES, ORDER],
    "(own(j))": [CLASSES, ORDER],
    "(n) WHERE j @? '$.a'": [CLASSES],
    "USING hash (substring(a SIMILAR 'x' ESCAPE '#'))": [CLASSES],
    "(n) WHERE (n, g) > (1, 'a')": [ICU],
    "(n, g)": [ICU],
    "USING hash (b)": [ICU],
    "(n) WHERE b = 'x'": [ICU],
    "(p)": [ICU],
    "USING gist (s)": [ICU],
}


class RealServer(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(tempfile.mkdtemp(dir=fast_directory()))
        cls.addClassCleanup(shutil.rmtree, cls.root)
        shutil.chown(cls.root, USER)
        cls.data, cls.programs = f"{cls.root}/data", {"bin_dir": postgresql_programs(), "major": 0}
        cls.server = Server(Installation(postgresql_programs(), PORT, str(cls.root)))
        cls.execute("initdb", "--no-sync", "--locale=C.UTF-8", f"--username={USER}", cls.data)
        with open(f"{cls.data}/postgresql.conf", "a") as file:
            file.write(f"port = {PORT}\nlisten_addresses = ''\nunix_socket_directories = '{cls.root}'\nfsync = off\n")
        cls.execute("pg_ctl", "-D", cls.data, "-l", f"{cls.root}/log", "start")
        cls.addClassCleanup(cls.execute, "pg_ctl", "-D", cls.data, "-m", "immediate", "stop")

    @classmethod
    def execute(cls, program, *arguments):
        as_postgres(lambda: side_copy.run(cls.programs, program, *arguments))

    def setUp(self):
        self.server.execute('CREATE DATABASE "a \'b"')
        self.addCleanup(self.server.execute, 'DROP DATABASE "a \'b"')

    def sql(self, script):
        return self.server.execute(script, "a 'b")

    def test_each_object_has_the_rules_that_it_depends_on(self):
        self.sql(SCHEMA + "".join(f'CREATE INDEX "{index}" ON t {index};' for index in INDEXES))
        found = catalog.dependents(self.server)
        expected = {("index", f'public."{index}"'): rules for index, rules in INDEXES.items() if rules}
        expected[("partitioning", "public.by_range")] = [ORDER]
        expected[("constraint", "early ON public.t")] = [ICU]
        expected[("column", "public.t.small")] = expected[("column", "public.t.v")] = [CLASSES]
        self.assertEqual({(one["kind"], one["name"]): one["rules"] for one in found["objects"]}, expected)
        self.assertEqual(set(found["orders"]), {ORDER, ICU})
        self.assertFalse(found["has_stale_order"] or any(one["is_stale"] for one in found["objects"]))

    def test_a_database_without_connections_counts_as_affected(self):
        self.server.execute('ALTER DATABASE "a \'b" ALLOW_CONNECTIONS false')
        self.assertEqual([(one["kind"], one["database"]) for one in catalog.dependents(self.server)["objects"]], [("database", "a 'b")])

    def test_only_affected_and_stale_indexes_are_rebuilt(self):
        self.sql("""
            SET search_path = public;
            CREATE TABLE t (a text, g text COLLATE "de-x-icu");
            CREATE FUNCTION inner_one(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT $1';
            CREATE FUNCTION outer_one(text) RETURNS text IMMUTABLE LANGUAGE plpgsql SET search_path = public
                AS 'BEGIN RETURN inner_one($1); END';
            INSERT INTO t VALUES ('x', 'y');
            CREATE INDEX kept ON t (a); CREATE INDEX "fold :a \\x" ON t (outer_one(a)); CREATE INDEX stale ON t (g);
            UPDATE pg_collation SET collversion = '1' WHERE collname = 'de-x-icu';
            CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO t VALUES (tg_tag); END';
            CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION audit();
            ALTER EVENT TRIGGER audit ENABLE ALWAYS;
        """)
        rebuilt = "SELECT string_agg(relname, ',' ORDER BY relname) FROM pg_class WHERE oid <> relfilenode AND relnamespace = 2200"
        reported = []
        self.assertEqual(rebuild.rebuild(self.server, [CLASSES], (), lambda key, *_: reported.append(key))["failures"], [])
        self.assertEqual(self.sql(rebuilt), "fold :a \\x,stale")
        self.assertFalse(catalog.dependents(self.server)["has_stale_order"])
        self.assertEqual(self.sql("SELECT evtenabled FROM pg_event_trigger"), "A")
        rebuild.rebuild(self.server, [CLASSES], reported, lambda *_: self.fail("an index was rebuilt twice"))

    def test_a_duplicate_is_reported_and_keeps_the_old_version(self):
        self.sql("""
            SET search_path = public;
            CREATE TABLE t (g text COLLATE "de-x-icu"); INSERT INTO t VALUES ('same'), ('same'); CREATE INDEX twice ON t (g);
            UPDATE pg_index SET indisunique = true WHERE indexrelid = 'twice'::regclass;
            UPDATE pg_collation SET collversion = '1' WHERE collname = 'de-x-icu';
        """)
        with mock.patch.object(side_copy, "HBA", "local all all trust\n"), mock.patch.object(side_copy, "spare_bytes", lambda _: 1 << 40):
            rehearsed = as_postgres(lambda: rehearsal.rehearse(self.server, self.data, {"name": USER, "password": ""}, [ICU]))
        self.assertEqual(sorted(os.listdir(self.root)), [f".s.PGSQL.{PORT}", f".s.PGSQL.{PORT}.lock", "data", "log"])
        for result in (rehearsed, rebuild.rebuild(self.server, [ICU], (), lambda *_: None)):
            self.assertEqual([failure["name"] for failure in result["failures"]], ["public.twice"])
            self.assertRegex(result["failures"][0]["error"], r"^ERROR: .*\(same\) is duplicated")
        self.assertTrue(catalog.dependents(self.server)["has_stale_order"])

    def test_only_the_enabled_subscriptions_are_held_and_resumed(self):
        create = "CREATE SUBSCRIPTION {} CONNECTION 'host={} port=1' PUBLICATION p WITH (connect = false);"
        self.sql(create.format('"it\'s"', self.root) + create.format("off", self.root) + 'ALTER SUBSCRIPTION "it\'s" ENABLE;')
        drop = "ALTER SUBSCRIPTION {0} DISABLE; ALTER SUBSCRIPTION {0} SET (slot_name = NONE); DROP SUBSCRIPTION {0};"
        self.addCleanup(self.sql, drop.format('"it\'s"') + drop.format("off"))
        activity = catalog.activity(self.server)
        self.assertEqual(activity, {"work": [{"database": "a 'b", "subscriptions": ["it's"], "jobs": []}], "workers": [], "prepared": []})
        for is_enabled, expected in ((False, ""), (True, "it's")):
            catalog.set_work(self.server, activity["work"], is_enabled)
            self.assertEqual(self.sql("SELECT subname FROM pg_subscription WHERE subenabled"), expected)


class Marks(unittest.TestCase):
    def test_only_another_crossover_forgets_the_rebuilt_indexes(self):
        with tempfile.TemporaryDirectory() as root, mock.patch.multiple(steps, MARK=f"{root}/mark", REBUILT=f"{root}/rebuilt"):
            steps.write_mark({"id": "1", "is_complete": False})
            Path(steps.REBUILT).touch()
            for mark, is_kept in (({"id": "1", "is_complete": True}, True), ({"id": "2", "is_complete": False}, False)):
                steps.write_mark(mark)
                self.assertEqual((os.path.exists(steps.REBUILT), json.loads(steps.read(steps.MARK))), (is_kept, mark))


class Configuration(unittest.TestCase):
    RULES = "pg_hba:\n    # own\n    - 'local all postgres peer'"
    CLOSING = f"    - 'host all all all reject {standing.MARK}'\n"
    TEXT = f"postgresql:\n  {RULES}\n  pg_ident: []\n\ntags:\n  nofailover: false\n  nosync: false\n"

    def test_the_closing_rules_come_first_and_leave_no_trace(self):
        tags = "tags:\n  nofailover: false\n  nosync: false\n"
        closed = standing.changed(self.TEXT, tags + "  os_change: 'closed'\n", self.CLOSING)
        parsed = configuration.parse(closed)
        self.assertEqual(parsed["postgresql"]["pg_hba"], [f"host all all all reject {standing.MARK}", "local all postgres peer"])
        self.assertEqual(parsed["tags"]["os_change"], "closed")
        self.assertEqual(standing.changed(closed, tags + "  os_change: 'closed'\n", self.CLOSING), closed)
        self.assertEqual(standing.changed(closed, tags, ""), self.TEXT)

    def test_a_file_without_the_sections_is_refused(self):
        for old, new in (("tags:", "other:"), (self.RULES, "pg_hba: ['local all postgres peer']")):
            with self.assertRaises(Refusal):
                standing.changed(self.TEXT.replace(old, new), "tags: {}\n", self.CLOSING)
