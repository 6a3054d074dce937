"""Reads the REST API of an existing Patroni, and counts the keys in its etcd. It runs in that Patroni's Python, 3.6 or later."""

import base64
import json
import ssl
import sys
import urllib.request
from typing import Any


def fetch(url: str, body: Any = None, headers: Any = None, context: Any = None) -> Any:
    if context is None:
        # The peer is the local Patroni, and the request has no secret.
        context = ssl.create_default_context()
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    data = None if body is None else json.dumps(body).encode()
    with opener.open(urllib.request.Request(url, data, headers or {}), timeout=10) as response:
        return json.loads(response.read().decode())


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def count_v2(node: Any, prefix: str) -> int:
    if node.get("dir"):
        return sum(count_v2(child, prefix) for child in node.get("nodes", []))
    return int(not node["key"].startswith(prefix))


def read_v2(url: str, etcd: Any, prefix: str, context: ssl.SSLContext, found: Any) -> int:
    login = "username" in etcd and encoded(f"{etcd['username']}:{etcd.get('password')}")
    headers = {"Authorization": "Basic " + login} if login else {}
    found["members"] = fetch(url + "/v2/members", None, headers, context)["members"]
    return count_v2(fetch(url + "/v2/keys/?recursive=true", None, headers, context)["node"], prefix)


def read_v3(url: str, etcd: Any, prefix: str, context: ssl.SSLContext, found: Any) -> int:
    is_old = fetch(url + "/version", None, None, context)["etcdserver"].startswith("3.3.")
    url += "/v3beta" if is_old else "/v3"
    headers = {}
    if "username" in etcd:
        login = {"name": str(etcd["username"]), "password": str(etcd.get("password"))}
        try:
            headers["Authorization"] = fetch(url + "/auth/authenticate", login, None, context)["token"]
        except OSError:
            pass  # Authentication may be off.
    found["members"] = fetch(url + "/cluster/member/list", {}, headers, context)["members"]

    def count(first: str, end: str) -> int:
        body = {"key": encoded(first), "range_end": encoded(end), "count_only": True}
        return int(fetch(url + "/kv/range", body, headers, context).get("count", 0))

    # "0" is the character after "/".
    return count("\0", prefix) + count(prefix[:-1] + "0", "\0")


def read_etcd(etcd: Any, readers: Any, prefix: str) -> Any:
    hosts = etcd.get("hosts") or etcd.get("url") or etcd.get("host") or []
    hosts = hosts if isinstance(hosts, list) else hosts.strip("[]").split(",")
    context = ssl.create_default_context(cafile=etcd.get("cacert"))
    if etcd.get("cert"):
        context.load_cert_chain(etcd["cert"], etcd.get("key"))
    found: Any = {"members": []}
    for host in (host.strip(" '\"") for host in hosts):
        url = host if "://" in host else f"{etcd.get('protocol', 'http')}://{host}"
        url = url.rstrip("/") + ("" if url.rstrip("/").rpartition(":")[2].isdigit() else ":2379")
        try:
            # The two APIs have separate stores. The one that Patroni does not use is usually disabled.
            for reader in readers:
                found["foreign_keys"] = found.get("foreign_keys", 0) + reader(url, etcd, prefix, context, found)
        except (OSError, ValueError, KeyError):
            pass
        if "foreign_keys" in found:
            break
    found["members"] = [(member.get("clientURLs") or member["peerURLs"])[0] for member in found["members"]]
    return found


def main() -> None:
    request = json.load(sys.stdin)
    url, configuration = request["url"], request["configuration"]
    result = {name: fetch(url + path) for name, path in [("status", "/patroni"), ("cluster", "/cluster"), ("config", "/config")]}
    parts = [str(configuration.get("namespace") or "service"), str(configuration.get("scope"))]
    prefix = "/" + "".join(part.strip("/") + "/" for part in parts if part.strip("/"))
    for section, readers in [("etcd3", [read_v3, read_v2]), ("etcd", [read_v2, read_v3])]:
        if configuration.get(section):
            result["etcd"] = read_etcd(configuration[section], readers, prefix)
    json.dump(result, sys.stdout)


try:
    main()
except (OSError, ValueError) as error:
    sys.exit(str(error))
