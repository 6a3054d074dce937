# Arguments: the address of EPEL, and a requirement such as `hdf5` or `libssh2 >= 1.9`. Sets EPEL up as its own instructions say, unless a
# repository of the host already meets the requirement.
base=$1 requirement=$2
trap '' HUP INT PIPE TERM
umask 022
log=$(mktemp -p /run) || exit 1
trap 'rm -f "$log"' EXIT
run() { dnf -y ${QUORATE_CA:+--setopt=sslcacert="$QUORATE_CA"} "$@" </dev/null >"$log" 2>&1; }
[ ! -e /etc/yum.repos.d/epel.repo ] || exit 0
run -q repoquery --available --whatprovides "$requirement" && grep -q "^${requirement%% *}-" "$log" && exit 0
# shellcheck source=/dev/null
major=$(. /etc/os-release && echo "${VERSION_ID%%.*}")
transaction install "$base/epel-release-latest-$major.noarch.rpm" && {
    # The host's own updates go on where EPEL can't be reached: by a proxy that only quorate was told of.
    file=/etc/yum.repos.d/epel.repo
    sed 's/^\[.*\]$/&\nskip_if_unavailable=1/' "$file" >"$file.new" && sync -d "$file.new" && mv -f "$file.new" "$file"
    exit
}
code=$?
tail -n 20 "$log" >&2
# Some hosts demand a signature of single packages too.
! grep -q 'Public key' "$log" || echo "To trust this package repository, run \`rpm --import $base/RPM-GPG-KEY-EPEL-$major\` on the host." >&2
exit "$code"
