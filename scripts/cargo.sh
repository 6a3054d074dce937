#!/usr/bin/env bash
# Runs a cargo command on all test targets, with clippy as the compiler: scripts/cargo.sh test --no-run
set -eu
cd "$(dirname "$0")/.."
# scripts/setup.sh installs cargo-nextest here.
PATH=$PATH:${XDG_CACHE_HOME:-$HOME/.cache}/quorate/nextest/bin
# This is no environment variable, because some tests run cargo themselves.
wrapper="build.rustc-workspace-wrapper='$PWD/scripts/clippy-rustc.sh'"
command=("$1")
[[ $1 != nextest ]] || command+=("$2")
shift "${#command[@]}"
exec cargo "${command[@]}" --locked --config "$wrapper" --lib --bins --test offline --test lab "$@"
