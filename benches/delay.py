"""Copies standard input to standard output with a delay, as one direction of a distant network. Argument: the delay in milliseconds."""

from __future__ import annotations

import contextlib
import os
import queue
import sys
import threading
import time


def read(chunks: queue.SimpleQueue[tuple[float, bytes]], delay: float) -> None:
    """Queues each chunk with the time at which it is due. An empty chunk marks the end."""
    chunk = b"-"
    while chunk:
        chunk = os.read(0, 1 << 16)
        chunks.put((time.monotonic() + delay, chunk))


def main() -> None:
    chunks: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
    threading.Thread(target=read, args=(chunks, int(sys.argv[1]) / 1000), daemon=True).start()
    with contextlib.suppress(BrokenPipeError):
        while (item := chunks.get())[1]:
            time.sleep(max(0, item[0] - time.monotonic()))
            sys.stdout.buffer.write(item[1])
            sys.stdout.buffer.flush()


main()
