# Arguments: a program and its own arguments. It runs as `postgres`, whose the backups are, for as long as somebody waits for it: whoever asked
# holds this script's input open.
command -v "$1" >/dev/null || { echo "$1 is not installed on this host. Run \`quorate apply\` to set up backups." >&2; exit 3; }
exec 3<&0
# A session of its own can be ended whole.
setsid setpriv --reuid=postgres --regid=postgres --init-groups "$@" </dev/null 3<&- &
program=$!
{ cat <&3; kill -s TERM -- "-$program"; } >/dev/null 2>&1 &
watch=$!
exec 3<&-
wait "$program"
code=$?
kill "$watch" 2>/dev/null
exit "$code"
