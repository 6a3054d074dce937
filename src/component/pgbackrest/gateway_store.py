"""Replaces the Store of quorate_node.backup.rehearsal_schedule on a node without etcd, which has no etcdctl."""

from __future__ import annotations

import base64
import json
import subprocess
from typing import Any

from quorate_node.backup.rehearsal_schedule import AS_POSTGRES, KEY, Record, View, parse_view


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Store:
    # The command that runs gateway_client.py. program.rs sets it.
    client: list[str]

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix

    def request(self, method: str, **body: object) -> dict[str, Any]:
        command = [*AS_POSTGRES, *self.client, method]
        result = subprocess.run(command, input=json.dumps(body), capture_output=True, encoding="utf-8", cwd="/")
        if result.returncode != 0:
            raise OSError(f"etcd: {result.stderr.strip()}")
        response: dict[str, Any] = json.loads(result.stdout)
        return response

    def read(self) -> View:
        # The prefix ends with "/", and "0" is the next character.
        response = self.request("range", key=encode(self.prefix), range_end=encode(self.prefix[:-1] + "0"))
        view = parse_view(json.dumps(response), self.prefix)
        # Unlike etcdctl, the gateway returns a revision as a string.
        return view._replace(revision=int(view.revision))

    def write(self, record: Record, revision: int) -> int | None:
        """Returns the new revision, or None if another node has changed the key since `revision`."""
        key, value = encode(self.prefix + KEY), encode(" ".join(map(str, record)))
        unchanged = {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": str(revision)}
        response = self.request("txn", compare=[unchanged], success=[{"request_put": {"key": key, "value": value}}])
        return int(response["header"]["revision"]) if response.get("succeeded") else None
