# Unpacks beside its place and renames, so that a root is whole or absent; the sum is the mark that it is whole. Before that the archive is
# judged, and the program run once: one that lacks a library here must not be found out when it serves. Ends with 93 for what is not fit
# for this host. Arguments: root, sum, system, then the program and its arguments, below the root. Standard input: the archive. Before this
# stands the function of archive.sh.
root=$1 sum=$2 system=$3
shift 3
new="$root.new-$$"
mkdir -p "${root%/*}" && chmod 0755 "${root%/*}" && rm -rf "$new" && mkdir -m 0755 "$new" || exit 1
trap 'rm -rf "$new"' EXIT
cat >"$new/.archive" || exit 1
[ "$(sha256sum <"$new/.archive")" = "$sum  -" ] || { echo "the upload of the archive is incomplete or corrupt: checksum mismatch" >&2; exit 1; }
judge_archive "$new/.archive" built || exit 93
umask 022
tar -xzf "$new/.archive" -C "$new" --no-same-owner && rm "$new/.archive" || exit 1
built=$(cat "$new/.quorate-build") || exit 93
[ "$built" = "$system" ] || { echo "the program was built for $built, but this host runs $system" >&2; exit 93; }
# A virtual environment works with one minor version of Python, and /usr/bin/python3 can change to another.
for library in "$new"/lib/python3.*; do
    python=/usr/bin/${library##*/}
    if [ -f "$new/pyvenv.cfg" ] && [ -x "$python" ] && [ "$(readlink "$new/bin/python3")" != "${python##*/}" ]; then
        ln -sfn "$python" "$new/bin/python3" || exit 1
    fi
done
# Tried by nobody: as root it could do anything before a plan's first restart.
nobody() { if [ -O /proc/1 ]; then setpriv --reuid=65534 --regid=65534 --clear-groups "$@"; else "$@"; fi; }
(cd "$new" && PYTHONDONTWRITEBYTECODE=1 nobody timeout 60 "$@" </dev/null) >"$new/.said" 2>&1 || {
    echo "$* does not run on this host:" >&2
    tail -n 10 "$new/.said" >&2
    exit 93
}
rm -f "$new/.said"
printf '%s\n' "$sum" >"$new/.quorate-sum"
# An interrupted run must not lose the only evidence that the host has changed its release.
former=/var/lib/quorate/former-build
if [ -f "$root/pyvenv.cfg" ] && [ ! -s $former ] && [ "$(cat "$root/.quorate-build")" != "$system" ]; then
    cp "$root/.quorate-build" $former && flush $former "${former%/*}" || exit 1
fi
# After a power cut, the checksum must not mark empty files as complete.
flush_tree "$new" && rm -rf "$root" && mv "$new" "$root" && flush "${root%/*}"
