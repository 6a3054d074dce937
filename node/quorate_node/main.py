"""The subcommands of the node program. Each imports only the modules that it needs.

    serve MARK                      answer quorate's requests for the duration of one command
    task                            perform one step of a backup or a workflow
    backup SETTINGS... COMMAND...   the commands of /usr/local/sbin/quorate-backup
    slots DATA SOCKET [VERSION]     maintain the replication slots (quorate-slots.service)
    site-guard EVENT DATA URLS URLS fail if the other site has replaced this one (/etc/patroni/site-guard.py)
    reload-pgbouncer SERVICE        reload a PgBouncer process (the ExecReload of its unit)
"""

from __future__ import annotations

import sys


def main(arguments: list[str]) -> int:
    """Runs a subcommand, and returns the exit code."""
    subcommand, *rest = arguments or [""]
    if subcommand == "serve":
        from . import serve

        serve.main(*rest)
    elif subcommand == "task":
        from . import task

        return task.main()
    elif subcommand == "backup":
        from .backup import main as backup

        # The fifth setting, Patroni's interpreter, is not needed.
        node, bin_dir, repository, at, _, *command = rest
        return backup.main({"node": node, "bin_dir": bin_dir, "repository": repository, "at": at}, command)
    elif subcommand == "slots":
        from .patroni import slots

        slots.main(*rest)
    elif subcommand == "site-guard":
        from .sites import guard

        return guard.main(*rest)
    elif subcommand == "reload-pgbouncer":
        from .pgbouncer import control as pgbouncer_control

        return pgbouncer_control.reload(*rest)
    print(__doc__, file=sys.stderr)
    return 2
