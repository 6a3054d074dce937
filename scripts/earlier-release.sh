#!/bin/sh
# Prints the path of the program of an earlier commit, which is built once per machine: scripts/earlier-release.sh COMMIT
set -eu
cd "$(dirname "$0")/.."
commit=$(git rev-parse --verify "${1:?usage: scripts/earlier-release.sh COMMIT}^{commit}")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/releases
program=$cache/$commit/quorate
if [ ! -x "$program" ]; then
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    # With -m, the files are newer than any earlier build, which cargo could otherwise take for theirs.
    git archive "$commit" | tar -xmC "$source"
    # The releases share their compiled dependencies. Only the few crates that a release's Cargo.toml names are optimized.
    (cd "$source" && CARGO_INCREMENTAL=0 cargo build --locked --bin quorate --target-dir "$cache/target" \
        --config profile.dev.debug=false --config profile.dev.opt-level=0 --config 'profile.dev.package."*".opt-level=0') >&2
    install -D "$cache/target/debug/quorate" "$program.new"
    mv "$program.new" "$program"
fi
echo "$program"
