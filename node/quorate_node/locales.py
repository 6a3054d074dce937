"""Tests locales on the temporary instance of `rehearsal`, with the host's own C library and ICU."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from subprocess import CompletedProcess

# ICU falls back to its root collation for an unknown language. initdb creates a collation for each language that ICU knows.
UNKNOWN_LANGUAGE = """
SELECT language FROM pg_database d,
    split_part(coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale'), '-', 1) language
WHERE datname = :'name' AND language <> '' AND NOT EXISTS (SELECT FROM pg_collation WHERE collname = language || '-x-icu');
"""


def check(psql: Callable[[str], CompletedProcess[str]], locales: list[str]) -> None:
    """Creates a database with each list of options. Raises OSError if this host cannot provide one of them."""
    for number, options in enumerate(locales):
        result = psql(
            f"\\set ON_ERROR_STOP on\n\\set name locale_{number}\nSET standard_conforming_strings = on;\n"
            f'CREATE DATABASE :"name" {options};\n{UNKNOWN_LANGUAGE}'
        )
        if result.returncode != 0:
            raise OSError(
                f"this host cannot provide a database with {options.removeprefix('TEMPLATE template0 ')}:\n{result.stderr}"
                "Check the name with `locale -a`. If an existing database uses this locale, set its `locale` in the inventory."
            )
        if result.stdout.strip():
            raise OSError(f"ICU does not know the language {result.stdout.strip()!r}. Correct `locale` in the inventory.")
