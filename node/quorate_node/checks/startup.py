"""Finds what would keep this host's services from starting again. The result's types are in src/health/startup.rs.

PostgreSQL answers the question itself: the postmaster starts with the real configuration in a temporary directory that holds no data,
and exits before it listens.
"""

from __future__ import annotations

import contextlib
import json
import os
import pwd
import re
import signal
import subprocess

from ..patroni import configuration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from ..protocol import FileCheck, StartupQuery

    Record = dict[str, object]

# PostgreSQL cannot start unless it can write here, and the directory is in memory.
SOCKET_DIRECTORY = "/var/run/postgresql"

BASE_FILE = "postgresql.base.conf"

# Patroni passes these parameters on the command line, so no configuration file overrides them.
COMMAND_LINE = (
    "wal_level hot_standby max_connections max_wal_senders max_prepared_transactions max_locks_per_transaction track_commit_timestamp "
    "max_replication_slots max_worker_processes wal_log_hints"
).split()

# Patroni or the postmaster writes these files at each start.
WRITTEN_FILES = ("postgresql.conf", "pg_hba.conf", "pg_ident.conf", "postmaster.opts", "global/pg_control")

# Before PostgreSQL 15, `postgres -C` loads neither libraries nor certificates. A start with these parameters does, and then fails.
WITHOUT_SOCKETS = "--listen_addresses= --unix_socket_directories= --logging_collector=off --shared_buffers=1MB --huge_pages=off".split()
NO_SOCKET = "no socket created for listening"


def read(path: str) -> str:
    """Returns the text of a file, or an empty string. The server reports why it cannot read one of its files."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def entries(directory: str) -> list[str]:
    try:
        return sorted(os.listdir(directory))
    except OSError:
        return []


def is_usable(directory: str) -> bool:
    return os.path.isdir(directory) and os.access(directory, os.R_OK | os.W_OK | os.X_OK)


def can_create(directory: str) -> bool:
    return not os.path.lexists(directory) and is_usable(os.path.dirname(directory.rstrip("/")))


def is_server_directory(name: str) -> bool:
    return name in ("base", "global") or (name.startswith("pg_") and "." not in name and name != "pg_log")


def first_lines(output: str) -> str:
    """Returns the start of a program's error output in one line."""
    return "; ".join(" ".join(line.split()) for line in output.splitlines()[:3] if line.strip())[:600]


def remove_tree(directory: str) -> None:
    """Does what `shutil.rmtree` does. Importing that module would slow down every `verify`."""
    for entry in list(os.scandir(directory)):
        (remove_tree if entry.is_dir(follow_symlinks=False) else os.unlink)(entry.path)
    os.rmdir(directory)


class Trial:
    """A temporary data directory with the configuration of the real one. It has no link to a directory that the server writes to."""

    def __init__(self, programs: str, data: str, directory: str, seconds: float) -> None:
        self.programs, self.data, self.directory, self.seconds = programs, data, directory, seconds
        self.main_file = read(f"{data}/postgresql.conf")
        self.values = dict(re.findall(r"^([\w.]+) = ('.*')$", self.main_file, re.MULTILINE))
        self.is_old = read(f"{data}/PG_VERSION").strip() in ("13", "14")

    def prepare(self) -> None:
        os.mkdir(self.directory)
        # The server checks this mode.
        os.chmod(self.directory, os.stat(self.data).st_mode & 0o777)
        for name in entries(self.data):
            if is_server_directory(name):
                os.mkdir(f"{self.directory}/{name}")
            elif name != "postgresql.conf" and not name.startswith("postmaster."):
                os.symlink(f"{self.data}/{name}", f"{self.directory}/{name}")
        # The server overwrites this file in place, so a single read can see parts of two versions.
        contents: list[bytes] = []
        while len(contents) < 2 or (contents[-1] != contents[-2] and len(contents) < 10):
            with open(f"{self.data}/global/pg_control", "rb") as control:
                contents.append(control.read())
        with open(f"{self.directory}/global/pg_control", "wb") as copy:
            copy.write(contents[-1])
        self.configure(re.findall(r"^include '(.*)'$", self.main_file, re.MULTILINE)[:1])

    def configure(self, includes: list[str]) -> None:
        """Writes postgresql.conf without the lines that cannot be Patroni's, because Patroni rewrites the file before each start."""
        with open(f"{self.directory}/postgresql.conf", "w", encoding="utf-8") as file:
            file.writelines(f"include '{os.path.join(self.data, path)}'\n" for path in includes)
            file.writelines(f"{name} = {value}\n" for name, value in self.values.items())

    def drop_copied_files(self) -> None:
        """Removes the settings that a new copy of the leader's data would replace."""
        os.chmod(self.directory, 0o700)
        self.configure([])
        if os.path.lexists(auto := f"{self.directory}/postgresql.auto.conf"):
            os.unlink(auto)

    def postgres(self, *options: str) -> subprocess.CompletedProcess[str]:
        command = [f"{self.programs}/postgres", *options, "-D", self.directory, f"--data_directory={self.directory}"]
        command += ["--lc_messages=C", "--log_line_prefix=", "--log_destination=stderr", "--log_error_verbosity=default"]
        command += [f"--{name}={self.values[name][1:-1]}" for name in COMMAND_LINE if name in self.values]
        environment = {"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8"}
        return subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", env=environment, timeout=self.seconds)

    def start(self) -> tuple[str, int]:
        """Returns the error of a start, which is empty if there is none, and the size of the shared memory in MB."""
        try:
            result = self.postgres(*WITHOUT_SOCKETS) if self.is_old else self.postgres("-C", "shared_memory_size")
        except OSError as error:
            return f"{self.programs}/postgres: {error.strerror}", 0
        if result.returncode == 0 or NO_SOCKET in result.stderr:
            # The size is unknown before PostgreSQL 15, but an empty pool of huge pages is too small in any case.
            return "", int(result.stdout.split()[-1]) if result.returncode == 0 else 1
        output = re.sub(r"(?m)^(LOG:  (database system is shut down|starting PostgreSQL)|WARNING|HINT).*\n", "", result.stderr)
        output = re.sub(r"(?m)^(LOG|FATAL|DETAIL):", "", output.replace(self.directory, self.data))
        return first_lines(output) or f"postgres exited with status {result.returncode}", 0

    def setting(self, name: str) -> str:
        return self.postgres("-C", name).stdout.strip()

    def obstacles(self) -> Iterator[Record]:
        error, needed_mb = self.start()
        if error:
            self.drop_copied_files()
            yield {"kind": "rejected", "error": error, "outlasts_copy": bool(self.start()[0])}
            return
        # The server uses these parameters only after the point at which the trial ends. Each query costs a process, and few hosts set them.
        manual = read(f"{self.data}/{BASE_FILE}") + read(f"{self.data}/postgresql.auto.conf")
        names = {name.lower() for name in re.findall(r"\n[ \t]*(\w+)", "\n" + manual)}
        names.update(self.values.keys() - {"unix_socket_directories"})

        def if_set(name: str) -> str:
            return self.setting(name) if names.intersection((name, "include", "include_dir", "include_if_exists")) else ""

        yield from memory_obstacles(read("/proc/meminfo"), needed_mb, if_set("huge_pages") == "on")
        if (logs := if_set("log_directory")) and self.setting("logging_collector") == "on":
            path = os.path.join(self.data, logs)
            if not is_usable(path) and not can_create(path):
                yield {"kind": "directory", "path": path, "parameter": "log_directory"}
        for path in (word.strip(' "') for word in if_set("unix_socket_directories").split(",")):
            if path.startswith("/") and not os.access(path, os.W_OK | os.X_OK):
                yield {"kind": "directory", "path": path, "parameter": "unix_socket_directories"}


def memory_obstacles(meminfo: str, needed_mb: int, huge_pages: bool) -> Iterator[Record]:
    sizes = {words[0]: int(words[1]) for words in map(str.split, meminfo.splitlines())}
    if huge_pages:
        surplus = int(read("/proc/sys/vm/nr_overcommit_hugepages") or 0)
        available_kb = max(sizes.get("Hugetlb:", 0), (sizes.get("HugePages_Total:", 0) + surplus) * sizes.get("Hugepagesize:", 0))
    else:
        available_kb = sizes["MemTotal:"] + sizes.get("SwapTotal:", 0)
    if needed_mb > available_kb >> 10:
        yield {"kind": "memory", "needed_mb": needed_mb, "available_mb": available_kb >> 10, "huge_pages": huge_pages}


def tablespace_links(data: str) -> dict[str, bool]:
    """Returns the target of each tablespace link, and whether it has this server's files."""
    prefix = f"PG_{read(f'{data}/PG_VERSION').strip()}_"
    targets = [os.readlink(link) for name in entries(f"{data}/pg_tblspc") if os.path.islink(link := f"{data}/pg_tblspc/{name}")]

    def has_files(path: str) -> bool:
        return any(name.startswith(prefix) and is_usable(f"{path}/{name}") for name in entries(path))

    return {target: has_files(os.path.join(data, "pg_tblspc", target)) for target in targets}


def file_obstacles(data: str) -> Iterator[Record]:
    """Checks the top of the data directory. A search of the whole tree would take minutes."""
    names = entries(data)
    directories = [*filter(is_server_directory, names), *(f"base/{name}" for name in entries(f"{data}/base")), "pg_wal/archive_status"]
    for name in (*directories, *WRITTEN_FILES):
        path = f"{data}/{name}"
        if os.path.islink(path) and not os.path.exists(path):
            yield {"kind": "lost", "path": os.readlink(path)}
        elif not os.access(path, os.R_OK | os.W_OK) and os.path.exists(path):
            yield {"kind": "unwritable", "path": path}
    # A start renames this file before the server is ready. If it is still there, the next start would replay WAL from that backup.
    if read(f"{data}/postmaster.pid").split()[-1:] == ["ready"] and os.path.exists(label := f"{data}/backup_label"):
        yield {"kind": "backup_label", "path": label}
    for path in (f"{data}/{name}" for name in names if name not in directories and name not in WRITTEN_FILES):
        if not os.access(path, os.R_OK) and os.path.exists(path) and not os.path.islink(path):
            yield {"kind": "unreadable", "path": path}


def has_broken_base_file(data: str) -> bool:
    """If the file is missing, Patroni renames postgresql.conf to it, and the file then includes itself."""
    include = f"\ninclude '{BASE_FILE}'"
    path = f"{data}/{BASE_FILE}"
    return include in "\n" + read(path if os.path.exists(path) else f"{data}/postgresql.conf")


def server_obstacles(programs: str, data: str, scratch: str, seconds: float, *, skips_trial: bool = False) -> Iterator[Record]:
    if os.path.exists(data) and (os.stat(data).st_uid != os.geteuid() or not is_usable(data)):
        yield {"kind": "unwritable", "path": data}
        return
    # A copy writes this file last.
    if not os.path.exists(f"{data}/global/pg_control"):
        return
    yield from file_obstacles(data)
    for path, has_files in tablespace_links(data).items():
        if not has_files:
            yield {"kind": "lost", "path": path}
    if has_broken_base_file(data):
        yield {"kind": "base_file", "path": f"{data}/{BASE_FILE}"}
    elif not is_usable(scratch):
        yield {"kind": "directory", "path": scratch, "parameter": "unix_socket_directories"}
    elif not skips_trial and os.access(f"{data}/global/pg_control", os.R_OK):
        private = f"{scratch}/.quorate-trial-{os.urandom(6).hex()}"
        os.mkdir(private, 0o700)
        try:
            trial = Trial(programs, data, f"{private}/data", seconds)
            trial.prepare()
            obstacles = list(trial.obstacles())
        finally:
            remove_tree(private)
        yield from obstacles


def examine(query: StartupQuery, paths: dict[str, str], seconds: int) -> Record:
    """Runs as postgres, who can change the paths in Patroni's file."""
    missing = [path for path in query["tablespaces"] if not is_usable(path) or os.stat(path).st_uid != os.geteuid()]
    obstacles: list[Record] = [{"kind": "tablespace", "path": path, "can_create": can_create(path)} for path in missing]
    if not paths:
        return {"obstacles": obstacles}
    skips_trial = query.get("skips_trial", False)
    obstacles += server_obstacles(paths["bin_dir"], paths["data_dir"], SOCKET_DIRECTORY, seconds, skips_trial=skips_trial)
    if skips_trial:
        return {"obstacles": obstacles}
    locales = subprocess.run(["locale", "-a"], capture_output=True, encoding="utf-8", errors="replace", timeout=seconds).stdout.split()
    tablespaces = [path for path, has_files in tablespace_links(paths["data_dir"]).items() if has_files]
    return {"obstacles": obstacles, "tablespaces": tablespaces, "locales": locales}


def as_account(name: str, function: Callable[[], Record], seconds: int) -> Record:
    """Calls a function in a forked process of an account. A new interpreter would take longer than the function.

    The function must not load a module: another thread may have been loading it at the fork, and its lock would never be released.
    """
    account = pwd.getpwnam(name)
    groups = os.getgrouplist(name, account.pw_gid)
    reader, writer = os.pipe()
    if (child := os.fork()) == 0:
        try:
            signal.alarm(seconds)
            # The pipes of the other threads' processes would not reach their end while this process holds them.
            null = os.open(os.devnull, os.O_RDWR)
            for source, target in ((writer, 1), (null, 0), (null, 2)):
                os.dup2(source, target)
            os.closerange(3, 4096)
            os.chdir("/")
            if os.geteuid() != account.pw_uid:
                os.setgroups(groups)
                os.setgid(account.pw_gid)
                os.setuid(account.pw_uid)
            answer: Record = {"ok": function()}
        except subprocess.TimeoutExpired as error:
            answer = {"error": f"no response within {error.timeout:.0f} s"}
        except Exception as error:
            answer = {"error": str(error)}
        try:
            with open(1, "wb") as output:
                output.write(json.dumps(answer).encode())
        finally:
            os._exit(0)
    os.close(writer)
    with open(reader, "rb") as pipe:
        text = pipe.read()
    os.waitpid(child, 0)
    if not text:
        raise TimeoutError(f"no response within {seconds} s")
    told = json.loads(text)
    if "error" in told:
        raise OSError(told["error"])
    return dict(told["ok"])


def file_error(check: FileCheck, seconds: int) -> Iterator[Record]:
    account = check["account"]
    command = ["setpriv", f"--reuid={account}", f"--regid={account}", "--init-groups", *check["command"]]
    result = subprocess.run(command, input="", capture_output=True, encoding="utf-8", errors="replace", cwd="/", timeout=seconds)
    if result.returncode != 0:
        # Only the end of a Python traceback says what is wrong.
        output = re.sub(r"(?ms)\A.*^Traceback \(most recent call last\):\n(?: [^\n]*\n)*", "", result.stderr + result.stdout)
        lines = [line for line in output.splitlines() if not line.startswith("[NOTICE]")]
        yield {"kind": "service_file", "path": check["path"], "account": account, "error": first_lines("\n".join(lines))}


def collect(query: StartupQuery, seconds: int) -> Record:
    """Runs in a thread of its own. `probe.py` waits for it as long as for the other queries."""
    paths = {}
    with contextlib.suppress(OSError):
        paths = {key: configuration.configured_directory(key) for key in ("bin_dir", "data_dir") if query["server"]}
    result = as_account("postgres", lambda: examine(query, paths, seconds), 5 * seconds) if query["server"] or query["tablespaces"] else {}
    found = result.get("obstacles")
    of_files = [obstacle for check in query["files"] for obstacle in file_error(check, seconds)]
    return {**result, "obstacles": (found if isinstance(found, list) else []) + of_files}
