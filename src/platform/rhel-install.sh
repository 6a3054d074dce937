# Installs the packages in the arguments, without prompts and without weak dependencies. On RHEL, installing a package does not
# start its service. Requires the functions of rhel-transaction.sh.
# When the line to us breaks, this goes on to its end instead of leaving packages half unpacked; the next run waits for it (dnf's
# own lock). So nothing is written to that line before the end.
trap '' HUP INT PIPE TERM
umask 022
log=$(mktemp -p /run) || exit 1
trap 'rm -f "$log"' EXIT
# Without -y dnf asks, whether a key may be imported for one, and takes this very script for the answer.
# shellcheck disable=SC2086,SC2154 # set by what stands before this, without blanks in the words
run() { dnf -y --setopt=install_weak_deps=False $postgresql ${QUORATE_CA:+--setopt=sslcacert="$QUORATE_CA"} "$@" </dev/null >"$log" 2>&1; }
rest=
for package; do
    case $package in
    # The PostgreSQL project's archive has etcd in its part "extras".
    etcd | patroni-etcd) rpm -q "$package" >/dev/null 2>&1 || transaction ${extras:+--enablerepo="$extras"} install -- "$package" || failed ;;
    *) rest="$rest $package" ;;
    esac
done
# A name may be a pattern for dnf.
set -f
# shellcheck disable=SC2086 # names of packages, without blanks in them
set -- $rest
set +f
finish() {
    repair_python "$@"
    for package; do
        case $package in postgresql*-server) keep_packages "$package" ;; esac
    done
    exit 0
}
[ $# -gt 0 ] || exit 0
transaction install -- "$@" && finish "$@"
# What is not found may be in EPEL or in the repository of build dependencies.
if [ -n "$more" ] && grep -qE 'Unable to find a match|No match for argument|nothing provides' "$log"; then
    # shellcheck disable=SC2086 # options without blanks in them
    transaction $more install -- "$@" && finish "$@"
fi
# Metadata that is kept may name packages that are gone from the mirror.
# shellcheck disable=SC2086 # options without blanks in them
transaction --refresh ${more-} install -- "$@" || failed
finish "$@"
