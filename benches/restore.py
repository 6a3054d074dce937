"""The helpers of restore.sh, outages.rs and at_size.rs.

    restore.py segments DIRECTORY FIRST END   creates empty archived segments with the numbers from FIRST to END
    restore.py watch PID COMMAND...           runs a restore, and prints its times (ms) and peak memory (KiB); PID is the host's init
    restore.py memory PID COMMAND...          runs any job, and prints the peak memory of quorate and of the job's largest processes
    restore.py peaks PID,PID... COMMAND...    runs any command, and prints the peak memory of quorate and of the node program on these hosts
"""

from __future__ import annotations

import contextlib
import re
import subprocess
import sys
import time
from pathlib import Path

# The phase of the job in which the backup's files are restored.
RESTORE_PHASE = "restore"


def create_segments(archive: Path, first: int, end: int) -> None:
    """The segments are on timeline 1, far from the real WAL. Each call fills directories of its own."""
    for count in range(end - first):
        name = f"00000001{0x1000 + first + count // 256:08X}"
        if count % 256 == 0:
            (archive / name).mkdir(parents=True)
        (archive / name / f"{name}{count % 256:08X}-{'0' * 40}.zst").touch()


def read(path: Path) -> str:
    """Returns an empty text if the file or its process is gone."""
    with contextlib.suppress(OSError):
        return path.read_text(errors="replace")
    return ""


def peak_memory(process: Path) -> int:
    match = re.search(r"^VmHWM:\s*([0-9]+)", read(process / "status"), re.MULTILINE)
    return int(match[1]) if match else 0


def job_pythons(root: Path) -> list[Path]:
    processes = [path for path in (root / "proc").iterdir() if path.name.isdigit() and read(path / "comm").startswith("python")]
    return [path for path in processes if "quorate-job-restore" in read(path / "cgroup")]


def watch(root: Path, command: list[str]) -> None:
    began, quorate, python, samples = time.monotonic(), 0, 0, 0
    phase_began = phase_ended = None
    with subprocess.Popen(command, stdout=sys.stderr) as process:
        while process.poll() is None:
            phase = read(root / "var/lib/quorate/jobs/restore/progress").strip().rpartition("\n")[2].partition(" ")[0]
            if phase == RESTORE_PHASE:
                phase_began = phase_began or time.monotonic()
                phase_ended = time.monotonic()
            if samples % 25 == 0:
                quorate = max(quorate, peak_memory(Path(f"/proc/{process.pid}")))
                python = max(python, sum(map(peak_memory, job_pythons(root))))
            samples += 1
            time.sleep(0.02)
    if process.returncode != 0 or phase_began is None or phase_ended is None or python == 0:
        sys.exit(f"exit code {process.returncode}; the job's restore phase was {'' if phase_began else 'not '}observed")
    print(f"rehearsal {(time.monotonic() - began) * 1000:.0f}\nphase {(phase_ended - phase_began) * 1000:.0f}")
    print(f"quorate {quorate}\npython {python}")


def memory(root: Path, command: list[str]) -> None:
    peaks: dict[str, int] = {}
    with subprocess.Popen(command, stdout=sys.stderr) as process:
        while process.poll() is None:
            job = [path for path in (root / "proc").iterdir() if path.name.isdigit() and "quorate-job-" in read(path / "cgroup")]
            for path in (Path(f"/proc/{process.pid}"), *job):
                name = read(path / "comm").strip()
                peaks[name] = max(peaks.get(name, 0), peak_memory(path))
            time.sleep(0.02)
    if process.returncode != 0 or not any(name.startswith("python") for name in peaks):
        sys.exit(f"exit code {process.returncode}; the observed processes were {sorted(peaks)}")
    print(", ".join(f"{name} {peak} KiB" for name, peak in sorted(peaks.items()) if name.startswith(("quorate", "python", "pg"))))


def peaks(roots: list[Path], command: list[str]) -> None:
    """The kernel keeps each process's peak, so a few samples per second suffice."""
    quorate = node = 0
    with subprocess.Popen(command, stdout=sys.stderr) as process:
        while process.poll() is None:
            quorate = max(quorate, peak_memory(Path(f"/proc/{process.pid}")))
            for path in (path for root in roots for path in (root / "proc").iterdir() if path.name.isdigit()):
                if read(path / "comm").startswith(("python", "quorate")):
                    node = max(node, peak_memory(path))
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(0.25)
    if process.returncode != 0:
        sys.exit(f"exit code {process.returncode}")
    print(f"quorate {quorate >> 10} MiB, node program {node >> 10} MiB")


if __name__ == "__main__":
    if sys.argv[1] == "segments":
        create_segments(Path(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]))
    elif sys.argv[1] == "memory":
        memory(Path(f"/proc/{sys.argv[2]}/root"), sys.argv[3:])
    elif sys.argv[1] == "peaks":
        peaks([Path(f"/proc/{pid}/root") for pid in sys.argv[2].split(",")], sys.argv[3:])
    else:
        watch(Path(f"/proc/{sys.argv[2]}/root"), sys.argv[3:])
