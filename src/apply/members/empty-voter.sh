# Arguments: etcd's data folder, `removed` if the others have taken the member out, and what else of it is to stop. What a start without data has
# left there goes. What has a log is an error; that of a removed member, which no cluster takes any more, is set aside. Before this stand the
# functions of account.sh.
folder=$1 state=$2
shift 2
systemctl stop etcd "$@"
for log in "$folder"/member/wal/*.wal; do
    [ -e "$log" ] || break
    [ "$state" = removed ] || { echo "refusing to replace this etcd member because it still has data: $log" >&2; exit 1; }
    as etcd rm -rf "$folder/removed" && as etcd mv -T "$folder/member" "$folder/removed"
    break
done
as etcd rm -rf "$folder/member"
