# Builds the PGDG repository of Debian hosts: builder.sh TRIXIE WORK OUT FILES BOOKWORM PACKAGES MAJOR
#
# TRIXIE, BOOKWORM
#           the images of both releases
# WORK      an empty directory for temporary files
# OUT       receives www, tls, names, and a layer for the hosts of each release
# FILES     the directory with these scripts
# PACKAGES  the output of packages.sh
# MAJOR     the major version of PostgreSQL in Debian 13
set -e
trixie=$1 work=$2 out=$3 files=$4 bookworm=$5 packages=$6 major=$7
# shellcheck source=/dev/null
. "$files/mount.sh"
root=$work/root

cp -r "$packages" "$work/in"
mount_image "$trixie" "$work/download" "$work/in"
sed -n 's/^deb /deb-src /p' "$root/etc/apt/sources.list" >"$root/etc/apt/sources.list.d/source.list"
chroot "$root" apt-get --quiet update
chroot "$root" env -C /run/in/trixie apt-get --quiet -o APT::Sandbox::User=root download pgbouncer
chroot "$root" env -C /run/in apt-get --quiet -o APT::Sandbox::User=root source --download-only pgbouncer
umount -R --lazy "$root"

mount_image "$bookworm" "$work/pgbouncer" "$work/in"
chroot "$root" sh /run/files/pgbouncer.sh
umount -R --lazy "$root"

mount_image "$trixie" "$work/upper" "$work/in"
chroot "$root" apt-get --quiet update
chroot "$root" sh /run/files/pgdg.sh 12 bookworm '' /run/in/bookworm
chroot "$root" sh /run/files/pgdg.sh 13 trixie "$major" /run/in/trixie
chroot "$root" sh /run/files/tls.sh
umount -R --lazy "$root"

layer() {
    mount_image "$1" "$out/$2"
    chroot "$root" sh /run/files/trust.sh
    umount -R --lazy "$root"
}
layer "$bookworm" bookworm
layer "$trixie" trixie
