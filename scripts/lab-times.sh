#!/bin/sh
# Prints where the lab tests have spent their time: the seconds, the count and the activity, the largest first.
#
#   QUORATE_LAB_TIMES=/tmp/times make test-full SHARD=changes
#   scripts/lab-times.sh /tmp/times [TEXT]    only the tests whose names contain the text
set -eu
awk -F '\t' -v text="${2:-shards::}" '
    index($1, text) { seconds[$2] += $3; count[$2]++ }
    END { for (activity in seconds) printf "%6.0f s %5d  %s\n", seconds[activity], count[activity], activity }
' "${1:?usage: scripts/lab-times.sh FILE [TEXT]}" | sort -rn
