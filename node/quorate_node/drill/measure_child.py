"""The PostgreSQL sessions of a drill. It runs under Patroni's interpreter, which has psycopg, and imports nothing from this package.

The first argument selects the task, and the first line of standard input has its settings:
  client    writes and reads through the entry address.
  database  samples the local server.
Each event is printed as a JSON array on one line. The program exits when its input ends. It never cancels a statement: PostgreSQL
acknowledges a commit whose wait for a synchronous standby is canceled.
"""

from __future__ import annotations

import contextlib
import importlib
import itertools
import json
import math
import os
import select
import socket
import sys
import threading
import time
import traceback

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..protocol import MeasureClient, MeasureDatabase

# Each read costs the server a login, so reads are less frequent than writes.
WRITE_PAUSE, READ_PAUSE, SAMPLE_PAUSE = 0.02, 0.1, 0.05

# A connection is closed if a statement has no response after this many seconds. HAProxy keeps the TCP connection to the client open
# while its server is unreachable, so the TCP settings are not enough.
READ_SECONDS, WRITE_SECONDS = 2, 10
# A paused pool makes its clients wait. That is no error until PgBouncer's default `query_wait_timeout` has passed.
POOLED_SECONDS = 120

COMMON_SETTINGS = {
    "dbname": "postgres",
    "application_name": "quorate drill",
    "connect_timeout": 2,
    "client_encoding": "UTF8",
    "options": "-c search_path=pg_catalog -c statement_timeout=0 -c client_min_messages=warning",
}
TCP_SETTINGS = {"tcp_user_timeout": 2000, "keepalives_idle": 1, "keepalives_interval": 1, "keepalives_count": 2, "gssencmode": "disable"}

INSERT = "INSERT INTO quorate.probe (id, token) VALUES ({:d}, 'drill')"


def now_ms() -> int:
    return int(time.monotonic() * 1000)


def report(*event: object) -> None:
    """Prints an event with a single write, so that the lines of several threads do not mix."""
    os.write(1, json.dumps(event).encode() + b"\n")


def load_driver() -> Any:
    try:
        return importlib.import_module("psycopg")
    except ImportError:
        return importlib.import_module("psycopg2")


class Session:
    """A connection in autocommit mode. After a failure, the next statement opens a new one."""

    def __init__(self, driver: Any, name: str, settings: dict[str, object], seconds: float) -> None:
        self.driver, self.name, self.settings, self.seconds = driver, name, {**COMMON_SETTINGS, **settings}, seconds
        self.connection: Any = None
        # A duplicate of the connection's socket: the driver may close its own descriptor at any time.
        self.socket: socket.socket | None = None
        self.deadline = math.inf
        self.warnings: list[object] = []
        self.lock = threading.Lock()

    def connect(self) -> None:
        # psycopg omits a parameter whose value is None.
        self.connection = self.driver.connect(**self.settings)
        self.connection.autocommit = True
        self.socket = socket.socket(fileno=os.dup(self.connection.fileno()))
        if hasattr(self.connection, "add_notice_handler"):
            self.connection.add_notice_handler(lambda notice: self.warnings.append(notice.message_primary))
        else:
            self.connection.notices = self.warnings

    def close(self) -> None:
        with self.lock:
            self.deadline = math.inf
            for part in filter(None, (self.socket, self.connection)):
                part.close()
            self.socket = self.connection = None

    def execute(self, statement: str) -> list[Any] | None:
        """Returns the rows. Reports a failure and returns None if the statement fails, or if its result is unknown."""
        try:
            if self.connection is None:
                self.connect()
            self.warnings.clear()
            self.deadline = time.monotonic() + self.seconds
            cursor = self.connection.cursor()
            cursor.execute(statement)
            self.deadline = math.inf
            # If an administrator cancels the wait for a synchronous standby, only a warning tells that the commit is not replicated.
            if not self.warnings:
                return list(cursor.fetchall()) if cursor.description else []
            problem = self.warnings[0]
        except self.driver.Error as error:
            problem = error
        self.close()
        report("failed", self.name, " ".join(str(problem).split())[:300])
        return None

    def abandon_if_overdue(self) -> None:
        """Makes a statement fail that has passed its deadline. Another thread calls this."""
        with self.lock, contextlib.suppress(OSError):
            if self.socket and time.monotonic() > self.deadline:
                self.socket.shutdown(socket.SHUT_RDWR)


def repeat(action: Callable[[], None], pause: float) -> None:
    """Calls a function in a thread until the process exits. An unexpected error ends the process: it must not look like an outage."""

    def loop() -> None:
        try:
            while True:
                action()
                time.sleep(pause)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(1)

    threading.Thread(target=loop, daemon=True).start()


def start_client(driver: Any, client: MeasureClient) -> list[Session]:
    # The host that holds the VIP must not be able to request the password in clear text.
    os.environ["PGREQUIREAUTH"] = "scram-sha-256"
    login = {"host": ",".join(client["hosts"]), "user": client["user"], "password": client["password"]}
    settings: dict[str, object] = {**TCP_SETTINGS, **login, "sslcert": client["certificate"], "sslkey": client["certificate"]}
    writer = Session(driver, "write", {**settings, "port": client["primary_port"]}, WRITE_SECONDS)
    reader = Session(driver, "read", {**settings, "port": client["replica_port"]}, READ_SECONDS)
    # PgBouncer rejects the parameter `options`.
    pooled = Session(driver, "pooled", {**settings, "port": client.get("pooled_port"), "options": None}, POOLED_SECONDS)
    numbers = itertools.count()

    def write(session: Session) -> None:
        # A number is never used again, because a failed write may have been committed.
        number = next(numbers)
        if session.execute(INSERT.format(client["first_id"] + number)) is not None:
            report(session.name, now_ms(), number)

    def read() -> None:
        if reader.execute("SELECT max(id) FROM quorate.probe") is not None:
            report("read", now_ms())
        # An open session survives the promotion of its standby, while the replica port may have no server for new ones.
        reader.close()

    repeat(lambda: write(writer), WRITE_PAUSE)
    if client.get("pooled_port"):
        repeat(lambda: write(pooled), WRITE_PAUSE)
    if client["replica_port"] is not None:
        repeat(read, READ_PAUSE)
    if not (address := client.get("direct")):
        return [writer, reader, pooled]
    servers = {"host": ",".join(address[0]), "port": address[1], "target_session_attrs": "read-write"}
    direct = Session(driver, "direct", {**settings, **servers}, WRITE_SECONDS)
    repeat(lambda: write(direct), WRITE_PAUSE)
    return [writer, reader, pooled, direct]


def start_database(driver: Any, database: MeasureDatabase) -> list[Session]:
    settings: dict[str, object] = {"host": database["socket_directory"], "port": database["port"], "user": "postgres"}
    # A commit that hangs has a session of its own and no deadline, so that it neither hides the role nor uses up connections.
    sampler, committer = Session(driver, "server", settings, READ_SECONDS), Session(driver, "commit", settings, math.inf)
    is_primary = threading.Event()

    def sample() -> None:
        rows = sampler.execute("SELECT pg_is_in_recovery()")
        state = "down" if rows is None else "standby" if rows[0][0] else "primary"
        report("server", now_ms(), state)
        if state == "primary":
            is_primary.set()
        else:
            is_primary.clear()

    def commit() -> None:
        is_primary.wait()
        sent = now_ms()
        # A transaction waits for the synchronous standby only if it has changed something.
        if committer.execute(INSERT.format(database["row_id"]) + " ON CONFLICT (id) DO UPDATE SET at = now()") is not None:
            report("commit", sent, now_ms())

    repeat(sample, SAMPLE_PAUSE)
    repeat(commit, SAMPLE_PAUSE)
    return [sampler]


def main(task: str, seconds: float) -> None:
    """Runs a task until the input ends, or for `seconds`."""
    settings, driver, deadline = json.loads(sys.stdin.readline()), load_driver(), time.monotonic() + seconds
    sessions = start_client(driver, settings) if task == "client" else start_database(driver, settings)
    while time.monotonic() < deadline and not select.select([0], [], [], SAMPLE_PAUSE)[0]:
        for session in sessions:
            session.abandon_if_overdue()
    # The threads may be blocked in libpq.
    os._exit(0)


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
