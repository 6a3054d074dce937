#!/bin/sh
# The write outage of five drills with the `fast` preset, compared with a plain configuration like the article's.
#
#   benches/failover.sh
#   RUNS=1 DRILLS='switchover stop-haproxy' BASELINE=no benches/failover.sh     a short run
#
#   RUNS=5           the runs of each drill
#   DRILLS=NAMES     the drills, separated by spaces
#   BASELINE=no      skips the baseline
#   QUORATE=PATH     another program than a release build
#   SETTINGS=YAML    the inventory lines to measure, instead of `timings: {preset: fast}`
#   TEMPLATES=DIR    template overrides to measure; the baseline does not use them
#
# The phases are those of the median run, so they add up to its outage. The ratio is the outage divided by the baseline's. A missed
# target is only reported. A lost row, two writable nodes or a cluster that does not recover fails the benchmark.
#
# The baseline runs on the same lab, with the same drills and client. $baseline_settings and benches/baseline/ give it the article's
# (design/article.md) timings, health checks and VRRP preemption. It has no before_stop script, no redispatch and no
# failsafe mode, and quorate cannot route its clients early. It differs from the article as follows:
# - The versions, systemd units, PostgreSQL parameters, etcd settings and TLS are quorate's, as in the other measurement.
# - The durability is quorate's default in both measurements: `quorum-strict` instead of the article's `sync-strict`.
# - `quorate` requests the switchover instead of patronictl. It sends the same request, but runs a checkpoint first.
# - HAProxy checks /primary instead of /master, and checks it twice (see benches/baseline/haproxy/haproxy.cfg).
# - keepalived uses unicast without authentication, starts as BACKUP, and checks HAProxy's monitor URI instead of `killall -0`.
set -eu
cd "$(dirname "$0")/.."
. benches/lib.sh
runs=${RUNS:-5}
drills=${DRILLS:-switchover stop-haproxy stop-patroni kill-postgresql isolate-leader}
baseline=${BASELINE:-yes}
baseline_settings='timings: {ttl: 30s, loop_wait: 10s, retry_timeout: 10s, primary_start_timeout: 5min,
  check_interval: 3s, check_fall: 3, check_rise: 2, advert_interval: 1s}
patroni: {failsafe_mode: off}'
settings='timings: {preset: fast}'
settings=${SETTINGS:-$settings}

# Prints the target of a drill in milliseconds, or - if it has none.
target() {
    case $1 in
    switchover) echo 800 ;;
    stop-haproxy) echo 1500 ;;
    stop-patroni) echo 2000 ;;
    kill-postgresql) echo 3000 ;;
    isolate-leader) echo 20000 ;;
    stop-keepalived | isolate-standby | stop-etcd-leader) echo - ;;
    *) die "unknown drill '$1' in DRILLS; \`quorate drill list\` prints the names" ;;
    esac
}

case $runs in *[!0-9]* | 0*) die "RUNS must be a positive integer, not '$runs'" ;; esac
case $baseline in yes | no) ;; *) die "BASELINE must be yes or no, not '$baseline'" ;; esac
for drill in $drills; do target "$drill" >/dev/null; done
[ -z "${TEMPLATES:-}" ] || [ -d "$TEMPLATES" ] || die "TEMPLATES names no directory: $TEMPLATES"
[ -z "${INVENTORY:-}" ] || die "this benchmark causes faults, so it runs only on the lab; unset INVENTORY"
program
cluster
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
log=$folder/log
failures=0

on_lab() { "$quorate" "$@" -i "$changed" ${templates:+--templates "$templates"}; }

# Prints a number from the last drill's record, or - if it has none.
field() { sed -n "/\"type\":\"drill\"/s/.*\"$1\":\([0-9][0-9]*\).*/\1/p" "$folder/records" | grep . || echo -; }

# measure NAME SETTINGS TEMPLATES SETTLE: applies a configuration and runs the drills. Each run adds a line to $folder/NAME.DRILL.
measure() {
    variant "$2"
    templates=$3
    on_lab apply --yes --remove-protection --max-impact restart-leader >"$log" 2>&1 || { cat "$log" >&2; die "$1: apply failed"; }
    for run in $(seq "$runs"); do
        for drill in $drills; do
            # Without the random part (up to 10 s, a multiple of both loop_waits), each fault would occur at about the same point
            # of Patroni's loop and of the health checks.
            sleep "$(shuf -i 0-9999 -n 1 | awk -v settle="$4" '{print settle + $1 / 1000}')"
            on_lab verify --wait 120 >"$log" 2>&1 || { cat "$log" >&2; die "$1: the cluster is not healthy before $drill"; }
            code=0
            on_lab drill run "$drill" --json --yes >"$folder/records" 2>"$log" || code=$?
            outage=$(field write_outage_ms)
            if [ "$code" != 0 ] || [ "$outage" = - ]; then
                cat "$log" "$folder/records" >&2
                # Exit code 13 means that the drill ran and did not pass.
                if [ "$code" != 13 ] || [ "$outage" = - ]; then die "$1: $drill was not measured (exit code $code)"; fi
                failures=$((failures + 1))
            fi
            # The client divides an outage by the state of HAProxy's section `primary`, which does not route the baseline's clients.
            phases=
            [ "$1" = baseline ] || phases="$(field detection_ms) $(field promotion_ms) $(field routing_ms) $(field reconnection_ms)"
            echo "$outage $phases" >>"$folder/$1.$drill"
            echo "# $1, run $run, $drill: $outage ms${phases:+ (phases: $phases)}"
        done
    done
}

# Prints the minimum and the maximum of a file of runs, and then the line of the median run.
spread() { sort -n "$1" | awk '{line[NR] = $0; v[NR] = $1} END {print v[1], v[NR], line[int((NR + 1) / 2)]}'; }

machine
measure quorate "$settings" "${TEMPLATES:-}" 0
# In the baseline, the VIP returns to the first node up to 6 s after its HAProxy has started again.
[ "$baseline" = no ] || measure baseline "$baseline_settings" benches/baseline 6

echo "# write outages in ms; runs of each drill: $runs"
format='%-16s %7s %7s %7s %10s %10s %8s %13s %7s %7s %9s %6s\n'
# shellcheck disable=SC2059 # shared with awk
printf "$format" drill min max median detection promotion routing reconnection target '' baseline ratio
for drill in $drills; do
    plain=-
    [ "$baseline" = no ] || plain=$(median "$folder/baseline.$drill")
    spread "$folder/quorate.$drill" | awk -v format="$format" -v drill="$drill" -v target="$(target "$drill")" -v plain="$plain" '{
        verdict = target == "-" ? "" : $3 <= target + 0 ? "met" : "missed"
        ratio = plain + 0 > 0 ? sprintf("%.2f", $3 / plain) : "-"
        printf format, drill, $1, $2, $3, $4, $5, $6, $7, target, verdict, plain, ratio
    }'
done
[ "$failures" = 0 ] || die "drills that did not pass: $failures; their records are above"
