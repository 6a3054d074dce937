#!/bin/sh
# All tests that need neither root nor hosts: scripts/unit.sh [--skip WORD]…
set -eu
cd "$(dirname "$0")/.."
# The node program must run on Python 3.9, so that version is preferred.
python=python3
if python3.9 -c '' 2>/dev/null; then python=python3.9; fi
(cd node && "$python" -B -m unittest)
# A snapshot that differs fails; it is never rewritten here.
export INSTA_UPDATE=no
if command -v cargo-nextest >/dev/null; then
    cargo nextest run --locked --no-fail-fast -- "$@"
    cargo test --locked --doc
else
    cargo test --locked -- "$@"
fi
