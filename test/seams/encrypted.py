"""Runs every capability on an encrypted directory, and tests keys, conversion and rotation."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import pathlib
import re
import signal
import unittest
import unittest.mock
import urllib.request

from lib import case
from lib import command
from lib import leatd
from lib.seams.encrypted import EncryptedCase
from lib.seams.encrypted import files

MARKER = "marker7c1f9e"


def has_marker(path):
    try:
        return MARKER.encode() in path.read_bytes()
    except FileNotFoundError:  # A running server renames and deletes files.
        return False


def marked(server):
    """The kinds of files that contain the marker."""
    found = {path.relative_to(server.data).parts[0] for path in files(server) if has_marker(path)}
    return found | {"name" for path in server.data.rglob("*") if MARKER in path.name}


class CapabilitiesTest(EncryptedCase):
    def test_restart_and_backup(self):
        server = self.encrypted().start()
        self.each(server, "write")
        server.restart(kill=True)
        self.each(server, "check", "use", "check")
        server.restart()
        self.each(server, "check", "use")
        self.restore(server)
        self.each(server.start(), "check", "use", "check")
        self.assertEqual([line for line in server.lines if "damage" in line], [])

    def test_conversion_in_both_directions(self):
        server = self.server()
        server.encryption = ""
        self.each(server.start(), "write")
        server.kill()
        server.encryption = f'key_file: "{self.key(server, "first")}"'
        self.each(server.start(), "check", "use")
        self.assertIn("another process", self.refusal_while_running(server))
        self.assertEqual(server.stop(), 0)
        segment = max(server.data.glob("logs/*/*.log"), key=os.path.getsize)
        modified = segment.stat().st_mtime
        code, printed = leatd.run([*server.command()[1:], "--decrypt"])
        self.assertEqual(code, 0, printed)
        self.assertAlmostEqual(segment.stat().st_mtime, modified, delta=0.002)
        self.assertEqual((server.data / "format").read_text(), "9\n")
        self.assertEqual(self.status(server)[1][0]["state"], "not encrypted")
        server.encryption = ""
        self.each(server.start(), "check", "use", "check")

    def refusal_while_running(self, server):
        code, printed = leatd.run([*server.command()[1:], "--decrypt"])
        self.assertEqual(code, 1, printed)
        return printed


class MarkerTest(EncryptedCase):
    def plant(self, server):
        """Returns the kinds of files with the marker, while running or after a stop."""
        with server.start().site() as site:
            site.nats.must(f"STREAM.CREATE.{MARKER}", {"name": MARKER, "subjects": ["m.>"]})
            for number in range(12_000):  # enough for a checkpoint of the stream's index
                site.nats.publish(f"m.{number}.{MARKER}", json.dumps({"k": MARKER}).encode())
            site.nats.request(f"m.{MARKER}", b"{}")
            site.sql(f"CREATE MATERIALIZED VIEW v AS SELECT k, count(*) FROM {MARKER} GROUP BY k")
            site.until(lambda: site.sql("SELECT records_in FROM sys.queries"), [[12_001]])
        # The sorted rows stay in their file while the client does not read them.
        sorting = http.client.HTTPConnection("127.0.0.1", server.http_port)
        self.addCleanup(sorting.close)
        sorting.request("POST", "/api/v1/sql", json.dumps({
            "sql": f"SELECT printf('%03000d', _offset) || k AS x FROM {MARKER} ORDER BY x DESC"}))
        self.assertIn(MARKER.encode(), sorting.getresponse().readline())
        spills = [path for path in pathlib.Path(f"/proc/{server.process.pid}/fd").iterdir()
                  if "/queries/" in os.path.realpath(path)]
        self.assertTrue(spills)
        found = marked(server)
        found |= {"queries" for path in spills if MARKER.encode() in path.read_bytes()}
        sorting.close()
        self.assertEqual(server.stop(), 0)
        return found | marked(server)

    def test_no_file_has_the_marker(self):
        plain = self.server()
        plain.encryption = ""
        self.assertEqual(self.plant(plain),
                         {"catalogue", "journal", "logs", "indexes", "queries", "continuous"})
        self.assertEqual(self.plant(self.encrypted()), set())
        plain.encryption = f'key_file: "{self.key(plain, "first")}"'
        self.assertEqual(marked(plain.start()), set())


class KeysTest(EncryptedCase):
    def filled(self, is_encrypted=True):
        server = self.encrypted()
        server.encryption = server.encryption if is_encrypted else ""
        server.start()
        self.assertEqual(command.run(server.address, "topic", "create", "t").code, 0)
        self.assertEqual(command.run(server.address, "produce", "t", "kept").code, 0)
        return server

    def assert_readable(self, server):
        self.assertEqual(command.run(server.address, "consume", "t", "-e").out, "kept\n")

    def test_a_wrong_or_missing_key_changes_nothing(self):
        server = self.filled()
        server.kill()
        code, rows = self.status(server, self.key(server, "other"))
        self.assertEqual((code, [row["state"] for row in rows]), (1, ["encrypted", "another key"]))
        server.encryption = f'key_file: "{self.key(server, "other")}"'
        for more in ((), ("--recover", "catalogue"), ("--decrypt",)):
            printed = self.refusal(server, *more)
            for row in rows:
                self.assertIn(row["fingerprint"], printed)
        for block, words in (("", "no key is configured"), ("key_file: /none", "cannot read"),
                             ("key_file: /dev/null", "is empty"), ("key_file: /dev/zero", "longer"),
                             ('key_command: ["false"]', "status 1"),
                             ('key_command: ["yes"]', "longer"),
                             ("key_command: /none", "cannot run"),
                             ("key_credential: k", "CREDENTIALS_DIRECTORY"),
                             ("key: a, key_file: b", "two sources"),
                             ("previous_key: a", "needs a master key")):
            server.encryption = block
            self.assertIn(words, self.refusal(server), block)

    def test_an_exposed_key_causes_warnings(self):
        server = self.filled()
        self.assertNotIn("the master key /", "".join(server.lines))
        exposed = self.key(server, "first").rename(server.data / "master.key")
        exposed.chmod(0o644)
        server.encryption = f'key_file: "{exposed}"'
        self.assert_readable(server.restart())
        for words in "is inside the data directory", "is readable by every user":
            self.assertIn(words, "".join(server.lines))

    def test_every_source_gives_the_same_key(self):
        server = self.filled()
        path = self.key(server, "first")
        key = path.read_text().strip()
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        self.assertNotEqual(command.run(server.address, "key", "create", path).code, 0)
        (server.folder / "saved").write_bytes(b"\xef\xbb\xbf" + key.encode() + b" \r\n")
        self.enterContext(unittest.mock.patch.dict(
            os.environ, CREDENTIALS_DIRECTORY=str(server.folder), LEAT_KEY=key))
        config = server.config
        for block in (f'key_command: ["cat", "{path}"]', "key_credential: saved", "key: $LEAT_KEY",
                      ("jetstream: enabled", "jetstream { cipher: chachapoly, key: $LEAT_KEY }"),
                      ("kafka {", f'kafka {{ leat.encryption.key.file: "{path}"')):
            server.encryption = block if isinstance(block, str) else ""
            server.config = config if isinstance(block, str) else config.replace(*block)
            self.assert_readable(server.restart())
            code, printed = leatd.run([*server.command()[1:], "--check"])
            self.assertEqual(code, 0, printed)
            self.assertNotIn(key, printed + "".join(server.lines))

    def test_online_rotation(self):
        server = self.filled()
        first, second = self.key(server, "first"), self.key(server, "second")
        for previous, words in (("", "the next start would fail"),
                                (f', previous_key_file: "{first}"', "rotated the master key")):
            self.assertEqual(self.status(server, first)[0], 0)
            server.encryption = f'key_command: "cat {second}"{previous}'
            server.command()
            server.process.send_signal(signal.SIGHUP)
            self.assertTrue(case.eventually(lambda words=words: words in server.tail(), 60))
        self.assert_readable(server)
        self.assertEqual((self.status(server, first)[0], self.status(server, second)[0]), (1, 0))
        server.encryption = f'key_file: "{second}"'
        self.assert_readable(server.restart(kill=True))

    def test_an_incomplete_directory_is_not_converted(self):
        server = self.server()
        server.encryption = ""
        self.each(server.start(), "write")
        self.assertEqual(server.stop(), 0)
        (server.data / "logs").rename(server.folder / "unmounted")
        server.encryption = f'key_file: "{self.key(server, "first")}"'
        self.assertIn("is a volume not mounted", self.refusal(server))

    def stopped_plain(self):
        """A plain directory whose next start has a key, and its only segment."""
        server = self.filled(is_encrypted=False)
        self.assertEqual(server.stop(), 0)
        server.encryption = f'key_file: "{self.key(server, "first")}"'
        return server, next(path for path in server.data.glob("logs/*/*.log")
                            if b"kept" in path.read_bytes())

    def test_a_conversion_skips_other_entries(self):
        server, segment = self.stopped_plain()
        log, disk = segment.parent, server.data / "logs" / "disk"
        disk.mkdir()
        (disk / "notes").write_text("not Leat's")
        log.symlink_to(log.rename(disk / log.name))
        for name in "abcdefgh":  # one of them is listed before the log
            log.with_name(name).symlink_to(log)
        log.with_name("dangling").symlink_to(server.folder / "none")
        self.assert_readable(server.start())
        self.assertNotIn(b"kept", segment.read_bytes())
        self.assertEqual((disk / "notes").read_text(), "not Leat's")
        self.assertIn("logs/disk is not converted", "".join(server.lines))

    def test_links_that_stop_a_conversion(self):
        server, segment = self.stopped_plain()
        moved = segment.rename(server.folder / "segment")
        for link, target, words in ((server.data / "indexes", "journal", "the same directory"),
                                    (segment, moved, "symbolic link")):
            link.symlink_to(target)
            code, printed = leatd.run(server.command()[1:])
            self.assertEqual(code, 1, printed)
            self.assertIn(words, printed)
            self.assertEqual(self.status(server)[1][0]["state"], "not encrypted")
            link.unlink()

    def test_both_plain_files_are_missing(self):
        server = self.filled()
        self.assertEqual(server.stop(), 0)
        for name in ("format", "data.key"):
            (server.data / name).unlink()
        self.assertIn("do not use --recover", self.refusal(server))

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_root_does_not_decrypt_for_another_user(self):
        server = self.filled()
        self.assertEqual(server.stop(), 0)
        os.chown(server.data / "data.key", 1, 1)
        self.assertIn("another user", self.refusal(server, "--decrypt"))


class IndexTest(EncryptedCase):
    def memory(self, server):
        with urllib.request.urlopen(f"http://127.0.0.1:{server.http_port}/metrics") as page:
            return int(re.search(rb"^leat_memory_bytes (\d+)", page.read(), re.MULTILINE)[1])

    def test_a_purge_frees_a_restored_index(self):
        server, count, size = self.encrypted(), 20_000, 300
        with server.start().site() as site:
            site.nats.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
            for number in range(count):
                site.nats.publish(f"s.{number}.{'x' * size}", b"%d" % number)
            site.nats.request("s.last", b"")
        with server.restart().site() as site:
            found = site.nats.must("STREAM.MSG.GET.S", {"last_by_subj": f"s.7.{'x' * size}"})
            self.assertEqual(found["message"]["seq"], 8)
            self.assertNotIn("unusable", "".join(server.lines))
            self.assertGreater(self.memory(server), count * size)
            site.nats.must("STREAM.PURGE.S")
            self.assertTrue(case.eventually(lambda: self.memory(server) < count * size, 30))
        with server.restart().site() as site:
            self.assertEqual(site.nats.request("s.last", b"").json()["seq"], count + 2)
            self.assertLess(self.memory(server), count * size)


if __name__ == "__main__":
    unittest.main()
