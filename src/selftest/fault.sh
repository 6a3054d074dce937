# Causes or ends a failure on this node. The argument selects it.

# Kills the processes of Patroni's unit whose name matches a pattern. The unit is then stopped, because systemd or Patroni would
# otherwise restart the leader before a replica is promoted.
crash() {
    processes=
    for process in /proc/[0-9]*; do
        if grep -qsxE "$1" "$process/comm" && grep -qs '/patroni\.service$' "$process/cgroup"; then
            processes="$processes ${process#/proc/}"
        fi
    done
    [ -n "$processes" ] || exit 1
    # A session may have ended since it was listed.
    # shellcheck disable=SC2086 # a list of numbers
    kill -KILL $processes 2>/dev/null
    systemctl stop patroni
}
case $1 in
crash) crash '.*' ;;
postgresql-crash) crash 'postgres|postmaster' ;;
stop) systemctl stop patroni ;;
rejoin) systemctl start patroni ;;
proxy-stop) systemctl stop haproxy ;;
proxy-start) systemctl start haproxy ;;
*) exit 2 ;;
esac
