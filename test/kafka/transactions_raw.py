"""Transactions request by request: pipelined batches, both versions of KIP-890, every code."""
# SPDX-License-Identifier: Apache-2.0
import struct
import unittest

from lib import api
from lib import case
from lib import raw
from lib.transactional import Producer
from lib.transactional import places

OFFSET_FETCH = 9
OUT_OF_ORDER, OLD_EPOCH, BAD_STATE, BAD_MAPPING = 45, 47, 48, 49
NOT_AUTHORIZED, NOT_ATTEMPTED, UNKNOWN_TOPIC, FENCED = 53, 55, 3, 90
UNSTABLE, ABORTABLE, TOPIC_NOT_AUTHORIZED, INVALID_GROUP = 88, 120, 29, 24
UNKNOWN_TOPIC_ID, OLD_GENERATION, GROUP_NOT_FOUND, STALE_MEMBER_EPOCH = 100, 22, 69, 113
GROUPS = "__consumer_offsets"
GROUP_PARTITIONS = 50
BATCHES = 20


def partition_of_group(group):
    number = 0
    for char in group:
        number = (number * 31 + ord(char)) & 0xFFFFFFFF
    return min(number, 2**32 - number) % GROUP_PARTITIONS  # 2**31, whose magnitude is 0, never


class TransactionsRaw(case.ServerCase):
    """Each test has a transactional id of its own."""

    def producer(self, version):
        producer = Producer(self.raw(), self.topic_name("id"), version)
        self.assertEqual(producer.code, 0)
        return producer

    def pipeline(self, version):
        """The first batches of a transaction are verified while others follow: order stays."""
        topic, producer = self.make_topic(1), self.producer(version)
        expected = 0
        for turn in range(4):
            if version == 1:
                self.assertEqual(producer.add({topic: [0]}), {(topic, 0): 0})
            for _ in range(BATCHES):
                producer.send(topic)
            for _ in range(BATCHES):
                self.assertEqual(producer.answer(), (0, expected))
                expected += 1
            self.assertEqual(producer.end(turn % 2 == 0), 0)
            expected += 1  # the marker

    def test_pipelined_batches_of_the_first_version(self):
        self.pipeline(1)

    def test_pipelined_batches_of_the_second_version(self):
        self.pipeline(2)

    def test_a_partition_must_have_been_added(self):
        topic, producer = self.make_topic(2), self.producer(1)
        self.assertEqual(producer.produce(topic), BAD_STATE)
        producer.sequence = 0
        self.assertEqual(producer.add({topic: [0]}), {(topic, 0): 0})
        self.assertEqual(producer.produce(topic), 0)
        self.assertEqual(producer.produce(topic, partition=1), BAD_STATE)
        self.assertEqual(producer.end(True), 0)
        self.assertEqual(producer.produce(topic), BAD_STATE)

    def test_unknown_partitions_stop_the_others(self):
        topic, producer = self.make_topic(1), self.producer(1)
        self.assertEqual(producer.add({topic: [0, 7]}),
                         {(topic, 0): NOT_ATTEMPTED, (topic, 7): UNKNOWN_TOPIC})
        self.assertEqual(producer.produce(topic), BAD_STATE)

    def test_internal_topics_are_the_servers(self):
        topic, producer = self.make_topic(1), self.producer(1)
        for internal in (GROUPS, "__transaction_state"):
            self.assertEqual(producer.add({topic: [0], internal: [3]}),
                             {(topic, 0): NOT_ATTEMPTED, (internal, 3): TOPIC_NOT_AUTHORIZED})
        self.assertEqual(producer.produce(topic), BAD_STATE)

    def test_who_was_fenced_is_told_by_version(self):
        topic, old = self.make_topic(1), self.producer(1)
        self.assertEqual(old.add({topic: [0]}), {(topic, 0): 0})
        self.assertEqual(old.produce(topic), 0)
        new = Producer(self.raw(), old.name, 1)
        self.assertEqual((new.code, new.id), (0, old.id))
        self.assertGreater(new.epoch, old.epoch)
        self.assertEqual(old.produce(topic), OLD_EPOCH)
        self.assertEqual(old.add({topic: [0]}), {(topic, 0): OLD_EPOCH})
        self.assertEqual(old.add({topic: [0]}, version=2), {(topic, 0): FENCED})
        self.assertEqual(old.end(True), OLD_EPOCH)
        self.assertEqual(old.end(True, version=2), FENCED)
        old.id += 1000
        self.assertEqual(old.end(True), BAD_MAPPING)

    def test_epochs_grow_and_retries_are_known(self):
        topic, producer = self.make_topic(1), self.producer(2)
        self.assertEqual(producer.end(True), BAD_STATE)
        self.assertEqual(producer.produce(topic), 0)
        before = producer.epoch
        self.assertEqual(producer.end(True), 0)
        self.assertEqual(producer.epoch, before + 1)
        self.assertEqual(producer.end(True, epoch=before), 0)
        self.assertEqual(producer.epoch, before + 1)
        self.assertEqual(producer.end(False, epoch=before), BAD_STATE)
        self.assertEqual(producer.produce(topic, producer_epoch=before), OLD_EPOCH)
        producer.sequence = 0
        self.assertEqual(producer.produce(topic), 0)
        self.assertEqual(producer.produce(topic, sequence=7), OUT_OF_ORDER)
        self.assertEqual(producer.end(False), 0)
        self.assertEqual(producer.end(False), 0)  # nothing was in it
        self.assertEqual(producer.epoch, before + 3)

    def fetch_offset(self, client, group, topic, stable=True):
        """(code, offset) of the first partition."""
        body = (raw.compact(group) + raw.compact_array([raw.compact(topic) + places([0]) + b"\0"])
                + struct.pack(">?", stable) + b"\0")
        reader = client.call_compact(OFFSET_FETCH, 7, body)
        reader.take("i")
        found = reader.compact_array(lambda: (reader.compact(), reader.compact_array(
            lambda: (reader.take("iqi"), reader.compact(), reader.take("hb"))), reader.take("b")))
        (_, offset, _), _, (code, _) = found[0][1][0]
        return code, offset

    def eventually_offset(self, client, group, topic, expected):
        self.assertTrue(case.eventually(
            lambda: self.fetch_offset(client, group, topic) == (0, expected), 10 * case.SLOWER))

    def test_brokers_verify_many_at_once(self):
        topic, producer = self.make_topic(3), self.producer(1)
        self.assertEqual(producer.add({topic: [0, 2]}), {(topic, 0): 0, (topic, 2): 0})
        self.assertEqual(producer.verify(topic, [0, 1, 2]), {0: 0, 1: ABORTABLE, 2: 0})
        producer.epoch += 1
        self.assertEqual(producer.verify(topic, [0]), {0: FENCED})

    def test_offsets_are_unstable_until_the_end(self):
        topic, producer, group = self.make_topic(1), self.producer(2), self.topic_name("group")
        for version in (3, 4, 5):
            self.assertEqual(producer.commit_offset("", topic, 5, version), INVALID_GROUP)
        self.assertEqual(producer.commit_offset(group, topic, 5, 3), BAD_STATE)
        self.assertEqual(producer.commit_offset(group, topic, 5, 4), ABORTABLE)
        self.assertEqual(producer.commit_offset(group, topic, 5, 5), 0)
        client = producer.client
        self.assertEqual(self.fetch_offset(client, group, topic), (UNSTABLE, -1))
        self.assertEqual(self.fetch_offset(client, group, topic, stable=False), (0, -1))
        self.server.restart(kill=True)
        client = producer.client = self.raw()
        self.assertEqual(self.fetch_offset(client, group, topic), (UNSTABLE, -1))
        self.assertEqual(producer.end(True), 0)
        self.eventually_offset(client, group, topic, 5)
        self.assertEqual(producer.commit_offset(group, topic, 6, 5), 0)
        self.assertEqual(self.fetch_offset(client, group, topic, stable=False), (0, 5))
        self.assertEqual(producer.end(False), 0)
        self.eventually_offset(client, group, topic, 5)

    def test_offsets_by_topic_id_have_exact_errors(self):
        topic, producer, group = self.make_topic(1), self.producer(2), self.topic_name("group")
        client = api.Client(self.server.port)
        self.addCleanup(client.close)
        topic_id = client.ask("Metadata", topics=[{"name": topic}])["topics"][0]["topic_id"]

        def commit(version, partition=0, which=topic_id, **fields):
            named = {"topic_id": which} if version >= 6 else {"name": topic}
            answer, = client.ask(
                "TxnOffsetCommit", version, transactional_id=producer.name, group_id=group,
                producer_id=producer.id, producer_epoch=producer.epoch, **fields, topics=[{
                    **named, "partitions": [{"partition_index": partition, "committed_offset": 8}]
                }])["topics"]
            self.assertLessEqual(named.items(), answer.items())
            return answer["partitions"][0]["error_code"]

        self.assertEqual(commit(6, which=b"?" * 16), UNKNOWN_TOPIC_ID)
        self.assertEqual(commit(6, partition=1), UNKNOWN_TOPIC)
        member = {"member_id": "m", "generation_id": 9}
        case.eventually_equal(lambda: commit(6, **member), GROUP_NOT_FOUND, 30 * case.SLOWER)
        self.assertEqual(commit(5, **member), OLD_GENERATION)
        joined = client.ask("ConsumerGroupHeartbeat", group_id=group, member_id="m",
                            rebalance_timeout_ms=60000, subscribed_topic_names=[topic],
                            topic_partitions=[])
        self.assertEqual((commit(6, **member), commit(5, **member)),
                         (STALE_MEMBER_EPOCH, OLD_GENERATION))
        self.assertEqual(commit(6, member_id="m", generation_id=joined["member_epoch"]), 0)
        self.assertEqual(producer.end(True), 0)
        self.eventually_offset(producer.client, group, topic, 8)

    def test_an_administrator_ends_promises_of_offsets(self):
        topic, producer, group = self.make_topic(1), self.producer(2), self.topic_name("group")
        self.assertEqual(producer.commit_offset(group, topic, 5, 5), 0)
        self.assertEqual(producer.mark(GROUPS, partition_of_group(group), False), 0)
        self.assertEqual(self.fetch_offset(producer.client, group, topic), (0, -1))

    def test_a_transactional_batch_needs_its_id(self):
        topic, producer = self.make_topic(1), self.producer(1)
        self.assertEqual(producer.produce(topic, name=None), NOT_AUTHORIZED)

    def test_the_server_goes_on_where_it_was_killed(self):
        topic, producer = self.make_topic(1), self.producer(2)
        self.assertEqual(producer.produce(topic), 0)
        self.server.restart(kill=True)
        producer.client = self.raw()
        self.assertEqual(producer.produce(topic), 0)
        self.assertEqual(producer.end(True), 0)
        self.server.restart(kill=True)
        producer.client = self.raw()
        self.assertEqual(producer.produce(topic), 0)
        self.assertEqual(producer.end(True), 0)


if __name__ == "__main__":
    unittest.main()
