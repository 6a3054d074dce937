# Argument: a file of secrets. Opens it in the user's editor, whose backup files nobody else may read.
umask 077
editor=${VISUAL:-${EDITOR:-}}
[ -n "$editor" ] || [ -t 0 ] || { echo "no terminal is available, and EDITOR is not set" >&2; exit 1; }
eval "exec ${editor:-vi} \"\$1\""
