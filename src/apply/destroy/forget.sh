# Arguments: what stays in quorate's own folder; all goes if none is named. Whose host it is goes last: until then the same command can
# be run again. The lock goes with the folder of it: nothing more of this run happens here.
memory=/var/lib/quorate
if [ -d "$memory" ]; then
    # Kept data needs its major version. Under its old name, the record would say that the cluster is installed.
    [ $# = 0 ] || [ ! -e "$memory/probing" ] || mv -fT "$memory/probing" "$memory/former-programs" || exit 1
    for path in "$memory"/* "$memory"/.[!.]*; do
        [ -e "$path" ] || [ -L "$path" ] || continue
        stays=no
        for name; do [ "$path" != "$memory/$name" ] || stays=yes; done
        [ "$stays" = yes ] || [ "$path" = "$memory/cluster" ] || rm -rf --one-file-system -- "$path" || exit 1
    done
    if [ $# = 0 ]; then
        rm -f "$memory/cluster" && rmdir "$memory" || exit 1
    fi
    flush "${memory%/*}/"
fi
# The services write these marks as they stop, which is after the plan has listed the host's files.
for mark in /run/quorate-* /run/postgresql/quorate-*; do [ ! -f "$mark" ] || rm -f -- "$mark"; done
rm -rf /run/quorate
