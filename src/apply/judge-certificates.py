"""Says whether PostgreSQL can start with the certificates that an inventory names; the server itself says it only when it starts, and a reload leaves
all about TLS as it was.

Arguments: PostgreSQL's account, its data folder, then `name=value` for each parameter that names a file. With `unchanged` behind them, a certificate
may have expired: the server starts with it, and no repair must wait for a new one. With `new`, the parameters name another certificate than before.
"""
import os
import pwd
import ssl
import sys
import time

account, data = pwd.getpwnam(sys.argv[1]), sys.argv[2]
FILES = dict(one.split("=", 1) for one in sys.argv[3:] if "=" in one)
if os.geteuid() == 0:
    os.initgroups(account.pw_name, account.pw_gid)
    os.setgid(account.pw_gid)
    os.setuid(account.pw_uid)


def refuse(name, why):
    """Ends with a reason."""
    sys.exit("%s=%s: %s" % (name, FILES[name], why))


def place(name):
    """Returns where a file is: ours may only go live with this change."""
    path = os.path.join(data, FILES[name])
    staged = os.path.join(os.path.dirname(path), ".quorate-new-%s~" % os.path.basename(path))
    return staged if os.path.exists(staged) else path


for name in FILES:
    try:
        with open(place(name), "rb") as file:
            file.read(1)
    except OSError as error:
        refuse(name, "the postgres user could not read the file: %s" % error.strerror)

certificate, key = place("ssl_cert_file"), place("ssl_key_file")
status = os.stat(key)
others = 0o077 if status.st_uid == account.pw_uid else 0o027
if status.st_uid not in (0, account.pw_uid) or status.st_mode & others:
    refuse("ssl_key_file", "the private key must be owned by postgres with mode 0600, or by root with mode 0640")
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
with open(key, encoding="latin-1") as file:
    locked = "ENCRYPTED" in file.read()
if not locked:
    try:
        context.load_cert_chain(certificate, key)
    except ssl.SSLError as error:
        if FILES["ssl_key_file"] == "/etc/patroni/tls/server.pem":
            sys.exit("server_certificate is missing or does not match the private key; run `quorate certs request` again and have your CA sign the new request")
        if any(matches_key(other, key) for other in read_chain(certificate)[1:]):
            refuse("ssl_cert_file", "the certificates are in the wrong order: put the server's certificate first, followed by those of the CAs")
        if error.reason == "KEY_VALUES_MISMATCH":
            refuse("ssl_cert_file", "the key in %s does not match the certificate" % FILES["ssl_key_file"])
        refuse("ssl_cert_file", "could not load the certificate and private key: %s" % (error.reason or error))
if "ssl_ca_file" in FILES:
    try:
        context.load_verify_locations(place("ssl_ca_file"))
    except ssl.SSLError as error:
        refuse("ssl_ca_file", "could not load the CA certificates: %s" % (error.reason or error))
# What a certificate says is told only of those that somebody has shown, but for this function of Python's own tests.
ends = ssl._ssl._test_decode_cert(certificate)["notAfter"]
if ssl.cert_time_to_seconds(ends) < time.time() and "unchanged" not in sys.argv[3:]:
    refuse("ssl_cert_file", "the certificate has expired: it was valid until %s" % ends)
live = os.path.join(data, FILES["ssl_cert_file"])
if certificate != live or "new" in sys.argv[3:]:
    chain = read_chain(certificate)
    lost = certificate != live and os.path.exists(live) and lost_issuer(chain, read_chain(live))
    if lost:
        sys.exit(
            "the new certificate file lacks the certificate of the CA %s. The current file includes its intermediate CAs, so clients "
            "may have only the root CA. Append that certificate to the file, even if it is a root CA" % lost
        )
    why = not locked and handshake_error(context, chain)
    if why:
        refuse("ssl_cert_file", "clients would reject the certificate chain: %s" % why)
