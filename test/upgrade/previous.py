"""The previous release, whose leatd is in LEAT_PREVIOUS, refuses what this version has opened."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import command
from lib import leatd
from lib import raw
from lib.seams import encrypted
from lib.upgrade.make import previous_program


class PreviousTest(encrypted.EncryptedCase):

    def test_an_upgraded_directory_is_refused_and_unchanged(self):
        for make, version in (self.server, 9), (self.encrypted, 10):
            with previous_program():
                server = make().start()
            with raw.Client(server.port) as client:
                self.assertEqual(client.create_topic("earlier")[0], 0)
            for end in server.kill, server.stop:
                server.restart()
                end()
                with self.subTest(version=version, end=end.__name__), previous_program():
                    for more in (), ("--recover", "catalogue", "--recover", "journal"):
                        self.assertIn(f"has data format {version},", self.refusal(server, *more))
                server.start()
            with raw.Client(server.port) as client:
                self.assertIn("earlier", client.metadata())

    def test_an_acl_for_a_network_stays_until_it_is_deleted(self):
        def describe():
            with raw.Client(server.port) as client:
                return client.metadata(["t"])["t"][0]

        def acl(*words):
            done = command.run(server.address, "acl", *words, "--host", "127.0.0.0/8")
            self.assertEqual(done.code, command.OK, done)
        server = leatd.Server(config="""kafka {
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            allow.everyone.if.no.acl.found: true }""")
        self.addCleanup(server.close)
        with previous_program(), raw.Client(server.start().port) as client:
            client.create_topic("t")
        acl("deny", "*", "all", "t")
        server.restart()
        self.assertEqual(describe(), 29)
        acl("delete", "*", "--yes")
        self.assertEqual(describe(), 0)


if __name__ == "__main__":
    unittest.main()
