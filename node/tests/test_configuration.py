"""The reader of patroni.yml. It uses Debian's PyYAML here."""

import pathlib
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from quorate_node.common import process
from quorate_node.patroni import configuration

from .support import TestCase


class Reader(TestCase):
    def setUp(self):
        super().setUp()
        self.patch(configuration, "PATRONI_CONFIGURATION", self.path("patroni.yml"))
        self.patch(configuration, "APPLIED_FILES", self.path("applied"))

    def read(self, text, *keys):
        self.write("patroni.yml", text)
        configuration.LAST_VALID.clear()
        return configuration.read(*keys)

    def test_any_style_is_read(self):
        for text in [
            "api: {login: {password: secret}}",
            "shared: &login\n  password: secret\napi:\n  login:\n    <<: *login",
            "\ufeffapi:\n  login:\n    password: !!str secret",
        ]:
            with self.subTest(text):
                self.assertEqual(self.read(text, "api", "login", "password"), "secret")

    def test_concurrent_queries_share_one_load(self):
        self.write("patroni.yml", "name: 東京")
        with mock.patch.object(process, "run", wraps=process.run) as run, ThreadPoolExecutor(4) as pool:
            self.assertEqual(set(pool.map(configuration.required, ["name"] * 8)), {"東京"})
        run.assert_called_once()

    def test_a_service_follows_an_edit_and_outlasts_damage(self):
        for text, expected in (("nofailover: false", False), ("nofailover: true", True), ("nofailover: [", True)):
            self.write("patroni.yml", text)
            self.assertIs(configuration.read("nofailover"), expected)

    def test_an_error_does_not_quote_the_file(self):
        with self.assertRaisesRegex(OSError, r"^\S+ is empty or is not valid YAML$"):
            self.read("password: *hunter2", "password")

    def test_a_damaged_file_is_replaced_by_the_one_that_was_applied(self):
        intact = "etcd3:\n  username: patroni\n  password: 'secret'\n"
        applied = pathlib.Path(self.path("applied") + self.path("patroni.yml"))
        applied.parent.mkdir(parents=True)
        applied.write_text(intact)
        for damaged in (intact[:-4], intact[:26], "", intact.replace("  password", "stray\n  password")):
            self.assertEqual(self.read(damaged, "etcd3", "username"), "patroni", damaged)
            self.assertEqual(configuration.login("etcd3"), {"name": "patroni", "password": "secret"}, damaged)

    def test_a_file_without_the_login_is_an_error(self):
        text = "postgresql:\n  authentication:\n    rewind:\n      username: 'a'\n    password: 'other'\n"
        with self.assertRaisesRegex(OSError, "has no login for pg_rewind"):
            configuration.rewind_login(self.write("patroni.yml", text))
