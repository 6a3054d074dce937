#!{{ python }} -IS
# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
"""Keeps a promotion from reusing a timeline number. Patroni runs it before every promotion (postgresql.pre_promote).

PostgreSQL takes the first number for which it finds no history file. A replica lacks the files of the timelines that it has
missed. Two different timelines with one number stop WAL archiving, and pg_rewind cannot tell them apart. So this program asks
Patroni and the backup repository for the highest number in use, and writes an empty file for each missing one.

With `--check`, it writes nothing, and exits with 1 if a file is missing.
"""

from __future__ import annotations

import http.client
import json
import os
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

WAL_DIRECTORY = "{{ data_dir }}/pg_wal"
API_URL = "{{ api_url }}"
# Empty if the cluster has no backups.
STANZA = "{% if has_backups %}{{ cluster }}{% endif %}"
# No server accepts writes during this wait.
TIMEOUT_SECONDS = 3
CA_FILE = "/etc/patroni/tls/ca.pem"


def timeline_in_patroni(url: str) -> int:
    """Returns the timeline after the last one that has ended in the cluster's history."""
    scheme, _, address = url.partition("://")
    connection = http.client.HTTPConnection(address)
    if scheme == "https":
        connection = http.client.HTTPSConnection(address, context=ssl.create_default_context(cafile=CA_FILE))
    connection.request("GET", "/history")
    return max((int(entry[0]) for entry in json.load(connection.getresponse())), default=0) + 1


def timeline_in_archive(stanza: str) -> int:
    """Returns the highest timeline of the current database that has WAL in the backup repository."""
    command = ["pgbackrest", f"--stanza={stanza}", "--output=json", "--io-timeout=5", "info"]
    # Warnings about unknown options can precede the line with the result.
    (info,) = json.loads(subprocess.run(command, capture_output=True, check=True).stdout.splitlines()[-1])
    archives = sorted(info["archive"], key=lambda archive: archive["database"]["id"])
    if not archives:
        raise ValueError(info["status"]["message"])
    return int((archives[-1]["max"] or "0")[:8], 16)


def highest_timeline(sources: dict[str, Callable[[], int]]) -> int:
    """Queries the sources in parallel. A source that fails or hangs is reported, and does not prevent the promotion."""
    results: dict[str, int | Exception] = {}

    def query(name: str) -> None:
        try:
            results[name] = sources[name]()
        except (OSError, ValueError, LookupError, TypeError, http.client.HTTPException, subprocess.SubprocessError) as error:
            results[name] = error

    threads = [threading.Thread(target=query, args=[name], daemon=True) for name in sources]
    deadline = time.monotonic() + TIMEOUT_SECONDS
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(0, deadline - time.monotonic()))
    highest = 0
    for name in sources:
        result = results.get(name, TimeoutError(f"no response within {TIMEOUT_SECONDS} s"))
        if isinstance(result, int):
            highest = max(highest, result)
        else:
            print(f"Could not read the used timelines from {name}: {result}", flush=True)
    return highest


def missed_timelines() -> range:
    """Returns the used numbers after this server's newest history file."""
    sources: dict[str, Callable[[], int]] = {"Patroni": partial(timeline_in_patroni, API_URL)}
    if STANZA:
        sources["the backup repository"] = partial(timeline_in_archive, STANZA)
    highest = highest_timeline(sources)
    newest = max((int(path.stem, 16) for path in Path(WAL_DIRECTORY).glob("[0-9A-F]" * 8 + ".history")), default=1)
    # `quorate site promote` leaves this file. The lost site may have had failovers that this site has not seen.
    unseen = Path("/run/quorate-site-lost")
    if unseen.exists():
        highest = max(highest, newest) + int(unseen.read_text())
    return range(newest + 1, highest + 1)


def reserve(timeline: int) -> None:
    """Writes a history file. It must stay, because a replica requests every number from its primary.

    The file must be empty. The standby would take a valid one as its recovery target, and record it as the new timeline's parent.
    """
    Path(WAL_DIRECTORY, f"{timeline:08X}.history").touch()
    print(f"Skipping timeline {timeline}, which is already in use", flush=True)


# `quorate verify` sets this variable to test whether the file can be executed.
if __name__ == "__main__" and "QUORATE_GUARD_TEST" not in os.environ:
    missed = missed_timelines()
    if sys.argv[1:] == ["--check"]:
        sys.exit(1 if missed else 0)
    for number in missed:
        reserve(number)
