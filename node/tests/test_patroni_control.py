"""The errors of requests to Patroni."""

from quorate_node import serve
from quorate_node.patroni import configuration

from .support import PATIENCE, TestCase


def request(url):
    return {"url": url, "python": "unused", "seconds": PATIENCE, "operation": {"kind": "wake"}}


class Errors(TestCase):
    def test_a_missing_file_is_named(self):
        self.patch(configuration, "PATRONI_CONFIGURATION", path := self.path("patroni.yml"))
        url = f"http://{self.closed_port()}"
        envelope = {"id": 1, "seconds": PATIENCE, "fence": None, "request": {"patroni": request(url)}, "bytes": 0}
        self.assertEqual(serve.respond(envelope, b""), ({"failed": {"message": f"{path}: No such file or directory"}}, b""))
