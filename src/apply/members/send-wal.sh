# Argument: PostgreSQL's data folder. What a leader has not archived when it hands over, a timer sends later: it is sent now, before that stops for
# good. Where the timer was stopped already, by a run that died or by somebody, nothing is waited for.
lacks() {
    for file in "$1"/pg_wal/archive_status/*.ready "$1".unarchived-wal/[0-9A-F]* /var/lib/pgbackrest/unarchived-wal/[0-9A-F]*; do
        [ ! -e "$file" ] || return 0
    done
    return 1
}
systemctl is-active --quiet quorate-backup.timer || exit 0
# The first start may only wait for the end of one that was under way.
for _ in 1 2; do
    lacks "$1" || exit 0
    systemctl start quorate-backup.service
done
lacks "$1" || exit 0
echo "could not archive WAL that exists only on this host; run \`journalctl -u quorate-backup -n 20 --no-pager\` on this host to see why" >&2
echo "to remove the node anyway and accept a gap in the WAL archive, first run \`systemctl stop quorate-backup.timer\` on this host" >&2
exit 1
