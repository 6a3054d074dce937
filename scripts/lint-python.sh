#!/bin/sh
# Runs ruff on all Python files, and mypy on those that are not tests. ruff.toml lists the files that are exempt from both.
set -eu
cd "$(dirname "$0")/.."

# The versions are pinned, so that a new release cannot fail an unchanged commit.
tools="ruff==0.17.9 mypy==2.5.0"
environment=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/python-linters
if [ "$(cat "$environment/installed" 2>/dev/null)" != "$tools" ] || ! "$environment/bin/mypy" --version >/dev/null 2>&1; then
    echo "lint: installing $tools in $environment"
    python3 -m venv --clear "$environment"
    # shellcheck disable=SC2086 # a list of requirements
    "$environment/bin/pip" install --quiet --disable-pip-version-check $tools
    echo "$tools" >"$environment/installed"
fi

"$environment/bin/ruff" check --no-cache
# One run for each file, because unrelated scripts may have the same name. A file may import one that ruff.toml exempts, such as rpms.py.
"$environment/bin/ruff" check --show-files | sed -n "s|^$PWD/\(.*\.py\)$|\1|p" | grep -vE '(^|/)tests/|^node/' |
    MYPYPATH=node xargs -r -d '\n' -n 1 "$environment/bin/mypy" --strict --follow-imports=silent --untyped-calls-exclude=rpms --untyped-calls-exclude=postgresql --cache-dir target/mypy
# The node program is one package. It runs on Python 3.9, but 3.10 is the oldest version that mypy supports.
"$environment/bin/mypy" --strict --python-version 3.10 --cache-dir target/mypy node/quorate_node
