# Arguments: how many files, then path, size and sum of each, then what is left in `$@` behind the folder. Standard input: the files' bytes.
# The lines before this have made $folder.
# shellcheck disable=SC2154 # $folder
umask 022
count=$1
shift
while [ "$count" -gt 0 ]; do
    case $1 in
    */*) mkdir -p "$folder/${1%/*}" || exit 1 ;;
    esac
    head -c "$2" >"$folder/$1" || exit 1
    [ "$(sha256sum <"$folder/$1")" = "$3  -" ] || { echo "the upload of $1 is incomplete or corrupt: checksum mismatch" >&2; exit 1; }
    shift 3
    count=$((count - 1))
done
set -- "$folder" "$@"
