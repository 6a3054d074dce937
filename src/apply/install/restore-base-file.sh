# Restores postgresql.base.conf from the copy that Patroni keeps, and reloads a running server. Without a usable copy, the file is left
# empty. Arguments: the data directory, and the directory of PostgreSQL's programs. Only postgres writes to its own directory.
# shellcheck disable=SC2016 # The inner shell expands the variables.
cd / && setpriv --reuid=postgres --regid=postgres --init-groups sh -c '
    file=$1/postgresql.base.conf
    umask 077
    if [ -r "$file.backup" ] && ! grep -q "^include .postgresql.base.conf" "$file.backup"; then cat "$file.backup"; fi >"$file.new" &&
        chmod --reference="$1/PG_VERSION" "$file.new" && sync -d "$file.new" && mv -fT "$file.new" "$file" || exit 1
    ! "$2/pg_ctl" status -D "$1" >/dev/null || "$2/pg_ctl" reload -s -D "$1"
' sh "$@"
