"""Facts about this host's addresses and ports, and connection tests."""

from __future__ import annotations

import os
import pwd
import socket
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .messages import Claimants

ETHERTYPE_ARP = 0x0806

# A host on the same network answers an ARP request within about a millisecond.
ARP_SECONDS = 0.06


def split_address(address: str) -> tuple[str, int]:
    """Splits `host:port`."""
    host, _, port = address.rpartition(":")
    return host, int(port)


def connect(address: tuple[str, int] | str, seconds: float) -> socket.socket:
    """Connects to an IPv4 address and port, or to the path of a Unix socket."""
    connection = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
    try:
        connection.settimeout(seconds)
        connection.connect(address)
    except OSError:
        connection.close()
        raise
    return connection


def is_local(address: str) -> bool:
    """Returns whether an address belongs to this host. A test with bind() would not work with `ip_nonlocal_bind`."""
    with open("/proc/net/fib_trie", encoding="ascii") as file:
        rows = file.read().split("\n")
    return any(row.strip() == f"|-- {address}" and "host LOCAL" in following for row, following in zip(rows, rows[1:]))


def listener_uid(host: str, port: int) -> int | None:
    """Returns the user id of the process that listens on a local address."""
    addresses = (socket.inet_aton(host)[::-1].hex().upper(), "0" * 8)
    endings = tuple(f"{address}:{port:04X}".encode() for address in addresses)
    for path in filter(os.path.exists, ("/proc/net/tcp", "/proc/net/tcp6")):
        # To fill a buffer of more than one line, the kernel walks all connections, which takes milliseconds.
        with open(path, "rb", buffering=150) as table:
            next(table)
            for fields in map(bytes.split, table):
                # Listening sockets (state 0A) come first.
                if fields[3] != b"0A":
                    break
                if fields[1].endswith(endings):
                    return int(fields[7])
    return None


def check_listener(host: str, port: int, accounts: tuple[str, ...]) -> None:
    """Raises OSError unless one of the accounts listens on a local address. Any user can take a port while its service restarts."""
    uid = listener_uid(host, port)
    if uid is None:
        raise OSError(f"no process is listening on port {port} any more")
    try:
        name = pwd.getpwuid(uid).pw_name
    except KeyError:
        name = str(uid)
    if name not in accounts:
        raise OSError(f"port {port} is in use by a process of the user {name}")


def interface_for(address: bytes) -> str:
    """Returns the interface with the most specific direct route to an address."""
    number, routes = int.from_bytes(address, "little"), []
    with open("/proc/net/route", encoding="ascii") as file:
        for row in file.read().splitlines()[1:]:
            name, network, gateway, _, _, _, _, mask = row.split()[:8]
            if int(gateway, 16) == 0 and int(network, 16) == number & int(mask, 16):
                routes.append((bin(int(mask, 16)).count("1"), name))
    return max(routes, key=lambda route: route[0], default=(0, ""))[1]


def hardware_addresses() -> list[str]:
    """Returns the hardware addresses of all interfaces."""
    addresses = []
    for name in os.listdir("/sys/class/net"):
        try:
            with open(f"/sys/class/net/{name}/address", encoding="ascii") as file:
                addresses.append(file.read().strip())
        except OSError:
            pass  # The interface was just removed, or this is a file of the bonding module.
    return addresses


def claimants(vip: str) -> Claimants:
    """Returns the hardware addresses that answer for the VIP. The request has no sender address, so it changes no ARP cache."""
    wanted = socket.inet_aton(vip)
    heard: list[bytes] = []
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETHERTYPE_ARP)) as raw:
        raw.bind((interface_for(wanted), ETHERTYPE_ARP))
        own: bytes = raw.getsockname()[4]
        # An Ethernet broadcast with an ARP request for IPv4.
        raw.send(b"\xff" * 6 + own + b"\x08\x06\0\1\x08\0\6\4\0\1" + own + bytes(10) + wanted)
        deadline = time.monotonic() + ARP_SECONDS
        while time.monotonic() < deadline:
            raw.settimeout(max(0.001, deadline - time.monotonic()))
            try:
                frame = raw.recv(64)
            except OSError:
                break
            is_reply = frame[20:22] == b"\0\2" and frame[28:32] == wanted
            if is_reply and frame[22:28] not in heard:
                heard.append(frame[22:28])
    return {"own": [own.hex(":"), *hardware_addresses()], "heard": [address.hex(":") for address in heard]}


def reaches_vip(vip: str, port: int, seconds: float) -> bool:
    """Connects to the VIP over the network. Returns False, without a test, if this host holds the VIP."""
    if is_local(vip):
        return False
    connect((vip, port), seconds).close()
    return True
