#!/bin/sh
# Measures how the cost of a restore grows with the WAL archive and with the database. It removes the lab `bench` when it exits.
#
#   benches/restore.sh [RUNS [SMALL_MB LARGE_MB [FEW_SEGMENTS MANY_SEGMENTS]]]
#
# 1. The archive holds few or many empty segments, in turn. The benchmark times `verify`, and the write outage of a restore.
# 2. The database grows to each size. A rehearsal and a plain `pgbackrest restore` with the same configuration file run in turn.
#    The replicas are stopped, and the data is highly compressible, so the machine needs free space for twice the large size.
set -eu
cd "$(dirname "$0")/.."
. benches/lib.sh
runs=${1:-3} small=${2:-1024} large=${3:-10240} few=${4:-500} many=${5:-500000}
[ -z "${INVENTORY:-}" ] || die "this benchmark replaces the cluster's data, so it runs only in the lab"
program
# The repository of an earlier run has another passphrase.
"$quorate" lab down --name "$LAB"
cluster
folder=$(mktemp -d)
trap 'stop_clients || true; "$quorate" lab down --name "$LAB"; rm -rf "$folder"' EXIT
trap 'exit 1' HUP INT TERM
log=$folder/log
repository=$(dirname "$inventory")/shared

run() { milliseconds "$quorate" -i "$changed" "$@" >/dev/null; }
init_pid() { "$quorate" lab ps --name "$LAB" | awk -v node="$1" '$1 == node {print $4}'; }
as_postgres() { nsenter -t "$leader" -a setpriv --reuid=postgres --regid=postgres --init-groups env -i -C / PATH=/usr/bin:/bin "$@"; }
sql() { as_postgres psql -XAtq -v ON_ERROR_STOP=1 -d lab -c "$1"; }
# Sets $leader to the PID of the init process of the leader's host.
find_leader() {
    for node in db01 db02 db03; do
        leader=$(init_pid "$node")
        [ "$(sql 'SELECT pg_is_in_recovery()')" != f ] || return 0
    done
    die "the cluster has no leader"
}
# ratio TEXT NUMERATOR DENOMINATOR TARGET: compares the medians of two series.
ratio() {
    awk -v text="$1" -v a="$(median "$folder/$2")" -v b="$(median "$folder/$3")" -v target="$4" \
        'BEGIN {printf "%-62s %5.2f  (target: %s)\n", text, a / b, target}'
}
# table UNIT SERIES...: prints the minimum, the median and the maximum of each series.
table() {
    unit=$1
    shift
    for name; do summary "$(printf %-22s "$name")" "$folder/$name" | sed "s/ms\$/$unit/"; done
}

# Waits until the writer has had another write acknowledged.
await_write() {
    had=$(grep -c ' acked ' "$folder/write.log" || true)
    for _ in $(seq 1200); do
        [ "$(grep -c ' acked ' "$folder/write.log")" -le "$had" ] || return 0
        sleep 0.1
    done
    die "no write was acknowledged for two minutes"
}
# Restores the cluster, and prints the longest time between two acknowledged writes.
outage() {
    client write
    await_write
    run restore --time "$(date -u +%FT%T.%6NZ)" --yes
    await_write
    stop_clients
    awk '$3 == "acked" {if (last && $1 - last > gap) gap = $1 - last; last = $1} END {print gap}' "$folder/write.log"
    rm "$folder/write.log"
    run restore --forget --yes
    run backup now
}

machine
echo "# $runs runs"
variant 'backup: {repository: /mnt/shared}'
run secrets add
run apply --yes --max-impact restart-leader
run backup now
# The empty segments belong to timeline 1, which the cluster must have left.
run switchover --yes
run backup now
archive=$(echo "$repository"/archive/lab/*-1)
spare=$repository/spare
python3 benches/restore.py segments "$archive" 0 "$few"
python3 benches/restore.py segments "$spare" "$few" "$many"
spare_directories=$(ls "$spare")
sync
# shellcheck disable=SC2086 # a list of names
move_segments() { (cd "$1" && mv -t "$2" $spare_directories); }
for _ in $(seq "$runs"); do
    for segments in "$few" "$many"; do
        [ "$segments" = "$few" ] || move_segments "$spare" "$archive"
        run verify --wait 120
        for _ in 1 2 3 4 5; do milliseconds "$quorate" -i "$changed" verify >>"$folder/verify-$segments"; done
        outage >>"$folder/outage-$segments"
        [ "$segments" = "$few" ] || move_segments "$archive" "$spare"
    done
done
printf '%-22s %6s %6s %6s\n' '' min median max
table ms "verify-$few" "verify-$many" "outage-$few" "outage-$many"
ratio "verify, $many against $few segments" "verify-$many" "verify-$few" 1.2
ratio "outage, $many against $few segments" "outage-$many" "outage-$few" 1.2

find_leader
for node in db01 db02 db03; do
    pid=$(init_pid "$node")
    [ "$pid" = "$leader" ] || nsenter -t "$pid" -a systemctl stop patroni
done
data=$(sql 'SHOW data_directory')
tables=0
for size in "$small" "$large"; do
    # Each row fills a page, and each table has at most 256 MB.
    while missing=$(sql "SELECT least(256, $size - sum(pg_database_size(oid)) / 2 ^ 20)::int FROM pg_database") ||
        die "could not read the size of the database"; [ "$missing" -gt 0 ]; do
        tables=$((tables + 1))
        sql "CREATE TABLE filler_$tables WITH (fillfactor = 10, autovacuum_enabled = off) AS
            SELECT n, repeat('x', 400) FROM generate_series(1, $missing * 128) n"
    done
    # The backup would time out while it waits for the WAL of the load to be archived.
    for _ in $(seq 600); do
        [ "$(sql "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'")" != 0 ] || break
        sleep 0.5
    done
    run backup now
    for _ in $(seq "$runs"); do
        sync
        python3 benches/restore.py watch "$leader" "$quorate" -i "$changed" restore --latest --rehearse >"$folder/measured" 2>"$log" ||
            { cat "$log" >&2; die "the rehearsal failed"; }
        while read -r name value; do echo "$value" >>"$folder/$name-$size"; done <"$folder/measured"
        sync
        milliseconds as_postgres PGBACKREST_SPOOL_PATH="$data.plain-spool" \
            pgbackrest --stanza=lab --pg1-path="$data.plain" --type=standby --target-timeline=current restore >>"$folder/plain-$size"
        as_postgres rm -r "$data.plain"
    done
done
table ms "rehearsal-$small" "rehearsal-$large" "phase-$small" "phase-$large" "plain-$small" "plain-$large"
table KiB "quorate-$small" "quorate-$large" "python-$small" "python-$large"
ratio "rehearsal, $large MB against $small MB" "rehearsal-$large" "rehearsal-$small" "$((large / small))"
ratio "peak memory of quorate, $large MB against $small MB" "quorate-$large" "quorate-$small" flat
ratio "peak memory of the job's Python, $large MB against $small MB" "python-$large" "python-$small" flat
for size in "$small" "$large"; do
    ratio "restore phase against plain pgbackrest, $size MB" "phase-$size" "plain-$size" 1.2
done
