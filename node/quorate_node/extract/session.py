"""The superuser's sessions in the extracted database. The settings of databases and roles apply to them too, unless they are overridden."""

from __future__ import annotations

import json
import re

from ..postgresql.sql import OPTIONS, Server

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

# Each with the first major version that has it.
TIMEOUTS = {
    "statement_timeout": 0, "lock_timeout": 0, "idle_in_transaction_session_timeout": 0, "idle_session_timeout": 14,
    "transaction_timeout": 17,
}  # fmt: skip

# The excepted settings decide the results of functions and the text of values. An extension's settings may do so too.
CHANGED = """
SELECT coalesce(json_agg(DISTINCT name), '[]')
FROM pg_db_role_setting, unnest(setconfig) setting, lower(split_part(setting, '=', 1)) name
WHERE setrole IN (0, 'postgres'::regrole) AND name !~ '^(lc_|timezone|default_text_search_config)|[.]'
"""

SERVER_VALUES = """
SELECT coalesce(json_object_agg(name, CASE
    WHEN name = 'client_encoding' THEN (SELECT pg_encoding_to_char(encoding) FROM pg_database WHERE datname = :'wanted')
    WHEN source IN ('global', 'database', 'user', 'database user', 'client') THEN boot_val ELSE reset_val END), '{}')
FROM pg_settings WHERE context IN ('user', 'superuser') AND :'names'::jsonb ? lower(name)
"""


def without_timeouts(major: int) -> str:
    return " ".join(f"-c {name}=0" for name, since in TIMEOUTS.items() if major >= since)


class Session(Server):
    """`options` is the value of PGOPTIONS. `names` has the settings of a database that does not exist yet."""

    def __init__(self, server: Server, major: int, database: str, names: Iterable[str] = ()) -> None:
        super().__init__(server.site, server.socket_dir)
        fixed = f"{OPTIONS} {without_timeouts(major)} -c role=none -c synchronous_commit=local -c quote_all_identifiers=off"
        fixed += " -c session_preload_libraries= -c local_preload_libraries=" + (" -c event_triggers=off" if major >= 17 else "")
        self.options = fixed
        self.changed: list[str] = sorted({*self.select(CHANGED), *names})
        values = self.select(SERVER_VALUES, wanted=database, names=json.dumps(self.changed))
        words = (re.sub(r"([\s\\])", r"\\\1", f"{name}={value}") for name, value in values.items() if value is not None)
        self.options = " ".join([*(f"-c {word}" for word in words), fixed])

    def psql(self, *arguments: str, script: str = "", database: str = "postgres", options: str = "") -> str:
        return super().psql(*arguments, script=script, database=database, options=options or self.options)
