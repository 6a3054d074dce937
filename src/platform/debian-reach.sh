# Arguments: addresses of archives that are still to be set up. Tries them and those of the host's own sources, as apt reaches them, and
# prints each that gives no list of packages, a tab, and why. What apt knows stays as it is.
folder=$(mktemp -d) || exit 1
trap 'rm -rf "$folder"' EXIT
# shellcheck source=/dev/null
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
new=" $* "
try() {
    # A login would show in the list of processes.
    case $1 in *://*@*) return ;; esac
    reason=$(get "$1" "$2") && return
    # An old archive signs its list in another file.
    case $reason in *404*) get "${1%/InRelease}/Release" "$2" >/dev/null && return ;; esac
    # debian-archive.sh uses this server for a release that has reached its end of life.
    case "$new$reason" in *" ${1%/dists/*} "*404*)
        [ "${1#*://apt.postgresql.org/}" != "$1" ] && get "${1%%://*}://apt-archive.${1#*://apt.}" "$2" >/dev/null && return ;;
    esac
    printf '%s\t%s\n' "$1" "$reason"
}
{
    for base; do echo "$base/dists/$suite-pgdg/InRelease"; done
    apt-get --print-uris update 2>/dev/null | sed -n "s#^'\(https\{0,1\}:[^']*/\(In\)\{0,1\}Release\)'.*#\1#p"
} | sort -u | {
    n=0
    while read -r address; do
        n=$((n + 1))
        try "$address" "$folder/$n" &
    done
    wait
}
