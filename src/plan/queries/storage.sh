# The variable storage_directories lists postgresql.wal_dir and the tablespace locations of a database node, and storage_wal has the
# former. Their paths contain no blanks. Reads only.
storage_directory() {
    existing=$1
    while [ ! -e "$existing/" ]; do existing=${existing%/*}; done
    # This also triggers an automount.
    blocks=$(stat -f -c '%a %f %b %S' "$existing/.") || return 0
    mount_point=$(findmnt -rn -o TARGET -T "$existing/" | tail -n 1)
    [ -n "$mount_point" ] || return 0
    unmounted=-
    for target in $(findmnt --fstab -rn -o TARGET); do
        case $1/ in "$target"/*) mountpoint -q "$target" || unmounted=$target ;; esac
    done
    if [ "$1" = "${storage_wal-}" ]; then own='pg_wal*'; else own='PG_[1-9]*'; fi
    if [ -L "$1" ] || { [ -e "$1" ] && [ ! -d "$1" ]; }; then
        content=no_directory
    elif [ -n "$(find "$1" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name "$own" ! -name 'quorate.*' ! -name 'pgsql_tmp.quorate.*' -print -quit)" ]; then
        content=foreign
    elif [ -n "$(find "$1" -mindepth 2 -maxdepth 2 -path "$1/pg_wal*" -print -quit)$(find "$1" -mindepth 1 -maxdepth 1 -name 'PG_*')" ]; then
        content=database
    else
        content=empty
    fi
    echo "$mount_point $unmounted $content $blocks $1"
}
storage_survey() { for directory in ${storage_directories-}; do storage_directory "$directory"; done; }
storage_current_wal() {
    [ ! -e "$storage_data/global/pg_control" ] || readlink -- "$storage_data/pg_wal" || echo "$storage_data/pg_wal"
}
storage_data=$(sed -n "s/^  data_dir: '\(\/.*\)'$/\1/p" /etc/patroni/patroni.yml 2>/dev/null)
# pg_wal can be a link or a mount point even if the inventory sets no wal_dir.
[ -z "$storage_data" ] || section storage_wal_disk stat -f -c '%a %f %b %S %n' "$storage_data/pg_wal/."
if [ -n "${storage_directories-}" ]; then
    section storage storage_survey
    say storage_wal_dir "${storage_wal-}"
    section storage_wal storage_current_wal
    section storage_applied sed -n 's/^wal_dir=//p' /etc/patroni/storage
fi
