"""PostgreSQL clients for the lab tests. They share no code with quorate, and run outside the lab's hosts.

The argument is the mode. The first line of standard input has the settings as JSON, and the end of standard input stops the client.
Each attempt prints one line that starts with the machine's monotonic clock in milliseconds:

    write       inserts rows in one session             MS ID acked SERVER TIMELINE SENT_MS, or MS ID failed|unknown REASON
    write-once  the same, in a new session for each row
    probe       asks each server if it is a primary     MS PRIMARY,...|-
    login       opens a session and runs a query        MS ok|replica SERVER, or MS failed REASON
    connect     waits for the first byte of the server  MS ok, or MS failed REASON
    pool        writes a row each second per thread     MS WORKER ok, or MS WORKER failed REASON
    held        keeps one session per thread            MS WORKER ok, or MS WORKER cut REASON
    lookup      calls wrong_indexes() of the database   MS ok SERVER, MS wrong SERVER INDEXES, or MS failed REASON

A slow response is not an error. An attempt fails only if the server or the kernel reports an error.
"""

import json
import os
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg2

MODE = sys.argv[1]
SETTINGS = json.loads(sys.stdin.buffer.raw.readline())
# The peer's kernel answers these probes even if its processes get no CPU time. So they detect only a lost host or link.
DETECT_LOST_PEER = {"tcp_user_timeout": 5000, "keepalives_idle": 1, "keepalives_interval": 1}
SSL_REQUEST = b"\x00\x00\x00\x08\x04\xd2\x16\x2f"
INSERT = "INSERT INTO ledger VALUES (%s) RETURNING host(inet_server_addr()), substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)"
OUTPUT = threading.Lock()


def now():
    return int(time.monotonic() * 1000)


def report(*words):
    text = " ".join("_".join(str(word).split())[:160] or "-" for word in words)
    with OUTPUT:
        os.write(1, f"{now()} {text}\n".encode())


def every(seconds):
    """Yields at a fixed interval. It does not catch up after a late round."""
    while True:
        due = time.monotonic() + seconds
        yield
        time.sleep(max(0.0, due - time.monotonic()))


class Session:
    """A connection that is opened on demand, and closed after an error."""

    def __init__(self, hosts=SETTINGS["hosts"], **options):
        # The probe also queries a delayed replica, where quorate reports the sessions of applications.
        name = "quorate lab probe" if MODE == "probe" else MODE
        self.options = {"host": ",".join(hosts), "application_name": name, "gssencmode": "disable", **SETTINGS["login"], **options}
        self.connection = None

    def open(self):
        if self.connection is None:
            self.connection = psycopg2.connect(**self.options)
            self.connection.autocommit = True

    def close(self):
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def query(self, statement, *parameters):
        self.open()
        try:
            with self.connection.cursor() as cursor:
                cursor.execute(statement, parameters)
                return cursor.fetchone()
        except psycopg2.Error:
            self.close()
            raise


def write(_worker):
    is_list_of_servers = len(SETTINGS["hosts"]) > 1 and SETTINGS["login"]["port"] == 5432
    finds_primary = {"target_session_attrs": "read-write", "connect_timeout": 2} if is_list_of_servers else {}
    session, keeps_session = Session(**DETECT_LOST_PEER, **finds_primary), MODE == "write"
    for _ in every(SETTINGS["write_interval_ms"] / 1000 if keeps_session else 1):
        # The ids increase. They are odd with a kept session, and even without.
        row = time.time_ns() // 1000 * 2 + keeps_session
        outcome = "failed"
        try:
            session.open()
            outcome, sent = "unknown", now()
            server, timeline = session.query(INSERT, row)
            report(row, "acked", server, int(timeline, 16), sent)
        except psycopg2.Error as error:
            report(row, outcome, error)
        if not keeps_session:
            session.close()


def probe(_worker):
    """A round starts when the previous one has ended, so its answers are all newer than those of the previous round."""
    sessions = {host: Session([host], connect_timeout=2, **DETECT_LOST_PEER) for host in SETTINGS["hosts"]}

    def is_primary(host):
        try:
            return sessions[host].query("SELECT NOT pg_is_in_recovery()")[0]
        except psycopg2.Error:
            return False

    with ThreadPoolExecutor(len(sessions)) as executor:
        for _ in every(0.25):
            answers = executor.map(is_primary, sessions)
            report(",".join(host for host, primary in zip(sessions, answers) if primary))


def login(_worker):
    session = Session(**DETECT_LOST_PEER)
    for _ in every(0.2):
        try:
            is_replica, server = session.query("SELECT pg_is_in_recovery(), host(inet_server_addr())")
            report("replica" if is_replica else "ok", server)
        except psycopg2.Error as error:
            report("failed", error)
        session.close()


def connect(_worker):
    for _ in every(0.02):
        try:
            with socket.create_connection((SETTINGS["hosts"][0], SETTINGS["login"]["port"])) as connection:
                connection.sendall(SSL_REQUEST)
                answer = connection.recv(1)
            report(*(["ok"] if answer in (b"N", b"S") else ["failed", answer or "closed"]))
        except OSError as error:
            report("failed", error)


def pool(worker):
    """Has no timeouts, like a pool with the default settings of its driver."""
    session = Session(sslmode="disable")
    while True:
        try:
            session.query("INSERT INTO pooled VALUES (%s) RETURNING 1", worker)
            report(worker, "ok")
            time.sleep(1)
        except psycopg2.Error as error:
            report(worker, "failed", error)
            time.sleep(0.05)


def held(worker):
    session = Session(sslmode="disable")
    session.open()
    try:
        for _ in every(1):
            session.query("SELECT 1")
            report(worker, "ok")
    except psycopg2.Error as error:
        report(worker, "cut", error)


def lookup(worker):
    """The first thread keeps its session."""
    session = Session(**DETECT_LOST_PEER)
    for _ in every(0.5 if worker == 1 else 1):
        try:
            indexes, server = session.query("SELECT wrong_indexes(), host(inet_server_addr())")
            report(*(["wrong", server, indexes] if indexes else ["ok", server]))
        except psycopg2.Error as error:
            report("failed", error)
        if worker != 1:
            session.close()


def main():
    work = {"write": write, "write-once": write, "probe": probe, "login": login, "connect": connect, "pool": pool, "held": held,
            "lookup": lookup}[MODE]
    for worker in range(1, SETTINGS["threads"] + 1):
        threading.Thread(target=work, args=(worker,), daemon=True).start()
    while os.read(0, 4096):
        pass
    # The other threads may be blocked in libpq. The lock lets them finish their current line.
    with OUTPUT:
        os._exit(0)


main()
