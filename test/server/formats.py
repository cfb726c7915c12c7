"""The data directory states its format version; its catalogue survives damage to one copy."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import shutil
import struct
import subprocess
import time
import unittest

from lib import batch
from lib import command
from lib import leatd
from lib import raw

FORMAT = 9
NEWER = 11  # Format 10 is encrypted.
BLOCK = 4096
TOPICS = ("first", "second", "last")
HERE = pathlib.Path(__file__).parent


def tree(data):
    """Returns every path under the directory, with the content of files."""
    return {path: path.is_file() and path.read_bytes() for path in data.rglob("*")}


def flip(path):
    content = bytearray(path.read_bytes())
    content[content.index(b"last")] ^= 1
    path.write_bytes(content)


def cut(path):
    os.truncate(path, BLOCK)


def unguard(path):
    """Rewrites the file `running` as a release of format 2 writes it."""
    content = bytearray(path.read_bytes())
    for at in range(0, len(content), 64):
        if any(content[at:at + 4]):
            struct.pack_into("<I", content, at + 4, 0)
            struct.pack_into("<I", content, at + 60, batch.crc32c(content[at:at + 60]))
    path.write_bytes(content)


class FolderCase(unittest.TestCase):

    def filled(self, kill=False):
        """A stopped server. Each of its starts has created a topic with one record."""
        server = leatd.Server()
        self.addCleanup(server.close)
        for topic in TOPICS:
            with raw.Client(server.start().port) as client:
                self.assertEqual(client.create_topic(topic, 1)[0], 0)
                sent = batch.build([(None, topic.encode(), ())], int(time.time() * 1000))
                self.assertEqual(client.produce(topic, 0, sent)[0], 0)
            server.kill() if kill else server.stop()
        return server

    def contents(self, server):
        """Starts the server and returns the values of each topic."""
        server.lines.clear()
        with raw.Client(server.start().port) as client:
            return {name: [value.decode() for found in batch.split(client.fetch(name, 0, 0)[2])
                           for _, _, value, _ in found.records()] for name in client.metadata()}

    def assert_whole(self, server):
        self.assertEqual(self.contents(server), {topic: [topic] for topic in TOPICS})

    def refused(self, server, *words):
        before = tree(server.data)
        server.lines.clear()
        with self.assertRaises(leatd.ServerError):
            server.start()
        self.assertEqual(server.process.returncode, 1)
        self.assertEqual(tree(server.data), before)
        for word in words:
            self.assertIn(word, server.tail())


class FormatTest(FolderCase):

    def test_a_folder_and_its_backup_state_the_format(self):
        server = self.filled().start()
        copy = leatd.Server()
        self.addCleanup(copy.close)
        done = command.run("", "backup", str(copy.data), "--data", str(server.data))
        self.assertEqual(done.code, command.OK, done.err)
        for data in (server.data, copy.data):
            self.assertEqual((data / "format").read_text(encoding="ascii"), f"{FORMAT}\n")
        for path in (copy.data / "catalogue").glob("changes-*"):
            path.unlink()
        self.assert_whole(copy)

    def test_a_newer_format_is_refused(self):
        server = self.filled(kill=True)
        (server.data / "format").write_text(f"{NEWER}\nmore\n", encoding="ascii")
        words = (f"has data format {NEWER}", "Use the newer release")
        before = tree(server.data)
        done = command.run("", "backup", str(server.folder / "copy"), "--data", str(server.data))
        self.assertEqual(done.code, command.FAILED)
        self.assertIn(words[0], done.err)
        self.assertFalse((server.folder / "copy").exists())
        self.assertEqual(tree(server.data), before)
        (server.data / "lock").unlink()
        self.refused(server, *words)
        shutil.rmtree(server.data / "catalogue")
        server.args = ["--recover", "catalogue", "--recover", "journal", "--recover", "logs"]
        self.refused(server, *words)

    def test_an_import_into_a_newer_format_is_refused(self):
        server = leatd.Server()
        self.addCleanup(server.close)
        subprocess.run(["tar", "-C", server.folder, "-xJf", HERE.parent / "import/kafka.tar.xz"],
                       check=True)
        target = server.folder / "target"
        target.mkdir()
        (target / "format").write_text(f"{NEWER}\n", encoding="ascii")
        (target / "incomplete-import").touch()
        before = tree(target)
        done = subprocess.run([leatd.BINARY, "import", server.data, "--data", target],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(f"has data format {NEWER}", done.stdout + done.stderr)
        self.assertEqual(tree(target), before)

    def test_a_damaged_statement_is_refused(self):
        server = self.filled()
        for content in (b"", b"0\n", b"s\n", b"3*"):
            (server.data / "format").write_bytes(content)
            self.refused(server, "format is damaged", "remove it")
        (server.data / "format").unlink()
        self.assert_whole(server)

    def test_a_start_that_cannot_raise_the_format_is_refused(self):
        server = self.filled()
        (server.data / "format").write_text("7\n", encoding="ascii")
        (server.data / "format.tmp").mkdir()
        self.assertRaisesRegex(leatd.ServerError, "cannot record the data format", server.start)
        self.assertEqual((server.data / "format").read_text(encoding="ascii"), "7\n")
        (server.data / "format.tmp").rmdir()
        self.assert_whole(server)

    def test_an_earlier_format_is_upgraded(self):
        server = leatd.Server()
        self.addCleanup(server.close)
        sample = HERE.parent / "upgrade/v1-killed.tar.xz"
        subprocess.run(["tar", "-C", server.folder, "-xJf", sample], check=True)
        originals = list((server.data / "catalogue").iterdir())
        with raw.Client(server.start().port) as client:
            topics = set(client.metadata())
        server.kill()
        self.assertEqual((server.data / "format").read_text(encoding="ascii"), f"{FORMAT}\n")
        for path in originals:
            path.unlink()
        with raw.Client(server.start().port) as client:
            self.assertEqual(set(client.metadata()), topics)


class CatalogueTest(FolderCase):

    @staticmethod
    def newest(server):
        original = max((server.data / "catalogue").glob("changes-*"))
        return original, original.with_name(f"copy-of-{original.name}")

    def test_damage_to_one_copy_is_repaired(self):
        for kill in (False, True):
            for damage in (flip, cut, os.unlink):
                with self.subTest(kill=kill, damage=damage.__name__):
                    server = self.filled(kill)
                    original, copy = self.newest(server)
                    damage(original)
                    self.assert_whole(server)
                    self.assertRegex(server.tail(), f"is repaired from .*/{original.name}")
                    server.kill()
                    damage(copy)
                    self.assert_whole(server)

    def test_damage_to_both_copies_is_refused_and_can_be_recovered(self):
        for kill in (False, True):
            for damage in (flip, cut, os.unlink):
                with self.subTest(kill=kill, damage=damage.__name__):
                    server = self.filled(kill)
                    for path in self.newest(server):
                        damage(path)
                    self.refused(server, "Nothing was changed", "from a backup",
                                 "--recover catalogue", "are lost")
                    files = set(os.listdir(server.data / "catalogue"))
                    server.args = ["--recover", "catalogue"]
                    found = self.contents(server)
                    self.assertCountEqual(found.values(), [[topic] for topic in TOPICS])
                    (kept,) = server.data.glob("catalogue.unusable-*")
                    self.assertEqual(set(os.listdir(kept)), files)
                    server.kill()
                    server.args = []
                    self.assertEqual(self.contents(server), found)

    def test_a_lost_record_of_the_end_is_reported(self):
        server = self.filled()
        end = server.data / "catalogue.end"
        for damage in (end.unlink, lambda: os.truncate(end, 9), lambda: end.write_bytes(bytes(64))):
            damage()
            for count in (1, 0):
                self.assert_whole(server)
                server.stop()
                self.assertEqual(server.tail().count("catalogue.end is missing or damaged"), count)

    def test_records_of_a_lost_change_of_an_earlier_release_are_kept(self):
        server = self.filled()
        end = (server.data / "catalogue.end").read_bytes()
        before = set((server.data / "catalogue").iterdir())
        with raw.Client(server.start().port) as client:
            self.assertEqual(client.create_topic("later", 1)[0], 0)
            sent = batch.build([(None, b"later", ())], int(time.time() * 1000))
            self.assertEqual(client.produce("later", 0, sent)[0], 0)
        server.kill()
        (server.data / "catalogue.end").write_bytes(end)
        unguard(server.data / "running")
        (server.data / "format").write_text("3\n", encoding="ascii")
        for path in set((server.data / "catalogue").iterdir()) - before:
            path.unlink()
        for words in ("records of an unknown topic", "without an entry in the catalogue are kept"):
            self.assert_whole(server)
            server.stop()
            self.assertIn(words, server.tail())
        shutil.rmtree(server.data / "catalogue")
        server.args = ["--recover", "catalogue"]
        self.assertIn(["later"], self.contents(server).values())

    def test_an_older_catalogue_is_refused(self):
        """An older catalogue would make the server truncate the logs to its checkpoints."""
        server = self.filled()
        shutil.copytree(server.data / "catalogue", server.folder / "saved")
        with raw.Client(server.start().port) as client:
            self.assertEqual(client.create_topic("later", 1)[0], 0)
        server.stop()
        shutil.rmtree(server.data / "catalogue")
        shutil.copytree(server.folder / "saved", server.data / "catalogue")
        self.refused(server, "the catalogue ends with change")


if __name__ == "__main__":
    unittest.main()
