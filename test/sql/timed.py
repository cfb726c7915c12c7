"""The stages of a chain that use the watermark: when they write, what is late, what they keep."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib.sql_cases import pipelines

SPAN = "b.k = a.k AND b.ts BETWEEN a.ts - 5 AND a.ts + 10"


class TimedTest(pipelines.PipelineCase):
    def declare(self, name, partitions=1, time="INTEGER"):
        self.make_topic(partitions, name=name)
        self.rows(f"CREATE SOURCE {name} (k TEXT, v INTEGER, ts {time}, WATERMARK FOR ts AS ts)")

    def add(self, topic, *times, partition=0, k="a"):
        self.append(topic, partition, [{"k": k, "v": v, "ts": ts} for v, ts in enumerate(times, 1)])

    def late(self, name):
        """Returns the times of the dead letters, all of which must be late records."""
        letters = self.consume(f"{name}.dead")
        self.assertEqual({dict(letter.headers())["Leat-Reason"] for letter in letters}, {b"late"})
        return sorted(json.loads(letter.value())["ts"] for letter in letters)

    def test_over_waits_for_the_watermark_and_orders_ties_by_partition(self):
        self.declare("meter", 2)
        self.view("running", "SELECT ts, _partition AS p, lag(ts) OVER w AS before, count(*) OVER "
                  "(w RANGE 5 PRECEDING) AS near, sum(v) OVER (w ROWS 1 PRECEDING) AS pair "
                  "FROM meter WINDOW w AS (PARTITION BY k ORDER BY ts)", "idle = 'off'")
        self.add("meter", 10, 20, 30, partition=1)
        self.until("running", records_in=3)
        self.add("meter", 10, 15, 20)
        self.assertEqual(self.until("running", watermark=20)["records_out"], 3)
        self.add("meter", 19, 99)
        self.becomes("SELECT ts, p, before, near, pair FROM running", [
            (10, 0, None, 2, 1), (10, 1, 10, 2, 2), (15, 0, 10, 3, 3), (20, 0, 15, 3, 5),
            (20, 1, 20, 3, 5)])
        self.assertEqual(self.late("running"), [19])

    def test_a_running_variance_is_exact(self):
        self.make_topic(name="gauge")
        self.rows("CREATE SOURCE gauge (v REAL, ts INTEGER, WATERMARK FOR ts AS ts)")
        values = (1e20, 0.1, 0.1, 0.1, 1e15, 1e15 + 1, 1e15 + 2, "none", 0)
        self.append("gauge", 0, [{"v": v, "ts": ts} for ts, v in enumerate(values)])
        self.view("noise", "SELECT ts, stddev(v) OVER (ORDER BY ts ROWS 2 PRECEDING) AS s "
                           "FROM gauge EMIT FINAL")
        self.becomes("SELECT ts, s FROM noise WHERE ts % 3 = 0", [(0, None), (3, 0), (6, 1)])
        self.until("noise", dead_letters=1)

    def test_an_immediate_join_equals_hold_and_forgets_its_rows(self):
        for name in ("asks", "offers"):
            self.declare(name)
        select = f"SELECT a.ts, b.ts AS later FROM asks a JOIN offers b ON {SPAN}"
        self.view("held", select, "idle = 'off'")
        self.view("prompt", select + " EMIT IMMEDIATE", "idle = 'off'")
        self.add("asks", 100)
        self.add("offers", 94, 95, 100)
        self.assertEqual(self.until("prompt", records_out=2, records_in=4)["watermark"], 100)
        self.add("offers", 110, 111, 99)
        self.assertEqual(self.until("prompt", records_out=3, records_in=7)["watermark"], 100)
        self.assertEqual(self.until("held", records_in=7)["records_out"], 0)
        self.refused(f"CREATE OR REPLACE MATERIALIZED VIEW held WITH (rebuild = true) AS {select} "
                     "EMIT IMMEDIATE", 400, "lose or repeat")
        sizes = []
        for start in range(1, 5):
            for name in ("asks", "offers"):
                self.add(name, *range(start * 20000, start * 20000 + 20000, 40), k="x" * 200)
            sizes.append(self.until("prompt", records_out=3 + start * 500)["state_size"])
        self.assertLess(sizes[-1], 2 * sizes[0] + 300000, sizes)  # the rows have 1.6 MB
        for name in ("asks", "offers"):
            self.add(name, 10 ** 6, k=name)
        records = {}
        for name in ("held", "prompt"):
            self.until(name, records_out=2003)
            records[name] = sorted((record.timestamp()[1], record.key(), record.value())
                                   for record in self.consume(name))
            self.assertEqual(self.late(name), [99])
        self.assertEqual(records["prompt"], records["held"])

    def test_a_record_is_late_once_and_only_for_its_last_window(self):
        self.declare("slides")
        counts = "SELECT window_end AS z, count(*) AS n FROM {} GROUP BY window_end"
        hops = counts.format("HOP(slides, ts, 10, 30, 1)")
        selects = {"hopped": hops, "doubled": f"{hops} UNION ALL {hops}",
                   "grown": counts.format("CUMULATE(slides, ts, 10, 100)")}
        self.add("slides", 125)
        for name, select in selects.items():
            self.view(name, select)
            self.until(name, watermark=125)
        self.add("slides", 105, 95, 500)
        for name in selects:
            self.until(name, watermark=500)
            self.assertEqual(self.late(name), [95])
        self.becomes("SELECT z, n FROM hopped", [(131, 2), (141, 1), (151, 1)])
        self.becomes("SELECT min(z), max(z), min(n) FROM grown", [(130, 200, 2)])

    def test_sessions_of_microseconds_pass_their_watermark_on(self):
        self.declare("taps", time="TIMESTAMP(6) FORMAT 'micros'")
        self.view("visits", "SELECT window_end AS ts, count(*) AS n FROM SESSION(taps PARTITION BY "
                            "k, ts, 10) GROUP BY k, window_start")
        self.view("busy", "SELECT sum(n) AS n FROM TUMBLE(visits, ts, 100) GROUP BY window_end")
        self.view("gaps", "SELECT n, lag(n) OVER (ORDER BY ts) AS before FROM visits EMIT FINAL")
        self.add("taps", 1, 10001, 20002, 100000)
        self.becomes("SELECT substr(_value ->> 'ts', 18), n FROM visits",
                     [("00.020001Z", 2), ("00.030002Z", 1)])
        self.becomes("SELECT n FROM busy", [(3,)])
        self.becomes("SELECT n, before FROM gaps", [(1, 2), (2, None)])

    def test_over_in_the_order_of_time_reaches_across_windows(self):
        self.declare("rounds")
        self.add("rounds", 1, 2, 11, 99)
        self.view("trend", "SELECT n, lag(n) OVER (ORDER BY ts) AS before FROM (SELECT max(ts) AS "
                  "ts, count(*) AS n FROM TUMBLE(rounds, ts, 10) GROUP BY window_end)")
        self.becomes("SELECT n, before FROM trend", [(1, 2), (2, None)])

    def test_the_clock_closes_nested_windows(self):
        self.declare("beats")
        self.add("beats", 1, 2, 11)
        self.view("peak", "SELECT max(n) AS n FROM TUMBLE((SELECT window_time AS ts, count(*) AS n "
                  "FROM TUMBLE(beats, ts, 10) GROUP BY window_time), ts, 50) GROUP BY window_end",
                  "idle = '50ms', on_idle = 'advance'")
        self.becomes("SELECT n FROM peak", [(2,)])

    def test_over_that_looks_ahead_changes_its_rows(self):
        self.declare("stops")
        answer, = self.rows("CREATE MATERIALIZED VIEW ahead AS SELECT ts, lead(ts) OVER "
                            "(ORDER BY ts) AS next FROM stops")
        self.assertIn("keeps every record", answer["message"])
        self.add("stops", 1, 9, 5)
        self.becomes("SELECT ts, next FROM ahead", [(1, 5), (5, 9), (9, None)])

    def test_a_topic_has_one_time(self):
        self.declare("clocked")
        self.refused("CREATE MATERIALIZED VIEW other AS SELECT count(*) AS n FROM "
                     "CUMULATE(clocked, v, 5, 10) GROUP BY window_end", 400, "one time")
        self.make_topic(name="bare")
        plan = self.rows("EXPLAIN CREATE MATERIALIZED VIEW other AS SELECT a.k FROM bare a JOIN "
                         "bare b ON b.k = a.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' SECOND "
                         "EMIT IMMEDIATE")
        self.assertIn("until the watermark passes their span", str(plan))


if __name__ == "__main__":
    unittest.main()
