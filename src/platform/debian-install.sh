# Arguments: packages. Nothing is asked, nothing recommended comes along, and no service of a package is started: each one
# starts only once its own configuration is there.
# When the line to us breaks, this goes on to its end instead of leaving packages half unpacked; the next run waits for it (the
# lock's time-out). So nothing is written to that line before the end.
trap '' HUP INT PIPE TERM
# apt waits for another's packages, but not for another's lists: two installations of ours go one after the other.
exec 9</etc/apt/sources.list.d && flock 9 || exit 1
policy=/usr/sbin/policy-rc.d made_policy=
if [ ! -e "$policy" ] || grep -q quorate "$policy"; then
    # Only our own call is refused: others install packages while this waits for apt's lock, and a host may be switched off before it is removed.
    printf '#!/bin/sh\n# Temporary file: keeps services from starting while quorate installs packages.\n[ -z "$QUORATE_INSTALLS" ] || exit 101\n' >"$policy" &&
        chmod 755 "$policy" && sync -d "$policy" || exit 1
    export QUORATE_INSTALLS=1
    made_policy=$policy
fi
log=$(mktemp -p /run) || exit 1
preset=/run/systemd/system-preset/00-quorate.preset
trap 'rm -f "$log" "$preset" "${made_policy:-$log}"' EXIT
# What is made here is for everybody to read, as a package would make it.
umask 022
# A new package enables its unit unless a preset says otherwise. If the run then ends early, the next boot would start the daemon with the
# package's own configuration. Units that are enabled already stay so.
# shellcheck disable=SC2086,SC2154 # a list from the line before this script
mkdir -p "${preset%/*}" && printf 'disable %s\n' $service_units >"$preset" || exit 1
case " $*" in
*" postgresql"*)
    # Read when postgresql-NN is configured: without it a stray cluster "main" is made, takes the port and starts at boot.
    mkdir -p /etc/postgresql-common || exit 1
    printf '# Managed by quorate. Patroni creates the PostgreSQL cluster, so the package must not create one.\ncreate_main_cluster = false\n' \
        >/etc/postgresql-common/createcluster.conf && sync -d /etc/postgresql-common/createcluster.conf || exit 1
    ;;
esac
# Set where packages come from a bundle: see debian-local.sh.
only=${only:-}
# The lists may be fresh enough; if a package is not found or gone from the archive, they were not.
if { [ -n "$only" ] || [ -n "$(ls /var/lib/apt/lists/*Packages* 2>/dev/null | head -n 1)" ]; } && apt_install "$@"; then
    exit 0
fi
# shellcheck disable=SC2086 # a list of options
apt_get $only update
code=$? unreachable=$(grep '^W: Failed to fetch' "$log")
[ "$code" != 0 ] || {
    apt_install "$@" && exit 0
    code=$?
}
tail -n 20 "$log" >&2
# For apt an archive that can't be reached is a warning, and only its packages are missing then.
printf '%s\n' "$unreachable" | tail -n 3 >&2
exit "$code"
