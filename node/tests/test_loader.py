"""When the loader uses stored bytecode."""

import os
import tempfile
import types
import unittest
from pathlib import Path
from unittest import mock

from quorate_node import loader


class Bytecode(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.installed = Path(directory.name, "program.py")
        self.installed.write_text('CHECKSUM = "first"')

    def value(self, source, checksum, is_protected=True, stores=False):
        with mock.patch.object(loader, "is_protected", return_value=is_protected):
            finder, module = loader.Loader({"example": f"value = {source!r}"}, checksum, str(self.installed)), types.ModuleType("example")
            if stores:
                finder.store_bytecode()
        finder.exec_module(module)
        return module.value

    def test_it_is_used_only_with_its_checksum_and_if_only_root_can_change_it(self):
        self.value("stored", "first", stores=True)
        self.assertEqual(self.value("sent", "first"), "stored")
        self.assertEqual(self.value("sent", "other"), "sent")
        self.assertEqual(self.value("sent", "first", is_protected=False), "sent")

    def test_only_the_installed_code_is_stored(self):
        self.value("stored", "other", stores=True)
        self.assertEqual(os.listdir(self.installed.parent), ["program.py"])

    def test_a_truncated_file_is_ignored(self):
        self.value("stored", "first", stores=True)
        os.truncate(next(self.installed.parent.glob("program.py.*")), 20)
        self.assertEqual(self.value("sent", "first"), "sent")

    def test_a_writable_directory_or_a_link_is_not_protected(self):
        self.assertTrue(loader.is_protected("/etc/passwd"))
        self.installed.parent.chmod(0o777)
        self.assertFalse(loader.is_protected(str(self.installed)))
        self.assertFalse(loader.is_protected("/proc/self"))
