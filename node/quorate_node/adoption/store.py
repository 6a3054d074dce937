"""Reads and writes the cluster's keys in the DCS of either side.

The old DCS can be of any kind that Patroni supports, so a child process uses the client of that side's own Patroni.
"""

from __future__ import annotations

import json
import os
import pwd
import re
import shutil
import tempfile

from ..common import process, rest
from ..patroni import configuration
from ..postgresql.psql import AS_POSTGRES
from . import state

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..protocol import Side
    from .state import Manifest

SECONDS = 40

# It runs on any Python 3 and with Patroni 2 to 4. As for patronictl, the client creates no session.
CHILD = """
import inspect, json, os, sys
request = json.load(sys.stdin)
os.environ.update(request["environment"])
from patroni.config import Config
from patroni.dcs import get_dcs
configuration = Config(request["path"], validator=None).copy()
if request.get("only_version"):
    from patroni.version import __version__
    json.dump({"version": __version__}, sys.stdout)
    sys.exit()
dcs = get_dcs(dict(configuration, patronictl=True))
cluster = dcs.get_cluster()
if "config" in request:
    assert dcs.set_config_value(json.dumps(request["config"])), "could not write the key config"
if request.get("pause"):
    assert dcs.set_config_value(json.dumps(dict(cluster.config.data, pause=True))), "could not write the key config"
if "initialize" in request and cluster.initialize != request["initialize"]:
    assert not cluster.initialize, "the DCS has the keys of another database"
    assert dcs.initialize(create_new=cluster.initialize is None, sysid=request["initialize"]), "could not write the key initialize"
if "sync" in request:
    assert dcs.set_sync_state_value(json.dumps(request["sync"] or {})), "could not write the key sync"
if request.get("primary") and cluster.leader and cluster.leader.name not in ("", request["primary"]):
    dcs._name = cluster.leader.name
    dcs.delete_leader(*[cluster.leader][: "leader" in inspect.signature(dcs.delete_leader).parameters])
sync = cluster.sync and cluster.sync.leader and {
    key: getattr(cluster.sync, key) for key in ("leader", "sync_standby", "quorum") if getattr(cluster.sync, key, None)
}
json.dump({
    "config": cluster.config.data if cluster.config else {},
    "leader": cluster.leader and cluster.leader.name or None,
    "sync": sync or None,
    "members": {member.name: bool(member.data.get("pause")) for member in cluster.members},
    "running": [member.name for member in cluster.members if member.data.get("state") in ("running", "starting")],
}, sys.stdout)
sys.stdout.flush()
os._exit(0)
"""


def request(manifest: Manifest, side: Side, **changes: object) -> dict[str, Any]:
    """Makes the changes, and returns the keys as they were before."""
    program, account = manifest["patroni"][side], pwd.getpwnam("postgres")
    # Only these variables must be set when the interpreter starts. The others may be secrets.
    early = [f"{name}={value}" for name, value in program["environment"].items() if name.startswith(("PYTHON", "HOME", "LD_"))]
    with tempfile.TemporaryDirectory(dir="/run") as directory:
        source, path = state.kept(side, program["configuration"]), f"{directory}/configuration"
        if os.path.isdir(source):
            shutil.copytree(source, path, symlinks=True)
        else:
            shutil.copyfile(source, path, follow_symlinks=False)
        for parent, _, names in os.walk(directory, topdown=False):
            for one in [*(f"{parent}/{name}" for name in names), parent]:
                os.lchown(one, account.pw_uid, account.pw_gid)
        text = json.dumps({"path": path, "environment": program["environment"], **changes})
        command = [*AS_POSTGRES, "env", "-C", directory, "PYTHONUTF8=1", *early, program["python"], "-B", "-c", CHILD]
        try:
            keys: dict[str, Any] = json.loads(process.run(command, SECONDS, text))
        except process.ExitError as error:
            raise OSError(str(error).splitlines()[-1]) from None
    return keys


def keeps_standbys(manifest: Manifest, side: Side) -> bool:
    """Returns whether a side's Patroni keeps the `synchronous_standby_names` of a running primary when it starts."""
    version = tuple(map(int, re.findall(r"\d+", request(manifest, side, only_version=True)["version"])))
    return (3, 1, 2) <= version < (3, 3) or (3, 3, 7) <= version < (4,) or version >= (4, 0, 6)


def accepts_new_side(manifest: Manifest) -> bool:
    """Returns whether the etcd that runs now would serve quorate's Patroni. Only a definite refusal counts as no."""
    program, is_refused = manifest["patroni"]["new"], False
    for address in configuration.read("etcd3", "hosts", path=state.kept("new", program["configuration"])):
        urls = [f"http://{address}/{prefix}/kv/range" for prefix in ("v3", "v3beta", "v3alpha")]
        try:
            statuses = [rest.request_once("POST", url, '{"key": "AA=="}', 10, {})["status"] for url in urls]
        except OSError as error:
            is_refused |= isinstance(error, (ConnectionRefusedError, rest.WrongProtocolError))
            continue
        if 200 in statuses:
            return True
        is_refused |= max(statuses) < 500
    if not is_refused:
        raise OSError("no etcd member has answered")
    return False
