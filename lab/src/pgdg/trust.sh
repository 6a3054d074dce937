# Makes a Debian root trust the lab's PGDG repository. Runs inside that root. /run/out has the output of pgdg.sh and tls.sh.
set -e
# The diversion keeps postgresql-common from installing the real key.
key=/usr/share/postgresql-common/pgdg/apt.postgresql.org.asc
dpkg-divert --quiet --local --no-rename --divert "$key.debian" --add "$key"
install -D -m 0644 /run/out/key.asc "$key"
install -m 0644 /run/out/tls/ca.crt /usr/local/share/ca-certificates/quorate-lab.crt
cat /run/out/tls/ca.crt >>/etc/ssl/certs/ca-certificates.crt
