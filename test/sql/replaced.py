"""A table loses no key whose record is replaced and removed while a query reads it."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import random
import threading
import unittest
from concurrent import futures

import continuous

from lib import batch
from lib import case
from lib import jetstream
from lib import sql

TIMEOUT_S = continuous.TIMEOUT_S
COUNT = 400
PADDING = "x" * 100_000  # The rows exceed the buffers of a socket, so the query waits for them.


def value(version):
    return json.dumps({"v": version, "padding": PADDING}).encode()


class BucketCase(continuous.ContinuousCase):
    def make_bucket(self, name):
        client = jetstream.Client(self.server.nats_port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        client.must(f"STREAM.CREATE.KV_{name}", {
            "name": f"KV_{name}", "subjects": [f"$KV.{name}.>"], "max_msgs_per_subject": 1})
        return client

    def put(self, client, name, keys):
        for at in range(0, len(keys), 1000):
            answers = client.burst([(f"$KV.{name}.{key}", b'{"id": %d}' % key, [])
                                    for key in keys[at:at + 1000]])
            self.assertNotIn(b"error", b"".join(answers))


class ReplacedTest(BucketCase):
    kafka = continuous.ContinuousCase.kafka + ", log.cleaner.backoff.ms: 50"

    def begin(self, query):
        """Returns the response once the query has its range of offsets."""
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        self.addCleanup(client.close)
        client.request("POST", "/api/v1/sql", json.dumps({"sql": query}))
        return client.getresponse()

    def await_removal(self, topic, offset):
        query = f"SELECT _offset FROM {topic} WHERE _offset = {offset}"
        case.eventually(lambda: not self.rows(query), TIMEOUT_S)

    def append(self, key, version):
        with self.raw() as client:
            built = batch.build([(b"%d" % key, value(version), ())], 1000)
            case.eventually(lambda: client.produce("prices", 0, built)[0] == 0, TIMEOUT_S)

    def test_compaction(self):
        self.make_topic(1, {"cleanup.policy": "compact", "segment.bytes": "1048576",
                            "min.cleanable.dirty.ratio": "0"}, name="prices")
        for key in range(COUNT):
            self.append(key, 1)
        table = self.begin("SELECT _key, v, padding FROM LATEST(prices)")
        log = self.begin("SELECT _key, v, padding FROM prices")
        for key in range(COUNT - 1, COUNT + 30):  # The new keys close the segment.
            self.append(key, 2)
        self.await_removal("prices", COUNT - 1)
        answer = sql.Answer(table)
        self.assertRegex(str(answer.error), "min.compaction.lag.ms", len(answer.rows))
        answer = sql.Answer(log)  # Like a consumer, it gets the records that are left.
        self.assertEqual((answer.error, len(answer.rows)), (None, COUNT - 1))
        self.assertEqual(len(self.rows("SELECT _key FROM LATEST(prices)")), COUNT + 30)

    def test_a_bucket(self):
        client = self.make_bucket("b")
        for key in range(COUNT):
            client.request(f"$KV.b.{key}", value(1))
        table = self.begin("SELECT _key, v, padding FROM LATEST(KV_b)")
        client.request(f"$KV.b.{COUNT - 1}", value(2))
        self.await_removal("KV_b", COUNT - 1)
        answer = sql.Answer(table)
        self.assertEqual((answer.error, [row["v"] for row in answer.rows]),
                         (None, [1] * (COUNT - 1) + [2]))

    def test_a_bucket_that_is_written_all_the_time(self):
        def write():
            rng = random.Random(1)
            while not is_over.is_set():
                self.put(client, "hot", rng.sample(keys, 200))

        keys, client, is_over = range(20_000), self.make_bucket("hot"), threading.Event()
        self.put(client, "hot", keys)
        table = "LATEST(KV_hot)"
        with futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                for query in [f"SELECT id FROM {table}",
                              f"SELECT id FROM {table} ORDER BY _offset DESC",
                              f"SELECT id FROM {table} ORDER BY _timestamp DESC LIMIT 30000",
                              f"SELECT a.id FROM {table} a JOIN {table} b ON a.id = b.id"] * 3:
                    found = sorted(row["id"] for row in self.rows(query))
                    self.assertTrue(found == list(keys), f"{query}: {len(found)} rows")
            finally:
                is_over.set()
            writer.result()

    def test_a_join_on_offsets_reads_the_keys_once(self):
        self.put(self.make_bucket("probed"), "probed", range(2000))
        answer = self.sql(f"SELECT count(*) AS n FROM json_each('{[*range(100)]}') a "
                          "CROSS JOIN LATEST(KV_probed) b ON b._offset = a.value", stats=True)
        self.assertEqual(answer.rows, [{"n": 100}])
        self.assertLess(answer.end["records"], 2 * 2000)


class FullTest(BucketCase):
    memory = "32mib"

    def test_keys_that_do_not_fit_are_sorted(self):
        self.put(self.make_bucket("many"), "many", [*range(120_000), *range(100)])
        answer = self.sql("SELECT count(*) AS n FROM LATEST(KV_many)", stats=True)
        self.assertEqual(answer.rows, [{"n": 120_000}])
        self.assertIn("do not fit in memory", answer.end["note"])


if __name__ == "__main__":
    unittest.main()
