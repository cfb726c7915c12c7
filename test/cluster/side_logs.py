"""A stream's side log on real nodes: it is replicated, hidden from clients, and deleted."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import unittest

from lib import batch
from lib.cluster import placed
from lib.cluster import trio

SIDE = 1 << 30
REFUSALS = (3, 6)  # UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER


def side_folders(node):
    return list((node.data / "logs").glob(f"*-{SIDE}"))


class SideLogTest(placed.Case):
    def setUp(self):
        self.start()
        self.nats = self.client()
        self.nats.create("S", subjects=["s"], num_replicas=3)
        self.nats.settled("S")
        self.nats.store("s")
        self.leader = self.cluster.leader("S")

    def test_no_kafka_request_reaches_it(self):
        def ask(name, version, **fields):
            return placed.kafka(self.leader, name, version, **fields)
        fetched = ask("Fetch", 12, replica_id=-1, session_epoch=-1, topics=[
            {"topic": "S", "partitions": [{"partition": SIDE, "partition_max_bytes": 1 << 20}]}])
        listed = ask("ListOffsets", 6, replica_id=-1, topics=[
            {"name": "S", "partitions": [{"partition_index": SIDE, "timestamp": -1}]}])
        produced = ask("Produce", 12, acks=1, timeout_ms=1000, topic_data=[
            {"name": "S", "partition_data": [
                {"index": SIDE, "records": batch.build([(None, b"x", ())], 1)}]}])
        deleted = ask("DeleteRecords", 2, topics=[
            {"name": "S", "partitions": [{"partition_index": SIDE, "offset": -1}]}])
        for partitions in (fetched["responses"][0]["partitions"], listed["topics"][0]["partitions"],
                           produced["responses"][0]["partition_responses"],
                           deleted["topics"][0]["partitions"]):
            self.assertIn(partitions[0]["error_code"], REFUSALS, partitions)
        (found,) = ask("DescribeLogDirs", 4,
                       topics=[{"topic": "S", "partitions": [0, SIDE]}])["results"]
        self.assertEqual([part["partition_index"] for topic in found["topics"]
                          for part in topic["partitions"]], [0])

    def test_every_replica_has_it_until_the_stream_is_deleted(self):
        def sides(node):
            return [each["side"]["end"] for each in node.report("?topics=1")["copies"]
                    if "side" in each]
        for node in self.cluster:
            trio.until(lambda node=node: sides(node) == sides(self.leader) != [0])
            self.cluster.restart(node)
            self.assertEqual(len(side_folders(node)), 1)
            self.cluster.wait_in_sync()
            self.leader = self.cluster.leader("S")
        self.assertTrue(self.client().api("STREAM.DELETE.S")["success"])
        for node in self.cluster:
            trio.until(lambda node=node: not sides(node) and not side_folders(node))

    def test_a_rebuilt_catalogue_does_not_take_it_for_a_partition(self):
        node = self.leader
        self.cluster.stop(node)
        shutil.rmtree(node.data / "catalogue")
        node.args = [*node.args, "--recover", "catalogue"]
        self.cluster.start_node(node, wait=False)
        self.assertEqual(node.fetch("/healthz?js-server-only=true")[0], 200)
        self.assertEqual(len(side_folders(node)), 1)


if __name__ == "__main__":
    unittest.main()
