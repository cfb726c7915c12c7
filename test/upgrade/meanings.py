"""Stored queries continue with their state, although their forms are now corrected or refused."""
# SPDX-License-Identifier: Apache-2.0
#
# "meanings.py --write LEATD_04 SAMPLE" has written the samples. The input of their queries is
# deleted.
import contextlib
import json
import sys
import unittest
import unittest.mock

from lib import batch
from lib import case
from lib import leatd
from lib.upgrade import make
from lib.upgrade import views

CENTURY_MS = 36500 * 86400000
WAIT_S = 60 * case.SLOWER
SOURCES = ("orders (id INTEGER, ts TIMESTAMP(6), o ROW<k STRING>, WATERMARK FOR ts AS ts)",
           "prices (id INTEGER PRIMARY KEY, ts TIMESTAMP(6), label AS to_char(id, '99'))")
# name: (SELECT, its rows after six records)
VIEWS = {
    "lossy": ("SELECT id / 100 AS _key, id FROM prices WHERE id = 5", [[5]]),
    "folded": ("SELECT id % 2 AS _key, count(*) AS n FROM orders WHERE id < 2 GROUP BY id",
               [[1], [1]]),
    "closing": ("SELECT id FROM orders EMIT ON WINDOW CLOSE", [[n] for n in range(6)]),
    "best": ("SELECT sum(id) AS n FROM TUMBLE(orders, ts, INTERVAL '2' SECOND) "
             "GROUP BY window_start ORDER BY n DESC LIMIT 1", [[5]]),
    "paths": ("SELECT count(*) AS n FROM orders GROUP BY o.k", [[3], [3]]),
    "halves": ("SELECT sum(coalesce(id, 0.5) / 2) AS n FROM prices", [[6]]),
}
TUMBLE = "TUMBLE(%s, ts, INTERVAL '2' SECOND%s)"
INTEGERS, MICROS = TUMBLE % ("counts", ""), TUMBLE % ("orders", "")
MOVED = TUMBLE % ("counts", ", INTERVAL '2' SECOND")
BEST = "SELECT sum(id) AS n FROM %s GROUP BY window_start, id %% 2 ORDER BY n DESC LIMIT 1"
DISTINCT = "SELECT DISTINCT count(*) AS n FROM %s GROUP BY window_start"
RANK = "SELECT rank() OVER (ORDER BY sum(id)) AS n FROM %s GROUP BY window_start, id %% 2"
# Version 0.4 applied LIMIT, DISTINCT and OVER to each window or to all, depending on the input.
SCOPES = {
    "best_of_each": (BEST % INTEGERS, [[1], [3]]),
    "best_of_all": (BEST % MICROS, [[3]]),
    "best_of_moved": (BEST % MOVED, [[3]]),
    "distinct_in_each": (DISTINCT % INTEGERS, [[2], [2]]),
    "distinct_in_all": (DISTINCT % MICROS, [[2]]),
    "rank_in_each": (RANK % INTEGERS, [[1], [1], [2], [2]]),
    "rank_in_all": (RANK % MICROS, [[1], [2], [3], [4]]),
    "merged": ("SELECT id % 2 AS _key, id AS n FROM prices", [[4], [5]]),
    "unwaited": ("SELECT id AS n FROM (SELECT id, row_number() OVER (PARTITION BY id % 2 ORDER BY "
                 "_offset) AS r FROM orders) WHERE r = 1 EMIT ON WINDOW CLOSE", [[0], [1]]),
}
SAMPLES = {"1ba827e1-meanings-killed": (SOURCES, VIEWS),
           "1ba827e1-scopes-killed": (
               (*SOURCES, "counts (id INTEGER, ts INTEGER, WATERMARK FOR ts AS ts)"), SCOPES)}


def topics_of(sample):
    return [source.split()[0] for source in SAMPLES[sample][0]]


def create(server, sample, verb):
    return {name: server.sql(f"{verb} MATERIALIZED VIEW {name} WITH (idle = 'off') AS {select}")
            for name, (select, _) in SAMPLES[sample][1].items()}


def feed(server, sample, numbers):
    records = [(str(n).encode(), json.dumps({"id": n, "ts": views.START_MS + n * 1000,
                                             "o": {"k": "ab"[n % 2]}}).encode(), ())
               for n in numbers]
    with server.kafka("kate") as client:
        for topic in topics_of(sample):
            assert client.produce(topic, 0, batch.build(records, views.START_MS))[0] == 0
    case.eventually_equal(
        lambda: server.sql("SELECT DISTINCT records_in, lag, state FROM sys.queries"),
        [[numbers[-1] + 1, 0, "running"]], WAIT_S, 0.05)


def write(binary, sample):
    with contextlib.closing(views.Server()) as server:
        with unittest.mock.patch.object(leatd, "BINARY", binary):
            server.start().leat("topic", "create", *topics_of(sample), "-p", "1")
        for source in SAMPLES[sample][0]:
            server.sql(f"CREATE SOURCE {source}")
        create(server, sample, "CREATE")
        feed(server, sample, range(3))
        for topic in topics_of(sample):
            server.leat("topic", "trim", topic, "--before", "3", "--yes")
        server.kill()
        make.pack(server, make.FOLDER / f"{sample}.tar.xz")


class MeaningsTest(unittest.TestCase):
    def resume(self, sample):
        """Returns the server, and the names of the views that report their old meaning."""
        server = self.enterContext(contextlib.closing(views.Server()))
        make.unpack(server, sample)
        feed(server.start(), sample, range(3, 5))
        kept = [name for name, answer in create(server, sample, "CREATE OR REPLACE").items()
                if "keeps the meaning of version 0.4" in str(answer)]
        feed(server.restart(kill=True), sample, range(5, 6))
        for name, (select, rows) in SAMPLES[sample][1].items():
            query = f"SELECT {'n' if ' AS n' in select else 'id'} FROM {name} ORDER BY 1"
            case.eventually_equal(lambda q=query: (q, server.sql(q)), (query, rows), WAIT_S, 0.05)
        return server, kept

    def test_windows_keep_their_scope(self):
        _, kept = self.resume("1ba827e1-scopes-killed")
        self.assertEqual(kept, [name for name in SCOPES if not name.endswith("_each")])

    def test_a_stored_keyed_source_loses_the_default_retention(self):
        server = self.enterContext(contextlib.closing(views.Server()))
        server.config = server.config.replace("log.retention.ms: -1",
                                              f"log.retention.ms: {CENTURY_MS}")
        make.unpack(server, "1ba827e1-meanings-killed")
        with server.start().kafka("kate") as client:
            case.eventually_equal(lambda: [client.describe_topic(topic)["retention.ms"]
                                           for topic in ("orders", "prices")],
                                  [str(CENTURY_MS), "-1"], WAIT_S, 0.05)

    def test_a_stored_query_continues_and_can_be_stated_again(self):
        server, kept = self.resume("1ba827e1-meanings-killed")
        self.assertEqual(kept, list(VIEWS))
        self.assertEqual(server.sql("SELECT count(*) FROM orders"), [[3]])
        self.assertEqual(server.sql("SELECT id FROM prices ORDER BY id"), [[3], [4], [5]])

        server.sql("CREATE OR REPLACE MATERIALIZED VIEW halves WITH (rebuild = true, "
                   f"start = 'earliest') AS {VIEWS['halves'][0]} WHERE id > 4")
        case.eventually_equal(lambda: server.sql("SELECT n FROM halves"), [[2.5]], WAIT_S, 0.05)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        write(*sys.argv[2:])
    else:
        unittest.main()
