# Arguments: the address of the PostgreSQL project's archive or of a mirror of it, a package that must be on offer, and what its version
# has to contain where the distribution has a package of that name too. Sets the archive up with the key that the distribution's own
# package brings; where the host gets the package from elsewhere, it is left so.
base=$1 package=$2 sign=$3
# It goes into a file as it stands.
case $base in *[!A-Za-z0-9:/._~%+-]*) echo "the package repository URL $base contains a character that is not allowed" >&2; exit 1 ;; esac
export DEBIAN_FRONTEND=noninteractive
trap '' HUP INT PIPE TERM
# See debian-install.sh.
exec 9>/run/quorate-packages.lock && flock 9 || exit 1
umask 022
log=$(mktemp -p /run) && former=$(mktemp -p /run) || exit 1
trap 'rm -f "$log" "$former"' EXIT
tries=60
run() {
    until apt-get -q -o DPkg::Lock::Timeout=300 "$@" </dev/null >"$log" 2>&1; do
        code=$?
        # The host's own timer may be at the lists, whose lock apt does not wait for.
        grep -q 'Could not get lock /var/lib/apt/lists' "$log" && [ $((tries -= 1)) -gt 0 ] || return "$code"
        sleep 2
    done
}
failed() { code=$?; tail -n 20 "$log" >&2; exit "$code"; }
# What is installed is a candidate too, whether an archive has it or not.
offered() {
    apt-cache policy "$package" | grep -q "^  Candidate: [^(].*$sign" && apt-cache madison "$package" | grep -q "^[^|]*|[^|]*${sign}[^|]*|.* Packages"
}
file=/etc/apt/sources.list.d/pgdg.sources
if ! grep -qs '^# Made by quorate' "$file"; then
    offered && exit 0
    run update || failed
    offered && exit 0
    # The archive's own instructions make a file of this name: it is the operator's.
    [ ! -e "$file" ] || { echo "$file was not created by quorate, and its repository does not provide $package. Correct or remove the file." >&2; exit 1; }
else
    cat "$file" >"$former" || exit 1
fi
keys=/usr/share/postgresql-common/pgdg/apt.postgresql.org
if [ ! -e "$keys.asc" ] && [ ! -e "$keys.gpg" ]; then
    # This package alone makes no database.
    run -y --no-install-recommends -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold install -- postgresql-common ca-certificates || failed
fi
key=$keys.asc
[ -e "$key" ] || key=$keys.gpg
# shellcheck source=/dev/null
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
printf '# Made by quorate (postgresql.packages: pgdg).\nTypes: deb\nURIs: %s\nSuites: %s-pgdg\nComponents: main\nSigned-By: %s\n' \
    "$base" "$suite" "$key" >"$file.new" && mv -f "$file.new" "$file" || exit 1
# An archive that is of no use must not stay: every other call of apt on this host would stumble over it.
refused() {
    tail -n 20 "$log" >&2
    echo "$base: $1" >&2
    if [ -s "$former" ]; then cat "$former" >"$file"; else rm -f "$file"; fi
    exit 1
}
run update || refused "apt rejected the package repository, which must be signed with the key in $key; the change to apt's sources was reverted"
# What can't be reached is a warning for apt, no error.
offered || refused "the package repository is unreachable or does not provide $package for $suite-pgdg; the change to apt's sources was reverted"
