"""Changes Patroni's configuration between two runs of `quorate apply`, which renders the same patroni.yml from the host's state."""

from __future__ import annotations

import json
import os
import subprocess

from ..common import systemd
from ..common.files import sync_directory
from . import configuration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable


def change_and_reload(change: Callable[[str], str]) -> None:
    path = configuration.PATRONI_CONFIGURATION
    with open(path, encoding="utf-8") as file:
        text, status = file.read(), os.fstat(file.fileno())
    if (changed := change(text)) != text:
        descriptor = os.open(temporary := f"{path}.hold", os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW, 0o600)
        with open(descriptor, "w", encoding="utf-8") as file:
            file.write(changed)
            file.flush()
            os.fchown(descriptor, status.st_uid, status.st_gid)
            os.fchmod(descriptor, status.st_mode & 0o7777)
            os.fsync(descriptor)
        os.rename(temporary, path)
        sync_directory(os.path.dirname(path))
    if not systemd.stopped(["patroni.service"]):
        systemd.perform({"unit": "patroni.service", "action": "reload"}, 30)


def edit_configuration(patch: dict[str, object]) -> None:
    """patronictl writes to etcd itself, so it needs no running Patroni."""
    command = ["/usr/local/sbin/patronictl", "edit-config", "--force", "--quiet", "--apply", "-"]
    result = subprocess.run(command, input=json.dumps(patch), capture_output=True, encoding="utf-8", errors="replace", cwd="/")
    if result.returncode != 0:
        raise OSError(result.stderr.strip() or "patronictl failed")
