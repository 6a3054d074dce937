#!/usr/bin/env bash
# The lab suite, and beside it the offline tests with these words in their names: scripts/lab-and-fakes.sh WORD…
#
# They run at a low priority and may wait long for a processor, so they must be tests over fake hosts, whose clock does not run meanwhile.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
# With these tests, three labs can saturate two cores until SSH logins time out.
(($(nproc) > 2)) || export QUORATE_LAB_JOBS=${QUORATE_LAB_JOBS:-2}
# What they print waits in the pipe until the lab has ended.
INSTA_UPDATE=no scripts/stage.sh fakes nice -n 19 cargo test --locked --test offline -- "$@" 2>&1 | {
    scripts/stage.sh lab scripts/lab.sh </dev/null
    code=$?
    cat
    exit "$code"
}
