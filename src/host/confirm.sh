# Argument: unit. Its change stays: disarms the timer, forgets what was kept.
undo=/var/lib/quorate/undo/$1 timer=quorate-undo-${1%.*}
mkdir -p /run/quorate && exec 9>>"/run/quorate/undo-$1.lock" && flock -w 60 9 || exit 1
if [ ! -d "$undo" ]; then
    [ ! -e "/run/quorate/undone/$1" ] || { echo "the host rolled back the change to $1 before quorate could confirm it" >&2; exit 92; }
    exit 0
fi
# The service too: it may wait for our lock.
systemctl stop "$timer.timer" "$timer.service" 2>/dev/null
gone=${undo%/*}/.gone-$1
rm -rf "$gone" && mv -T "$undo" "$gone" && rm -rf "$gone"
