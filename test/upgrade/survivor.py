"""A backup from before the upgrade runs under 0.4 (LEAT_RELEASED), beside the upgraded server."""
# SPDX-License-Identifier: Apache-2.0
import os
import unittest
import unittest.mock

from bucket import faults
from lib import command
from lib import leatd
from lib import tiered
from seams import encrypted


class SurvivorTest(faults.Case):
    trash = None

    def released(self):
        return unittest.mock.patch.object(leatd, "BINARY", os.environ["LEAT_RELEASED"])

    def setUp(self):
        super().setUp()
        self.server, self.old = self.node(), self.node()
        with self.released():
            self.log = self.begin(self.server)
            self.log.fill(3)
            self.end = self.log.wait_tiered()
            done = command.run(self.server.address, "backup", str(self.old.data), "--data",
                               str(self.server.data))
            self.assertEqual(done.code, command.OK, done.err)
            self.fork = tiered.Log(self.log.name, self.old.start().port)
        self.fork.sent = dict(self.log.sent)
        self.fork.check()
        self.server.restart()
        self.log.fill(3)
        self.log.wait_tiered()
        self.assertEqual(self.server.stop(), 0)
        self.first = len(self.bucket.requests)

    def assert_unchanged(self):
        self.assertEqual([each for each in self.bucket.requests[self.first:]
                          if each[0] in ("PUT", "DELETE")], [])
        self.old.kill()
        self.server.start()
        self.log.fill(2)
        self.log.wait_tiered()
        self.log.check()
        self.assertEqual(tiered.warning(self.server.http_port), "")

    def test_it_copies_nothing(self):
        self.fork.fill(2)
        self.wait_warning(self.old, "owner is damaged")
        self.assert_unchanged()

    def test_it_deletes_no_trimmed_object(self):
        with self.fork.client() as client:
            self.assertEqual(client.delete_records(self.log.name, 0, self.end), (self.end, 0))
        self.wait_warning(self.old, "owner is damaged")
        self.assert_unchanged()

    def test_it_purges_no_deleted_topic(self):
        with self.fork.client() as client:
            self.assertEqual(client.delete_topic(self.log.name), 0)
        self.wait_warning(self.old, "owner is damaged")
        self.assert_unchanged()

    def test_it_neither_restores_the_topic_nor_opens_the_upgraded_directory(self):
        with self.released():
            with self.assertRaisesRegex(leatd.ServerError, "owner is damaged"):
                self.node("--recover", "bucket").start()
            before = encrypted.digests(self.server)
            with self.assertRaisesRegex(leatd.ServerError, "has data format 7"):
                self.server.start()
        self.assertEqual(encrypted.digests(self.server), before)
        self.assert_unchanged()


if __name__ == "__main__":
    unittest.main()
