"""Each node of a cluster lists the trash, and one node undoes a deletion and a trim."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import command
from lib import tiered
from lib.cluster import tiering

LONG_AGO = "2020-01-01T00:00:00Z"


class UndoTest(tiering.Case):
    trash = '"1h"'

    def keys(self, text):
        return [key for key in list(self.bucket.objects) if text in key]

    def leat(self, number, *args):
        node = self.members[number]
        done = command.run(f"127.0.0.1:{node.port}", *args, "--format", "json", "--http",
                           f"127.0.0.1:{node.http_port}")
        self.assertEqual(done.code, command.OK, done.err)
        return json.loads(done.out)

    def delete(self):
        self.until(lambda: self.keys("/topics/"))
        with self.log.client() as client:
            self.assertEqual(client.delete_topic("orders"), 0)
        self.until(lambda: not self.keys("/topics/"))

    def test_the_archive_returns_and_its_successor_by_its_id(self):
        settings = tiered.SETTINGS | {"min.insync.replicas": "1"}
        self.create("orders", settings)
        self.log.fill(2)
        copied, trimmed = self.log.wait_tiered(), len(self.log.sent)
        with self.log.client() as client:
            self.assertEqual(client.delete_records("orders", 0, trimmed), (trimmed, 0))
        self.until(lambda: self.keys("/start-"))
        self.lead(2)
        self.log.fill(2)
        self.log.wait_tiered()
        self.delete()
        end, self.log.port = self.copied(), self.members[1].port
        self.until(lambda: self.log.offset(tiered.LATEST) is None)
        self.create("orders", settings)
        self.delete()
        listed = self.leat(1, "bucket", "trash")
        (successor,) = [each["id"] for each in listed if each["size_bytes"] == 0]
        for number in 2, 3:
            self.assertEqual([each["topic"] for each in self.leat(number, "bucket", "trash")],
                             ["orders"] * 2)

        self.quorum.place = lambda count, _: [[1, 2]] * count
        self.recover("1 topic from the bucket, with 0 missing", "--before", LONG_AGO)
        self.assertIn(f"--topic {successor}", "".join(self.members[3].lines))
        self.lead(1)
        address = f"127.0.0.1:{self.members[1].port}"
        advice = f"accept-loss orders {copied}-{trimmed - 1} -p 0"
        self.until(lambda: advice in command.run(
            address, "sql", "SELECT _offset FROM orders", "--http",
            f"127.0.0.1:{self.members[1].http_port}").err)
        done = command.run(address, "topic", *advice.split(), "--yes")
        self.assertEqual(done.code, command.OK, done.err)
        for number in 1, 2:
            self.lead(number)
            rows = self.leat(number, "sql", "SELECT _offset AS n FROM orders")
            self.assertEqual([row["n"] for row in rows], [*range(copied), *range(trimmed, end)])
        self.leat(2, "bucket", "release", "--yes")
        self.log.sent = {}
        self.log.fill(2)
        self.assertGreater(self.log.wait_tiered(), end)

        self.delete()
        self.recover("any records from offset 0 on", "--topic", successor)
        self.until(lambda: not self.keys(f"/trash/{successor}"))
        self.assertGreater(self.leat(1, "bucket", "trash")[0]["size_bytes"], 0)


if __name__ == "__main__":
    unittest.main()
