"""The trial start and the query for configuration errors, with a real server that listens on a Unix socket only."""

import json
import os
import pwd
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from quorate_node.checks import startup

from .support import PATIENCE, USER, fast_directory, postgresql_programs

SQL = (Path(__file__).parents[2] / "src/component/checks/startup/startup.sql").read_text(encoding="utf-8")

ACCOUNT = "postgres" if USER == "root" else USER


def as_server(function):
    return startup.as_account(ACCOUNT, lambda: {"result": function()}, PATIENCE)["result"]


class Startup(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.programs = os.environ.get("QUORATE_TEST_POSTGRESQL") or postgresql_programs()
        cls.home = Path(tempfile.mkdtemp(dir=fast_directory()))
        cls.addClassCleanup(shutil.rmtree, cls.home)
        shutil.chown(cls.home, ACCOUNT)
        cls.data = cls.home / "data"
        cls.run_program("initdb", "--no-sync", "--no-locale", "--wal-segsize=1", "-D", cls.data)
        (cls.data / "postgresql.conf").rename(cls.data / "postgresql.base.conf")
        main = f"include 'postgresql.base.conf'\nlisten_addresses = ''\nmax_connections = '20'\nunix_socket_directories = '{cls.home}'\n"
        as_server(lambda: (cls.data / "postgresql.conf").write_text(main + "recovery_target_timeline = 'latest'\n"))
        cls.run_program("pg_ctl", "start", "-D", cls.data, "-l", cls.home / "log", "-o", "--max_connections=20")
        cls.addClassCleanup(cls.run_program, "pg_ctl", "stop", "-D", cls.data, "-m", "immediate")
        # Patroni does this after a promotion.
        (cls.data / "postgresql.conf").write_text(main)

    @classmethod
    def run_program(cls, name, *arguments, text=""):
        command = [f"{cls.programs}/{name}", *map(str, arguments)]
        return as_server(lambda: subprocess.run(command, input=text, capture_output=True, encoding="utf-8", check=True).stdout)

    def obstacles(self):
        found = as_server(lambda: list(startup.server_obstacles(self.programs, str(self.data), str(self.home), PATIENCE)))
        self.assertEqual(list(self.home.glob(".quorate*")), [])
        return found

    def configuration(self):
        return json.loads(self.run_program("psql", "-XAtq", "-h", self.home, "-d", "postgres", text=SQL))[1]

    def effects(self):
        return [(error["parameter"], error["effect"]) for error in self.configuration()["errors"]]

    def append(self, name, text):
        self.doCleanups()
        path = self.data / name
        before = path.read_text()
        self.addCleanup(path.write_text, before)
        path.write_text(f"{before}{text}\n")

    def assert_rejected(self, words, outlasts_copy=False):
        [obstacle] = self.obstacles()
        self.assertIn(words, obstacle["error"])
        self.assertEqual((obstacle["kind"], obstacle["outlasts_copy"]), ("rejected", outlasts_copy))

    def test_a_healthy_server_has_no_obstacle_and_is_not_disturbed(self):
        self.append("postgresql.auto.conf", "work_mem = '9MB'\nwal_buffers = -1\nmy.own = 1\ndefault_text_search_config = 'public.app'")
        pid_file = (self.data / "postmaster.pid").read_text()
        self.assertEqual(self.obstacles(), [])
        self.assertEqual(self.configuration(), {"access_error": None, "missing_library": None, "errors": []})
        self.assertEqual((self.data / "postmaster.pid").read_text(), pid_file)

    def test_each_error_has_its_effect(self):
        for line, expected, error in [
            ("work_mem 1 2 3", (None, "blocks_reload"), "syntax error"),
            ("wrok_mem = 1", ("wrok_mem", "blocks_reload"), "wrok_mem"),
            ("include 'gone.conf'", (None, "blocks_reload"), "gone.conf"),
            ("work_mem = 'much'", ("work_mem", "blocks_start"), "much"),
            ("max_files_per_process = 'many'", ("max_files_per_process", "blocks_start"), "many"),
            ("lc_messages = 'xx_YY'", ("lc_messages", "blocks_start"), "xx_YY"),
            ("shared_preload_libraries = 'absent'", ("shared_preload_libraries", "needs_restart"), "absent"),
            ("max_files_per_process = 500", ("max_files_per_process", "needs_restart"), None),
            ("max_connections = 2", ("max_connections", "overridden"), None),
            ("default_tablespace = 'absent'", ("default_tablespace", "ignored"), None),
        ]:
            with self.subTest(line):
                self.append("postgresql.auto.conf", line)
                self.assertEqual(self.effects(), [expected])
                if error:
                    self.assert_rejected(error)
                else:
                    self.assertEqual(self.obstacles(), [])

    def test_a_parameter_that_was_removed_needs_a_restart(self):
        self.append("postgresql.base.conf", "")
        (self.data / "postgresql.base.conf").write_text("")
        self.assertIn(("shared_buffers", "needs_restart"), self.effects())

    def test_patroni_rewrites_its_own_file_before_a_start(self):
        self.append("postgresql.conf", "no such syntax")
        self.assertEqual((self.effects(), self.obstacles()), ([(None, "blocks_reload")], []))

    def test_a_missing_main_file_is_named(self):
        main = self.data / "postgresql.conf"
        self.addCleanup((self.home / "away").rename, main)
        main.rename(self.home / "away")
        self.assertEqual([error["file"] for error in self.configuration()["errors"]], [str(main)])

    def test_the_query_names_a_missing_library(self):
        for libraries, missing in [("", None), ("plpgsql, /nonexistent/x", None), ('plpgsql, "absent"', "absent")]:
            self.append("postgresql.auto.conf", f"shared_preload_libraries = '{libraries}'")
            self.assertEqual(self.configuration()["missing_library"], missing)

    def test_a_missing_certificate_outlasts_a_copy(self):
        self.append("postgresql.conf", "ssl = 'on'\nssl_cert_file = '/nonexistent/server.crt'")
        self.assert_rejected("/nonexistent/server.crt", outlasts_copy=True)

    def test_the_mode_of_the_data_directory(self):
        self.addCleanup(self.data.chmod, 0o700)
        self.data.chmod(0o755)
        self.assert_rejected(f'data directory "{self.data}" has invalid permissions')

    def test_a_base_file_that_is_missing_or_includes_itself(self):
        base = self.data / "postgresql.base.conf"
        self.append(base.name, "include 'postgresql.base.conf'")
        self.assertEqual([obstacle["kind"] for obstacle in self.obstacles()], ["base_file"])
        self.assertEqual([(error["file"], error["effect"]) for error in self.configuration()["errors"]], [(str(base), "blocks_reload")])
        self.addCleanup((self.home / "away").rename, base)
        base.rename(self.home / "away")
        self.assertEqual([obstacle["kind"] for obstacle in self.obstacles()], ["base_file"])
        self.assertEqual([(error["file"], error["effect"]) for error in self.configuration()["errors"]], [(str(base), "blocks_reload")])

    def test_without_the_trial_only_the_files_are_checked(self):
        def kinds():
            arguments = (self.programs, str(self.data), str(self.home), PATIENCE)
            return [one["kind"] for one in as_server(lambda: list(startup.server_obstacles(*arguments, skips_trial=True)))]

        self.append("postgresql.auto.conf", "shared_preload_libraries = 'missing'")
        self.assert_rejected("missing", outlasts_copy=False)
        self.assertEqual(kinds(), [])
        self.append("postgresql.base.conf", "include 'postgresql.base.conf'")
        self.assertEqual(kinds(), ["base_file"])

    def test_directories_that_only_a_start_opens(self):
        self.append("postgresql.auto.conf", "logging_collector = on\nlog_directory = '/nonexistent/logs'")
        self.assertEqual(self.obstacles(), [{"kind": "directory", "path": "/nonexistent/logs", "parameter": "log_directory"}])
        self.append("postgresql.auto.conf", "logging_collector = on\nlog_directory = 'logs'")
        self.assertEqual(self.obstacles(), [])
        self.append("postgresql.auto.conf", "unix_socket_directories = '/tmp, /nonexistent'")
        self.assertEqual([obstacle["path"] for obstacle in self.obstacles()], ["/nonexistent"])

    def test_files_and_links_as_the_account_sees_them(self):
        stray, link, rules = self.data / "notes", self.data / "pg_tblspc/16384", self.data / "pg_hba.conf"
        stray.touch(0o000)
        link.symlink_to("/nonexistent/space")
        rules.chmod(0o000)
        for undo in (stray.unlink, link.unlink, lambda: rules.chmod(0o600)):
            self.addCleanup(undo)
        found = {obstacle["kind"]: obstacle["path"] for obstacle in self.obstacles()}
        self.assertEqual(found, {"unwritable": str(rules), "unreadable": str(stray), "lost": "/nonexistent/space"})
        self.assertIn("Permission denied", self.configuration()["access_error"]["error"])

    def test_an_invalid_hba_rule(self):
        self.append("pg_hba.conf", "host all all nonsense")
        self.assertEqual(self.configuration()["access_error"]["file"], "pg_hba.conf")

    def test_a_tablespace_directory_of_the_leader(self):
        paths = [str(self.home), str(self.home / "new"), "/nonexistent/space"]
        found = as_server(lambda: startup.examine({"server": False, "tablespaces": paths, "files": []}, {}, PATIENCE))["obstacles"]
        self.assertEqual([(obstacle["path"], obstacle["can_create"]) for obstacle in found], [(paths[1], True), (paths[2], False)])

    def test_the_shared_memory_must_fit(self):
        meminfo = "MemTotal: 1048576 kB\nSwapTotal: 0 kB\nHugePages_Total: 0\nHugepagesize: 0 kB\nHugetlb: 204800 kB\n"
        for needed, huge_pages, available in [(1000, False, []), (2000, False, [1024]), (200, True, []), (201, True, [200])]:
            self.assertEqual([found["available_mb"] for found in startup.memory_obstacles(meminfo, needed, huge_pages)], available)

    def test_the_function_runs_as_the_account_and_its_error_is_raised(self):
        self.assertEqual(as_server(os.geteuid), pwd.getpwnam(ACCOUNT).pw_uid)
        with self.assertRaisesRegex(OSError, "/nonexistent"):
            as_server(lambda: os.stat("/nonexistent"))
