#!/bin/sh
# Renders the script templates and runs shellcheck on the result.
set -eu
cd "$(dirname "$0")/.."

# These templates are older than this check. Remove one from the list when it is rewritten, and never add one.
exempt="etcd/etcdctl etcd/quorate-member keepalived/quorate-check patroni/patronictl
    ufw/ufw"

rendered=$(mktemp -d)
trap 'rm -rf "$rendered"' EXIT
# The tests' binary is used, because `cargo build` would compile the dependencies again with other features.
scripts/cargo.sh test --no-run --quiet
for inventory in inventories/minimal.yml tests/inventories/all-scripts.yml; do
    "${CARGO_TARGET_DIR:-target}/debug/quorate" render -i "$inventory" --output "$rendered/$(basename "$inventory")" >/dev/null
done

# scripts/lint.sh checks templates/build/, whose scripts are not rendered.
grep -rlE '^#!.*sh$' templates --exclude-dir=build | while read -r template; do
    case " $(echo "$exempt" | tr '\n' ' ')" in *" ${template#templates/} "*) continue ;; esac
    if [ -z "$(find "$rendered" -type f -name "${template##*/}")" ]; then
        echo "lint: no inventory renders $template; extend tests/inventories/all-scripts.yml" >&2
        exit 1
    fi
    find "$rendered" -type f -name "${template##*/}" -exec shellcheck {} +
done
