# Builds one program, as a job. Arguments: the version, the installation directory, the target system, the interpreter's path, the
# size of fetch.sh, the size of the recipe, and one word for each input: own:SIZE (a text of quorate), file:SIZE (an archive with a
# verified checksum) or order:SIZE (the checksum and URLs of a file that this host downloads).
# Standard input: fetch.sh, the recipe, then the inputs. Standard output: the built archive. Standard error: the build's messages.
# The exit code is 97 if a download failed, here or in the recipe.
version=$1 root=$2 system=$3 interpreter=$4 fetch_length=$5 recipe_length=$6
shift 6
place=/var/tmp
# A build runs what it has made, and some hosts run nothing from there.
! findmnt -n -o OPTIONS -T "$place" | grep -qw noexec || place=/opt
[ "$(df -Pk "$place" | awk 'END { print $4 }')" -gt 1048576 ] || { echo "a build needs 1 GiB of free space in $place" >&2; exit 1; }
folder=$(mktemp -d "$place/quorate-build-XXXXXXXX") || exit 1
# If memory runs out, the compiler goes, and no server.
echo 1000 >/proc/self/oom_score_adj
reporter=
trap 'kill "$reporter" 2>/dev/null; rm -rf "$folder"' EXIT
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
# report PHASE: reports the size of the directory as the job's progress from now on. Recipes print nothing while they compile.
report() {
    kill "$reporter" 2>/dev/null
    echo "$1" >>"${QUORATE_PROGRESS:?}"
    while sleep 10; do echo "$1 $(as_builder du -sb "$folder" | cut -f 1)"; done >>"$QUORATE_PROGRESS" 2>/dev/null &
    reporter=$!
}
report download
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
report build
# The services on this host have priority over the build.
# shellcheck disable=SC2086 # a list of paths without blanks
as_builder nice -n 10 \
    env QUORATE_ROOT="$root" QUORATE_BUILD="$system" QUORATE_INTERPRETER="$interpreter" QUORATE_FETCH="$folder/fetch.sh" \
    /bin/sh "$folder/recipe.sh" "$folder/in/input-1" "$version" "$folder/work" "$folder/out/out.tar.gz" $more </dev/null >&2 ||
    exit $(($? == 97 ? 97 : 1))
cat "$folder/out/out.tar.gz"
