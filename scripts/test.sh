#!/usr/bin/env bash
# The stages of `make test`, and of `make test-full` for the named shards or for all of them.
#
#   scripts/test.sh
#   scripts/test.sh full [SHARD]…
set -euo pipefail
cd "$(dirname "$0")/.."
stage=scripts/stage.sh

build() { $stage build scripts/cargo.sh test --no-run; }
# Most lab tests copy this cluster, and the others use its builds from the cache.
install() { scripts/labs.sh "$@" && $stage install scripts/run-tests.sh lab shards::basic::installation; }

if (($# == 0)); then
    build
    scripts/compiled.sh keep
    # These stages run beside the installation, which leaves a core idle. Their output is printed afterwards.
    log=$(mktemp)
    { $stage lint scripts/lint.sh && $stage unit scripts/unit.sh; } >"$log" 2>&1 &
    code=0
    # The installation is one of these tests, so no base of an earlier run is used.
    install --bases || code=$?
    wait "$!" || code=$?
    cat "$log"
    rm "$log"
    # Two labs need both cores. Beside the other stages, their daemons would miss their timeouts.
    ((code)) || $stage lab scripts/run-tests.sh lab shards::basic:: || code=$?
    # The labs of failed tests are kept for inspection.
    ((code)) || scripts/labs.sh
    exit "$code"
fi

shift
# The shard `core` proves the main job with tests of other shards.
core=(
    shards::basic::diff_and_rolling_apply
    shards::basic::failover_and_vip_move
    shards::changes::changed_files_and_settings
    shards::changes::drift_rollbacks_and_lost_data
    shards::changes::invalid_changes
    shards::failover::lost_disks
)
known=(offline core)
for file in tests/lab/shards/*.rs; do
    [[ $file == */mod.rs ]] || known+=("$(basename "$file" .rs)")
done
(($#)) || set -- "${known[@]}"
filters=()
for shard; do
    if ! printf '%s\n' "${known[@]}" | grep -qxF -- "$shard"; then
        echo "test-full: there is no shard \"$shard\"; the shards are: ${known[*]}" >&2
        exit 2
    fi
    case $shard in
    offline) ;;
    core) filters+=("${core[@]}") ;;
    *) filters+=("shards::$shard::") ;;
    esac
done

scripts/setup.sh full
build
code=0
if [[ " $* " == *" offline "* ]]; then
    # Links to private items are plain text in the library's documentation.
    RUSTDOCFLAGS="-D warnings -A rustdoc::private_intra_doc_links" $stage rustdoc cargo doc --locked --no-deps --lib || code=$?
    $stage sweeps scripts/run-tests.sh sweeps || code=$?
fi
if ((${#filters[@]})); then
    install
    # The labs of failed tests are kept for inspection.
    $stage lab scripts/run-tests.sh lab "${filters[@]}"
    scripts/labs.sh
fi
exit "$code"
