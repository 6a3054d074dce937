# Starts the node program with the first suitable Python. Arguments: the start-up code, the size of the compressed sources, which
# follow on standard input, and the subcommand with its arguments. Exit code 94 means that no Python is suitable.
# RHEL 8 maintains Python 3.12, but not its earlier versions.
start_up=$1
shift
for python in /usr/bin/python3 /usr/bin/python3.12 /usr/bin/python3.[1-9][0-9] /usr/bin/python3.9; do
    [ -x "$python" ] || continue
    "$python" -I -S -B -X utf8 -c "$start_up" quorate-node "$@"
    code=$?
    [ $code = 94 ] || exit $code
done
exit 94
