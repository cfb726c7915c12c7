"""Tiered storage as clients see it. These tests also run on a founded cluster."""
# SPDX-License-Identifier: Apache-2.0
import time
import unittest
from unittest import mock

import confluent_kafka

from lib import batch
from lib import bucket
from lib import case
from lib import flex
from lib import jetstream
from lib import leatd
from lib import masked
from lib import share
from lib import sql
from lib import tiered
from lib import transactional

INVALID_CONFIG, GROUP = 40, 32


class TieringTest(sql.SqlCase):
    cores = 2
    kafka = "log.cleaner.backoff.ms: 200"

    @classmethod
    def setUpClass(cls):
        cls.bucket = cls.enterClassContext(bucket.Bucket())
        cls.settings = cls.bucket.config()
        super().setUpClass()

    def log(self, **settings):
        settings = {name.replace("_", "."): str(value) for name, value in settings.items()}
        log = tiered.Log(self.make_topic(1, tiered.SETTINGS | settings), self.server.port)
        # In a cluster, the new leader first looks into the bucket.
        case.eventually_equal(lambda: log.offset(tiered.LATEST), 0, tiered.WAIT_S)
        return log

    def keys(self, log):
        with flex.Client(self.server.port) as client:
            text = bucket.id_text(client.topic_id(log.name).bytes)
        return lambda: [key for key in list(self.bucket.objects) if text in key]

    def alter(self, log, name, value):
        return self.raw().alter_topic(log.name, name, value)

    def test_every_reader_gets_the_records_in_the_bucket(self):
        log = self.log()
        self.assertEqual(log.offset(tiered.LAST_COPIED), -1)
        self.assertEqual(log.offset(tiered.FIRST_UNCOPIED), 0)
        log.fill(4)
        local = log.wait_tiered()
        log.check()
        self.assertEqual([log.offset(each) for each in (tiered.LAST_COPIED, tiered.FIRST_UNCOPIED)],
                         [local - 1, local])
        for number in (0, 7, 8, 22):
            case.eventually_equal(lambda number=number: log.offset(tiered.BEGAN_MS + number + 1),
                                  number + number % 2, tiered.WAIT_S)
        case.eventually_equal(lambda: log.offset(tiered.NEWEST), 22, tiered.WAIT_S)
        self.assertEqual(self.rows(f'SELECT count(*) AS n, sum(number) AS s FROM "{log.name}" '
                                   "WHERE _key = 'small'"), [{"n": 12, "s": sum(range(0, 24, 2))}])

        self.assertEqual(
            self.raw().alter_setting(GROUP, "sharers", "share.auto.offset.reset", "earliest")[0], 0)
        with flex.Client(self.server.port) as client:
            member = share.Member(self, "sharers", "one", client.topic_id(log.name))
        member.heartbeat(0, [log.name])
        records = case.eventually(lambda: member.fetch(count=1)["records"], tiered.WAIT_S)
        self.assertIn(tiered.MARKER, records[0][2])

    def test_transactions_span_objects(self):
        log = self.log()
        kept, dropped = (transactional.Producer(self.raw(), name, 1) for name in "ab")
        for producer in (kept, dropped):
            case.eventually(lambda each=producer: each.add({log.name: [0]})[log.name, 0] == 0,
                            tiered.WAIT_S)
        for _ in range(2):
            self.assertEqual([each.produce(log.name) for each in (kept, dropped)], [0, 0])
            log.fill(1)
        self.assertEqual(log.offset(tiered.LAST_COPIED), -1)
        self.assertEqual((kept.end(True), dropped.end(False)), (0, 0))
        log.fill(2)
        log.wait_tiered()
        consumer = confluent_kafka.Consumer(
            case.connect(self.server.address) | {"group.id": "g", "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition(log.name, 0, 0)])
        offsets = []

        def has_all():
            offsets.extend(each.offset() for each in consumer.consume(100, 0.1))
            return max(log.sent) in offsets
        case.eventually(has_all, tiered.WAIT_S)
        self.assertEqual(offsets, sorted([0, 8, *log.sent]))

    def test_trims_and_retention_delete_objects_and_so_does_the_deletion(self):
        log = self.log()
        keys = self.keys(log)
        log.fill(6)
        log.wait_tiered()

        def ends():
            return sorted(int(key.split("/")[-1][:20]) for key in keys() if key.endswith(".v2"))
        first, second, *_ = ends()
        self.assertEqual(self.raw().delete_records(log.name, 0, first + 1), (first + 1, 0))
        case.eventually(lambda: ends()[0] == second, tiered.WAIT_S, what=keys)
        log.check(first + 1)

        self.assertEqual(self.alter(log, "retention.bytes", "2500000")[0], 0)
        case.eventually(lambda: len(ends()) == 2, tiered.WAIT_S, what=keys)
        log.check(ends()[0] - 6)
        self.assertEqual(self.alter(log, "retention.ms", "1000")[0], 0)
        case.eventually(lambda: not ends(), tiered.WAIT_S, what=keys)
        self.assertEqual(self.raw().delete_topic(log.name), 0)
        case.eventually(lambda: not keys(), tiered.WAIT_S, what=keys)

    def test_an_idle_segment_leaves_and_disabling_needs_consent(self):
        log = self.log(local_retention_ms=1, local_retention_bytes=-2)
        log.append(batch.build([(None, b"one", ())], tiered.BEGAN_MS))
        case.eventually_equal(lambda: log.offset(tiered.EARLIEST_LOCAL), 1, tiered.WAIT_S)
        self.assertEqual(self.alter(log, "local.retention.ms", "-2")[0], 0)
        self.assertEqual(self.alter(log, "remote.log.copy.disable", "true")[0], 0)
        log.append(batch.build([(None, b"two", ())], tiered.BEGAN_MS))
        log.check()
        code, message = self.alter(log, "remote.storage.enable", "false")
        self.assertEqual(code, INVALID_CONFIG)
        self.assertIn("remote.log.delete.on.disable", message)
        self.assertEqual(self.alter(log, "remote.log.delete.on.disable", "true")[0], 0)
        self.assertEqual(self.alter(log, "remote.storage.enable", "false")[0], 0)
        log.check(1)

    def test_a_record_that_compaction_has_removed_stays_removed(self):
        def change(*pairs):
            for pair in pairs:
                self.assertEqual(self.alter(log, *pair.split("="))[0], 0, pair)

        def append(key, value):
            return log.append(batch.build([(key, value, ())], int(time.time() * 1000)))

        def has_secret():
            with log.client() as client:
                records = case.eventually(lambda: log.fetch(0, client)["records"], tiered.WAIT_S)
            return b"secret" in records

        def warning():
            return tiered.warning(self.http_port)

        log = self.log(segment_ms=1000, local_retention_bytes=-2)
        keys = self.keys(log)
        kept = append(b"kept", b"first")
        last = append(b"gone", b"secret")
        case.eventually_equal(lambda: log.offset(tiered.LAST_COPIED), last, tiered.WAIT_S)
        old = {key for key in keys() if key.endswith(".v2")}
        for key in old:
            self.bucket.modified[key] -= 1  # a listing has whole seconds
        change("remote.log.delete.on.disable=true", "remote.storage.enable=false",
               "min.cleanable.dirty.ratio=0")
        append(b"gone", b"secret too")  # one empty batch then spans the end of the objects
        append(b"gone", b"public")
        change("cleanup.policy=compact")
        case.eventually(lambda: append(b"tick", b"") and not has_secret(), tiered.WAIT_S, 0.3)
        change("cleanup.policy=delete", "remote.storage.enable=true", "local.retention.ms=1")
        case.eventually(lambda: "compaction has removed" in warning() or has_secret(),
                        tiered.WAIT_S)
        self.assertFalse(has_secret())
        self.assertLessEqual(old, set(keys()))

        def list_and_remove(*args, original=self.bucket.list):
            """Applies the remedy directly after a listing has counted the objects as copies."""
            response = original(*args)
            for key in old:
                if key.encode() in response[2]:
                    del self.bucket.objects[key]
            return response
        self.enterContext(mock.patch.object(self.bucket, "list", list_and_remove))
        case.eventually(lambda: (log.offset(tiered.EARLIEST_LOCAL) or 0) > last, tiered.WAIT_S,
                        what=warning)
        self.assertFalse(has_secret())
        self.assertEqual(log.read(kept, kept + 1)[kept].sent(), batch.Batch(log.sent[kept]).sent())

    def test_a_timestamp_in_the_future_does_not_keep_a_segment_on_the_disk(self):
        log = self.log(local_retention_ms=1, local_retention_bytes=-2)
        log.append(batch.build([(None, b"early", ())], int(time.time() * 1000) + 3_000_000))
        case.eventually_equal(lambda: log.offset(tiered.EARLIEST_LOCAL), 1, tiered.WAIT_S)
        log.check()

    def test_the_newest_record_is_found_after_a_trim(self):
        log = tiered.Log(self.make_topic(1), self.server.port)
        for delay_ms in (9, 1, 5, 5, 2):
            log.append(batch.build([(None, b"", ())], tiered.BEGAN_MS + delay_ms))
        self.assertEqual(log.offset(tiered.FIRST_UNCOPIED), -1)
        for start, newest in ((0, 0), (1, 2), (3, 3), (4, 4), (5, -1)):
            self.assertEqual(self.raw().delete_records(log.name, 0, start), (start, 0))
            self.assertEqual(log.offset(tiered.NEWEST), newest)

    def test_local_limits_that_cannot_apply_are_refused(self):
        for name in ("retention.ms", "retention.bytes"):
            log = self.log(local_retention_bytes=-2, **{name: 10**9})
            for value, code in ((10**9 + 1, INVALID_CONFIG), (-1, INVALID_CONFIG), (10**8, 0)):
                self.assertEqual(self.alter(log, f"local.{name}", str(value))[0], code)
            self.assertEqual(self.alter(log, "remote.log.copy.disable", "true")[0], INVALID_CONFIG)

    def test_compacted_topics_and_streams_are_refused(self):
        code, message = self.raw().create_topic(
            "compacted", 1, tiered.SETTINGS | {"cleanup.policy": "compact"})
        self.assertEqual(code, INVALID_CONFIG)
        self.assertRegex(message, "compact|cleanup.policy=delete")
        log = self.log()
        self.assertEqual(self.alter(log, "cleanup.policy", "compact")[0], INVALID_CONFIG)
        with jetstream.Client(self.server.nats_port) as client:
            client.must("STREAM.CREATE.EVENTS", {"name": "EVENTS", "subjects": ["events"]})
            error = client.api(f"STREAM.CREATE.{log.name}", {
                "name": log.name, "num_replicas": leatd.BROKER_COUNT})["error"]
        self.assertIn("tiered storage", error["description"])
        code, message = self.raw().alter_topic("EVENTS", "remote.storage.enable", "true")
        self.assertEqual(code, INVALID_CONFIG)
        self.assertIn("JetStream stream", message)


class MaskedTest(masked.MaskedCase):

    @classmethod
    def setUpClass(cls):
        cls.bucket = cls.enterClassContext(bucket.Bucket())
        cls.settings = cls.bucket.config()
        super().setUpClass()

    def test_masks_apply_to_records_in_the_bucket(self):
        self.leat("topic", "create", "people", "-c", "remote.storage.enable=true",
                  "-c", "local.retention.ms=1")
        self.leat("produce", "people", '{"name":"Ada","card":"4111"}')
        self.mask("people", "card=null")

        def read(user):
            return self.leat("consume", "people", "--exit", user=user).out
        case.eventually(lambda: read("admin") and any(
            method == "GET" and key.endswith(".v2") for method, key in list(self.bucket.requests)),
            tiered.WAIT_S, 0.3)
        self.assertEqual(("4111" in read("admin"), "4111" in read("ana"), "Ada" in read("ana")),
                         (True, False, True))


if __name__ == "__main__":
    unittest.main()
