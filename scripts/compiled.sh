#!/bin/sh
# The compiled dependencies, kept once per machine: a fresh clone with the same lock file, compiler and profile need not compile them again.
#
#   scripts/compiled.sh take    before the first build: puts them into target/, if there is none yet and the machine has them
#   scripts/compiled.sh keep    after the tests were built: keeps them, if the machine has not
#
# Cargo judges each of them by its own fingerprint, as if it had compiled it here. Nothing of this project's own is kept.
set -eu
cd "$(dirname "$0")/.."
cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/compiled
# Of the lock file only what comes from elsewhere: a package of our own changes no dependency.
key=$({ rustc -vV; awk -v RS= '/\nsource = /' Cargo.lock; sed -n '/^\[profile/,/^$/p' Cargo.toml; echo "${RUSTFLAGS:-}"; } | sha256sum | cut -c 1-16)
kept=$cache/$key.tar

case ${1:-} in
take)
    [ ! -e target/debug ] && [ -f "$kept" ] || exit 0
    # What was cut or changed since is no help, and no harm.
    if ! (cd "$cache" && sha256sum --quiet --check "$key.sum") >/dev/null 2>&1; then
        echo "compiled: $kept has a wrong checksum and will be rebuilt"
        rm -f "$kept"
        exit 0
    fi
    mkdir -p target/debug
    tar -C target/debug -xf "$kept" || rm -rf target/debug
    ;;
keep)
    [ -d target/debug/build ] && [ ! -f "$kept" ] || exit 0
    mkdir -p "$cache"
    # One at a time: of the others no clone is likely to ask again.
    rm -f "$cache"/*.tar "$cache"/*.sum
    part=$cache/part.$$
    trap 'rm -f "$part"' EXIT
    tar -C target/debug --anchored --exclude='build/quorate*' -cf "$part" build
    mv "$part" "$kept"
    (cd "$cache" && sha256sum "$key.tar" >"$key.sum")
    ;;
*)
    echo "usage: scripts/compiled.sh take|keep" >&2
    exit 2
    ;;
esac
