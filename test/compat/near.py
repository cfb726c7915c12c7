"""Java's consumer and librdkafka read from their own rack, in a founded and in a mixed cluster."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import re
import tempfile
import time
import unittest
import unittest.mock

from confluent_kafka import admin

from lib import api
from lib import batch
from lib import browser
from lib import case
from lib import founders
from lib import racks
from lib.compat import load
from lib.compat import nodes
from lib.compat.cluster import START_S
from lib.compat.cluster import Kafka

TOPIC, PARTITIONS, COUNT = "near", 6, 5000
ASSIGNMENT = [[1 + (first + i) % 3 for i in range(3)] for first in range(PARTITIONS)]
GROUPS = "offsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0\n"


def received_by_java(servers, rack):
    """Returns the bytes of all responses by node, like racks.received()."""
    with tempfile.NamedTemporaryFile("w", encoding="ascii") as file:
        print(f"client.rack={rack}", file=file, flush=True)
        text = Kafka.java("org.apache.kafka.tools.ConsumerPerformance", "--bootstrap-server",
                          servers, "--topic", TOPIC, "--num-records", str(PARTITIONS * COUNT),
                          "--command-config", file.name, "--timeout", "120000", "--print-metrics")
    found = {int(node): float(size) for node, size in re.findall(
        r"consumer-node-metrics:incoming-byte-total:.*node-id=node-(-?\d+)}\s*: ([\d.]+)", text)}
    assert sum(found.values()) > 1000 * PARTITIONS * COUNT, text
    return found


def check_shares(test, servers):
    """Two thirds of the partitions have their leader in another rack than the consumer."""
    racks.fill(servers, TOPIC, PARTITIONS, COUNT)
    for node in 1, 2, 3:
        for client, found in (
                ("Java", received_by_java(servers, f"r{node}")),
                ("librdkafka", racks.received(servers, TOPIC, PARTITIONS, COUNT, f"r{node}"))):
            share = found[node] / sum(found.values())
            print(f"{client} in r{node}: {share:.2%} of {sum(found.values()):.0f} bytes")
            test.assertGreaterEqual(share, 0.95, (client, node, found))


class Mixed(nodes.Cluster):
    """Brokers 1 and 2 are leatd, and 3 is Java's. Each has a rack of its own."""

    def leat(self, node, controller, more=""):
        return super().leat(node, controller, racks.settings(node) + GROUPS + more)

    def format(self, name, text):
        super().format(name, text + racks.settings(name) + GROUPS)


class MixedTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Mixed(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-near-")), 2)
        self.addCleanup(self.cluster.close)
        self.addCleanup(lambda: case.has_failed(self) and self.cluster.keep_words(
            pathlib.Path.cwd() / f"failed-{self.id()}"))
        # Not the final scan, because a follower learns the end of a partition after its leader.
        with unittest.mock.patch.dict(load.CLIENT, {"client.rack": "r2"}):
            self.cluster.start_all()

    def ask(self, node, topic, offset, epoch=-1, **fields):
        with api.Client(self.cluster.brokers[node].port, START_S) as client:
            part = racks.fetch(client, racks.topics(topic, offset, current_leader_epoch=epoch),
                               **fields)
        return (racks.values(part), part["preferred_read_replica"], part["high_watermark"],
                part["last_stable_offset"], part["log_start_offset"])

    def both_give_the_same_answers(self):
        """Broker 2 follows a Java leader and a Leat leader, and broker 3 the latter."""
        for topic, replicas in ("java", [3, 2, 1]), ("leat", [1, 2, 3]):
            self.cluster.create_topic(topic, [replicas], 2)
            records = batch.build([(None, b"a", ())], int(time.time() * 1000))
            self.cluster.insist(
                replicas[0], browser.error_codes, "Produce", 12, acks=-1, timeout_ms=10000,
                topic_data=[{"name": topic, "partition_data": [{"records": records}]}])
        for node, topic in (2, "java"), (2, "leat"), (3, "leat"):
            case.eventually_equal(lambda at=(node, topic): self.ask(*at, 0),
                                  ([b"a"], -1, 1, 1, 0), START_S)
        for offset, fields in ((0, {"rack_id": "r2"}), (1, {"rack_id": "r2"}),
                               (2, {"rack_id": "r2"}), (0, {"rack_id": "r2", "epoch": 1}),
                               (0, {"rack_id": "none"}), (0, {})):
            self.assertEqual(self.ask(1, "leat", offset, **fields),
                             self.ask(3, "java", offset, **fields), (offset, fields))
        for offset, fields in ((1, {}), (0, {"rack_id": "r1"}), (0, {"epoch": 0}),
                               (0, {"epoch": 1}), (0, {"version": 11, "isolation_level": 1})):
            self.assertEqual(self.ask(2, "leat", offset, **fields),
                             self.ask(3, "leat", offset, **fields), (offset, fields))

    def a_consumer_outlasts_its_follower(self):
        """The reader of the cluster's load is in the rack of a node that is stopped and killed."""
        for end in "stop", "kill":
            getattr(self.cluster.brokers[2], end)()
            self.assertTrue(self.cluster.load.goes_on(), self.cluster.state())
            self.cluster.brokers[2].start()
            self.cluster.wait_in_sync()
            self.assertTrue(self.cluster.load.goes_on(), self.cluster.state())
        self.cluster.load.stop(START_S)
        case.eventually_equal(lambda: len(self.cluster.reader.polls),
                              self.cluster.load.acknowledged, START_S)
        self.assertEqual(self.cluster.judge(), [])

    def test_java_and_leat_send_consumers_to_each_other(self):
        self.both_give_the_same_answers()
        self.cluster.create_topic(TOPIC, ASSIGNMENT, 2)
        check_shares(self, self.cluster.servers)
        self.a_consumer_outlasts_its_follower()


class FoundedTest(founders.Case):
    timeout_s = START_S

    def test_consumers_read_from_their_rack(self):
        members = [self.node(f"n{node}") for node in (1, 2, 3)]
        for number, node in enumerate(members, 1):
            settings = {"node.id": number, "listen": node.address, "broker.rack": f"r{number}",
                        "replica.selector.class": racks.SELECTOR,
                        "broker.session.timeout.ms": 9000, "leat.replica.stall.time.max.ms": 9000}
            node.configure(members, more=f"kafka {json.dumps(settings)}")
            node.start()
        for node in members:
            self.until(lambda node=node: [each["fenced"] for each in node.report().get(
                "brokers", ())] == [False] * 3, node.report)
        client = admin.AdminClient({"bootstrap.servers": members[0].address})
        client.create_topics([admin.NewTopic(TOPIC, PARTITIONS, replica_assignment=ASSIGNMENT)],
                             request_timeout=START_S)[TOPIC].result()
        check_shares(self, members[0].address)


if __name__ == "__main__":
    unittest.main()
