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
root=$work/root
umask 022
export NEEDRESTART_SUSPEND=1 PATH=/usr/sbin:/usr/bin:/sbin:/bin
unset TMPDIR

# mount_image UPPER: mounts the image at $root with UPPER as the writable layer.
mount_image() {
    mkdir -p "$1" "$work/${1##*/}.work" "$root" "$work/lists/partial"
    mount -t overlay overlay -o "lowerdir=$image,upperdir=$1,workdir=$work/${1##*/}.work,redirect_dir=on" "$root"
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    # The package lists, the downloads and the builder's files stay out of the layer.
    mount --bind "$work/lists" "$root/var/lib/apt/lists"
    for directory in run var/cache/apt; do mount -t tmpfs -o mode=755 tmpfs "$root/$directory"; done
    mkdir "$root/run/out" "$root/run/files" "$root/run/tools"
    mount --bind "$out" "$root/run/out"
    mount --bind "$files" "$root/run/files"
    [ -z "$tools" ] || mount --bind "$tools/bin" "$root/run/tools"
    for file in resolv.conf hosts; do rm -f "$root/etc/$file"; cp "/etc/$file" "$root/etc/$file"; done
}

mount_image "$work/upper"
chroot "$root" apt-get --quiet update
chroot "$root" sh /run/files/pgdg.sh "$version" "$codename" "$major"
chroot "$root" sh /run/files/tls.sh
umount -R --lazy "$root"

mount_image "$out/layer"
chroot "$root" sh /run/files/layer.sh "$version" "$codename" "$name" "$major"
umount -R --lazy "$root"
