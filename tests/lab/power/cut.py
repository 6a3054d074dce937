"""Cuts the power of a lab: shuts its file system down without flushing the log, and kills its hosts.

Arguments: the directory with the hosts' layers, the image that is mounted there, and the first process of each host.
"""

import fcntl
import os
import signal
import struct
import sys
from pathlib import Path

EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2


def main(directory, image, *pids):
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    device = os.fstat(descriptor).st_dev
    # On any other device, the request would stop a file system of this machine.
    backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
    if not backing.exists() or backing.read_text().strip() != os.path.realpath(image):
        sys.exit(f"{directory} is not on the loop device of {image}")
    fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
    for pid in pids:
        os.kill(int(pid), signal.SIGKILL)


if __name__ == "__main__":
    main(*sys.argv[1:])
