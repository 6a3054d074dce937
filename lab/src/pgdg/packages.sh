# Makes the packages of Debian 12's PostgreSQL for Debian 12 and 13: builder.sh TRIXIE WORK OUT FILES BOOKWORM MAJOR
#
# TRIXIE, BOOKWORM
#           the images of both releases
# WORK      an empty directory for temporary files
# OUT       receives a directory of packages for each release
# FILES     the directory with these scripts
set -e
trixie=$1 work=$2 out=$3 files=$4 bookworm=$5 major=$6
# shellcheck source=/dev/null
. "$files/mount.sh"
root=$work/root

mkdir -p "$out/bookworm" "$out/trixie" "$work/source"
mount_image "$bookworm" "$work/bookworm" "$work/source"
sed -n 's/^deb /deb-src /p' "$root/etc/apt/sources.list" >"$root/etc/apt/sources.list.d/source.list"
chroot "$root" apt-get --quiet update
download() { directory=$1; shift; chroot "$root" env -C "$directory" apt-get --quiet -o APT::Sandbox::User=root "$@"; }
download /run/out/bookworm download "postgresql-$major" "postgresql-client-$major"
download /run/in source --download-only "postgresql-$major"
umount -R --lazy "$root"

mount_image "$trixie" "$work/trixie" "$work/source"
chroot "$root" sh /run/files/compile.sh "$major"
umount -R --lazy "$root"
