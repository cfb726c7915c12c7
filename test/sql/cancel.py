"""Cancelled queries release their threads and do not delay a stop."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import unittest

from lib import batch
from lib import case
from lib import sql

THREADS = 3
LARGE = "printf('%.*c', 4000000, 'a')"


def one_row(term, source):
    """Evaluates the term 60,000 times in one row, so SQLite passes no loop meanwhile."""
    column = "+".join([term] * 100)
    return f"SELECT {','.join([column] * 600)} FROM {source}"


class CancelTest(sql.SqlCase):
    memory = "2g"

    def begin(self, query):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60 * case.SLOWER)
        self.addCleanup(client.close)
        client.request("POST", "/api/v1/sql", json.dumps({"sql": query}))
        return client

    def await_work(self, seconds):
        """Waits until the server has used this much more processor time."""
        end = self.server.cpu_s() + seconds
        self.assertTrue(case.eventually(lambda: self.server.cpu_s() >= end, 60 * case.SLOWER))

    def test_a_cancelled_query_releases_its_thread(self):
        query = one_row("length(x)", f"(SELECT {LARGE} AS x LIMIT 1)")
        clients = [self.begin(query) for _ in range(THREADS)]
        self.await_work(2)
        for client in clients:
            client.close()
        self.assertEqual(self.rows("SELECT 1 AS a"), [{"a": 1}])

    def test_a_stop_does_not_wait_for_a_query(self):
        topic = self.make_topic(1)
        self.assertEqual(self.raw().produce(topic, 0, batch.build([(None, b"v", ())], 1))[0], 0)
        # Comparisons of aggregates neither allocate nor read, so nothing interrupts them.
        client = self.begin(one_row("(max(x)=min(x))",
                                    "(SELECT printf('%.*c', 30000000, 'a') AS x LIMIT 1)"))
        self.await_work(2)
        self.assertEqual(self.server.stop(), 0)
        self.assertIn("stopped", self.server.tail())
        self.assertIn(b"The query was cancelled.", client.getresponse().read())
        self.server.start()
        self.assertEqual(self.rows(f'SELECT _value FROM "{topic}"'), [{"_value": "v"}])


if __name__ == "__main__":
    unittest.main()
