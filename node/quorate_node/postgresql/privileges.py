"""Runs a function in a child process as the postgres user, optionally with the copy's tablespaces in place of the live ones.

Root must not write to directories that the postgres user controls. The copy links to the same tablespace locations as the live data, and
recovery replays CREATE TABLESPACE with the original path. A private mount namespace keeps both away from the live files.
"""

from __future__ import annotations

import json
import os
import pwd
from typing import TypeVar

from ..common.texts import Refusal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Callable

Result = TypeVar("Result")

# pg_rewind copies everything in a tablespace location, except names with this prefix. PostgreSQL deletes such files only below its own
# directory in the location.
NOT_REWOUND = "pgsql_tmp."

COPY_HOLDING, PREVIOUS_HOLDING = f"{NOT_REWOUND}quorate.restored", f"{NOT_REWOUND}quorate.before-restore"

# From the kernel's headers.
CLONE_NEWNS, MS_BIND, MS_REC, MS_SLAVE, PR_SET_NO_NEW_PRIVS = 0x20000, 0x1000, 0x4000, 0x80000, 38


def holding_path(location: str, holding: str) -> str:
    """Returns the directory that is mounted over a location. `holding` is its name there, or the parent of all such directories."""
    if not os.path.isabs(holding):
        return f"{location}/{holding}"
    import hashlib

    return f"{holding}/{hashlib.sha256(os.fsencode(location)).hexdigest()[:16]}"


def mount_holdings(locations: Sequence[str], owner: int, holding: str) -> None:
    import ctypes

    libc = ctypes.CDLL(None, use_errno=True)

    def check(result: int) -> None:
        if result != 0:
            raise OSError(f"could not mount the restored tablespaces: {os.strerror(ctypes.get_errno())}")

    check(libc.unshare(CLONE_NEWNS))
    check(libc.mount(None, b"/", None, ctypes.c_ulong(MS_REC | MS_SLAVE), None))
    # The postgres user chooses the locations, so no set-user-ID program may run with these mounts.
    check(libc.prctl(PR_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0))))
    for location in locations:
        target = os.open(location, os.O_PATH | os.O_DIRECTORY)
        # The postgres user can change this path, so it must lead only where that user can go.
        os.seteuid(owner)
        path = holding_path(location, holding) if os.path.isabs(holding) else holding
        source = os.open(path, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=target)
        os.seteuid(0)
        if {os.fstat(source).st_uid, os.fstat(target).st_uid} != {owner}:
            raise Refusal("no_tablespace", location)
        check(libc.mount(b"/proc/self/fd/%d" % source, b"/proc/self/fd/%d" % target, None, ctypes.c_ulong(MS_BIND), None))


def become_postgres(locations: Sequence[str], holding: str = COPY_HOLDING) -> None:
    account = pwd.getpwnam("postgres")
    os.initgroups(account.pw_name, account.pw_gid)
    os.setgid(account.pw_gid)
    if locations:
        mount_holdings(locations, account.pw_uid, holding)
    os.setuid(account.pw_uid)
    os.chdir("/")
    os.umask(0o077)
    os.environ.clear()
    os.environ.update(PATH="/usr/local/bin:/usr/bin:/bin", HOME=account.pw_dir, USER=account.pw_name, LC_ALL="C.UTF-8")


def as_postgres(function: Callable[[], Result], locations: Sequence[str] = (), holding: str = COPY_HOLDING) -> Result:
    """Returns the function's result, which must fit JSON. Raises its Refusal, or OSError. A caller that is not root keeps its user."""
    if os.geteuid() != 0 and not locations:
        return function()
    reader, writer = os.pipe()
    if (child := os.fork()) == 0:
        try:
            try:
                become_postgres(locations, holding)
                outcome: object = {"result": function()}
            except Refusal as refusal:
                outcome = {"refusal": [refusal.token, *map(str, refusal.values)]}
            except Exception as error:
                outcome = {"error": str(error) if isinstance(error, OSError) else repr(error)}
            with open(writer, "w", encoding="utf-8") as pipe:
                json.dump(outcome, pipe)
        finally:
            os._exit(0)
    os.close(writer)
    with open(reader, encoding="utf-8") as pipe:
        answer = json.loads(pipe.read() or '{"error": "the process ended without a result"}')
    os.waitpid(child, 0)
    if "refusal" in answer:
        raise Refusal(*answer["refusal"])
    if "error" in answer:
        raise OSError(answer["error"])
    result: Result = answer["result"]
    return result
