# Simulates an installation with dnf's library. Follows forecast.sh, which describes the arguments and the output.
# shellcheck disable=SC2154 # `program` prints dnf_forecast.py; forecast.sh sets $scratch; rhel-repositories.sh sets $more
python=$(sed -n '1s/^#![[:space:]]*\([^[:space:]]*\).*/\1/p' "$(command -v dnf)")
mkdir "$scratch/cache" "$scratch/repos" || exit 1
# rhel-local.sh sets it for a bundle.
folder=${folder-}
# With a copy of the host's metadata, only what has changed is downloaded.
[ -n "$folder" ] || (cd /var/cache/dnf && find . -name packages -prune -o -type f ! -name '*.pid' -exec cp -p --parents -t "$scratch/cache" {} +)
more=${more-}
more=${more%% *}
timeout 240 "$python" -c "$(program)" "$scratch" "$folder" "${more#--enablerepo=}" "$@" </dev/null
code=$?
[ "$code" = 124 ] || exit "$code"
echo "unreachable timeout (240 s)"
