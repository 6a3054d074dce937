#!/usr/bin/env bash
# Cargo's compiler for this workspace's own crates during the tests. It lints while it compiles, so no crate is processed twice.
# Most of the tests' time is spent in the library, so that one target is optimized. Cargo's profiles apply only to whole packages.
case " $* " in
*" --crate-type lib "*) set -- "$@" -C opt-level=1 ;;
esac
# This script needs bash, because dash drops variables such as CARGO_BIN_EXE_quorate-lab.
exec clippy-driver "$@" --deny warnings
