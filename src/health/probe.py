"""Asks one host of a cluster what is true on it: etcd, Patroni, HAProxy, the VIP and, on one host, SQL through the VIP.

Argument: the folder of PostgreSQL's programs. Reads names and values on standard input, each ended by a NUL; writes one JSON object on standard
output. Runs under Patroni's own interpreter, writes nothing but one probe row, and gives up on each question after a few seconds: a question
without an answer is reported as an error text, never as an absence. It is run for every look at a cluster, so it imports only what is built
into the interpreter, and `ssl` for Patroni: json, threading and what they load took more time than all answers take to come. Bodies of HTTP
answers are therefore handed on as texts, for the caller to decode. `http.py` goes before it.
"""
import _thread
import posix
import sys
import time

WORDS = sys.stdin.buffer.read().decode().split("\0")
ASKED = dict(zip(WORDS[::2], WORDS[1::2]))
LIMIT = float(ASKED["limit_seconds"])
ANSWERS = {}
# What must not stand as it is in a text of JSON.
ESCAPES = {code: "\\u%04x" % code for code in range(32)}
ESCAPES.update({34: '\\"', 92: "\\\\"})


def encode(value):
    """Returns a value as JSON."""
    if isinstance(value, dict):
        return "{%s}" % ",".join("%s:%s" % (encode(key), encode(one)) for key, one in value.items())
    if isinstance(value, list):
        return "[%s]" % ",".join(map(encode, value))
    if isinstance(value, str):
        return '"%s"' % value.translate(ESCAPES)
    return str(value).lower() if isinstance(value, bool) else str(value)


def run(*words, text="", environment=None):
    """Returns what a program prints when it is given a short text; its failure is an error with its last words."""
    given, give = posix.pipe()
    out, into = posix.pipe()
    told, err = posix.pipe()
    actions = [(posix.POSIX_SPAWN_DUP2, end, number) for number, end in enumerate((given, into, err))]
    child = posix.posix_spawnp(words[0], words, dict(posix.environ, **(environment or {})), file_actions=actions)
    posix.write(give, text.encode())
    for end in (given, give, into, err):
        posix.close(end)
    with open(out, "rb") as stream, open(told, "rb") as errors:
        text, last = stream.read().decode("utf-8", "replace"), errors.read().decode("utf-8", "replace")
    if posix.waitpid(child, 0)[1] != 0:
        raise OSError(last.strip() or "%s failed" % words[0])
    return text


def haproxy():
    """Returns the rows of `show stat`, by header name."""
    line = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)
    text = talk(line, ASKED["haproxy_socket"], "show stat\n", LIMIT).decode("utf-8", "replace")
    rows = [row.split(",") for row in text.lstrip("# ").splitlines() if row]
    wanted = ("pxname", "svname", "status", "check_status", "check_code", "addr", "lastchg", "scur", "slim", "qcur")
    # No field before or among these is a quoted text.
    return [{key: row.get(key) or "" for key in wanted} for row in (dict(zip(rows[0], row)) for row in rows[1:])]


def processes():
    """Returns the table of HAProxy's processes, as its master tells it. Unlike a worker, a master keeps the line open until it is told to end."""
    line = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)
    return talk(line, ASKED["haproxy_master"], "show proc; quit\n", LIMIT).decode("utf-8", "replace")


def vip():
    """Returns whether this host holds the VIP."""
    return is_own(ASKED["vip"])


def holder():
    """Returns who changes this host at this moment, as the lock's own process has written it down; nothing if nobody does."""
    try:
        with open("/run/quorate/lock") as lock:
            posix.stat("/proc/" + (lock.read().strip() or "nobody"))
        with open("/run/quorate/holder") as line:
            return line.read()
    except FileNotFoundError:
        return ""


def disks():
    """Returns the free bytes and all bytes of each file system with data, as `df` counts them. Folders that are not there hold none. PostgreSQL's
    home has one for each release, where a disk may be mounted."""
    found = {}
    for folder in ASKED["folders"].split("\n"):
        try:
            releases = [folder + "/" + name for name in posix.listdir(folder) if name.isdigit()]
        except FileNotFoundError:
            continue
        for place in [folder] + releases:
            disk = posix.statvfs(place)
            found[posix.stat(place).st_dev] = [disk.f_bavail * disk.f_frsize, (disk.f_blocks - disk.f_bfree + disk.f_bavail) * disk.f_frsize]
    return list(found.values())


def claimants():
    """Returns this host's own hardware addresses, of which it may answer by any, and those that answer for the VIP on its network. A question
    without a sender, as a host asks before it takes an address, changes nobody's memory; whoever has the address answers within a millisecond or so."""
    wanted = _socket.inet_aton(ASKED["vip"])
    number, best, interface = int.from_bytes(wanted, "little"), -1, ""
    with open("/proc/net/route", encoding="ascii") as file:
        for row in file.read().splitlines()[1:]:
            name, net, gateway, _, _, _, _, mask = row.split()[:8]
            size = bin(int(mask, 16)).count("1")
            if int(gateway, 16) == 0 and int(net, 16) == number & int(mask, 16) and size > best:
                best, interface = size, name
    line = _socket.socket(_socket.AF_PACKET, _socket.SOCK_RAW, _socket.htons(0x0806))
    try:
        line.bind((interface, 0x0806))
        own, heard = line.getsockname()[4], []
        # Ethernet to all, ARP for IPv4, a request: who has the VIP?
        line.send(b"\xff" * 6 + own + b"\x08\x06\0\1\x08\0\6\4\0\1" + own + bytes(10) + wanted)
        until = time.monotonic() + 0.06
        while time.monotonic() < until:
            line.settimeout(max(0.001, until - time.monotonic()))
            try:
                frame = line.recv(64)
            except OSError:  # Nobody else says anything.
                break
            if frame[20:22] == b"\0\2" and frame[28:32] == wanted and frame[22:28] not in heard:
                heard.append(frame[22:28])
        cards = [own.hex(":")]
        for name in posix.listdir("/sys/class/net"):
            try:
                with open("/sys/class/net/%s/address" % name, encoding="ascii") as file:
                    cards.append(file.read().strip())
            except OSError:  # One that has just gone, or a file of the bonding module's.
                pass
        return {"own": cards, "heard": [address.hex(":") for address in heard]}
    finally:
        line.close()


def firewall():
    """Returns what has become of the rules that close this host's ports: whoever loads rules of their own may have taken them away."""
    try:
        posix.stat(ASKED["firewall"])
    except FileNotFoundError:
        return "none"
    return "loaded" if "table inet quorate\n" in run("nft", "list", "tables") else "gone"


def peers():
    """Returns the other members of etcd that can't be reached from here by the way on which they vote."""
    away = []
    for peer in ASKED["peers"].split():
        host, _, port = peer.rpartition(":")
        line = _socket.socket(_socket.AF_INET, _socket.SOCK_STREAM)
        try:
            line.settimeout(LIMIT)
            line.connect((host, int(port)))
            line.sendall(b"GET /version HTTP/1.0\r\n\r\n")
            # Its first byte is enough: on this port the end of an answer may take seconds to come.
            line.recv(1)
        except OSError:
            away.append(peer)
        finally:
            line.close()
    return away


def refusal(service, place, name, path=""):
    """Returns the `CertificateFault` of the certificate that a service of this host presents; nothing if it is valid, or there is none. `path`: the
    file of one that the cluster did not make. What its name and its authority should be, only clients know."""
    import ssl
    host, _, port = place.rpartition(":")

    def greet(context):
        line = _socket.socket(_socket.AF_INET, _socket.SOCK_STREAM)
        line.settimeout(LIMIT)
        try:
            line.connect((host, int(port)))
            if service == "PostgreSQL":
                # A request for TLS.
                line.sendall(b"\0\0\0\x08\x04\xd2\x16\x2f")
                if line.recv(1) != b"S":
                    return b"", {}
            line = context.wrap_socket(line, server_hostname=name)
            return line.getpeercert(True), line.getpeercert()
        finally:
            line.close()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if not path:
            context.load_verify_locations(AUTHORITY)
            greet(context)
            return ""
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        shown = greet(context)[0]
        if not shown:
            return ""
        with open(path, encoding="latin-1") as file:
            lies_there = file.read().partition("-----BEGIN CERTIFICATE-----")[2].partition("-----END")[0]
        if "".join(lies_there.split()) != "".join(ssl.DER_cert_to_PEM_cert(shown).split("\n")[1:-2]):
            return {"not_loaded": path}
        # It is its own authority here.
        context.verify_mode, context.verify_flags = ssl.CERT_REQUIRED, context.verify_flags | 0x80000
        context.load_verify_locations(cadata=ssl.DER_cert_to_PEM_cert(shown))
        left = ssl.cert_time_to_seconds(greet(context)[1]["notAfter"]) - time.time()
        return {"expires": int(left // 86400)} if left < 30 * 86400 else ""
    except OSError as error:
        reason = getattr(error, "verify_message", "")
        return reason and {"rejected": {"code": getattr(error, "verify_code", 0), "reason": reason}}


def shown():
    """Returns why the certificates that this host's services show are refused, by service."""
    place, path = ASKED["shown"].split(" ", 1)
    found = {"PostgreSQL": refusal("PostgreSQL", place, ASKED["vip"], path)}
    for service, url in (("etcd", ASKED["etcd"]), ("Patroni", REST)):
        if url.startswith("https://"):
            place = url[len("https://"):]
            found[service] = refusal(service, place, place.rpartition(":")[0])
    return {service: why for service, why in found.items() if why}


def local(sql, *words, database="postgresql:///postgres", options=""):
    """Returns what this host's PostgreSQL answers to its own account."""
    server = {
        "PGHOST": "/var/run/postgresql", "PGPORT": ASKED["port"], "PGUSER": "postgres", "PGCONNECT_TIMEOUT": str(max(2, int(LIMIT))),
        "PGCLIENTENCODING": "UTF8", "PGOPTIONS": options,
    }
    return run(
        "setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", sys.argv[1] + "/psql", "-XAtq", *words, "-d", database,
        text=sql, environment=server,
    )


def scan(uri: str, script: str) -> str:
    """Runs a script in a user's database. The owner of the database must not be able to redirect names, or switch the role."""
    options = "-c search_path=pg_catalog -c role=none -c statement_timeout=%d -c jit=off" % (LIMIT * 1000)
    return local(script, "-v", "ON_ERROR_STOP=1", database=uri, options=options)


def database():
    """Returns what this host's PostgreSQL says of itself."""
    deadline = time.monotonic() + 3 * LIMIT - 1
    rows = local(ASKED["sql"], "-v", "parameters=" + ASKED["parameters"], "-v", "scan=" + str("contents" in ASKED))
    names = rows.partition('\n["connectable", "')[2].partition('"')[0].split()
    # The rows so far are the answer if a database does not respond in time.
    answer = ANSWERS["postgresql"] = {"ok": rows}
    for more, name, error in scan_databases(scan, ASKED.get("contents", ""), names, deadline):
        answer["ok"] += more or encode(["scan_failed", name, error.rpartition("failed: ")[2]]) + "\n"
    return answer["ok"]


def reaches_vip() -> bool:
    """Connects to the VIP over the network. Returns False, without a test, if this host holds the VIP."""
    if vip():
        return False
    line = _socket.socket(_socket.AF_INET, _socket.SOCK_STREAM)
    try:
        line.settimeout(LIMIT)
        line.connect((ASKED["vip"], int(ASKED["reach_port"])))
        return True
    finally:
        line.close()


def rewinding():
    """Returns whether pg_rewind, or the single-user crash recovery before it, is running."""
    for pid in filter(str.isdigit, posix.listdir("/proc")):
        try:
            with open("/proc/%s/cmdline" % pid, "rb") as file:
                words = file.read(256).split(b"\0")
        except OSError:  # The process has exited.
            continue
        if words[0].endswith(b"/pg_rewind") or (words[0].endswith(b"/postgres") and b"--single" in words):
            return True
    return False


# Prints the last two results of a rewind or a copy since Patroni started, newest first. Patroni's API does not report them.
REJOIN_LOG = """
timeout 2 journalctl -q -r -o cat "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value patroni)" | grep -a -m 2 -E \
    '^(.* stderr=)?pg_(rewind|basebackup): (error|fatal): | (Failed to rewind from healthy|pg_rewind exit code=0|replica has been created)' || true
"""


def patroni():
    """Returns Patroni's status. For a replica that does not stream, it also records what the node does to rejoin."""
    answer = service(REST + "/patroni")
    if not any(text in answer["text"] for text in ('"replication_state": "streaming"', '"role": "primary"', '"role": "master"')):
        rejoin = {"rewinding": rewinding()}
        ANSWERS["rejoin"] = {"ok": rejoin}
        if "sql" in ASKED and not rejoin["rewinding"]:
            lines = run("sh", "-c", REJOIN_LOG).splitlines() + ["", ""]
            if "pg_basebackup: " in lines[0]:
                rejoin["failure"] = {"copy": lines[0].partition("pg_basebackup: ")[2].partition(": ")[2]}
            elif "Failed to rewind" in lines[0]:
                rejoin["failure"] = {"rewind": lines[1].partition("pg_rewind: ")[2].partition(": ")[2] or "see Patroni's log"}
    return answer


def tcp_retries():
    """Returns net.ipv4.tcp_retries2."""
    with open("/proc/sys/net/ipv4/tcp_retries2", encoding="ascii") as file:
        return int(file.read())


def stopped_helpers():
    """Returns the helper services of Patroni that do not run. systemd keeps a link for each unit that does."""
    running = posix.listdir("/run/systemd/units")
    return [unit for unit in ("quorate-slots.service", "quorate-api-guard.service") if "invocation:" + unit not in running]


def units():
    """Returns the state of each unit asked for."""
    shown = run("systemctl", "show", "-p", "Id,ActiveState,UnitFileState,NRestarts", *ASKED["units"].split())
    states = {}
    for block in shown.split("\n\n"):
        values = dict(row.split("=", 1) for row in block.splitlines() if "=" in row)
        if values.get("Id"):
            states[values["Id"]] = {
                "active": values.get("ActiveState", ""),
                "enabled": values.get("UnitFileState", ""),
                "restarts": int(values.get("NRestarts") or 0),
            }
    return states


def psql(port, *lines):
    """Runs lines as the probe role through the VIP; returns what they print. The password lies in a file of root's own
    for as long as that takes: an argument or a variable could be read by others."""
    words = [sys.argv[1] + "/psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", "host=%s port=%s dbname=%s user=%s connect_timeout=%d application_name='quorate verify' sslcert='%s' sslkey='%s'" % (
        ASKED["vip"], port, ASKED["database"], ASKED["user"], max(2, int(LIMIT)), ASKED["certificate"], ASKED["certificate"])]
    return run(*words, text="\n".join(lines) + "\n", environment={"PGPASSFILE": PASSFILE, "PGREQUIREAUTH": "scram-sha-256"}).splitlines()


def passfile():
    """Writes the password where only we can read it."""
    path = "/run/quorate-pass-%d-%d" % (posix.getpid(), time.monotonic_ns())
    file = posix.open(path, posix.O_CREAT | posix.O_EXCL | posix.O_WRONLY, 0o600)
    escaped = ASKED["password"].replace("\\", "\\\\").replace(":", "\\:")
    posix.write(file, ("*:*:*:*:%s\n" % escaped).encode())
    posix.close(file)
    return path


WHO = "SELECT pg_is_in_recovery(), host(inet_server_addr()), current_setting('server_version')"


def server(row):
    """Returns what a server says of itself."""
    recovery, address, version = row.split("|")
    return {"in_recovery": recovery == "t", "address": address, "version": version}


def sql():
    """Writes a row through the primary port and reads it back through the replica port."""
    result = {}
    began = time.monotonic()
    # A write that waits for a synchronous standby that is not there would wait for ever. The token is ours: hexadecimal digits.
    rows = psql(
        ASKED["primary_port"], WHO + ";", "SELECT pg_is_in_recovery() AS replica \\gset", "\\if :replica", "\\q", "\\endif",
        "SET statement_timeout = %d;" % (LIMIT * 1000),
        "INSERT INTO quorate.probe (id, token, at) VALUES (1, '%s', now())"
        " ON CONFLICT (id) DO UPDATE SET token = excluded.token, at = excluded.at RETURNING at;" % ASKED["token"],
    )
    result["primary"] = server(rows[0])
    if result["primary"]["in_recovery"]:
        return result
    result["write_ms"] = int((time.monotonic() - began) * 1000)
    written = rows[1]
    began = time.monotonic()
    while True:
        try:
            rows = psql(ASKED["replica_port"], WHO + ";", "SELECT at >= '%s' FROM quorate.probe WHERE id = 1;" % written)
        except OSError as error:
            # The write was well, and is told.
            result["read_error"] = str(error)
            break
        result["replica"] = server(rows[0])
        # Another look may have written after us: whoever shows its row has had ours.
        result["seen"] = rows[1:] == ["t"]
        if result["seen"] or time.monotonic() - began > LIMIT:
            break
        time.sleep(0.05)
    result["read_ms"] = int((time.monotonic() - began) * 1000)
    return result


def ask(name, question, done):
    """Puts a question's answer, or why there is none, under its name."""
    try:
        ANSWERS[name] = {"ok": question()}
    except OSError as error:
        # In the system's words, or those of the program that was run.
        ANSWERS[name] = {"error": (error.strerror or str(error)).strip()}
    except Exception as error:  # Whatever it is, the caller wants to read it.
        ANSWERS[name] = {"error": "%s: %s" % (type(error).__name__, str(error).strip())}
    done.release()


def service(url, body=None, socket=""):
    """Returns status and body of an HTTP service; an error status is an answer too."""
    return http(url, "GET" if body is None else "POST", body, LIMIT, socket=socket)


def etcd(path, body=None):
    """Returns what this host's own etcd answers."""
    return service(ASKED["etcd"] + path, body, ASKED["etcd_socket"])


def etcd_data() -> bool:
    """Returns whether etcd's data directory has a write-ahead log. Without one, the member cannot start."""
    try:
        return any(name.endswith(".wal") for name in posix.listdir(ASKED["etcd_data"] + "/member/wal"))
    except FileNotFoundError:
        return False


def etcd_login():
    """Returns what this host's etcd says to Patroni's password, which goes by the socket or not at all. The token stays here."""
    posix.stat(ASKED["etcd_socket"])
    answer = etcd("/v3/auth/authenticate", ASKED["dcs_login"])
    return dict(answer, text="") if answer["status"] == 200 else answer


REST = ASKED["patroni"]
QUESTIONS = {
    "etcd_health": lambda: etcd("/health"),
    "etcd_status": lambda: etcd("/v3/maintenance/status", "{}"),
    "etcd_members": lambda: etcd("/v3/cluster/member/list", "{}"),
    "etcd_alarms": lambda: etcd("/v3/maintenance/alarm", '{"action": "GET"}'),
    "patroni": patroni,
    "patroni_cluster": lambda: service(REST + "/cluster"),
    "patroni_config": lambda: service(REST + "/config"),
    "haproxy": haproxy,
    "haproxy_processes": processes,
    "vip": vip,
    "disks": disks,
}
PASSFILE = ""
if "sql" in ASKED:
    QUESTIONS.update(postgresql=database, tcp_retries=tcp_retries, stopped_helpers=stopped_helpers)
if "backups" in ASKED:
    QUESTIONS["backups"] = lambda: local(ASKED["backups"])
    QUESTIONS["holder"] = holder
if "etcd_data" in ASKED:
    QUESTIONS["etcd_data"] = etcd_data
if "dcs_login" in ASKED:
    QUESTIONS["etcd_login"] = etcd_login
if "peers" in ASKED:
    QUESTIONS.update(vip_claimants=claimants, etcd_away=peers)
if "reach_port" in ASKED:
    QUESTIONS["vip_reached"] = reaches_vip
if "shown" in ASKED:
    QUESTIONS["shown"] = shown
if "firewall" in ASKED:
    QUESTIONS["firewall"] = firewall
if "units" in ASKED:
    QUESTIONS["units"] = units
if "token" in ASKED:
    QUESTIONS["sql"] = sql
    PASSFILE = passfile()
WAITING = []
for name, question in QUESTIONS.items():
    done = _thread.allocate_lock()
    done.acquire()
    _thread.start_new_thread(ask, (name, question, done))
    WAITING.append(done)
# A write through the VIP asks one thing after another, and so do members for each other.
PATIENCE = 3 * LIMIT if "token" in ASKED or "peers" in ASKED or "contents" in ASKED else LIMIT + 1
UNTIL = time.monotonic() + PATIENCE
for done in WAITING:
    done.acquire(timeout=max(0, UNTIL - time.monotonic()))
for name in QUESTIONS:
    ANSWERS.setdefault(name, {"error": "no response within %d s" % PATIENCE})
if PASSFILE:
    posix.unlink(PASSFILE)
sys.stdout.buffer.write(encode(dict(ANSWERS)).encode())
sys.stdout.flush()
# Threads that still wait for an answer are not waited for.
posix._exit(0)
