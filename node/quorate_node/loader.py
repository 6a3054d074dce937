"""Imports the package from the source code that quorate sent, so that nothing is written to the host."""

from __future__ import annotations

import sys
from importlib.machinery import ModuleSpec

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import ModuleType

PACKAGE = "quorate_node"


class Loader:
    """A finder and loader for `sys.meta_path`. A module is compiled when it is first imported."""

    def __init__(self, sources: dict[str, str]) -> None:
        self.sources = sources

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
        exec(compile(self.sources[module.__name__], module.__name__, "exec"), module.__dict__)


def start(names_and_sources: list[str], ready_mark: str) -> None:
    """Installs the loader and serves requests."""
    sys.meta_path.insert(0, Loader(dict(zip(names_and_sources[::2], names_and_sources[1::2]))))
    from quorate_node import serve

    serve.main(ready_mark)
