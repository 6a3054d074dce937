"""Records a failure drill on this host. The samplers are threads and children of the node program, so they end with it."""

from __future__ import annotations

import contextlib
import json
import subprocess
import threading

from ..common import network
from ..common.errors import describe
from ..haproxy.client import Haproxy
from ..patroni.client import Patroni
from ..patroni.control import source
from ..postgresql.psql import AS_POSTGRES
from .measure_child import SAMPLE_PAUSE, now_ms

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, TypeVar

    from ..protocol import MeasureOperation, MeasureSources, MeasureStatus, Response, SampledMember, Samples

    State = TypeVar("State")

# A recording ends after this time. Its samples then still fit into one response.
LIMIT_SECONDS = 3600

# Patroni closes the connection after each response, so its samples cost more than the others.
PATRONI_PAUSE = 0.1

# The client is not serving if a write or a read takes longer.
STALL_MS = 1000


def member_state(url: str) -> SampledMember:
    """`GET /leader` succeeds as soon as the member holds the leader lock, which is before its promotion."""
    try:
        reply = Patroni(url, 1).get("/leader")
        state = json.loads(reply["text"]).get("state")
    except (OSError, ValueError):
        return "unknown"
    if reply["status"] != 200:
        return "follower"
    # The state is `unknown` until Patroni's main loop notices that PostgreSQL has exited.
    return "leader" if state in ("running", "unknown") else "restarting"


def write_routes(socket: str) -> list[str]:
    """Returns the servers to which HAProxy routes writes. A server whose checks have begun to fail has a status such as `UP 1/2`."""
    try:
        rows = Haproxy(socket, 1).stat()
    except OSError:
        return []
    return [row["svname"] for row in rows if row["pxname"] == "primary" and row["svname"] != "BACKEND" and row["status"].startswith("UP")]


def note_change(states: list[tuple[int, State]], time_ms: int, state: State) -> None:
    if not states or states[-1][1] != state:
        states.append((time_ms, state))


class Recording:
    """The samples of this host, and the threads and processes that collect them."""

    def __init__(self, sources: MeasureSources) -> None:
        self.sources = sources
        self.samples: Samples = {
            "ended_ms": now_ms() + LIMIT_SECONDS * 1000,
            "writes": [],
            "reads": [],
            "pooled_writes": [],
            "pooled_errors": [],
            "direct_writes": [],
            "direct_errors": [],
            "commits": [],
            "server": [],
            "member": [],
            "routes": [],
            "vip": [],
        }
        # The first and the last time of the current series of successes, for each session of the client.
        self.series: dict[str, tuple[int, int]] = {}
        # The last error of each session.
        self.errors: dict[str, str] = {}
        # Why a sampler has ended early. The samples are incomplete then.
        self.crash: str | None = None
        self.stopped = threading.Event()
        self.children: list[tuple[subprocess.Popen[bytes], threading.Thread]] = []

    def start(self) -> None:
        sources, samples = self.sources, self.samples
        if database := sources["database"]:
            # Peer authentication needs a process of the account postgres.
            self.spawn(AS_POSTGRES, "database", database)
        if client := sources["client"]:
            self.spawn([], "client", client)
        if url := sources["patroni_url"]:
            self.watch(samples["member"], lambda: member_state(url), PATRONI_PAUSE)
        if socket := sources["haproxy_socket"]:
            self.watch(samples["routes"], lambda: write_routes(socket), SAMPLE_PAUSE)
        if vip := sources["vip"]:
            self.watch(samples["vip"], lambda: network.is_local(vip), SAMPLE_PAUSE)

    def watch(self, states: list[tuple[int, State]], sample: Callable[[], State], pause: float) -> None:
        """Takes a first sample, and continues in a thread."""

        def take() -> None:
            state = sample()
            note_change(states, now_ms(), state)

        def loop() -> None:
            try:
                while not self.stopped.wait(pause) and now_ms() < self.samples["ended_ms"]:
                    take()
            except Exception as error:
                self.crash = describe(error)

        take()
        threading.Thread(target=loop, daemon=True).start()

    def spawn(self, prefix: list[str], task: str, settings: object) -> None:
        command = [*prefix, self.sources["python"], "-I", "-c", source("drill.measure_child"), task, str(LIMIT_SECONDS)]
        child = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd="/", env={"PATH": "/usr/bin:/bin"}
        )
        reader = threading.Thread(target=self.read, args=(child, task), daemon=True)
        reader.start()
        self.children.append((child, reader))
        assert child.stdin
        # If the child has exited already, `read` reports why.
        with contextlib.suppress(BrokenPipeError):
            child.stdin.write(json.dumps(settings).encode() + b"\n")
            child.stdin.flush()

    def read(self, child: subprocess.Popen[bytes], task: str) -> None:
        """Records the events of a child until it exits."""
        assert child.stdout
        last_text = ""
        with child.stdout as lines:
            for line in lines:
                try:
                    self.note(*json.loads(line))
                except (ValueError, TypeError):
                    last_text = line.decode("utf-8", "replace").strip()
        if child.wait() != 0:
            self.crash = f"the {task} process exited with code {child.returncode}: {last_text}"

    def note(self, kind: str, first: Any, second: Any = None) -> None:
        """Records one event of measure_child.py."""
        if kind == "failed":
            self.series.pop(first, None)
            self.errors[first] = second
            if first == "pooled":
                self.samples["pooled_errors"].append(now_ms())
            elif first == "direct":
                self.samples["direct_errors"].append(now_ms())
        elif kind == "server":
            note_change(self.samples["server"], first, second)
        elif kind == "commit":
            self.samples["commits"].append((first, second))
        elif kind in ("write", "read", "pooled", "direct"):
            if kind == "write":
                self.samples["writes"].append((first, second))
            elif kind == "pooled":
                self.samples["pooled_writes"].append((first, second))
            elif kind == "direct":
                self.samples["direct_writes"].append((first, second))
            else:
                self.samples["reads"].append(first)
            since, last = self.series.get(kind, (first, first))
            self.series[kind] = (since if first - last <= STALL_MS else first, first)

    def check(self) -> None:
        if self.crash:
            raise OSError(f"the measurement was interrupted: {self.crash}")

    def status(self) -> MeasureStatus:
        self.check()
        now, client, server = now_ms(), self.sources["client"], self.samples["server"]
        wanted = [] if client is None else ["write"] if client["replica_port"] is None else ["write", "read"]
        if client and client.get("pooled_port"):
            wanted.append("pooled")
        if client and client.get("direct"):
            wanted.append("direct")
        current = {name: times for name in wanted if (times := self.series.get(name)) and now - times[1] <= STALL_MS}
        failing = [name for name in wanted if name not in current]
        serving = None
        if current and not failing:
            serving = (max(since for since, _ in current.values()), min(last for _, last in current.values()))
        if self.sources["database"]:
            if not server or server[-1][1] == "down":
                failing.append("server")
            elif server[-1][1] == "primary" and not self.samples["commits"]:
                failing.append("commit")
        problem = "; ".join(f"{name}: {self.errors.get(name, 'no response')}" for name in failing)
        return {"now_ms": now, "serving": serving, "problem": problem or None}

    def stop(self) -> None:
        self.samples["ended_ms"] = min(self.samples["ended_ms"], now_ms())
        self.stopped.set()
        for child, _ in self.children:
            assert child.stdin
            with contextlib.suppress(BrokenPipeError):
                child.stdin.close()
        for child, reader in self.children:
            reader.join(10)
            child.kill()
            reader.join(1)


# Holds at most one recording.
RUNNING: list[Recording] = []


def perform(operation: MeasureOperation) -> Response:
    if operation["kind"] == "start":
        while RUNNING:
            RUNNING.pop().stop()
        RUNNING.append(Recording(operation["sources"]))
        RUNNING[0].start()
        return "done"
    if not RUNNING:
        raise OSError("the measurement was interrupted: the node program was restarted")
    if operation["kind"] == "status":
        return {"measuring": RUNNING[0].status()}
    recording = RUNNING.pop()
    recording.stop()
    recording.check()
    return {"samples": recording.samples}
