# Reads, writes or deletes the record of a workflow. Arguments: `read`, `write TEXT` or `delete`.
# `reboot` is the record of an earlier release. `read` prints the age in seconds, then the content.
if [ "$1" = read ]; then
    for record in /var/lib/quorate/workflow /var/lib/quorate/reboot; do
        written=$(stat -c %Y "$record" 2>/dev/null) || continue
        echo "$(($(date +%s) - written))"
        cat "$record"
        exit
    done
elif [ "$1" = write ]; then
    mkdir -p /var/lib/quorate && cd /var/lib/quorate || exit 1
    printf '%s\n' "$2" >workflow.new && flush workflow.new && mv -f workflow.new workflow && rm -f reboot && flush .
elif cd /var/lib/quorate 2>/dev/null; then
    rm -f reboot reboot.new workflow workflow.new && flush .
fi
