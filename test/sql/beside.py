"""A producer's latency while queries read the log: queries use only idle CPU time."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import socket
import statistics
import time
import unittest

from lib import batch
from lib import case
from lib import measure
from lib import sql

QUERIES = 3
# reads the topic repeatedly and never returns a row
ENDLESS = ("WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n) SELECT sum((SELECT count(*) "
           "FROM old WHERE _offset >= i % 9 AND _value LIKE '%nothing%')) AS sum FROM n")


class BesideTest(sql.SqlCase):
    """Phases with and without queries alternate, so that other load on the machine affects both."""

    kafka = "log.retention.ms: -1"  # The records have old timestamps.

    def ask(self):
        """Starts a query that runs until its connection is closed."""
        body = json.dumps({"sql": ENDLESS})
        client = socket.create_connection(("127.0.0.1", self.http_port))
        self.addCleanup(client.close)
        client.sendall(f"POST /api/v1/sql HTTP/1.1\r\nHost: localhost:{self.http_port}\r\n"
                       f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        return client

    def threads(self):
        """Returns {thread name: [(nice value, CPU time in ticks)]}."""
        found = {}
        for task in pathlib.Path(f"/proc/{self.server.process.pid}/task").iterdir():
            fields = (task / "stat").read_text().rpartition(")")[2].split()
            found.setdefault((task / "comm").read_text().strip(), []).append(
                (int(fields[16]), int(fields[11]) + int(fields[12])))
        return found

    def work(self):
        """Returns the CPU time of the query threads."""
        return sum(ticks for _, ticks in self.threads().get("query", ()))

    def latencies(self, client, count=25):
        """Returns the latency of each produce request in milliseconds."""
        data = batch.build([(None, b"x" * 100, ())], 1700000000000)
        found = []
        for _ in range(count):
            start = time.monotonic()
            self.assertEqual(client.produce("new", 0, data)[0], 0)
            found.append((time.monotonic() - start) * 1000)
        return found

    def test_a_producer_does_not_wait_for_queries(self):
        self.make_topic(1, name="old")
        self.make_topic(1, name="new")
        client = self.raw()
        data = batch.build([(None, b"some words " * 20, ())] * 1000, 1700000000000)
        for _ in range(5):
            self.assertEqual(client.produce("old", 0, data)[0], 0)
        self.latencies(client)
        alone, beside = [], []
        for _ in range(2):
            alone += self.latencies(client)
            queries = [self.ask() for _ in range(QUERIES)]
            before = self.work()
            self.assertTrue(case.eventually(lambda: self.work() > before, 60 * case.SLOWER))
            beside += self.latencies(client)
            for query in queries:
                query.close()
        threads = self.threads()
        own = min(nice for name, each in threads.items() if name != "query" for nice, _ in each)
        self.assertEqual({nice for nice, _ in threads["query"]}, {min(own + 10, 19)})
        median, most = statistics.median(beside), 4 * statistics.median(alone) + 10 * case.SLOWER
        measure.below(median, most, f"alone: {sorted(alone)}, beside: {sorted(beside)}")


if __name__ == "__main__":
    unittest.main()
