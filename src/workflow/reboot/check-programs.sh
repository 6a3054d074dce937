# Fails if the program of a running service could not be started again, for example because a library or its interpreter was removed.
# Arguments, for each service: its name, and the option with which its program prints its version.
cd / || exit 1
while [ $# -gt 1 ]; do
    name=$1 option=$2
    shift 2
    program=$(systemctl show --property ExecStart --value "$name.service" | sed -n 's/^{ path=\([^ ]*\) .*/\1/p')
    # A custom unit may start a wrapper, whose options are unknown.
    [ "${program##*/}" = "${name%-r[wo]}" ] || continue
    if ! output=$(PYTHONDONTWRITEBYTECODE=1 "$program" "$option" 2>&1); then
        printf '%s\n%s.service would not start after the reboot\n' "$output" "$name" >&2
        exit 1
    fi
done
