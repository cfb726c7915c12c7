"""Queries of 0.3 close their last window by the clock, unless they have run under 0.4."""
# SPDX-License-Identifier: Apache-2.0
#
# "clocks.py --write LEATD_03 LEATD_04" has written the two samples.
import contextlib
import sys
import unittest
import unittest.mock

from lib import batch
from lib import case
from lib import command
from lib import leatd
from lib.upgrade import make
from lib.upgrade import views

DIRECT, PASSED = "f0a057f6-clocks-stopped", "1ba827e1-clocks-stopped"
WAIT_S = 120 * case.SLOWER  # no partition is idle for 30 seconds after a restart
COUNT = "SELECT count(*) AS n FROM TUMBLE(orders, ts, INTERVAL '5' SECOND) GROUP BY window_start"
ADVICE = "on_idle = 'advance' or 'wait'"


def feed(server, number):
    with server.kafka("kate") as client:
        data = batch.build([(None, views.order(number).encode(), ())], views.START_MS)
        assert client.produce("orders", 0, data)[0] == 0
    case.eventually_equal(
        lambda: server.sql("SELECT min(records_in), max(lag), min(state) FROM sys.queries"),
        [[number + 1, 0, "running"]], WAIT_S, 0.05)


def write(old, newer):
    with contextlib.closing(views.Server()) as server:
        with unittest.mock.patch.object(leatd, "BINARY", old):
            server.start().leat("topic", "create", "orders", "payments", "alerts", "-p", "1")
        for name in "orders", "payments":
            server.sql(f"CREATE SOURCE {name} (id INTEGER, ts INTEGER, WATERMARK FOR ts AS ts - 0)")
        server.sql(f"CREATE MATERIALIZED VIEW counts AS {COUNT}")
        server.sql(f"CREATE MATERIALIZED VIEW divided WITH (parallelism = 2) AS {COUNT}")
        server.sql("CREATE SINK unpaid INTO alerts AS SELECT o.id FROM orders o WHERE NOT EXISTS "
                   "(SELECT 1 FROM payments p WHERE p.id = o.id "
                   "AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '3' SECOND)")
        feed(server, 0)
        assert server.stop() == 0
        make.pack(server, make.FOLDER / f"{DIRECT}.tar.xz")
        with unittest.mock.patch.object(leatd, "BINARY", newer):
            server.start().sql(f"CREATE MATERIALIZED VIEW newer AS {COUNT}")
        feed(server, 1)
        assert server.stop() == 0
        make.pack(server, make.FOLDER / f"{PASSED}.tar.xz")


class ClocksTest(unittest.TestCase):
    def opened(self, name):
        server = self.enterContext(contextlib.closing(views.Server()))
        make.unpack(server, name)
        return server.start()

    def assert_becomes(self, server, wanted):
        """Compares each query's number of results, and whether it names the remedy."""
        case.eventually_equal(
            lambda: {name: (count, ADVICE in (reason or "")) for name, count, reason in
                     server.sql("SELECT name, records_out, reason FROM sys.queries")},
            wanted, WAIT_S, 0.5)

    def test_the_last_window_and_the_last_alert(self):
        """One test has both samples, so that they wait at the same time."""
        passed = self.opened(PASSED)
        passed.sql("CREATE OR REPLACE MATERIALIZED VIEW counts WITH (on_idle = 'advance') "
                   f"AS {COUNT}")
        direct = self.opened(DIRECT)
        feed(direct, 1)
        direct.sql(f"CREATE OR REPLACE MATERIALIZED VIEW counts AS {COUNT}")
        direct.restart(kill=True).sql(f"CREATE MATERIALIZED VIEW newer AS {COUNT}")

        self.assert_becomes(direct, {"counts": (1, False), "divided": (1, False),
                                     "unpaid": (2, False), "newer": (0, False)})
        self.assertEqual(direct.sql("SELECT n FROM counts UNION ALL SELECT n FROM divided"),
                         [[2], [2]])
        self.assertNotIn(ADVICE, direct.tail())

        self.assert_becomes(passed, {"counts": (1, False), "divided": (0, True),
                                     "unpaid": (0, True), "newer": (0, False)})
        self.assertRegex(passed.tail(), f"query unpaid: .*{ADVICE}")
        for words in ("query", "why", "unpaid"), ("doctor",):
            done = command.run(passed.address, *words, "--http", f"127.0.0.1:{passed.http_port}",
                               "-Xsecurity.protocol=sasl_plaintext", "-Xsasl.mechanism=PLAIN",
                               "-Xsasl.username=kate", "-Xsasl.password=k")
            self.assertRegex(done.out, f"unpaid.*{ADVICE}")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        write(*sys.argv[2:])
    else:
        unittest.main()
