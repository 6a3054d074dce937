"""The state of the running daemons that no file shows. src/component/checks/runtime/ evaluates it."""

from __future__ import annotations

import base64
import collections
import contextlib
import json
import os
import re
import signal
import time

from ..common import network
from ..common.daemons import SETTLING_SECONDS, Process, processes
from ..common.process import ExitError, run
from ..etcd.client import Etcd
from ..haproxy.client import MASTER_SOCKET, Haproxy
from ..patroni import configuration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..protocol import EtcdUsers, EtcdUsersQuery, Runtime, RuntimeQuery, ServerSessions, Vrrp

KEEPALIVED_CONFIGURATION = "/etc/keepalived/keepalived.conf"
LEADER_SCRIPT = "/usr/libexec/keepalived/quorate-follow-leader.py"

DUMP_SECONDS = 1

# The kernel repeats a lost connection request after one second.
CONNECT_SECONDS = 1.5

# One service that does not respond must not hide the state of the others. Other findings report it.
UNKNOWN = (OSError, LookupError, ValueError)


def dump_keepalived(pid: int) -> str:
    """Makes keepalived write its state to its own /tmp, and returns it."""
    path = f"/proc/{pid}/root/tmp/keepalived.data"

    def read() -> tuple[int, str]:
        # Without PrivateTmp, any user can create this file.
        with contextlib.suppress(OSError), open(os.open(path, os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            if (status := os.fstat(file.fileno())).st_uid == 0:
                return status.st_mtime_ns, file.read(1 << 20).decode("utf-8", "replace")
        return 0, ""

    previous, deadline = read()[0], time.monotonic() + DUMP_SECONDS
    os.kill(pid, signal.SIGUSR1)
    while time.monotonic() < deadline:
        time.sleep(0.01)
        modified, text = read()
        # The interfaces are the last section.
        if modified != previous and "< Interfaces >" in text:
            return text
    raise TimeoutError("keepalived did not write its state")


def leader_check_error() -> str | None:
    """Tests the check of a VIP that follows the leader. On a replica, keepalived shows no difference between a broken and a working one."""
    as_keepalived = ["setpriv", "--reuid=keepalived_script", "--regid=keepalived_script", "--init-groups", "env"]
    try:
        run([*as_keepalived, LEADER_SCRIPT, "test"], CONNECT_SECONDS)
    except ExitError as error:
        return str(error).splitlines()[-1]
    except TimeoutError:
        pass
    return None


def vrrp(keepalived: list[Process], vip: str) -> Vrrp | None:
    """Returns the state of the VRRP instance that has the VIP. It is unknown while keepalived is starting or stopped."""
    main = max(keepalived, key=lambda process: process.age)
    if main.age < SETTLING_SECONDS or any(process.is_stopped for process in keepalived):
        return None
    had_vip = network.is_local(vip)
    dump = dump_keepalived(main.pid)
    instances = dump.partition("< VRRP Sockpool >")[0].split(" VRRP Instance = ")[1:]
    instance = [text for text in instances if re.search(rf"^ +{re.escape(vip)}[ /]", text, re.MULTILINE)][0]
    scripts = dump.split(" VRRP Script = ")[1:]
    with open(KEEPALIVED_CONFIGURATION, encoding="utf-8", errors="replace") as file:
        text = file.read()
    configured = re.findall(r"^\s*priority\s+(\d+)", text, re.MULTILINE)
    # keepalived drops a script that others than root could change when it read its configuration.
    notified = set(re.findall(r"^\s*notify_(?:backup|fault|stop)\s+(/\S+)", text, re.MULTILINE))
    return {
        "state": re.findall(r"^   State = (\w+)", instance, re.MULTILINE)[0],
        # The address moves at a change of the state, so it must be there both before and after the dump.
        "has_vip": had_vip and network.is_local(vip),
        "priority": int(re.findall(r"^   Priority = (\d+)", instance, re.MULTILINE)[0]),
        "configured_priority": int(configured[0]) if len(configured) == 1 else None,
        "raised_files": re.findall(r"^   File = (.*)\n   Status = -?[1-9]", dump, re.MULTILINE),
        "script_fails": "\n   Status = BAD\n" in dump,
        "leader_check_error": leader_check_error() if LEADER_SCRIPT in dump else None,
        "lacks_leader": any("quorate-check-leader" in script and "\n   Status = BAD\n" in script for script in scripts),
        "disabled_scripts": sorted(path for path in notified if path not in instance),
    }


def patroni_tags() -> dict[str, str]:
    """Returns the tags in Patroni's configuration file, as text."""
    if not isinstance(tags := configuration.read("tags"), dict):
        raise LookupError("tags")
    return {name: value if isinstance(value, str) else json.dumps(value) for name, value in tags.items() if value is not None}


def etcd_users(query: EtcdUsersQuery, seconds: int) -> EtcdUsers:
    """Returns all users and roles, and the rights of Patroni's user."""
    etcd = Etcd(query["url"], query["socket"], seconds)

    def auth(path: str, field: str, **body: str) -> Any:
        reply = etcd.request(f"/v3/auth/{path}", body, socket_only=True)
        if reply["status"] != 200:
            raise OSError(reply["text"])
        return json.loads(reply["text"]).get(field, [])

    def describe(permission: dict[str, str]) -> str:
        keys = (base64.b64decode(permission.get(field, "")).decode("utf-8", "replace") for field in ("key", "range_end"))
        # The gateway omits the default type.
        return " ".join([permission.get("permType", "READ"), *keys])

    name, users, roles = query["name"], auth("user/list", "users"), auth("role/list", "roles")
    return {
        "users": users,
        "roles": roles,
        "granted_roles": auth("user/get", "roles", name=name) if name in users else [],
        "permissions": list(map(describe, auth("role/get", "perm", role=name))) if name in roles else [],
    }


def is_reachable(address: str) -> bool:
    """PostgreSQL does not log a connection that ends without sending anything."""
    try:
        network.connect(network.split_address(address), CONNECT_SECONDS).close()
    except OSError:
        return False
    return True


def has_settled(units: dict[str, list[Process]]) -> bool:
    """Returns whether all services that keepalived checks have been running for a while."""
    checked = [unit for service, unit in units.items() if service.startswith(("haproxy", "pgbouncer"))]
    return bool(checked) and all(any(process.age >= SETTLING_SECONDS for process in unit) for unit in checked)


def old_sessions(master: Haproxy) -> list[ServerSessions]:
    """Counts the sessions of HAProxy's old workers, which its statistics omit."""
    counts = collections.Counter(session[1:] for worker in master.workers(only_old=True) for session in master.sessions(worker))
    return [{"backend": backend, "server": server, "sessions": count} for (backend, server), count in counts.items()]


def collect(query: RuntimeQuery, seconds: int) -> Runtime:
    """Returns the state of the services on this host. A part is None if it is unknown."""
    units = {service: list(processes(service)) for service in query["services"]}
    result: Runtime = {
        "stopped": [
            {"service": service, "program": process.name, "pid": process.pid}
            for service, unit in units.items()
            for process in unit
            if process.is_stopped
        ],
        "haproxy_has_settled": has_settled(units),
        "haproxy": None,
        "old_sessions": None,
        "unreachable_servers": [address for address in query["servers"] if not is_reachable(address)],
        "vrrp": None,
        "patroni_tags": None,
        "etcd_users": None,
    }
    stopped = {process["service"] for process in result["stopped"]}
    if (socket := query["haproxy_socket"]) and "haproxy" not in stopped:
        from ..haproxy import runtime as haproxy_runtime

        with contextlib.suppress(*UNKNOWN):
            result["haproxy"] = haproxy_runtime.differences(Haproxy(socket, seconds))
        with contextlib.suppress(*UNKNOWN):
            result["old_sessions"] = old_sessions(Haproxy(MASTER_SOCKET, seconds))
    if units.get("keepalived") and (vip := query["vip"]):
        with contextlib.suppress(*UNKNOWN):
            result["vrrp"] = vrrp(units["keepalived"], vip)
    if "patroni" in units:
        with contextlib.suppress(*UNKNOWN):
            result["patroni_tags"] = patroni_tags()
    if (etcd := query["etcd"]) and "etcd" not in stopped:
        with contextlib.suppress(*UNKNOWN):
            result["etcd_users"] = etcd_users(etcd, seconds)
    return result
