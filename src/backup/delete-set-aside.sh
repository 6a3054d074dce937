# Arguments: the account that owns the data, then its paths. The functions of account.sh precede this script.
fail() { echo "$1" >&2; exit 1; }
account=$1
shift
for path; do
    pid=
    [ ! -f "$path/postmaster.pid" ] || read -r pid <"$path/postmaster.pid"
    [ -z "$pid" ] || [ "$(readlink "/proc/$pid/cwd")" != "$(readlink -f -- "$path")" ] ||
        fail "refusing to delete $path: PostgreSQL is still running (PID $pid)"
done
# PG_VERSION goes first, so that a partly deleted directory is never taken for usable data.
for path; do
    [ ! -d "$path" ] || [ -L "$path" ] || as "$account" rm -f -- "$path/PG_VERSION" || exit 1
done
for path; do
    as "$account" rm -rf --one-file-system -- "$path" || exit 1
done
