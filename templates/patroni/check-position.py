#!{{ python }} -IS
# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
"""Cancels a promotion, with exit code 3, if another quorum standby has more WAL. Patroni runs it in `postgresql.pre_promote`.

Patroni promotes the candidate of a switchover without comparing positions. If the leader has died during that switchover, only
another standby may have its last commits. After the cancellation, Patroni holds a normal election.
"""

from __future__ import annotations

import json
import os
import socket
import ssl
import sys
import threading
import time

# Each import lengthens the write outage of every promotion, so `typing` and `http.client` are not loaded.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

API_URL = "{{ api_url }}"
CA_FILE = "/etc/patroni/tls/ca.pem"
# No server accepts writes during this wait.
TIMEOUT_SECONDS = 2
BEHIND = 3


def get(url: str, context: ssl.SSLContext) -> Any:
    """Returns an empty object if the member does not respond."""
    scheme, _, address, path = url.split("/", 3)
    host, _, port = address.rpartition(":")
    try:
        connection = socket.create_connection((host.strip("[]"), int(port)), TIMEOUT_SECONDS)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if scheme == "https:":
            connection = context.wrap_socket(connection, server_hostname=host.strip("[]"))
        with connection, connection.makefile("rb") as response:
            connection.sendall(f"GET /{path} HTTP/1.0\r\n\r\n".encode())
            # Patroni writes the header and the body separately, and would wait 40 ms for a delayed acknowledgement.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
            return json.loads(response.read().partition(b"\r\n\r\n")[2])
    except (OSError, ValueError):
        return {}


def position(status: Any) -> int:
    return max(int(status.get("xlog", {}).get(key) or 0) for key in ("received_location", "replayed_location"))


def is_ahead(other: Any, own: Any) -> bool:
    may_lead = not other.get("tags", {}).get("nofailover") and not other.get("watchdog_failed")
    return may_lead and other.get("timeline") == own.get("timeline") and position(other) > position(own) > 0


def main() -> int:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # The session tickets of TLS 1.3 cause the same wait.
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    if os.path.exists(CA_FILE):
        context.load_verify_locations(CA_FILE)
    cluster = get(f"{API_URL}/cluster", context)
    # In maintenance mode, no election would follow.
    members = [] if cluster.get("pause") else cluster.get("members", [])
    others: dict[str, Any] = {}

    def query(member: Any) -> None:
        others[member["name"]] = get(member["api_url"], context)

    threads = [threading.Thread(target=query, args=[member]) for member in members if member["role"] == "quorum_standby"]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    # In an orderly switchover, the last WAL may still be on its way.
    deadline = time.monotonic() + TIMEOUT_SECONDS
    own: Any = {}
    while others:
        own = get(f"{API_URL}/patroni", context) or own
        ahead = [name for name, other in others.items() if is_ahead(other, own)]
        if not ahead:
            break
        if time.monotonic() > deadline:
            print(f"Canceling the promotion, because {', '.join(ahead)} has more WAL", flush=True)
            return BEHIND
        time.sleep(0.05)
    return 0


# `quorate verify` sets this variable to test whether the file can be executed.
if __name__ == "__main__" and "QUORATE_GUARD_TEST" not in os.environ:
    sys.exit(main())
