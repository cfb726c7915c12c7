"""Repair and balancing under a real controller, with clients of both protocols."""
# SPDX-License-Identifier: Apache-2.0
import collections
import contextlib
import json
import os
import random
import subprocess
import threading
import time
import unittest

from lib import jetstream
from lib.cluster import trio
from lib.compat import load
from lib.seed import SEED

PARTITIONS = 12
STREAMS = ("A", "B", "C", "D")
SETTINGS = """leat.repair=balance
leat.repair.dead.ms=3000
leat.repair.settle.ms=2000
leat.repair.interval.ms=500
leat.repair.rate=2000000
leat.repair.disk.max.percent=100
"""


class Publisher:
    """Publishes numbers to the streams, each until it is acknowledged, and keeps the sequences."""

    def __init__(self, node):
        self.node, self.acknowledged, self.is_over = node, [], threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.is_over.is_set():
            with (contextlib.suppress(OSError, jetstream.NoAnswer),
                  contextlib.closing(jetstream.Client(self.node.nats_port)) as client):
                client.socket.settimeout(2)
                while not self.is_over.wait(0.01):
                    number = len(self.acknowledged)
                    stream = STREAMS[number % len(STREAMS)]
                    reply = client.request(stream, b"%d" % number, [("Nats-Msg-Id", str(number))])
                    if not reply.status and "error" not in reply.json():
                        self.acknowledged.append((stream, reply.json()["seq"], b"%d" % number))

    def goes_on(self):
        before = len(self.acknowledged)
        trio.until(lambda: len(self.acknowledged) > before + 5 * len(STREAMS))

    def stop(self):
        self.is_over.set()
        self.thread.join()


class RepairedTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, count=4, kafka=os.environ["KAFKA_JARS"], settings=SETTINGS)
        self.begun_s = time.monotonic()

    def say(self, words):
        print(f"{time.monotonic() - self.begun_s:5.1f} s  {words}", flush=True)

    def counts(self):
        return collections.Counter(
            node for each in self.cluster.partitions().values() for node in each.replicas)

    def wait_for_rest(self, node):
        """Waits until the running nodes have all replicas, in sync, and nothing is left to move."""
        def status():
            return node.get("/api/v1/cluster/repair")

        def is_at_rest():
            found, ids = status(), {each.id for each in self.cluster.running()}
            return ("nodes" in found and not found["planned"] and not found["hold"]
                    and all(each["state"] != "started" for each in found["actions"])
                    and all(set(each.replicas) == set(each.isr) and len(each.isr) >= 3
                            for each in self.cluster.partitions().values())
                    and set(self.counts()) == ids)
        trio.until(is_at_rest, status, 3 * trio.WAIT_S)
        self.assertEqual([each for each in status()["actions"] if each["state"] == "failed"], [])

    def throttles(self):
        found = self.cluster.ask("DescribeConfigs", resources=[
            {"resource_type": kind, "resource_name": name, "configuration_keys": None}
            for kind, name in ((2, "t"), (4, ""))])["results"]
        return [each for result in found for each in result["configs"]
                if "throttled" in each["name"] and each["value"]]

    def test_a_destroyed_node_is_replaced_and_a_fifth_takes_its_share(self):
        cluster = self.cluster
        contact, lost = random.Random(SEED).sample(list(cluster), 2)
        cluster.create_topic("t", [[1 + (index + i) % 4 for i in range(3)]
                                   for index in range(PARTITIONS)], {"min.insync.replicas": 2})
        with contextlib.closing(jetstream.Client(contact.nats_port)) as client:
            for name in STREAMS:
                trio.until(lambda name=name: "error" not in client.api(
                    f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3}))
        producer = load.Load(contact.address, "t", PARTITIONS, rate=2000)
        reader, publisher = load.Reader(contact.address, "t", PARTITIONS), Publisher(contact)
        for each in (producer, reader, publisher):
            self.addCleanup(each.is_over.set)
        trio.until(lambda: producer.acknowledged > 20000)
        publisher.goes_on()

        cluster.wipe(lost)
        self.say(f"{lost} is destroyed, with {self.counts()[lost.id]} replicas")
        self.wait_for_rest(contact)
        self.say(f"redundancy has returned: {dict(self.counts())}")
        new = cluster.add()
        self.wait_for_rest(contact)
        counts = self.counts()
        leaders = collections.Counter(each.leader for each in cluster.partitions().values())
        self.say(f"{new} has joined: replicas {dict(counts)}, leaders {dict(leaders)}")
        self.assertGreaterEqual(counts[new.id], 0.8 * counts.total() / 4)
        self.assertGreaterEqual(leaders[new.id], leaders.total() // 4 - 1)
        trio.until(lambda: not self.throttles(), self.throttles)
        plan = subprocess.run([os.environ["LEAT"], "cluster", "balance", "--dry-run", "--format",
                               "json", "--http", f"127.0.0.1:{new.http_port}"],
                              capture_output=True, check=True)
        self.assertEqual(len(json.loads(plan.stdout)["after"]), 5)

        self.assertTrue(producer.goes_on(), producer.errors)
        publisher.goes_on()
        for each in (producer, reader, publisher):
            each.stop()
        self.assertEqual(load.judge(producer, reader, load.scan(new.address, "t", PARTITIONS)), [])
        stored = {(name, offset + 1, value) for name in STREAMS
                  for offset, value in load.scan(new.address, name, 1)[0].records}
        self.assertEqual(set(publisher.acknowledged) - stored, set())
        self.assertLessEqual(len(stored), len(publisher.acknowledged) + 1)
        self.say(f"all {producer.acknowledged} records and {len(publisher.acknowledged)} messages "
                 f"are there; the longest pause was {producer.slowest_s:.1f} s")


if __name__ == "__main__":
    unittest.main()
