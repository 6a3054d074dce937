"""Tests that each service would start again with its program and its files. The result's type is `Programs` in src/health/startup.rs."""

from __future__ import annotations

import errno
import glob
import os
import pwd
import re
import shlex
import signal
import subprocess
import threading
import time

from ..common import process, systemd

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..protocol import ProgramsQuery

BUILT_PROGRAMS = "/opt/quorate/"

# The copies of the files that were applied last, and the list of those that a run has written since.
APPLIED_FILES = "/var/lib/quorate/generations/current/files"
WRITTEN_FILES = "/var/lib/quorate/written"

# The kinds of file that a service reads when it starts.
STARTUP_FILES = (".service", ".yml", ".env", ".cfg", ".conf", ".ini", ".pem", ".key")

# The error does not quote the line, which may have a password.
PARSE_YAML = """
import sys, yaml
try:
    with open(sys.argv[1], encoding="utf-8") as file:
        sys.exit(0 if isinstance(yaml.safe_load(file), dict) else "the file has no settings")
except UnicodeDecodeError:
    sys.exit("the file is not UTF-8")
except yaml.MarkedYAMLError as error:
    parts = ((error.context, error.context_mark), (error.problem, error.problem_mark))
    sys.exit(": ".join(text + (f" in line {mark.line + 1}" if mark else "") for text, mark in parts if text))
except yaml.YAMLError as error:
    sys.exit(str(error).splitlines()[0])
"""

# The arguments of both are the program and its option.
LOAD_PATRONI = """
import runpy, sys, patroni.dcs.etcd3, patroni.postgresql.postmaster
del sys.argv[0]
runpy.run_path(sys.argv[0], run_name="__main__")
"""
FIND_PATRONI = """
import sys
for name in ("patroni", "dateutil", "dns", "etcd", "psutil", "urllib3", "yaml"):
    if not any(finder.find_spec(name, None) for finder in sys.meta_path):
        sys.exit(f"No module named {name!r}")
"""


def environment_of(program: str) -> str | None:
    """Returns the virtual environment of a program that quorate has built."""
    root = os.path.dirname(os.path.dirname(program))
    return root if root.startswith(BUILT_PROGRAMS) and os.path.exists(f"{root}/pyvenv.cfg") else None


def loose_interpreter(root: str) -> tuple[str, str] | None:
    """Returns the environment's link to Python with its correct target, if it leads to a name without the minor version."""
    link = f"{root}/bin/python3"
    for name in map(os.path.basename, glob.glob(f"{root}/lib/python3.*")):
        target = f"/usr/bin/{name}"
        if os.access(target, os.X_OK) and not (os.path.islink(link) and os.readlink(link) in (name, target)):
            return link, target
    return None


def runs_unchanged(root: str, pid: str) -> bool:
    """Returns whether a process has already loaded an environment as it is now: its interpreter, its libraries and all its files."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as stat, open(f"/proc/{pid}/maps", "rb") as maps:
            ticks, mapped = int(stat.read().rpartition(b")")[2].split()[19]), maps.read()
        started = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) + ticks / os.sysconf("SC_CLK_TCK")
        if re.search(rb"\.so[.0-9]* \(deleted\)", mapped) or not os.path.samefile(f"/proc/{pid}/exe", f"{root}/bin/python3"):
            return False
        paths = (f"{directory}/{name}" for directory, _, files in os.walk(root) for name in (".", *files))
        return all(os.lstat(path).st_ctime < started for path in paths)
    except OSError:
        return False


def interpreter(program: str) -> list[str]:
    """Returns the words after the `#!` of a script."""
    with open(program, "rb") as file:
        return file.readline(200).partition(b"#!")[2].decode(errors="replace").split()


def command(program: str, option: str, is_thorough: bool) -> list[str]:
    """Patroni prints its version without most of its modules. Loading them takes too long for `quorate status`, which only finds them."""
    words = interpreter(program)
    if os.path.basename(program) != "patroni" or "python" not in "".join(words) or not os.access(program, os.X_OK):
        return [program, option]
    return [*words, "-c", LOAD_PATRONI if is_thorough else FIND_PATRONI, program, option]


def failure(program: str, option: str, unit: dict[str, str], is_thorough: bool, seconds: float) -> str:
    """Runs a program with its unit's account and variables. Returns the last line of its error, or an empty string.

    Raises OSError if the host is too busy for the test.
    """
    user = unit.get("User") or "root"
    variables = dict(word.partition("=")[::2] for word in shlex.split(unit.get("Environment", "")))
    try:
        account = pwd.getpwuid(int(user)) if user.isdigit() else pwd.getpwnam(user)
        # Without a change of the account, Python need not copy this process.
        switches = account.pw_uid != os.geteuid()
        result = subprocess.run(
            command(program, option, is_thorough),
            input="",
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            cwd="/",
            env={"PATH": "/usr/local/bin:/usr/bin:/bin", "LC_ALL": "C.UTF-8", "PYTHONDONTWRITEBYTECODE": "1", **variables},
            user=account.pw_uid if switches else None,
            group=account.pw_gid if switches else None,
            extra_groups=os.getgrouplist(account.pw_name, account.pw_gid) if switches and os.geteuid() == 0 else None,
            timeout=seconds,
        )
    except KeyError:
        return ""  # The state query reports a missing account.
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"no response within {seconds:.0f} s") from None
    except OSError as error:
        if error.errno in (errno.EAGAIN, errno.ENOMEM):
            raise
        is_interpreter = isinstance(error, FileNotFoundError) and os.path.exists(program)
        return "its interpreter is missing" if is_interpreter else str(error.strerror)
    if result.returncode == -signal.SIGKILL:
        raise OSError("the test was killed")
    lines = (result.stdout + result.stderr).strip().splitlines() or [f"exit status {result.returncode}"]
    return lines[-1][:300] if result.returncode else ""


def content(path: str) -> bytes | None:
    try:
        with open(path, "rb") as file:
            return file.read()
    except (FileNotFoundError, IsADirectoryError):
        return None


def syntax_error(path: str, program: str, seconds: float) -> str:
    """Returns the error that Patroni's parser or HAProxy finds in its configuration, or an empty string."""
    if program and path.endswith("/patroni.yml") and "python" in "".join(words := interpreter(program)):
        parser = [*words, "-I", "-c", PARSE_YAML, path]
    elif program and path.endswith("/haproxy.cfg"):
        parser = [program, "-c", "-f", path]
    else:
        return ""
    try:
        process.run(parser, seconds)
    except process.ExitError as error:
        lines = str(error).splitlines()
        return " ".join(next((line for line in lines if line.startswith("[ALERT]")), lines[-1]).split())[:300]
    return ""


def file_faults(service: str, program: str, seconds: float, root: str = "") -> Iterator[tuple[str, str]]:
    """Yields the path and the error of each damaged file of a service. The error of a missing file is empty."""
    unit, copies = f"/etc/systemd/system/{service}.service", root + APPLIED_FILES
    found = [*glob.glob(f"{copies}{unit}"), *sorted(glob.glob(f"{copies}/etc/{service}/**", recursive=True))]
    texts = {path: content(root + path) for path in (copy[len(copies) :] for copy in found) if path.endswith(STARTUP_FILES)}
    written = (content(root + WRITTEN_FILES) or b"").split(b"\n")
    for path, text in texts.items():
        # A run may be removing a file that no other file names any more.
        is_used = path == unit or any(path.encode() in (other or b"") for name, other in texts.items() if name != path)
        if not is_used or text == (applied := content(copies + path) or b""):
            continue
        if text is None:
            yield path, ""
        elif not text.strip(b" \n\0"):
            yield path, "the file is empty"
        elif path.encode() not in written and applied.startswith(text) and applied.rstrip() != text.rstrip():
            yield path, "the file is truncated"
        elif path.endswith(".pem") and b"-----END " not in text:
            yield path, "the file has no certificate or key"
        elif error := syntax_error(root + path, program, seconds):
            yield path, error


def collect(query: ProgramsQuery, seconds: int) -> object:
    obstacles: dict[str, object] = {}
    links = []
    faults: dict[str, str] = {}
    units = systemd.show([f"{service}.service" for service in query["options"]], ["ExecStart", "User", "Environment", "MainPID"], seconds)

    def test(services: list[str], program: str, unit: dict[str, str]) -> None:
        link = loose_interpreter(root) if (root := environment_of(program)) else None
        links.extend([link] if link else [])
        is_thorough = query["is_thorough"] and not (root and runs_unchanged(root, unit.get("MainPID", "0")))
        try:
            error = failure(program, query["options"][services[0]], unit, is_thorough, seconds)
            if not error:
                faults.update([fault for name in services for fault in file_faults(name, program, seconds)])
        except OSError as unknown:
            obstacles.update({name: {"kind": "untested_program", "service": name, "error": str(unknown)} for name in services})
            return
        if error:
            needs = link[1] if link and os.path.realpath(link[0]) != os.path.realpath(link[1]) else None
            obstacle = {"kind": "program", "path": program, "error": error, "interpreter": needs}
            obstacles.update({name: {**obstacle, "service": name} for name in services})

    # Services that start the same program in the same way, as the two of PgBouncer do, share one test.
    tests: dict[tuple[str, str, str], list[str]] = {}
    for service in query["options"]:
        unit = units.get(f"{service}.service", {})
        started = re.search(r"\bpath=(\S+)", unit.get("ExecStart", ""))
        # A custom unit may start a wrapper, whose options are unknown.
        if started and started[1].endswith(re.sub(r"^quorate-|-r[wo]$", "", service)):
            # /opt may be a link.
            program = os.path.realpath(started[1]).replace(f"{os.path.realpath(BUILT_PROGRAMS)}/", BUILT_PROGRAMS, 1)
            tests.setdefault((program, unit.get("User", ""), unit.get("Environment", "")), []).append(service)
        else:
            faults.update(file_faults(service, "", seconds))
    threads = [
        threading.Thread(target=test, args=(services, program, units[f"{services[0]}.service"]), daemon=True)
        for (program, _, _), services in tests.items()
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    of_files = [{"kind": "service_file", "path": path, "account": "root", "error": error} for path, error in sorted(faults.items())]
    return {"obstacles": [*(obstacles[service] for service in sorted(obstacles)), *of_files], "interpreter_links": links}
