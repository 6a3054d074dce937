# Compiles the source package in /run/in, and replaces the program in Debian 13's package with the result.
# Runs in a temporary copy of the Debian 12 image, whose own PgBouncer is too old for quorate.
set -e
apt-get --quiet update
apt-get --quiet -y --no-install-recommends install dpkg-dev gcc libc6-dev libevent-dev libssl-dev libsystemd-dev make pkgconf python3
dpkg-source --no-check -x /run/in/*.dsc /tmp/source
cd /tmp/source
./configure --quiet CFLAGS='-O0 -pipe' --with-systemd
make -s -j "$(nproc)" pgbouncer

dpkg-deb -R /run/in/trixie/pgbouncer_*.deb unpacked
rm unpacked/DEBIAN/md5sums
cp pgbouncer unpacked/usr/sbin/pgbouncer
libraries=$(dpkg-shlibdeps --warnings=0 -O pgbouncer)
sed -i '/^Depends:/ { s/ lib[^,]*,\{0,1\}//g; s/,$//; s/$/, '"${libraries#*=}"'/; }' unpacked/DEBIAN/control
dpkg-deb -Zgzip -z1 -b unpacked /run/in/bookworm/pgbouncer_bookworm.deb
