#!/bin/sh
# Applies Debian's patches to upstream's archive. quorate appends haproxy.sh, which builds the result.
#
#   haproxy-patches.sh SOURCE.tar.gz VERSION WORKDIR OUT.tar.gz DEBIAN.tar.xz
#
# The caller has verified the checksums of both archives.
set -eu
mkdir "$3/patched" "$3/patched/haproxy" "$3/build"
tar -xf "$1" -C "$3/patched/haproxy" --strip-components=1 --no-same-owner
tar -xf "$5" -C "$3/patched" --no-same-owner
grep '^[^#]' "$3/patched/debian/patches/series" >"$3/series"
while read -r name; do
    patch --batch --silent --fuzz=0 -p1 -d "$3/patched/haproxy" <"$3/patched/debian/patches/$name"
done <"$3/series"
tar -cf "$3/patched.tar" -C "$3/patched" haproxy
set -- "$3/patched.tar" "$2" "$3/build" "$4"
