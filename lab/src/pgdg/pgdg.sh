# Creates a signed repository with the layout of PGDG in /run/out: pgdg.sh VERSION CODENAME MAJOR [PACKAGES]
# It contains the image's PostgreSQL MAJOR, unless that is empty, and the packages in the directory PACKAGES. A second call adds a release.
# Runs in a temporary copy of the image. The private key is discarded with it.
set -e
version=$1 codename=$2 major=$3 packages=${4-}
out=/run/out arch=$(dpkg --print-architecture)
repository=$out/www/pub/repos/apt
suite=$repository/dists/$codename-pgdg index=main/binary-$arch/Packages
apt-get --quiet -y --no-install-recommends install gpg gpg-agent
mkdir -p "$repository/pool/$codename" "$suite/${index%/*}" /tmp/pgdg
cd /tmp/pgdg

[ -z "$packages" ] || cp "$packages"/*.deb .
[ -z "$major" ] || apt-get --quiet -o APT::Sandbox::User=root download "postgresql-$major" "postgresql-client-$major"
for deb in *.deb; do
    file=pool/$codename/${deb%%_*}.deb debian=$(dpkg-deb -f "$deb" Version)
    dpkg-deb -R "$deb" unpacked
    sed -i "s/^Version: .*/&.pgdg$version+1/; s/\(postgresql[a-z-]*-[0-9]* (= $debian\))/\1.pgdg$version+1)/g" unpacked/DEBIAN/control
    dpkg-deb -Zgzip -z1 -b unpacked "$repository/$file" >&2
    rm -r unpacked "$deb"
    dpkg-deb -f "$repository/$file"
    printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "$file" "$(stat -c %s "$repository/$file")" "$(sha256sum <"$repository/$file" | cut -c 1-64)"
done >"$suite/$index"
cat >"$suite/Release" <<END
Origin: apt.postgresql.org
Suite: $codename-pgdg
Codename: $codename-pgdg
Architectures: $arch
Components: main
Date: $(date -Ru)
SHA256:
 $(sha256sum <"$suite/$index" | cut -c 1-64) $(stat -c %s "$suite/$index") $index
END

export GNUPGHOME=/tmp/pgdg/gnupg
if [ ! -d "$GNUPGHOME" ]; then
    mkdir -m 700 "$GNUPGHOME"
    gpg --batch --passphrase '' --quick-generate-key 'quorate lab repository' ed25519 sign never
fi
gpg --batch --output "$suite/InRelease" --clearsign "$suite/Release"
gpg --armor --export >"$out/key.asc"
gpgconf --kill all
