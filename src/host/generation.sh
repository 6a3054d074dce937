# Arguments: number, sizes of record.json, inventory.yml and dcs.json on standard input, how many are kept; then the paths of
# the live files.
all=/var/lib/quorate/generations number=$1 new=$all/.new-$1 kept=$5
fail() { rm -rf "$new"; echo "$1" >&2; exit 1; }
rm -rf "$all"/.new-* "$all"/.old-* && mkdir -p "$new/files" && chmod 0700 "$all" || exit 1
head -c "$2" >"$new/record.json" && head -c "$3" >"$new/inventory.yml" && head -c "$4" >"$new/dcs.json" || fail "could not write to $new; is its file system full?"
[ "$(cat "$new/record.json" "$new/inventory.yml" "$new/dcs.json" | wc -c)" = "$(($2 + $3 + $4))" ] || fail "the upload of the generation is incomplete"
shift 5
# The paths become relative, so that both GNU's program and the Rust one create their directories below the target.
for path; do
    set -- "$@" "${path#/}"
    shift
done
[ $# = 0 ] || (cd / && cp -p --parents -- "$@" "$new/files") || fail "could not copy the configuration files into the generation"
(cd "$new/files" && find . -type f -exec sha256sum {} + | sed 's/  \./  /') >"$new/sums" || fail "could not write to $new; is its file system full?"
flush_tree "$new" || fail "could not sync $new to disk"
if [ -e "$all/$number" ]; then mv -T "$all/$number" "$all/.old-$number" || fail "could not replace $all/$number"; fi
mv -T "$new" "$all/$number" && ln -sfn "$number" "$all/.current.new" && mv -fT "$all/.current.new" "$all/current" || exit 1
flush "$all"
# From here on this generation says what was set.
rm -f /var/lib/quorate/begun /var/lib/quorate/written /var/lib/quorate/former-build
rm -rf "$all"/.old-*
cd "$all" || exit 1
after_newest() { printf '%s\n' [0-9]* | sort -rn | tail -n "+$(($1 + 1))"; }
# An older generation keeps only its inventory and its record, so that an outdated copy of the inventory is recognized. The checksums
# of the roles' passwords are useless without the salt.
for old in $(after_newest "$kept"); do
    [ "$old" != "$number" ] || continue
    mkdir -p earlier && rm -rf "earlier/$old" && mv "$old" earlier/ && sed -i 's/"salt":"[^"]*"/"salt":""/' "earlier/$old/record.json"
    rm -rf "$old"
done
cd earlier 2>/dev/null || exit 0
# shellcheck disable=SC2046 # a list of numbers
rm -rf ./*/files ./*/sums ./*/dcs.json $(after_newest $((50 - kept)))
