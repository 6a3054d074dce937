"""Sends one request to etcd's JSON gateway with Patroni's certificate and login, and prints the response.

Arguments: the path of patroni.yml, and `range` or `txn`. The request is read from standard input.
It runs as postgres under Patroni's Python, which has PyYAML.
"""

import http.client
import json
import ssl
import sys
from typing import Any

import yaml  # type: ignore[import-untyped]

Json = dict[str, Any]

TIMEOUT_SECONDS = 10


def post(etcd: Json, host: str, path: str, body: Json, headers: dict[str, str]) -> Json:
    connection: http.client.HTTPConnection
    if etcd.get("protocol") == "https":
        context = ssl.create_default_context(cafile=etcd["cacert"])
        context.load_cert_chain(etcd["cert"], etcd["key"])
        connection = http.client.HTTPSConnection(host, timeout=TIMEOUT_SECONDS, context=context)
    else:
        connection = http.client.HTTPConnection(host, timeout=TIMEOUT_SECONDS)
    try:
        connection.request("POST", f"/v3/{path}", json.dumps(body), headers)
        response = connection.getresponse()
        text = response.read().decode()
    except http.client.HTTPException as error:
        raise OSError(repr(error)) from error
    finally:
        connection.close()
    if response.status != 200:
        raise OSError(text.strip())
    reply: Json = json.loads(text)
    return reply


def log_in(etcd: Json, host: str) -> dict[str, str]:
    """Returns the headers that authenticate a request."""
    if "password" not in etcd:
        return {}
    try:
        reply = post(etcd, host, "auth/authenticate", {"name": etcd["username"], "password": etcd["password"]}, {})
    except OSError as error:
        if "authentication is not enabled" in str(error):
            return {}
        raise
    return {"Authorization": reply["token"]}


def send(etcd: Json, method: str, body: Json) -> Json:
    # A transaction is sent only once, to a member that has just completed a read. A retry could not tell whether it had succeeded.
    read = body if method == "range" else {"key": body["compare"][0]["key"]}
    errors = []
    for host in etcd["hosts"]:
        try:
            headers = log_in(etcd, host)
            reply = post(etcd, host, "kv/range", read, headers)
        except OSError as error:
            errors.append(f"{host}: {error}")
            continue
        return reply if method == "range" else post(etcd, host, "kv/txn", body, headers)
    raise OSError("; ".join(errors))


try:
    with open(sys.argv[1], encoding="utf-8") as file:
        settings = yaml.safe_load(file)["etcd3"]
    json.dump(send(settings, sys.argv[2], json.load(sys.stdin)), sys.stdout)
except OSError as failure:
    sys.exit(str(failure))
