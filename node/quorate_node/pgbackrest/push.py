"""PostgreSQL's archive_command. It runs for every segment, so it imports nothing that is slow to load."""

from __future__ import annotations

import os
import sys
import time

from . import spool

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from .site import Settings, Site

# Holds the deadline of a planned switchover, in seconds since the epoch.
HANDOVER = "/run/quorate-handover"
# PostgreSQL cannot stop before the archiver exits. These are the seconds that archiving may add to a shutdown and to a switchover.
SHUTDOWN_GRACE = 10.0
SWITCHOVER_GRACE = 0.5
# After exit code 1, PostgreSQL retries twice. This code terminates the archiver instead.
TERMINATE_ARCHIVER = 126


def run_push(site: Site, settings: Settings, arguments: list[str]) -> int:
    if len(arguments) != 2:
        raise OSError("usage: quorate-backup pgbackrest-push PATH")
    path, postmaster = arguments[1], spool.Postmaster(site)
    name = os.path.basename(path)
    if os.path.exists(f"{site.state}/{spool.SITE_REPLACED}"):
        print(f"WAL file {name} is not archived, because the other site is the active one", file=sys.stderr)
        return 1
    if os.path.isabs(path) and not postmaster.is_running():
        # Patroni calls archive_command for each unarchived segment before crash recovery and pg_rewind. A slow repository must not
        # delay the return of this node, so the timer does the upload.
        from . import unarchived

        if not spool.owns_ready_files(site):
            print(f"WAL file {name} is left to the node from which pg_rewind has copied it", file=sys.stderr)
            return 1
        unarchived.try_to_keep(site, [name])
        if any(os.path.exists(f"{directory}/{name}") for directory in unarchived.directories(site)):
            print(f"WAL file {name} is kept for quorate-backup.timer, because PostgreSQL is not running", file=sys.stderr)
            return 1
        return 0 if upload(site, path, is_direct=True) else 1
    try:
        spool.claim_ready_files(site)
    except OSError as error:
        print(f"could not record that this node archives the WAL: {error}", file=sys.stderr)
    try:
        reset_stale_spool(site, postmaster)
        is_reset = True
    except OSError as error:
        # Archiving must work on a full disk, because only archiving frees the space.
        print(f"could not reset pgBackRest's spool directory: {error}", file=sys.stderr)
        is_reset = False
    if drops(site, name, is_reset):
        print(f"WAL file {name} was dropped, because the archive queue exceeded its limit", file=sys.stderr)
        return 0
    if postmaster.is_stopping and is_draining_backlog(site, postmaster):
        return give_up(site, postmaster)
    # For the last segment of a shutdown, a direct upload is faster than starting the asynchronous process.
    is_direct = not is_reset or (postmaster.is_stopping and not spool.uploaders(site))
    if upload(site, path, is_direct):
        if not postmaster.is_stopping:
            announce_timeline(site, name)
        return 0
    return give_up(site, postmaster) if spool.Postmaster(site).is_stopping else 1


def announce_timeline(site: Site, name: str) -> None:
    """Updates the repository once for each timeline. After a failure, the next WAL file causes another attempt."""
    done = f"{site.state}/{spool.ANNOUNCED_TIMELINE}"
    if spool.read_text(done) == name[:8] and not name.endswith(".history"):
        return
    import fcntl

    from . import site_mark, skipped_timelines

    def announce() -> None:
        with open(f"{done}.lock", "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            # A failure of one step must not prevent the other.
            try:
                is_marked = site_mark.record_timeline(site)
            finally:
                is_archived = skipped_timelines.archive(site)
            if is_marked and is_archived:
                spool.write_text(done, name[:8])

    try:
        # Without a mark, the first timeline has nothing to record. After a major upgrade, the new archive needs the mark.
        if site_mark.is_in_use(site) or name[:8] != "00000001":
            spool.remove(done)
            detach(announce)
        else:
            spool.write_text(done, name[:8])
    except OSError as error:
        print(f"could not record the timeline in the backup repository: {error}", file=sys.stderr)


def reset_stale_spool(site: Site, postmaster: spool.Postmaster) -> None:
    """Discards the acknowledgements after a restart of PostgreSQL or a change of pgbackrest.conf.

    An acknowledgement has only the name of a segment. That name can stand for other WAL after a restore or a new installation, and a
    new repository does not have the segment.
    """
    configuration = os.stat(site.configuration)
    origin = f"{postmaster.pid} {postmaster.started} {configuration.st_ino} {configuration.st_ctime_ns}\n"
    if spool.read_text(f"{site.state}/spool-origin") == origin:
        return
    from . import unarchived

    unarchived.release_ready(site)
    spool.stop_uploads(site)
    directory = spool.acknowledgements(site)
    for name in spool.names_in(directory):
        spool.remove(f"{directory}/{name}")
    spool.remove(f"{site.state}/drop-through")
    spool.write_text(f"{site.state}/spool-origin", origin)


def drops(site: Site, name: str, is_reset: bool) -> bool:
    """Returns whether a file must be dropped because of the queue limit.

    pgBackRest cannot enforce the limit while the repository hangs or is not mounted. Like pgBackRest, this function drops the whole
    queue, so that the archive has one gap and the next backup has time to succeed.
    """
    limit = spool.queue_limit(site)
    # Recovery finds no later timeline without its history file.
    if limit is None or name.endswith(".history"):
        return False
    if is_reset and name <= spool.read_text(f"{site.state}/drop-through"):
        return not os.path.exists(f"{spool.acknowledgements(site)}/{name}.ok")
    uploaded = set(spool.names_in(spool.acknowledgements(site))) if is_reset else set()
    queue = [ready for ready in spool.ready(site) if len(ready) == spool.SEGMENT_NAME_LENGTH and f"{ready}.ok" not in uploaded]
    if not queue or len(queue) * os.path.getsize(f"{site.data}/pg_wal/{queue[-1]}") <= limit:
        return False
    spool.stop_uploads(site)
    try:
        spool.write_text(spool.dropped_path(site), f"{queue[-1]}\n")
        spool.write_text(f"{site.state}/drop-through", queue[-1])
    except OSError as error:
        print(f"could not record the dropped WAL: {error}", file=sys.stderr)
    return f"{name}.ok" not in uploaded


def grace() -> float:
    deadline = spool.read_text(HANDOVER).strip()
    return SWITCHOVER_GRACE if deadline.isdigit() and time.time() < int(deadline) else SHUTDOWN_GRACE


def is_draining_backlog(site: Site, postmaster: spool.Postmaster) -> bool:
    """Returns whether the shutdown has used up its time. The last two files are still tried, because the checkpoint may have used it."""
    return time.time() - os.path.getmtime(postmaster.path) > grace() and len(spool.ready(site)) > 2


def require_ownership(site: Site) -> None:
    """The timer renews the lease, so this rarely asks the repository. After a boot or a change of the repository, it does."""
    try:
        renewed = os.path.getmtime(f"{site.state}/{spool.OWNER_LEASE}")
    except OSError:
        renewed = 0
    if site.is_read_only:
        raise OSError("this cluster only reads the backup repository")
    if renewed < os.stat(site.configuration).st_ctime or abs(time.time() - renewed) > spool.OWNER_LEASE_SECONDS:
        from ..common.texts import Refusal
        from . import owner

        try:
            owner.require(site)
        except Refusal as refusal:
            raise OSError(str(refusal)) from None


def upload(site: Site, path: str, is_direct: bool) -> bool:
    """Returns whether the file is in the archive. During a shutdown, it waits only for the grace period."""
    command = ["pgbackrest", f"--config={site.configuration}", f"--stanza={site.stanza}", "--reset-archive-push-queue-max"]
    command += ["--no-archive-async"] if is_direct else []
    # The child also tests the mount, because that test hangs if the file server does.
    child = os.fork()
    if child == 0:
        try:
            if site.is_mounted():
                require_ownership(site)
                os.execvp(command[0], [*command, "archive-push", path])
            # The asynchronous process may have written its last files below the mount point.
            spool.remove(f"{site.state}/spool-origin")
            spool.stop_uploads(site)
            print(f"the backup repository is not mounted: {site.mount_marker} is missing", file=sys.stderr, flush=True)
        except OSError as error:
            print(f"could not run pgbackrest: {error}", file=sys.stderr, flush=True)
        finally:
            os._exit(1)
    stopping_since = None
    while True:
        time.sleep(0.01)
        exited, status = os.waitpid(child, os.WNOHANG)
        if exited:
            return status == 0
        if spool.Postmaster(site).is_stopping:
            stopping_since = stopping_since or time.monotonic()
            if time.monotonic() - stopping_since > grace():
                os.kill(child, spool.SIGKILL)
                return False


def give_up(site: Site, postmaster: spool.Postmaster) -> int:
    """Lets the shutdown continue. A detached process keeps the backlog, because this node may restart as a standby."""
    print("WAL archiving is interrupted for the shutdown; the remaining WAL is archived later", file=sys.stderr, flush=True)
    detach(lambda: keep_backlog(site, postmaster))
    return TERMINATE_ARCHIVER


def detach(work: Callable[[], None]) -> None:
    """Runs a function in a process for which neither the archiver nor a shutdown waits."""
    # `timeout` and PostgreSQL signal the process group, so this process must not exit before the child has left the group.
    child = os.fork()
    if child == 0:
        try:
            os.setsid()
            if os.fork() == 0:
                os.chdir("/")
                null = os.open(os.devnull, os.O_RDWR)
                for stream in range(3):
                    os.dup2(null, stream)
                os.closerange(3, 1024)
                work()
        finally:
            os._exit(0)
    os.waitpid(child, 0)


def keep_backlog(site: Site, postmaster: spool.Postmaster) -> None:
    from . import unarchived

    spool.stop_uploads(site)
    # The shutdown checkpoint completes another segment.
    deadline = time.monotonic() + 3600
    while postmaster.is_running() and time.monotonic() < deadline:
        time.sleep(0.05)
    unarchived.try_to_keep(site, spool.ready(site))
