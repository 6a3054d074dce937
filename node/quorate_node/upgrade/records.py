"""The types of the record that a major upgrade stores."""

from __future__ import annotations

from typing import TypedDict

from ..protocol import UpgradeSetup, UpgradeStage


class Setup(UpgradeSetup, total=False):
    # The role that initdb has created. The node adds it to the request, and the record of an earlier release lacks it.
    install_user: str


class Collation(TypedDict):
    # It is empty for the collation of the database.
    name: str
    version: str | None
    icu_locale: str | None


class LaterFields(TypedDict, total=False):
    """The record of an earlier release lacks these."""

    # The subscriptions of the old version, each as DATABASE.NAME.
    subscriptions: list[str]
    # The history files of the old version when it was stopped. A promotion adds one.
    histories: list[str]
    # On the leader, the collations of each database that may change, when the old version was stopped.
    collations: dict[str, list[Collation]]


class Record(LaterFields):
    """The state of the upgrade on this node."""

    format: int
    setup: Setup
    stage: UpgradeStage
    # The target of pg_wal, if that is a symbolic link.
    wal: str | None
    # When the old version was stopped.
    stopped_at: str | None
    # The checksum of the new pg_control before the first start.
    control: str | None
