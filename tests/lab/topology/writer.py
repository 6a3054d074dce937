"""Inserts one number every 20 ms through the entry address, until standard input ends.

The first line of standard input is a JSON object with `hosts` (a libpq host list) and `password`. Each attempt prints one line:
MILLISECONDS NUMBER acked|failed|unknown DETAIL. The program runs under the interpreter of Patroni's environment.
"""
import json
import os
import sys
import threading
import time

import psycopg

SETTINGS = json.loads(sys.stdin.buffer.raw.readline())


def connect():
    """Connects to the first host that responds. The TCP settings detect a proxy that has lost power."""
    return psycopg.connect(
        host=SETTINGS["hosts"], port=5000, dbname="app", user="app", password=SETTINGS["password"], autocommit=True,
        gssencmode="disable", connect_timeout=2, tcp_user_timeout=5000, keepalives_idle=1, keepalives_interval=1,
    )


def first_connection():
    """Retries for up to a minute, because a connection can time out on a busy machine."""
    deadline = time.monotonic() + 60
    while True:
        try:
            return connect()
        except psycopg.OperationalError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def report(number, result, detail):
    """Prints the result of one attempt as a single write."""
    text = " ".join(str(detail).split())[:200]
    os.write(1, b"%d %d %s %s\n" % (time.monotonic() * 1000, number, result.encode(), text.encode()))


def write():
    """Inserts each number at most once, and reconnects after an error."""
    session = first_connection()
    session.execute("CREATE TABLE IF NOT EXISTS written (n bigint PRIMARY KEY)")
    number = session.execute("SELECT coalesce(max(n), 0) FROM written").fetchone()[0]
    while True:
        number += 1
        try:
            if session is None:
                session = connect()
            row = session.execute(f"INSERT INTO written VALUES ({number}) RETURNING host(inet_server_addr())").fetchone()
            report(number, "acked", row[0])
        except psycopg.Error as error:
            report(number, "failed" if session is None else "unknown", error)
            if session is not None:
                session.close()
            session = None
        time.sleep(0.02)


threading.Thread(target=write, daemon=True).start()
while os.read(0, 4096):
    pass
os._exit(0)
