# The other arguments: packages. Nothing is asked, nothing merely recommended comes along. Follows rhel-transaction.sh.
# When the line to us breaks, this goes on to its end instead of leaving packages half unpacked; so nothing is written to it before.
trap '' HUP INT PIPE TERM
# shellcheck disable=SC2154 # set above
log=$folder/.dnf/log
run() {
    dnf -y --setopt=reposdir=/dev/null --repofrompath="quorate-bundle,file://$folder" --setopt=quorate-bundle.module_hotfixes=1 \
        --nogpgcheck --setopt=repo_gpgcheck=0 --disableexcludes=all --disableplugin=subscription-manager --disableplugin=product-id \
        --setopt=cachedir="$folder/.dnf" --setopt=install_weak_deps=False "$@" </dev/null >"$log" 2>&1
}
transaction install -- "$@" || failed
repair_python "$@"
