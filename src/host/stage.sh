# Arguments, nine a file: path owner group mode size sha256 keep-name check-user check. Standard input: all bytes in a row.
# Ends like nothing that a daemon takes for its own: some read every *.xml of their folder.
staged() { new=${1%/*}/.quorate-new-${1##*/}~; }
# Sets $quoted to the argument as one shell word.
quote() { case $1 in *\'*) quoted="'$(printf %s "$1" | sed "s/'/'\\\\''/g")'" ;; *) quoted="'$1'" ;; esac; }
all= lent=
undo() { eval "rm -f $all"; withdraw; [ -z "${folder:-}" ] || rm -rf "$folder"; }
withdraw() { [ -z "$lent" ] || eval "rm -f $lent"; lent=; }
give_up() { undo; echo "$1" >&2; exit "$2"; }
checks=$(mktemp -p /run) || exit 1
trap 'rm -f "$checks"' EXIT
while [ $# -ge 9 ]; do
    staged "$1"
    quote "$new"
    all="$all $quoted"
    # Made unreadable first: it may hold a secret before it has its owner.
    if [ -e "$new" ] || [ -L "$new" ]; then rm -f "$new"; fi
    # The lock takes it away if we never come back (lock.sh). A host that is new has no such folder yet, nor anything to hide.
    # By the other list it is found again if the run fails and the inventory does not ask for it any more (generation.sh ends it).
    [ ! -d /var/lib/quorate ] || {
        printf '%s\n' "$new" >>/var/lib/quorate/staged && printf '%s\n' "$1" >>/var/lib/quorate/written
    } || give_up "could not write to /var/lib/quorate; is its file system full?" 81
    (umask 077; head -c "$5" >"$new") || give_up "could not write $1; is the file system of ${1%/*} full?" 81
    [ "$(sha256sum <"$new")" = "$6  -" ] || give_up "the upload of $1 is incomplete or corrupt: checksum mismatch" 81
    chown "$2:$3" "$new" && chmod "$4" "$new" || give_up "could not set owner $2:$3 or mode $4 on $1" 81
    flush "$new" || give_up "could not sync $1 to disk" 81
    [ -z "$9" ] || printf '%s\n%s\n%s\n%s\n' "$1" "$7" "$8" "$9" >>"$checks"
    if { [ "$4" != "${4#*[157]}" ] || [ "${1##*/}" = ca.pem ]; } && [ ! -e "$1" ] && ln "$new" "$1"; then
        # A program or authority that other files name is lent its place while they are judged, if nothing is there yet.
        quote "$1"
        lent="$lent $quoted"
    fi
    shift 9
done
# Judged once all are there: some name each other.
while read -r path && read -r keep && read -r user && read -r check; do
    staged "$path"
    candidate=$new
    if [ "$keep" = yes ]; then
        folder=$(mktemp -d -p /run) || give_up "could not create a temporary directory to validate $path; is /run full?" 81
        cp -p "$candidate" "$folder/${path##*/}" && chmod 755 "$folder"
        candidate="$folder/${path##*/}"
    fi
    [ -z "$user" ] || check="setpriv --reuid=$user --regid=$user --init-groups $check"
    said=$(eval "$check" 2>&1 </dev/null) || give_up "$path: validation failed (exit code $?): $said" 80
    [ "$keep" = no ] || { rm -rf "$folder"; folder=; }
done <"$checks"
withdraw
exit 0
