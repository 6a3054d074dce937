#!/bin/sh
# Lists the files, programs and units that an undo must restore, with their owners, modes and checksums.
{
    find /etc/patroni* /etc/etcd /etc/default/etcd /etc/haproxy /etc/keepalived /etc/postgresql /etc/ssl/database \
        /usr/local/bin /usr/local/sbin ! -type d
    find /etc/systemd/system ! -type d | grep -E 'etcd|patroni|haproxy|keepalived|postgresql|quorate'
    find /var/lib/pgsql/*/data /var/lib/postgresql/*/main -maxdepth 1 -name '*.conf'
} 2>/dev/null | sort | while read -r file; do
    # Patroni rewrites these files.
    case $file in
    *.backup | */patroni.dynamic.json) continue ;;
    */postgresql.conf) [ ! -e "${file%.conf}.base.conf" ] || continue ;;
    esac
    echo "$(stat -c '%N %a %U:%G' "$file") $(sha256sum <"$file")"
done
for unit in etcd patroni haproxy keepalived postgresql; do
    echo "$unit $(systemctl is-enabled $unit 2>/dev/null) $(systemctl is-active $unit)"
done
