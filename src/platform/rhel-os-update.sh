# Arguments: the packages that must keep their versions, together with the others from the same source. Follows rhel-transaction.sh.
umask 022
log=$(mktemp -p /run) || exit 1
trap 'rm -f "$log"' EXIT
report_progress
excluded=$(for package; do siblings "$package" 2>/dev/null; done | sort -u | paste -sd ,)
# With `--nobest`, dnf skips an update that would need an excluded package.
# shellcheck disable=SC2086,SC2154 # set by rhel-repositories.sh, without blanks in the words
run() { dnf -y --nobest $postgresql ${excluded:+--exclude="$excluded"} ${QUORATE_CA:+--setopt=sslcacert="$QUORATE_CA"} "$@" </dev/null >"$log" 2>&1; }
run --refresh makecache || failed
# `transaction` may append the OpenSSH packages, and without the pattern dnf would then upgrade only those.
transaction upgrade -- '*' || failed
