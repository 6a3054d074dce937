# Changes that a run took over from one that died, and did not come to, are the host's again when the lock is free: it puts them back in a minute.
release() {
    for held in /run/quorate/held/*; do
        unit=${held##*/}
        undo=/var/lib/quorate/undo/$unit/undo.sh timer=quorate-undo-${unit%.*}
        rm -f "$held"
        if [ -e "$undo" ] && ! systemctl is-active --quiet "$timer.timer" "$timer.service"; then
            systemd-run --quiet --collect --unit="$timer" --description="Rollback of an unconfirmed change to $unit" \
                --on-active=60 --timer-property=AccuracySec=500ms /bin/sh "$undo"
        fi
    done
}
