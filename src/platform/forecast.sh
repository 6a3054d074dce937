# Precedes the scripts that simulate an installation. They change nothing outside the temporary directory $scratch.
# Arguments: the number of repositories that the installation sets up, three words for each (its URL, a package that it provides, and
# text that the version of that package contains), then the packages to install. Standard input: the inventory's CA certificates, if any.
# The scripts print these lines:
#   install NAME VERSION [OLD]   the package is installed, or upgraded from the version OLD
#   absent NAME                  no repository offers the package
#   unreachable TEXT             the package list of a repository could not be loaded
#   unresolved TEXT              the package manager finds no solution
#   done                         the simulation is complete
export LC_ALL=C
scratch=$(mktemp -d /var/tmp/quorate-forecast-XXXXXXXX) || exit 1
trap 'rm -rf "$scratch"' EXIT
trap 'exit 1' HUP INT PIPE TERM
if [ -n "${QUORATE_CA-}" ]; then
    # A private copy: a run that is installing packages at the same time owns the shared one.
    export QUORATE_CA="$scratch/ca.pem" SSL_CERT_FILE="$scratch/ca.pem" APT_CONFIG="$scratch/ca.conf"
    { cat /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt 2>/dev/null; echo; cat; } >"$QUORATE_CA"
    printf 'Acquire::https::CaInfo "%s";\n' "$QUORATE_CA" >"$APT_CONFIG"
fi
