"""Names of WAL files, log sequence numbers and timeline histories."""

from __future__ import annotations

import re

SEGMENT = re.compile(r"[0-9A-F]{24}")


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def timeline_of(name: str) -> int:
    """Returns the timeline of a segment or of a history file."""
    return int(name[:8], 16)


def segment_number(name: str, segment_bytes: int) -> int:
    """Returns the position of a segment in the WAL, counted in segments."""
    return (int(name[8:16], 16) << 32) // segment_bytes + int(name[16:24], 16)


def segment_name(timeline: int, number: int, segment_bytes: int) -> str:
    high, low = divmod(number, (1 << 32) // segment_bytes)
    return f"{timeline:08X}{high:08X}{low:08X}"


def history_name(timeline: int) -> str:
    return f"{timeline:08X}.history"


class History:
    """A timeline with its ancestors. `text` is the content of its history file, which is empty for timeline 1."""

    def __init__(self, timeline: int, text: str) -> None:
        self.timeline = timeline
        entries = re.findall(r"^\s*([0-9]+)\s+([0-9A-F]+/[0-9A-F]+)", text, re.MULTILINE)
        # The LSN at which each ancestor ends, oldest first.
        self.ends = {int(ancestor): parse_lsn(end) for ancestor, end in entries}

    def segment_name(self, number: int, segment_bytes: int) -> str:
        """Returns the file that recovery reads at a position. A timeline begins with the segment in which its parent ends."""
        timeline = next((ancestor for ancestor, end in self.ends.items() if number < end // segment_bytes), self.timeline)
        return segment_name(timeline, number, segment_bytes)

    def contains(self, segment: str, segment_bytes: int) -> bool:
        """Returns whether the whole segment is part of this history."""
        timeline = timeline_of(segment)
        return timeline == self.timeline or segment_number(segment, segment_bytes) < self.ends.get(timeline, 0) // segment_bytes
