"""While all disks are full, consumers and operators are served. Needs a mount namespace."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import shutil
import sys
import time
import types
import unittest
import uuid

import confluent_kafka

from lib import batch
from lib import command
from lib import disk
from lib import leatd
from lib import raw
from lib import share
from lib.cluster import placed
from lib.cluster import trio
from lib.mqtt import client as mqtt

MIB = 1 << 20
DISK_BYTES = 224 * MIB
JOURNAL_FILES_BYTES = 2 * 8 * MIB  # Each core may be preparing one when the disk becomes full.
BROKER, GROUP, ACCEPT = 4, 32, 1
NOT_LEADER, TIMED_OUT, TOO_FEW_REPLICAS, OUT_OF_ORDER, STORAGE_ERROR = 6, 7, 19, 45, 56
SETTINGS = """offsets.topic.num.partitions=3
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
log.retention.check.interval.ms=200
"""


def batch_of(size=1, **fields):
    return batch.build([(None, bytes(size), ())], int(time.time() * 1000), **fields)


class AllFullTest(placed.Case):
    def setUp(self):
        self.mqtt_port = leatd.free_port()
        self.cluster = trio.Trio(cores=2, settings=SETTINGS, config=lambda node: (
            f"mqtt {{ listen: 127.0.0.1:{self.mqtt_port if node == 1 else leatd.free_port()} }}"))
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        for node in self.cluster:
            disk.mount(node.folder, DISK_BYTES)
            self.addCleanup(disk.unmount, node.folder)
            self.addCleanup(node.kill)
        self.cluster.start()
        self.await_registry()
        self.configure(BROKER, "", "min.insync.replicas", "2")
        self.cluster.create_topic("t", [[1, 2, 3]], {"segment.bytes": 4 * MIB})

    def configure(self, kind, resource, name, value):
        self.cluster.ask("IncrementalAlterConfigs", resources=[{
            "resource_type": kind, "resource_name": resource,
            "configs": [{"name": name, "value": value}]}])

    def fill(self, *nodes):
        for node in (self.cluster[each] for each in nodes):
            disk.fill(node.folder, 28 * MIB + JOURNAL_FILES_BYTES)
            trio.until(lambda node=node: node.report()["disk_full"])

    def produce(self, data, node=None):
        with raw.Client((node or self.cluster.leader("t")).port) as client:
            return client.produce("t", 0, data)[0]

    def leat(self, *words):
        done = command.run(self.cluster[1].address, "--timeout", f"{trio.WAIT_S}s", *words)
        self.assertEqual(done.code, command.OK, done)
        return done.out

    def device(self, name):
        def attempt():
            device = self.enterContext(contextlib.closing(mqtt.Client(self.mqtt_port, 4)))
            return device.log_in(name, clean=False).reason == 0 and device
        return trio.until(attempt)

    def share(self):
        """A new share group accepts the first record."""
        self.configure(GROUP, "s", "share.auto.offset.reset", "earliest")
        leader = self.cluster.leader("t")
        (topic,) = placed.kafka(leader, "Metadata", topics=[{"name": "t"}])["topics"]
        members = {node: share.Member(
            types.SimpleNamespace(server=node, addCleanup=self.addCleanup), "s", "member",
            uuid.UUID(bytes=topic["topic_id"])) for node in self.cluster}
        trio.until(lambda: any(each.heartbeat(0, ["t"])["assignment"] for each in members.values()))
        members[leader].take()
        self.assertEqual(members[leader].acknowledge((0, 0, ACCEPT))["ack"], {0: 0})

    def test_consumers_and_deletions(self):
        nats = self.client()
        self.assertNotIn("error", nats.create("S", num_replicas=3))
        nats.store("S")
        subscriber = self.device("subscriber")
        subscriber.ask_for("m", 1)
        subscriber.close()
        self.device("publisher").publish("m", b"queued")
        producer = confluent_kafka.Producer({"bootstrap.servers": self.cluster[1].address,
                                             "transactional.id": "open", "log_level": 0})
        producer.init_transactions(trio.WAIT_S)
        producer.begin_transaction()
        producer.produce("t", "paid")
        self.assertEqual(producer.flush(trio.WAIT_S), 0)
        self.cluster.wait_in_sync()

        self.fill(1)
        trio.until(lambda: 1 not in self.cluster.partition("t").isr)
        trio.until(lambda: self.produce(batch_of()) == 0)
        self.fill(3)  # The leader has space, but must not outrun the follower that it needs.
        trio.until(lambda: self.produce(batch_of()) == STORAGE_ERROR)
        self.fill(2)
        before = self.cluster.partition("t")

        producer.commit_transaction(trio.WAIT_S)
        self.assertIn("paid", self.leat("consume", "t", "-g", "g", "-n", "1", "-o", "start"))
        self.leat("group", "seek", "g", "t", "--to", "start", "--yes")
        self.share()
        self.assertEqual(self.device("subscriber").next().payload, b"queued")
        nats.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {
            "durable_name": "c", "ack_policy": "explicit"}})
        (message,), _ = nats.pull("S", "c", 1, trio.WAIT_S)
        self.assertFalse(nats.request(message.reply, b"+ACK").status)
        self.assertEqual(nats.must("STREAM.PURGE.S")["purged"], 1)
        nats.must("STREAM.DELETE.S")
        self.leat("topic", "trim", "t", "--before", "1", "--yes")
        self.assertEqual(self.cluster.partition("t").leader_epoch, before.leader_epoch)

        self.cluster.kill(3)  # The node that has left catches up within its reserve.
        trio.until(lambda: sorted(self.cluster.partition("t").isr) == [1, 2])
        self.leat("group", "seek", "g", "t", "--to", "end", "--yes")

    def test_delete_markers_use_the_reserve_or_wait_for_space(self):
        def state(name):
            found = nats.api(f"STREAM.INFO.{name}").get("state", {})
            return found.get("messages"), found.get("last_seq")

        def expire(name):
            self.assertNotIn("error", nats.update(name, subjects=[f"{name}.*"], max_age=10**9,
                                                  duplicate_window=10**9, **config))

        config = {"num_replicas": 3, "subject_delete_marker_ttl": 10**9}
        nats = self.client()
        for name in "AB":
            self.assertNotIn("error", nats.create(name, subjects=[f"{name}.*"], **config))
            for key in "xyy":
                nats.store(f"{name}.{key}")
        self.cluster.wait_in_sync()
        self.fill(1, 2, 3)
        expire("A")
        trio.until(lambda: state("A") == (0, 5), lambda: state("A"))
        for _ in range(2):  # The first start releases most files of the journal.
            for node in self.cluster:
                node.kill()  # The next report of a full disk then has the new free space.
                used_bytes = shutil.disk_usage(node.folder).used
                self.assertTrue(disk.resize(node.folder, used_bytes + 17 * MIB))
            self.cluster.start()
            trio.until(lambda: all(node.report()["disk_full"] for node in self.cluster))
            nats = self.client()
            trio.until(lambda: state("B") == (3, 3))
        expire("B")
        # The markers wait, unless the second start has released some more files.
        trio.until(lambda: state("B") in ((2, 3), (0, 5)), lambda: state("B"))
        for node in self.cluster:
            disk.free(node.folder)
            self.assertTrue(disk.resize(node.folder, DISK_BYTES))
        trio.until(lambda: state("B") == (0, 5), lambda: state("B"))

    def test_a_producer_stops_at_the_reserve(self):
        def least_free():
            return min(disk.free_bytes(node.folder) for node in self.cluster)
        data = batch_of(500_000)
        for remedy in (("trim", "t", "--before", "end", "--yes"),
                       ("config", "t", "retention.ms=1")):
            while self.produce(data) != STORAGE_ERROR:
                pass
            self.assertGreater(least_free(), 60 * MIB - JOURNAL_FILES_BYTES)
            self.leat("topic", *remedy)
            trio.until(lambda: least_free() > 96 * MIB)
            trio.until(lambda: self.produce(data) == 0)

    def test_the_batch_after_a_refused_one_is_retried(self):
        def send(producer, sequence, node=None):
            return self.produce(
                batch_of(producer_id=producer, producer_epoch=0, sequence=sequence), node)

        def refuse(known, code, node=None):
            """The log does not know the second producer."""
            self.assertEqual([send(known, 1, node), send(known + 1, 0, node)], [code] * 2)

        def resume(known):
            trio.until(lambda: self.produce(batch_of()) == 0)
            for producer, first in ((known, 1), (known + 1, 0)):
                self.assertEqual([send(producer, first + step) for step in (1, 2, 0, 1, 2, 4)],
                                 [TIMED_OUT, TIMED_OUT, 0, 0, 0, OUT_OF_ORDER])

        self.assertEqual([send(known, 0) for known in (10, 20, 30)], [0] * 3)
        refuse(10, NOT_LEADER, self.cluster[2])
        self.cluster.lead(2, "t")
        resume(10)

        for node in (1, 3):
            self.cluster.freeze(node)
        self.cluster.settle()
        refuse(20, TOO_FEW_REPLICAS)
        self.cluster.thaw(1)
        resume(20)

        self.fill(2)
        # The node reports a full disk when one core has noticed it, which need not be the topic's.
        trio.until(lambda: self.produce(batch_of()) == STORAGE_ERROR)
        refuse(30, STORAGE_ERROR)
        disk.free(self.cluster[2].folder)
        resume(30)


if __name__ == "__main__":
    if not disk.is_inside():
        found = disk.enter()
        sys.exit(f"FAILED: this test {found}" if isinstance(found, str) else found)
    unittest.main()
