# Builds the repository and the layer of simulated Ubuntu hosts: builder.sh IMAGE WORK OUT FILES VERSION CODENAME NAME MAJOR [TOOLS]
#
# Runs in its own mount namespace, so that nothing stays mounted after a failure.
#
# IMAGE     the Debian image of the hosts
# WORK      an empty directory for temporary files
# OUT       receives www, tls, names, and the layer that every host mounts over the image
# FILES     the directory with these scripts
# VERSION, CODENAME, NAME
#           the Ubuntu release, such as 24.04, noble and Noble Numbat
# MAJOR     the major version of PostgreSQL in the image's Debian release
# TOOLS     the output of tools.sh, for a release with uutils coreutils and sudo-rs
set -e
image=$1 work=$2 out=$3 files=$4 version=$5 codename=$6 name=$7 major=$8 tools=${9-}
# shellcheck source=/dev/null
. "$files/mount.sh"
root=$work/root

mount_image "$image" "$work/upper"
chroot "$root" apt-get --quiet update
chroot "$root" sh /run/files/pgdg.sh "$version" "$codename" "$major"
chroot "$root" sh /run/files/tls.sh
umount -R --lazy "$root"

mount_image "$image" "$out/layer" "${tools:+$tools/bin}"
chroot "$root" sh /run/files/layer.sh "$version" "$codename" "$name" "$major"
umount -R --lazy "$root"
