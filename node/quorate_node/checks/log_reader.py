"""Reads the end of a service's journal and of PostgreSQL's log files. The cost does not depend on their size."""

from __future__ import annotations

import contextlib
import os
import re
import stat
import subprocess
import threading
import time

from ..patroni.configuration import configured_directory

# journald splits a line at 48 KiB.
LONGEST_LINE = 10_000

SEVERITIES = ("LOG", "NOTICE", "INFO", "WARNING", "ERROR", "FATAL", "PANIC")
FIELDS = ("DETAIL", "HINT", "CONTEXT", "STATEMENT", "QUERY", "LOCATION")

# The lines of Patroni, of a Python exception, and of the programs that Patroni runs. They can quote a message of PostgreSQL.
NOT_POSTGRESQL = re.compile(r"\S+ [\d:]+,\d+ [A-Z]+: |[\w.]+(?:Error|Exception): |(?:pg_\w+|initdb|psql): ")

# Patroni logs the output of pg_rewind and of a single-user recovery behind this header.
CAPTURED_OUTPUT = re.compile(r"^\S+ [\d:]+,\d+ INFO: (?: stderr=|pg_rewind: )")

TIMESTAMP = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d"


class Entry:
    """A line of a log, or a message of PostgreSQL with its fields.

    `origin` is "systemd", or "program" for any other line that is not PostgreSQL's. For PostgreSQL it is "session", "background", or
    "unknown" if `log_line_prefix` does not show the difference.
    """

    def __init__(self, at: float, text: str, origin: str = "program", severity: str = "", process: str = "") -> None:
        self.at, self.text, self.origin, self.severity, self.process = at, text, origin, severity, process
        self.context = ""

    def is_raised(self) -> bool:
        """Returns whether a function of an application may have chosen the text."""
        return "RAISE" in self.context or "PL/" in self.context.replace("PL/pgSQL", "")


def journal(options: list[str], limit: int, seconds: float, *, all_boots: bool = False) -> tuple[list[Entry], bool]:
    """Returns the newest `limit` bytes of this boot's selected entries, oldest first, and whether older ones were left out."""
    boots = [] if all_boots else ["--boot"]
    command = ["journalctl", "--quiet", "--reverse", "--all", "--no-hostname", "--output=short-unix", *boots, *options]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as child:
        timer = threading.Timer(seconds, child.kill)
        timer.start()
        output = child.stdout.read(limit) if child.stdout else b""
        timer.cancel()
        child.kill()
    entries, is_split = [], False
    for line in reversed(output.decode("utf-8", "replace").split("\n")[:-1]):
        if match := re.match(r"(\d+\.\d+) ([^:]*): (.*)", line):
            if not is_split:
                entries.append(Entry(float(match[1]), match[3], "systemd" if match[2] == "systemd[1]" else "program", process=match[2]))
            is_split = len(line) > LONGEST_LINE
    return entries, len(output) == limit


def tail(path: str, limit: int, owner: int | None = None) -> tuple[str, float]:
    """Returns the complete lines in the last `limit` bytes of a regular file, and its modification time."""
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            status = os.fstat(file.fileno())
            if not stat.S_ISREG(status.st_mode) or owner not in (None, status.st_uid):
                return "", 0
            start = file.seek(max(0, status.st_size - limit))
            text = file.read(limit).decode("utf-8", "replace")
    except OSError:
        return "", 0
    return text.partition("\n")[2] if start else text, status.st_mtime


def background_prefix(prefix: str) -> str | None:
    """Returns a pattern for `log_line_prefix` in a process without a client, or None if a session's prefix looks the same."""
    start, _, for_sessions = prefix.partition("%q")
    if not for_sessions.strip() and not re.search(r"%-?\d*[udrhb]", start):
        return None
    escapes = dict.fromkeys("udrhiL", "") | dict.fromkeys("mts", r"\S+ \S+ [\w+-]+")
    # Background workers can have an application name.
    escapes |= {"a": r"[\w ]*", "b": "(?!client backend|walsender|not initialized|parallel worker)[a-z_][\\w ]*", "%": "%"}
    parts = re.findall(r"%-?\d*(.)|([^%\s]+)", start)
    return r"\s*".join(["", *(escapes.get(escape, r"[\w./-]*") if escape else re.escape(text) for escape, text in parts), ""])


class ServerLog:
    """The log of this host's PostgreSQL. Its settings come from the configuration files, because the server may be down."""

    def __init__(self, directory: str | None = None) -> None:
        self.directory = directory or "/nonexistent"
        with contextlib.suppress(OSError):
            self.directory = directory or configured_directory("data_dir")
        files = "\n".join(self.read(f"postgresql{part}.conf", 1 << 20)[0] for part in (".base", "", ".auto"))
        found = re.findall(r"(?m)^(log_line_prefix|log_destination|lc_messages) *=? *'(.*)'", files)
        self.settings = {name: value.replace("''", "'").replace("\\\\", "\\") for name, value in found}
        # The postmaster uses the default prefix until it has read its configuration.
        pattern = background_prefix(self.settings.get("log_line_prefix", "%m [%p] %q%u@%d "))
        self.background = re.compile(rf"{pattern}|\S+ \S+ \S+ \[\d+\] ") if pattern else None
        self.labels = {label: label for label in SEVERITIES + FIELDS}
        self.catalog = None
        if (locale := self.settings.get("lc_messages", "")) and not re.match(r"C\b|POSIX|en", locale):
            from .log_locale import Catalog

            self.catalog = Catalog(locale, self.read("PG_VERSION", 16)[0].strip())
            self.labels |= self.catalog.labels(SEVERITIES + FIELDS)

    def read(self, name: str, limit: int) -> tuple[str, float]:
        """Reads a file only if it has the owner of the data directory, who chooses the names and could link to any file."""
        try:
            return tail(os.path.join(self.directory, name), limit, os.stat(self.directory).st_uid)
        except OSError:
            return "", 0

    def entries(self, lines: list[Entry], limit: int) -> list[Entry]:
        """Returns lines of Patroni's journal together with the newest messages of `logging_collector`, oldest first."""
        entries = sorted(self.parse(lines) + self.collected(limit), key=lambda entry: entry.at)
        if self.catalog:
            for entry in entries:
                if entry.severity and not (entry.origin == "session" and entry.severity == "LOG"):
                    entry.text = self.catalog.english(entry.text)
                    entry.context = "\n".join(map(self.catalog.english, entry.context.split("\n")))
        return entries

    def parse(self, lines: list[Entry]) -> list[Entry]:
        """Recognizes PostgreSQL's messages. Of their fields, which contain the applications' data, only the context is kept."""
        entries: list[Entry] = []
        latest: dict[str, Entry] = {}
        name = ""
        has_stderr = "stderr" in self.settings.get("log_destination", "stderr").lower()
        for line in lines:
            text = line.text = CAPTURED_OUTPUT.sub("", line.text)
            if numbered := re.match(r"\[\d+(?:-\d+)?\] ", text) if line.process.startswith("postgres") else None:
                # The message went through syslog.
                if has_stderr:
                    continue
                text = text[numbered.end() :]
            if text.startswith(("\t", " " * 8, "#011")):
                if name == "CONTEXT" and (message := latest.get(line.process)):
                    message.context += "\n" + text.removeprefix("#011").strip()
                continue
            head, separator, rest = text.partition(":  ")
            label = next((label for label in self.labels if head.endswith(label)), None) if separator else None
            if not label or NOT_POSTGRESQL.match(text):
                entries.append(line)
            elif (name := self.labels[label]) in SEVERITIES:
                origin = "unknown"
                if self.background:
                    origin = "background" if self.background.fullmatch(head[: -len(label)]) else "session"
                # `log_error_verbosity = verbose` adds the SQLSTATE.
                latest[line.process] = Entry(line.at, re.sub(r"^[0-9A-Z]{5}: ", "", rest), origin, name)
                entries.append(latest[line.process])
            elif message := latest.get(line.process):
                # Parallel workers and job schedulers have no client, but run an application's statement.
                if name == "STATEMENT":
                    message.origin = "session"
                elif name == "CONTEXT":
                    message.context = rest
        return entries

    def collected(self, limit: int, containing: list[str] | None = None) -> list[Entry]:
        """Returns the newest messages in the current file of `logging_collector`, or the last ones with one of these texts."""
        files = dict(re.findall(r"(?m)^(\w+) (.+)$", self.read("current_logfiles", 8192)[0]))
        kind = next((kind for kind in ("jsonlog", "csvlog", "stderr") if kind in files), None)
        if not kind:
            return []
        text, modified = self.read(files[kind], limit)
        newest = 0.0
        if containing:
            # The time of the file's last message is needed for the time zone.
            newest = max(map(local_time, text[-LONGEST_LINE:].split("\n")))
            hits = sorted(hit for hit in map(text.rfind, containing) if hit >= 0)
            text = "\n".join(text[text.rfind("\n", 0, hit) + 1 : hit + LONGEST_LINE].rpartition("\n")[0] for hit in hits)
        if kind == "stderr":
            entries = self.parse([Entry(local_time(line), line) for line in text.split("\n")])
        else:
            entries = [
                structured(at, self.labels.get(severity, severity), backend, message, context, statement)
                for at, severity, backend, message, context, statement in records(kind, text)
            ]
        # The timestamps are in `log_timezone`, whose offset is a multiple of 15 minutes. The last one is the time of the last write.
        newest = max([newest, *(entry.at for entry in entries)])
        offset = round((modified - newest) / 900) * 900
        for entry in entries:
            entry.at = entry.at + offset if entry.at else modified if not newest else 0
        return entries


def local_time(line: str) -> float:
    """Returns the first timestamp of a line in seconds, without regard to its time zone, or 0."""
    from datetime import datetime, timezone

    match = re.search(rf"({TIMESTAMP}(?:\.\d{{3}})?)|\b(\d{{10}}\.\d{{3}})\b", line.partition(":  ")[0])
    if not match or line.startswith("\t"):
        return 0
    try:
        return float(match[2] or datetime.fromisoformat(match[1]).replace(tzinfo=timezone.utc).timestamp())
    except ValueError:
        return 0


def records(kind: str, text: str) -> list[list[str]]:
    """Returns the time, severity, type of process, message, context and statement of each complete record of jsonlog or csvlog."""
    import csv
    import json

    found = []
    for record in text.split("\n") if kind == "jsonlog" else re.split(rf"\n(?={TIMESTAMP}\.\d{{3}} \S+,)", text):
        with contextlib.suppress(ValueError, IndexError, AttributeError, csv.Error):
            if kind == "jsonlog":
                fields = json.loads(record)
                found.append([fields.get(key, "") for key in "timestamp error_severity backend_type message context statement".split()])
            else:
                columns = next(csv.reader([record]))
                found.append([columns[index] for index in (0, 11, 23, 13, 18, 19)])
    return found


def structured(at: str, severity: str, backend: str, message: str, context: str, statement: str) -> Entry:
    is_session = statement or backend in ("client backend", "walsender", "not initialized", "parallel worker", "dead-end client backend")
    entry = Entry(local_time(at), message.partition("\n")[0], "session" if is_session else "background", severity)
    entry.context = context
    return entry


def age(entry: Entry) -> float:
    return max(0, time.time() - entry.at)
