#!/bin/sh
# Everything that can be judged without running it: format, lints, documentation, shell scripts, Python, dependencies.
set -eu
cd "$(dirname "$0")/.."
# Links to what is private stay plain words in the library's documentation; in the source they lead somewhere.
export RUSTDOCFLAGS="${RUSTDOCFLAGS:-} -D warnings -A rustdoc::private_intra_doc_links"

scripts/setup.sh lint
cargo fmt --all --check
cargo clippy --locked --all-targets -- -D warnings
# `--all-targets` leaves out what a plain `cargo test` leaves out.
cargo clippy --locked --test lab -- -D warnings
cargo doc --locked --no-deps --lib

# Scripts that are run as they are.
shellcheck -x .ci/run scripts/*.sh packaging/*.sh benches/*.sh templates/build/*.sh tests/lab/drivers/*.sh tests/project/*.sh
# Scripts that are sent to a host as text and run by its /bin/sh. Functions and variables may come from a prelude.
# Excluded: `a= b=` for empty variables (1007), and unused named arguments (2034).
find src lab/src -name '*.sh' -print0 | xargs -0 shellcheck --shell=sh --severity=warning --exclude=SC1007,SC2034
scripts/lint-templates.sh
scripts/lint-python.sh
if command -v cargo-deny >/dev/null; then
    cargo deny --workspace --locked --offline check bans licenses sources
else
    echo "lint: cargo-deny is not installed, so deny.toml was not checked" >&2
fi
