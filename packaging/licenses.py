"""Prints the license texts of the crates that are linked into the programs: licenses.py TARGET"""

import json
import re
import subprocess
import sys
from pathlib import Path

LICENSE_FILE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
RULE = "=" * 80


def cargo(*arguments: str) -> str:
    return subprocess.run(["cargo", *arguments, "--locked"], check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout


def license_files(crate: Path) -> list[Path]:
    """Includes subdirectories, where a crate keeps the licenses of the code that it has copied from other projects."""
    files = (path for path in crate.rglob("*") if path.is_file() and path.suffix != ".rs")
    return sorted(path for path in files if any(LICENSE_FILE.match(part) for part in path.relative_to(crate).parts))


def main(target: str) -> None:
    tree = cargo("tree", "--package", "quorate", "--target", target, "--edges", "normal,no-proc-macro", "--prefix", "none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    packages = json.loads(cargo("metadata", "--format-version", "1", "--filter-platform", target))["packages"]
    # Only quorate's own packages have no source.
    crates = [one for one in packages if one["source"] and (one["name"], f"v{one['version']}") in linked]
    if not crates:
        sys.exit("dist: cargo listed no linked crates")

    lines = ["", "quorate contains the Rust standard library (MIT OR Apache-2.0, copyright The Rust Project Contributors)"]
    lines += ["and the following crates. Their license texts follow the list.", ""]
    users: dict[str, list[str]] = {}
    for crate in sorted(crates, key=lambda one: (one["name"], one["version"])):
        name, directory = f"{crate['name']} {crate['version']}", Path(crate["manifest_path"]).parent
        lines.append(f"{name}: {crate['license'] or 'see below'}")
        files = license_files(directory)
        if not files:
            sys.exit(f"dist: the crate {name} has no license file in {directory}")
        for file in files:
            text = file.read_text(encoding="utf-8", errors="replace").strip("\n")
            users.setdefault(text, []).append(f"{name}: {file.relative_to(directory)}")
    for text, names in users.items():
        lines += ["", RULE, *names, RULE, text]
    sys.stdout.buffer.write("\n".join([*lines, ""]).encode())


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
