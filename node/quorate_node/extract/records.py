"""The types that the processes of an extraction pass to each other."""

from __future__ import annotations

from typing import TypedDict

from ..protocol import Notice, WalLoss


class Attempt(TypedDict):
    """What the earlier attempts with a backup have shown."""

    older_than: str | None
    # The OIDs of the databases from which the wanted one was renamed or copied.
    included: list[int]
    # The number of a segment at which recovery has failed, and the reason.
    fault: tuple[int, str | None] | None


class Copy(TypedDict):
    """A copy before its recovery."""

    # The tablespace locations over which a holding directory is mounted.
    locations: list[str]
    # The recovery settings. Without any, the server performs a crash recovery.
    settings: dict[str, str]
    # The numbers of the first and the last segment to replay.
    segments: list[int]
    last_commit: str | None
    notes: list[Notice]
    loss: WalLoss | None
    timeline: int
    # Whether the copy has changes that the cluster has abandoned, if that is known.
    is_abandoned: bool | None
