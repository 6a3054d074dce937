"""The health queries, and the clients for etcd, HAProxy and PostgreSQL that they use."""

import base64
import errno
import hmac
import json
import os
import re
import subprocess
import types
from unittest import mock

from quorate_node import protocol, serve
from quorate_node.checks import probe
from quorate_node.etcd import client as etcd
from quorate_node.etcd import control as etcd_control
from quorate_node.haproxy.client import Haproxy
from quorate_node.patroni import client as patroni
from quorate_node.patroni import configuration
from quorate_node.postgresql import client as postgresql

from .support import PATIENCE, USER, TestCase, http_response
from .test_examples import EXAMPLES, validate

STAT = b"""# pxname,svname,qcur,scur,slim,status,lastchg,check_status,check_code,addr,check_desc,
primary,FRONTEND,,2,100,OPEN,,,,,,
primary,db1,0,2,,UP,61,L7OK,200,192.0.2.11:5432,"Layer7, passed",

"""


class EtcdTest(TestCase):
    def setUp(self):
        super().setUp()
        self.tcp = self.server(http_response("tcp"))
        self.member = etcd.Etcd(f"http://{self.tcp.address}", self.path("etcd.sock"), PATIENCE)

    def test_the_socket_gets_a_signed_token(self):
        self.write("token.key", "key")
        unix = self.server(http_response("unix"), self.path("etcd.sock"))
        self.assertEqual(self.member.request("/health")["text"], "unix")
        header, claims, signature = re.search(rb"Authorization: (\S+)", unix.received(1)[0])[1].split(b".")
        self.assertEqual(json.loads(base64.urlsafe_b64decode(claims + b"=="))["username"], "root")
        self.assertEqual(base64.urlsafe_b64decode(signature + b"=="), hmac.digest(b"key", header + b"." + claims, "sha256"))
        self.assertEqual(self.tcp.requests, [])

    def test_the_network_gets_no_token(self):
        self.write("token.key", "key")
        self.assertEqual(self.member.request("/health")["text"], "tcp")
        self.assertNotIn(b"Authorization", self.tcp.received(1)[0])

    def test_a_link_in_place_of_the_key_is_not_followed(self):
        os.symlink(self.write("other", "secret"), self.path("token.key"))
        with self.assertRaises(OSError) as raised:
            self.member.request("/health")
        self.assertEqual(raised.exception.errno, errno.ELOOP)

    def test_a_login_returns_no_token(self):
        unix = self.server(http_response('{"token": "abc"}'), self.path("etcd.sock"))
        self.assertEqual(self.member.test_login("patroni", "secret"), {"status": 200, "text": "", "secure": False})
        self.assertEqual(json.loads(unix.received(1)[0].partition(b"\r\n\r\n")[2]), {"name": "patroni", "password": "secret"})

    def test_a_password_does_not_cross_the_network_when_the_socket_disappears(self):
        self.server(b"", self.path("etcd.sock"))
        self.patch(self.member, "root_token", lambda: os.unlink(self.path("etcd.sock")))
        with self.assertRaises(FileNotFoundError):
            self.member.test_login("patroni", "secret")
        self.assertEqual(self.tcp.requests, [])

    def test_a_voter_without_patroni_takes_the_login_from_the_request(self):
        unix = self.server(http_response("{}"), self.path("etcd.sock"))
        access = {"login": {"name": "patroni", "password": "secret"}, "key_prefix": "/service/ha"}
        operation = {"kind": "enable_auth", "access": access}
        request = {"url": self.member.url, "socket": self.member.socket, "seconds": PATIENCE, "operation": operation}
        validate(request, protocol.EtcdRequest)
        self.assertEqual(etcd_control.perform(request), "done")
        self.assertIn(b'{"name": "patroni", "password": "secret"}', b"".join(unix.received(11)))

    def test_a_peer_that_refuses_the_connection_is_unreachable(self):
        closed = self.closed_port()
        self.assertEqual(etcd.unreachable_peers([self.tcp.address, closed], PATIENCE), [closed])


class HaproxyTest(TestCase):
    def test_stat_selects_fields_by_name(self):
        server = self.server(STAT, self.path("admin.sock"))
        frontend, backend = Haproxy(server.path, PATIENCE).stat()
        self.assertEqual((frontend["svname"], frontend["slim"], frontend["addr"]), ("FRONTEND", "100", ""))
        self.assertEqual((backend["status"], backend["check_code"], backend["addr"]), ("UP", "200", "192.0.2.11:5432"))
        self.assertEqual(server.received(1), [b"show stat\n"])

    def test_a_refusal_is_not_an_empty_table(self):
        with self.assertRaisesRegex(OSError, "Permission denied"):
            Haproxy(self.server(b"Permission denied\n\n", self.path("admin.sock")).path, PATIENCE).stat()

    def test_a_closed_connection_is_not_an_empty_table(self):
        client = Haproxy(self.server(b"", self.path("admin.sock")).path, PATIENCE)
        for query in (client.stat, client.processes):
            with self.assertRaisesRegex(OSError, "without a response"):
                query()


class PostmasterTest(TestCase):
    def setUp(self):
        super().setUp()
        self.patch(postgresql, "SOCKET_DIRECTORY", self.directory)

    def test_only_a_running_server_without_a_signal_file_is_a_primary(self):
        with subprocess.Popen([self.program("postgres", "echo; read -r line")], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            server.stdout.readline()
            self.write(".s.PGSQL.5433.lock", f"{server.pid}\n{self.directory}\n1700000000\n5433\n")
            self.assertEqual((postgresql.runs_as_primary(5433), postgresql.runs_as_primary(5432)), (True, False))
            for name in ("standby.signal", "recovery.signal"):
                self.write(name, "")
                self.assertFalse(postgresql.runs_as_primary(5433))
                os.unlink(self.path(name))
        self.assertFalse(postgresql.runs_as_primary(5433))

    def test_a_stale_or_empty_lock_file_is_not_a_primary(self):
        for content in (f"{os.getpid()}\n{self.directory}\n", ""):
            self.write(".s.PGSQL.5432.lock", content)
            self.assertFalse(postgresql.runs_as_primary(5432))


class ProbeTest(TestCase):
    def setUp(self):
        super().setUp()
        self.patch(patroni, "is_installed", lambda: True)
        http = self.server(http_response('{"role": "primary"}'))
        self.request = {
            "seconds": PATIENCE,
            "program_seconds": PATIENCE,
            "etcd": {"url": f"http://{http.address}", "socket": self.path("etcd.sock"), "data_directory": self.directory, "login": None},
            "patroni_url": f"http://{http.address}",
            "haproxy": {
                "admin_socket": self.server(STAT, self.path("admin.sock")).path,
                "master_socket": self.server(b"#<PID> <type>\n", self.path("master.sock")).path,
                "address": "127.0.0.1",
                "ports": [],
            },
            "vip": "127.0.0.1",
            "data_directories": [self.directory, self.path("missing")],
            "units": [],
            "tcp_retries": False,
            **dict.fromkeys(["database", "backups", "network", "write_test", "client", "logs", "repository", "runtime", "startup"]),
            "certificates": {},
        }
        validate(self.request, protocol.ProbeRequest)

    def psql(self, script):
        """Replaces psql with a script, which finds its input in $input."""
        path = self.program("psql", f"input=$(cat)\n{script}")
        self.program("setpriv", 'shift 3; exec "$@"')
        self.patch(postgresql, "psql_path", lambda: path)

    def test_postgresql_says_whether_a_replica_of_patroni_3_0_streams(self):
        self.patch(configuration, "PATRONI_CONFIGURATION", self.write("patroni.yml", f"postgresql:\n  data_dir: {self.directory}\n"))
        self.write("postmaster.pid", f"100\n{self.directory}\n1700000000\n5444\n")
        for version, psql, state in [
            ("3.0.2", '[ "$PGPORT" = 5444 ] && echo streaming', "streaming"),
            ("3.0.2", "echo starting", "running"),
            ("3.0.2", "exit 2", "unknown"),
            ("3.0.4", "echo streaming", "running"),
        ]:
            self.psql(psql)
            api = self.server(http_response(json.dumps({"state": "running", "role": "replica", "patroni": {"version": version}})))
            results = probe.collect({**self.request, "patroni_url": f"http://{api.address}"})
            member = json.loads(results["patroni"]["ok"]["text"])
            self.assertEqual(member.get("replication_state", member["state"]), state, (version, psql))

    def test_the_response_of_patroni_is_recorded_before_a_query_that_can_hang(self):
        run, recorded = probe.Probe(self.request), {}
        self.patch(patroni, "with_replication_state", lambda status, *_: recorded.update(run.results) or status)
        api = self.server(http_response('{"state": "running", "role": "primary"}'))
        status = run.patroni_status(patroni.Patroni(f"http://{api.address}", PATIENCE))
        self.assertEqual(recorded, {"patroni": {"ok": status}})

    def test_a_failed_rewind_is_found_in_both_spellings(self):
        self.program("systemctl", "echo invocation")
        for word in ("healthy", "healty"):
            self.program("journalctl", f"echo '10:00 ERROR: Failed to rewind from {word} primary: db01'; echo 'pg_rewind: error: no WAL'")
            self.assertEqual(patroni.rejoin_failure(), {"rewind": "no WAL"}, word)

    def test_healthy_services_answer_every_basic_query(self):
        results = probe.collect(self.request)
        self.assertEqual({name: result for name, result in results.items() if "ok" not in result}, {})
        self.assertEqual(results["patroni"]["ok"], {"status": 200, "text": '{"role": "primary"}', "secure": False})
        self.assertEqual((results["vip"]["ok"], results["etcd_data"]["ok"], len(results["disks"]["ok"])), (True, False, 1))
        # quorate's tests parse this example, so it must have what the program really sends.
        self.assertEqual(results.keys(), json.loads((EXAMPLES / "probe_basic.json").read_text())["response"]["probe"].keys())

    def test_a_witness_answers_without_patroni(self):
        self.patch(patroni, "is_installed", lambda: False)
        witness = {**self.request, **dict.fromkeys(["patroni_url", "haproxy", "vip"])}
        results = serve.dispatch({"probe": witness}, PATIENCE)["probe"]
        self.assertEqual(results.keys(), json.loads((EXAMPLES / "probe_witness.json").read_text())["response"]["probe"].keys())

    def test_a_proxy_without_a_vip_tests_no_peers(self):
        tests = {"vip_port": None, "etcd_peers": [], "firewall_rules": None}
        proxy = {**self.request, **dict.fromkeys(["patroni_url", "etcd", "vip"]), "network": tests}
        self.assertEqual(probe.collect(proxy).keys(), {"haproxy", "haproxy_processes", "haproxy_watcher", "disks"})

    def test_a_node_that_gains_the_database_role_reports_its_other_services(self):
        self.patch(patroni, "is_installed", lambda: False)
        self.patch(probe, "CURRENT_GENERATION", self.path("current"))
        self.patch(probe, "PATRONI_CONFIGURATION", self.path("patroni.yml"))
        self.assertEqual(serve.dispatch({"probe": self.request}, PATIENCE), "no_patroni")
        self.write("current", "")
        self.assertIn("ok", serve.dispatch({"probe": self.request}, PATIENCE)["probe"]["etcd_health"])
        self.write("patroni.yml", "")
        self.assertEqual(serve.dispatch({"probe": self.request}, PATIENCE), "no_patroni")

    def test_a_service_that_is_down_is_an_error(self):
        self.request["patroni_url"] = f"http://{self.closed_port()}"
        os.unlink(self.path("admin.sock"))
        results = probe.collect(self.request)
        self.assertEqual(results["patroni_cluster"], {"error": "Connection refused"})
        self.assertEqual(results["haproxy"], {"error": "No such file or directory"})
        self.assertIn("ok", results["etcd_health"])

    def test_a_query_that_hangs_or_has_a_bug_is_an_error(self):
        run = probe.Probe(self.request)
        # The time is up as soon as the two other queries have ended.
        self.patch(probe, "time", types.SimpleNamespace(monotonic=lambda: run.patience if len(run.results) == 2 else 0))
        hanging = Haproxy(self.hanging_server(self.path("hanging.sock")).path, PATIENCE)
        self.assertEqual(
            run.run({"bug": lambda: {}["key"], "empty": list, "hangs": hanging.stat}),
            {"hangs": {"error": f"no response within {run.patience} s"}, "bug": {"error": "KeyError: 'key'"}, "empty": {"ok": []}},
        )

    def test_a_busy_host_gets_more_time_to_run_a_program_but_a_hang_is_reported(self):
        # The other queries may take one second in all.
        request = {**self.request, "seconds": 0, "programs": {"options": {"etcd": "--version"}, "is_thorough": False}}
        self.program("systemctl", "sleep 1.2")
        self.assertEqual(probe.collect(request)["programs"], {"ok": {"obstacles": [], "interpreter_links": []}})
        self.program("systemctl", "exec sleep 60")
        self.assertRegex(probe.collect({**request, "program_seconds": 1})["programs"]["error"], "no response within")

    def test_a_program_that_hangs_is_named(self):
        etcd_program = self.program("etcd", "exec sleep 60")
        self.program("systemctl", f"echo Id=etcd.service; echo 'ExecStart={{ path={etcd_program} ; }}'; echo User={USER}")
        request = {**self.request, "seconds": 2, "program_seconds": 8, "programs": {"options": {"etcd": "-v"}, "is_thorough": True}}
        obstacle = {"kind": "untested_program", "service": "etcd", "error": "no response within 8 s"}
        self.assertEqual(probe.collect(request)["programs"], {"ok": {"obstacles": [obstacle], "interpreter_links": []}})

    def test_a_failing_disk_is_not_left_out(self):
        failure = mock.Mock(side_effect=OSError(errno.EIO, "Input/output error"))
        with mock.patch.multiple(os, stat=failure, listdir=failure), self.assertRaisesRegex(OSError, "Input/output"):
            probe.disks([self.directory])

    def test_a_program_that_fails_or_hangs_is_an_error(self):
        self.program("systemctl", "echo 'Failed to connect to bus' >&2; exit 1")
        self.assertEqual(probe.collect({**self.request, "units": ["etcd.service"]})["units"], {"error": "Failed to connect to bus"})
        self.psql("exec sleep 60")
        with self.assertRaisesRegex(OSError, "no response within"):
            postgresql.Postgresql(5432, 0.05, 1).run("SELECT 1")

    def test_a_slow_scan_gets_the_time_of_a_program(self):
        self.psql("""case "$* $input" in
            *"list"*) echo '["connectable", "61 62"]' ;;
            *%62*) sleep 3; echo 'psql: error: connection failed: FATAL: no' >&2; exit 2 ;;
            *) sleep 3 ;;
        esac""")
        query = {"port": 5432, "sql": "list", "parameters": "", "contents": "SELECT 1;\n"}
        slow = probe.Probe({**self.request, "seconds": 2, "program_seconds": 60, "database": query})
        self.assertIn('["scan_failed", "b", "FATAL: no"]', slow.run({"postgresql": lambda: slow.database(query)})["postgresql"]["ok"])

    def test_a_database_that_fails_does_not_hide_the_others(self):
        # The databases are a, b and c.
        self.psql("""case "$* $input" in
            *"list"*) echo '["connectable", "61 62 63"]' ;;
            *%62*) echo 'psql: error: connection failed: FATAL: no' >&2; exit 2 ;;
            *) echo "[\\"scanned\\", \\"$4\\"]" ;;
        esac""")
        rows = probe.Probe(self.request).database({"port": 5432, "sql": "list", "parameters": "", "contents": "SELECT 1;\n"})
        self.assertEqual(
            [json.loads(row) for row in rows.splitlines()[1:]],
            [["scanned", "postgresql:///%61"], ["scan_failed", "b", "FATAL: no"], ["scanned", "postgresql:///%63"]],
        )
