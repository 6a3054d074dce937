#!/bin/sh
# Removes the labs that the tests, the benches and, if it is named, the demo make, and no other.
set -u
cd "$(dirname "$0")/.." || exit 1
for lab in target/debug/quorate-lab target/release/quorate-lab; do
    [ -x "$lab" ] && break
done
[ -x "$lab" ] || exit 0
labs=/var/lib/quorate-lab
said=$(mktemp)
# A lab goes only after its copies, and those may have copies too.
for _ in 1 2 3 4; do
    left=
    for name in $(cd "$labs" 2>/dev/null && ls -d suite-* 2>/dev/null) bench "$@"; do
        [ ! -e "$labs/$name" ] || "$lab" down --name "$name" 2>"$said" || left="$left $name"
    done
    [ -n "$left" ] || break
done
[ -z "$left" ] || cat "$said" >&2
rm -f "$said"
[ -z "$left" ]
