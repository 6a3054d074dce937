# The part that the builders share. The caller runs in its own mount namespace, and sets $work, $out, $files and the mount point $root.
# shellcheck disable=SC2154
umask 022
export NEEDRESTART_SUSPEND=1 PATH=/usr/sbin:/usr/bin:/sbin:/bin
unset TMPDIR

# mount_image IMAGE UPPER [INPUT]: mounts IMAGE at $root with UPPER as the writable layer, and the directory INPUT at /run/in.
mount_image() {
    mkdir -p "$2" "$work/${2##*/}.work" "$root" "$work/lists/partial"
    mount -t overlay overlay -o "lowerdir=$1,upperdir=$2,workdir=$work/${2##*/}.work,redirect_dir=on" "$root"
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    # The package lists, the downloads and the builder's files stay out of the layer.
    mount --bind "$work/lists" "$root/var/lib/apt/lists"
    for directory in run var/cache/apt; do mount -t tmpfs -o mode=755 tmpfs "$root/$directory"; done
    mkdir "$root/run/out" "$root/run/files" "$root/run/in"
    mount --bind "$out" "$root/run/out"
    mount --bind "$files" "$root/run/files"
    [ -z "${3-}" ] || mount --bind "$3" "$root/run/in"
    for file in resolv.conf hosts; do rm -f "$root/etc/$file"; cp "/etc/$file" "$root/etc/$file"; done
}
