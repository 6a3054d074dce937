"""Whether an ordinary client can log in and commit."""

from __future__ import annotations

from .postgresql import fallback_seconds, test_write


def collect(query: object, seconds: int) -> object:
    """Runs in a thread of its own. `probe.py` waits for it as long as for the other queries."""
    raise NotImplementedError
