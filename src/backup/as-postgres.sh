# Arguments: a program and its own arguments. It runs as `postgres`, whose the backups are.
command -v "$1" >/dev/null || { echo "$1 is not installed on this host. Run \`quorate apply\` to set up backups." >&2; exit 3; }
exec setpriv --reuid=postgres --regid=postgres --init-groups "$@"
