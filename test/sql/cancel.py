"""Cancelled queries release their threads and do not delay a stop."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import unittest

from lib import batch
from lib import case
from lib import leatd
from lib import sql

THREADS = 3
COLUMNS = 2000
CANCELLED = {"@error": {"message": "The query was cancelled."}}


def long_row(term, count):
    """Each column of the second row sums `count` terms, which SQLite evaluates without a loop."""
    column = "+".join([term] * count)
    return (f"SELECT 0 AS a{',0' * (COLUMNS - 1)} UNION ALL SELECT {','.join([column] * COLUMNS)}"
            " FROM (SELECT printf('%.*c', 10000000, 'a') AS x LIMIT 1)")


class CancelTest(sql.SqlCase):
    memory = "2g"

    def begin(self, query):
        """Returns the connection and the response of a query that has sent its first row."""
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60 * case.SLOWER)
        self.addCleanup(client.close)
        client.request("POST", "/api/v1/sql", json.dumps({"sql": query}))
        response = client.getresponse()
        self.addCleanup(response.close)
        self.assertEqual(json.loads(response.readline())["a"], 0)
        return client, response

    def await_work(self, seconds):
        """Waits until the server has used this much more processor time."""
        end = self.server.cpu_s() + seconds
        self.assertTrue(case.eventually(lambda: self.server.cpu_s() >= end, 60 * case.SLOWER))

    def test_a_cancelled_query_releases_its_thread(self):
        # Longer sums use more registers, whose copies of x would exhaust the memory.
        clients = [self.begin(long_row("length(x)", 4))[0] for _ in range(THREADS)]
        self.await_work(0.3)
        for client in clients:
            client.close()
        self.assertEqual(self.rows("SELECT 1 AS a"), [{"a": 1}])

    def test_an_answer_that_a_stop_cancels_ends_with_the_error(self):
        _, response = self.begin("WITH RECURSIVE n(a) AS (SELECT 0 UNION ALL SELECT a + 1 FROM n) "
                                 "SELECT a FROM n WHERE a = 0")
        self.assertEqual(self.server.stop(), 0)
        self.assertEqual(json.loads(response.read()), CANCELLED)

    def test_a_stop_does_not_wait_for_a_query(self):
        topic = self.make_topic(1)
        self.assertEqual(self.raw().produce(topic, 0, batch.build([(None, b"v", ())], 1))[0], 0)
        # Comparisons of aggregates neither allocate nor read, so nothing interrupts them.
        # ThreadSanitizer slows them down, and would need minutes to plan 25 for each column.
        count = 2 if leatd.SANITIZER == "thread" else 25
        _, response = self.begin(long_row("(max(x)=min(x))", count))
        self.await_work(0.4)
        self.assertEqual(self.server.stop(), 0)
        self.assertIn("stopped", self.server.tail())
        self.assertEqual(json.loads(response.read()), CANCELLED)
        self.server.start()
        self.assertEqual(self.rows(f'SELECT _value FROM "{topic}"'), [{"_value": "v"}])


if __name__ == "__main__":
    unittest.main()
