"""Each release's secured and cluster samples open intact, and its interface still works."""
# SPDX-License-Identifier: Apache-2.0
import json
import tempfile
import unittest

from lib import leatd
from upgrade import encrypted
from upgrade import interface
from upgrade import make
from upgrade import replica
from upgrade import secured


def recorded(name):
    return json.loads((make.HERE / f"{name}.json").read_text(encoding="utf-8"))


class ReleaseCase(unittest.TestCase):
    maxDiff = None

    def unpacked(self, kind, name):
        server = kind()
        self.addCleanup(server.close)
        make.unpack(server, name)
        return server


class DataTest(ReleaseCase):
    def assert_same(self, seen, expected):
        for part, value in expected.items():
            # Users and ACLs are listed in no particular order.
            check = self.assertCountEqual if isinstance(value, list) else self.assertEqual
            check(seen[part], value, part)

    def test_users_acls_accounts_and_schemas(self):
        for name in make.samples("secured"):
            with self.subTest(name):
                server = self.unpacked(secured.Server, name).start()
                self.assert_same(secured.see(server), recorded(name))
                server.restart(kill=True)
                self.assert_same(secured.see(server), recorded(name))
                self.assertEqual(server.stop(), 0)

    def test_an_encrypted_directory(self):
        server = self.unpacked(encrypted.Server, "5a6f1e22-encrypted").start()
        self.assertEqual(encrypted.see(server), encrypted.MESSAGES)
        self.assertEqual(encrypted.see(server.restart()), encrypted.MESSAGES)

    def test_the_replica_of_a_cluster_member(self):
        for name in make.samples("replica"):
            with self.subTest(name):
                server = self.unpacked(replica.Server, name).resume()
                self.assertEqual(replica.see(server), recorded(name))
                self.assertEqual(server.produce(290, 10), 290)  # a retry is deduplicated
                self.assertEqual(server.produce(300, 10), 300)


class InterfaceTest(ReleaseCase):
    COMMIT = "1f8cfcc7"
    released = recorded(f"{COMMIT}-interface")

    def test_options(self):
        for line in self.released["options"]:
            code, printed = leatd.run(line.split(), cwd=tempfile.gettempdir())
            self.assertEqual(code, 0, f"{line}: {printed}")

    def test_settings(self):
        for kind, lines in self.released["settings"].items():
            for line in lines:
                with self.subTest(line):
                    code, printed = interface.check(kind, line)
                    self.assertEqual(code, 0, printed)

    def test_commands(self):
        for name, flags in self.released["commands"].items():
            offered = interface.flags_of(interface.help_of(name.split()))
            self.assertEqual(set(flags.split()) - set(offered), set(), name)

    def test_tables_and_routes(self):
        server = self.unpacked(secured.Server, f"{self.COMMIT}-secured-stopped").start()
        for table, columns in self.released["tables"].items():
            with self.subTest(table):
                self.assertEqual(interface.columns_of(server, table)[:len(columns)], columns)
        for route, before in self.released["routes"].items():
            with self.subTest(route):
                now = interface.answer_of(server, *route.split())
                self.assertEqual(now["status"], before["status"])
                self.assertEqual(set(before["names"].split()) - set(now["names"].split()), set())


if __name__ == "__main__":
    unittest.main()
