"""The paths and settings of this node, as its configuration files give them."""

from __future__ import annotations

import os

from ..postgresql.installation import SOCKET_DIRECTORY, Installation

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import TypedDict

    class Settings(TypedDict):
        """The values that pgbackrest.conf does not have. `Settings` in program.rs has the same fields."""

        node: str
        bin_dir: str
        # The repository, as the inventory names it.
        repository: str
        # The time of the daily backup, as HH:MM.
        at: str


CONFIGURATION = "/etc/pgbackrest/pgbackrest.conf"

# pgBackRest's locks and spool directory, and the state of the backup program.
STATE = "/var/lib/pgbackrest"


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

    @property
    def location(self) -> list[str]:
        """The values of the options that say where the repository is."""
        names = ("repo1-type", "repo1-path", "repo1-s3-endpoint", "repo1-s3-bucket", "repo1-sftp-host")
        return [self.options.get(name, "") for name in names]

    @property
    def is_read_only(self) -> bool:
        """Whether the inventory has `backup.read_only`."""
        return os.path.exists(f"{os.path.dirname(self.configuration)}/read-only")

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
