#!/bin/sh
# This commit against an older one, in turn on the same machine.
#
#   benches/compare.sh COMMIT [PART…]
#   benches/compare.sh - [PART…]         measures only this commit
#
# Parts: size, cold, cached, look, setting, rolling, many, changes, steady; all of them unless some are named. Each program has a lab of its own and installs its
# cluster there itself; this commit makes both labs, and only the one that is measured runs. Each figure is a row of its own: what, whose,
# figure; medians stand at the end.
# RUNS=N sets how often what is short is measured (12). An installation is measured once without a cache (cold) and three times with it.
# BUILT=yes uses the release binaries that are already in target/release and target/older/COMMIT/target/release.
set -eu
cd "$(dirname "$0")/.."
. benches/lib.sh
[ $# -gt 0 ] || die "name the older commit"
commit=- programs=new
[ "$1" = - ] || commit=$(git rev-parse --short "$1^{commit}") programs="old new"
shift
[ $# -gt 0 ] || set -- size cold cached look setting rolling many changes steady
runs=${RUNS:-12}
[ "$(id -u)" = 0 ] || die "the lab needs root"
unset INVENTORY QUORATE
new=$PWD old=$PWD/target/older/$commit
[ "$commit" != - ] || old=$new
[ -d "$old" ] || { git clone -q . "$old" && git -C "$old" -c advice.detachedHead=false checkout -q "$commit"; }
for source in "$old" "$new"; do
    [ "${BUILT:-}" = yes ] || (cd "$source" && cargo build --release --locked --quiet) || die "no release build of $source"
done
maker=$new/target/release/quorate
top=$(mktemp -d)
mkdir "$top/old" "$top/new"
trap 'stop_clients; rm -rf "$top"' EXIT
hosts="db01 db02 db03"

row() { printf '%-18s %-4s %8d\n' "$@" | tee -a "$top/rows"; }

# of old|new: the program, its lab and what belongs to them.
of() {
    whose=$1
    case $whose in old) source=$old LAB=bench-old other=bench ;; *) source=$new LAB=bench other=bench-old ;; esac
    quorate=$source/target/release/quorate
    inventory=/var/lib/quorate-lab/$LAB/inventory.yml
    config=/var/lib/quorate-lab/$LAB/ssh_config
    folder=$top/$whose
    changed=$folder/inventory.yml
    log=$folder/log
    export XDG_CACHE_HOME="$new/target/bench-cache/$whose"
}

# Runs a part for both in turn, so that a busy moment of the machine hits both.
both() {
    for whose in $programs; do
        of "$whose"
        "$@"
    done
}

lab() { "$maker" lab "$1" --name "$LAB" >"$log" 2>&1 || { cat "$log" >&2; die "lab $1"; }; }

# Shuts the other program's hosts down: who measures has one cluster.
alone() {
    [ ! -d "/var/lib/quorate-lab/$other" ] || "$maker" lab stop --name "$other" >"$log" 2>&1 || { cat "$log" >&2; die "lab stop"; }
}

# Hosts without a cluster.
bare() {
    alone
    lab down
    lab up
    rm -f "$changed" "$folder/inventory.secrets.yml"
    # Releases without TLS reject this secret.
    [ -e "$source/src/component/certificates.rs" ] || sed -i '/^certificates:/d' "$(dirname "$inventory")/inventory.secrets.yml"
}

# cores N: how many processors each host may keep busy; -1 for all.
cores() {
    for quota in /sys/fs/cgroup/cpu/quorate-lab/"$LAB"/db0?/cpu.cfs_quota_us; do echo $(($1 * 100000)) >"$quota"; done
}

apply() { "$quorate" apply -i "$1" --yes --max-impact outage; }

# installed KIND: bare hosts to a verified cluster. Without a cache each host has one core.
installed() {
    bare
    [ "$1" = cached ] || { rm -rf "$XDG_CACHE_HOME"; cores 1; }
    from=$(now_ms)
    watched "$quorate" apply -i "$inventory" --yes >"$log" 2>&1 || { cat "$log" >&2; die "apply failed"; }
    row "install, $1" "$whose" $(($(now_ms) - from))
    row "memory, $1" "$whose" "$peak"
    sed -n '/^time$/,/ ok, /p' "$log" | sed '1d; $d; s/^/# /'
    [ "$1" = cached ] || cores -1
}

# A cluster that clients know, and that has come up again if it was shut down.
cluster() {
    [ -f "$inventory" ] || bare
    alone
    lab up
    variant ''
    tries=30
    until apply "$changed" >"$log" 2>&1; do
        [ $((tries -= 1)) -gt 0 ] || { cat "$log" >&2; die "the cluster could not be installed"; }
        sleep 1
    done
}

size() { row "program, KiB" "$whose" $(($(wc -c <"$quorate") / 1024)); }

# took WHAT COMMAND…: a row of how long it took.
took() {
    what=$1
    shift
    ms=$(milliseconds "$@")
    row "$what" "$whose" "$ms"
}

look() {
    took "3 cold ssh" cold_ssh
    took look "$quorate" plan --exit-code -i "$changed"
}

# One setting of HAProxy, until it is verified.
setting() {
    variant "haproxy: {timeout_client: $((3000 + run))s}"
    took "a setting" apply "$changed"
}

# A parameter for which all three PostgreSQLs restart, under a writer: the time, and the longest one between two acknowledged writes.
rolling() {
    variant "  parameters: {shared_buffers: $((128 + run))MB}"
    client write
    until grep -qs ' acked ' "$folder/write.log"; do sleep 0.1; done
    took "rolling restart" apply "$changed"
    sleep 1
    stop_clients
    gap=$(awk '$3 == "acked" { if (last && $1 - last > gap) gap = $1 - last; last = $1 } END { print int(gap) }' "$folder/write.log")
    row "its longest gap" "$whose" "$gap"
}

# Prints the CPU time that the lab's hosts have used, in milliseconds.
host_cpu() {
    for hierarchy in /sys/fs/cgroup/unified /sys/fs/cgroup; do
        set -- "$hierarchy/quorate-lab/$LAB"/db0?/cpu.stat
        [ ! -e "$1" ] || break
    done
    awk '$1 == "usage_usec" { sum += $2 } END { printf "%d\n", sum / 1000 }' "$@"
}

# took_cpu WHAT COMMAND…: a row for the duration of a command, and one for the CPU time of all hosts meanwhile.
took_cpu() {
    cpu_before=$(host_cpu)
    took "$@"
    row "$1, CPU" "$whose" $(($(host_cpu) - cpu_before))
}

# One setting of HAProxy, with a round trip of 100 ms between quorate and the hosts.
distant_setting() {
    delay="$(python3 -c 'import sys; print(sys.executable)') -I -S $new/benches/delay.py 50"
    cp "$config" "$folder/ssh_config"
    sed -i "s#ProxyCommand \(.*\)#ProxyCommand $delay | \1 | $delay#" "$config"
    variant "haproxy: {timeout_client: $((4000 + $1))s}"
    result=0
    (took "distant setting" apply "$changed") || result=$?
    cp "$folder/ssh_config" "$config"
    return "$result"
}

# The peak memory of a node program that has applied a change, in KiB.
node_memory() {
    variant "haproxy: {timeout_client: 5000s}"
    apply "$changed" >"$log" 2>&1 &
    applying=$! peak=0
    while kill -0 "$applying" 2>/dev/null; do
        for pid in $(pgrep -f ' quorate-node [0-9]'); do
            held=$(awk '/^VmHWM:/ {print $2}' "/proc/$pid/status" 2>/dev/null) || held=0
            [ "${held:-0}" -le "$peak" ] || peak=$held
        done
        sleep 0.2
    done
    wait "$applying" || die "apply failed"
    row "node memory" "$whose" "$peak"
}

# The common operations on one running cluster, without clients. The long ones are measured once.
changes() {
    for _ in 1 2 3 4 5 6 7; do look; done
    for run in 1 2 3; do setting; done
    for number in 1 2 3; do distant_setting "$number"; done
    [ "$whose" = old ] || node_memory
    restarted="  parameters: {shared_buffers: 130MB}"
    variant ''
    milliseconds apply "$changed" >/dev/null
    variant "$restarted"
    took_cpu restart apply "$changed"
    variant "$restarted
tls: off"
    milliseconds apply "$changed" >/dev/null
    variant "$restarted"
    took_cpu "TLS on" apply "$changed"
}

# The idle cluster in thousandths of a core, a plan, and the write outages of three drills.
steady() {
    "$quorate" verify --wait 120 -i "$changed" >"$log" 2>&1 || { cat "$log" >&2; die "the cluster is not healthy"; }
    python3 benches/idle.py "$LAB" 10 >"$folder/idle"
    while read -r unit thousandths; do row "idle $unit" "$whose" "$thousandths"; done <"$folder/idle"
    look
    "$quorate" drill run switchover stop-haproxy stop-patroni --json --yes -i "$changed" >"$folder/drills" 2>"$log" ||
        { cat "$log" "$folder/drills" >&2; die "a drill has failed"; }
    python3 -c '
import json, sys
for record in map(json.loads, sys.stdin):
    if record["type"] == "drill":
        print(record["drill"], record["write_outage_ms"])' <"$folder/drills" >"$folder/outages"
    while read -r drill outage; do row "$drill" "$whose" "$outage"; done <"$folder/outages"
}

# A look at a hundred targets, which are sshds on the three hosts.
many() {
    took "100 cold ssh" cold_sshds 100
    from=$(now_ms)
    watched "$(cat "$folder/scale")" "$inventory" "$first" 100 >"$log" 2>&1 || { cat "$log" >&2; die "the look failed"; }
    row "look at 100" "$whose" $(($(now_ms) - from))
    row "memory, 100" "$whose" "$peak"
}

many_targets() {
    sshds
    (cd "$source" && echo "$source/$(scale_program)") >"$folder/scale"
}

# turns NUMBER PART [PREPARATION]: measures a part so often for each program: one half of it, then the other program's, then again.
turns() {
    run=0
    both turn $((($1 + 1) / 2)) "$2" "${3:-true}"
    both turn $(($1 / 2)) "$2" "${3:-true}"
}
turn() {
    cluster
    "$3"
    last=$((run + $1))
    while [ "$run" -lt "$last" ]; do
        run=$((run + 1))
        "$2"
    done
}

of new
machine
echo "# old: $commit"
for part; do
    case $part in
        size) both size ;;
        cold) both installed cold ;;
        cached) for _ in 1 2 3; do both installed cached; done ;;
        look) turns "$runs" look ;;
        setting) turns "$runs" setting ;;
        steady) turns "$runs" steady ;;
        rolling) turns $((runs / 3)) rolling ;;
        changes)
            for whose in $programs; do
                of "$whose"
                cluster
                changes
            done
            ;;
        many)
            turns $((runs / 3)) many many_targets
            no_sshds
            ;;
        *) die "no part $part" ;;
    esac
done

echo "# medians: old, new"
# shellcheck disable=SC2016 # for awk
sort -k1.1,1.18 -k1.20,1.23 -k1.24n "$top/rows" | awk '
    { what = substr($0, 1, 18); whose = substr($0, 20, 3); rows[what, whose, ++count[what, whose]] = substr($0, 24) + 0; seen[what] }
    END {
        for (what in seen)
            printf "%s %8d %8d\n", what, rows[what, "old", int((count[what, "old"] + 1) / 2)], rows[what, "new", int((count[what, "new"] + 1) / 2)]
    }' | sort
