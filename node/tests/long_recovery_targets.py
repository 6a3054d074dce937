"""A restore to a time gives the state at that time, although many statements change files before their commit record."""

import time

from quorate_node.pgbackrest import client as pgbackrest
from quorate_node.postgresql.privileges import as_postgres
from quorate_node.postgresql.sql import Server

from .test_restore import IS_ROOT, ScratchCluster, now

ROWS = "CREATE TABLE public.orders AS SELECT generate_series(1, 501)"
COUNT = "SELECT count(*) FROM public.orders"


class Targets(ScratchCluster):
    def sql_in(self, database, script, socket_dir=None):
        return as_postgres(lambda: Server(self.site, socket_dir).execute(script, database))

    def after_the_backup(self):
        # pgBackRest knows the end of the backup only to the second.
        time.sleep(1)
        return now()

    def value_at(self, target, query, database="postgres"):
        self.step("mark", target=target)
        self.step("prepare", target=target, purpose="rehearsal")
        value = self.sql_in(database, query, f"{self.site.data}.restored")
        self.step("discard")
        return value

    def test_the_target_is_the_end_of_the_backup_if_nothing_was_committed_since(self):
        self.sql("CREATE DATABASE quiet")
        self.sql_in("quiet", ROWS)
        as_postgres(lambda: pgbackrest.run(self.site, "backup"))
        target = self.after_the_backup()
        self.sql("DROP DATABASE quiet")
        self.assertEqual(self.value_at(target, COUNT, "quiet"), "501")

    def test_no_effect_of_the_first_later_statement_is_replayed(self):
        self.sql(f"""{ROWS}; CREATE SEQUENCE public.counter; SELECT setval('public.counter', 7);
            CREATE TABLE public.vacuumed AS SELECT generate_series(1, 5000); DELETE FROM public.vacuumed""")
        self.after_the_backup()
        for statement, query, expected in [
            ("SELECT setval('public.counter', 1000)", "SELECT last_value FROM public.counter", "7"),
            ("VACUUM public.vacuumed", "SELECT pg_relation_size('public.vacuumed') > 0", "t"),
            ("CREATE DATABASE later", "SELECT count(*) FROM pg_database WHERE datname = 'later'", "0"),
            ("TRUNCATE public.orders", COUNT, "501"),
        ]:
            with self.subTest(statement):
                target = now()
                self.sql(statement)
                self.assertEqual(self.value_at(target, query), expected)

    def test_a_tablespace_that_was_dropped_later_has_its_database(self):
        self.assertTrue(IS_ROOT, "only root can restore tablespaces")
        location = self.root / "space"
        as_postgres(location.mkdir)
        self.sql(f"CREATE TABLESPACE space LOCATION '{location}'")
        self.sql("CREATE DATABASE moved TABLESPACE space")
        self.sql_in("moved", ROWS)
        before_the_move = self.after_the_backup()
        self.sql("ALTER DATABASE moved SET TABLESPACE pg_default")
        before_the_drop = now()
        self.sql("DROP TABLESPACE space")
        query = f"SELECT ({COUNT}), pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'space'"
        for target in (before_the_move, before_the_drop):
            self.assertEqual(self.value_at(target, query, "moved"), f"501|{location}")
            self.assertEqual(list(location.iterdir()), [], "a rehearsal leaves no files")
