"""The health queries. They run in parallel, and change nothing but their rows of the probe table.

Each query yields `{"ok": value}` or `{"error": text}`: a service that does not respond is never reported as empty.
"""

from __future__ import annotations

import json
import os
import threading
import time
from functools import partial
from importlib import import_module

from ..common import network, process, systemd
from ..common.errors import describe
from ..common.lock import LOCK_HOLDER
from ..etcd import client as etcd
from ..haproxy.client import Haproxy
from ..patroni import client as patroni
from ..patroni.configuration import PATRONI_CONFIGURATION, configured_directory
from ..postgresql.psql import SqlError
from . import archive_probe

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from ..common.rest import HttpReply
    from ..postgresql.client import Postgresql
    from ..protocol import CertificateFault, DatabaseQuery, EtcdQuery, HealthQuery, ProbeRequest, QueryResult, Rejoin

    Queries = dict[HealthQuery, Callable[[], object]]

PATRONI_HELPERS = ["quorate-slots.service", "quorate-api-guard.service"]
SITE_GUARD = "quorate-site-guard.service"

# The modules with a function `collect`. Each has a field in the request and in the result, and is compiled only if it is requested.
CHECKS: tuple[HealthQuery, ...] = ("client", "logins", "programs", "runtime", "set_aside", "startup")

# These queries start programs or sessions, so a busy host needs much longer for them. The others wait for a daemon or for the network.
PROGRAM_QUERIES = ("firewall", "logins", "programs", "startup", "units", "unusable_guards")

# Exists once a run of `apply` has completed on this host.
CURRENT_GENERATION = "/var/lib/quorate/generations/current"

# `pgbackrest/access.py` maintains this file.
REPOSITORY_SUSPECT = "/var/lib/pgbackrest/repository-suspect"

# `delayed.py` maintains this file.
REPLAY_HOLD = "/var/lib/quorate/replay-hold"

# The test write through HAProxy has row 1 of the probe table, and the writer of a switchover has row 2.
POOLED_TEST_ROW, DIRECT_TEST_ROW = 3, 4

# psql continues after most errors, so that one statement does not cost the other checks. This prints the last error.
FAILED = '["failed",'
LAST_ERROR = "\nSELECT pg_catalog.json_build_array('failed', :'LAST_ERROR_MESSAGE') WHERE :'LAST_ERROR_SQLSTATE' <> '00000';\n"

# The exit status of psql if `ON_ERROR_STOP` has ended its script.
PSQL_STATEMENT_FAILED = 3


def disks(directories: list[str]) -> list[list[int]]:
    """Returns the free and the total bytes of each file system with data, as `df` counts them."""
    found = {}
    for directory in directories:
        try:
            # PostgreSQL's home has a directory for each major version, which may be a mount point.
            versions = [f"{directory}/{name}" for name in os.listdir(directory) if name.isdigit()]
        except FileNotFoundError:
            continue
        for path in [directory, *versions]:
            disk = os.statvfs(path)
            found[os.stat(path).st_dev] = [disk.f_bavail * disk.f_frsize, (disk.f_blocks - disk.f_bfree + disk.f_bavail) * disk.f_frsize]
    return list(found.values())


def lock_holder() -> str:
    """Returns the record of the run that holds the cluster lock, or an empty string."""
    try:
        with open("/run/quorate/lock", encoding="utf-8") as lock, open(LOCK_HOLDER, encoding="utf-8") as holder:
            pid = lock.read().strip()
            return holder.read() if pid and os.path.exists(f"/proc/{pid}") else ""
    except FileNotFoundError:
        return ""


def workflow_record() -> dict[str, object] | None:
    """Returns the record of an unfinished workflow, or that of an earlier release's reboot."""
    for path in filter(os.path.exists, ("/var/lib/quorate/workflow", "/var/lib/quorate/reboot")):
        with open(path, encoding="utf-8", errors="replace") as file:
            return {"age": int(time.time() - os.fstat(file.fileno()).st_mtime), "text": file.read()}
    return None


def firewall_state(rules_file: str, seconds: float) -> str:
    """Returns whether quorate's nftables rules are loaded. Loading another rule set can remove them."""
    if not os.path.exists(rules_file):
        return "none"
    return "loaded" if "table inet quorate\n" in process.run(["nft", "list", "tables"], seconds) else "gone"


def repository_fault(seconds: float) -> object:
    """Returns the kind and the subject of the first fault. Only a process of postgres can test its access to a mounted directory."""
    from ..pgbackrest import access, chain, site  # noqa: F401  # `first_fault` needs `chain`, and cannot load it after the fork.
    from .startup import as_account

    def check() -> dict[str, object]:
        return {"fault": access.first_fault(site.Site(node="", bin_dir=""), is_thorough=False)}

    # A node that `apply` has not set up yet is reported as a pending change.
    return as_account("postgres", check, int(seconds))["fault"] if os.path.exists(site.CONFIGURATION) else None


def run_check(name: str, query: object, seconds: int) -> object:
    return import_module(f"quorate_node.{name}").collect(query, seconds)


def tcp_retries() -> int:
    with open("/proc/sys/net/ipv4/tcp_retries2", encoding="ascii") as file:
        return int(file.read())


def postgresql_port() -> int:
    """Returns the port of the server that Patroni runs, which is the fourth line of its lock file."""
    with open(f"{configured_directory('data_dir')}/postmaster.pid", "rb") as lock:
        return int(lock.read(8192).split(b"\n")[3])


def os_release() -> dict[str, str]:
    with open("/etc/os-release", encoding="utf-8", errors="replace") as file:
        variables = (line.strip().partition("=") for line in file)
        return {name: value.strip('"') for name, _, value in variables if name in ("ID", "ID_LIKE", "VERSION_ID")}


class Probe:
    """One run of the queries."""

    def __init__(self, request: ProbeRequest) -> None:
        self.request = request
        self.seconds = request["seconds"]
        self.results: dict[HealthQuery, QueryResult] = {}
        self.finished: dict[HealthQuery, threading.Event] = {}
        # These queries make several requests, one after the other.
        database = request["database"]
        is_slow = request["write_test"] or request["network"] or (database and database["contents"])
        self.patience = 3 * self.seconds if is_slow else self.seconds + 1
        # The time until which the scan of the databases may run, once the server has answered.
        self.scan_ends = 0.0

    def seconds_for(self, name: str) -> int:
        """Returns the timeout of one step of a query."""
        return self.request["program_seconds"] if name in PROGRAM_QUERIES else self.seconds

    def patience_for(self, name: str) -> int:
        """Returns the timeout of a whole query. It outlasts one step, so that the result can name the program that hangs."""
        return max(self.patience, self.seconds_for(name) * 5 // 4) if name in PROGRAM_QUERIES else self.patience

    def patroni_status(self, client: patroni.Patroni) -> HttpReply:
        """Returns Patroni's status. For a replica that does not stream, it also records what the node does to rejoin."""
        try:
            status = client.get("/patroni")
        except OSError:
            self.results["patroni_blocked"] = {"ok": network.is_blocked(*network.split_address(client.url.split("/")[2]))}
            raise
        # The following queries can outlast the probe, and Patroni would then be reported as silent.
        self.results["patroni"] = {"ok": status}
        status = patroni.with_replication_state(status, postgresql_port, self.seconds)
        self.results["patroni"] = {"ok": status}
        if not patroni.is_primary_or_streaming(status):
            rejoin: Rejoin = {"rewinding": patroni.is_rewinding()}
            self.results["rejoin"] = {"ok": rejoin}
            # Patroni does not promote a replica that has missed a timeline.
            self.record("patroni_history", lambda: client.get("/history"))
            if self.request["database"] and not rejoin["rewinding"] and (failure := patroni.rejoin_failure()):
                self.results["rejoin"] = {"ok": {**rejoin, "failure": failure}}
        return status

    def abandoned_wal(self) -> str | None:
        """Only a delayed replica is checked. Patroni rewinds the others at once."""
        status, url = self.answer("patroni"), self.request["patroni_url"]
        if not url or not isinstance(status, dict) or '"delay":' not in status["text"]:
            return None
        from ..patroni import delayed

        return delayed.abandoned_wal(patroni.Patroni(url, self.seconds).get("/history")["text"], self.seconds)

    def rows(self, server: Postgresql, script: str, variables: dict[str, str] | None = None) -> str:
        """Runs a script, and records the error of a statement that fails."""
        try:
            rows = server.run(script + LAST_ERROR, variables)
        except SqlError as error:
            if error.status == PSQL_STATEMENT_FAILED:
                self.results["failed_statement"] = {"ok": str(error).rpartition("ERROR:")[2].strip().partition("\n")[0]}
            raise
        rows, found, failure = rows.partition(f"\n{FAILED}")
        if not found:
            return rows
        self.results["failed_statement"] = {"ok": json.loads(FAILED + failure)[1]}
        return rows + "\n"

    def sql(self, port: int, script: str) -> str:
        from ..postgresql.client import Postgresql

        return archive_probe.with_disks(self.rows(Postgresql(port, self.patience, self.seconds), script), measures_database=False)

    def database(self, query: DatabaseQuery) -> str:
        """Returns the rows of the query, followed by those of each database."""
        from ..postgresql.client import Postgresql

        server = Postgresql(query["port"], self.patience, self.seconds)
        began = time.monotonic()
        rows = self.rows(server, query["sql"], {"parameters": query["parameters"], "scan": str(query["contents"] is not None)})
        rows = archive_probe.with_disks(rows, measures_database=query["contents"] is not None)
        listed = next((row for row in rows.split("\n") if row.startswith('["connectable",')), None)
        if listed and query["contents"]:
            # The rows so far are the result if a database does not respond in time.
            self.results["postgresql"] = {"ok": rows}
            self.scan_ends = began + max(self.patience, self.request["program_seconds"])
            for more in server.scan(query["contents"], (json.loads(listed)[1] or "").split(), self.scan_ends - 1):
                rows += more
                self.results["postgresql"] = {"ok": rows}
        return rows

    def certificate_faults(self) -> dict[str, CertificateFault]:
        from . import tls

        faults = {name: tls.check(service, self.seconds) for name, service in self.request["certificates"].items()}
        return {name: fault for name, fault in faults.items() if fault}

    def etcd_queries(self, query: EtcdQuery) -> Queries:
        member = etcd.Etcd(query["url"], query["socket"], self.seconds)
        queries: Queries = {
            "etcd_health": lambda: member.request("/health"),
            "etcd_status": lambda: member.request("/v3/maintenance/status", {}),
            "etcd_members": lambda: member.request("/v3/cluster/member/list", {}),
            "etcd_alarms": lambda: member.request("/v3/maintenance/alarm", {"action": "GET"}),
            "etcd_data": lambda: etcd.has_data(query["data_directory"]),
        }
        if login := query["login"]:
            queries["etcd_login"] = lambda: member.test_login(login["name"], login["password"])
        return queries

    def basic_queries(self) -> Queries:
        """Returns the queries for the services that this host runs."""
        request, seconds = self.request, self.seconds
        queries: Queries = {}
        if url := request["patroni_url"]:
            api = patroni.Patroni(url, seconds)
            queries["patroni"] = lambda: self.patroni_status(api)
            queries["patroni_cluster"] = lambda: api.get("/cluster")
            queries["patroni_config"] = lambda: api.get("/config")
            queries["os_release"] = os_release
            if os.path.exists(REPLAY_HOLD):
                queries["replay_hold"] = lambda: import_module("quorate_node.patroni.delayed").describe_hold()
        if member := request["etcd"]:
            queries.update(self.etcd_queries(member))
        if sockets := request["haproxy"]:
            queries["haproxy"] = Haproxy(sockets["admin_socket"], seconds).stat
            queries["haproxy_processes"] = Haproxy(sockets["master_socket"], seconds).processes
            queries["haproxy_watcher"] = Haproxy(sockets["master_socket"], seconds).has_watcher
            if ports := sockets.get("ports"):
                queries["closed_ports"] = lambda: [port for port in ports if network.listener_uid(sockets["address"], port) is None]
        for pooler in request.get("poolers", []):
            service: HealthQuery = "pgbouncer-rw" if pooler["service"] == "pgbouncer-rw" else "pgbouncer-ro"
            queries[service] = partial(run_check, "pgbouncer.client", pooler, seconds)
        if vip := request["vip"]:
            queries["vip"] = lambda: network.is_local(vip)
        queries["disks"] = lambda: disks(request["data_directories"])
        return queries

    def optional_queries(self) -> Queries:
        request, seconds, vip = self.request, self.seconds, self.request["vip"]
        queries: Queries = {}
        if test := request["write_test"]:
            from .client import test_direct_write, test_write

            queries["sql"] = lambda: test_write(test, seconds)
            if pooled_test := request.get("pooled_write_test"):
                queries["pooled_sql"] = lambda: test_write(pooled_test, seconds, POOLED_TEST_ROW)
            if direct_test := request.get("direct_write_test"):
                queries["direct_sql"] = lambda: test_direct_write(direct_test, seconds, DIRECT_TEST_ROW)
        if database := request["database"]:
            from ..postgresql.client import runs_as_primary

            queries["postgresql"] = lambda: self.database(database)
            queries["runs_as_primary"] = lambda: runs_as_primary(database["port"])
            queries["stopped_helpers"] = lambda: systemd.stopped(PATRONI_HELPERS + ([SITE_GUARD] if request.get("site") else []))
            if url := request["patroni_url"]:
                api = patroni.Patroni(url, seconds)
                queries["patroni_history"] = lambda: api.get("/history")
        if request["database"] or request["backups"]:
            from .resources import file_systems

            queries["file_systems"] = file_systems
            queries["workflow"] = workflow_record
            queries["abandoned_wal"] = self.abandoned_wal
        if request["tcp_retries"]:
            queries["tcp_retries"] = tcp_retries
        if backups := request["backups"]:
            queries["backups"] = lambda: self.sql(backups["port"], backups["sql"])
            queries["holder"] = lock_holder
        if (when := request["repository"]) and (when == "always" or os.path.exists(REPOSITORY_SUSPECT)):
            queries["repository"] = lambda: repository_fault(self.patience - 0.5)
        if tests := request["network"]:
            if vip and (port := tests["vip_port"]):
                queries["vip_claimants"] = lambda: network.claimants(vip)
                queries["vip_reached"] = lambda: network.reaches_vip(vip, port, seconds)
            if request["etcd"]:
                queries["etcd_away"] = lambda: etcd.unreachable_peers(tests["etcd_peers"], seconds)
            if rules_file := tests["firewall_rules"]:
                queries["firewall"] = lambda: firewall_state(rules_file, self.seconds_for("firewall"))
        if request["certificates"]:
            queries["shown"] = self.certificate_faults
        if request["units"]:
            queries["units"] = lambda: systemd.states(request["units"], self.patience_for("units"))
        if logs := request["logs"]:
            from .logs import collect as read_logs

            queries["logs"] = lambda: read_logs(logs, self.answer, seconds)
        if (startup := request.get("startup")) and startup["server"] and not startup.get("skips_trial"):
            guard_seconds = self.seconds_for("unusable_guards")
            queries["unusable_guards"] = lambda: import_module("quorate_node.checks.guards").unusable(guard_seconds)
        if site := request.get("site"):
            queries["site"] = partial(run_check, "patroni.members", site, seconds)
        for name in CHECKS:
            if query := request.get(name):
                queries[name] = partial(run_check, f"checks.{name}", query, self.seconds_for(name))
        return queries

    def record(self, name: HealthQuery, query: Callable[[], object]) -> None:
        try:
            self.results[name] = {"ok": query()}
        except Exception as error:
            self.results[name] = {"error": describe(error)}
            if name in ("postgresql", "backups"):
                from .resources import sessions

                self.record("sessions", sessions)
        if name in self.finished:
            self.finished[name].set()

    def answer(self, name: HealthQuery) -> object:
        """Waits for another query. Returns its value, or None if it failed or was not requested."""
        if name in self.finished:
            self.finished[name].wait(self.patience)
        return self.results.get(name, {}).get("ok")

    def run(self, queries: Queries) -> dict[HealthQuery, QueryResult]:
        began = time.monotonic()
        self.finished = {name: threading.Event() for name in queries}
        for item in queries.items():
            threading.Thread(target=self.record, args=item, daemon=True).start()
        results: dict[HealthQuery, QueryResult] = {}
        for name, finished in self.finished.items():
            patience = self.patience_for(name)
            finished.wait(max(0, began + patience - time.monotonic()))
            results[name] = {"error": f"no response within {patience} s"}
        if self.scan_ends:
            self.finished["postgresql"].wait(max(0, self.scan_ends - time.monotonic()))
        return {**results, **self.results}


def awaits_installation(request: ProbeRequest) -> bool:
    """Returns whether a database node is new or has lost Patroni. A node that gains the role still reports its other services."""
    if request["patroni_url"] is None or patroni.is_installed():
        return False
    return os.path.exists(PATRONI_CONFIGURATION) or not os.path.exists(CURRENT_GENERATION)


def collect(request: ProbeRequest) -> dict[HealthQuery, QueryResult]:
    """Runs the queries that the request selects."""
    probe = Probe(request)
    return probe.run({**probe.optional_queries(), **probe.basic_queries()})
