"""Samples `synchronous_standby_names` on each server while it is a primary, until the end of standard input."""

import json
import os
import sys
import threading
import time

import psycopg2

SETTINGS = json.loads(sys.stdin.readline())


def sample(host):
    while True:
        try:
            connection = psycopg2.connect(host=host, connect_timeout=2, application_name="quorate lab probe", **SETTINGS["login"])
            connection.autocommit = True
            cursor = connection.cursor()
            while True:
                cursor.execute("SELECT current_setting('synchronous_standby_names') WHERE NOT pg_is_in_recovery()")
                for (names,) in cursor:
                    os.write(1, f"{time.strftime('%T')} {host} [{names}]\n".encode())
                time.sleep(0.05)
        except psycopg2.Error:
            time.sleep(0.2)


for server in SETTINGS["hosts"]:
    threading.Thread(target=sample, args=(server,), daemon=True).start()
sys.stdin.read()
os._exit(0)
