# shellcheck shell=sh
# What the benches share; read by `. benches/lib.sh` from the project's folder.
#
# QUORATE=PATH takes a program that is there in place of a release build; INVENTORY=FILE a cluster in place of the lab `bench`.

LAB=bench
# Set by the bench, for what needs them: a folder of its own, the lab's ssh configuration, the names of the hosts.
folder='' config='' hosts=''
# Where `milliseconds` leaves the output of what it ran.
log=/dev/null
die() { echo "$0: $*" >&2; exit 1; }

# Sets $quorate.
program() {
    quorate=${QUORATE:-}
    if [ -z "$quorate" ]; then
        cargo build --release --locked --quiet || die "the release build failed"
        quorate=target/release/quorate
    fi
    [ -x "$quorate" ] || die "there is no program $quorate"
}

# Sets $inventory: the one that was named, or that of the lab `bench`, installed if it is not there yet. What an earlier bench has changed
# is put back, with an outage if need be: nobody works on that cluster.
cluster() {
    inventory=${INVENTORY:-}
    [ -z "$inventory" ] || return 0
    [ "$(id -u)" = 0 ] || die "the lab needs root"
    "$quorate" lab up --name "$LAB" || die "the lab does not come up"
    inventory=$("$quorate" lab path --name "$LAB")/inventory.yml
    # Some clients connect to PostgreSQL directly.
    grep -q '^firewall:' "$inventory" || echo 'firewall: manage' >>"$inventory"
    "$quorate" apply -i "$inventory" --yes --remove-protection --max-impact outage >/dev/null 2>&1 ||
        die "the cluster could not be installed: $quorate apply -i $inventory"
}

now_ms() { echo $(($(date +%s%N) / 1000000)); }

# milliseconds COMMAND…: prints how long it took; its output goes to $log, its failure ends the bench.
milliseconds() {
    from=$(now_ms)
    "$@" >"$log" 2>&1 || { cat "$log" >&2; die "failed: $*"; }
    echo $(($(now_ms) - from))
}

# watched COMMAND…: runs it and sets $peak to the most memory it held itself (KiB; programs that it starts are not counted).
# shellcheck disable=SC2034 # read by the benches
watched() {
    peak=0
    "$@" &
    watched_pid=$!
    # A process that ended has no such line any more.
    while held=$(awk '/^VmHWM:/ {print $2}' "/proc/$watched_pid/status" 2>/dev/null) && [ -n "$held" ]; do
        peak=$held
        sleep 0.05
    done
    wait "$watched_pid"
}

# One `ssh HOST true` to each of $hosts at once, by $config. Cold: nobody else's connection is used, none is left behind.
cold_ssh() {
    pids=
    for host in $hosts; do
        ssh -F "$config" -o ControlMaster=no -o ControlPath=none "$host" true </dev/null &
        pids="$pids $!"
    done
    for pid in $pids; do wait "$pid" || return 1; done
}

# Starts a hundred sshds on $hosts, at ports of their own from $first; `no_sshds` ends them.
# shellcheck disable=SC2034 # read by the benches
first=2200
sshds() {
    no_sshds
    on_hosts <<END
mkdir -p /run/bench-sshd /run/sshd
port=$first
while [ \$port -lt $((first + 100)) ]; do
    /usr/sbin/sshd -p \$port -o PidFile=/run/bench-sshd/\$port -o PerSourceMaxStartups=none -o PerSourcePenalties=no
    port=\$((port + 1))
done
END
}
no_sshds() {
    on_hosts <<'END'
[ ! -d /run/bench-sshd ] || for file in /run/bench-sshd/*; do kill "$(cat "$file")" || true; done
rm -rf /run/bench-sshd
END
}
# Runs a script on each of $hosts.
on_hosts() {
    script=$(cat)
    for host in $hosts; do echo "$script" | ssh -F "$config" "$host" sudo sh -s || die "$host: the sshds"; done
}

# cold_sshds NUMBER: one `ssh HOST true` to so many of them at once.
cold_sshds() {
    number=0 pids=
    while [ "$number" -lt "$1" ]; do
        for host in $hosts; do
            [ "$number" -lt "$1" ] || break
            ssh -F "$config" -p $((first + number)) -o ControlMaster=no -o ControlPath=none "$host" true </dev/null &
            pids="$pids $!"
            number=$((number + 1))
        done
    done
    for pid in $pids; do wait "$pid" || return 1; done
}

# Builds benches/scale.rs of the source folder here and prints where it is.
scale_program() {
    cargo build --release --locked --quiet --bench scale >&2 || die "the release build failed"
    cargo bench --locked --bench scale --no-run 2>&1 | sed -n 's/.*Executable.*(\(.*\))$/\1/p'
}

# summary NAME FILE: minimum, median and maximum of the numbers in a file, one in a line.
summary() {
    sort -n "$2" | awk -v name="$1" '{v[NR] = $1} END {printf "%-8s %6d %6d %6d ms\n", name, v[1], v[int((NR + 1) / 2)], v[NR]}'
}

median() { sort -n "$1" | awk '{v[NR] = $1} END {print v[int((NR + 1) / 2)]}'; }

machine() {
    . /etc/os-release
    echo "# $("$quorate" --version), $(nproc) cores, $(awk '/^MemTotal:/ {printf "%.1f GiB", $2 / 1048576}' /proc/meminfo), $PRETTY_NAME"
}

# variant TEXT: writes $folder/inventory.yml (sets $changed): the lab's own, the role and the database of the clients, and TEXT. That may
# go on with keys of `postgresql`, two blanks deep, or begin anew.
variant() {
    changed=$folder/inventory.yml
    {
        cat "$inventory"
        printf '\npostgresql:\n  roles: [{name: lab}]\n  databases: [{name: lab, owner: lab}]\n  hba: ["host lab lab 192.168.13.1/32 scram-sha-256"]\n%s\n' "$1"
    } >"$changed"
    secrets=$folder/inventory.secrets.yml
    [ -f "$secrets" ] || {
        (umask 077; cat "$(dirname "$inventory")/inventory.secrets.yml" >"$secrets")
        printf 'role_lab: "%s"\n' "$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')" >>"$secrets"
    }
}

# client write|probe: starts a client of tests/lab/safety/clients.py in the lab's network namespace, and waits for its first line.
# It logs to $folder/MODE.log, and stops when $folder/MODE.running is removed.
client() {
    /usr/bin/python3 -c 'import psycopg2' || die "the client needs python3-psycopg2 and psql; run \`make setup\`"
    : >"$folder/$1.running"
    password=$(sed -n 's/^role_lab: "\(.*\)"$/\1/p' "$folder/inventory.secrets.yml")
    servers='"192.168.13.48"' port=5000
    [ "$1" != probe ] || servers='"192.168.13.45", "192.168.13.46", "192.168.13.47"' port=5432
    nsenter --net="/run/netns/ql-$LAB" env PGPASSWORD="$password" psql -Xq -h 192.168.13.48 -p 5000 -U lab -d lab \
        -c 'SET client_min_messages = warning' -c 'CREATE TABLE IF NOT EXISTS ledger (id bigint PRIMARY KEY)'
    {
        printf '{"hosts": [%s], "threads": 1, "write_interval_ms": 20, ' "$servers"
        printf '"login": {"port": %s, "dbname": "lab", "user": "lab", "password": "%s"}}\n' "$port" "$password"
        while [ -e "$folder/$1.running" ]; do sleep 0.2; done
    } | nsenter --net="/run/netns/ql-$LAB" /usr/bin/python3 -I tests/lab/safety/clients.py "$1" >"$folder/$1.log" &
    clients="${clients:-} $!"
    for _ in $(seq 600); do
        [ ! -s "$folder/$1.log" ] || return 0
        sleep 0.1
    done
    die "the client '$1' has said nothing for a minute"
}

stop_clients() {
    rm -f "$folder"/*.running
    # shellcheck disable=SC2086 # a list
    [ -z "${clients:-}" ] || wait $clients
    clients=
}

# full_cluster NODES: boots a lab, and writes an inventory with PgBouncer and backups to $changed. `settle` installs it.
# Only the first three hosts run etcd. The lab is kept, and is not that of the other benchmarks, whose clusters have no backups.
full_cluster() {
    [ "$(id -u)" = 0 ] || die "the lab needs root"
    LAB=bench-full-$1
    "$quorate" lab up --name "$LAB" --nodes "$1" >"$log" 2>&1 || { cat "$log" >&2; die "the lab did not start"; }
    lab_directory=$("$quorate" lab path --name "$LAB")
    inventory=$lab_directory/inventory.yml config=$lab_directory/ssh_config changed=$lab_directory/full.yml
    hosts=$(sed -n 's/^ *- name: *\(db[0-9]*\)$/\1/p' "$inventory")
    [ -e "$lab_directory/full.secrets.yml" ] || cp -p "$lab_directory/inventory.secrets.yml" "$lab_directory/full.secrets.yml"
    if [ -e "$changed" ]; then
        # An earlier run has installed the cluster, and its hosts may have just booted.
        "$quorate" -i "$changed" verify --wait 120 >"$log" 2>&1 || true
        timeout_client=$(sed -n 's/^haproxy: {timeout_client: \([0-9]*\)s}$/\1/p' "$changed")
    fi
    next_setting
    milliseconds "$quorate" -i "$changed" secrets add >/dev/null
}

# Gives one setting of HAProxy in that inventory a new value.
next_setting() {
    timeout_client=$((${timeout_client:-3000} + 1))
    {
        sed '/^ *- name: *db\(0[4-9]\|[1-9][0-9]\)$/a\    roles: [postgresql, haproxy, keepalived]' "$inventory"
        printf '\npgbouncer: on\nbackup: {repository: /mnt/shared}\nhaproxy: {timeout_client: %ss}\n' "$timeout_client"
    } >"$changed"
}

# Applies that inventory, and waits until the cluster is healthy.
settle() {
    milliseconds "$quorate" -i "$changed" apply --yes --remove-protection --max-impact outage >/dev/null
    milliseconds "$quorate" -i "$changed" verify --wait 120 >/dev/null
}
