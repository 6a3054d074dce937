# Arguments: a package, and the release that is wanted, if not the newest. Refreshes the lists of packages, and prints which release is
# installed, the one that it could have, `held` where somebody keeps it or one that belongs to it from changing, and, where the one that is
# wanted is not to be had, those that are; a tab between them. Goes behind debian-apt.sh, matching.sh and debian-siblings.sh.
umask 022
log=$(mktemp -p /run) || exit 1
trap 'rm -f "$log"' EXIT
apt_get update || { tail -n 20 "$log" >&2; exit 1; }
installed=$(dpkg-query -W -f '${Version}' "$1") || exit 1
# shellcheck disable=SC2046 # names of packages, without blanks in them
held=$([ -z "$(apt-mark showhold $(siblings "$1"))" ] || echo held)
# debian-upgrade.sh can keep the installed version for a downgrade only if it finds the package file in one of these places.
[ -d "/var/lib/quorate/packages/$installed" ] || ls "/var/cache/apt/archives/$1_$(printf %s "$installed" | sed s/:/%3a/)_"*.deb >/dev/null 2>&1 ||
    apt-cache madison "$1" | grep ' Packages$' | grep -qF " $installed |" || echo irreversible >&2
if [ -n "${2-}" ]; then
    # Archives may offer the newest alone; debian-upgrade.sh keeps the one before.
    all=$({
        apt-cache madison "$1" | awk '{ print $3 }'
        ls /var/lib/quorate/packages 2>/dev/null
        echo "$installed"
    } | sort -Vru)
    printf '%s\t%s\t%s\t%s\n' "$installed" "$(printf '%s\n' "$all" | matching "$2")" "$held" "$(printf '%s\n' "$all" | paste -sd ' ')"
    exit
fi
newest=$(apt-cache show --no-all-versions "$1" | sed -n 's/^Version: //p' | head -n 1)
# A pin may prefer an older one, or none.
dpkg --compare-versions "$newest" gt "$installed" || newest=$installed
# The archives of those who publish the package: newer releases may come by another one than the installed (security updates).
archives() {
    { apt-cache policy && apt-cache policy "$1"; } | awk '
        /^ *-?[0-9]+ / { archive = $2; if (asked) publishers[of[archive]] }
        /^ *release / { sub(/^.*[ ,]o=/, ""); sub(/,.*/, ""); of[archive] = $0 }
        /^  Installed: / { asked = 1 }
        END { for (archive in of) if (archive ~ /:/ && of[archive] in publishers) print archive "/" }'
}
# For apt an archive that can't be reached is a warning: nobody knows then whether it has a newer one.
if [ "$installed" = "$newest" ] && grep -q '^W: Failed to fetch' "$log"; then
    known=$(archives "$1")
    # Where no archive is known to have it, each may.
    for archive in ${known:-''}; do
        ! grep -F "W: Failed to fetch $archive" "$log" >&2 || exit 1
    done
fi
printf '%s\t%s\t%s\n' "$installed" "$newest" "$held"
