# Arguments: name and home folder of each account. Before this stands the function of made.sh.
while [ $# -ge 2 ]; do
    getent passwd "$1" >/dev/null || { made account "$1" && useradd --system --user-group --no-create-home --home-dir "$2" --shell /usr/sbin/nologin "$1"; } || exit 1
    shift 2
done
