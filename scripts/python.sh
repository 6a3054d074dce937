#!/bin/sh
# Prints the path of the oldest or the newest Python that the node program supports. Fails if that version is not installed.
#
#   scripts/python.sh oldest|newest [--install]    with --install, a missing version is installed with micromamba
set -eu
cd "$(dirname "$0")/.."

case ${1:-} in
oldest) version=3.9 ;;
newest) version=$(cat .python-version) ;;
*)
    echo "usage: scripts/python.sh oldest|newest [--install]" >&2
    exit 2
    ;;
esac
directory=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/python-$version

# A version manager puts a program of this name on the PATH even if it does not select that version, so each candidate is run.
print_path() {
    for program in "python$version" "$directory/bin/python$version"; do
        "$program" -c 'import sys; print(sys.executable)' 2>/dev/null && return
    done
    return 1
}

print_path && exit
if [ "${2:-}" = --install ] && command -v micromamba >/dev/null; then
    echo "setup: installing Python $version in $directory" >&2
    micromamba create -qy -p "$directory" -c conda-forge "python=$version" >&2
    print_path && exit
fi
echo "the tests need Python $version. Put python$version on the PATH, or install micromamba and run \`make setup\`." >&2
exit 1
