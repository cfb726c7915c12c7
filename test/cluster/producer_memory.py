"""A follower stays reachable when its leader accepts more producers than fit into its memory."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import time
import unittest

from lib import api
from lib import batch
from lib import raw
from lib.cluster import trio

PARTITIONS = range(50)
PRODUCERS = 2200  # each takes about 320 bytes for each partition


def patient(fetch):
    """A follower that catches up can use its whole margin for a moment, and then closes a new
    connection."""
    def attempt(path):
        with contextlib.suppress(ConnectionError):
            return fetch(path)
        return None
    return lambda path: trio.until(lambda: attempt(path))


class FollowerTest(unittest.TestCase):
    def test_an_operator_can_delete_the_topic_through_the_follower(self):
        cluster = trio.start(self, count=2, routes=False, jetstream=False)
        leader, follower = cluster
        cluster.create_topic("wide", [[1, 2] for _ in PARTITIONS],
                             {"max.message.bytes": str(16 << 20)})
        cluster.stop(follower)
        with api.Client(leader.port, trio.WAIT_S) as client:
            for number in range(PRODUCERS):
                records = batch.build([(None, b"", ())], int(time.time() * 1000),
                                      producer_id=number, producer_epoch=0, sequence=0)
                client.call(raw.PRODUCE, 7, client.produce_body("wide", PARTITIONS, records, 1))
        follower.memory, follower.fetch = "32mib", patient(follower.fetch)
        for _ in "replicated", "loaded from its disk":
            cluster.restart(follower)
            cluster.wait_in_sync("wide")
        # The batch is larger than the follower's spare memory.
        with api.Client(leader.port, trio.WAIT_S) as client:
            records = batch.build([(None, bytes(12 << 20) + b"the end", ())],
                                  int(time.time() * 1000))
            client.call(raw.PRODUCE, 7, client.produce_body("wide", range(1), records, 1))
        (folder,) = follower.data.glob("logs/*-0")
        trio.until(lambda: any(b"the end" in each.read_bytes() for each in folder.glob("*.log")),
                   follower.tail)
        with api.Client(follower.port, trio.WAIT_S) as client:
            self.assertEqual(client.delete_topic("wide"), 0)


if __name__ == "__main__":
    unittest.main()
