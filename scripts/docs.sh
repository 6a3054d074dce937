#!/bin/sh
# Builds the manual as a web site in target/book. Uses the mdbook on PATH, or compiles one into the user's cache.
set -eu
cd "$(dirname "$0")/.."
version=0.5.2
cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/mdbook-$version
PATH=$PATH:$cache/bin

if ! command -v mdbook >/dev/null; then
    echo "docs: compiling mdBook $version into $cache (only once; takes a few minutes)"
    cargo install mdbook --version "$version" --locked --debug --no-default-features --features search --root "$cache"
fi
mdbook build
echo "docs: open target/book/index.html in a browser"
