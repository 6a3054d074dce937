#!/usr/bin/env bash
# Runs the stages of `make test-full`, except for the stages and lab tests that have already passed on the same sources.
#
# Each has a file below $records/HASH that contains `passed`, `failed` or `remaining`. HASH comes from scripts/sources.sh.
# tests/lab/records.rs writes the files of the lab tests. Remove $records to start from the beginning.
set -euo pipefail
shopt -s nullglob
cd "$(dirname "$0")/.."
# Outside the working tree, so that the run continues after `cargo clean` or in another clone.
records=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/test-full

# locate all|lab|shared: prints the directory for the current sources.
locate() {
    local hash
    hash=$(scripts/sources.sh "$1") && mkdir -p "$records/$hash" && echo "$records/$hash"
}

# An empty file, which an interruption can leave, counts as remaining.
state() { grep -sxE 'passed|failed' "$1" || echo remaining; }

# stage all|lab DIRECTORY NAME COMMAND…
stage() {
    local sources=$1 directory=$2 record=$2/$3 code=0
    shift 2
    if [[ $(state "$record") == passed ]]; then
        echo "== $1: skipped, because it has passed on these sources"
        return
    fi
    echo remaining >"$record"
    scripts/stage.sh "$@" || code=$?
    # If the sources changed in the meantime, the result applies to neither version.
    if [[ $(locate "$sources") == "$directory" ]]; then
        if ((code == 0)); then echo passed; else echo failed; fi >"$record"
    fi
    return "$code"
}

# Prints the state of the current sources, and fails unless everything has passed on them.
summary() {
    local code=$? record file result
    local -A count=([passed]=0 [failed]=0 [remaining]=0)
    trap - EXIT
    all=$(locate all)
    lab=$(locate lab)
    echo "== summary of make test-full"
    for record in "$all"/{lint,unit,unit-full} "$lab/lab"; do
        result=$(state "$record")
        printf '%-9s %s\n' "$result" "${record##*/}"
        [[ $result == passed ]] || ((code)) || code=1
    done
    for file in "$lab"/tests/*; do
        result=$(state "$file")
        count[$result]=$((${count[$result]} + 1))
        [[ $result == passed ]] && continue
        printf '%-9s   %s\n' "$result" "${file##*/}"
        ((code)) || code=1
    done
    if [[ -n ${file:-} ]]; then
        echo "lab tests: ${count[passed]} passed, ${count[failed]} failed, ${count[remaining]} remaining"
    else
        echo "lab tests: none has run on these sources"
    fi
    ((code == 0)) || echo "Run \`make test-full\` again to continue. A change of the sources repeats the tests that depend on them."
    exit "$code"
}

all=$(locate all)
trap summary EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

stage all "$all" lint scripts/lint.sh
stage all "$all" unit scripts/unit.sh
scripts/compiled.sh keep
stage all "$all" unit-full cargo test --locked --test offline -- --ignored

lab=$(locate lab)
mkdir -p "$lab/tests"
# The record of a lab test is a link to a file that is named after the test's fingerprint. So it survives edits of other tests.
shared=$(locate shared)
fingerprints=$(scripts/lab.sh --fingerprints)
# dist::cargo_install installs the last commit instead of the working tree, so it also depends on what is committed.
committed=$(git ls-tree HEAD Cargo.toml Cargo.lock build.rs lab locales macros node src templates | sha256sum | cut -c 1-16)
while read -r test fingerprint; do
    [[ $test != dist::cargo_install ]] || fingerprint+=.$committed
    ln -sfn "$shared/$test.$fingerprint" "$lab/tests/$test"
done <<<"$fingerprints"
skipped=()
for test in "$lab"/tests/*; do
    if [[ $(state "$test") == passed ]]; then skipped+=(--skip "${test##*/}"); else echo remaining >"$lab/lab"; fi
done
stage lab "$lab" lab env QUORATE_LAB_RECORDS="$lab/tests" scripts/lab.sh --include-ignored --exact "${skipped[@]}"
