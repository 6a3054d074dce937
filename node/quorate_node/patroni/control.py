"""The requests to Patroni that need a login. The password is read from the host's own configuration file."""

from __future__ import annotations

import base64
import contextlib
import importlib.util
import json
import subprocess

from ..common import rest
from . import configuration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from ..protocol import (
        HttpResponse,
        OutageWriter,
        PatroniOperationSwitchover,
        PatroniRequest,
        Response,
    )

# Holds the process that measures the next switchover, if there is one. It exits when its input ends.
WRITERS: list[subprocess.Popen[bytes]] = []


def source(module: str) -> str:
    """Returns the source code of a module of this package."""
    name = f"quorate_node.{module}"
    text: str = importlib.util.find_spec(name).loader.get_source(name)  # type: ignore[union-attr]
    return text


def send(request: PatroniRequest, method: str, path: str, body: Mapping[str, object]) -> HttpResponse:
    login, url = configuration.login("restapi", "authentication"), request["url"] + path
    credentials = base64.b64encode(f"{login['name']}:{login['password']}".encode()).decode()
    try:
        reply = rest.request(method, url, json.dumps(body), request["seconds"], f"Basic {credentials}")
    except OSError as error:
        raise OSError(f"{url}: {error}") from error
    return {"status": reply["status"], "body": reply["text"], "gap_ms": None}


def stop_writer() -> None:
    while WRITERS:
        with WRITERS.pop() as child:
            child.kill()


def prepare_switchover(request: PatroniRequest, writer: OutageWriter) -> None:
    """Does the slow work before PgBouncer is paused: it reads the login, and starts clients that write through the VIP."""
    configuration.login("restapi", "authentication")
    stop_writer()
    command = [request["python"], "-I", "-c", source("patroni.child")]
    child = subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    WRITERS.append(child)
    assert child.stdin is not None and child.stdout is not None
    with contextlib.suppress(BrokenPipeError):
        child.stdin.write(json.dumps(writer).encode() + b"\n")
    child.stdout.readline()


def switch_over(request: PatroniRequest, operation: PatroniOperationSwitchover) -> HttpResponse:
    """A failure of the measurement does not fail the request."""
    try:
        response = send(request, "POST", "/switchover", {"leader": operation["leader"], "candidate": operation["candidate"]})
        with contextlib.suppress(IndexError, ValueError, subprocess.TimeoutExpired):
            response["gap_ms"] = json.loads(WRITERS[0].communicate(timeout=15)[0])
        return response
    finally:
        stop_writer()


def perform(request: PatroniRequest) -> Response:
    operation = request["operation"]
    if operation["kind"] == "prepare_switchover":
        prepare_switchover(request, operation["writer"])
        return "done"
    if operation["kind"] == "patch_config":
        response = send(request, "PATCH", "/config", operation["patch"])
    elif operation["kind"] == "wake":
        # Deleting a setting that does not exist writes nothing, but starts a cycle at once (api.py, `do_PATCH_config`).
        response = send(request, "PATCH", "/config", {"quorate-wake": None})
    elif operation["kind"] == "restart":
        response = send(request, "POST", "/restart", {"timeout": operation["start_seconds"]})
    elif operation["kind"] == "reinitialize":
        response = send(request, "POST", "/reinitialize", {"force": True})
    elif operation["kind"] == "failover":
        response = send(request, "POST", "/failover", {"candidate": operation["candidate"]})
    elif operation["kind"] == "switchover":
        response = switch_over(request, operation)
    else:
        raise ValueError(f"unknown operation: {operation['kind']}")
    return {"http": response}
