#!/bin/sh
# Runs all tests that need neither root nor hosts, except for the slow ones of the shard `offline`.
set -eu
cd "$(dirname "$0")/.."
# The node program must run on every Python from the oldest to the newest.
for version in oldest newest; do
    python=$(scripts/python.sh "$version")
    echo "node program: $("$python" --version)"
    (cd node && "$python" -B -m unittest)
done
# In one process, the tests share their parsed templates and catalogs. A snapshot that differs fails, and is not rewritten.
INSTA_UPDATE=no scripts/cargo.sh test --quiet --no-fail-fast -- --skip shards:: --skip benchmarks:: --skip soak::requested
