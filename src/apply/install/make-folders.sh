# Arguments: path, owner, group and mode of each folder. Those on the way to one that is not there yet are made too: its owner must be able to
# pass through them. Below a folder that is an account's, root does nothing: the account could put a link to something of root's there
# meanwhile. Before this stand the functions of account.sh and made.sh.
missing() { [ -z "$1" ] || [ -e "$1" ] || [ -L "$1" ] || { missing "${1%/*}" && made folder "$1"; }; }
umask 022
while [ $# -ge 4 ]; do
    holder=$(holder "$1") && missing "$1" && as "$holder" mkdir -p "$1" || exit 1
    if [ -z "$holder" ]; then
        chown "$2:$3" "$1" || exit 1
        # A disk that was mounted over the account's home belongs to root, and the account keeps files of its own there.
        home=$(getent passwd "$2" | cut -d : -f 6)
        case $home,$1 in
        /*/*/*,"$home"/*)
            [ "$(stat -c %u -- "$home")" != 0 ] || [ "$(stat -c %d -- "$home")" = "$(stat -c %d -- "${home%/*}")" ] || chown "$2:$3" "$home" || exit 1
            ;;
        esac
    elif [ "$(stat -c %U:%G -- "$1")" != "$2:$3" ]; then
        echo "$1 is not owned by $2:$3, and quorate does not change owners inside a directory that belongs to $holder; check that it is a directory, then run \`chown -h $2:$3 $1\` as root" >&2
        exit 1
    fi
    as "$holder" chmod "$4" "$1" || exit 1
    shift 4
done
