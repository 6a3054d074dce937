# Arguments: a command. It runs as root, whoever logged in. At a terminal, sudo asks for a password by itself.
[ -O /proc/1 ] || if [ -t 0 ]; then
    set -- sudo "$@"
elif sudo -n timeout 9 true 2>/dev/null; then
    set -- sudo -n "$@"
else
    echo "sudo requires a password on this host; run the command at a terminal, without redirecting its input or output" >&2
    exit 1
fi
exec "$@"
