# Scans the databases of the primary. This file is prepended to probe.py, which must start quickly, so it imports only `time`.
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

# The input of one psql must fit into a pipe.
DATABASES_PER_PSQL = 20


def scan_databases(psql: "Callable[[str, str], str]", query: str, names: "list[str]", deadline: float) -> "Iterator[tuple[str, str, str]]":
    """Runs a query in each database until the deadline. Yields the rows, and for a database that fails its name and the error.

    `names` are in hexadecimal. They are passed to psql as percent-encoded URIs, so that no name needs quoting.
    """
    batches = [names[start:start + DATABASES_PER_PSQL] for start in range(0, len(names), DATABASES_PER_PSQL)]
    while batches and time.monotonic() < deadline:
        batch = batches.pop(0)
        first, *others = ["postgresql:///" + "".join("%" + name[at:at + 2] for at in range(0, len(name), 2)) for name in batch]
        script = query + "".join(f"\\connect -reuse-previous=on {uri}\n{query}" for uri in others)
        try:
            yield psql(first, script), "", ""
        except OSError as error:
            if others:
                batches[:0] = [[name] for name in batch]
            else:
                yield "", bytes.fromhex(batch[0]).decode("utf-8", "replace"), str(error)
