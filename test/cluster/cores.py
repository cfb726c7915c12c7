"""Replicas on several cores: nodes with different numbers of cores, and a change of that number."""
# SPDX-License-Identifier: Apache-2.0
import time
import unittest

from lib import batch
from lib.cluster import trio
from lib.cluster.trio import ask

PARTITIONS = 6


class CoresTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.Trio(routes=False, jetstream=False)
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        for node in self.cluster:
            node.cores = node.id
        self.cluster.start()
        self.create()

    def create(self):
        self.cluster.create_topic("t", [[(index + i) % 3 + 1 for i in range(3)]
                                        for index in range(PARTITIONS)], {"min.insync.replicas": 2})

    def write(self, value):
        records = batch.build([(None, value, ())], int(time.time() * 1000))
        for index in range(PARTITIONS):
            trio.until(lambda index=index: not ask(
                self.cluster.leader("t", index), "Produce", 12, acks=-1,
                timeout_ms=trio.WAIT_S * 1000,
                topic_data=[{"name": "t", "partition_data": [{"index": index, "records": records}]}]
            )["responses"][0]["partition_responses"][0]["error_code"])

    @staticmethod
    def read(node, index):
        data = ask(node, "Fetch", 12, replica_id=-1, session_epoch=-1, topics=[
            {"topic": "t", "partitions": [{"partition": index, "fetch_offset": 0,
                                           "partition_max_bytes": 1 << 20}]}]
        )["responses"][0]["partitions"][0]["records"]
        return list(dict.fromkeys(value for each in batch.split(data or b"")  # without retries
                                  for _, _, value, _ in each.records()))

    @staticmethod
    def sizes(node, topics=None):
        (found,) = ask(node, "DescribeLogDirs", 4, topics=topics)["results"]
        return sorted((part["partition_index"], part["partition_size"] > 0)
                      for topic in found["topics"] for part in topic["partitions"])

    def test_data_opens_with_another_number_of_cores(self):
        cluster, written = self.cluster, []
        for cores, kill in ((2, True), (1, False), (4, True)):
            written.append(b"before %d cores" % cores)
            self.write(written[-1])
            cluster.wait_in_sync()
            cluster[3].cores = cores
            cluster.restart(3, kill=kill)
            for index in range(PARTITIONS):
                cluster.lead(3, "t", index)
                trio.until(lambda index=index: self.read(cluster[3], index) == written)
        self.assertNotRegex(cluster[3].tail(), "not assigned to this node|truncating|restarting")

    def test_reports_cover_every_core(self):
        self.write(b"a")
        for node in self.cluster:
            self.assertEqual(sorted((each["partition"], each["end"] > 0)
                                    for each in node.report("?topics=1")["copies"]),
                             [(index, True) for index in range(PARTITIONS)])
            self.assertEqual(self.sizes(node), [(index, True) for index in range(PARTITIONS)])
            self.assertEqual(self.sizes(node, [{"topic": "t", "partitions": [4, 3, 99]}]),
                             [(3, True), (4, True)])

    def test_a_deleted_topic_leaves_every_core_and_its_name_is_free(self):
        self.write(b"old")
        self.cluster.ask("DeleteTopics", 5, topic_names=["t"], timeout_ms=trio.WAIT_S * 1000)
        self.create()
        self.write(b"new")
        for node in self.cluster:
            trio.until(lambda node=node: len(list((node.data / "logs").iterdir())) <= PARTITIONS)
            self.assertFalse((node.data / "stray").exists())
        self.assertEqual(self.read(self.cluster.leader("t", 1), 1), [b"new"])


if __name__ == "__main__":
    unittest.main()
