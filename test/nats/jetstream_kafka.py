#!/usr/bin/env python3
"""A stream is a topic: Kafka and NATS clients see the same records, settings and limits."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import random
import unittest

import confluent_kafka
from confluent_kafka import admin

from lib import batch
from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib import raw

HOUR_MS = 3600_000


class TwoViews(case.ServerCase):
    nats = True

    def setUp(self):
        super().setUp()
        self.nats_client = jetstream.Client(self.server.nats_port)
        self.addCleanup(self.nats_client.close)
        self.addCleanup(self.nats_client.forget_streams)
        self.kafka = {"bootstrap.servers": self.server.address}
        self.admin = admin.AdminClient(self.kafka)

    def make(self, name, subjects, **config):
        self.nats_client.must(f"STREAM.CREATE.{name}",
                              {"name": name, "subjects": subjects, **config})

    def publish(self, subject, body, headers=()):
        answer = self.nats_client.request(subject, body, headers).json()
        self.assertNotIn("error", answer)
        return answer["seq"]

    def produce(self, topic, *records, **settings):
        """Produces (key, value, headers) records; returns the error of each."""
        errors = []
        producer = confluent_kafka.Producer({**self.kafka, "linger.ms": 100, **settings})
        for key, value, headers in records:
            producer.produce(topic, value, key, headers=headers,
                             on_delivery=lambda error, _: errors.append(error and error.name()))
        producer.flush(30)
        return errors

    def consume(self, topic, count):
        consumer = confluent_kafka.Consumer({**self.kafka, "group.id": "reader"})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
        records = consumer.consume(count, 30)
        return [(record.key(), record.value(), record.headers()) for record in records]

    def stored(self, stream, seq):
        found = self.nats_client.must(f"STREAM.MSG.GET.{stream}", {"seq": seq})["message"]
        return found["subject"], found.get("data"), found.get("hdrs")

    def settings(self, topic):
        resource = admin.ConfigResource(admin.ConfigResource.Type.TOPIC, topic)
        found = self.admin.describe_configs([resource])[resource].result(30)
        return {name: entry.value for name, entry in found.items()}

    def set(self, topic, setting):
        """Changes a topic setting with leat and returns its stderr."""
        return command.run(self.server.address, "topic", "config", topic, setting).err

    def test_gets_find_their_messages_in_a_large_batch(self):
        """Gets in random order: each may start from a position that an earlier get has scanned."""
        self.make("L", ["l.>"])
        values = [str(number).encode() * (1 + number % 9) for number in range(1000)]
        for codec in ("none", "lz4"):
            self.assertFalse(any(self.produce("L", *((b"l.a", value, None) for value in values),
                                              **{"compression.type": codec})))
        seqs = list(range(1, 2001))
        random.Random(1).shuffle(seqs)
        self.assertEqual([base64.b64decode(self.stored("L", seq)[1]) for seq in seqs],
                         [values[(seq - 1) % 1000] for seq in seqs])

    def test_records_go_both_ways(self):
        self.make("ORDERS", ["orders.>"])
        self.assertEqual(self.publish("orders.new", "from nats", [("Colour", "blue")]), 1)
        self.assertEqual(self.consume("ORDERS", 1),
                         [(b"orders.new", b"from nats", [("Colour", b"blue")])])
        self.assertEqual(self.produce("ORDERS", ("orders.old", "from kafka", None),
                                      ("elsewhere", "x", None)), [None, None])
        self.assertEqual(self.stored("ORDERS", 2)[:2], ("orders.old", "ZnJvbSBrYWZrYQ=="))
        self.assertEqual(self.stored("ORDERS", 3)[0], "kafka.ORDERS.0")
        self.nats_client.must("CONSUMER.CREATE.ORDERS.c", {
            "stream_name": "ORDERS", "config": {"name": "c", "ack_policy": "explicit",
                                                "filter_subject": "orders.old"}})
        (message,), _ = self.nats_client.pull("ORDERS", "c", 1, 20)
        self.assertEqual((message.subject, message.data), ("orders.old", b"from kafka"))

    def test_records_without_a_time(self):
        """Records without a timestamp are delivered and can be acknowledged."""
        self.make("TIMELESS", ["timeless"])
        with raw.Client(self.server.port) as client:
            client.produce("TIMELESS", 0, batch.build([(b"timeless", b"x", ())], -1))
        self.nats_client.must("CONSUMER.CREATE.TIMELESS.c", {
            "stream_name": "TIMELESS", "config": {"name": "c", "ack_policy": "explicit"}})
        (message,), _ = self.nats_client.pull("TIMELESS", "c", 1, 20)
        self.assertEqual(self.nats_client.request(message.reply, "+ACK").data, b"")
        info = self.nats_client.must("CONSUMER.INFO.TIMELESS.c")
        self.assertEqual((info["num_ack_pending"], info["ack_floor"]["stream_seq"]), (0, 1))

    def test_subscribers_and_streams_get_each_once(self):
        self.make("ONCE", ["once.>"])
        config = self.nats_client.must("STREAM.INFO.ONCE")["config"]
        self.nats_client.must("STREAM.UPDATE.ONCE", {**config, "description": "changed"})
        sid = self.nats_client.subscribe("once.>")
        self.nats_client.settle()
        self.produce("ONCE", ("once.kafka", "1", None), ("once.kafka", "2", None))
        self.publish("once.nats", "3")
        got = [self.nats_client.next(sid).data for _ in range(3)]
        self.assertEqual(sorted(got), [b"1", b"2", b"3"])
        self.assertEqual(self.nats_client.must("STREAM.INFO.ONCE")["state"]["messages"], 3)
        self.assertEqual(self.nats_client.settle(), [])

    def test_a_bucket_is_a_table(self):
        self.make("KV_prices", ["$KV.prices.>"], max_msgs_per_subject=5, allow_rollup_hdrs=True,
                  allow_direct=True)
        self.publish("$KV.prices.apple", "3")
        self.publish("$KV.prices.pear", "", [("KV-Operation", "DEL")])
        self.assertEqual(self.consume("KV_prices", 2),
                         [(b"apple", b"3", None), (b"pear", None, [("KV-Operation", b"DEL")])])
        self.produce("KV_prices", ("apple", "4", None), ("apple", None, None))
        self.assertEqual(self.stored("KV_prices", 3)[:2], ("$KV.prices.apple", "NA=="))
        last = self.nats_client.request("$JS.API.DIRECT.GET.KV_prices.$KV.prices.apple")
        self.assertEqual(last.header("KV-Operation"), "DEL")

    def test_a_topic_becomes_a_stream(self):
        self.admin.create_topics([admin.NewTopic("logs", 1)])["logs"].result(30)
        self.produce("logs", ("a", "1", None), ("b", "2", None))
        self.make("logs", ["logs.>"], num_replicas=leatd.BROKER_COUNT,
                  metadata={"leat.adopt": "true"})
        state = self.nats_client.must("STREAM.INFO.logs")["state"]
        self.assertEqual((state["messages"], state["last_seq"]), (2, 2))
        self.assertEqual(self.publish("logs.c", "3"), 3)
        with self.assertRaisesRegex(confluent_kafka.KafkaException, "which has one partition"):
            self.admin.create_partitions([admin.NewPartitions("logs", 2)])["logs"].result(30)

    def test_a_mirror_has_the_offsets_of_its_origin(self):
        self.make("PRICES", ["prices.>"])
        self.produce("PRICES", ("prices.a", "1", [("Colour", b"blue")]), (None, "2", None),
                     ("prices.a", "3", None))
        self.nats_client.must("STREAM.MSG.DELETE.PRICES", {"seq": 1})
        self.nats_client.must("STREAM.CREATE.COPY", {"name": "COPY", "mirror": {"name": "PRICES"}})
        consumer = confluent_kafka.Consumer({**self.kafka, "group.id": "reader"})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition("COPY", 0, 0)])
        self.assertEqual([(record.offset(), record.value()) for record in consumer.consume(2, 30)],
                         [(1, b"2"), (2, b"3")])
        self.assertEqual([self.stored("COPY", seq) for seq in (2, 3)],
                         [self.stored("PRICES", seq) for seq in (2, 3)])
        self.assertEqual(self.produce("COPY", ("prices.b", "4", None)), ["INVALID_RECORD"])

    def test_both_see_the_settings(self):
        self.make("AGES", ["ages"], max_age=HOUR_MS * 10**6)
        self.assertEqual(self.settings("AGES")["retention.ms"], str(HOUR_MS))
        self.assertIn("set to 7200000", self.set("AGES", f"retention.ms={2 * HOUR_MS}"))
        config = self.nats_client.must("STREAM.INFO.AGES")["config"]
        self.assertEqual(config["max_age"], 2 * HOUR_MS * 10**6)
        self.assertEqual(self.settings("AGES")["nats.subjects"], "ages")
        self.assertEqual(json.loads(self.settings("AGES")["nats.stream"])["retention"], "limits")
        self.assertIn("max_msgs_per_subject", self.set("AGES", "cleanup.policy=compact"))

    def test_producers_keep_the_limits(self):
        self.make("FULL", ["full.>"], max_msg_size=8, max_msgs=4, discard="new",
                  max_msgs_per_subject=2, discard_new_per_subject=True)
        self.assertEqual(self.produce("FULL", ("full.a", "123456789", None)),
                         ["MSG_SIZE_TOO_LARGE"])
        record = ("full.a", "x", None)
        self.assertIn("INVALID_RECORD", self.produce("FULL", record, record, record))
        while self.produce("FULL", record) == [None]:
            pass
        for key in ("full.b", "full.c"):
            self.assertEqual(self.produce("FULL", (key, "x", None)), [None], key)
        self.assertEqual(self.produce("FULL", ("full.d", "x", None)), ["INVALID_RECORD"])
        self.assertEqual(self.nats_client.must("STREAM.INFO.FULL")["state"]["messages"], 4)

    def test_no_transactions(self):
        self.make("PLAIN", ["plain"])
        producer = confluent_kafka.Producer({**self.kafka, "transactional.id": "t"})
        producer.init_transactions(30)
        producer.begin_transaction()
        errors = []
        producer.produce("PLAIN", "x", on_delivery=lambda error, _: errors.append(error.name()))
        producer.flush(30)
        self.assertEqual(errors, ["INVALID_RECORD"])
        producer.abort_transaction(30)


if __name__ == "__main__":
    unittest.main()
