# Compiles the source package in /run/in, and replaces the programs in Debian 12's packages with the result: compile.sh MAJOR
# Runs in a temporary copy of the Debian 13 image, so the programs link to that release's ICU and C library.
set -e
major=$1
apt-get --quiet update
apt-get --quiet -y --no-install-recommends install bison dpkg-dev flex gcc libc6-dev libicu-dev liblz4-dev libpq5 libreadline-dev \
    libssl-dev libzstd-dev make pkgconf zlib1g-dev
# Debian's patches set the directories of the libraries and of the socket.
dpkg-source --no-check -x /run/in/*.dsc /tmp/source
cd /tmp/source
# No optimization, LLVM, translations or procedural languages: the tests need none, and they take most of the time.
./configure --quiet CFLAGS='-O0 -pipe' --prefix=/usr --bindir="/usr/lib/postgresql/$major/bin" --datadir="/usr/share/postgresql/$major" \
    --libdir="/usr/lib/$(gcc -print-multiarch)" --libexecdir=/usr/lib/postgresql/ --includedir=/usr/include/postgresql/ \
    --sysconfdir=/etc/postgresql-common --with-system-tzdata=/usr/share/zoneinfo --disable-rpath \
    --with-icu --with-lz4 --with-openssl --with-zstd
make -s -j "$(nproc)"
make -s -j "$(nproc)" -C contrib
for directory in . contrib; do make -s -C "$directory" install DESTDIR=/tmp/built; done

for deb in /run/out/bookworm/*.deb; do
    dpkg-deb -R "$deb" unpacked
    programs=usr/lib/postgresql/$major
    rm -rf unpacked/DEBIAN/md5sums "unpacked/$programs/lib/bitcode" "unpacked/$programs/lib/pgxs" unpacked/usr/share/locale
    (cd unpacked && find "$programs" -type f) | while read -r file; do
        if [ -e "/tmp/built/$file" ]; then cp "/tmp/built/$file" "unpacked/$file"; else rm "unpacked/$file"; fi
    done
    libraries=$(find "unpacked/$programs" -type f -exec dpkg-shlibdeps --warnings=0 -O {} +)
    sed -i -e '/^Depends:/ { s/ lib[^,]*,\{0,1\}//g; s/ zlib1g[^,]*,\{0,1\}//; s/,$//; s/$/, '"${libraries#*=}"'/; }' \
        -e '/^Provides:/ s/ [^ ]*-jit-llvm [^,]*,//' unpacked/DEBIAN/control
    dpkg-deb -Zgzip -z1 -b unpacked "/run/out/trixie/${deb##*/}"
    rm -r unpacked
done
