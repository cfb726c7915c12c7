"""A replica that was away while tombstones and transaction markers expired is rebuilt."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import transactional
from lib.cluster import trio

TOPIC = "table"
CONTROL = 0x20
SETTINGS = """log.cleaner.backoff.ms=50
transaction.state.log.num.partitions=1
transaction.state.log.min.isr=1
"""
WANTED = {b"stays": b"1", b"paid": b"new", b"later": b"1"}


class PurgesTest(unittest.TestCase):

    def setUp(self):
        self.cluster = trio.start(self, routes=False, jetstream=False, settings=SETTINGS)
        self.timestamp_ms = int(time.time() * 1000)

    def create(self, replicas, tombstone_ms=0):
        self.cluster.create_topic("__transaction_state", [[1]], {"cleanup.policy": "compact"})
        self.cluster.create_topic(TOPIC, [replicas], {
            "cleanup.policy": "compact", "delete.retention.ms": tombstone_ms, "segment.ms": 1,
            "min.cleanable.dirty.ratio": 0})

    def connect(self, node):
        return self.enterContext(contextlib.closing(
            api.Client(self.cluster[node].port, timeout_s=trio.WAIT_S)))

    def put(self, client, key, value):
        """Writes a record that begins a segment."""
        self.timestamp_ms += 60_000
        data = batch.build([(key, value, ())], self.timestamp_ms)
        self.assertEqual(client.produce(TOPIC, 0, data)[0], 0)

    def write(self, producer, key, value):
        self.assertEqual(producer.produce(TOPIC, body=batch.record(0, key, value)), 0)

    @staticmethod
    def batches(client):
        found, offset = [], 0
        while more := list(batch.split(client.fetch(TOPIC, 0, offset, wait_ms=0)[2] or b"")):
            found += more
            offset = more[-1].offset + more[-1].last_delta + 1
        return found

    def table(self, client):
        """Returns the last value of each key, including tombstones and aborted records."""
        return {key: value for each in self.batches(client) if not each.attributes & CONTROL
                for _, key, value, _ in each.records()}

    def markers(self, client):
        return sum(bool(each.attributes & CONTROL) for each in self.batches(client))

    def miss(self, away):
        """The node misses a tombstone, an abort and a commit. Returns a client of the leader."""
        client = self.connect(1)
        producers = [trio.until(lambda name=name: (
            each := transactional.Producer(client, name, 2)).code == 0 and each) for name in "ab"]
        self.put(client, b"stays", b"1")
        self.put(client, b"deleted", b"1")
        self.write(producers[0], b"aborted", b"1")
        self.write(producers[1], b"paid", b"old")
        self.cluster.stop(away)
        self.put(client, b"deleted", None)
        self.assertEqual([producers[0].end(False), producers[1].end(True)], [0, 0])
        trio.until(lambda: self.markers(client) == 2)
        self.put(client, b"paid", b"new")
        self.put(client, b"later", b"1")
        return client

    def wait_purged(self, client):
        """A marker goes only after several compactions, and each of them needs a new segment."""
        def is_purged():
            self.put(client, b"later", b"1")
            return self.table(client) == WANTED and self.markers(client) == 0
        case.eventually(is_purged, trio.WAIT_S, 0.1, lambda: self.table(client))

    def assert_agrees(self, node):
        self.cluster.lead(node, TOPIC)
        client = self.connect(node)
        self.assertEqual(trio.until(lambda: b"later" in (table := self.table(client)) and table),
                         WANTED)
        answer = client.ask("DescribeProducers", topics=[{"name": TOPIC, "partition_indexes": [0]}])
        for each in answer["topics"][0]["partitions"][0]["active_producers"]:
            self.assertEqual(each["current_txn_start_offset"], -1)

    def strays(self, node):
        return list(self.cluster[node].data.glob("stray/*"))

    def test_after_an_election_and_a_restart(self):
        self.create([1, 2, 3])
        self.wait_purged(self.miss(3))
        self.cluster.lead(2, TOPIC)
        self.wait_purged(self.connect(2))
        self.cluster.restart(2, kill=True)
        self.cluster.lead(2, TOPIC)
        self.cluster.start_node(3)
        self.assert_agrees(3)
        self.assertEqual(self.strays(3), [])

    def test_a_leader_that_has_only_copied_the_compacted_log(self):
        self.create([1, 2, 3])
        self.wait_purged(self.miss(3))
        self.cluster.wipe(2)
        self.cluster.configure(2, settings="log.cleaner.backoff.ms=3600000")
        self.cluster.start_node(2)
        self.cluster.wait_in_sync(TOPIC)
        self.cluster.restart(2, kill=True)
        self.cluster.lead(2, TOPIC)
        self.cluster.start_node(3)
        self.assert_agrees(3)

    def test_the_second_copy_is_saved_first(self):
        self.create([1, 3])
        self.wait_purged(self.miss(3))
        blocker = self.cluster[3].data / "stray"
        blocker.touch()
        node = self.cluster.start_node(3)
        trio.until(lambda: "cannot copy the outdated" in "".join(node.lines), node.tail)
        self.cluster.stop(3)
        blocker.unlink()
        self.cluster.start_node(3)
        self.assert_agrees(3)
        (copy,) = trio.until(lambda: [each for each in self.strays(3) if each.suffix != ".kept"])
        self.assertIn(b"deleted", next(copy.iterdir()).read_bytes())

    def test_compaction_without_a_purge_needs_no_rebuild(self):
        self.create([1, 2, 3], tombstone_ms=86_400_000)
        client = self.miss(3)
        trio.until(lambda: b"aborted" not in self.table(client))
        node = self.cluster.start_node(3)
        self.cluster.wait_in_sync(TOPIC)
        self.assertNotIn("rebuilt", "".join(node.lines))


if __name__ == "__main__":
    unittest.main()
