#!/bin/sh
# Runs all tests that need neither root nor hosts, except for the slow ones of the shard `offline`.
set -eu
cd "$(dirname "$0")/.."
# The node program must run on Python 3.9, so that version is preferred.
python=python3
if python3.9 -c '' 2>/dev/null; then python=python3.9; fi
(cd node && "$python" -B -m unittest)
# In one process, the tests share their parsed templates and catalogs. A snapshot that differs fails, and is not rewritten.
INSTA_UPDATE=no scripts/cargo.sh test --quiet --no-fail-fast -- --skip shards:: --skip benchmarks:: --skip soak::requested
