#!/bin/sh
# Checks the format, the Rust code, shell scripts, Python and the dependencies.
set -eu
cd "$(dirname "$0")/.."

scripts/setup.sh lint
cargo fmt --all --check
# clippy runs as the compiler of the tests.
scripts/cargo.sh test --no-run --quiet --bench scale

# Scripts that are run as they are.
shellcheck -x .ci/run scripts/*.sh packaging/*.sh benches/*.sh templates/build/*.sh tests/lab/drivers/*.sh tests/lab/hardened/*.sh \
    tests/lab/shards/adoption/*.sh
# Scripts that are sent to a host as text and run by its /bin/sh. Functions and variables may come from a prelude.
# Excluded: `a= b=` for empty variables (1007), and unused named arguments (2034).
find src lab/src -name '*.sh' -print0 | xargs -0 shellcheck --shell=sh --severity=warning --exclude=SC1007,SC2034
scripts/lint-templates.sh
scripts/lint-python.sh
# scripts/setup.sh installs cargo-deny here. The check reads the dependencies of all systems, so it may have to download some.
PATH=$PATH:${XDG_CACHE_HOME:-$HOME/.cache}/quorate/deny/bin
cargo deny --log-level error --workspace --locked check bans licenses sources
