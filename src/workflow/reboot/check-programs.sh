# Fails if the program of a running service could not be started again, for example because a library or its interpreter was removed.
# Arguments: the units.
cd / || exit 1
for unit; do
    program=$(systemctl show --property ExecStart --value "$unit" | sed -n 's/^{ path=\([^ ]*\) .*/\1/p')
    # A custom unit may start a wrapper, whose options are unknown.
    case ${program##*/} in
    haproxy) option=-v ;;
    etcd | patroni | keepalived) option=--version ;;
    *) continue ;;
    esac
    if ! output=$(PYTHONDONTWRITEBYTECODE=1 "$program" "$option" 2>&1); then
        printf '%s\n%s would not start after the reboot\n' "$output" "$unit" >&2
        exit 1
    fi
done
