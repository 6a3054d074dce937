"""Tests whether Patroni could execute the scripts of its `pre_promote` command, which ignores their failures."""

from __future__ import annotations

import re
import subprocess

from ..common import process
from ..patroni import configuration

# With this variable, `reserve-timelines.py` exits as soon as it is loaded.
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", "QUORATE_GUARD_TEST": "1"}


def error_of(command: list[str], seconds: int) -> str | None:
    """`--check` changes nothing in any release. `reserve-timelines.py` answers with 0 or 1, and `site-guard.py` with its usage."""
    result = subprocess.run([*command, "--check"], input="", capture_output=True, errors="replace", env=ENVIRONMENT, timeout=seconds)
    if result.returncode == 0 or (result.returncode == 1 and not result.stderr) or result.stderr.startswith("usage:"):
        return None
    return result.stderr.strip().rpartition("\n")[2] or f"exit code {result.returncode}"


def unusable(seconds: int) -> dict[str, str]:
    """Returns the error of each script that fails, by its path."""
    pid = process.run(["systemctl", "show", "--property=MainPID", "--value", "patroni.service"], seconds).strip()
    if pid == "0":
        return {}
    commands = str(configuration.read("postgresql", "pre_promote"))
    # setpriv itself would execute a file with root's capabilities.
    as_postgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "env"]
    errors = {}
    for script in re.findall(r"/etc/patroni/(?:site-guard|reserve-timelines|check-position)\.py", commands):
        # Mount options and fapolicyd's decisions depend on the mount namespace. A restricted container forbids entering it.
        error = error_of(["nsenter", "--mount", f"--target={pid}", *as_postgres, script], seconds)
        if error and error.startswith("nsenter:"):
            error = error_of([*as_postgres, script], seconds)
        if error and error.startswith("setpriv:"):
            raise OSError(error)
        if error:
            errors[script] = error
    return errors
