"""Each release's secured and cluster samples open intact, and its interface still works."""
# SPDX-License-Identifier: Apache-2.0
import json
import tempfile
import unittest

from lib import leatd
from upgrade import encrypted
from upgrade import interface
from upgrade import make
from upgrade import outputs
from upgrade import replica
from upgrade import secured
from upgrade import views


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

    def test_continuous_queries_and_masks_plain_and_encrypted(self):
        for kind, server_class in (("queries", views.Server),
                                   ("encrypted", views.EncryptedServer),
                                   ("staged", views.StagedServer)):
            for name in make.samples(kind):
                with self.subTest(name):
                    server = self.unpacked(server_class, name).start()
                    self.assertEqual(views.see(server), recorded(name)["before"])
                    views.go_on(server)
                    self.assertEqual(views.see(server), recorded(name)["after"])
                    self.assertEqual(views.see(server.restart(kill=True)),
                                     recorded(name)["after"])

    def test_the_replica_of_a_cluster_member(self):
        for name in make.samples("replica"):
            with self.subTest(name):
                server = self.unpacked(replica.Server, name).resume()
                self.assertEqual(replica.see(server), recorded(name))
                self.assertEqual(server.produce(290, 10), 290)  # a retry is deduplicated
                self.assertEqual(server.produce(300, 10), 300)


class InterfaceTest(ReleaseCase):
    released = {path.name[:8]: recorded(path.stem) for path in make.HERE.glob("*-interface.json")}
    refused = ("leat.schemas.acls=topic",)  # docs/versions.md has the step

    def test_options(self):
        for line in sorted({line for each in self.released.values() for line in each["options"]}):
            code, printed = leatd.run(line.split(), cwd=tempfile.gettempdir())
            self.assertEqual(code, 0, f"{line}: {printed}")

    def test_settings(self):
        # The files before 0.4 also have properties that their release did not know.
        known = {line for each in self.released.values() if "outputs" in each
                 for line in each["settings"]["properties"]}
        for kind, line in sorted({(kind, line) for each in self.released.values()
                                  for kind, lines in each["settings"].items() for line in lines}):
            with self.subTest(line):
                code, printed = interface.check(kind, line)
                self.assertEqual(code != 0, line in self.refused, printed)
                if line in known:
                    self.assertNotIn(interface.IGNORED, printed)

    def test_a_variable_with_the_name_of_a_later_setting(self):
        for text in ('postgres: "db.example.org/shop"\nserver_name: $postgres',
                     'postgres: secret\nserver_name: $postgres',
                     'postgres: { read_only: true }\nconsole: $postgres'):
            with self.subTest(text):
                code, printed = interface.check("conf", text)
                self.assertEqual(code, 0, printed)
                self.assertNotIn("postgres", printed)
        self.assertNotEqual(interface.check("conf", "postgres: secret")[0], 0)

    def test_commands(self):
        for name, flags in sorted({pair for each in self.released.values()
                                   for pair in each["commands"].items()}):
            offered = interface.flags_of(interface.help_of(name.split()))
            self.assertEqual(set(flags.split()) - set(offered), set(), name)

    def test_tables_and_routes(self):
        for commit, released in self.released.items():
            with self.subTest(commit):
                self.assert_served(released, self.unpacked(
                    secured.Server, f"{commit}-secured-stopped").start())

    def assert_served(self, released, server):
        for table, columns in released["tables"].items():
            with self.subTest(table):
                self.assertEqual(interface.columns_of(server, table)[:len(columns)], columns)
        for route, before in released["routes"].items():
            with self.subTest(route):
                now = interface.answer_of(server, *route.split())
                self.assertEqual(now["status"], before["status"])
                self.assertEqual(set(before["names"].split()) - set(now["names"].split()), set())


class OutputsTest(unittest.TestCase):
    """A later version may add fields to a response, and columns at the end of a table."""

    def replay(self, kind):
        scripts = [each["outputs"][kind] for each in InterfaceTest.released.values()
                   if kind in each.get("outputs", ())]
        self.assertTrue(scripts)
        for script in scripts:
            with outputs.SITES[kind]() as site:
                site.start()
                for step, before in script:
                    with self.subTest(step):
                        self.assert_kept(site.run(step), before)

    def assert_kept(self, now, before):
        if isinstance(before, str):
            columns = before.split(",") if before else []
            self.assertEqual(now.split(",")[:len(columns)], columns)
        else:
            self.assertEqual((now["status"], now["type"]), (before["status"], before["type"]))
            self.assertEqual(set(before["names"].split()) - set(now["names"].split()), set())

    def test_a_standalone_server(self):
        self.replay("standalone")

    def test_a_cluster(self):
        self.replay("cluster")

    def test_regions(self):
        self.replay("regions")


if __name__ == "__main__":
    unittest.main()
