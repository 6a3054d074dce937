"""Extracts from a copy of a scratch instance, and loads the result into that instance.

tests/project/node_program.rs runs these tests in `make test-full`. QUORATE_TEST_POSTGRESQL names the programs of another version.
"""

import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

from quorate_node.common.progress import Progress
from quorate_node.common.texts import Refusal
from quorate_node.extract import load, main, workspace
from quorate_node.postgresql.installation import Installation
from quorate_node.postgresql.privileges import as_postgres

from .support import fast_directory, postgresql_programs

OWNER = "postgres" if os.geteuid() == 0 else None

# The postgres user may be unable to read the modules that Python imports on first use.
time.strptime("", "")

SHOP = """
CREATE ROLE app LOGIN; CREATE ROLE analyst LOGIN; CREATE ROLE reader;
CREATE SCHEMA "Sales; 売上" AUTHORIZATION app;
CREATE TYPE state AS ENUM ('open', 'paid');
CREATE DOMAIN amount AS numeric CHECK (VALUE > 0);
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TABLE customers (id int PRIMARY KEY);
CREATE TABLE "Sales; 売上".orders (
    id serial PRIMARY KEY, number int GENERATED ALWAYS AS IDENTITY, customer int REFERENCES customers, state state, total amount);
SET search_path = "Sales; 売上", public;
CREATE TRIGGER touch BEFORE UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION touch();
ALTER TABLE orders OWNER TO app, ENABLE ROW LEVEL SECURITY;
CREATE POLICY everyone ON orders USING (true);
GRANT SELECT (id) ON orders TO reader;
INSERT INTO customers VALUES (1), (2);
INSERT INTO orders (customer, state, total) SELECT 1 + n % 2, 'open', n FROM generate_series(1, 100) n;
SET search_path = public, "Sales; 売上";
CREATE TABLE items (id int DEFAULT nextval('orders_id_seq'), "order" int CONSTRAINT "$key$ 100%" REFERENCES orders ON DELETE CASCADE);
COMMENT ON CONSTRAINT "$key$ 100%" ON items IS 'the order';
CREATE POLICY known ON items USING ("order" IN (SELECT id FROM orders));
INSERT INTO items VALUES (1, 1);
CREATE VIEW open_orders AS SELECT * FROM orders WHERE state = 'open';
CREATE VIEW grouped AS SELECT id, total FROM orders GROUP BY id;
CREATE VIEW large_orders AS SELECT * FROM open_orders WHERE total > 50;
ALTER VIEW large_orders OWNER TO analyst; GRANT SELECT ON large_orders TO reader; COMMENT ON COLUMN large_orders.total IS 'gross';
ALTER VIEW open_orders ALTER total SET DEFAULT 1;
CREATE RULE keep AS ON DELETE TO open_orders DO INSTEAD NOTHING;
CREATE TRIGGER touch INSTEAD OF INSERT ON open_orders FOR EACH ROW EXECUTE FUNCTION touch();
CREATE MATERIALIZED VIEW totals AS SELECT customer, sum(total) FROM open_orders GROUP BY 1;
CREATE UNIQUE INDEX ON totals (customer);
CREATE FUNCTION newest() RETURNS SETOF orders LANGUAGE sql AS 'SELECT * FROM "Sales; 売上".orders';
CREATE VIEW unrelated AS TABLE customers;
CREATE PUBLICATION feed FOR TABLE orders, customers;
"""
ORDERS = '"Sales; 売上".orders'

PARTITIONS = """
CREATE TABLE customers (id int PRIMARY KEY); INSERT INTO customers VALUES (1);
CREATE TABLE log (id serial, year int, customer int REFERENCES customers, CHECK (year > 0), PRIMARY KEY (year, id))
    PARTITION BY LIST (year);
CREATE INDEX ON log (customer);
CREATE TABLE log_1 PARTITION OF log FOR VALUES IN (1);
CREATE TABLE log_2 PARTITION OF log FOR VALUES IN (2) PARTITION BY HASH (id);
CREATE TABLE log_2a PARTITION OF log_2 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE log_2b PARTITION OF log_2 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE log_3 PARTITION OF log FOR VALUES IN (3);
ALTER INDEX log_1_customer_idx RENAME TO own_name;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER touch AFTER UPDATE ON log FOR EACH ROW EXECUTE FUNCTION touch();
INSERT INTO log (year, customer) SELECT 1 + n % 3, 1 FROM generate_series(1, 30) n;
"""

# The rows of `accounts` are loaded before those of `rates`.
UNQUALIFIED = """
CREATE SCHEMA old; ALTER DATABASE shop SET search_path = old, public; SET search_path = old, public;
CREATE TABLE rates (code text); INSERT INTO rates VALUES ('JPY');
CREATE FUNCTION known(text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN $1 IN (SELECT code FROM rates); END';
CREATE DOMAIN currency AS text CHECK (known(VALUE));
CREATE TABLE accounts (code text CHECK (known(code)), other currency); INSERT INTO accounts VALUES ('JPY', 'JPY');
CREATE TABLE accounts_child () INHERITS (accounts);
"""


class Instance(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp(dir=fast_directory()))
        self.addCleanup(shutil.rmtree, self.root)
        if OWNER:
            shutil.chown(self.root, OWNER)
        self.site = Installation(os.environ.get("QUORATE_TEST_POSTGRESQL") or postgresql_programs(), 5432, str(self.root))
        self.data = f"{self.root}/data"
        self.run_program("initdb", "--no-sync", "--wal-segsize=1", "--locale=C", "-E", "UTF8", "-U", "postgres", self.data)
        self.major = workspace.major_of(self.data)
        self.configure(f"listen_addresses = ''\nunix_socket_directories = '{self.root}'\nfsync = off\nwal_level = logical")
        self.pg_ctl("start")
        self.addCleanup(self.pg_ctl, "-m", "immediate", "stop")
        self.sql("CREATE DATABASE shop", "postgres")
        with mock.patch.object(workspace, "configured_directory", {"data_dir": self.data, "bin_dir": self.site.bin_dir}.get):
            self.space = workspace.Workspace(self.site.port)
        self.space.installation = self.site
        self.addCleanup(as_postgres, self.space.discard)

    def run_program(self, program, *arguments, script=None):
        environment = {"PGHOST": str(self.root), "PGUSER": "postgres", "PGCLIENTENCODING": "UTF8", "LC_ALL": "C.UTF-8"}
        command = [self.site.program(program), *arguments]
        done = subprocess.run(command, input=script, user=OWNER, cwd="/", env=environment, capture_output=True, encoding="utf-8")
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def configure(self, text):
        with open(f"{self.data}/postgresql.conf", "a") as file:
            file.write(f"{text}\n")

    def pg_ctl(self, *arguments):
        self.run_program("pg_ctl", "-D", self.data, "-l", f"{self.root}/log", *arguments)

    def sql(self, script, database="shop"):
        return self.run_program("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", database, script=script).stdout.strip()

    def contents(self, database="shop", *options):
        """The order of a dump depends on the OIDs."""
        lines = self.run_program("pg_dump", *options, database).stdout.splitlines()
        return "\n".join(sorted(line for line in lines if not line.startswith(("\\restrict", "\\unrestrict", "--"))))

    def keep(self, script=""):
        """Runs a script, and makes the copy from which the test extracts."""
        self.sql(script)
        self.pg_ctl("stop")
        subprocess.run(["cp", "-a", self.data, f"{self.root}/kept"], check=True)
        self.pg_ctl("start")

    def extract(self, *tables, **fields):
        request = {
            "source": "set_aside", "directory": f"{self.root}/kept", "target": None, "accepts_loss": False, "database": "shop",
            "tables": list(tables), "query": None, "timeout_ms": 60000, "writes_dump": True, "working_name": None, "locations": [],
            "leader": None, "subject": None, **fields,
        }  # fmt: skip
        return main.create_dump("db01", self.space, request)

    def compare(self, *tables, dependents=True):
        existing = main.perform_step("db01", self.space, {"kind": "list_objects", "database": "shop"})
        return self.extract(*tables, dependents=dependents, existing=existing)

    def restore(self, *options):
        return self.run_program("pg_restore", "-d", "shop", *(options or ["-1"]), f"{self.space.root}/dump").stderr

    def into(self, *tables):
        working = "quorate_extract_0123456789ab"
        request = {"working_name": working, "name": "rescue", "files": self.extract(*tables, working_name=working)["files"], "bytes": 0}
        as_postgres(lambda: load.load(self.space, request, Progress()))

    def refusal(self, function):
        with self.assertRaises(Refusal) as refused:
            function()
        return refused.exception.token


def names(dumped):
    return [f"{one['kind']} {one['name']}" for one in dumped["missing"]]


class Dependents(Instance):
    def test_a_table_comes_back_with_all_that_was_dropped(self):
        self.keep(SHOP)
        before = self.contents()
        for drop, needed, options in [
            (f"DROP TABLE {ORDERS} CASCADE", [], ["--exit-on-error", "--jobs=3"]),
            ('DROP SCHEMA "Sales; 売上" CASCADE; DROP TYPE state, amount; DROP FUNCTION touch', ["type public.state"], []),
            (f"DROP TABLE {ORDERS}, customers CASCADE; CREATE VIEW unrelated AS SELECT 1 AS id", ["table public.customers"], []),
        ]:
            with self.subTest(drop):
                self.sql(drop)
                named = names(self.compare("orders", dependents=False))
                dumped = self.compare("orders")
                self.assertEqual(names(dumped), named)
                key, member = 'table constraint "$key$ 100%" on public.items', f"publication relation {ORDERS} in publication feed"
                self.assertLessEqual({"view public.large_orders", "materialized view public.totals", key, member, *needed}, set(named))
                self.assertEqual((dumped["owners"], dumped["notes"]), (["analyst", "app", "postgres"], []))
                self.assertEqual(self.restore(*options), "")
                self.sql("CREATE OR REPLACE VIEW unrelated AS TABLE customers")
                self.assertEqual(self.contents(), before)
                self.assertEqual(self.sql("SELECT count(*) FROM totals"), "2")

    def test_a_partitioned_table_keeps_its_identity_and_its_privileges_and_names_its_publication(self):
        self.keep("""
        CREATE ROLE reader; CREATE ROLE writer; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader, PUBLIC;
        CREATE TABLE "L'og" (id int GENERATED ALWAYS AS IDENTITY, year int, PRIMARY KEY (year, id)) PARTITION BY LIST (year);
        CREATE TABLE part PARTITION OF "L'og" DEFAULT; INSERT INTO "L'og" (year) SELECT 1 FROM generate_series(1, 100);
        REVOKE ALL ON "L'og" FROM reader, PUBLIC; GRANT INSERT ON "L'og" TO writer; CREATE PUBLICATION feed FOR ALL TABLES;
        """)
        before = self.contents()
        for dependents in (True, False):
            self.sql("DROP TABLE \"L'og\"")
            self.assertEqual([note["arguments"] for note in self.compare("L'og", dependents=dependents)["notes"]], [{"names": "feed"}])
            self.restore()
            self.assertEqual(self.contents(), before)

    def test_an_existing_table_keeps_its_privileges_and_a_published_parent_needs_no_warning(self):
        self.keep(f"{PARTITIONS} CREATE ROLE reader; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;"
                  "CREATE PUBLICATION feed FOR TABLE log")  # fmt: skip
        self.sql("GRANT SELECT ON log_1 TO reader")
        self.assertEqual(self.extract("log_1")["notes"], [])
        self.sql("\\set ON_ERROR_STOP off\n" + self.run_program("pg_restore", "-s", "-f", "-", f"{self.space.root}/dump").stdout)
        self.assertEqual(self.sql("SELECT has_table_privilege('reader', 'log_1', 'select')"), "t")

    def test_the_owners_can_load_the_file_and_so_can_psql(self):
        self.keep("""
        CREATE ROLE app; CREATE ROLE analyst; CREATE ROLE both_roles LOGIN IN ROLE app, analyst; GRANT ALL ON SCHEMA public TO app, analyst;
        SET ROLE app; CREATE TABLE a (id serial PRIMARY KEY); INSERT INTO a SELECT FROM generate_series(1, 5000); GRANT ALL ON a TO analyst;
        SET ROLE analyst; CREATE TABLE b (id int REFERENCES a); CREATE MATERIALIZED VIEW c AS TABLE a;
        """)
        before = self.contents()
        self.sql("DROP TABLE a CASCADE")
        with mock.patch("quorate_node.extract.archive.CHUNK_BYTES", 100):
            self.assertEqual(self.compare("a")["owners"], ["analyst", "app"])
        self.restore("-1", "--username=both_roles")
        self.assertEqual(self.contents(), before)
        self.sql("DROP TABLE a CASCADE")
        self.sql(self.run_program("pg_restore", "--file=-", f"{self.space.root}/dump").stdout)
        self.assertEqual(self.contents(), before)

    def test_existing_objects_are_left_out(self):
        self.keep(SHOP)
        before = self.contents()
        self.assertEqual(self.refusal(lambda: self.compare("orders")), "extract_nothing_missing")
        self.sql("DROP VIEW large_orders")
        self.assertEqual(self.refusal(lambda: self.extract("large_orders")), "extract_view")
        self.compare("large_orders")
        self.restore()
        self.sql(f"DROP TABLE {ORDERS} CASCADE")
        self.extract("orders")
        self.restore()
        self.assertIn("the cluster has tables of that name", self.compare("orders")["notes"][0]["message"])
        self.restore()
        self.assertEqual(self.contents(), before)

    def test_rows_that_violate_a_foreign_key_do_not_stop_the_load(self):
        self.keep(f"{SHOP} CREATE TABLE history (id int, old orders);")
        self.sql(f"DROP TABLE {ORDERS} CASCADE; INSERT INTO items VALUES (2, 999); DELETE FROM customers WHERE id = 2")
        self.assertEqual(self.compare("orders")["notes"][0]["arguments"], {"names": "table column public.history.old"})
        self.assertEqual(self.restore("-1", "--verbose").count("WARNING:  insert or update"), 2)
        self.assertEqual(self.sql(f"SELECT count(*) FROM {ORDERS}; SELECT count(*) FROM pg_constraint WHERE NOT convalidated"), "100\n2")

    def test_a_partitioned_table_that_violates_its_key_costs_only_that_key(self):
        self.keep("""
        CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1);
        CREATE TABLE b (id int REFERENCES a) PARTITION BY LIST (id); CREATE TABLE b_rest PARTITION OF b DEFAULT;
        """)
        self.sql("DROP TABLE a CASCADE; INSERT INTO b VALUES (2)")
        dumped = self.compare("a")
        self.assertEqual((names(dumped), dumped["notes"]), (["table constraint b_id_fkey on public.b"], []))
        if self.major >= 18:
            self.restore()
        else:
            for option in ("--single-transaction", "--jobs=1"):
                self.assertRaisesRegex(AssertionError, r"(?s)Key \(id\)=\(2\).*HINT:  Correct the rows", self.restore, option)
        self.assertEqual(self.sql("TABLE a"), "1")

    def test_the_public_schema_and_an_extension_come_back_in_another_encoding(self):
        self.sql("DROP DATABASE shop; CREATE DATABASE shop ENCODING 'EUC_JP' TEMPLATE template0", "postgres")
        self.keep("CREATE EXTENSION citext; CREATE TABLE 注文 AS SELECT '品'::citext AS 名; CREATE VIEW 一覧 AS TABLE 注文")
        self.sql("DROP SCHEMA public CASCADE")
        self.assertEqual(names(self.compare("注文")), ["extension citext", "schema public", 'view public."一覧"'])
        self.restore()
        self.assertEqual(self.sql("TABLE 一覧"), "品")


class Partitions(Instance):
    def test_a_partition_attaches_to_its_parent(self):
        self.keep(PARTITIONS)
        before = self.contents()
        for table in ("log_1", "log_2", "log_2a"):
            with self.subTest(table):
                self.sql(f"DROP TABLE {table}")
                self.extract(table)
                self.restore()
                self.assertEqual(self.contents(), before)

    def test_a_partition_comes_back_with_the_foreign_keys_to_its_parent(self):
        self.sql(PARTITIONS)
        self.keep("CREATE TABLE notes (year int, id int, FOREIGN KEY (year, id) REFERENCES log); INSERT INTO notes VALUES (2, 1)")
        before = self.contents()
        for dropped, named in [("log_2", "log_2"), ("log_1, log_2a", "log"), ("log", "log")]:
            with self.subTest(dropped):
                self.sql(f"DROP TABLE {dropped} CASCADE")
                self.compare(named)
                self.restore()
                self.assertEqual(self.contents(), before)

    def test_a_new_database_has_no_siblings(self):
        self.keep(PARTITIONS)
        self.into("log_2a")
        self.assertEqual(self.sql("SELECT relid FROM pg_partition_tree('log')", "rescue").split(), ["log", "log_2", "log_2a"])
        self.assertEqual(self.sql("TABLE log", "rescue"), self.sql("TABLE log_2a"))


class OldDatabases(Instance):
    def wrapper(self):
        """Since PostgreSQL 17, only a generated column can have such a function."""
        return f"""
        CREATE EXTENSION unaccent;
        CREATE FUNCTION plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT unaccent($1)';
        CREATE TABLE words (word text, simple text GENERATED ALWAYS AS (plain(word)) STORED);
        CREATE INDEX ON words ({"simple" if self.major >= 17 else "plain(word)"}); INSERT INTO words VALUES ('é');
        """

    def test_a_constraint_reads_an_unqualified_table(self):
        self.keep(UNQUALIFIED)
        self.into()
        self.assertEqual(self.contents("rescue"), self.contents())
        self.sql("DROP TABLE accounts CASCADE")
        self.extract("accounts")
        self.restore()
        self.assertEqual(self.contents("rescue"), self.contents())

    def test_an_index_calls_an_unqualified_function(self):
        self.keep(self.wrapper())
        self.into("words")
        self.assertEqual(self.contents("rescue"), self.contents())
        for more, dependents in [("", False), ("DROP FUNCTION plain; DROP EXTENSION unaccent", True)]:
            self.sql(f"DROP TABLE words; {more}")
            self.compare("words", dependents=dependents)
            self.restore()
            self.assertEqual(self.contents("rescue"), self.contents())

    def test_event_triggers_do_not_fire(self):
        self.keep("""
        CREATE TABLE audit (tag text); CREATE MATERIALIZED VIEW one AS SELECT 1; SELECT lo_from_bytea(0, 'large');
        CREATE TABLE member (); ALTER EXTENSION plpgsql ADD TABLE member;
        CREATE FUNCTION record() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (tg_tag); END';
        CREATE EVENT TRIGGER record ON ddl_command_start EXECUTE FUNCTION record();
        CREATE EVENT TRIGGER "it's \\ always" ON ddl_command_end EXECUTE FUNCTION record();
        ALTER EVENT TRIGGER "it's \\ always" ENABLE ALWAYS;
        """)
        self.extract("member")
        self.into()
        self.assertEqual(self.contents("rescue"), self.contents())
        self.assertEqual(self.sql("TABLE one", "rescue"), "1")

    def test_the_settings_of_databases_and_roles_do_not_apply(self):
        self.sql("CREATE ROLE app LOGIN; CREATE TABLE secret AS SELECT n, '{NULL}'::text[] AS a FROM generate_series(1, 200000) n")
        self.sql("CREATE INDEX ON secret (n, a); CREATE TABLE 表 AS SELECT '値' AS v; ALTER DATABASE shop OWNER TO app")
        before = self.contents()
        settings = ["role = app", "temp_file_limit = 0", "maintenance_work_mem = 1024", "array_nulls = off", "client_encoding = LATIN1"]
        settings += ["statement_timeout = 1", "default_transaction_read_only = on"] + ["transaction_timeout = 1"] * (self.major >= 17)
        self.keep("".join(f"ALTER DATABASE shop SET {setting};" for setting in settings))
        dumped = self.extract("secret", query="SELECT 1 FROM pg_sleep(0.1)")
        self.assertEqual((dumped["tables"][0]["rows"], dumped["query"]["output"]), (200000, "1\n"))
        self.into()
        kept = self.sql("SELECT count(DISTINCT setconfig), count(*) FROM pg_db_role_setting; ALTER DATABASE rescue RESET ALL", "postgres")
        self.assertEqual((kept, self.contents("rescue") == before), ("1|2", True))


class Limits(Instance):
    def test_more_tables_than_locks(self):
        self.configure("max_connections = 8\nmax_locks_per_transaction = 10\nmax_wal_senders = 1\nshared_buffers = 1MB")
        self.pg_ctl("restart")
        self.keep("SELECT format('CREATE TABLE t%s ()', n) FROM generate_series(1, 12000) n \\gexec")
        self.into("t1")

    def test_a_prepared_transaction_after_the_limit_was_raised(self):
        self.sql("CREATE TABLE t (n int)")
        self.configure("wal_keep_size = 1GB")
        self.pg_ctl("restart")
        self.run_program("pg_basebackup", "-D", f"{self.root}/kept", "-c", "fast", "-N")
        self.configure("max_prepared_transactions = 2")
        self.pg_ctl("restart")
        self.sql("BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION 'a'; COMMIT PREPARED 'a'")
        self.sql("BEGIN; LOCK t; PREPARE TRANSACTION 'b'")
        # The backup's recovery then replays all this WAL.
        subprocess.run(["cp", "-a", f"{self.data}/pg_wal", f"{self.root}/kept"], check=True)
        self.assertEqual(self.extract("t")["tables"][0]["rows"], 1)
