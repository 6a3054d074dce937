# Arguments: what a build here downloads, a word each: `pip PACKAGE`, `go MODULE VERSION`, or the addresses of a file, of which one is enough.
# Tries whether an answer begins, and prints each address that gives none, a tab, and why.
log=$(mktemp -d) || exit 1
trap 'rm -rf "$log"' EXIT
fetch() {
    if command -v curl >/dev/null 2>&1; then
        curl -fsSL --proto =http,https --connect-timeout 10 --max-time 20 -- "$1"
    elif command -v wget >/dev/null 2>&1; then
        wget -q --tries=1 --timeout=10 ${SSL_CERT_FILE:+"--ca-certificate=$SSL_CERT_FILE"} -O - -- "$1"
    elif command -v python3 >/dev/null 2>&1; then
        python3 -c 'import sys, urllib.request; sys.stdout.buffer.write(urllib.request.urlopen(sys.argv[1], timeout=10).read(1))' "$1"
    else
        # The platform's own way, which stands before this script.
        get "$1" "$2.file" >&2 && cat "$2.file"
    fi
}
# One address after the other.
try() {
    into=$1 all=
    shift
    for address; do
        [ "$(fetch "$address" "$into" 2>"$into" | head -c 1 | wc -c)" != 1 ] || return 0
        all="$all$address	$(tail -n 1 "$into" | tr '\t' ' ')
"
    done
    printf '%s' "$all"
}
n=0
for word; do
    n=$((n + 1))
    case $word in
    pip\ *)
        index=${PIP_INDEX_URL:-$(sed -n 's/^ *index-url *[=:] *//p' /etc/pip.conf 2>/dev/null | tail -n 1)}
        index=${index:-https://pypi.org/simple}
        set -- "${index%/}/${word#pip }/"
        ;;
    go\ *)
        word=${word#go }
        set -- "${GOPROXY:-https://proxy.golang.org}/${word% *}/@v/${word#* }.mod"
        ;;
    *)
        # shellcheck disable=SC2086 # addresses, without blanks in them
        set -- $word
        ;;
    esac
    try "$log/$n" "$@" &
done
wait
