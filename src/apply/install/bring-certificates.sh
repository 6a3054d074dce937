# Standard input: certificates. They go beside the system's, since what names a bundle names the only one. Everybody reads it: downloads run
# under accounts of their own.
umask 022
folder=/run/quorate-ca
mkdir -p "$folder" || exit 1
system=/dev/null
for bundle in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt; do
    [ ! -r "$bundle" ] || { system=$bundle; break; }
done
{ cat "$system"; echo; cat; } >"$folder/new" && mv -f "$folder/new" "$folder/bundle.pem" || exit 1
printf 'Acquire::https::CaInfo "%s/bundle.pem";\n' "$folder" >"$folder/apt.conf"
