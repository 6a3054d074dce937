# The variables ssl_cert_file and ssl_key_file have the absolute paths of the user's own files on a database node. Reads only.
certificate_fault() {
    if [ ! -f "$1" ]; then
        echo missing
    else
        # This prints nothing on a new host, which has no postgres user yet.
        # shellcheck disable=SC2016 # the inner shell expands it
        setpriv --reuid postgres --regid postgres --init-groups sh -c '[ -r "$1" ] || echo unreadable' sh "$1"
    fi
}
[ -z "${ssl_cert_file-}" ] || section ssl_cert_file certificate_fault "$ssl_cert_file"
[ -z "${ssl_key_file-}" ] || section ssl_key_file certificate_fault "$ssl_key_file"
