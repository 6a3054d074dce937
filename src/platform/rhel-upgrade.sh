# Arguments: a package, and the release that is wanted, if not the newest. Brings that of all installed packages of the same source: they
# belong together. Follows rhel-transaction.sh.
# When the line to us breaks, this goes on to its end instead of leaving packages half unpacked.
trap '' HUP INT PIPE TERM
umask 022
log=$(mktemp -p /run) || exit 1
trap 'rm -f "$log"' EXIT
package=$1 release=${2-}
installed=$(release_of "$package") || exit 1
# shellcheck disable=SC2046 # names of packages, without blanks in them
set -- $(siblings "$package")
[ $# -gt 0 ] || exit 1
# shellcheck disable=SC2086,SC2154 # set by what stands before this, without blanks in the words
run() { dnf -y $postgresql ${QUORATE_CA:+--setopt=sslcacert="$QUORATE_CA"} "$@" </dev/null >"$log" 2>&1; }
keep_packages "$package"
if [ -n "$release" ]; then
    for one; do
        shift
        # A source may have packages with versions of their own: they stay.
        [ "$(release_of "$one")" = "$installed" ] || continue
        one=$one-$release
        # shellcheck disable=SC2154 # set by rhel-transaction.sh
        for rpm in "$kept/$release/$one".*.rpm; do [ ! -e "$rpm" ] || one=$rpm; done
        set -- "$@" "$one"
    done
    # With a version, `install` upgrades or downgrades.
    transaction install -- "$@" && [ "$(release_of "$package")" = "$release" ] || failed
else
    # That nothing was to be done is no failure to dnf. It is none here either where another run's dnf has done it since.
    transaction upgrade -- "$@" && { [ "$(release_of "$package")" != "$installed" ] || run check-update "$package"; } || failed
fi
keep_packages "$package"
current=$(release_of "$package")
[ "$current" != "$installed" ] || exit 0
for folder in "$kept"/*; do
    case ${folder##*/} in "$installed" | "$current") ;; *) rm -rf "$folder" ;; esac
done
