"""The paths and settings of this node, as its configuration files give them."""

from __future__ import annotations

import os

CONFIGURATION = "/etc/pgbackrest/pgbackrest.conf"
PATRONI_CONFIGURATION = "/etc/patroni/patroni.yml"

# pgBackRest's locks and spool directory, and the state of the backup program.
STATE = "/var/lib/pgbackrest"

SOCKET_DIRECTORY = "/var/run/postgresql"


class Installation:
    """The programs of one major version, and the socket of its server."""

    def __init__(self, bin_dir: str, port: int, socket_dir: str = SOCKET_DIRECTORY) -> None:
        self.bin_dir, self.port, self.socket_dir = bin_dir, port, socket_dir

    def program(self, name: str) -> str:
        """Returns the path of one of PostgreSQL's programs."""
        return os.path.join(self.bin_dir, name)


class Site(Installation):
    """One node of a cluster with backups."""

    def __init__(self, node: str, bin_dir: str, configuration: str = CONFIGURATION, state: str = STATE) -> None:
        self.node, self.configuration, self.state = node, configuration, state
        sections = read_sections(configuration)
        stanzas = [name for name, options in sections.items() if "pg1-path" in options]
        if not stanzas:
            raise OSError(f"{configuration} has no section with pg1-path")
        self.stanza = stanzas[0]
        self.options = {**sections.get("global", {}), **sections[self.stanza]}
        self.data = self.options["pg1-path"].rstrip("/")
        super().__init__(bin_dir, int(self.options.get("pg1-port", "5432")), self.options.get("pg1-socket-path", SOCKET_DIRECTORY))

    @property
    def mount_marker(self) -> str | None:
        """The file that identifies a repository in a directory. It is missing if the directory is not mounted."""
        is_directory = self.options.get("repo1-type", "posix") in ("posix", "cifs")
        return f"{self.options.get('repo1-path', STATE)}/quorate-{self.stanza}" if is_directory else None

    def is_mounted(self) -> bool:
        """Returns False if the repository is a directory without its marker. This call hangs if the file server does."""
        try:
            return self.mount_marker is None or os.path.getsize(self.mount_marker) > 0
        except OSError:
            return False


def read_sections(path: str) -> dict[str, dict[str, str]]:
    """Parses pgBackRest's configuration file. Unlike configparser, pgBackRest has no continuation lines and allows repeated options."""
    sections: dict[str, dict[str, str]] = {}
    options: dict[str, str] = {}
    with open(path, encoding="utf-8") as file:
        for line in map(str.strip, file):
            if line.startswith("["):
                options = sections.setdefault(line.strip("[]"), {})
            elif "=" in line and not line.startswith("#"):
                name, _, value = line.partition("=")
                options[name.strip()] = value.strip()
    return sections


def configured_directory(key: str) -> str:
    """Returns `bin_dir` or `data_dir` from Patroni's configuration file."""
    # archive_command imports this module for every segment, and must not pay for `re`.
    import re

    with open(PATRONI_CONFIGURATION, encoding="utf-8") as file:
        match = re.search(rf"""^ *{key}: *['"]?(/[^'"\n]*?)['"]? *$""", file.read(), re.MULTILINE)
    if not match:
        raise OSError(f"{PATRONI_CONFIGURATION} does not set {key}")
    return match[1]
