"""Writes files so that they survive a power cut, or so that they need no disk."""

from __future__ import annotations

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import IO


def sync_directory(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write_durably(path: str, text: str) -> None:
    with open(f"{path}.new", "w", encoding="utf-8", errors="surrogateescape") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.rename(f"{path}.new", path)
    sync_directory(os.path.dirname(path))


def output_file() -> IO[str]:
    """Returns a file without a name for the output of a program. It is in memory, because the disk may be full."""
    if hasattr(os, "memfd_create"):
        return open(os.memfd_create("output"), "w+", encoding="utf-8", errors="replace")
    # A Python that was built for an old C library lacks that function.
    import tempfile

    return tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace")
