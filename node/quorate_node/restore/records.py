"""The types of the plan that a restore stores."""

from __future__ import annotations

from typing import TypedDict

from ..protocol import Resolution, RestorePurpose, RestoreStage, WalLoss


class Slot(TypedDict):
    """A replication slot. A physical one has no database and no plugin."""

    name: str
    database: str | None
    plugin: str | None
    is_invalid: bool
    # The client that is connected.
    application_name: str | None
    role: str | None


class EarlierRestore(TypedDict):
    """A row `left N` of the table quorate.backup. The times are in seconds since the epoch."""

    abandoned_timeline: int
    performed: float
    target: float


class Passwords(TypedDict, total=False):
    # The SCRAM verifiers by role. The plan of an earlier release lacks them.
    verifiers: dict[str, str]


class Live(Passwords):
    """The facts about the running cluster that a restore needs. An in-place restore cannot read them again."""

    system_id: int
    timeline: int
    history: str
    segment_bytes: int
    limits: list[int]
    # False if the backups belong to a lost cluster of the same name.
    owns_backups: bool
    restores: list[EarlierRestore]
    # The locations by OID.
    tablespaces: dict[str, str]
    slots: list[Slot]


class Wanted(TypedDict):
    """The facts by which a backup is chosen."""

    target: str
    # The timeline that the operator has named.
    timeline: int | None
    purpose: RestorePurpose
    live: Live


class Searched(TypedDict, total=False):
    # The options from which the target was computed.
    resolution: Resolution | None
    # The time of the transaction at the recovery target.
    last_transaction: str | None
    # The loss that the search has found, so that the recovery target is before the requested one.
    planned_loss: WalLoss | None
    # The loss that the planning of a restore in place has found. The replay finds the real one.
    expected_loss: WalLoss
    # The loss at the end of the last recovery, whether it was accepted or not.
    loss: WalLoss | None


class Plan(Wanted, Searched):
    """The stored state of a restore."""

    stage: RestoreStage
    # True after a reported failure. A restore to another target may then overwrite the copy.
    is_released: bool
    # The tablespace locations whose holding directory the copy uses.
    locations: list[str]
    backup: ChosenBackup | None
    # The recovery settings. None until the archive has been searched for the target.
    settings: dict[str, str] | None
    # The time that recovery reached.
    time: str | None


class BackupTime(TypedDict, total=False):
    # When the backup ended, in seconds since the epoch. The plan of an earlier release lacks it.
    stopped: int


class ChosenBackup(BackupTime):
    label: str
    size: int
    first_segment: str
    last_segment: str
    locations: list[str]
    archive_id: str
    # The timeline that recovery follows, the content of its history file, and the last archived segment in that history.
    timeline: int
    history: str
    newest_segment: str
    other_timelines: list[int]
