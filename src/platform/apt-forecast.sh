# Simulates an installation with apt. Follows forecast.sh, which describes the arguments and the output.
# shellcheck disable=SC2154,SC2086 # forecast.sh sets $scratch; $only is a list of options
base= server= marker=
[ "$1" = 0 ] || base=$2 server=$3 marker=$4
shift $((1 + 3 * $1))
# debian-local.sh sets it for a bundle.
only=${only:-}
simulate() { apt-get -q $only --simulate --no-install-recommends install -- "$@" </dev/null >"$scratch/log" 2>&1; }
# Whether a repository of the host provides the package of the new repository. The installation does not add that repository then.
is_offered() {
    [ -n "$base" ] || return 0
    apt-cache $only policy "$server" | grep -q "^  Candidate: [^(].*$marker" &&
        apt-cache $only madison "$server" | grep -q "^[^|]*|[^|]*${marker}[^|]*|.* Packages"
}
has_recent_lists() { [ -n "$(find /var/lib/apt/lists -maxdepth 1 -name partial -mtime -1)" ]; }
update() {
    timeout 60 apt-get -q $only -o APT::Sandbox::User=root -o Acquire::Retries=0 -o Acquire::http::Timeout=10 \
        -o Acquire::https::Timeout=10 update </dev/null >"$scratch/update" 2>&1 || echo "E: apt-get update failed" >>"$scratch/update"
}
# Updates a copy of the package lists.
refresh() {
    mkdir -p "$scratch/lists/partial" "$scratch/sources" || exit 1
    find /var/lib/apt/lists -maxdepth 1 -type f ! -name lock -exec cp -p -t "$scratch/lists" {} +
    find -L /etc/apt/sources.list.d -maxdepth 1 -type f -exec cp -t "$scratch/sources" {} +
    # These hooks would record an update of the host's own lists.
    printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke Post-Invoke-Success Post-Invoke-Stats >"$scratch/apt.conf"
    only="-c $scratch/apt.conf -o Dir::State::Lists=$scratch/lists -o Dir::Etc::SourceParts=$scratch/sources
     -o Dir::Cache::pkgcache=$scratch/cache -o Dir::Cache::srcpkgcache= -o Acquire::Languages=none"
    update
    if ! is_offered && ! grep -qrsF -- "$base" /etc/apt/sources.list "$scratch/sources"; then
        # The signing key is not installed yet. Only names and versions are read from this list.
        # shellcheck source=/dev/null
        printf 'deb [trusted=yes] %s %s-pgdg main\n' "$base" "$(. /etc/os-release && echo "$VERSION_CODENAME")" \
            >"$scratch/sources/quorate-forecast.list"
        update
        # PGDG moves a release that has reached its end of life to another server.
        if grep -A 1 '^Err:.*-pgdg ' "$scratch/update" | grep -q '^ *404 ' && [ "${base#*://apt.postgresql.org/}" != "$base" ]; then
            sed -i 's#://apt\.#://apt-archive.#' "$scratch/sources/quorate-forecast.list"
            update
        fi
    fi
    sed -n 's/^W: \(Failed to fetch \)/unreachable \1/p; s/^E: /unreachable /p' "$scratch/update" | head -n 1
}
if [ -n "$only" ]; then
    simulate "$@"
elif ! { has_recent_lists && is_offered && simulate "$@"; }; then
    refresh
    simulate "$@"
fi || {
    # A virtual package has no candidate either, but apt can install it if it has one provider.
    for package; do
        apt-cache $only policy "$package" | grep -q '^  Candidate: [^(]' || apt-get -qq $only --simulate install -- "$package" >/dev/null 2>&1 ||
            echo "absent $package"
    done
    echo "unresolved $(grep -E '^E: |Depends: |Conflicts: |Breaks: ' "$scratch/log" | head -n 3 | tr -s ' \n' ' ')"
    exit 0
}
# `Inst libc6 [2.36-9] (2.36-9+deb12u7 Debian:12/stable [amd64])`; a new package has no brackets after its name.
sed -n 's/^Inst \([^ ]*\) \(\[\([^]]*\)\] \)\{0,1\}(\([^ ]*\) .*/install \1 \4 \3/p' "$scratch/log"
echo "done"
