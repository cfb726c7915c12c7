"""The bytes that are fetched are the bytes that were produced, and what is wrong is refused."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import struct
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import measure
from lib import raw

NONE, CORRUPT, TOO_LARGE, UNSUPPORTED_CODEC = 0, 2, 10, 76
OUT_OF_RANGE, UNKNOWN_TOPIC, INVALID_RECORD, OUT_OF_ORDER = 1, 3, 87, 45
INVALID_TIMESTAMP, INVALID_CONFIG, INVALID_REQUEST, REBOOTSTRAP_REQUIRED = 32, 40, 42, 129
HOUR_MS = 3600000


def now_ms():
    return int(time.time() * 1000)


def records(count, size=20, start=0):
    return [(b"k%d" % i, b"v%d" % i + b"." * size, [(b"h", b"x"), (b"h", None)])
            for i in range(start, start + count)]


class ExactTest(case.ServerCase):

    def stored(self, client, topic, offset=0):
        code, _, data = client.fetch(topic, 0, offset)
        self.assertEqual(code, NONE)
        return list(batch.split(data))

    def assert_same(self, client, topic, sent):
        """sent: batches in order."""
        got = []
        offset = 0
        while len(got) < len(sent):
            more = self.stored(client, topic, offset)
            self.assertTrue(more, f"nothing at {offset}")
            got += more
            offset = got[-1].offset + got[-1].last_delta + 1
        self.assertEqual(len(got), len(sent))
        expected = 0
        for mine, theirs in zip(map(batch.Batch, sent), got):
            self.assertEqual(theirs.offset, expected)
            self.assertEqual(theirs.sent(), mine.sent())
            self.assertTrue(theirs.is_sound())
            expected += theirs.last_delta + 1

    def test_batches_are_not_touched(self):
        topic = self.make_topic()
        client = self.raw()
        sent = []
        for size in (0, 1, 100, 3000, 70000, 300000):
            for count in (1, 3):
                sent.append(batch.build(records(count, size), now_ms()))
                self.assertEqual(client.produce(topic, 0, sent[-1])[0], NONE)
        self.assert_same(client, topic, sent)
        self.server.restart()
        self.assert_same(self.raw(), topic, sent)
        self.server.restart(kill=True)
        self.assert_same(self.raw(), topic, sent)

    def test_compressed_batches_are_not_opened(self):
        topic = self.make_topic()
        client = self.raw()
        body = gzip.compress(b"".join(batch.record(i, b"k", b"v" * 50) for i in range(40)), 1)
        body += gzip.compress(b"")  # an unusual, legal tail that no encoder would write again
        sent = [batch.wrap(body, 40, now_ms(), attributes=1)]
        self.assertEqual(client.produce(topic, 0, sent[0])[0], NONE)
        self.assert_same(client, topic, sent)

    def test_the_header_says_the_greatest_timestamp_of_the_records(self):
        """Whatever the client wrote there: -1 (as sarama does), too little, too much."""
        client = self.raw()
        body = b"".join(batch.record(i, b"k", b"v", (), delta) for i, delta in enumerate((0, 9, 5)))
        for attributes, packed in ((0, body), (1, gzip.compress(body))):
            topic = self.make_topic()
            for i, claim in enumerate((-20000, -1, 500 * HOUR_MS, None)):
                base = now_ms() - 10000 + i * 100
                data = batch.wrap(packed, 3, base, attributes=attributes,
                                  timestamp_max_ms=-1 if claim is None else base + claim)
                self.assertEqual(client.produce(topic, 0, data)[0], NONE)
                found = client.list_offset(topic, 0, base + 9)
                self.assertEqual(found, (NONE, base + 9, i * 3 + 1))
                stored = self.stored(client, topic, i * 3)[0]
                self.assertEqual((stored.timestamp_max_ms, stored.is_sound()), (base + 9, True))

    def test_records_before_1970(self):
        topic = self.make_topic()
        client = self.raw()
        old = -50000 * HOUR_MS
        data = batch.build(records(2), old)
        self.assertEqual(client.produce(topic, 0, data)[0], NONE)
        self.assertEqual(client.produce(topic, 0, batch.build(records(2), now_ms()))[0], NONE)
        stored = self.stored(client, topic)[0]
        self.assertEqual((stored.timestamp_ms, stored.timestamp_max_ms), (old, -1))
        self.assertEqual(client.list_offset(topic, 0, 0)[2], 2)
        self.server.restart()
        self.assertEqual(self.stored(self.raw(), topic)[0].timestamp_ms, old)

    def test_every_bad_record_is_named(self):
        client = self.raw()
        topic = self.make_topic(settings={"cleanup.policy": "compact"})
        deltas = (0, 2 * HOUR_MS, 0, 3 * HOUR_MS, 0)
        body = b"".join(batch.record(i, b"k" if i < 4 else None, b"v", (), delta)
                        for i, delta in enumerate(deltas))
        for attributes, packed in ((0, body), (1, gzip.compress(body))):
            data = batch.wrap(packed, 5, now_ms(), attributes=attributes)
            reader = client.call(raw.PRODUCE, 8, client.produce_body(topic, 0, data))
            reader.take("i")
            reader.string()
            self.assertEqual(reader.take("iih"), (1, 0, INVALID_TIMESTAMP))
            reader.take("qqq")
            errors = reader.array(lambda: (reader.take("i"), reader.string()))
            self.assertEqual([index for index, _ in errors], [1, 3, 4])
            self.assertIn("timestamp", errors[1][1])
            self.assertIn("key", errors[2][1])

    def test_a_batch_that_grows_too_large_is_refused(self):
        topic = self.make_topic(settings={"compression.type": "uncompressed"})
        client = self.raw()
        body = gzip.compress(batch.record(0, None, bytes(5000000)))
        data = batch.wrap(body, 1, now_ms(), attributes=1)
        self.assertEqual(client.produce(topic, 0, data)[0], TOO_LARGE)

    def test_many_batches_that_must_be_opened(self):
        """What waits for a helper costs the same however much waits."""
        partitions, rounds = 500, 30
        topic = self.make_topic(partitions)
        body = gzip.compress(b"".join(batch.record(i, b"k", b"v") for i in range(10)))
        data = batch.wrap(body, 10, now_ms(), attributes=1, timestamp_max_ms=-1)
        parts = [struct.pack(">ii", i, len(data)) + data for i in range(partitions)]
        request = (raw.string(None) + struct.pack(">hi", -1, 30000)
                   + raw.array([raw.string(topic) + raw.array(parts)]))
        clients = [self.raw() for _ in range(rounds)]
        before = self.server.cpu_s()
        for client in clients:
            client.send(raw.PRODUCE, 7, request)
        for client in clients:
            client.receive()
        measure.below(self.server.cpu_s() - before, 2 * case.SLOWER, "CPU seconds")
        self.assertEqual(clients[0].list_offset(topic, partitions - 1, raw.LATEST)[2], rounds * 10)

    def test_answers_come_in_the_order_of_requests(self):
        topic = self.make_topic(4)
        client = self.raw()
        sent = []
        for i in range(40):
            data = batch.build(records(1, 200, i), now_ms())
            body = client.produce_body(topic, i % 4, data)
            sent.append((client.send(raw.PRODUCE, 7, body), i // 4))
            sent.append((client.send(raw.API_VERSIONS, 0, b""), None))
        for correlation, offset in sent:
            got, reader = client.receive()
            self.assertEqual(got, correlation)
            if offset is not None:
                self.assertEqual(client.produce_answer(reader)[:2], (NONE, offset))

    def test_acks_0_gets_no_answer(self):
        topic = self.make_topic()
        client = self.raw()
        body = client.produce_body(topic, 0, batch.build(records(2), now_ms()), acks=0)
        client.send(raw.PRODUCE, 7, body)
        self.assertEqual(client.api_versions()[0], NONE)  # the next answer is already this one
        found = case.eventually(lambda: client.list_offset(topic, 0, raw.LATEST)[2] == 2, 10)
        self.assertTrue(found)

    def test_acks_0_with_an_error_closes(self):
        topic = self.make_topic()
        client = self.raw()
        bad = batch.build(records(2), now_ms(), crc=1)
        client.send(raw.PRODUCE, 7, client.produce_body(topic, 0, bad, acks=0))
        with self.assertRaises(raw.Closed):
            client.receive()

    def test_wrong_batches_are_refused(self):
        topic = self.make_topic()
        client = self.raw()
        good = batch.build(records(2), now_ms())
        cases = {
            "crc": (batch.build(records(2), now_ms(), crc=7), {CORRUPT}),
            "magic 1": (batch.build(records(2), now_ms(), magic=1), {INVALID_RECORD, CORRUPT}),
            "magic 3": (batch.build(records(2), now_ms(), magic=3), {INVALID_RECORD, CORRUPT}),
            "two batches": (good + good, {INVALID_RECORD}),
            "count": (batch.build(records(2), now_ms(), count=3), {INVALID_RECORD, CORRUPT}),
            "count 0": (batch.build(records(2), now_ms(), count=0), {INVALID_RECORD, CORRUPT}),
            "last delta": (batch.build(records(2), now_ms(), last_delta=5),
                           {INVALID_RECORD, CORRUPT}),
            "count -1": (batch.build(records(2), now_ms(), count=-1), {INVALID_RECORD}),
            "last delta -1": (batch.build(records(2), now_ms(), last_delta=-1), {INVALID_RECORD}),
            "count -1, crc": (batch.build(records(2), now_ms(), count=-1, crc=7), {CORRUPT}),
            "control": (batch.build(records(1), now_ms(), attributes=32), {INVALID_RECORD}),
            "delivered": (batch.build(records(1), now_ms(), attributes=0x4000), {INVALID_RECORD}),
            "codec 7": (batch.build(records(1), now_ms(), attributes=7),
                        {INVALID_RECORD, CORRUPT, UNSUPPORTED_CODEC}),
            "cut": (good[:-5], {CORRUPT, INVALID_RECORD}),
            "tiny": (good[:20], {CORRUPT, INVALID_RECORD}),
            "empty": (b"", {CORRUPT, INVALID_RECORD}),
            "size -1": (batch.build(records(2), now_ms(), size=-1), {CORRUPT, INVALID_RECORD}),
            "size max": (batch.build(records(2), now_ms(), size=2**31 - 1),
                         {CORRUPT, INVALID_RECORD}),
            "too large": (batch.build(records(1, 1100000), now_ms()), {TOO_LARGE}),
        }
        for what, (data, codes) in cases.items():
            with self.subTest(what):
                self.assertIn(client.produce(topic, 0, data)[0], codes)
        self.assertEqual(client.list_offset(topic, 0, raw.LATEST)[2], 0)
        self.assertEqual(client.produce(topic, 0, good)[:2], (NONE, 0))

    def test_bytes_behind_a_batch_are_not_kept(self):
        """Kafka cuts off what is too short to be another batch."""
        topic = self.make_topic()
        client = self.raw()
        sent = [batch.build(records(2, start=i), now_ms()) for i in (0, 2)]
        for one in sent:
            self.assertEqual(client.produce(topic, 0, one + b"12345")[0], NONE)
        self.assert_same(client, topic, sent)
        _, _, data = client.fetch(topic, 0, 0)
        self.assertEqual(len(data), sum(map(len, sent)))

    def test_zstd_needs_a_new_produce(self):
        topic = self.make_topic()
        data = batch.wrap(b"not looked into", 1, now_ms(), attributes=4)
        self.assertEqual(self.raw().produce(topic, 0, data, version=3 + 3)[0], UNSUPPORTED_CODEC)

    def test_sequences(self):
        topic = self.make_topic()
        client = self.raw()
        code, producer, epoch = client.init_producer_id()
        self.assertEqual(code, NONE)

        def send(sequence, count=2):
            data = batch.build(records(count, start=sequence), now_ms(), producer_id=producer,
                               producer_epoch=epoch, sequence=sequence)
            return client.produce(topic, 0, data)[:2]

        self.assertEqual([send(at) for at in (0, 2, 4, 6, 8, 10)],
                         [(NONE, at) for at in (0, 2, 4, 6, 8, 10)])
        self.assertEqual(send(10), (NONE, 10))
        self.assertEqual(send(2), (NONE, 2))
        self.assertEqual(send(14)[0], OUT_OF_ORDER)
        self.server.restart(kill=True)
        client = self.raw()
        self.assertEqual(send(10), (NONE, 10))
        self.assertEqual(send(12), (NONE, 12))
        self.assertEqual(client.list_offset(topic, 0, raw.LATEST)[2], 14)
        self.assertNotEqual(client.init_producer_id()[1], producer)

    def test_a_fetch_may_begin_inside_a_batch(self):
        topic = self.make_topic()
        client = self.raw()
        client.produce(topic, 0, batch.build(records(10), now_ms()))
        first = self.stored(client, topic, 7)[0]
        self.assertEqual((first.offset, first.count), (0, 10))

    def test_at_least_one_batch_whatever_the_limit(self):
        topic = self.make_topic()
        client = self.raw()
        sent = batch.build(records(1, 200000), now_ms())
        client.produce(topic, 0, sent)
        client.produce(topic, 0, sent)
        _, _, data = client.fetch(topic, 0, 0, size=1000)
        self.assertEqual([each.sent() for each in batch.split(data)], [batch.Batch(sent).sent()])

    def test_offsets_out_of_range(self):
        topic = self.make_topic()
        client = self.raw()
        client.produce(topic, 0, batch.build(records(3), now_ms()))
        self.assertEqual(client.fetch(topic, 0, 4)[0], OUT_OF_RANGE)
        self.assertEqual(client.fetch(topic, 0, -1)[0], OUT_OF_RANGE)
        self.assertEqual(client.fetch(topic, 0, 3, wait_ms=0), (NONE, 3, b""))
        self.assertEqual(client.fetch(topic, 9, 0)[0], UNKNOWN_TOPIC)

    def test_unknown_version_of_api_versions(self):
        client = self.raw()
        client.correlation += 1
        body = struct.pack(">hhi", raw.API_VERSIONS, 99, client.correlation)
        body += raw.string("x") + b"\0\1\1\0"
        client.socket.sendall(struct.pack(">i", len(body)) + body)
        _, reader = client.receive()
        self.assertEqual(reader.take("h"), 35)
        keys = [key for key, _, _ in reader.array(lambda: reader.take("hhh"))]
        self.assertEqual(keys, [raw.API_VERSIONS])
        self.assertEqual(client.api_versions()[0], NONE)

    def test_versions_are_those_of_the_table(self):
        code, ranges = self.raw().api_versions()
        self.assertEqual(code, NONE)
        self.assertEqual(ranges[raw.PRODUCE], (0, 13))
        self.assertEqual(ranges[raw.FETCH], (4, 18))
        self.assertEqual(ranges[raw.LIST_OFFSETS], (1, 11))
        self.assertEqual(ranges[raw.METADATA], (0, 13))
        self.assertEqual(ranges[raw.API_VERSIONS], (0, 5))

    def test_a_client_that_expects_another_node_is_sent_back(self):
        with api.Client(self.server.port) as client:
            def ask(**fields):
                answer = client.ask("ApiVersions", client_software_name="t",
                                    client_software_version="1", **fields)
                self.assertEqual(bool(answer["api_keys"]), answer["error_code"] == NONE)
                return answer["error_code"]

            known = client.ask("Metadata", topics=[])
            cluster = known["cluster_id"]
            node, = (each["node_id"] for each in known["brokers"]
                     if each["port"] == self.server.port)
            self.assertEqual((ask(), ask(cluster_id=cluster, node_id=node)), (NONE, NONE))
            self.assertEqual(ask(cluster_id=cluster, node_id=node + 1), REBOOTSTRAP_REQUIRED)
            self.assertEqual(ask(cluster_id="other", node_id=node), REBOOTSTRAP_REQUIRED)
            self.assertEqual((ask(cluster_id=cluster), ask(node_id=node)), (INVALID_REQUEST,) * 2)

    def test_the_limit_on_a_decompressed_record(self):
        limit = "max.decompressed.message.bytes"
        client, topic = self.raw(), self.make_topic(settings={limit: "500"})

        def produce(size, codec=1):
            """The record has 7 bytes besides its value and its length."""
            body = batch.record(0, None, b"") + batch.record(1, None, b"x" * (size - 7))
            data = batch.wrap(gzip.compress(body) if codec else body, 2, now_ms(), attributes=codec)
            return client.produce(topic, 0, data)[:2]

        self.assertEqual(produce(500), (NONE, 0))
        self.assertEqual(produce(501)[0], INVALID_RECORD)
        self.assertEqual(produce(501, codec=0), (NONE, 2))
        self.assertEqual(client.alter_topic(topic, limit, None, 1)[0], NONE)
        self.assertEqual(produce(501), (NONE, 4))

    def test_a_description_of_several_turns_keeps_its_order(self):
        topic = self.make_topic()
        keys = [["segment.ms"], ["retention.ms"], ["cleanup.policy"], *[[]] * 12] * 40
        with api.Client(self.server.port) as client:  # a cluster limits the repetitions of a name
            results = client.ask("DescribeConfigs", resources=[
                {"resource_type": 2, "resource_name": topic if each else f"absent-{index}",
                 "configuration_keys": each} for index, each in enumerate(keys)])["results"]
        self.assertEqual([[one["name"] for one in each["configs"]] for each in results], keys)

    def test_settings_are_described_as_by_kafka(self):
        topic = self.make_topic(settings={"remote.copy.lag.ms": "5", "segment.ms": "9000"})
        with api.Client(self.server.port) as client:
            self.assertEqual(client.alter_topic(topic, "no.such", "1"),
                             (INVALID_CONFIG, "Unknown topic config name: no.such"))
            found, = client.ask("DescribeConfigs", include_synonyms=True, resources=[
                {"resource_type": 2, "resource_name": topic}])["results"]
            synonyms = {each["name"]: [(one["name"], one["value"]) for one in each["synonyms"]]
                        for each in found["configs"]}
            self.assertEqual(synonyms["retention.ms"], [])
            self.assertEqual(synonyms["segment.ms"], [("segment.ms", "9000")])
            self.assertEqual(synonyms["retention.bytes"], [("log.retention.bytes", "-1")])
            self.assertEqual(synonyms["remote.copy.lag.ms"][0], ("remote.copy.lag.ms", "5"))


if __name__ == "__main__":
    unittest.main()
