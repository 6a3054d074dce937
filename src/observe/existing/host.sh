# Reports a host and its running daemons, as lines with a key and a value in base64: `existing/host.rs`. It only reads.
put() {
    printf '%s ' "$1"
    base64 -w 0
    echo
}
say() { printf %s "$2" | put "$1"; }

# Reports the configuration file $1, which is relative to the directory of the process.
file() {
    case $1 in /*) path=$1 ;; *) path=$directory/$1 ;; esac
    [ -f "$path" ] || return 1
    say path "$path"
    put text <"$path"
}

# Reports the file $1, or the files in that directory that match one of the further patterns.
files() {
    file "$1" && return
    parent=$1
    shift
    for pattern; do
        # shellcheck disable=SC2086 # The pattern must be expanded.
        for one in "$parent"/$pattern; do file "$one"; done
    done
}

# Prints the values of the option $1 or $2 of the process.
option() {
    tr '\0' '\n' <"$process/cmdline" | awk -v short="$1" -v long="$2" '
        next_is_value { print; next_is_value = 0; next }
        $0 == short || $0 == long { next_is_value = 1 }
        index($0, long "=") == 1 { print substr($0, length(long) + 2) }'
}

# Reports the file $1 of keepalived and, up to the depth $2, the files that it includes.
keepalived_files() (
    file "$1" && [ "$2" -gt 0 ] || exit 0
    cd "$(dirname "$path")" && directory=$PWD || exit 0
    # shellcheck disable=SC2013 # The patterns must be expanded.
    for included in $(awk '$1 ~ /^include/ { gsub(/"/, ""); print $2 }' "$path"); do keepalived_files "$included" $(($2 - 1)); done
)

# Prints the program that the process $1 runs, if it matters.
program() {
    { read -r name <"$1/comm"; } 2>/dev/null || return 0
    case $name in
        postgres | postmaster) [ "$(head -n 1 "$1/cwd/postmaster.pid" 2>/dev/null)" != "${1#/proc/}" ] || echo postgresql ;;
        patroni | etcd | haproxy | keepalived | pgbouncer | pgpool | confd | consul-template | vip-manager | repmgrd | pacemakerd | pg_autoctl)
            echo "$name" ;;
        python* | platform-python) if grep -Eqzs '(^|/)patroni(\.py)?$' "$1/cmdline"; then echo patroni; fi ;;
    esac
}

say name "$(uname -n | cut -d . -f 1)"
say machine "$(uname -m) $(getconf GNU_LIBC_VERSION)"
# shellcheck disable=SC1091
(. /etc/os-release && printf '%s\n' "$ID" "${VERSION_ID:-}" "${ID_LIKE:-}") | put os
{ ip -o address show scope global 2>/dev/null | awk '{print $4}' | grep . || hostname -I; } | put addresses
cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" { sub(/.*:/, "", $2); print $2 }' | put ports
cat /sys/class/watchdog/*/nowayout /sys/module/softdog/parameters/nowayout 2>/dev/null | put nowayout
if [ -c /dev/watchdog ] && runuser -u postgres -- test -w /dev/watchdog 2>/dev/null; then say watchdog yes; fi
find /etc/systemd/system -path '*.wants/*.service' -xtype f -printf '%f\n' | put enabled
if [ -f /var/lib/quorate/cluster ]; then put owner </var/lib/quorate/cluster; fi

for process in /proc/[0-9]*; do
    { read -r name <"$process/comm"; } 2>/dev/null || continue
    case $name in p* | etcd | haproxy | keepalived | con* | vip-manager | repmgrd) ;; *) continue ;; esac
    kind=$(program "$process")
    [ -n "$kind" ] || continue
    # A worker has the same name as its parent, and a container has another root.
    [ "$(program "/proc/$(awk '$1 == "PPid:" {print $2}' "$process/status")")" != "$kind" ] || continue
    [ "$(readlink "$process/ns/pid")" = "$(readlink /proc/self/ns/pid)" ] || continue
    directory=$(readlink "$process/cwd") || continue
    unit=$(grep -E '^(0:|[0-9]+:name=systemd):' "$process/cgroup" | grep -v /user.slice/ | grep -Eo '[^/]+\.service' | tail -n 1)
    say process "$kind"
    say pid "${process#/proc/}"
    say directory "$directory"
    say user "$(id -nu "$(awk '$1 == "Uid:" {print $2}' "$process/status")")"
    readlink "$process/exe" | put executable
    put arguments <"$process/cmdline"
    put environment <"$process/environ"
    if [ -n "$unit" ]; then
        say unit "$unit"
        systemctl show -p MainPID,FragmentPath,DropInPaths,EnvironmentFiles,RequiredBy,RequisiteOf,BoundBy,ConsistsOf -- "$unit" | put properties
        systemctl cat -- "$unit" 2>/dev/null | put unit_text
    fi
    case $kind in
        postgresql)
            sed -n 4p "$process/cwd/postmaster.pid" | put port
            dpkg-query -W -f '${Version}' "postgresql-$(cat "$process/cwd/PG_VERSION")" 2>/dev/null | put package ;;
        patroni)
            last=$(tr '\0' '\n' <"$process/cmdline" | grep -v '^-' | tail -n 1)
            case $last in
                patroni | */patroni | *patroni.py) [ -d "$last" ] || continue ;;
            esac
            # Patroni reads the files of a directory in the order of their names.
            files "$last" '*.y*ml' ;;
        etcd)
            { option -config-file --config-file; tr '\0' '\n' <"$process/environ" | sed -n 's/^ETCD_CONFIG_FILE=//p'; } |
                head -n 1 | while read -r one; do file "$one"; done ;;
        haproxy) option -f -f | while read -r one; do files "$one" '*.cfg'; done ;;
        keepalived)
            for one in "$(option -f --use-file)" /etc/keepalived/keepalived.conf /usr/local/etc/keepalived/keepalived.conf; do
                [ ! -f "$one" ] || break
            done
            keepalived_files "$one" 4 ;;
    esac
done
exit 0
