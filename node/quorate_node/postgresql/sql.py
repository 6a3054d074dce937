"""Runs SQL as the superuser, and reads pg_control."""

from __future__ import annotations

import json
import subprocess

from . import psql

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from .installation import Installation


# The superuser must never run a function that another role has created.
OPTIONS = "-c search_path=pg_catalog -c default_transaction_read_only=off -c client_min_messages=warning -c standard_conforming_strings=on"


class Server:
    """A PostgreSQL server on this node: the cluster's own, or the one that listens in `socket_dir`. `seconds` limits each script."""

    def __init__(self, site: Installation, socket_dir: str | None = None, seconds: float | None = None, role: str = "") -> None:
        self.site, self.socket_dir, self.seconds = site, socket_dir or site.socket_dir, seconds
        self.environment = {"PGHOST": self.socket_dir, "PGPORT": str(site.port), "PGCLIENTENCODING": "UTF8"}
        self.environment.update({"PGUSER": role} if role else {})

    def psql(self, *arguments: str, script: str = "", database: str = "postgres", options: str = OPTIONS) -> str:
        """Returns the unaligned output. Unlike `-d`, `database` is never read as a connection string."""
        environment = {**self.environment, "PGDATABASE": database, "PGOPTIONS": options}
        return psql.output(psql.attempt(self.site.program("psql"), environment, *arguments, script=script, seconds=self.seconds))

    def execute(self, script: str, database: str = "postgres", **variables: str) -> str:
        """Runs a script until its first error. The script reads a variable as :'name'."""
        arguments = (f"--set={name}={value}" for name, value in variables.items())
        return self.psql(psql.STOP_ON_ERROR, *arguments, script=script, database=database).removesuffix("\n")

    def select(self, statement: str, database: str = "postgres", **variables: str) -> Any:
        """Runs a statement that returns one JSON value. The result is None for NULL or for no row."""
        return json.loads(self.execute(statement, database, **variables) or "null")

    def is_in_recovery(self) -> bool | None:
        """Returns None if the server does not accept connections."""
        try:
            return self.execute("SELECT pg_is_in_recovery()") == "t"
        except psql.SqlError:
            return None


def control_data(site: Installation, directory: str) -> dict[str, str]:
    """Returns the fields of a data directory's pg_control, by the English names that pg_controldata prints."""
    command = [site.program("pg_controldata"), directory]
    result = subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", env={"LC_ALL": "C"})
    if result.returncode != 0:
        raise OSError(result.stderr.strip())
    return {name: value.strip() for name, _, value in (line.partition(":") for line in result.stdout.splitlines())}
