"""Speaks to this host's HAProxy by its admin socket, so that a planned change costs clients as little as it can.

Argument: what to do. Standard input: one JSON object, for `follow`.
  keep     writes the state of all servers to a file that the next process reads at a reload: without it a new process takes every
           server for up until its first check, and sends writes to replicas for half a second.
  new      waits until a new process answers, and takes that file away: it would be stale at anybody else's reload.
  hold     while a leader's Patroni restarts, and PostgreSQL runs on, says again and again that it is up: its checks would
           take it out after three seconds. Ends by itself; nothing of it lasts.
  follow   waits until `url` answers with 200 and takes writes (a new leader), then says so at once, instead of letting the checks
           find out: gap of tenths of a second instead of some seconds. The `former` leader is taken out as soon as its PostgreSQL
           stops: a client that was sent there would wait a second before its next try. The checks go on and have the last word.
`http.py` goes before it.
"""
import json
import os
import sys
import time

SOCKET = "/run/haproxy/admin.sock"
STATE = "/run/haproxy/servers.state"
WORKER = "/run/haproxy/worker"
PID_FILE = "/run/haproxy/haproxy.pid"


def ask(text):
    """Returns what HAProxy answers to a command."""
    line = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)
    return talk(line, SOCKET, text + "\n", 3).decode("utf-8", "replace")


def tell(text):
    """Tells HAProxy something; one that does not run leads nobody, and reads it from its checks when it starts."""
    try:
        ask(text)
    except OSError:
        pass


def worker():
    """Returns the process id of the one that answers."""
    for row in ask("show info").splitlines():
        if row.startswith("Pid: "):
            return row[5:]
    return ""


def states():
    """Returns the servers' states, but not where their checks go: that would win over what the new configuration says."""
    rows = [row.split(" ") for row in ask("show servers state").split("\n")]
    names = next(row[1:] for row in rows if row[0] == "#")
    for row in rows:
        if len(row) == len(names):
            row[:] = [{"srv_check_port": "0", "srv_check_addr": "-"}.get(name, value) for name, value in zip(names, row)]
    return "\n".join(map(" ".join, rows))


def copy_selinux_label(path: str) -> None:
    """Gives a file the SELinux label of HAProxy's PID file. A confined HAProxy cannot read a file with the default label of /run."""
    try:
        os.setxattr(path, "security.selinux", os.getxattr(PID_FILE, "security.selinux"))
    except OSError:
        pass  # The host does not use SELinux.


def keep():
    """Writes the servers' states and the present process's id."""
    with open(STATE + ".new", "w", encoding="utf-8") as file:
        file.write(states())
    copy_selinux_label(STATE + ".new")
    os.rename(STATE + ".new", STATE)
    with open(WORKER, "w", encoding="utf-8") as file:
        file.write(worker())


def new():
    """Waits for a process other than the one noted."""
    with open(WORKER, encoding="utf-8") as file:
        old = file.read()
    until = time.monotonic() + 10
    while True:
        try:
            if worker() not in ("", old):
                break
        except OSError:
            pass  # Between two processes.
        if time.monotonic() > until:
            sys.exit("HAProxy is still running with its previous configuration: the new worker process did not start")
        time.sleep(0.02)
    os.unlink(STATE)


def answers(url, status=200):
    """Returns whether a URL answers with a status; one that says so of a leader says too whether it takes writes yet."""
    try:
        answer = http(url, "GET", None, 1)
    except OSError:
        return False
    return answer["status"] == status and (status != 200 or '"role": "replica"' not in answer["text"])


def follow():
    """Tells HAProxy who leads, as soon as it does."""
    asked = json.load(sys.stdin)
    former, until, turn = asked.get("former"), time.monotonic() + asked["seconds"], 0
    stopped = not former
    while True:
        # Each question costs a Patroni milliseconds that it needs for the handover, so who is not expected to have changed is asked now and then.
        seldom = turn % 8 == 0
        if former and (seldom or not stopped):
            stopped = answers(former["url"], 503)
        if former and stopped:
            # Said again and again: it holds the lease for some tenths of a second still, and a check in that time would let it in.
            tell("set server primary/%s health down" % former["name"])
        if (seldom or stopped) and answers(asked["url"]):
            break
        if time.monotonic() > until:
            sys.exit("timed out after %s s waiting for %s to return HTTP 200" % (asked["seconds"], asked["url"]))
        turn += 1
        time.sleep(0.05)
    for name in asked["others"]:
        tell("set server primary/%s health down" % name)
    tell("set server primary/%s health up" % asked["leader"])


def hold():
    """Keeps the leader up through a restart of its Patroni."""
    asked = json.load(sys.stdin)
    if not os.path.exists(SOCKET):
        # A node that has just come to the cluster has no HAProxy yet.
        return
    began, gone = time.monotonic(), False
    while time.monotonic() - began < asked["seconds"]:
        there = answers(asked["url"])
        if there and (gone or time.monotonic() - began > asked["patience"]):
            break
        gone = gone or not there
        tell("set server primary/%s health up" % asked["leader"])
        time.sleep(0.2)


{"keep": keep, "new": new, "follow": follow, "hold": hold}[sys.argv[1]]()
