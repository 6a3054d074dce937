"""Reads failures and repeated messages from the daemons' logs. A log is searched for a failure only if its daemon does not work."""

from __future__ import annotations

import json
import os
import time

from ..patroni import client as patroni

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..protocol import LogQuery

# keepalived answers no query. If it has been running for a shorter time, it may be restarting in a loop.
SETTLED_SECONDS = 5


def has_settled(service: str) -> bool:
    """Returns whether a unit has been running for a while. systemd creates this link at each start."""
    try:
        return time.time() - os.lstat(f"/run/systemd/units/invocation:{service}.service").st_mtime > SETTLED_SECONDS
    except FileNotFoundError:
        return False


def works(service: str, answer: Callable[[Any], Any]) -> bool:
    if service == "keepalived":
        return has_settled(service)
    if service == "etcd":
        return bool((health := answer("etcd_health")) and health["status"] == 200)
    return answer(service) is not None and (service != "patroni" or patroni.is_primary_or_streaming(answer(service)))


def runs_postgresql(status: Any) -> bool:
    """Evaluates the response to Patroni's `GET /patroni`."""
    try:
        return bool(json.loads(status["text"])["state"] == "running")
    except (ValueError, KeyError, TypeError):
        return False


def collect(query: LogQuery, answer: Callable[[Any], Any], seconds: int) -> object:
    """`answer` waits for another query of the probe, and returns its value, or None if it has failed."""
    messages, failures, canceled = [], [], None
    if query["messages"]:
        from . import canceled_commits, log_messages

        messages, canceled = log_messages.collect(seconds), canceled_commits.seconds_since_last(seconds / 2)
    for service in query["services"]:
        if not works(service, answer):
            from . import log_failures

            status = answer("patroni") if service == "patroni" else None
            failures.append(log_failures.collect(service, runs_postgresql(status) if status else None, seconds))
    return {"failures": [failure for failure in failures if failure], "messages": messages, "canceled_commit": canceled}
