#!{{ python }} -IS
# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
"""keepalived's check for a VIP that follows the leader. It exits with 0 if the local Patroni holds the leader lock.

With the argument `test`, it only sends one request, and prints the error if that fails.
"""

from __future__ import annotations

import os
import socket
import ssl
import sys
import time

ADDRESS = "{{ address }}"
PATRONI_PORT = int("{{ patroni_port }}")
POSTGRESQL_PORT = int("{{ postgresql_port }}")
SCHEMES = "{{ schemes }}"
CA_FILE = "{% if authority %}{{ authority }}{% endif %}"
# A leader whose Patroni is silent gives up the VIP after this time, before another node can be promoted.
SILENCE_SECONDS = int("{{ silence_seconds }}")
# keepalived starts this script once per second.
WATCH_SECONDS = 0.7


def request(scheme: str, seconds: float) -> bytes:
    """Returns the response to `GET /leader`, with its status line."""
    connection = socket.create_connection((ADDRESS, PATRONI_PORT), seconds)
    if scheme == "https":
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if CA_FILE:
            context.load_verify_locations(CA_FILE)
        else:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection = context.wrap_socket(connection, server_hostname=ADDRESS)
    with connection, connection.makefile("rb") as stream:
        connection.sendall(b"GET /leader HTTP/1.0\r\n\r\n")
        if not (response := stream.read()).startswith(b"HTTP/"):
            raise OSError("Patroni closed the connection without a response")
        return response


def query(seconds: float) -> bytes:
    """Patroni has either scheme while TLS is being enabled or disabled."""
    first, *others = SCHEMES.split(",")
    try:
        return request(first, seconds)
    except ssl.SSLError:
        if not others:
            raise
        return request(others[0], seconds)


def postgresql_listens() -> bool:
    try:
        socket.create_connection((ADDRESS, POSTGRESQL_PORT), 0.5).close()
    except OSError as error:
        return not isinstance(error, ConnectionRefusedError)
    return True


def is_restart_guarded() -> bool:
    """While quorate restarts Patroni, a unit renews the leader lock, and stops PostgreSQL before the lock expires."""
    units = "/run/systemd/transient"
    return os.path.isdir(units) and any(name.startswith("quorate-restart-patroni-") for name in os.listdir(units))


def may_be_promoted_soon(response: bytes) -> bool:
    """A replica stops streaming shortly before it wins the election."""
    return b'"role": "replica"' in response and b'"streaming"' not in response and b'"nofailover": true' not in response


def holds_leader_lock() -> bool:
    """keepalived keeps its state until this function returns, so waiting for a silent Patroni moves no VIP."""
    started = time.monotonic()
    deadline, was_silent = started + SILENCE_SECONDS, False
    while (seconds := deadline - time.monotonic()) > 0:
        try:
            response = query(seconds)
        except OSError:
            # A Patroni that stops PostgreSQL releases the lock afterwards.
            if not postgresql_listens():
                return False
            was_silent = True
            if is_restart_guarded():
                deadline = time.monotonic() + SILENCE_SECONDS
        else:
            if response.split()[1] == b"200":
                return True
            # A Patroni that has just started responds before its first cycle has renewed the lock.
            is_primary = b'"role": "primary"' in response or b'"role": "master"' in response
            is_starting = is_primary and (was_silent or is_restart_guarded())
            if not is_starting and not (may_be_promoted_soon(response) and time.monotonic() < started + WATCH_SECONDS):
                return False
        time.sleep(0.1)
    return False


if __name__ == "__main__":
    if sys.argv[1:] == ["test"]:
        query(SILENCE_SECONDS)
    else:
        sys.exit(0 if holds_leader_lock() else 1)
