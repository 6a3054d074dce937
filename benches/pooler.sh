#!/bin/sh
# Compares pgbench directly, through HAProxy and through PgBouncer, and measures the longest wait of a pooled client in a switchover.
# It then lets the VIP follow the leader, and compares that path with the other ones.
#
#   benches/pooler.sh
#
#   RUNS=3           the runs of each measurement; the paths take turns
#   SECONDS_PER_RUN=5
#   SWITCHOVERS=10
#   QUORATE=PATH     another program than a release build
#   SETTINGS=YAML    further lines of the inventory, instead of `tls: allow`
#
# pgbench runs outside the hosts, with 8 clients and its select-only script. All connections use SCRAM, and by default TLS. During the
# switchovers, 50 clients write 100 rows per second. A missed target is only reported. A client error fails the benchmark.
set -eu
cd "$(dirname "$0")/.."
. benches/lib.sh
runs=${RUNS:-3} seconds=${SECONDS_PER_RUN:-5} switchovers=${SWITCHOVERS:-10} vip=192.168.13.48
program
cluster
folder=$(mktemp -d) bench=
trap '[ -z "$bench" ] || kill "$bench"; rm -rf "$folder"' EXIT
variant "pgbouncer: on
${SETTINGS:-tls: allow}"
log=$folder/log
milliseconds "$quorate" apply -i "$changed" --yes --remove-protection --rotate-secrets --max-impact restart-leader >/dev/null
PGPASSWORD=$(sed -n 's/^role_lab: "\(.*\)"$/\1/p' "$folder/inventory.secrets.yml")
export PGPASSWORD PGUSER=lab PGDATABASE=lab PGSSLMODE=require
namespace=--net=/run/netns/ql-$LAB
command -v pgbench >/dev/null || die "the benchmark needs pgbench; install the package postgresql"
milliseconds nsenter "$namespace" pgbench -i -s 2 -h "$vip" -p 5000 >/dev/null
leader=$(nsenter "$namespace" psql -XAt -h "$vip" -p 5000 -c 'SELECT host(inet_server_addr())')

# rate NAME HOST PORT [OPTION]...: appends the transactions per second to the file NAME.
rate() {
    name=$1 host=$2 port=$3
    shift 3
    milliseconds nsenter "$namespace" pgbench -n -S -c 8 -j 2 -T "$seconds" -h "$host" -p "$port" "$@" >/dev/null
    sed -n 's/^tps = \([0-9]*\).*/\1/p' "$log" >>"$folder/$name"
}

# each_path NAME [OPTION]...: measures the three paths in turn, and prints a row with their medians.
each_path() {
    row=$1
    shift
    for _ in $(seq "$runs"); do
        rate "$row.direct" "$leader" 5432 "$@"
        rate "$row.haproxy" "$vip" 5000 "$@"
        rate "$row.pgbouncer" "$vip" 6432 "$@"
    done
    awk -v row="$row" -v direct="$(median "$folder/$row.direct")" -v proxied="$(median "$folder/$row.haproxy")" \
        -v pooled="$(median "$folder/$row.pgbouncer")" \
        'BEGIN {printf "%-42s %8d %8d %10d %6.1f\n", row, direct, proxied, pooled, pooled / proxied}'
}

machine
echo "The ratio is that of PgBouncer to HAProxy (target for connections: at least 5)."
printf '%-42s %8s %8s %10s %6s\n' 'per second' direct haproxy pgbouncer ratio
each_path transactions -M prepared
each_path connections -C
# pgbench shares the cores with the hosts, and spends most of its time on deriving its SCRAM key. The server's work is the same.
nsenter "$namespace" psql -Xq -h "$vip" -p 5000 -v password="$PGPASSWORD" <<'END'
SET scram_iterations = 1;
ALTER ROLE lab PASSWORD :'password';
END
each_path 'connections, one SCRAM iteration' -C
(PGSSLMODE=disable each_path 'connections, one SCRAM iteration, no TLS' -C)

echo 'INSERT INTO pgbench_history (tid) VALUES (:client_id);' >"$folder/write.sql"
for _ in $(seq "$switchovers"); do
    nsenter "$namespace" pgbench -n -M prepared -c 50 -R 100 -T 600 -f "$folder/write.sql" -l --log-prefix "$folder/latency" \
        -h "$vip" -p 6432 >"$folder/pgbench" 2>&1 &
    bench=$!
    sleep 2
    milliseconds "$quorate" switchover -i "$changed" --yes >/dev/null
    # pgbench takes this signal for the end of its time.
    kill -ALRM "$bench"
    wait "$bench" || { bench=; cat "$folder/pgbench" >&2; die "a pooled client got an error"; }
    bench=
    # The third field is the latency in microseconds. It includes the seventh, the time by which the transaction started late.
    awk '$3 - $7 > most {most = $3 - $7} END {printf "%d\n", most / 1000}' "$folder"/latency.* >>"$folder/waits"
    rm "$folder"/latency.*
done
echo "longest wait in each of $switchovers switchovers: minimum, median, maximum (target: below 2000 ms)"
summary wait "$folder/waits"

sed -i -e "s/^vip:.*/vip: {address: $vip, follows: leader}/" -e 's/^postgresql:$/&\n  direct_from: [192.168.13.1]/' "$changed"
milliseconds "$quorate" apply -i "$changed" --yes --max-impact switchover >/dev/null
leader=$(nsenter "$namespace" psql -XAt -h "$vip" -p 5000 -c 'SELECT host(inet_server_addr())')
for _ in $(seq "$runs"); do
    rate node "$leader" 5432 -M prepared
    rate vip "$vip" 5432 -M prepared
    rate proxy "$vip" 5000 -M prepared
done
awk -v node="$(median "$folder/node")" -v vip="$(median "$folder/vip")" -v proxy="$(median "$folder/proxy")" 'BEGIN {
    printf "a VIP on the leader: %d transactions per second, %.2f times those on the node (target: 0.95), ", vip, vip / node
    printf "%.2f times those through HAProxy (target: 1.5)\n", vip / proxy
}'
# A drill measures both clients in the same switchover.
for _ in 1 2 3 4 5; do
    milliseconds "$quorate" drill run switchover -i "$changed" --yes --json >/dev/null
    python3 -c '
import json, sys
records = (json.loads(line) for line in sys.stdin if line.startswith("{"))
drill = next(record for record in records if "direct" in record)
print(round(100 * drill["direct"]["write_outage_ms"] / drill["write_outage_ms"]))' <"$log" >>"$folder/ratios"
done
echo "write outage of a switchover on that VIP, in percent of that through HAProxy: minimum, median, maximum (target: at most 130)"
summary percent "$folder/ratios"
