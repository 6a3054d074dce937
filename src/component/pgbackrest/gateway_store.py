# On a node without etcd, this text is appended to quorate_node.backup.rehearsal_schedule and replaces its Store.
# GATEWAY_CLIENT is the command that runs gateway_client.py.


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Store:
    def __init__(self, prefix: str) -> None:
        self.prefix = prefix

    def request(self, method: str, **body: object) -> dict:
        command = [*AS_POSTGRES, *GATEWAY_CLIENT, method]
        result = subprocess.run(command, input=json.dumps(body), capture_output=True, encoding="utf-8", cwd="/")
        if result.returncode != 0:
            raise OSError(f"etcd: {result.stderr.strip()}")
        return json.loads(result.stdout)

    def read(self) -> View:
        # The prefix ends with "/", and "0" is the next character.
        response = self.request("range", key=encode(self.prefix), range_end=encode(self.prefix[:-1] + "0"))
        view = parse_view(json.dumps(response), self.prefix)
        # Unlike etcdctl, the gateway returns a revision as a string.
        return view._replace(revision=int(view.revision))

    def write(self, record: Record, revision: int) -> int | None:
        """Returns the new revision, or None if another node has changed the key since `revision`."""
        key, value = encode(self.prefix + KEY), encode(" ".join(map(str, record)))
        unchanged = {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": str(revision)}
        response = self.request("txn", compare=[unchanged], success=[{"request_put": {"key": key, "value": value}}])
        return int(response["header"]["revision"]) if response.get("succeeded") else None
