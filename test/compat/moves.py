"""leat cluster move and leave, and the console, with a Java controller and a Java broker."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import tempfile
import unittest
import urllib.parse
import urllib.request

from confluent_kafka import Consumer
from confluent_kafka import KafkaException
from confluent_kafka import Producer
from confluent_kafka import TopicPartition

from lib import case
from lib import command
from lib.compat import load
from lib.compat import nodes
from lib.compat.cluster import START_S

PARTIAL = 8
JAVA = 4
RECORDS = 1000
GROUPS = [f"group-{i}" for i in range(8)]  # enough for every broker to coordinate some


def commit(consumer):
    """Commits offsets. Returns False if the group's coordinator is not ready yet."""
    try:
        return consumer.commit(offsets=[TopicPartition("sized", i, 100) for i in range(2)],
                               asynchronous=False)
    except KafkaException:
        return False


class MovesTest(unittest.TestCase):
    """Brokers 1, 2 and 3 are leatd, 4 is Kafka's."""

    @classmethod
    def setUpClass(cls):
        work = tempfile.TemporaryDirectory(prefix="leat-moves-")
        cls.addClassCleanup(work.cleanup)
        cls.cluster = nodes.Cluster(work.name, leat_count=3, broker_count=4, partitions=4)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start_all()

    def setUp(self):
        self.addCleanup(lambda: case.has_failed(self) and self.cluster.keep_words(
            pathlib.Path.cwd() / f"failed-{self.id()}"))

    def make(self, topic, *replicas):
        """Creates a topic and fills it. Writes are retried, because a busy Java broker may learn of
        the topic only after the client has given up."""
        self.cluster.create_topic(topic, list(replicas), 1)
        left = list(range(RECORDS))

        def write():
            producer = Producer({**load.CLIENT, "bootstrap.servers": self.cluster.servers})
            failed = []
            for i in left:
                producer.produce(topic, b"%d" % i, partition=i % len(replicas),
                                 on_delivery=lambda error, _, i=i: error and failed.append(i))
            self.assertEqual(producer.flush(START_S), 0)
            left[:] = failed
            return not left
        self.assertTrue(case.eventually(write, START_S, 0.5))

    # --- leat cluster -----------------------------------------------------------------------------

    def replicas(self):
        """Returns the replicas and the ISR of each partition of the topic."""
        report = self.cluster.report(2)
        topic = next(each["id"] for each in report["topics"] if each["name"] == "orders")
        return {each["partition"]: (each["replicas"], sorted(each["isr"]))
                for each in report["partitions"] if each["topic"] == topic}

    def wait_replicas(self, *wanted):
        case.eventually(
            lambda: self.replicas() == {i: (each, sorted(each)) for i, each in enumerate(wanted)},
            START_S, 0.2, what=self.replicas)

    def moves(self, *args, code=0):
        """Runs leat cluster; returns its rows for orders and for the topic on all brokers."""
        done = command.run(self.cluster.servers, "cluster", *args, "--format", "json")
        self.assertEqual(done.code, code, done)
        return {(each["topic"], each["partition"]): (each["to"], each["state"])
                for each in json.loads(done.out) if each["topic"] in ("orders", nodes.TOPIC)}

    def test_replicas_move(self):
        before = [[1, 2], [2, 1], [JAVA, 1], [JAVA, 3]]
        self.make("orders", *before)
        self.wait_replicas(*before)
        plan = self.moves("move", "1", "3", "orders", "--dry-run")
        self.assertEqual(plan, {("orders", i): (3, "moves") for i in range(3)})
        self.wait_replicas(*before)
        moved = self.moves("move", "1", "3", "orders", "--yes")
        self.assertEqual(moved, {("orders", i): (3, "moving") for i in range(3)})
        self.wait_replicas([3, 2], [2, 3], [JAVA, 3], [JAVA, 3])

        left = self.moves("leave", str(JAVA), "--yes", code=PARTIAL)
        self.assertEqual({key: state for key, (_, state) in left.items()},
                         {**{(nodes.TOPIC, i): "stays" for i in range(4)},
                          ("orders", 2): "moving", ("orders", 3): "moving"})
        case.eventually(
            lambda: all(JAVA not in replicas and len(replicas) == len(in_sync) == 2
                        for replicas, in_sync in self.replicas().values()),
            START_S, 0.2, what=self.replicas)
        self.assertEqual(self.rows(2, "SELECT count(*) FROM orders"), [(RECORDS,)])
        self.assertTrue(self.cluster.load.goes_on())

    # --- the console ------------------------------------------------------------------------------

    def post(self, node, path, body="", **fields):
        port = self.cluster.brokers[node].http_port
        address = f"http://127.0.0.1:{port}{path}?{urllib.parse.urlencode(fields)}"
        with urllib.request.urlopen(address, body.encode(), START_S) as answer:
            return [json.loads(line) for line in answer.read().splitlines()]

    def rows(self, node, sql):
        return [tuple(row.values())
                for row in self.post(node, "/api/v1/sql", json.dumps({"sql": sql}))]

    def test_each_node_knows_all(self):
        """Every leatd shows a Java broker's partition sizes and groups, and can create and delete
        topics."""
        self.make("sized", [JAVA], [1])
        for group in GROUPS:
            consumer = Consumer({**load.CLIENT, "bootstrap.servers": self.cluster.servers,
                                 "group.id": group, "enable.auto.commit": False})
            self.assertTrue(case.eventually(lambda each=consumer: commit(each), START_S, 0.2))
            consumer.close()
        lag = RECORDS - 200
        for node in (1, 2, 3):
            sizes = self.rows(node, "SELECT size FROM sys.partitions WHERE topic = 'sized'")
            self.assertTrue(all(size > RECORDS for size, in sizes), sizes)
            self.assertEqual(
                self.rows(node, "SELECT name, type, state, members, lag FROM sys.groups "
                                "WHERE name LIKE 'group-%' ORDER BY name"),
                [(group, "consumer", "Empty", 0, lag) for group in GROUPS])
        self.post(2, "/api/v1/topics/delete", topic="sized")
        self.assertEqual(self.rows(2, "SELECT name FROM sys.topics WHERE name = 'sized'"), [])
        self.post(2, "/api/v1/topics/create", topic="sized", partitions=3)
        self.assertEqual(self.rows(2, "SELECT partitions FROM sys.topics WHERE name = 'sized'"),
                         [(3,)])


if __name__ == "__main__":
    unittest.main()
