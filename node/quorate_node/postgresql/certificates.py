"""Reads certificate files, and validates those that the inventory gives to PostgreSQL."""

from __future__ import annotations

import ctypes
import functools
import os
import re
import ssl
import sys
import tempfile
import time
from typing import NamedTuple

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import CertificateDetails, CertificateFile, CertificateValidation

# X509_V_FLAG_PARTIAL_CHAIN. The root CA of the clients is not known, so an intermediate CA serves as the trust anchor.
PARTIAL_CHAIN = 0x80000

# The private key that `quorate certs request` creates.
REQUESTED_KEY = "/etc/patroni/tls/server.pem"

# The OpenSSL library that `ssl` has loaded. `ssl` decodes only a peer's or a CA's certificate, and a host can lack the `openssl` program.
LIBCRYPTO = functools.cache(lambda: ctypes.CDLL(getattr(sys.modules["_ssl"], "__file__", None)))

# XN_FLAG_FN_LN | XN_FLAG_SEP_MULTILINE | ASN1_STRFLGS_UTF8_CONVERT: a line such as `commonName=db01` for each part of a name.
NAME_FORMAT = ctypes.c_ulong(0x200000 | 0x40000 | 0x10)


class Certificate(NamedTuple):
    subject: list[str]
    issuer: list[str]
    serial: str
    not_after: str


def call(name: str, *arguments: object) -> ctypes.c_void_p:
    """The result is meaningful only if the function returns a pointer."""
    function = LIBCRYPTO()[name]
    function.restype = ctypes.c_void_p
    return ctypes.c_void_p(function(*arguments))


def decode(pem: str) -> Certificate:
    """Raises ValueError if the certificate is damaged."""
    der = ssl.PEM_cert_to_DER_cert(pem)
    if not (certificate := call("d2i_X509", None, ctypes.byref(ctypes.c_char_p(der)), ctypes.c_long(len(der)))):
        call("ERR_clear_error")
        raise ValueError("the certificate is damaged")

    def text(getter: str, printer: str, *options: object) -> str:
        stream, buffer = call("BIO_new", call("BIO_s_mem")), ctypes.create_string_buffer(4 * len(der) + 4096)
        call(printer, stream, call(getter, certificate), *options)
        call("BIO_read", stream, buffer, len(buffer))
        call("BIO_free", stream)
        return buffer.value.decode("utf-8", "replace")

    subject, issuer = (text(f"X509_get_{name}_name", "X509_NAME_print_ex", 0, NAME_FORMAT).splitlines() for name in ("subject", "issuer"))
    serial, not_after = text("X509_get0_serialNumber", "i2a_ASN1_INTEGER"), text("X509_get0_notAfter", "ASN1_TIME_print")
    call("X509_free", certificate)
    return Certificate(subject, issuer, serial, not_after)


def describe(file: CertificateFile) -> CertificateDetails:
    details: CertificateDetails = {"purpose": file["purpose"], "path": file["path"], "days_left": None, "issuer": "", "serial": ""}
    try:
        certificate = decode(read_chain(file["path"])[0])
    except (OSError, LookupError, ValueError):
        return details
    issuer = dict(part.partition("=")[::2] for part in certificate.issuer)
    details["days_left"] = int((ssl.cert_time_to_seconds(certificate.not_after) - time.time()) // 86400)
    details["issuer"] = issuer.get("commonName") or ", ".join(issuer.values())
    details["serial"] = certificate.serial
    return details


def read(files: list[CertificateFile]) -> list[CertificateDetails]:
    """Describes the files that exist."""
    return [describe(file) for file in files if os.path.isfile(file["path"])]


def read_chain(path: str) -> list[str]:
    with open(path, encoding="latin-1") as file:
        return re.findall(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", file.read(), re.DOTALL)


def subject_and_issuer(certificate: str) -> tuple[str, str]:
    fields = decode(certificate)
    return ", ".join(fields.subject), ", ".join(fields.issuer)


def matches_key(certificate: str, key: str) -> bool:
    with tempfile.NamedTemporaryFile("w") as file:
        print(certificate, file=file, flush=True)
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(file.name, key)
        except ssl.SSLError:
            return False
    return True


def required_anchor(chain: list[str]) -> tuple[str, bool]:
    """Returns the name of the CA that a client must already have, and whether the chain includes that CA's own certificate."""
    names = [subject_and_issuer(certificate) for certificate in chain]
    issuers = dict(names)
    anchor = names[0][1]
    for _ in names:
        anchor = issuers.get(anchor, anchor)
    return anchor, anchor in issuers


def lost_issuer(chain: list[str], former: list[str]) -> str:
    """Returns the name of a CA that clients would need, although they did not need it for the former chain."""
    anchor, is_complete = required_anchor(chain)
    had_intermediates = any(subject != issuer for subject, issuer in map(subject_and_issuer, former[1:]))
    return anchor if had_intermediates and not is_complete and anchor != required_anchor(former)[0] else ""


def handshake_error(server: ssl.SSLContext, chain: list[str]) -> str:
    """Returns why a client that trusts the issuer would reject the certificate, or an empty string."""
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname = False
    client.verify_flags |= PARTIAL_CHAIN
    client.load_verify_locations(cadata="\n".join(chain[1:] or chain))
    request, response = ssl.MemoryBIO(), ssl.MemoryBIO()
    client_side, server_side = client.wrap_bio(response, request), server.wrap_bio(request, response, server_side=True)
    for side in (client_side, server_side) * 3:
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            continue
        except ssl.SSLCertVerificationError as error:
            return error.verify_message
    return ""


class ServerFiles:
    """The files that PostgreSQL's `ssl_*_file` parameters name."""

    def __init__(self, request: CertificateValidation) -> None:
        self.values, self.data_directory = request["files"], request["data_directory"]

    def live(self, parameter: str) -> str:
        return os.path.join(self.data_directory, self.values[parameter])

    def path(self, parameter: str) -> str:
        """Returns the file that the server will read, which may still be staged."""
        directory, name = os.path.split(self.live(parameter))
        staged = os.path.join(directory, f".quorate-new-{name}~")
        return staged if os.path.exists(staged) else self.live(parameter)

    def error(self, parameter: str, reason: str) -> OSError:
        return OSError(f"{parameter}={self.values[parameter]}: {reason}")


def check_permissions(files: ServerFiles) -> None:
    for parameter in files.values:
        try:
            with open(files.path(parameter), "rb") as file:
                file.read(1)
        except OSError as error:
            raise files.error(parameter, f"the postgres user could not read the file: {error.strerror}") from None
    status = os.stat(files.path("ssl_key_file"))
    forbidden = 0o077 if status.st_uid == os.geteuid() else 0o027
    if status.st_uid not in (0, os.geteuid()) or status.st_mode & forbidden:
        raise files.error("ssl_key_file", "the private key must be owned by postgres with mode 0600, or by root with mode 0640")


def load_key_pair(context: ssl.SSLContext, files: ServerFiles) -> None:
    certificate, key = files.path("ssl_cert_file"), files.path("ssl_key_file")
    try:
        context.load_cert_chain(certificate, key)
    except ssl.SSLError as error:
        if files.values["ssl_key_file"] == REQUESTED_KEY:
            raise OSError(
                "server_certificate is missing or does not match the private key; "
                "run `quorate certs request` again and have your CA sign the new request"
            ) from None
        if any(matches_key(other, key) for other in read_chain(certificate)[1:]):
            reason = "the certificates are in the wrong order: put the server's certificate first, followed by those of the CAs"
        elif error.reason == "KEY_VALUES_MISMATCH":
            reason = f"the key in {files.values['ssl_key_file']} does not match the certificate"
        else:
            reason = f"could not load the certificate and private key: {error.reason or error}"
        raise files.error("ssl_cert_file", reason) from None


def validate(request: CertificateValidation) -> None:
    """Raises OSError if PostgreSQL or its clients would reject the files. Call it through `unprivileged.run`.

    PostgreSQL itself fails only at its next start: after a reload, it keeps the former TLS configuration.
    """
    files = ServerFiles(request)
    check_permissions(files)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with open(files.path("ssl_key_file"), encoding="latin-1") as file:
        is_encrypted = "ENCRYPTED" in file.read()
    if not is_encrypted:
        load_key_pair(context, files)
    if "ssl_ca_file" in files.values:
        try:
            context.load_verify_locations(files.path("ssl_ca_file"))
        except ssl.SSLError as error:
            raise files.error("ssl_ca_file", f"could not load the CA certificates: {error.reason or error}") from None
    certificate, live = files.path("ssl_cert_file"), files.live("ssl_cert_file")
    chain = read_chain(certificate)
    try:
        expiry = decode(chain[0]).not_after
    except (LookupError, ValueError):
        raise files.error("ssl_cert_file", "the file has no valid certificate") from None
    if ssl.cert_time_to_seconds(expiry) < time.time() and not request["allow_expired"]:
        raise files.error("ssl_cert_file", f"the certificate has expired: it was valid until {expiry}")
    if certificate == live and not request["is_new"]:
        return
    lost = certificate != live and os.path.exists(live) and lost_issuer(chain, read_chain(live))
    if lost:
        raise OSError(
            f"the new certificate file lacks the certificate of the CA {lost}. The current file includes its intermediate CAs, so clients "
            "may have only the root CA. Append that certificate to the file, even if it is a root CA"
        )
    reason = not is_encrypted and handshake_error(context, chain)
    if reason:
        raise files.error("ssl_cert_file", f"clients would reject the certificate chain: {reason}")
