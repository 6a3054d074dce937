"""Finds the last commit whose client canceled the wait for a standby. PostgreSQL reports success for it, and only logs a warning."""

from __future__ import annotations

import re

from .log_reader import ServerLog, age, journal

MESSAGE = "canceling wait for synchronous replication due to user request"
WINDOW_SECONDS = 86_400
# The search goes backward in time, and ends at these limits in a very large log.
SEARCH_SECONDS = 2
FILE_BYTES = 16 << 20


def seconds_since_last(seconds: float) -> int | None:
    log = ServerLog()
    translations = [text for text, english in log.catalog.templates.items() if english == MESSAGE] if log.catalog else []
    texts = [MESSAGE, *translations]
    pattern = f":  (01000: )?({'|'.join(map(re.escape, texts))})$"
    # A former leader has often been rebooted since.
    options = [f"--since=-{WINDOW_SECONDS}s", "--lines=1", f"--grep={pattern}", "_SYSTEMD_UNIT=patroni.service"]
    lines, _ = journal(options, 1 << 16, min(seconds, SEARCH_SECONDS), all_boots=True)
    entries = log.parse(lines) + log.collected(FILE_BYTES, containing=texts)
    ages = [age(entry) for entry in entries if entry.severity == "WARNING" and entry.text in texts]
    return int(min(ages)) if ages and min(ages) < WINDOW_SECONDS else None
