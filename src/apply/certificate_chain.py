# Checks a certificate chain as a client would. This file is prepended to judge-certificates.py.
import re
import ssl
import tempfile

# X509_V_FLAG_PARTIAL_CHAIN. The root CA of the clients is not known, so an intermediate CA serves as the trust anchor.
PARTIAL_CHAIN = 0x80000


def read_chain(path: str) -> list[str]:
    with open(path, encoding="latin-1") as file:
        return re.findall(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", file.read(), re.DOTALL)


def subject_and_issuer(certificate: str) -> tuple[str, str]:
    with tempfile.NamedTemporaryFile("w") as file:
        print(certificate, file=file, flush=True)
        # The standard library has no public function that decodes a certificate.
        fields = ssl._ssl._test_decode_cert(file.name)  # type: ignore[attr-defined]
    subject, issuer = (", ".join(f"{key}={value}" for part in fields[name] for key, value in part) for name in ("subject", "issuer"))
    return subject, issuer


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
