#!/bin/sh
# Fetches and builds the applications with a pool, as their lock files say, once per machine; prints the folder where they are.
set -eu
cd "$(dirname "$0")"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/drivers

missing=
for program in go node npm javac mvn python3; do
    command -v "$program" >/dev/null || missing="$missing $program"
done
python3 -m pip --version >/dev/null 2>&1 || missing="$missing pip"
if [ -n "$missing" ]; then
    echo "drivers: this machine lacks$missing; \`scripts/setup.sh full\` installs what is missing" >&2
    exit 1
fi

# Of the interpreters too: a library may be built for one release of Python alone.
key=$({
    find . -type f | LC_ALL=C sort | xargs sha256sum
    go version
    node --version
    python3 --version
} | sha256sum | cut -c 1-16)
built=$cache/$key
mkdir -p "$cache"
# Two tests may need the programs at the same time.
exec 9<"$cache"
flock 9
if [ ! -d "$built" ]; then
    # Older ones too: no test asks for them again.
    rm -rf "${cache:?}"/*
    part=$cache/part.$$
    trap 'rm -rf "$part"' EXIT
    cp -R . "$part"
    # What they say is of use only if they fail.
    {
        (cd "$part/pgxpool" && CGO_ENABLED=0 go build -mod=readonly -buildvcs=false -o pool .)
        (cd "$part/node-postgres" && npm ci --ignore-scripts --no-audit --no-fund)
        (cd "$part/hikaricp" && mvn -B -q dependency:copy-dependencies -DoutputDirectory=libraries)
        # Beside the program, where Python looks first.
        (cd "$part/python" && python3 -m pip install -q --require-hashes --only-binary :all: --target . -r requirements.txt)
    } >&2
    mv "$part" "$built"
fi
echo "$built"
