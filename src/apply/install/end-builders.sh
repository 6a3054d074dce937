# Ends what a build has left that died: all processes of the account that builds, and its folders. The processes are known by their user's number:
# a process can hide its name.
builder=$(id -u quorate-build) tries=20
while left=$(grep -ls "^Uid:[[:space:]]${builder}[[:space:]]" /proc/[0-9]*/status | cut -d / -f 3) && [ -n "$left" ]; do
    # shellcheck disable=SC2086 # a list of numbers
    kill -9 $left 2>/dev/null
    [ $((tries -= 1)) != 0 ] || { echo "could not terminate these processes of the user quorate-build: $left" >&2; exit 1; }
done
rm -rf /var/tmp/quorate-build-* /opt/quorate-build-*
