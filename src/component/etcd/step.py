"""Makes etcd ready for another minor release, by the member on this host. What has been done by another member is not done again.

Argument: what for.
  snapshot  for the next one: its members can't read what the one before the present one has written into the log, and a log begins at the last
            snapshot. So it writes until there is one, and all members have turned to the present release.
  3.6       for an earlier one: the members are told to keep their data in its form.
`http.py` goes before it.
"""
import glob
import json
import os
import subprocess
import sys
import threading
import time

UNTIL = time.monotonic() + 240
KEY = "cXVvcmF0ZS9zbmFwc2hvdA=="


def etcd(path, **body):
    """Returns what this host's etcd answers."""
    answer = http("http://127.0.0.1:2379" + path, "POST" if body else "GET", json.dumps(body) if body else None, 5, socket="/run/etcd/client.sock")
    told = json.loads(answer["text"])
    if answer["status"] != 200:
        raise OSError(told.get("message") or answer["text"])
    return told


def line(version):
    """Returns the minor release of a version."""
    return tuple(int(number) for number in version.split(".")[:2])


def agreed():
    """Returns the releases that all members speak, and that their data has the form of."""
    told = etcd("/version")
    return line(told["etcdcluster"]), line(told.get("storage") or told["etcdcluster"])


def wait(what, done):
    """Waits until something is so."""
    while not done():
        if time.monotonic() > UNTIL:
            sys.exit("timed out after 4 minutes waiting for %s" % what)
        time.sleep(0.2)


def has_snapshot():
    """Returns whether the process that runs now has written a snapshot."""
    process = subprocess.run(["systemctl", "show", "-p", "MainPID", "--value", "etcd"], stdout=subprocess.PIPE, check=True).stdout.decode().strip()
    with open("/proc/%s/environ" % process, encoding="utf-8") as file:
        folder = dict(entry.split("=", 1) for entry in file.read().split("\0") if "=" in entry)["ETCD_DATA_DIR"]
    with open("/proc/%s/stat" % process, encoding="utf-8") as file:
        began = int(file.read().rpartition(")")[2].split()[19]) / os.sysconf("SC_CLK_TCK")
    with open("/proc/uptime", encoding="utf-8") as file:
        age = float(file.read().split()[0]) - began
    snapshots = glob.glob(glob.escape(folder) + "/member/snap/*.snap")
    return any(os.stat(path).st_mtime > time.time() - age for path in snapshots)


def write():
    """Writes one key again and again, as long as there is no snapshot."""
    while not DONE and time.monotonic() < UNTIL:
        try:
            etcd("/v3/kv/put", key=KEY, value="eA==")
        except OSError:
            # As while another member takes the lead.
            time.sleep(0.2)


release = line(etcd("/version")["etcdserver"])
DONE = []
if sys.argv[1] == "snapshot":
    wait("all etcd members to report the same cluster and storage version", lambda: agreed() == (release, release))
    if not has_snapshot():
        writers = [threading.Thread(target=write, daemon=True) for _ in range(8)]
        for writer in writers:
            writer.start()
        wait("etcd to write a snapshot", has_snapshot)
        DONE.append(True)
        for writer in writers:
            writer.join()
        etcd("/v3/kv/deleterange", key=KEY)
else:
    target = line(sys.argv[1])
    if agreed()[0] > target:
        etcd("/v3/maintenance/downgrade", action="ENABLE", version=sys.argv[1])
        wait("etcd to downgrade its storage format to %s" % sys.argv[1], lambda: agreed() == (target, target))
