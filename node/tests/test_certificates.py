"""The description of certificate files. src/apply/install/validate.rs tests their validation."""

import subprocess

from quorate_node.postgresql import certificates

from .support import TestCase

NEW = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -utf8 -addext basicConstraints=CA:FALSE -days 90"


class Description(TestCase):
    def describe(self, text):
        [details] = certificates.read([{"purpose": "server", "path": self.write("server.pem", text)}])
        return details["issuer"], details["serial"], details["days_left"]

    def create(self, name):
        return subprocess.run([*NEW.split(), "-set_serial", "0xA1B", "-subj", name], capture_output=True, text=True, check=True).stdout

    def test_the_first_certificate_is_described(self):
        named, unnamed = self.create("/O=Example/CN=東京 CA, a=b"), self.create("/C=JP/O=Example")
        self.assertEqual(self.describe(named + unnamed), ("東京 CA, a=b", "0A1B", 89))
        self.assertEqual(self.describe(unnamed), ("JP, Example", "0A1B", 89))

    def test_a_damaged_file_has_no_details(self):
        for text in ("", *(f"-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----" for body in ("", "A", "MIIB", "é"))):
            self.assertEqual(self.describe(text), ("", "", None))
