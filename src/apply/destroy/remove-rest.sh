# Arguments: kind, name, kind, name … Prints the folders that stay because something of others is in them.
fail() { echo "$1" >&2; exit 1; }
while [ $# -ge 2 ]; do
    case $1 in
    link) case $(readlink -- "$2") in /opt/quorate/*) rm -f -- "$2" || fail "could not remove $2" ;; esac ;;
    program)
        [ "$2" = /opt/quorate ] || fail "refusing to remove $2: it is not quorate's program directory"
        rm -rf --one-file-system /opt/quorate || fail "could not remove $2"
        ;;
    mask) case $(systemctl show -p LoadState --value "$2") in masked) systemctl unmask "$2" 2>&1 || fail "could not unmask $2" ;; esac ;;
    file) rm -f -- "$2" || fail "could not remove $2" ;;
    leftover)
        case ${2##*/} in
        .quorate-new-* | .quorate-undo-* | *.quorate-new | quorate-build-* | quorate-bundle-* | .quorate-sync-*) rm -rf --one-file-system -- "$2" || fail "could not remove $2" ;;
        *) fail "refusing to remove $2: it is not one of quorate's temporary files" ;;
        esac
        ;;
    account)
        ! getent passwd "$2" >/dev/null || userdel "$2" 2>&1 || fail "could not remove the account $2"
        ! getent group "$2" >/dev/null || groupdel "$2" 2>&1 || fail "could not remove the group $2"
        ;;
    folder) [ ! -d "$2" ] || rmdir -- "$2" 2>/dev/null || printf '%s\n' "$2" ;;
    *) fail "unknown item type: $1" ;;
    esac
    shift 2
done
