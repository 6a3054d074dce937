"""The directory in which a host keeps both sets of files while its cluster is being adopted."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import stat

from ..common import process, texts
from ..common.files import sync_directory, write_durably

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, TypedDict

    from ..protocol import AdoptedService, HostAdoption, Side

    class PatroniProgram(TypedDict):
        python: str
        configuration: str
        environment: dict[str, str]

    class Manifest(TypedDict):
        format: int
        plan: HostAdoption
        # The paths that each service has on either side. A path that a side does not have is missing in its tree.
        paths: dict[AdoptedService, list[str]]
        enabled_units: list[str]
        # The owner, group and mode of each directory that exists.
        directories: dict[Side, dict[str, list[int]]]
        patroni: dict[Side, PatroniProgram]
        settings: dict[Side, Any]
        old_etcd_directory: str | None
        old_slots: list[str]
        # The parameters that PostgreSQL reads only at its start.
        fixed_parameters: list[str]
        # The sides whose Patroni keeps the synchronous standby of a running primary at its start.
        reading_sides: list[Side]


FORMAT = 1

ROOT = "/var/lib/quorate/adoption"
# The name of that directory after `--finish`.
FINISHED = "/var/lib/quorate/before-adoption"


def load() -> Manifest | None:
    try:
        with open(f"{ROOT}/manifest.json", encoding="utf-8") as file:
            manifest: Manifest = json.load(file)
    except FileNotFoundError:
        return None
    if manifest["format"] != FORMAT:
        raise texts.Refusal("adoption_format")
    return manifest


def save(manifest: Manifest) -> None:
    write_durably(f"{ROOT}/manifest.json", json.dumps(manifest))


def paused_settings(manifest: Manifest, side: Side) -> dict[str, Any]:
    """Returns a side's dynamic configuration during the pause.

    A Patroni reads the other side's DCS if both are an etcd with the v3 API on one port. It must not lose a parameter there, such as
    `ssl_cert_file`, that the other side has in its local file.
    """
    settings, parameters = manifest["settings"][side], {}
    for one in manifest["settings"].values():
        shared = (one.get("postgresql") or {}).get("parameters") or {}
        parameters.update({name: value for name, value in shared.items() if name.lower() not in manifest["fixed_parameters"]})
    postgresql = settings.get("postgresql") or {}
    return {**settings, "pause": True, "postgresql": {**postgresql, "parameters": {**parameters, **(postgresql.get("parameters") or {})}}}


def side(service: AdoptedService) -> Side | None:
    """Returns None while the service is between the two sides."""
    try:
        with open(f"{ROOT}/{service}.side", encoding="utf-8") as file:
            found: Side | None = json.load(file)
    except FileNotFoundError:
        return "old"
    return found


def set_side(service: AdoptedService, value: Side | None) -> None:
    write_durably(f"{ROOT}/{service}.side", json.dumps(value))


def kept(tree: Side, path: str) -> str:
    """Returns where a side's version of a file is kept."""
    return f"{ROOT}/{tree}{path}"


def make_parents(path: str) -> None:
    parent = os.path.dirname(path)
    if not os.path.isdir(parent):
        make_parents(parent)
        os.mkdir(parent)
        os.chmod(parent, 0o755)
        sync_directory(os.path.dirname(parent))


def remove(path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
        sync_directory(os.path.dirname(path))


def put(path: str, content: bytes | str, like: os.stat_result | None = None) -> None:
    """Replaces a path by a file with these bytes, or by a symbolic link to this text. It never writes through a link."""
    make_parents(path)
    temporary = f"{os.path.dirname(path)}/.quorate-adopt~"
    remove(temporary)
    if isinstance(content, str):
        os.symlink(content, temporary)
    else:
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(content)
            file.flush()
            if like:
                os.fchown(file.fileno(), like.st_uid, like.st_gid)
                os.fchmod(file.fileno(), stat.S_IMODE(like.st_mode))
            os.fsync(file.fileno())
    os.rename(temporary, path)
    sync_directory(os.path.dirname(path))
    if not path.startswith(ROOT) and os.path.exists("/sys/fs/selinux/enforce") and shutil.which("restorecon"):
        process.run(["restorecon", "--", path], 60)


def read(path: str) -> tuple[bytes, os.stat_result]:
    """Reads a file that is no symbolic link."""
    with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
        return file.read(), os.fstat(file.fileno())


def copy(source: str, target: str) -> None:
    """Makes the target what the source is: a file with its owner and mode, a symbolic link, or missing."""
    if os.path.islink(source):
        put(target, os.readlink(source))
    elif os.path.exists(source):
        content, status = read(source)
        put(target, content, status)
        # A file of the new side is dated now, because a plan compares it with the start of its service.
        if not source.startswith(kept("new", "/")):
            os.utime(target, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)
    else:
        remove(target)


def attributes(directories: list[str]) -> dict[str, list[int]]:
    found = {path: os.lstat(path) for path in directories if os.path.isdir(path) and not os.path.islink(path)}
    return {path: [one.st_uid, one.st_gid, stat.S_IMODE(one.st_mode)] for path, one in found.items()}


def restore_attributes(wanted: dict[str, list[int]]) -> None:
    for path, current in attributes(list(wanted)).items():
        if current != wanted[path]:
            descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            os.fchown(descriptor, *wanted[path][:2])
            os.fchmod(descriptor, wanted[path][2])
            os.close(descriptor)
