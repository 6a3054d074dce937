"""What the logs of the daemons report."""

from __future__ import annotations


def collect(query: object, seconds: int) -> object:
    """Runs in a thread of its own. `probe.py` waits for it as long as for the other queries."""
    raise NotImplementedError
