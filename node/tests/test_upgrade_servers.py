"""The steps of a major upgrade that need real servers. pg_upgrade also accepts the same version on both sides."""

import os
import pwd
import shutil
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from quorate_node.collation import catalog
from quorate_node.postgresql import side_copy
from quorate_node.postgresql.installation import Installation
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.postgresql.sql import Server
from quorate_node.upgrade import checks, collations, instance, readiness
from quorate_node.upgrade.layout import Layout

from .support import fast_directory, postgresql_programs

USER = "postgres" if os.geteuid() == 0 else pwd.getpwuid(os.geteuid()).pw_name
PORT = 55433


class OldCluster(unittest.TestCase):
    """A running primary as a migration leaves it: initdb has created another role than the one that quorate uses."""

    def setUp(self):
        self.root = Path(tempfile.mkdtemp(dir=fast_directory()))
        self.addCleanup(shutil.rmtree, self.root)
        shutil.chown(self.root, USER)
        old, new = ({"bin_dir": path, "major": major, "data_dir": f"{self.root}/old"} for path, major in self.versions())
        self.setup, self.data = {"role": "leader", "old": old, "new": new, "port": PORT}, old["data_dir"]
        self.site = Installation(old["bin_dir"], PORT, str(self.root))
        for patch in (
            mock.patch.object(instance, "installation", lambda _, version: Installation(version["bin_dir"], PORT, str(self.root))),
            mock.patch.object(side_copy, "HBA", "local all all trust\n"),
        ):
            patch.start()
            self.addCleanup(patch.stop)
        self.execute("initdb", "--no-sync", "--locale=C", "--encoding=UTF8", "--username=first user", self.data)
        with open(f"{self.data}/postgresql.conf", "a") as file:
            file.write(f"port = {PORT}\nlisten_addresses = ''\nunix_socket_directories = '{self.root}'\nwal_level = logical\nfsync = off\n")
        self.addCleanup(self.stop)
        self.start()
        as_postgres(lambda: Server(self.site, role="first user").execute('CREATE ROLE :"name" LOGIN SUPERUSER', name=USER))
        Path(self.data, "pg_hba.conf").write_text(f'local all "{USER}" peer\nlocal all all scram-sha-256\n')
        self.sql("SELECT pg_reload_conf(); CREATE TABLE public.kept AS SELECT 7 AS n")

    def versions(self):
        return [(postgresql_programs(), int(postgresql_programs().split("/")[4]))] * 2

    def execute(self, program, *arguments):
        as_postgres(lambda: side_copy.run(self.setup["old"], program, *arguments))

    def start(self):
        self.execute("pg_ctl", "-D", self.data, "-l", f"{self.root}/log", "start")

    def stop(self):
        if side_copy.is_running(self.data):
            self.execute("pg_ctl", "-D", self.data, "stop")

    def sql(self, script):
        return as_postgres(lambda: Server(self.site).execute(script))

    def upgrade(self, inspect):
        """Checks and upgrades the cluster, and calls `inspect` with the new server."""
        layout, files = Layout(self.setup, None), [Path(self.data, name) for name in ("pg_hba.conf", "pg_ident.conf")]
        before = [path.read_text() for path in files]
        self.setup["install_user"] = as_postgres(lambda: instance.find_install_user(self.setup))

        def prepare():
            obstacles, objects = checks.prepare(self.setup, layout, runs_check=True)
            return [str(one.values) for one in obstacles], objects, collations.at_risk(Server(self.site))

        obstacles, self.affected, at_risk = as_postgres(prepare)
        self.assertEqual(obstacles, [])
        self.assertEqual([path.read_text() for path in files], before)
        self.stop()

        def run():
            instance.upgrade_unchanged(self.setup, layout.old, layout.staged, at_risk)
            with side_copy.running(self.setup["new"], layout.staged) as server:
                return inspect(server)

        return as_postgres(run)


class ChangedCollations(OldCluster):
    """Both sides have one library here, so the old cluster gets other versions."""

    OUTDATE = "UPDATE pg_collation SET collversion = '1' WHERE collname = 'de-x-icu';"
    STATE = """
        SELECT string_agg(datname || '=' || datconnlimit, ',' ORDER BY datname), (SELECT count(*) FROM pg_db_role_setting)
        FROM pg_database WHERE datname !~ '^template'
    """
    FILES = "SELECT json_object_agg(relname, relfilenode) FROM pg_class WHERE relnamespace = 2200 AND relkind = 'i'"

    def create(self, database, options, script):
        self.sql(f"CREATE DATABASE {database} TEMPLATE template0 ENCODING UTF8 {options}")
        as_postgres(lambda: Server(self.site).execute(f"SET search_path = public; {script}", database))

    def test_their_databases_are_closed_until_the_indexes_are_rebuilt(self):
        table = 'CREATE TABLE t (plain text {}, n int UNIQUE); CREATE INDEX words ON t (plain);'
        self.create("named", "CONNECTION LIMIT 7", table.format('COLLATE "de-x-icu"') + self.OUTDATE)
        self.create("same", "", table.format('COLLATE "en-x-icu"'))
        outdate = "UPDATE pg_database SET datcollversion = '1' WHERE datname = 'whole'"
        self.create("whole", "LOCALE_PROVIDER icu ICU_LOCALE 'de'", table.format("") + outdate)

        def inspect(server):
            def files():
                return {(db, *one) for db in ("named", "same", "whole") for one in server.select(self.FILES, db).items()}

            closed, before = server.execute(self.STATE), files()
            failures = collations.rebuild_and_open(server)["failures"]
            rebuilt = sorted(f"{database}.{name}" for database, name, _ in files() - before)
            return closed, failures, rebuilt, server.execute(self.STATE), catalog.dependents(server)["has_stale_order"]

        closed, failures, rebuilt, opened, is_stale = self.upgrade(inspect)
        self.assertEqual([(one["database"], one["name"]) for one in self.affected], [("named", "public.words"), ("whole", "public.words")])
        self.assertEqual(closed, "named=0,postgres=-1,same=-1,whole=0|2")
        self.assertEqual((failures, rebuilt, is_stale), ([], ["named.words", "whole.words"], False))
        self.assertEqual(opened, "named=7,postgres=-1,same=-1,whole=-1|0")

    def test_a_subscription_waits_for_the_rebuild_and_a_database_without_indexes_stays_open(self):
        subscribe = "CREATE SUBSCRIPTION {} CONNECTION 'host=/nonexistent' PUBLICATION p WITH (connect = false);"
        table = 'CREATE TABLE t (word text COLLATE "de-x-icu" {});'
        self.create("named", "", table.format("UNIQUE") + subscribe.format("active") + subscribe.format("idle") + self.OUTDATE)
        self.create("plain", "", table.format("") + self.OUTDATE)
        server, enabled = Server(self.site), "SELECT string_agg(subname, ',') FROM pg_subscription WHERE subenabled"
        self.sql("UPDATE pg_subscription SET subenabled = true WHERE subname = 'active'")
        as_postgres(lambda: collations.close_stale(server, collations.at_risk(server)))
        self.assertEqual((self.sql(self.STATE).partition("|")[0], self.sql(enabled)), ("named=0,plain=-1,postgres=-1", ""))
        as_postgres(lambda: collations.rebuild_and_open(server))
        self.assertEqual((self.sql(self.STATE), self.sql(enabled)), ("named=-1,plain=-1,postgres=-1|0", "active"))

    def test_a_duplicate_keeps_the_database_closed_until_it_is_removed(self):
        script = """
            CREATE TABLE t (n int, word text COLLATE "de-x-icu"); INSERT INTO t VALUES (1, 'same'), (2, 'same');
            CREATE INDEX twice ON t (word); UPDATE pg_index SET indisunique = true WHERE indexrelid = 'twice'::regclass;
        """
        self.create("named", "", script + self.OUTDATE)

        def inspect(server):
            def attempt():
                return [one["name"] for one in collations.rebuild_and_open(server)["failures"]], collations.is_closed(server)

            first = attempt()
            server.execute("DELETE FROM public.t WHERE n = 2", "named")
            return [*first, *attempt()]

        self.assertEqual(self.upgrade(inspect), [["public.twice"], True, [], False])


class Upgrade(OldCluster):
    def test_the_new_cluster_has_the_first_superuser_and_the_new_parameters(self):
        self.setup["new_parameters"] = {"cluster_name": "it's new"}
        query = "SELECT rolname, n, current_setting('cluster_name') FROM pg_authid, public.kept WHERE oid = 10"
        self.assertEqual(self.upgrade(lambda server: server.execute(query)), "first user|7|it's new")

    def test_only_the_value_of_a_switch_or_a_choice_is_tested(self):
        values = [("jit", "off"), ("jit", "later"), ("xmloption", "other"), ("role", "unknown")]
        errors = as_postgres(lambda: [checks.value_error(Server(self.site), *value) for value in values])
        self.assertEqual([error is not None for error in errors], [False, True, True, False])

    def test_the_parameter_of_a_function_is_tested_and_its_hint_removes_it(self):
        self.sql("""CREATE FUNCTION public."F"(n int) RETURNS int LANGUAGE sql SET jit = off AS 'SELECT 1'""")
        self.sql("UPDATE pg_proc SET proconfig = '{jit=off,removed=on}' WHERE proname = 'F'")
        server = Server(self.site)
        (found,) = as_postgres(lambda: [one.values for one in checks.missing_parts(99, server, server, [server.select(checks.CONTENTS)])])
        self.assertEqual(found[1:], ["removed", 'ROUTINE postgres.public."F"(n integer)'])
        self.sql(f"ALTER {found[2]} RESET ALL")

    def test_the_fallback_gets_an_invalid_slot_for_its_own_and_for_a_later_one(self):
        self.sql("SELECT pg_create_logical_replication_slot('own', 'test_decoding')")
        self.stop()
        as_postgres(lambda: Path(self.data, "standby.signal").touch())
        databases = {"own": "postgres", "later": "postgres", "elsewhere": "unknown"}
        slots = [{"name": name, "database": database, "plugin": "test_decoding"} for name, database in databases.items()]
        for _ in range(2):
            self.assertEqual(as_postgres(lambda: readiness.invalidate_slots(self.setup, slots)), ["elsewhere"])
        self.start()
        self.execute("pg_ctl", "-D", self.data, "promote")
        for name in ("own", "later"):
            with self.assertRaisesRegex(OSError, "can no longer"):
                self.sql(f"SELECT pg_logical_slot_peek_changes('{name}', NULL, 1)")
