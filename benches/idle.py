"""Prints the CPU time of a lab's hosts and daemons in thousandths of a core: python3 benches/idle.py LAB SECONDS"""

import sys
import time
from collections import Counter
from pathlib import Path


def microseconds(lab: str) -> Counter[str]:
    """Returns the CPU time of each service on all hosts together, and that of the whole hosts as `all`."""
    hierarchy = next(path for path in (Path("/sys/fs/cgroup/unified"), Path("/sys/fs/cgroup")) if path.is_dir())
    used: Counter[str] = Counter()
    for host in (hierarchy / "quorate-lab" / lab).glob("db*"):
        for name, group in [("all", host), *((unit.stem, unit) for unit in host.rglob("*.service"))]:
            used[name] += int((group / "cpu.stat").read_text().split()[1])
    return used


def main() -> None:
    lab, seconds = sys.argv[1], float(sys.argv[2])
    before = microseconds(lab)
    if not before:
        sys.exit(f"the lab {lab} is not running")
    time.sleep(seconds)
    used = microseconds(lab) - before
    for name in ("all", "patroni", "etcd", "haproxy", "keepalived"):
        print(name, round(used[name] / seconds / 1000))


main()
