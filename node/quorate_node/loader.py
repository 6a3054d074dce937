"""Imports the package from source code in memory: the code that quorate has sent, or that of the installed copy.

`quorate apply` stores the bytecode of the installed copy. It is used if it belongs to the same source code and only root can change it.
"""

from __future__ import annotations

import marshal
import os
import sys
from importlib.machinery import ModuleSpec

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import CodeType, ModuleType

PACKAGE = "quorate_node"

# The installed copy, as in src/protocol/program.rs.
INSTALLED = "/opt/quorate/node/program.py"


def is_protected(path: str) -> bool:
    """Returns whether only root can change a file and the directories above it. A symbolic link is writable by its mode."""
    status = os.lstat(path)
    return status.st_uid == 0 and not status.st_mode & 0o022 and (path == "/" or is_protected(os.path.dirname(path)))


class Loader:
    """A finder and loader for `sys.meta_path`. Without bytecode, a module is compiled when it is first imported."""

    def __init__(self, sources: dict[str, str], checksum: str, installed: str = INSTALLED) -> None:
        self.sources, self.checksum, self.installed = sources, checksum, installed
        # Each version of Python has its own bytecode.
        self.bytecode_path = f"{installed}.{sys.implementation.cache_tag}"
        self.bytecode = self.read_bytecode()

    def read_bytecode(self) -> dict[str, bytes]:
        try:
            if not is_protected(self.bytecode_path):
                return {}
            with open(self.bytecode_path, "rb") as file:
                modules: dict[str, bytes] = marshal.loads(file.read()) if file.read(len(self.checksum)) == self.checksum.encode() else {}
            return modules
        except (OSError, EOFError, ValueError, TypeError):
            return {}

    def store_bytecode(self) -> None:
        """Compiles all modules, if the installed copy has the same source code and no bytecode yet."""
        if self.bytecode or not is_protected(self.installed):
            return
        with open(self.installed, encoding="utf-8") as program:
            if self.checksum not in program.read():
                return
        with open(f"{self.bytecode_path}.new", "wb") as file:
            os.fchmod(file.fileno(), 0o644)
            file.write(self.checksum.encode() + marshal.dumps({name: marshal.dumps(self.compile(name)) for name in self.sources}))
            file.flush()
            os.fsync(file.fileno())
        os.rename(file.name, self.bytecode_path)

    def compile(self, name: str) -> CodeType:
        return compile(self.sources[name], name, "exec", dont_inherit=True)

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in self.sources:
            return None
        is_package = name == PACKAGE or any(other.startswith(f"{name}.") for other in self.sources)
        # Deriving from importlib.abc.Loader would cost more start-up time than the rest of this file.
        return ModuleSpec(name, self, is_package=is_package)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def get_source(self, name: str) -> str:
        return self.sources[name]

    def exec_module(self, module: ModuleType) -> None:
        name = module.__name__
        exec(marshal.loads(self.bytecode[name]) if name in self.bytecode else self.compile(name), module.__dict__)
