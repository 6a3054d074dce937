"""Reads Patroni's configuration file with Patroni's PyYAML, in a child process."""

from __future__ import annotations

import contextlib
import functools
import glob
import json
import sys
import threading

from ..common import process

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..protocol import Login

PATRONI_CONFIGURATION = "/etc/patroni/patroni.yml"
APPLIED_FILES = "/var/lib/quorate/generations/current/files"

# The modules of a Patroni that quorate has built, of Debian's package, and of RHEL's. The child is not Patroni's interpreter, because
# that one is missing after an upgrade of the operating system. PyYAML runs on any version of Python.
LIBRARIES = ("/opt/quorate/patroni-*/lib/python3*/site-packages", "/usr/lib/python3/dist-packages", "/usr/lib64/python3.1?/site-packages")

# It prints nothing for a damaged file. The error can quote a password, and `checks/programs.py` reports it safely.
LOAD = """
import contextlib, json, sys
sys.path += sys.argv[1:]
import yaml
with contextlib.suppress(yaml.YAMLError, ValueError):
    print(json.dumps(yaml.safe_load(sys.stdin), default=str, skipkeys=True))
"""
LOAD_SECONDS = 60

# The health queries run at the same time, and share one load. A forked child of a process with threads must not read the file.
LOADING = threading.Lock()
LAST_VALID: dict[str, object] = {}


@functools.lru_cache(maxsize=4)
def parse(text: str) -> object:
    libraries = [path for pattern in LIBRARIES for path in sorted(glob.glob(pattern))]
    return json.loads(process.run([sys.executable, "-ISBXutf8", "-c", LOAD, *libraries], LOAD_SECONDS, text) or "null")


def load(path: str) -> object:
    """Like Patroni, a process keeps the last valid content of a file that gets damaged."""
    with LOADING, open(path, encoding="utf-8", errors="replace") as file:
        if isinstance(content := parse(file.read()), dict):
            LAST_VALID[path] = content
    if path not in LAST_VALID:
        raise OSError(f"{path} is empty or is not valid YAML")
    return LAST_VALID[path]


def read(*keys: str, path: str | None = None) -> Any:
    """Returns the value below these keys, or None. If the file is damaged, a running Patroni still has the value that was applied last."""
    path = path or PATRONI_CONFIGURATION
    try:
        value = load(path)
    except OSError as error:
        try:
            value = load(f"{APPLIED_FILES}{path}")
        except OSError:
            raise error from None
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def required(*keys: str) -> str:
    """Returns a value that the file must have. A truncated file can be valid YAML, so a missing value also counts as damage."""
    if not isinstance(value := read(*keys), (str, int)):
        with contextlib.suppress(OSError):
            value = read(*keys, path=f"{APPLIED_FILES}{PATRONI_CONFIGURATION}")
    if not isinstance(value, (str, int)):
        raise OSError(f"{PATRONI_CONFIGURATION} does not set {'.'.join(keys)}")
    return str(value)


def login(*keys: str) -> Login:
    return {"name": required(*keys, "username"), "password": required(*keys, "password")}


def configured_directory(key: str) -> str:
    """Returns PostgreSQL's `bin_dir` or `data_dir`."""
    return required("postgresql", key)


def rewind_login(path: str | None = None) -> dict[str, str]:
    """Returns the settings of the role for pg_rewind. It is the only ordinary role whose password a node stores."""
    settings = read("postgresql", "authentication", "rewind", path=path) or {}
    if "username" not in settings or "password" not in settings:
        raise OSError(f"{path or PATRONI_CONFIGURATION} has no login for pg_rewind")
    return {name: str(value) for name, value in settings.items()}
