#!/bin/sh
# Records docs/images/demo.svg: a parameter change on a running lab. Needs root and termtosvg.
#
#   make demo && scripts/record-demo.sh [LAB]
#
# QUORATE=PATH selects another build than target/release/quorate.
set -eu

# termtosvg runs this part in the terminal that it records.
if [ "${1:-}" = --play ]; then
    show() {
        printf '\033[32m$\033[0m \033[1m%s\033[0m\n' "$1"
        sleep 1
        # `plan` exits with 3 when it finds changes.
        sh -c "$1" || [ $? = 3 ]
        sleep 3
        printf '\033[H\033[2J'
    }
    show 'quorate status'
    printf '\033[2m# In quorate.yml, shared_buffers is now 512MB. PostgreSQL must restart for it.\033[0m\n'
    sed -i 's/^postgresql:$/&\n  parameters:\n    shared_buffers: 512MB/' quorate.yml
    show 'quorate plan'
    show 'quorate apply --yes'
    show 'quorate status'
    exit
fi

# The recorded commands must use the copy of the lab's inventory, never another cluster.
unset QUORATE_INVENTORY
script=$(realpath "$0")
cd "$(dirname "$script")/.."
project=$PWD
quorate=$(realpath "${QUORATE:-target/release/quorate}")
lab=$("$quorate" lab path --name "${1:-demo}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
install -m 600 "$lab/inventory.secrets.yml" "$work/quorate.secrets.yml"
cp "$lab/inventory.yml" "$work/quorate.yml"
cd "$work"
grep -q '^postgresql:$' quorate.yml || printf '\npostgresql:\n' >>quorate.yml

# Pauses are shortened to 4 s, and the spinner is sampled once a second to keep the file small.
PATH=${quorate%/*}:$PATH LC_ALL=C.UTF-8 TERM=xterm termtosvg "$project/docs/images/demo.svg" \
    --command "$script --play" --screen-geometry 110x30 --template window_frame \
    --min-frame-duration 1000 --max-frame-duration 4000
# Return the cluster to the lab's own inventory.
"$quorate" apply --yes -i "$lab/inventory.yml"
