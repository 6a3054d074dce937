# Creates the TLS certificate of the lab's PGDG repository, and the list of its host names, in /run/out.
# Runs in a temporary copy of the image. The private key of the certificate authority is discarded with it.
set -e
out=/run/out server=apt.postgresql.org
mkdir -p "$out/tls"
cd /tmp
certificate() { openssl req -x509 -days 3650 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@"; }
certificate -subj '/CN=quorate lab authority' -keyout ca.key -out "$out/tls/ca.crt" -addext keyUsage=critical,keyCertSign
certificate -subj "/CN=$server" -CA "$out/tls/ca.crt" -CAkey ca.key -keyout "$out/tls/server.key" -out "$out/tls/server.crt" \
    -addext basicConstraints=CA:FALSE -addext "subjectAltName=DNS:$server"
echo "$server" >"$out/names"
