# Arguments: version, root of the result, system it is for, what it runs under (a path), length of the script that downloads,
# length of the recipe, then of each input: own:LENGTH (a text of ours), file:LENGTH (an archive whose sum was checked before it
# was sent) or order:LENGTH (where this host gets it from, and its sum).
# Standard input: that script, the recipe, then the inputs. Standard output: the built archive. What the build says goes to
# standard error. Ends with 97 when a download failed, here or in the recipe.
version=$1 root=$2 system=$3 interpreter=$4 fetch_length=$5 recipe_length=$6
shift 6
place=/var/tmp
# A build runs what it has made, and some hosts run nothing from there.
! findmnt -n -o OPTIONS -T "$place" | grep -qw noexec || place=/opt
[ "$(df -Pk "$place" | awk 'END { print $4 }')" -gt 1048576 ] || { echo "a build needs 1 GiB of free space in $place" >&2; exit 1; }
folder=$(mktemp -d "$place/quorate-build-XXXXXXXX") || exit 1
# If memory runs out, the compiler goes, and no server.
echo 1000 >/proc/self/oom_score_adj
trap 'rm -rf "$folder"' EXIT
# A shell that a signal ends would not run the line above.
trap 'exit 1' HUP INT PIPE TERM
head -c "$fetch_length" >"$folder/fetch.sh" || exit 1
head -c "$recipe_length" >"$folder/recipe.sh" || exit 1
mkdir "$folder/in"
n=0 more=
for input; do
    n=$((n + 1))
    head -c "${input#*:}" >"$folder/${input%%:*}-$n" || exit 1
    case $input in order:*) ;; *) mv "$folder/${input%%:*}-$n" "$folder/in/input-$n" || exit 1 ;; esac
    [ "$n" = 1 ] || more="$more $folder/in/input-$n"
done
mkdir "$folder/work" "$folder/out"
chmod 0755 "$folder" "$folder"/*
chmod 0644 "$folder"/in/* "$folder"/order-* 2>/dev/null
chown quorate-build: "$folder/in" "$folder/work" "$folder/out"
# What comes from outside is fetched and unpacked by that account; root reads no more of it than a listing.
as_builder() { setpriv --reuid=quorate-build --regid=quorate-build --init-groups "$@"; }
n=0
for input; do
    n=$((n + 1))
    case $input in own:*) continue ;; esac
    case $input in order:*)
        as_builder /bin/sh "$folder/fetch.sh" "$folder/order-$n" "$folder/in/input-$n" </dev/null >&2 || exit 97 ;;
    esac
    judge_archive "$folder/in/input-$n" source || exit 1
done
chown root: "$folder/in"
# Whoever asked holds this script's input open while it waits. When the input ends, nobody wants the result any more.
exec 3<&0
# No input for the build, and all that it says to standard error: standard output belongs to the archive. A session of its own
# can be ended whole. Whatever serves on this host comes first.
# shellcheck disable=SC2086 # a list of paths of ours, without blanks in them
setsid nice -n 10 setpriv --reuid=quorate-build --regid=quorate-build --init-groups \
    env QUORATE_ROOT="$root" QUORATE_BUILD="$system" QUORATE_INTERPRETER="$interpreter" QUORATE_FETCH="$folder/fetch.sh" \
    /bin/sh "$folder/recipe.sh" "$folder/in/input-1" "$version" "$folder/work" "$folder/out/out.tar.gz" $more \
    </dev/null >&2 3<&- &
build=$!
{ cat <&3; kill -s TERM -- "-$build"; } >/dev/null 2>&1 &
watch=$!
exec 3<&-
wait "$build" || {
    code=$?
    kill "$watch" 2>/dev/null
    [ "$code" = 97 ] || code=1
    exit "$code"
}
kill "$watch"
cat "$folder/out/out.tar.gz"
