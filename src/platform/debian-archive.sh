# Arguments: the address of the PostgreSQL project's archive or of a mirror of it, a package that must be on offer, and what its version
# has to contain where the distribution has a package of that name too. Sets the archive up with the key that the distribution's own
# package brings, or else with $pgdg_key; where the host gets the package from elsewhere, it is left so.
base=$1 package=$2 sign=$3
# It goes into a file as it stands.
case $base in *[!A-Za-z0-9:/._~%+-]*) echo "the package repository URL $base contains a character that is not allowed" >&2; exit 1 ;; esac
trap '' HUP INT PIPE TERM
# See debian-install.sh.
exec 9</etc/apt/sources.list.d && flock 9 || exit 1
umask 022
log=$(mktemp -p /run) && former=$(mktemp -p /run) || exit 1
trap 'rm -f "$log" "$former"' EXIT
failed() { code=$?; tail -n 20 "$log" >&2; exit "$code"; }
# What is installed is a candidate too, whether an archive has it or not.
offered() {
    apt-cache policy "$package" | grep -q "^  Candidate: [^(].*$sign" && apt-cache madison "$package" | grep -q "^[^|]*|[^|]*${sign}[^|]*|.* Packages"
}
file=/etc/apt/sources.list.d/pgdg.sources
if ! grep -qs '^# Made by quorate' "$file"; then
    offered && exit 0
    apt_get update || failed
    offered && exit 0
    # The archive's own instructions make a file of this name: it is the operator's.
    [ ! -e "$file" ] || { echo "$file was not created by quorate, and its repository does not provide $package. Correct or remove the file." >&2; exit 1; }
else
    cat "$file" >"$former" || exit 1
fi
keys=/usr/share/postgresql-common/pgdg/apt.postgresql.org
if [ ! -e "$keys.asc" ] && [ ! -e "$keys.gpg" ]; then
    # This package alone makes no database.
    apt_install postgresql-common ca-certificates || failed
fi
key=$keys.asc own_key=/usr/share/keyrings/quorate-pgdg.asc
[ -e "$key" ] || key=$keys.gpg
# postgresql-common has no key file before version 246. `quorate destroy` recognizes the file by the comment.
if [ ! -e "$key" ]; then
    key=$own_key
    # shellcheck disable=SC2154 # set before this script
    printf %s "$pgdg_key" | sed '1a Comment: Written by quorate' >"$key.new" && sync -d "$key.new" && mv -f "$key.new" "$key" || exit 1
fi
# shellcheck source=/dev/null
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
remove_unused_key() { grep -qsF "$own_key" "$file" || rm -f "$own_key"; }
# An archive that is of no use must not stay: every other call of apt on this host would stumble over it.
refused() {
    tail -n 20 "$log" >&2
    echo "$base: $1" >&2
    if [ -s "$former" ]; then cat "$former" >"$file.new" && sync -d "$file.new" && mv -f "$file.new" "$file"; else rm -f "$file"; fi
    remove_unused_key
    exit 1
}
# Writes the source for $base and downloads the package lists.
add_source() {
    printf '# Made by quorate (postgresql.packages: pgdg).\nTypes: deb\nURIs: %s\nSuites: %s-pgdg\nComponents: main\nSigned-By: %s\n' \
        "$base" "$suite" "$key" >"$file.new" && sync -d "$file.new" && mv -f "$file.new" "$file" || exit 1
    apt_get update
}
not_found() { grep -A 1 "^Err:.* $suite-pgdg Release" "$log" | grep -q '^ *404 '; }
# PGDG moves a release that has reached its end of life to another server.
add_archived_source() {
    case $base in *://apt.postgresql.org/*) not_found || return 1 ;; *) return 1 ;; esac
    echo "$base does not have $suite-pgdg; trying apt-archive.postgresql.org" >&2
    base=${base%%://*}://apt-archive.${base#*://apt.}
    add_source
}
if ! add_source && ! add_archived_source; then
    ! not_found || refused "the package repository does not have $suite-pgdg; the change to apt's sources was reverted"
    refused "apt rejected the package repository, which must be signed with the key in $key; the change to apt's sources was reverted"
fi
# What can't be reached is a warning for apt, no error.
offered || refused "the package repository is unreachable or does not provide $package for $suite-pgdg; the change to apt's sources was reverted"
remove_unused_key
