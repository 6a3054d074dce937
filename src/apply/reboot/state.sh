# Prints the boot id and the state of systemd. If there is a record of a rolling reboot, also prints its age in seconds and its content.
record=/var/lib/quorate/reboot
cat /proc/sys/kernel/random/boot_id || exit 1
printf '%s\n' "$(systemctl is-system-running 2>/dev/null)"
written=$(stat -c %Y "$record" 2>/dev/null) || exit 0
echo "$(($(date +%s) - written))"
cat "$record"
