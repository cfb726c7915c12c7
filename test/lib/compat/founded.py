"""A test case with a founded cluster of real controllers, under load from both protocols."""
# SPDX-License-Identifier: Apache-2.0
import base64
import pathlib
import shutil
import tempfile
import threading

from confluent_kafka import admin

from lib import case
from lib import founders
from lib import jetstream
from lib.compat import load

TOPIC, PARTITIONS = "orders", 3
STREAM = {"name": "EVENTS", "subjects": ["events"], "num_replicas": 3}
# Three JVMs that start at once on a small machine can delay a heartbeat for seconds.
KAFKA = 'listen: "KAFKA_ADDRESS"\nbroker.session.timeout.ms: 6000\n'


def attempt(node, action):
    """Returns action(client) for a new connection to the node, or None if it gets no response."""
    try:
        with jetstream.Client(node.nats_port, timeout_s=10) as client:
            return action(client)
    except (OSError, AssertionError, ValueError, TypeError, AttributeError):
        return None


class Publisher(threading.Thread):
    """Publishes numbered messages, and repeats each at another node until it is acknowledged."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes, self.count, self.is_over = nodes, 0, threading.Event()

    def publish(self, client):
        while not self.is_over.wait(0.02) and "error" not in client.request(
                "events", str(self.count), [("Nats-Msg-Id", self.count)]).json():
            self.count += 1

    def run(self):
        turn = 0
        while not self.is_over.wait(0.1):
            turn += 1
            attempt(self.nodes[turn % len(self.nodes)], self.publish)


class FoundedCase(founders.Case):
    timeout_s = 240 * case.SLOWER

    def found(self, kafka="", **options):
        self.nodes = [self.node(name) for name in ("n1", "n2", "n3")]
        for node in self.nodes:
            node.configure(self.nodes, more=f"kafka {{\n{KAFKA}{kafka}\n}}", **options)
        for index in (2, 0, 1):
            self.nodes[index].start()
        self.servers = ",".join(node.address for node in self.nodes)
        self.wait_whole()
        self.cluster = self.nodes[0].confirmed()
        client = admin.AdminClient({**load.CLIENT, "bootstrap.servers": self.servers})
        client.create_topics([admin.NewTopic(TOPIC, PARTITIONS, -1)])[TOPIC].result()
        self.until(lambda: attempt(self.nodes[1], lambda c: c.must("STREAM.CREATE.EVENTS", STREAM)))

    def wait_whole(self):
        """Waits until all voters are current and all replicas are in sync, as each node sees it."""
        def is_whole(report):
            return (report["state"] == "running"
                    and [each["current"] for each in report["voters"]] == [True] * 3
                    and [each["fenced"] for each in report["brokers"]] == [False] * 3
                    and all(len(each["isr"]) == len(each["replicas"])
                            for each in report["partitions"]))
        for node in self.nodes:
            self.until(lambda node=node: is_whole(node.report("?topics=1")), node.report)
        self.assertEqual(len({node.report()["cluster_id"] for node in self.nodes}), 1)

    def load_start(self):
        self.load = load.Load(self.servers, TOPIC, PARTITIONS, 100)
        self.reader = load.Reader(self.servers, TOPIC, PARTITIONS)
        self.publisher = Publisher(self.nodes)
        self.publisher.start()
        for each in (self.load, self.reader, self.publisher):
            self.addCleanup(each.is_over.set)
        self.load_goes_on()

    def load_goes_on(self):
        before = self.publisher.count
        self.assertTrue(self.load.goes_on(self.timeout_s), self.load.errors)
        self.until(lambda: self.publisher.count > before + 10)

    def load_stop(self):
        self.publisher.is_over.set()
        self.publisher.join()
        self.load.stop()
        self.reader.stop()

    def judge(self):
        """Checks that both protocols have every acknowledged record once, and in order."""
        def read(client):
            return [int(base64.b64decode(
                client.must("STREAM.MSG.GET.EVENTS", {"seq": number + 1})["message"]["data"]))
                for number in range(self.publisher.count)]
        self.assertEqual(
            load.judge(self.load, self.reader, load.scan(self.servers, TOPIC, PARTITIONS)), [])
        self.assertEqual(self.until(lambda: attempt(self.nodes[0], read)),
                         list(range(self.publisher.count)))
        self.assertEqual({node.report()["cluster_id"] for node in self.nodes}, {self.cluster})

    def folder(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-founded-"))
        self.addCleanup(shutil.rmtree, folder)
        return folder
