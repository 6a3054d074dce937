"""The timer that ends maintenance mode, and the errors of requests that need Patroni's interpreter."""

import os
import types

from quorate_node import patroni_control, serve

from .support import PATIENCE, TestCase, http_response


def request(url, python="unused"):
    return {"url": url, "python": python, "seconds": PATIENCE, "operation": {"kind": "wake"}}


class Resume(TestCase):
    def setUp(self):
        super().setUp()
        self.marker = self.path("pause")
        os.mkdir(self.marker)
        self.patch(patroni_control, "PAUSE_DIRECTORY", self.marker)
        self.patch(patroni_control, "logins", lambda _: {"rest_api": {"name": "patroni", "password": "secret"}})
        self.patch(patroni_control, "time", types.SimpleNamespace(sleep=lambda _: None))

    def test_an_error_status_is_retried(self):
        statuses = [503, 200]
        server = self.server(lambda _: http_response("{}", statuses.pop(0)))
        patroni_control.resume(request(f"http://{server.address}"))
        self.assertEqual(statuses, [])
        self.assertFalse(os.path.exists(self.marker))

    def test_the_marker_stays_if_patroni_never_accepts(self):
        server = self.server(http_response("access denied", 401))
        with self.assertRaisesRegex(OSError, "HTTP status 401"):
            patroni_control.resume(request(f"http://{server.address}"))
        self.assertTrue(os.path.exists(self.marker))


class Errors(TestCase):
    def test_a_missing_file_is_named(self):
        self.patch(patroni_control, "CONFIGURATION", self.write("patroni.yml", ""))
        python = self.path("python3")
        envelope = {"id": 1, "seconds": PATIENCE, "fence": None, "request": {"patroni": request("http://127.0.0.1:1", python)}, "bytes": 0}
        self.assertEqual(serve.respond(envelope, b""), ({"failed": {"message": f"{python}: No such file or directory"}}, b""))
