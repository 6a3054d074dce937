#!{{ python }} -IS
# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
"""Cancels a promotion, with exit code 3, if another quorum standby has more WAL. Patroni runs it in `postgresql.pre_promote`.

Patroni promotes the candidate of a switchover without comparing positions. If the leader has died during that switchover, only
another standby may have its last commits. After the cancellation, Patroni holds a normal election.
"""

from __future__ import annotations

import http.client
import json
import os
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

API_URL = "{{ api_url }}"
CA_FILE = "/etc/patroni/tls/ca.pem"
# No server accepts writes during this wait.
TIMEOUT_SECONDS = 2
BEHIND = 3


def get(url: str) -> Any:
    """Returns an empty object if the member does not respond."""
    scheme, _, address, path = url.split("/", 3)
    try:
        connection = http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)
        if scheme == "https:":
            connection = http.client.HTTPSConnection(address, timeout=TIMEOUT_SECONDS, context=ssl.create_default_context(cafile=CA_FILE))
        connection.request("GET", f"/{path}")
        return json.load(connection.getresponse())
    except (OSError, ValueError, http.client.HTTPException):
        return {}


def position(status: Any) -> int:
    return max(int(status.get("xlog", {}).get(key) or 0) for key in ("received_location", "replayed_location"))


def is_ahead(other: Any, own: Any) -> bool:
    may_lead = not other.get("tags", {}).get("nofailover") and not other.get("watchdog_failed")
    return may_lead and other.get("timeline") == own.get("timeline") and position(other) > position(own) > 0


def main() -> int:
    cluster = get(f"{API_URL}/cluster")
    # In maintenance mode, no election would follow.
    members = [] if cluster.get("pause") else cluster.get("members", [])
    standbys = {member["name"]: member["api_url"] for member in members if member["role"] == "quorum_standby"}
    with ThreadPoolExecutor() as threads:
        others = dict(zip(standbys, threads.map(get, standbys.values())))
    # In an orderly switchover, the last WAL may still be on its way.
    deadline = time.monotonic() + TIMEOUT_SECONDS
    own: Any = {}
    while True:
        own = get(f"{API_URL}/patroni") or own
        ahead = [name for name, other in others.items() if is_ahead(other, own)]
        if not ahead:
            return 0
        if time.monotonic() > deadline:
            print(f"Canceling the promotion, because {', '.join(ahead)} has more WAL", flush=True)
            return BEHIND
        time.sleep(0.05)


# `quorate verify` sets this variable to test whether the file can be executed.
if __name__ == "__main__" and "QUORATE_GUARD_TEST" not in os.environ:
    sys.exit(main())
