"""Speaks HTTP to the cluster's own services with what is built into the interpreter: to load urllib takes longer than any answer takes to come,
and gates ask several times a second. The text goes before the programs that use it.
"""
import _socket
import posix
import pwd

# Signs the certificates of all nodes.
AUTHORITY = "/etc/patroni/tls/ca.pem"


def talk(line, place, text, limit):
    """Connects, sends a text, and returns all that comes back until the other side has said everything."""
    try:
        line.settimeout(limit)
        line.connect(place)
        return say(line, text)
    finally:
        line.close()


def say(line, text):
    """Sends a text and returns all that comes back."""
    line.sendall(text.encode())
    if line.family == _socket.AF_INET:
        # Else a server that writes head and body apart gets the first acknowledged after 40 ms only, and waits for that.
        line.setsockopt(_socket.IPPROTO_TCP, _socket.TCP_QUICKACK, 1)
    return b"".join(iter(lambda: line.recv(65536), b""))


def is_own(address):
    """Returns whether an address is this host's own: the kernel lists those as local hosts of its routes."""
    with open("/proc/net/fib_trie", encoding="ascii") as file:
        rows = file.read().split("\n")
    own = "|-- " + address
    return any(row.strip() == own and "host LOCAL" in rows[at + 1] for at, row in enumerate(rows[:-1]))


def listens(host, port, accounts):
    """Fails unless one of these accounts listens at an address of this host. Any account can take a port while its owner restarts, and leave it
    again: so this is asked as soon as there is a connection, and before anything is said by it."""
    number = "".join("%02X" % int(part) for part in reversed(host.split(".")))
    ends = tuple(b"%s:%04X" % (address.encode(), port) for address in (number, "0" * 8))
    for table in "/proc/net/tcp", "/proc/net/tcp6":
        try:
            # Line by line: the kernel looks through all connections to fill a larger buffer, which takes milliseconds.
            lines = open(table, "rb", buffering=150)
        except FileNotFoundError:
            continue  # A kernel without IPv6.
        with lines:
            next(lines)
            for line in lines:
                words = line.split()
                # Those that listen stand first.
                if words[3] != b"0A":
                    break
                if words[1].endswith(ends):
                    try:
                        name = pwd.getpwuid(int(words[7])).pw_name
                    except KeyError:
                        name = words[7].decode()
                    if name in accounts:
                        return
                    raise OSError("port %d is in use by a process of the user %s" % (port, name))
    raise OSError("no process is listening on port %d any more" % port)


def exchange(place, text, limit, secure, accounts):
    """Returns what a service answers by the network, with TLS or without, and whether it is this host's own; the answer is nothing if it does not
    speak that way. On this host, one of the accounts has to listen there."""
    line = _socket.socket(_socket.AF_INET, _socket.SOCK_STREAM)
    own = is_own(place[0])
    try:
        line.settimeout(limit)
        line.connect(place)
        if own:
            listens(*place, accounts)
        if secure:
            # It takes longer to load than all that is above.
            import ssl
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            # TLS 1.3 sends tickets after the handshake, which have to be acknowledged too.
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            if own:
                # Who listens here is known, also where the certificates are to be mended.
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            else:
                context.load_verify_locations(AUTHORITY)
            line = context.wrap_socket(line, server_hostname=place[0])
        return say(line, text), own
    except (ConnectionResetError, FileNotFoundError):
        return b"", own
    except OSError as error:
        # Of TLS's own errors only that of a certificate says more than that nobody speaks it there.
        if secure and type(error).__name__.startswith("SSL") and type(error).__name__ != "SSLCertVerificationError":
            return b"", own
        raise
    finally:
        line.close()


def as_root(socket):
    """Returns the headers by which root of this host is etcd's user root: a token, signed with the key that the running member keeps beside its
    socket. A login would need a majority of the members, and they are asked most when there is none."""
    try:
        # The folder is etcd's own: no link is followed, and no pipe is waited for.
        with open(posix.open(socket.rpartition("/")[0] + "/token.key", posix.O_NOFOLLOW | posix.O_NONBLOCK), "rb") as file:
            key = file.read(4096) or b""
    except FileNotFoundError:
        return []
    import _hashlib
    import binascii

    def part(data):
        return binascii.b2a_base64(data).translate(bytes.maketrans(b"+/", b"-_"), b"=\n")

    # etcd refuses a token whose revision is below that of its users.
    signed = part(b'{"alg":"HS256","typ":"JWT"}') + b"." + part(b'{"username":"root","revision":4294967296}')
    return ["Authorization: " + (signed + b"." + part(_hashlib.hmac_digest(key, signed, "sha256"))).decode()]


def http(url, method, body, limit, headers=(), socket=""):
    """Returns status and body as {"status", "text", "secure": whether TLS was spoken}; an HTTP error status is an answer too. No proxy of the
    environment comes between. A service of this host that has a socket is asked by that."""
    place, _, path = url.split("://", 1)[1].partition("/")
    host, _, port = place.rpartition(":")
    head = ["%s /%s HTTP/1.0" % (method, path), "Host: " + place, *headers]
    if body is not None:
        head += ["Content-Type: application/json", "Content-Length: %d" % len(body.encode())]
    # Root's token never goes by the network.
    text, by_socket = ("\r\n".join(head + more) + "\r\n\r\n" + (body or "") for more in ([], as_root(socket) if socket else []))
    secure = url.startswith("https:")
    try:
        answer = talk(_socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM), socket or "/nowhere", by_socket, limit)
    except FileNotFoundError:
        # Only Patroni is told a password.
        accounts = ("postgres",) if headers else ("root", "etcd", "postgres", "haproxy")
        answer, own = exchange((host, int(port)), text, limit, secure, accounts)
        # While a cluster turns to TLS, or away from it, some services speak the other way. No password leaves this host so.
        if not answer.startswith(b"HTTP/") and (own or not headers):
            secure = not secure
            answer, _ = exchange((host, int(port)), text, limit, secure, accounts)
    head, _, body = answer.partition(b"\r\n\r\n")
    lines = head.decode("latin-1").split("\r\n")
    words = lines[0].split(" ")
    if len(words) < 2:
        raise OSError("no HTTP response")
    if any(line.lower().replace(" ", "") == "transfer-encoding:chunked" for line in lines):
        body = chunks(body)
    return {"status": int(words[1]), "text": body.decode("utf-8", "replace"), "secure": secure}


def chunks(body):
    """Joins a chunked body: some servers answer so whatever they are asked."""
    whole = b""
    while body:
        size, _, body = body.partition(b"\r\n")
        length = int(size.split(b";")[0] or b"0", 16)
        if length == 0:
            break
        whole, body = whole + body[:length], body[length + 2:]
    return whole


