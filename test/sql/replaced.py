"""A table loses no key whose record is replaced and removed while a query reads it."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import json
import random
import threading
import unittest
from concurrent import futures

from lib import batch
from lib import case
from lib import jetstream
from lib import sql
from lib.sql_cases import changing
from lib.sql_cases import continuous

TIMEOUT_S = continuous.TIMEOUT_S
COUNT = 400
PADDING = "x" * 100_000  # The rows exceed the buffers of a socket, so the query waits for them.


def value(version):
    return json.dumps({"v": version, "padding": PADDING}).encode()


class BucketCase(continuous.ContinuousCase):
    def make_bucket(self, name, **login):
        client = jetstream.Client(self.server.nats_port, timeout_s=TIMEOUT_S, **login)
        self.addCleanup(client.close)
        client.must(f"STREAM.CREATE.KV_{name}", {
            "name": f"KV_{name}", "subjects": [f"$KV.{name}.>"], "max_msgs_per_subject": 1})
        return client

    def put(self, client, name, keys, version=1):
        for at in range(0, len(keys), 1000):
            answers = client.burst([
                (f"$KV.{name}.{key}", b'{"id": %d, "v": %d}' % (key, version), [])
                for key in keys[at:at + 1000]])
            self.assertNotIn(b"error", b"".join(answers))

    def begin(self, query):
        """Returns the response once the query has its range of offsets."""
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        self.addCleanup(client.close)
        login = base64.b64encode(f"{self.user}:secret".encode()).decode()
        client.request("POST", "/api/v1/sql", json.dumps({"sql": query}),
                       {"Authorization": f"Basic {login}"} if self.user else {})
        return client.getresponse()

    def await_removal(self, topic, offset):
        query = f"SELECT _offset FROM {topic} WHERE _offset = {offset}"
        case.eventually(lambda: not self.rows(query), TIMEOUT_S)

    def replace_during(self, query, replace):
        """Returns the sorted pairs (id, v) of a query that waits for its client meanwhile."""
        response = self.begin(query)
        replace()
        answer = sql.Answer(response)
        self.assertIsNone(answer.error)
        return sorted((row["id"], row["v"]) for row in answer.rows)


class ReplacedTest(BucketCase):
    kafka = continuous.ContinuousCase.kafka + ", log.cleaner.backoff.ms: 50"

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
        for condition, count in (("= a.value", 100), (">= a.value + 1990", 55)):
            answer = self.sql(f"SELECT count(*) AS n FROM json_each('{[*range(100)]}') a "
                              f"CROSS JOIN LATEST(KV_probed) b ON b._offset {condition}",
                              stats=True)
            self.assertEqual(answer.rows, [{"n": count}], answer.text)
            self.assertLess(answer.end["records"], 2 * 2000, condition)

    def read_orders(self, name, change):
        """Each order has two subjects. The first part of the query delays the reading of keys."""
        client = self.make_bucket(name)
        self.put(client, f"{name}.placed", range(10), 1)
        self.put(client, f"{name}.paid", range(10), 2)
        self.rows(f"CREATE SOURCE KV_{name} (id INT PRIMARY KEY, v INT)")
        return self.replace_during(
            f"SELECT -1 AS id, 0 AS v, printf('%{len(PADDING)}s', '') AS padding "
            f"FROM json_each('{[*range(COUNT)]}') UNION ALL SELECT id, v, '' FROM KV_{name}",
            lambda: change(client))[COUNT:]

    def test_a_row_does_not_return_to_an_older_subject(self):
        def replace(client):
            self.put(client, "orders.paid", [3], 3)
            case.eventually(lambda: len(self.consume("KV_orders")) == 20, TIMEOUT_S)

        self.assertEqual(self.read_orders("orders", replace),
                         [(each, 3 if each == 3 else 2) for each in range(10)])

    def test_a_row_keeps_its_record_while_nothing_is_removed(self):
        found = self.read_orders("kept", lambda client: self.put(client, "kept.sent", [3], 3))
        self.assertEqual(found, [(each, 2) for each in range(10)])


class MaskedTest(BucketCase, changing.RightsCase):
    kafka = changing.RightsCase.kafka.replace("User:admin", "User:admin;User:other")

    @continuous.needs_leat
    def test_a_later_record_is_masked_too(self):
        def replace():
            client.request(f"$KV.cards.{COUNT - 1}", value(2))
            self.await_removal("KV_cards", COUNT - 1)

        def read():
            found = self.replace_during(
                "SELECT _offset AS id, v, padding FROM LATEST(KV_cards)", replace)
            self.assertEqual(found, [(offset, 0) for offset in [*range(COUNT - 1), COUNT]])

        client = self.make_bucket("cards", user="other", **{"pass": "secret"})
        for key in range(COUNT):
            client.request(f"$KV.cards.{key}", value(1))
        self.leat("mask", "create", "cards", "KV_cards", "v=const:0", "--others", "keep")
        self.leat("mask", "allow", "cards", "ana")
        self.as_ana(read)


class FullTest(BucketCase):
    """The hash tables have 4 MiB, which is enough for 98,304 keys of one table."""

    memory = "32mib"

    def test_keys_that_do_not_fit_are_on_disk(self):
        keys, client = range(120_000), self.make_bucket("many")
        self.put(client, "many", [*keys, *range(100)])
        found = self.replace_during(
            "SELECT id, v, printf('%500s', '') AS padding FROM LATEST(KV_many)",
            lambda: self.put(client, "many", keys, 2))
        self.assertTrue([key for key, _ in found] == list(keys), f"{len(found)} rows")
        self.assertEqual({version for _, version in found}, {1, 2})


if __name__ == "__main__":
    unittest.main()
