# Prints what a run without changes must not alter: the process IDs and start times of the services, and the inodes and times of the files.
# Arguments: the names of the services.
directories=
for unit; do
    directories="$directories /etc/$unit"
    state=$(systemctl show -p MainPID,NRestarts,ActiveEnterTimestampMonotonic "$unit") || exit 1
    # shellcheck disable=SC2086 # joins the lines
    echo "$unit" $state
done
# Other software may write to its own directory in /usr/local at any time.
# shellcheck disable=SC2086 # a list of paths
find $directories /etc/systemd/system /opt/quorate /var/lib/quorate \
    /usr/local/bin /usr/local/sbin /usr/local/etc /usr/local/lib /usr/local/libexec /usr/local/share -printf '%p %i %T@ %C@\n' 2>/dev/null
[ -d /var/lib/quorate ]
