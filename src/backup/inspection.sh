# Argument: a Python program, then its arguments. Prepares the arguments for the script that follows this one, so that Patroni's interpreter
# runs the program with the directory of PostgreSQL's binaries as its first argument.
if [ -e /var/lib/quorate/probing ]; then
    read -r interpreter binaries </var/lib/quorate/probing || exit 1
else
    # No `apply` has completed yet. This is the case when a new cluster finds the backups of a lost one.
    interpreter=$(readlink "/proc/$(systemctl show -p MainPID --value patroni)/exe") || exit 1
    binaries=$(sed -n "s/^ *bin_dir: '\(.*\)'$/\1/p" /etc/patroni/patroni.yml)
fi
source=$1
shift
cd / || exit 1
set -- "$interpreter" -I -c "$source" "$binaries" "$@"
