#!/bin/sh
# Fails unless a program can run with only this version of glibc: packaging/check-glibc.sh VERSION PROGRAM
set -eu
limit=${1:?usage: packaging/check-glibc.sh VERSION PROGRAM} program=${2:?usage: packaging/check-glibc.sh VERSION PROGRAM}

die() { echo "dist: $program $*" >&2; exit 1; }

report=$(LC_ALL=C readelf --wide --dynamic --version-info "$program") || die "is not an ELF program"
for library in $(echo "$report" | sed -n 's/.*(NEEDED).*\[\(.*\)\]$/\1/p'); do
    case $library in
    libc.so.6 | libm.so.6 | libdl.so.2 | libpthread.so.0 | librt.so.1 | libutil.so.1 | ld-linux-*) ;;
    *) die "needs $library, which is not part of glibc" ;;
    esac
done
# A name that is not a number, such as GLIBC_ABI_DT_RELR, sorts last and is rejected too.
newest=$(echo "$report" | sed -n 's/.*Name: GLIBC_\([^ ]*\) .*/\1/p' | sort -V | tail -n 1)
[ -n "$newest" ] || die "has no glibc symbol versions"
[ "$(printf '%s\n' "$newest" "$limit" | sort -V | tail -n 1)" = "$limit" ] || die "needs GLIBC_$newest, but must run on glibc $limit"
echo "dist: $program needs glibc $newest"
