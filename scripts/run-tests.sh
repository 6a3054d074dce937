#!/usr/bin/env bash
# Runs Rust tests with cargo-nextest: all of one kind, or those whose names contain one of the texts.
#
#   scripts/run-tests.sh offline [TEXT]…    the tests that need neither root nor hosts
#   scripts/run-tests.sh sweeps [TEXT]…     the slow offline tests, which are marked as ignored
#   scripts/run-tests.sh lab [TEXT]…        the lab tests (root)
#   scripts/run-tests.sh bench [TEXT]…      the benchmarks in benches/outages.rs (root)
#   scripts/run-tests.sh soak               the sequence that SEED and STEPS or FILE select (root)
set -euo pipefail
cd "$(dirname "$0")/.."

die() { echo "run-tests: $*" >&2; exit 2; }

case ${1:-} in
offline) options=(--profile default) ;;
sweeps) options=(--profile sweeps --run-ignored only) ;;
lab | bench | soak)
    ((EUID == 0)) || die "the lab boots systemd containers: run this as root"
    options=(--profile "$1")
    [[ $1 != soak ]] || options+=(--no-capture)
    # The base labs are kept while these files are unchanged. They define the installation, the lab's hosts and the bases.
    sources=(templates node/quorate_node src/{artifact,cluster,component,host,inventory,platform,apply/install} lab/src
        tests/lab/{base.rs,change/stage.rs,shards/newest.rs,shards/next_release{.rs,/new_nodes.rs},shards/sites.rs,shards/upgrade.rs})
    QUORATE_LAB_SOURCES=$(find "${sources[@]}" -type f ! -name '*.pyc' -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum)
    export QUORATE_LAB_SOURCES
    ;;
*) die "usage: scripts/run-tests.sh offline|sweeps|lab|bench|soak [TEXT]…" ;;
esac
shift

# nextest fails only if all texts together match nothing.
for text; do
    matches=$(scripts/cargo.sh nextest list --cargo-quiet --message-format oneline "${options[@]}" "$text")
    [[ -n $matches ]] || die "no test has \"$text\" in its name"
done
# A snapshot that differs fails, and is not rewritten.
INSTA_UPDATE=${INSTA_UPDATE:-no} exec scripts/cargo.sh nextest run --no-tests=fail "${options[@]}" "$@"
