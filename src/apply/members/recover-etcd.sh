# Argument: etcd's data folder. Its member goes on without the others: it keeps all data, and forgets who else voted. What it had is copied
# before. Before this stand the functions of account.sh.
data=$1
set -- "$data"/member/wal/*.wal
[ -e "$1" ] || { echo "$data contains no etcd data" >&2; exit 1; }
systemctl stop etcd || exit 1
if ! { as etcd rm -rf "$data/before-recovery" && as etcd cp -a "$data/member" "$data/before-recovery"; }; then
    as etcd rm -rf "$data/before-recovery"
    systemctl start --no-block etcd
    echo "could not copy etcd's data to $data/before-recovery; nothing was changed" >&2
    exit 1
fi
# Its unit reads this file at the next start. No later one may: it would forget who has joined since.
trap 'rm -f /run/quorate/etcd-joins' EXIT
trap 'exit 1' HUP INT PIPE TERM
mkdir -p /run/quorate && echo ETCD_FORCE_NEW_CLUSTER=true >/run/quorate/etcd-joins || exit 1
systemctl reset-failed etcd 2>/dev/null
systemctl start etcd
