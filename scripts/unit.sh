#!/usr/bin/env bash
# Runs all tests that need neither root nor hosts, except for the slow ones of the shard `offline`.
set -euo pipefail
cd "$(dirname "$0")/.."

# The node program must run on every Python from the oldest to the newest.
oldest=$(scripts/python.sh oldest)
newest=$(scripts/python.sh newest)
logs=$(mktemp -d)
trap 'rm -r "$logs"' EXIT
# Its tests mostly wait for PostgreSQL, so both runs overlap with the Rust tests.
runs=()
for python in "$oldest" "$newest"; do
    (cd node && echo "node program: $("$python" --version)" && "$python" -B -m unittest) >"$logs/${#runs[@]}" 2>&1 &
    runs+=("$!")
done

code=0
# In one process, the tests share their parsed templates and catalogs. A snapshot that differs fails, and is not rewritten.
INSTA_UPDATE=no scripts/cargo.sh test --quiet --no-fail-fast -- --skip shards:: --skip benchmarks:: --skip soak::requested || code=$?
for run in "${runs[@]}"; do
    wait "$run" || code=$?
done
cat "$logs"/*
exit "$code"
