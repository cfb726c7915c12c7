"""Long and large queries take turns, and delay no short query or subscription."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import http.client
import json
import statistics
import time
import unittest

from lib import batch
from lib import case
from lib import measure
from lib import sql

NUMBERS = "generate_series(1, 1000000000000)"
COMPUTES = f"SELECT sum(value % 7) FROM {NUMBERS}"
# It repeats a sort that is large enough to need a grant, and so never fills the disk.
SORTS = ("SELECT sum((SELECT count(*) FROM (SELECT printf('%200d', b.value + a.value) "
         f"FROM generate_series(1, 50000) b GROUP BY 1))) FROM {NUMBERS} a")
QUERIES_MAX = 64


class FairnessTest(sql.SqlCase):
    kafka = "log.retention.ms: -1"
    memory = "512m"

    def stream(self, text):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60 * case.SLOWER)
        self.addCleanup(client.close)
        client.request("POST", "/api/v1/sql", json.dumps({"sql": text}))
        response = client.getresponse()
        self.addCleanup(response.close)
        self.assertEqual(response.status, 200)
        return map(json.loads, response)

    def occupy(self, text):
        """Starts an endless query, whose first row shows that it is running."""
        self.assertEqual(next(self.stream("SELECT 0 AS n UNION ALL " + text)), {"n": 0})

    def put(self, client, topic, number):
        record = (b"k", json.dumps({"id": number}).encode(), ())
        self.assertEqual(client.produce(topic, 0, batch.build([record], 1000 + number))[0], 0)

    def test_lookups_and_subscriptions_answer_beside_eight_long_queries(self):
        self.make_topic(1, name="live")
        client = self.raw()
        self.put(client, "live", 0)
        subscribers = [self.stream("SUBSCRIBE live") for _ in range(6)]
        self.assertEqual([next(rows)["id"] for rows in subscribers], [0] * 6)
        for text in [COMPUTES, SORTS] * 4:
            self.occupy(text)
        changes, lookups = [], []
        for number in range(1, 21):
            self.put(client, "live", number)
            start = time.monotonic()
            self.assertEqual([next(rows)["id"] for rows in subscribers], [number] * 6)
            changes.append(time.monotonic() - start)
            start = time.monotonic()
            self.assertEqual(self.rows("SELECT id FROM LATEST(live) WHERE _key = 'k'"),
                             [{"id": number}])
            lookups.append(time.monotonic() - start)
        self.assertIn("id", next(self.stream("SUBSCRIBE live")))
        measure.below(statistics.median(changes), 0.1, f"changes: {sorted(changes)}")
        measure.below(statistics.median(lookups), 0.1, f"lookups: {sorted(lookups)}")

    def test_a_finite_query_ends_beside_endless_ones(self):
        for _ in range(4):
            self.occupy(COMPUTES)
        self.assertEqual(self.rows("SELECT sum(value) AS n FROM generate_series(1, 2000000)"),
                         [{"n": 2000001000000}])


class SortsTest(sql.SqlCase):
    memory = "512m"

    def test_the_largest_number_of_sorts_does_not_run_out_of_memory(self):
        text = ("SELECT count(*) AS n FROM "
                "(SELECT printf('%2000d', value) FROM generate_series(1, 10000) GROUP BY 1)")
        with concurrent.futures.ThreadPoolExecutor(QUERIES_MAX) as pool:
            for answer in pool.map(self.sql, [text] * QUERIES_MAX):
                self.assertEqual((answer.rows, answer.error), ([{"n": 10000}], None))


if __name__ == "__main__":
    unittest.main()
