"""Tests the entry address as an ordinary client: the login of `status`, and the test write of `verify`."""

from __future__ import annotations

import contextlib
import socket
import ssl
import threading
import time
from functools import partial

from ..patroni.configuration import rewind_login
from ..postgresql.wire import CannotTestError, ServerError, Session, connect

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import TypeVar

    from ..protocol import ClientQuery, QueryResult, Sql, WriteTest

    Result = TypeVar("Result")

# A route whose clients are queued must not use up the time of the whole test.
ROUTE_SECONDS = 3


def test_login(open_session: Callable[[], Session]) -> dict[str, object]:
    """Returns a `LoginAttempt` of `src/health/client.rs`."""
    try:
        with contextlib.closing(open_session()) as session:
            server, is_privileged = session.identify()
    except ServerError as error:
        return {"untested" if error.concerns_only_this_login() else "refused": str(error)}
    except OSError as error:
        is_own_fault = isinstance(error, (CannotTestError, ssl.SSLError)) and not isinstance(error, ssl.SSLEOFError)
        return {"untested" if is_own_fault else "unreachable": error.strerror or str(error)}
    return {"untested": "the role may use reserved connection slots"} if is_privileged else {"served": server}


def run_together(tests: Mapping[str, Callable[[], Result]]) -> dict[str, Result]:
    results: dict[str, Result] = {}

    def run(name: str) -> None:
        results[name] = tests[name]()

    threads = [threading.Thread(target=run, args=(name,), daemon=True) for name in tests]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return {name: results[name] for name in tests}


def collect(query: ClientQuery, seconds: int) -> object:
    """Logs in through all ports at the same time. It writes nothing, and the password does not leave this host."""
    login = {**rewind_login(query["patroni_configuration"]), "application_name": "quorate status"}
    routes = {f"route {name}": port for name, port in query.get("routes", {}).items()}
    ports = {"write": query["primary_port"], "read": query["replica_port"], **routes}
    tests = {name: partial(test_login, partial(connect, query["hosts"], port, login, seconds)) for name, port in ports.items()}
    if pooled := query.get("pooled"):
        from ..pgbouncer.client import test_entry_port

        for name, port in zip(("pooled_write", "pooled_read"), pooled["ports"]):
            tests[name] = partial(test_entry_port, query["hosts"], port, pooled["user"], seconds)
    results = run_together(tests)
    if routes:
        results["routes"] = {key.split()[1]: results.pop(key) for key in routes}
    return results


def identify_route(hosts: list[str], port: int, login: dict[str, str], seconds: int) -> QueryResult:
    """Returns a `QueryResult` with the server behind a port."""
    try:
        with contextlib.closing(connect(hosts, port, login, seconds)) as session:
            return {"ok": session.identify()[0]}
    except OSError as error:
        return {"error": error.strerror or str(error)}


def login_of(test: WriteTest) -> dict[str, str]:
    certificate = test["certificate"] or ""
    return {"username": test["user"], "password": test["password"], "application_name": "quorate verify", "sslcert": certificate}


def write_row(test: WriteTest, hosts: list[str], seconds: int, row: int) -> tuple[Sql, str | None]:
    """Returns the result, and the time that was written unless the server is in recovery. quorate generates the token in hexadecimal."""
    started = time.monotonic()
    with contextlib.closing(connect(hosts, test["primary_port"], login_of(test), seconds)) as session:
        # The probe waits for three times as long as for one query, and must still get the reason for a timeout.
        session.deadline = started + 3 * seconds - 0.5
        try:
            result: Sql = {"primary": session.identify()[0]}
            if result["primary"]["in_recovery"]:
                return result, None
            session.query(f"SET statement_timeout = {seconds * 1000}")
            [written] = session.query(
                f"INSERT INTO quorate.probe (id, token, at) VALUES ({row}, '{test['token']}', now())"
                " ON CONFLICT (id) DO UPDATE SET token = excluded.token, at = excluded.at RETURNING at"
            )
        except socket.timeout:
            # The standard code for a transaction whose outcome the client does not know.
            raise ServerError("the login succeeded, but the commit did not finish", "08007") from None
    result["write_ms"] = int((time.monotonic() - started) * 1000)
    return result, written


def test_direct_write(test: WriteTest, seconds: int, row: int) -> Sql:
    """Finds the primary among the hosts, as a driver does, and writes a row there."""
    servers = run_together({host: partial(identify_route, [host], test["primary_port"], login_of(test), seconds) for host in test["hosts"]})
    for host, server in servers.items():
        identity = server.get("ok")
        if isinstance(identity, dict) and not identity["in_recovery"]:
            result, written = write_row(test, [host], seconds, row)
            if written:
                return result
    errors = [str(server.get("error")) for server in servers.values() if "error" in server]
    raise OSError(errors[0] if errors else "no server is a primary")


def test_write(test: WriteTest, seconds: int, row: int = 1) -> Sql:
    """Writes a row through the primary port, and reads it through the replica port."""
    login = login_of(test)
    result, written = write_row(test, test["hosts"], seconds, row)
    if not written:
        return result
    if routes := test.get("routes"):
        tests = {name: partial(identify_route, test["hosts"], port, login, min(seconds, ROUTE_SECONDS)) for name, port in routes.items()}
        result["routes"] = run_together(tests)
    started = time.monotonic()
    while True:
        try:
            with contextlib.closing(connect(test["hosts"], test["replica_port"], login, seconds)) as session:
                session.deadline = time.monotonic() + seconds
                result["replica"] = session.identify()[0]
                # Another run may have overwritten the row. A replica that has the later row has replayed this one too.
                result["seen"] = session.query(f"SELECT at >= '{written}' FROM quorate.probe WHERE id = {row}") == ["t"]
        except OSError as error:
            result["read_error"] = error.strerror or str(error)
            break
        if result["seen"] or time.monotonic() - started > seconds:
            break
        time.sleep(0.05)
    result["read_ms"] = int((time.monotonic() - started) * 1000)
    return result
