# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
"""Starts the node program's service for replication slots. Usage: slots.py DATA_DIRECTORY SOCKET_PATH [PATRONI_VERSION]"""

import sys

# A new version of the service changes this file, and `quorate apply` then restarts the service.
SERVICE_CHECKSUM = "{{ slot_service_checksum }}"

with open("{{ node_program }}", encoding="utf-8") as program:
    exec(program.read(), {"__name__": "quorate"})
from quorate_node.main import main  # noqa: E402

sys.exit(main(["slots", *sys.argv[1:]]))
