# Arguments: a package, and the release that is wanted, if not the newest. Prints which release is installed, the one that it could have, and,
# where the one that is wanted is not to be had, those that are; a tab between them, and an empty field before the last. Goes behind matching.sh.
log=$(mktemp -p /run) || exit 1
trap 'rm -f "$log"' EXIT
# Without -y it asks whether it may take a repository's key, and gets no answer.
# shellcheck disable=SC2086,SC2154 # set by what stands before this, without blanks in the words
ask() { dnf -y -q $postgresql ${QUORATE_CA:+--setopt=sslcacert="$QUORATE_CA"} "$@" </dev/null 2>"$log"; }
installed=$(rpm -q --qf '%{VERSION}-%{RELEASE}' "$1") || exit 1
kept=/var/lib/quorate/packages
# Says so on standard error if the installed release could not be installed again.
reversible() {
    [ -d "$kept/$installed" ] || [ -n "$(ask repoquery --available "$1-$installed")" ] || echo irreversible >&2
}
if [ -n "${2-}" ]; then
    # A repository may offer only the newest release; rhel-transaction.sh keeps the one before.
    all=$(ask --refresh repoquery --showduplicates --qf '%{version}-%{release} ' "$1") || {
        tail -n 20 "$log" >&2
        exit 1
    }
    # shellcheck disable=SC2046 # releases have no blanks
    all=$(printf '%s\n' $all $(ls "$kept" 2>/dev/null) "$installed" | sort -Vru)
    reversible "$1"
    printf '%s\t%s\t\t%s\n' "$installed" "$(printf '%s\n' "$all" | matching "$2")" "$(printf '%s\n' "$all" | paste -sd ' ')"
    exit
fi
# Only this question heeds what somebody has locked (`dnf versionlock`); it answers in columns that may be wrapped.
ask --refresh check-update "$1" >/dev/null
case $? in
0) newest=$installed ;;
100) newest=$(ask repoquery --upgrades --latest-limit=1 --qf '%{version}-%{release}' "$1") ;;
*) newest= ;;
esac
[ -n "$newest" ] || {
    tail -n 20 "$log" >&2
    exit 1
}
[ "$newest" = "$installed" ] || reversible "$1"
printf '%s\t%s\t\n' "$installed" "$newest"
