"""Changes the tags of a node, and closes it to clients. Both are in patroni.yml, so they outlast a restart and a failover."""

from __future__ import annotations

import re
import time

from ..common.texts import Refusal
from ..patroni import configuration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..postgresql.sql import Server

# The comment at the end of each closing rule, as in src/cluster/standing.rs.
MARK = "# closed by quorate os"

TAGS = re.compile(r"^tags:.*\n(?:(?: .*)?\n)*", re.MULTILINE)
FIRST_RULE = re.compile(r"^ +pg_hba:(?: +&[\w-]+)? *\n(?: *#.*\n)*(?= *- )", re.MULTILINE)

# A subscriber is a walsender with a database. The superuser keeps the local socket, which Patroni and pgBackRest use.
TERMINATE_CLIENTS = """
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
WHERE backend_type IN ('client backend', 'walsender') AND datname IS NOT NULL AND pid <> pg_backend_pid()
    AND (client_addr IS NOT NULL OR usename <> session_user)
    AND usename <> ALL (ARRAY[:'replication', :'rewind', 'quorate_probe', 'quorate_exporter'])
"""

RELOAD_SECONDS = 10


def changed(text: str, tags: str, closing_rules: str) -> str:
    """Returns patroni.yml with the section `tags` and the closing rules replaced."""
    text = "".join(line for line in text.splitlines(keepends=True) if MARK not in line)
    text, sections = TAGS.subn(lambda _: tags, text, count=1)
    text, lists = FIRST_RULE.subn(lambda found: found[0] + closing_rules, text, count=1)
    if not sections or not tags or (closing_rules and not lists):
        raise Refusal("release_template", configuration.PATRONI_CONFIGURATION)
    return text


def terminate_clients(server: Server) -> None:
    roles = {role: configuration.required("postgresql", "authentication", role, "username") for role in ("replication", "rewind")}
    server.execute(TERMINATE_CLIENTS, "postgres", **roles)


def enforce(server: Server, data: str, is_closed: bool) -> bool:
    """Patroni writes pg_hba.conf before it starts a server, so one that accepts no connections needs nothing."""
    if server.is_in_recovery() is None:
        return True
    with open(f"{data}/pg_hba.conf", encoding="utf-8", errors="replace") as file:
        if (MARK in file.read()) != is_closed:
            return False
    requested = server.execute("SELECT now() WHERE pg_reload_conf()")
    deadline = time.monotonic() + RELOAD_SECONDS
    # A new session inherits the time of the postmaster's last reload.
    while server.execute("SELECT pg_conf_load_time() >= :'requested'", requested=requested) != "t":
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    if is_closed:
        terminate_clients(server)
    return True
