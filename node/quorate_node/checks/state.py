"""Reads how much of its target state the host has. It changes nothing.

src/plan/queries/state.sh returns the same sections on a host without Python, and state.rs parses both.
"""

from __future__ import annotations

import contextlib
import functools
import glob
import grp
import hashlib
import os
import pwd
import re
import stat
import subprocess
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Callable

    from ..protocol import RequestState

STATE = "/var/lib/quorate"
CURRENT = f"{STATE}/generations/current"

# The files that are returned whole, by the names of their sections.
RECORDS = {
    "owner": f"{STATE}/cluster",
    "applied": f"{CURRENT}/sums",
    "settings": f"{CURRENT}/dcs.json",
    "record": f"{CURRENT}/record.json",
    "inventory": f"{CURRENT}/inventory.yml",
    "begun": f"{STATE}/begun",
    "written": f"{STATE}/written",
}

# The marks of reloads, pending restarts and unconfirmed changes, and the run history.
MARKS = ("/run/quorate/reloaded/*", "/run/quorate/restart/*", f"{STATE}/undo/*", f"{STATE}/journal")

PROPERTIES = "Id,LoadState,ActiveState,UnitFileState,MainPID,NRestarts,NeedDaemonReload,ExecMainStartTimestampMonotonic,DropInPaths"


def read(path: str) -> str:
    """Returns an empty text for a file that cannot be read."""
    try:
        with open(path, encoding="utf-8", errors="replace", newline="") as file:
            return file.read()
    except OSError:
        return ""


def lines(describe: Callable[[str], str], names: Iterable[str]) -> str:
    """Returns a line for each name that exists."""
    found = []
    for name in names:
        with contextlib.suppress(OSError, LookupError):
            found.append(describe(name))
    return "\n".join(found)


def start(*command: str) -> subprocess.Popen[str]:
    pipe, null = subprocess.PIPE, subprocess.DEVNULL
    environment = {**os.environ, "LC_ALL": "C"}
    return subprocess.Popen(command, stdin=null, stdout=pipe, stderr=null, env=environment, encoding="utf-8", errors="replace")


def output(process: subprocess.Popen[str], seconds: int) -> str:
    try:
        return process.communicate(timeout=seconds)[0]
    except subprocess.TimeoutExpired:
        process.kill()
        raise TimeoutError from None


@functools.cache
def owners(uid: int, gid: int) -> str:
    user, group = "UNKNOWN", "UNKNOWN"
    with contextlib.suppress(KeyError):
        user = pwd.getpwuid(uid).pw_name
    with contextlib.suppress(KeyError):
        group = grp.getgrgid(gid).gr_name
    return f"{user} {group}"


def entry(path: str) -> str:
    status = os.lstat(path)
    kind = "directory" if stat.S_ISDIR(status.st_mode) else "file"
    modified = "{}.{:09}".format(*divmod(status.st_mtime_ns, 10**9))
    return f"{owners(status.st_uid, status.st_gid)} {stat.S_IMODE(status.st_mode):o} {status.st_size} {kind}|{modified}|{path}"


def checksum(path: str) -> str:
    with open(path, "rb") as file:
        return f"{hashlib.sha256(file.read()).hexdigest()}  {path}"


def archive_checksum(root: str) -> str:
    return f"{read(f'{root}/.quorate-sum').splitlines()[0]} {root}"


def is_masked(unit: str) -> bool:
    """systemd is slow to describe a unit. On an installed host, this is the only fact that a plan needs of a masked one."""
    return os.path.exists(RECORDS["owner"]) and os.path.realpath(f"/etc/systemd/system/{unit}") == os.devnull


def has_data(directory: str) -> bool:
    """A directory that cannot be read may contain anything. An etcd member without a write-ahead log has nothing to start from."""
    try:
        names = os.listdir(directory)
        if any(os.path.isdir(f"{directory}/{name}") for name in ("member", "removed", "before-recovery")):
            return any(name.endswith(".wal") for name in os.listdir(f"{directory}/member/wal"))
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return bool(names)


def is_new_file_system(directory: str) -> bool:
    return os.path.isdir(f"{directory}/lost+found") and len(glob.glob(f"{glob.escape(directory)}/*")) <= 1


def data_sections(directories: list[str], configurations: list[str]) -> dict[str, str]:
    """Lists the directories with data. The identity in Patroni's configuration counts only if its data directory is among them."""
    pattern = r"(?m)^(?:scope|namespace|name|  data_dir|  bin_dir): .*"
    identity = "\n".join(line for path in configurations for line in re.findall(pattern, read(path)))
    configured = re.findall(r"(?m)^  data_dir: '(/.*)'$", identity)[-1:]
    used = list(filter(has_data, directories + configured))
    return {
        "data": "\n".join(used),
        "mounts": "\n".join(filter(is_new_file_system, used)),
        "identity": identity if configured and configured[0] in used else "",
    }


def process_sections(units: str, links: list[str]) -> dict[str, str]:
    """Lists the targets of the links and of each unit's program. A Python process is identified by its command line."""
    processes = [f"/proc/{pid}" for pid in re.findall(r"(?m)^MainPID=([1-9][0-9]*)$", units)]
    targets = lines(lambda link: f"{link} -> {os.readlink(link)}", [*links, CURRENT, *(f"{process}/exe" for process in processes)])
    return {"links": targets, **{f"words:{process}": read(f"{process}/cmdline").replace("\0", "^@") for process in processes}}


def selinux_sections(names: Callable[[str], list[str]], seconds: int) -> dict[str, str]:
    """Lists the paths that the policy would label differently, and the booleans that are off. A missing tool prints nothing."""

    def run(*command: str) -> str:
        try:
            return output(start(*command), seconds)
        except FileNotFoundError:
            return ""

    def mislabeled(paths: list[str], *options: str) -> str:
        report = run("restorecon", "-n", "-v", "-i", *options, "--", *paths) if paths else ""
        return "\n".join(re.findall(r"(?m)^Would relabel (.*) from \S* to \S*$", report))

    off = (name for name in names("boolean") if not run("getsebool", name).rstrip().endswith(" on"))
    return {"labels": mislabeled(names("label")), "trees": mislabeled(names("tree"), "-R"), "booleans": "\n".join(off)}


def collect(query: RequestState, seconds: int) -> dict[str, str]:
    """Returns the text of each section. systemd and the package manager are the slowest sources, so they run beside the others."""

    def names(kind: str) -> list[str]:
        return [name for own, name in query["items"] if own == kind]

    # A run may have created accounts since the last query.
    owners.cache_clear()
    masked = list(filter(is_masked, names("unit")))
    units = [name for kind, name in query["items"] if kind in ("service", "unit") and name not in masked]
    systemd = start("/bin/sh", "-c", 'exec systemctl show "$@"', "sh", "-p", PROPERTIES, *units)
    packages = start("/bin/sh", "-c", query["package_query"] if names("package") else "", "sh", *names("package"))
    # Together, the two clocks give the start time of a process. Any delay between them would make a file seem newer than its process.
    sections = {"uptime": read("/proc/uptime").partition(" ")[0], "clock": f"{time.time():.9f}"}
    sections.update({name: read(path) for name, path in RECORDS.items()})
    sections["entries"] = lines(entry, names("path") + [path for pattern in MARKS for path in sorted(glob.glob(pattern))])
    sections["sums"] = lines(checksum, names("file"))
    sections["accounts"] = lines(lambda name: f"{pwd.getpwnam(name).pw_name}:", names("account"))
    sections["programs"] = lines(archive_checksum, names("program"))
    sections["builds"] = lines(lambda root: f"{read(f'{root}/.quorate-build').strip()} {root}", names("program"))
    sections.update(data_sections(names("data"), names("identity")))
    sections.update(selinux_sections(names, seconds))
    sections["packages"] = output(packages, seconds)
    sections["units"] = output(systemd, seconds) + "".join(f"\nId={unit}\nLoadState=masked\n" for unit in masked)
    sections.update(process_sections(sections["units"], names("link")))
    return {name: text.rstrip("\n") for name, text in sections.items()}
