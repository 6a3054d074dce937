# Creates or removes the temporary backup repository. Arguments: `mount` or `remove`, and the mount point.
# It is a file system in memory, because quorate rejects a repository on the system disk or the data disk.
set -e
if [ "$1" = mount ]; then
    mkdir -m 755 "$2"
    mount -t tmpfs -o "size=512m,mode=750,nodev,nosuid,noexec,uid=$(id -u postgres),gid=$(id -g postgres)" quorate-self-test "$2"
elif [ -d "$2" ]; then
    if mountpoint -q "$2"; then umount "$2"; fi
    rmdir "$2"
fi
