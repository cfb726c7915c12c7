"""Stored queries continue with their state, although their forms are now corrected or refused."""
# SPDX-License-Identifier: Apache-2.0
#
# "meanings.py --write LEATD_04" has written the sample. The input of its queries is deleted.
import contextlib
import json
import sys
import unittest
import unittest.mock

from lib import batch
from lib import case
from lib import leatd
from upgrade import make
from upgrade import views

SAMPLE = "1ba827e1-meanings-killed"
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


def create(server, verb):
    return {name: server.sql(f"{verb} MATERIALIZED VIEW {name} WITH (idle = 'off') AS {select}")
            for name, (select, _) in VIEWS.items()}


def feed(server, numbers):
    records = [(str(n).encode(), json.dumps({"id": n, "ts": views.START_MS + n * 1000,
                                             "o": {"k": "ab"[n % 2]}}).encode(), ())
               for n in numbers]
    with server.kafka("kate") as client:
        for topic in "orders", "prices":
            assert client.produce(topic, 0, batch.build(records, views.START_MS))[0] == 0
    case.eventually_equal(
        lambda: server.sql("SELECT DISTINCT records_in, lag, state FROM sys.queries"),
        [[numbers[-1] + 1, 0, "running"]], WAIT_S, 0.05)


def write(binary):
    with contextlib.closing(views.Server()) as server:
        with unittest.mock.patch.object(leatd, "BINARY", binary):
            server.start().leat("topic", "create", "orders", "prices", "-p", "1")
        for source in SOURCES:
            server.sql(f"CREATE SOURCE {source}")
        create(server, "CREATE")
        feed(server, range(3))
        for topic in "orders", "prices":
            server.leat("topic", "trim", topic, "--before", "3", "--yes")
        server.kill()
        make.pack(server, make.HERE / f"{SAMPLE}.tar.xz")


class MeaningsTest(unittest.TestCase):
    def test_a_stored_query_continues_and_can_be_stated_again(self):
        server = self.enterContext(contextlib.closing(views.Server()))
        make.unpack(server, SAMPLE)
        feed(server.start(), range(3, 5))
        for name, answer in create(server, "CREATE OR REPLACE").items():
            self.assertIn("keeps the meaning of version 0.4", str(answer), name)
        feed(server.restart(kill=True), range(5, 6))
        for name, (select, rows) in VIEWS.items():
            column = "n" if " AS n" in select else "id"
            case.eventually_equal(lambda n=name, c=column: server.sql(f"SELECT {c} FROM {n}"), rows,
                                  WAIT_S, 0.05)
        self.assertEqual(server.sql("SELECT count(*) FROM orders"), [[3]])
        self.assertEqual(server.sql("SELECT id FROM prices ORDER BY id"), [[3], [4], [5]])

        server.sql("CREATE OR REPLACE MATERIALIZED VIEW halves WITH (rebuild = true, "
                   f"start = 'earliest') AS {VIEWS['halves'][0]} WHERE id > 4")
        case.eventually_equal(lambda: server.sql("SELECT n FROM halves"), [[2.5]], WAIT_S, 0.05)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        write(sys.argv[2])
    else:
        unittest.main()
