#!/bin/sh
# The time of `verify` and `status`, relative to another build on the same cluster.
#
#   benches/health.sh OTHER_PROGRAM [PAIRS]
#
# The two programs alternate, and the result is the median of the ratios of the pairs. The other build may report pending changes.
set -eu
cd "$(dirname "$0")/.."
. benches/lib.sh
[ -x "${1:-}" ] || die "name the program of the other build"
other=$1 pairs=${2:-25}
program
cluster
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
log=$folder/log

# Exit code 11 is a warning.
check() { "$@" -i "$inventory" || [ $? = 11 ]; }

machine
for command in verify status; do
    for _ in $(seq "$pairs"); do
        own=$(milliseconds check "$quorate" "$command")
        theirs=$(milliseconds check "$other" "$command")
        echo "$own" >>"$folder/$command.own"
        echo $((own * 100 / theirs)) >>"$folder/$command.ratio"
    done
    echo "$command: $(median "$folder/$command.own") ms, $(median "$folder/$command.ratio")% of the other build's time"
done
