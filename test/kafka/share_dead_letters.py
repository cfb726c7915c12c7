"""A share group writes the records that it gives up to its dead-letter topic (KIP-1191)."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import api
from lib import case
from lib import dead_letters
from lib import guarded
from lib import leatd
from lib.dead_letters import ACCEPT
from lib.dead_letters import COPY
from lib.dead_letters import ENABLED
from lib.dead_letters import EXHAUSTED
from lib.dead_letters import GAP
from lib.dead_letters import REJECT
from lib.dead_letters import RELEASE
from lib.dead_letters import TIMEOUT_S
from lib.dead_letters import TOPIC
from lib.dead_letters import configure
from lib.dead_letters import create
from lib.dead_letters import produce
from lib.dead_letters import read

BROKER = 4  # a resource type
AUTO_CREATE = "errors.deadletterqueue.auto.create.topics.enable"
PREFIX = "errors.deadletterqueue.topic.name.prefix"
TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, INVALID_CONFIG = 29, 30, 31, 40
SETTINGS = """
    offsets.topic.num.partitions: 1
    share.coordinator.state.topic.num.partitions: 1
    group.share.min.record.lock.duration.ms: 1000
"""


class DeadLettersTest(case.ServerCase):
    config = f"kafka {{ {SETTINGS} }}\nencryption {{ {leatd.ENCRYPTION} }}"

    def setUp(self):
        super().setUp()
        self.client = self.connect()
        self.topic = self.make_topic(partitions=4)
        self.dead = f"dlq.{self.topic}"

    def connect(self):
        return self.enterContext(api.Client(self.server.port, TIMEOUT_S))

    def set(self, name, settings, **options):
        self.assertEqual(configure(self.client, name, settings, **options)[0], 0)

    def set_broker(self, name, value):
        self.set("", {name: value}, kind=BROKER)
        self.addCleanup(lambda: configure(self.connect(), "", {name: None}, kind=BROKER))

    def group(self, settings=None, partition=0):
        name = self.topic_name("g")
        self.set(name, {TOPIC: self.dead, "share.delivery.count.limit": "2", **(settings or {})})
        return dead_letters.Group(self.client, name, self.topic, partition)

    def wait_logged(self, text):
        case.eventually(lambda: any(text in line for line in self.server.lines), TIMEOUT_S)

    def test_rejected_and_exhausted_records(self):
        create(self.client, self.dead, ENABLED, partitions=2)
        produce(self.client, self.topic, [b"v"] * 5, partition=3)
        group = self.group(partition=3)
        self.assertEqual(group.take(), [(0, 4, 1)])
        group.acknowledge((0, 0, ACCEPT), (1, 1, REJECT), (2, 2, GAP), (3, 4, RELEASE))
        self.assertEqual(group.take(), [(3, 4, 2)])
        group.acknowledge((3, 3, RELEASE), (4, 4, REJECT))
        group.wait_start(5)
        self.assertEqual(read(self.client, self.dead, 1), [
            group.letter(1), group.letter(3, count=2, message=EXHAUSTED), group.letter(4, count=2)])
        self.assertEqual(group.poll(), [])

    def test_an_expired_lock_and_a_lost_connection(self):
        create(self.client, self.dead, ENABLED)
        produce(self.client, self.topic, [b"v"])
        expired, lost = self.group({"share.record.lock.duration.ms": "1000"}), self.group()
        lost.connect(self.connect())
        lost.take()
        lost.acknowledge((0, 0, RELEASE))
        self.assertEqual(lost.take(), [(0, 0, 2)])
        lost.client.close()
        lost.wait_start(1, self.client)
        self.assertEqual([expired.take(), expired.take()], [[(0, 0, 1)], [(0, 0, 2)]])
        expired.wait_start(1)
        self.assertEqual(read(self.client, self.dead), [
            each.letter(0, count=2, message=EXHAUSTED) for each in (lost, expired)])

    def test_copies_in_several_batches(self):
        create(self.client, self.dead, {**ENABLED, "max.message.bytes": "4000"})
        values = [b"secret-%d\xff" % i for i in range(60)]
        values[30] = b"x" * 4000
        produce(self.client, self.topic, values[:20])
        produce(self.client, self.topic, values[20:], is_compressed=True)
        group = self.group({COPY: "true"})
        self.assertEqual(group.take(), [(0, 59, 1)])
        group.acknowledge((0, 4, ACCEPT), (5, 39, REJECT), (40, 49, ACCEPT), (50, 59, REJECT))
        group.wait_start(60)
        self.assertEqual(read(self.client, self.dead), [
            group.letter(i, None if i == 30 else values[i])
            for i in (*range(5, 40), *range(50, 60))])
        self.wait_logged("without key and value")
        self.assertEqual([path for path in self.server.data.rglob("*")
                          if path.is_file() and b"secret-" in path.read_bytes()], [])

    def test_a_deleted_record_has_only_headers(self):
        create(self.client, self.dead, ENABLED)
        produce(self.client, self.topic, [b"a"])
        produce(self.client, self.topic, [b"b"])
        group = self.group({COPY: "true"})
        self.assertEqual(group.take(), [(0, 1, 1)])
        self.raw().delete_records(self.topic, 0, 1)
        group.acknowledge((0, 1, REJECT))
        group.wait_start(2)
        self.assertEqual(read(self.client, self.dead), [group.letter(0), group.letter(1, b"b")])

    def test_a_topic_that_is_not_meant_for_dead_letters_gets_none(self):
        produce(self.client, self.topic, [b"v"])
        create(self.client, self.dead)
        create(self.client, f"plain.{self.topic}", ENABLED)
        for topic, reason in ((self.dead, "lacks errors.deadletterqueue.group.enable"),
                              (f"plain.{self.topic}", f"lacks {PREFIX}"),
                              (f"{self.dead}.absent", "does not exist")):
            group = self.group({TOPIC: topic})
            group.take()
            group.acknowledge((0, 0, REJECT))
            group.wait_start(1)
            self.wait_logged(reason)
            self.assertEqual(read(self.client, topic), [])

    def test_the_broker_creates_the_topic(self):
        self.set_broker(AUTO_CREATE, "true")
        self.set_broker(PREFIX, "")
        produce(self.client, self.topic, [b"v"])
        group = self.group({TOPIC: f"failed-{self.topic}"})
        group.take()
        group.acknowledge((0, 0, REJECT))
        group.wait_start(1)
        self.assertEqual(read(self.client, f"failed-{self.topic}"), [group.letter(0)])

    def test_a_restart_resumes_the_write(self):
        """The topic cannot be created while another one differs only in '.' and '_'."""
        self.set_broker(AUTO_CREATE, "true")
        rival = self.make_topic(name=self.dead.replace(".", "_"))
        produce(self.client, self.topic, [b"a", b"b"])
        group = self.group({COPY: "true"})
        group.take()
        group.acknowledge((0, 1, RELEASE))
        produce(self.client, self.topic, [b"c"])
        self.assertEqual(group.take(), [(0, 1, 2), (2, 2, 1)])
        group.acknowledge((0, 0, ACCEPT), (1, 1, RELEASE), (2, 2, REJECT))
        self.server.restart(kill=True)
        self.server.restart()
        self.raw().delete_topic(rival)
        group.connect(self.connect())
        # A node of a cluster loads the group's state at the first fetch.
        case.eventually_equal(lambda: (group.poll(), group.start()), ([], 3), TIMEOUT_S)
        self.assertEqual(read(group.client, self.dead),
                         [group.letter(1, b"b", 2, EXHAUSTED), group.letter(2, b"c")])

    def test_a_compacted_topic_loses_only_the_letters_without_a_key(self):
        create(self.client, self.dead, {**ENABLED, "cleanup.policy": "compact"})
        for key in None, b"key", None, b"key", None:
            produce(self.client, self.topic, [b"a"], key=key)
        group = self.group({COPY: "true"})
        self.assertEqual(group.take(), [(0, 4, 1)])
        group.acknowledge((0, 3, REJECT))
        group.wait_start(4)
        group.acknowledge((4, 4, REJECT))
        group.wait_start(5)
        self.assertEqual(read(self.client, self.dead),
                         [group.letter(1, b"a"), group.letter(3, b"a")])

    def test_a_raised_delivery_limit_applies_to_the_records_in_flight(self):
        produce(self.client, self.topic, [b"a"])
        group = self.group()
        group.take()
        group.acknowledge((0, 0, RELEASE))
        self.assertEqual(group.take(), [(0, 0, 2)])
        self.set(group.name, {"share.delivery.count.limit": "5"})
        group.acknowledge((0, 0, RELEASE))
        self.assertEqual(group.poll(), [(0, 0, 3)])

    def test_assignments_cannot_be_offloaded(self):
        for value, code in ("false", 0), ("true", INVALID_CONFIG):
            self.assertEqual(
                configure(self.client, "g", {"share.assignor.offload.enable": value})[0], code)

    def test_settings(self):
        for name in ("__consumer_offsets", "__stream.SHOP.dlq", "a b", "x" * 250):
            self.assertEqual(configure(self.client, "g", {TOPIC: name})[0], INVALID_CONFIG, name)
        self.assertEqual(configure(self.client, "g", {COPY: "maybe"})[0], INVALID_CONFIG)
        self.assertEqual(configure(self.client, "", {PREFIX: "a b"}, BROKER)[0], INVALID_CONFIG)
        self.set(self.topic, {TOPIC: "d" * 249})
        shown = self.raw().describe_settings(dead_letters.GROUP, self.topic, [TOPIC, COPY])
        self.assertEqual(shown, {TOPIC: "d" * 249, COPY: "false"})


class RightsTest(guarded.Case):
    kafka_settings = SETTINGS

    def setUp(self):
        super().setUp()
        self.boss, self.worker = self.kafka(self.admin), self.kafka()
        self.topic, self.name = self.topic_name(), self.topic_name("g")
        self.dead = f"dlq.{self.topic}"
        create(self.boss, self.topic)
        create(self.boss, self.dead, ENABLED)
        produce(self.boss, self.topic, [b'{"card":"4111"}'])

    def allow(self, *words):
        self.leat("acl", "allow", self.user, *words)

    def reject(self):
        """The user, who has no right to the dead-letter topic, rejects the record."""
        group = dead_letters.Group(self.boss, self.name, self.topic)
        group.connect(self.worker)
        group.take()
        group.acknowledge((0, 0, REJECT))
        group.wait_start(1, self.boss)
        return group

    def test_who_may_choose_the_topic_and_have_records_copied(self):
        def code(settings):
            return configure(self.worker, self.name, settings)[0]
        plain = {TOPIC: self.dead, COPY: "false"}
        self.assertEqual(code(plain), GROUP_DENIED)
        self.allow("alter-configs", f"group:{self.name}")
        self.assertEqual(code(plain), TOPIC_DENIED)
        self.allow("write", self.dead)
        self.assertEqual([code({TOPIC: self.dead}), code({COPY: " TRUE "}), code(plain),
                          code({TOPIC: None})], [CLUSTER_DENIED, CLUSTER_DENIED, 0, 0])
        self.allow("alter", "cluster:")
        self.assertEqual(code({TOPIC: self.dead, COPY: "true"}), 0)

    def test_a_consumer_needs_no_further_right(self):
        self.assertEqual(configure(self.boss, self.name, {TOPIC: self.dead, COPY: "true"})[0], 0)
        self.allow("read", self.topic, f"group:{self.name}")
        other = self.kafka("boss" if self.admin == "admin" else "admin")
        create(other, self.dead, ENABLED)
        group = self.reject()
        self.assertEqual(read(self.boss, self.dead), [group.letter(0, b'{"card":"4111"}')])
        self.assertEqual(read(other, self.dead), [])

    def test_a_masked_record_is_not_copied(self):
        self.assertEqual(configure(self.boss, self.name, {TOPIC: self.dead, COPY: "true"})[0], 0)
        self.allow("read", f"group:{self.name}")
        self.leat("mask", "create", self.topic, self.topic, "--http", self.at["http"])
        self.leat("mask", "allow", self.topic, self.user, "--http", self.at["http"])
        group = self.reject()
        self.assertEqual(read(self.boss, self.dead), [group.letter(0)])


class AccountRightsTest(RightsTest):
    admin, user = "boss", "clerk"


if __name__ == "__main__":
    unittest.main()
