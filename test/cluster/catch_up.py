"""A follower catches up, however far it is behind and however full a node's memory is."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import time
import unittest

from lib import api
from lib import batch
from lib import nats
from lib.cluster import trio

BATCH_BYTES = 100_000
BATCHES = 42  # more than a follower requests of one partition


class CatchUpTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, count=2, routes=False, jetstream=False, cores=1)
        self.leader, self.follower = self.cluster

    def limit(self, node):
        node.memory = "32mib"
        self.cluster.restart(node)

    def fill(self, node):
        """Subscribes until the node refuses, and keeps the subscriptions."""
        client = self.enterContext(nats.Client(node.nats_port))
        for first in itertools.count(0, 50):
            for number in range(first, first + 50):
                client.send(f"SUB {number:03000} {number}\r\n".encode())
            client.send(b"PING\r\n")
            if (line := client.spoken()) != b"PONG":
                self.assertIn(b"maximum subscriptions", line)
                return

    def produce(self, partitions, count, acks):
        records = batch.build([(None, bytes(BATCH_BYTES), ())], int(time.time() * 1000))
        topics = [{"name": "t", "partition_data": [
            {"index": index, "records": records} for index in range(partitions)]}]
        with api.Client(self.leader.port, trio.WAIT_S) as client:
            for _ in range(count):
                answer = client.ask("Produce", 9, acks=acks, timeout_ms=30000, topic_data=topics)
                self.assertEqual({each["error_code"] for each
                                  in answer["responses"][0]["partition_responses"]}, {0})

    def create(self, partitions):
        """A follower that has a record also sends that record's leader epoch."""
        self.cluster.create_topic("t", [[1, 2]] * partitions)
        self.produce(partitions, 1, acks=-1)

    def fall_behind(self, partitions):
        self.cluster.freeze(self.follower)
        self.produce(partitions, BATCHES, acks=1)

    def catch_up(self):
        self.cluster.thaw(self.follower)

        def ends():
            return {each["end"] for each in self.follower.report("?topics=1")["copies"]}
        trio.until(lambda: ends() == {1 + BATCHES}, ends)
        self.cluster.wait_in_sync("t")

    def test_a_backlog_larger_than_the_largest_response(self):
        self.create(40)
        self.fall_behind(40)
        self.catch_up()

    def test_the_memory_of_the_leader_is_full(self):
        self.limit(self.leader)
        self.create(3)
        self.fill(self.leader)
        self.fall_behind(3)
        self.catch_up()

    def test_the_memory_of_the_follower_is_full(self):
        self.limit(self.follower)
        self.create(3)
        self.fill(self.follower)
        self.fall_behind(3)
        self.catch_up()


if __name__ == "__main__":
    unittest.main()
