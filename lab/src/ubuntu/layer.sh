# Makes a Debian root simulate Ubuntu Server: layer.sh VERSION CODENAME NAME MAJOR
# Runs inside that root. /run/out has the output of pgdg.sh and tls.sh, and /run/in is empty or has the output of tools.sh.
set -e
version=$1 codename=$2 name=$3 major=$4
# shellcheck source=/dev/null
debian=$(. /etc/os-release && echo "$VERSION_CODENAME")

# divert FILE NEW: renames a package's file, so that an upgrade of the package does not overwrite its replacement.
divert() {
    dpkg-divert --quiet --local --no-rename --divert "$2" --add "$1"
    [ ! -e "$1" ] || mv "$1" "$2"
}

apt-get --quiet -y --no-install-recommends install libpam-systemd needrestart netplan.io unattended-upgrades
mkdir -p /etc/netplan

divert /usr/lib/os-release /usr/lib/os-release.debian
cat >/usr/lib/os-release <<END
PRETTY_NAME="Ubuntu $version LTS"
NAME="Ubuntu"
VERSION_ID="$version"
VERSION="$version LTS ($name)"
VERSION_CODENAME=$codename
ID=ubuntu
ID_LIKE=debian
UBUNTU_CODENAME=$codename
END
printf 'DISTRIB_ID=Ubuntu\nDISTRIB_RELEASE=%s\nDISTRIB_CODENAME=%s\nDISTRIB_DESCRIPTION="Ubuntu %s LTS"\n' \
    "$version" "$codename" "$version" >/etc/lsb-release

# Ubuntu patches needrestart to restart services after every apt run. Debian's needrestart does so with this setting.
echo "\$nrconf{restart} = 'a';" >/etc/needrestart/conf.d/00-ubuntu.conf
# The default patterns contain the code name from os-release, which Debian's repositories do not have.
cat >/etc/apt/apt.conf.d/52unattended-upgrades-lab <<END
Unattended-Upgrade::Origins-Pattern { "origin=Debian,codename=$debian-security"; };
END

# Ubuntu does not have this major version, so it must come from the lab's PGDG repository.
cat >/etc/apt/preferences.d/lab-postgresql <<END
Package: postgresql-$major postgresql-client-$major
Pin: release o=Debian
Pin-Priority: -1
END
sh /run/files/trust.sh

[ -e /run/in/coreutils ] || exit 0
rust=/usr/lib/cargo/bin
install -D -m 4755 /run/in/sudo "$rust/sudo"
install -m 0755 /run/in/visudo "$rust/visudo"
for file in /usr/bin/sudo /usr/sbin/visudo; do
    divert "$file" "$file.ws"
    ln -s "$rust/${file##*/}" "$file"
done
install -D -m 0755 /run/in/coreutils "$rust/coreutils/coreutils"
# This fails if the programs need a newer C library than the image has.
sudo --version
provided=$("$rust/coreutils/coreutils" --list)
for file in $(dpkg-query -L coreutils | grep -E '^/usr/s?bin/.'); do
    program=${file##*/}
    case $program in cp | mv | rm | df) continue ;; esac
    printf '%s\n' "$provided" | grep -qxF "$program" || continue
    "$rust/coreutils/coreutils" ln "$rust/coreutils/coreutils" "$rust/coreutils/$program"
    divert "$file" "${file%/*}/gnu$program"
    "$rust/coreutils/coreutils" ln -s "$rust/coreutils/$program" "$file"
done
