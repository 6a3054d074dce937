"""Membership, maintenance, authentication and version changes of etcd, through this host's member."""

from __future__ import annotations

import base64
import contextlib
import glob
import json
import os
import threading
import time

from ..common import process, rest
from ..patroni import configuration
from .client import Etcd

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..protocol import EtcdAccess, EtcdOperation, EtcdOperationEnableAuth, EtcdRequest, Response

AUTH_RETRY_SECONDS = 15
VERSION_CHANGE_SECONDS = 240

# The gRPC status with which etcd rejects a downgrade while another one is in progress.
FAILED_PRECONDITION = 9
# The status of a request during a leader election.
UNAVAILABLE = 14

# The key that is written until etcd takes a snapshot.
SNAPSHOT_KEY = "quorate/snapshot"


def encode(text: str) -> str:
    """The gateway expects keys and values in Base64."""
    return base64.b64encode(text.encode()).decode()


def auth(etcd: Etcd, path: str, **body: object) -> Any:
    reply = etcd.request(f"/v3/auth/{path}", body)
    if reply["status"] != 200:
        raise OSError(f"{path}: {reply['text']}")
    return json.loads(reply["text"])


def patroni_access(operation: EtcdOperationEnableAuth) -> EtcdAccess:
    """Returns Patroni's login and key prefix, from the request or else from Patroni's configuration file."""
    if access := operation["access"]:
        return access

    namespace, scope = (configuration.required(key) for key in ("namespace", "scope"))
    return {"login": configuration.login("etcd3"), "key_prefix": f"{namespace}/{scope}"}


def enable_auth(etcd: Etcd, access: EtcdAccess) -> None:
    """Recreates all users and roles, because any client with a certificate could create one while authentication was disabled."""
    login, prefix = access["login"], access["key_prefix"]
    for user in auth(etcd, "user/list").get("users", []):
        auth(etcd, "user/delete", name=user)
    for role in auth(etcd, "role/list").get("roles", []):
        auth(etcd, "role/delete", role=role)
    users: dict[str, dict[str, object]] = {"root": {"options": {"no_password": True}}, login["name"]: {"password": login["password"]}}
    for user, credentials in users.items():
        auth(etcd, "user/add", name=user, **credentials)
        auth(etcd, "role/add", name=user)
        auth(etcd, "user/grant", user=user, role=user)
    # The range covers all keys below the prefix: "0" is the character after "/".
    permission = {"permType": "READWRITE", "key": encode(f"{prefix}/"), "range_end": encode(f"{prefix}0")}
    auth(etcd, "role/grant", name=login["name"], perm=permission)
    auth(etcd, "enable")


def switch_auth(etcd: Etcd, access: EtcdAccess | None) -> None:
    """Disables authentication, and enables it again if `access` is given. An interruption is safe: only the last request enforces it."""
    deadline = time.monotonic() + AUTH_RETRY_SECONDS
    while True:
        try:
            auth(etcd, "disable")
            if access is not None:
                enable_auth(etcd, access)
            return
        except OSError as error:
            # Requests fail during a leader election.
            if time.monotonic() > deadline:
                raise OSError(f"etcd: {error}") from error
            time.sleep(0.2)


def call(etcd: Etcd, path: str, **body: object) -> Any:
    reply = etcd.request(path, body or None)
    result = json.loads(reply["text"])
    if reply["status"] != 200:
        raise OSError(result.get("message") or reply["text"])
    return result


def minor_version(version: str) -> tuple[int, ...]:
    return tuple(int(number) for number in version.split(".")[:2])


def cluster_versions(etcd: Etcd) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Returns the cluster version and the storage version."""
    versions = call(etcd, "/version")
    return minor_version(versions["etcdcluster"]), minor_version(versions.get("storage") or versions["etcdcluster"])


def wait_for(what: str, deadline: float, condition: Callable[[], bool]) -> None:
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"timed out after 4 minutes waiting for {what}")
        time.sleep(0.2)


def has_snapshot() -> bool:
    """Returns whether the running etcd process has written a snapshot."""
    pid = process.run(["systemctl", "show", "-p", "MainPID", "--value", "etcd"], 60).strip()
    with open(f"/proc/{pid}/environ", encoding="utf-8") as file:
        directory = dict(entry.split("=", 1) for entry in file.read().split("\0") if "=" in entry)["ETCD_DATA_DIR"]
    with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
        started = int(file.read().rpartition(")")[2].split()[19]) / os.sysconf("SC_CLK_TCK")
    with open("/proc/uptime", encoding="utf-8") as file:
        age = float(file.read().split()[0]) - started
    return any(os.stat(path).st_mtime > time.time() - age for path in glob.glob(f"{glob.escape(directory)}/member/snap/*.snap"))


def force_snapshot(etcd: Etcd) -> None:
    """Writes until etcd takes a snapshot. The next minor version cannot replay log entries of the previous one."""
    deadline = time.monotonic() + VERSION_CHANGE_SECONDS
    running = minor_version(call(etcd, "/version")["etcdserver"])
    what = "all etcd members to report the same cluster and storage version"
    wait_for(what, deadline, lambda: cluster_versions(etcd) == (running, running))
    if has_snapshot():
        return
    stop = threading.Event()

    def write() -> None:
        while not stop.is_set():
            try:
                call(etcd, "/v3/kv/put", key=encode(SNAPSHOT_KEY), value=encode("x"))
            except OSError:
                # Requests fail during a leader election.
                stop.wait(0.2)

    writers = [threading.Thread(target=write, daemon=True) for _ in range(8)]
    try:
        for writer in writers:
            writer.start()
        wait_for("etcd to write a snapshot", deadline, has_snapshot)
    finally:
        stop.set()
    for writer in writers:
        writer.join()
    call(etcd, "/v3/kv/deleterange", key=encode(SNAPSHOT_KEY))


def start_downgrade(etcd: Etcd, version: str) -> bool:
    """Returns False if another downgrade is in progress. etcd ends it some seconds after the last member has restarted."""
    if cluster_versions(etcd)[0] <= minor_version(version):
        return True
    reply = etcd.request("/v3/maintenance/downgrade", {"action": "ENABLE", "version": version})
    if reply["status"] == 200:
        return True
    error = json.loads(reply["text"])
    if error.get("code") != FAILED_PRECONDITION:
        raise OSError(error.get("message") or reply["text"])
    return False


def downgrade(etcd: Etcd, version: str) -> None:
    """Converts the storage of all members to an earlier minor version, unless that is already done."""
    deadline, target = time.monotonic() + VERSION_CHANGE_SECONDS, minor_version(version)
    if cluster_versions(etcd)[0] > target:
        wait_for("etcd to finish its previous downgrade", deadline, lambda: start_downgrade(etcd, version))
        wait_for(f"etcd to downgrade its storage format to {version}", deadline, lambda: cluster_versions(etcd) == (target, target))


def end_downgrade(etcd: Etcd) -> None:
    """Ends a downgrade that is in progress. etcd does that only in a periodic check, and only while no member has a newer version."""

    def has_ended() -> bool:
        # etcd 3.5 reports a downgrade only by rejecting the next one.
        major, minor = cluster_versions(etcd)[0]
        reply = etcd.request("/v3/maintenance/downgrade", {"action": "VALIDATE", "version": f"{major}.{minor - 1}"})
        if reply["status"] == 200:
            return True
        error = json.loads(reply["text"])
        if error.get("code") == FAILED_PRECONDITION:
            # etcd 3.5 can leave this request without a response. The next round shows whether it had an effect.
            with contextlib.suppress(OSError):
                etcd.request("/v3/maintenance/downgrade", {"action": "CANCEL"})
        elif error.get("code") != UNAVAILABLE:
            raise OSError(error.get("message") or reply["text"])
        return False

    wait_for("etcd to end its downgrade", time.monotonic() + VERSION_CHANGE_SECONDS, has_ended)


def gateway_request(operation: EtcdOperation) -> tuple[str, dict[str, object]]:
    """Returns the path and the body for an operation that is a single request."""
    if operation["kind"] == "list_members":
        return "/v3/cluster/member/list", {}
    if operation["kind"] == "add_member":
        return "/v3/cluster/member/add", {"peerURLs": [operation["peer_url"]]}
    if operation["kind"] == "update_member":
        return "/v3/cluster/member/update", {"ID": operation["id"], "peerURLs": [operation["peer_url"]]}
    if operation["kind"] == "remove_member":
        return "/v3/cluster/member/remove", {"ID": operation["id"]}
    if operation["kind"] == "transfer_leadership":
        return "/v3/maintenance/transfer-leadership", {"targetID": operation["id"]}
    if operation["kind"] == "status":
        return "/v3/maintenance/status", {}
    if operation["kind"] == "list_alarms":
        return "/v3/maintenance/alarm", {"action": "GET"}
    if operation["kind"] == "clear_space_alarm":
        return "/v3/maintenance/alarm", {"action": "DEACTIVATE", "alarm": "NOSPACE", "memberID": operation["id"]}
    if operation["kind"] == "compact":
        return "/v3/kv/compaction", {"revision": operation["revision"], "physical": True}
    if operation["kind"] == "defragment":
        return "/v3/maintenance/defragment", {}
    if operation["kind"] == "read_keys":
        # "0" is the character after "/".
        keys = {"key": encode(operation["prefix"]), "range_end": encode(operation["prefix"][:-1] + "0")}
        # etcd rejects the revision of `Etcd.root_token` in a read-only request. So the transaction has a write in its failure branch,
        # which never runs because there is no condition.
        return "/v3/kv/txn", {"success": [{"request_range": keys}], "failure": [{"request_delete_range": {"key": keys["key"]}}]}
    if operation["kind"] == "delete_key":
        return "/v3/kv/deleterange", {"key": encode(operation["key"])}
    raise ValueError(f"unknown operation: {operation['kind']}")


def perform(request: EtcdRequest) -> Response:
    etcd, operation = Etcd(request["url"], request["socket"], request["seconds"]), request["operation"]
    if operation["kind"] == "enable_auth":
        switch_auth(etcd, patroni_access(operation))
    elif operation["kind"] == "disable_auth":
        switch_auth(etcd, None)
    elif operation["kind"] == "force_snapshot":
        force_snapshot(etcd)
    elif operation["kind"] == "end_downgrade":
        end_downgrade(etcd)
    elif operation["kind"] == "downgrade":
        downgrade(etcd, operation["version"])
    elif operation["kind"] == "status_without_tls":
        reply = rest.request_once("POST", f"{etcd.url}/v3/maintenance/status", "{}", etcd.seconds, {})
        return {"http": {"status": reply["status"], "body": reply["text"], "gap_ms": None}}
    else:
        path, body = gateway_request(operation)
        try:
            reply = etcd.request(path, body)
        except OSError as error:
            raise OSError(f"{etcd.url}{path}: {error}") from error
        return {"http": {"status": reply["status"], "body": reply["text"], "gap_ms": None}}
    return "done"
