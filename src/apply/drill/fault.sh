# Causes the fault of a drill. Everything that it changes is in memory or in /run, so a reboot also undoes the fault.
#   check                               fails if the host cannot drop packets; changes nothing
#   kill DATA_DIRECTORY                 Patroni restarts PostgreSQL, so there is nothing to undo
#   stop SECONDS UNIT [OPTION]          OPTION goes to `systemctl stop`
#   isolate SECONDS UNIT ADDRESS PORTS  UNIT is keepalived's, or empty; PORTS are separated by commas
# The host undoes `stop` and `isolate` as soon as the cluster lock is released, and after SECONDS at the latest. These two print the
# milliseconds that passed before the fault.
undo=/run/quorate/drill-undo
timer=quorate-drill

fail() {
    echo "$1" >&2
    exit 1
}

has_nft() { nft list tables >/dev/null 2>&1; }

centiseconds() { read -r up _ </proc/uptime && echo "${up%.*}${up#*.}"; }

# Starts the units that run the commands in $1. The script of a failed undo stays, and so does its timer.
arm() {
    began=$(centiseconds)
    # An undo waits until this script has ended. It could otherwise remove the timer just before the fault.
    exec 8>>/run/quorate/drill.lock
    flock -w 20 8 || fail "could not lock /run/quorate/drill.lock"
    systemctl stop $timer.timer $timer.service $timer-watch.service 2>/dev/null
    printf '%s\n' 'set -e' 'exec 8>>/run/quorate/drill.lock' 'flock 8' "$1" "rm -f $undo" \
        "systemctl stop --no-block $timer.timer $timer-watch.service 2>/dev/null || true" >$undo || fail "could not write $undo"
    if ! systemd-run --quiet --collect --unit=$timer --description="End of a failure drill" \
        --on-active="$seconds" --timer-property=AccuracySec=500ms /bin/sh $undo 8>&- ||
        ! systemd-run --quiet --collect --unit=$timer-watch --description="End of a failure drill if quorate exits" \
            /bin/sh -c "flock /run/quorate/lock true; test ! -e $undo || exec /bin/sh $undo" 8>&- ||
        ! systemctl is-active --quiet $timer.timer; then
        systemctl stop $timer.timer $timer-watch.service 2>/dev/null
        rm -f $undo
        fail "could not start the timer that undoes the fault, so the fault was not caused"
    fi
    echo "$((($(centiseconds) - began) * 10))"
}

# Prints the rules of one nftables chain.
chain() {
    echo "chain $1 { type filter hook $1 priority -300; $2 lo accept; meta l4proto 112 drop;"
    echo "    tcp sport { $ports } drop; tcp dport { $ports } drop; }"
}

# Prints the commands that add or delete IPsec policies with the same effect. Unlike nft, `ip` is on every host.
policies() {
    allow='' block=''
    [ "$1" = delete ] || allow='action allow priority 1' block='action block priority 2'
    for direction in in out; do
        for own in 127.0.0.0/8 ::1 "$address"; do
            echo "xfrm policy $1 src $own dst $own dir $direction $allow"
        done
        for any in 0.0.0.0/0 ::/0; do
            echo "xfrm policy $1 src $any dst $any proto 112 dir $direction $block"
            for port in $(echo "$ports" | tr , ' '); do
                echo "xfrm policy $1 src $any dst $any proto tcp sport $port dir $direction $block"
                echo "xfrm policy $1 src $any dst $any proto tcp dport $port dir $direction $block"
            done
        done
    done
}

case $1 in
    check)
        has_nft || ip xfrm policy count >/dev/null
        ;;
    kill)
        read -r pid <"$2/postmaster.pid" && read -r name <"/proc/$pid/comm" || fail "PostgreSQL is not running in $2"
        [ "$name" = postgres ] || [ "$name" = postmaster ] || fail "process $pid from $2/postmaster.pid is not PostgreSQL"
        # A backend that outlives the postmaster holds the shared memory, and PostgreSQL could not start again.
        children=$(grep -lsx "PPid:.$pid" /proc/[0-9]*/status | cut -d / -f 3)
        kill -KILL "$pid" || exit 1
        # shellcheck disable=SC2086 # one argument for each process
        kill -KILL $children 2>/dev/null || true
        ;;
    stop)
        seconds=$2
        arm "systemctl start --no-block $3"
        systemctl stop ${4:+"$4"} "$3"
        ;;
    isolate)
        # Only the cluster's own ports are dropped. SSH, DNS and network storage must keep working.
        seconds=$2 unit=$3 address=$4 ports=$5
        start=${unit:+systemctl start --no-block $unit}
        if has_nft; then
            arm "nft 'add table inet quorate_drill; delete table inet quorate_drill'; $start"
            nft "table inet quorate_drill {
                $(chain input iif)
                $(chain output oif)
            }" || exit 1
        else
            policies delete >$undo.policies || fail "could not write $undo.policies"
            arm "ip -force -batch $undo.policies 2>/dev/null || true; rm -f $undo.policies; $start"
            policies add | ip -batch - || exit 1
        fi
        # keepalived releases the VIP when its link fails. Here it would keep answering and sending ARP, which no rule above drops.
        # The other nodes do not receive its last advertisement, so they still have to detect the failure.
        [ -z "$unit" ] || systemctl stop "$unit"
        ;;
    *) fail "unknown fault: $1" ;;
esac
