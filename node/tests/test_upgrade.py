"""The files of a major upgrade: the archive for the standbys, and the renames, interrupted at every call."""

import contextlib
import gzip
import io
import itertools
import os
import tarfile
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from quorate_node.common.texts import Refusal
from quorate_node.upgrade import instance, readiness, standby
from quorate_node.upgrade.layout import Layout

from .support import fast_directory
from .test_restore_directories import is_interrupted

SEGMENT = "000000010000000000000009"
USER_FILES = {"notes.txt": "mine", "core": "mine", "conf.d/a.conf": "mine", "log/2020/audit.log": "mine"}


def write(directory, files):
    for name, text in files.items():
        path = Path(directory, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def tree(directory):
    paths = [path for path in Path(directory).rglob("*") if path.is_symlink() or path.is_file()]
    return {str(path.relative_to(directory)): os.readlink(path) if path.is_symlink() else path.read_text() for path in paths}


class Archive(unittest.TestCase):
    def upgrade(self, own_files, catalog="catalog"):
        """Returns the files of the upgraded standby."""
        with tempfile.TemporaryDirectory(dir=fast_directory()) as root:
            linked = ["base/5/20", "base/5/20_fsm", "base/5/30", "base/5/30_init"]
            write(f"{root}/old", dict.fromkeys(linked, "leader"))
            write(f"{root}/new", {"PG_VERSION": "17", "base/5/1259": catalog, f"pg_wal/{SEGMENT}": "last", "pg_wal/other": "other"})
            write(f"{root}/new", {"pg_replslot/feed/state": "slot"})
            for name in linked:
                os.link(f"{root}/old/{name}", f"{root}/new/{name}")
            write(f"{root}/standby", dict.fromkeys(own_files, "standby"))
            archive = io.BytesIO()
            standby.pack(f"{root}/old", 15, f"{root}/new", 17, SEGMENT, archive)
            archive.seek(0)
            standby.unpack(archive, f"{root}/standby", f"{root}/upgraded", None)
            self.assertTrue(os.path.samefile(f"{root}/standby/base/5/20", f"{root}/upgraded/base/5/20"))
            self.assertEqual(os.listdir(f"{root}/upgraded/pg_replslot"), [])
            return tree(f"{root}/upgraded")

    def test_a_standby_links_its_own_tables_and_needs_no_maps_or_unlogged_data(self):
        expected = {"PG_VERSION": "17", "base/5/1259": "catalog", f"pg_wal/{SEGMENT}": "last", "standby.signal": ""}
        own = ["base/5/20", "base/5/30_init"]
        self.assertEqual(self.upgrade(own), {**expected, **dict.fromkeys(own, "standby")})

    def test_a_catalog_of_many_compressed_blocks_arrives_whole(self):
        catalog = " ".join(map(str, range(3 * standby.BLOCK_BYTES // 2)))
        self.assertTrue(self.upgrade(["base/5/20", "base/5/30_init"], catalog)["base/5/1259"] == catalog)

    def test_an_archive_that_ends_between_two_files_is_refused(self):
        with tempfile.TemporaryDirectory(dir=fast_directory()) as root:
            write(root, {f"{cluster}/{name}": "x" for cluster in ("old", "new") for name in ("PG_VERSION", f"pg_wal/{SEGMENT}")})
            archive = io.BytesIO()
            standby.pack(f"{root}/old", 15, f"{root}/new", 17, SEGMENT, archive)
            plain = gzip.decompress(archive.getvalue())
            end = tarfile.open(fileobj=io.BytesIO(plain)).getmembers()[-1].offset
            with self.assertRaisesRegex(OSError, "incomplete"):
                standby.unpack(io.BytesIO(gzip.compress(plain[:end])), f"{root}/old", f"{root}/upgraded", None)

    def test_a_missing_table_is_refused(self):
        with self.assertRaises(Refusal):
            self.upgrade(["base/5/30_init"])


class Renames(unittest.TestCase):
    def cases(self):
        """Yields a staged upgrade, the files of the old version, and the number of the call to interrupt."""
        for new, number in itertools.product(("15/data", "17/data"), range(32)):
            with self.subTest(new=new, call=number), tempfile.TemporaryDirectory(dir=fast_directory()) as root:
                versions = {"old": {"major": 15, "data_dir": f"{root}/15/data"}, "new": {"major": 17, "data_dir": f"{root}/{new}"}}
                layout = Layout(versions, f"{root}/wal")
                os.mkdir(f"{root}/17")
                for data, wal, major in ((layout.old, layout.wal, "15"), (layout.staged, layout.staged_wal, "17")):
                    write(data, {"PG_VERSION": major, "global/pg_control": major})
                    write(wal, {"segment": major})
                    os.symlink(wal, f"{data}/pg_wal")
                    if major == "15":
                        write(data, USER_FILES)
                        before = tree(root)
                write(layout.staged, {"notes.txt": "outdated copy", "conf.d/a.conf": "outdated copy"})
                yield layout, root, before, number

    def test_an_interrupted_swap_continues(self):
        for layout, root, _, number in self.cases():
            self.assertTrue(is_interrupted(layout.swap, number) or number > 0)
            layout.swap()
            self.assertFalse(os.path.exists(f"{layout.previous}/global/pg_control"))
            layout.remove_previous()
            self.assertEqual(sorted(tree(root).values()), [layout.wal, "17", "17", "17", *USER_FILES.values()])
            self.assertLessEqual(USER_FILES.items(), tree(layout.new).items())
            self.assertEqual(Path(layout.new, "pg_wal/segment").read_text(), "17")

    def test_an_interrupted_swap_is_reverted(self):
        for layout, root, before, number in self.cases():
            is_interrupted(layout.swap, number)
            layout.revert()
            self.assertEqual(tree(root), before)

    def test_an_interrupted_revert_continues(self):
        for layout, root, before, number in self.cases():
            layout.swap()
            is_interrupted(layout.revert, number)
            layout.revert()
            self.assertEqual(tree(root), before)

    def test_an_interrupted_undo_keeps_the_files_of_the_user(self):
        for layout, root, _, number in self.cases():
            layout.swap()
            is_interrupted(lambda layout=layout: layout.erase(False), number)
            layout.erase(False)
            self.assertEqual({path.partition("kept-")[2][2:]: text for path, text in tree(root).items()}, USER_FILES)

    def test_the_files_that_an_earlier_release_has_left_behind_are_moved(self):
        for layout, _, _, _ in self.cases():
            layout.swap()
            write(layout.previous, {"log/older.log": "older", "dumps/a": "dump"})
            layout.remove_previous()
            self.assertLessEqual({**USER_FILES, "log/older.log": "older", "dumps/a": "dump"}.items(), tree(layout.new).items())


class Guards(unittest.TestCase):
    def test_a_write_to_a_linked_file_fails_the_upgrade(self):
        for written, is_refused in (("base/5/1259", False), ("base/5/20000", True)):
            with self.subTest(written), tempfile.TemporaryDirectory(dir=fast_directory()) as root:

                def pg_upgrade(_setup, old, new, _is_check, written=written):
                    write(old, {written: "changed"})
                    os.link(f"{old}/base/5/20000", new)

                for name in ("base/5/1259", "base/5/20000"):
                    write(f"{root}/old", {name: "old"})
                    os.utime(f"{root}/old/{name}", (0, 0))
                outcome = self.assertRaises(Refusal) if is_refused else contextlib.nullcontext()
                with mock.patch.object(instance, "pg_upgrade", pg_upgrade), outcome:
                    instance.upgrade_unchanged({"old": {"major": 15}}, f"{root}/old", f"{root}/link", {})

    def test_versions_compare_by_their_numbers(self):
        versions = ["2.9", "2.53", "2.53.1", "2.55.0dev", "10.0"]
        self.assertEqual(sorted(reversed(versions), key=readiness.numbers), versions)
