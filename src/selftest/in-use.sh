# Prints one line for each sign of a cluster on this host, whether quorate installed it or not. Changes nothing.
if [ -e /var/lib/quorate/cluster ]; then
    echo "cluster $(head -n 1 /var/lib/quorate/cluster)"
    exit 0
fi
for file in /proc/[0-9]*/comm; do
    { read -r name <"$file"; } 2>/dev/null || continue
    case $name in postgres | postmaster | etcd | patroni) echo "process $name" ;; esac
done
# quorate would overwrite these files, and delete them at the end.
for file in /etc/patroni/patroni.yml /etc/etcd/etcd.env /etc/pgbackrest/pgbackrest.conf; do
    [ ! -e "$file" ] || echo "file $file"
done
# These two are accepted only as a package has installed them.
for file in /etc/haproxy/haproxy.cfg /etc/keepalived/keepalived.conf; do
    [ -e "$file" ] || continue
    packaged=$({
        # shellcheck disable=SC2016 # a field of dpkg-query
        dpkg-query -W -f '${Conffiles}\n' | awk -v file="$file" '$1 == file {print $2}'
        rpm -qf --dump "$file" | awk -v file="$file" '$1 == file {print $4}'
    } 2>/dev/null | head -n 1)
    case "$(md5sum <"$file" 2>/dev/null) $(sha256sum <"$file")" in *"${packaged:-none}  -"*) ;; *) echo "file $file" ;; esac
done
# A stopped server can have its data anywhere. Search the usual directories and all local disks, but no network shares.
{
    printf '%s\n' / /var/lib/postgresql/ /var/lib/pgsql/ /var/lib/etcd/
    while read -r device mount_point type _; do
        case $device:$type in *:squashfs | *:iso9660) ;; /dev/* | *:zfs) printf '%b\n' "$mount_point" ;; esac
    done </proc/mounts
} | sort -u | while IFS= read -r root; do
    [ -d "$root" ] || continue
    find "$root" -xdev -ignore_readdir_race \( -path '*/global/pg_control' -o -path '*/member/snap' -o -path '*/member/wal' \) -prune -print ||
        echo "unreadable $root"
done | sed -E 's#^(/.*)/(global/pg_control|member/snap|member/wal)$#data \1#'
