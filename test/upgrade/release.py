"""Secured and cluster samples of each release open intact, and the last interface still works."""
# SPDX-License-Identifier: Apache-2.0
import json
import tempfile
import unittest

from lib import leatd
from lib.upgrade import encrypted
from lib.upgrade import interface
from lib.upgrade import make
from lib.upgrade import outputs
from lib.upgrade import replica
from lib.upgrade import secured
from lib.upgrade import views

GONE = ("min_version",)  # columns for whose removal the changelog has a step


def recorded(name):
    return json.loads((make.FOLDER / f"{name}.json").read_text(encoding="utf-8"))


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
    """The interface of the previous release stays, except where the changelog has a step."""

    COMMIT = "6fe51a9c"
    released = recorded(f"{COMMIT}-interface")
    REFUSED = ("leat.schemas.acls=topic", "default_js_domain: 1",
               "feature_flags: 1", "ocsp_cache: 1", "server_metadata: 1",
               "leafnodes { port: 7422, compression: 1 }",
               'leafnodes { remotes: [{ url: "nats://127.0.0.1:7422", compression: 1 }] }')

    def test_options(self):
        for line in self.released["options"]:
            code, printed = leatd.run(line.split(), cwd=tempfile.gettempdir())
            self.assertEqual(code, 0, f"{line}: {printed}")

    def test_settings(self):
        for kind, lines in self.released["settings"].items():
            for line in lines:
                with self.subTest(line):
                    code, printed = interface.check(kind, line)
                    self.assertEqual(code != 0, line in self.REFUSED, printed)
                    self.assertNotIn(interface.IGNORED, printed)

    def test_values_that_were_ignored_are_refused(self):
        for kind, text, words in (
                ("conf", "feature_flags { js_ack_fc_v2: 1 }", "must be a block such as"),
                ("conf", "ocsp_cache { type: disk }", "local or none"),
                ("conf", "server_metadata { a: [1] }", "a block of strings"),
                ("conf", "leafnodes { port: 7422, compression: zstd }", "s2_auto"),
                ("conf", "leafnodes { port: 7422 }, default_js_domain { A: d }", "unknown account"),
                ("conf", "jetstream { limits { max_ha_assets: many } }", "must be a number"),
                ("conf", "jetstream { limits { enforce_ha_assets: true } }", "enforce_ha_assets"),
                ("properties", interface.MEMBER % "default.replication.factor=0", "from 1 to")):
            with self.subTest(text):
                code, printed = interface.check(kind, text)
                self.assertNotEqual(code, 0, printed)
                self.assertIn(words, printed)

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
        for name, flags in self.released["commands"].items():
            offered = interface.flags_of(interface.help_of(name.split()))
            self.assertEqual(set(flags.split()) - set(offered), set(), name)

    def test_tables_and_routes(self):
        server = self.unpacked(secured.Server, f"{self.COMMIT}-secured-stopped").start()
        for table, columns in self.released["tables"].items():
            with self.subTest(table):
                kept = [column for column in columns if column["name"] not in GONE]
                self.assertEqual(interface.columns_of(server, table)[:len(kept)], kept)
        for route, before in self.released["routes"].items():
            with self.subTest(route):
                now = interface.answer_of(server, *route.split())
                self.assertEqual(now["status"], before["status"])
                self.assertEqual(set(before["names"].split()) - set(now["names"].split()), set())


class OutputsTest(unittest.TestCase):
    """A later version may add fields to a response, and columns at the end of a table."""

    def replay(self, kind):
        with outputs.SITES[kind]() as site:
            site.start()
            for step, before in InterfaceTest.released["outputs"][kind]:
                with self.subTest(step):
                    self.assert_kept(site.run(step), before)

    def assert_kept(self, now, before):
        if isinstance(before, str):
            columns = [column for column in before.split(",") if column and column not in GONE]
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
