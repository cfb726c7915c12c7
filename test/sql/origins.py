"""The planner knows where a column comes from: for watermarks, for *, and for joins of windows."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib.sql_cases import continuous

COUNTS = ("(SELECT window_start, window_end, count(*) AS n FROM TUMBLE(ticks, ts, 10) "
          "GROUP BY 1, 2)")


class OriginsTest(continuous.ContinuousCase):
    def declare(self, name):
        self.make_topic(name=name)
        self.rows(f"CREATE SOURCE {name} (k TEXT, ts INTEGER, WATERMARK FOR ts AS ts - 60000)")

    def test_a_view_passes_its_watermark_on(self):
        self.declare("events")
        selects = [
            "SELECT * FROM events WHERE ts >= 0",
            "SELECT k AS _key, * FROM events",
            "SELECT *, 1 AS one FROM events",
            "SELECT at AS ts FROM (SELECT ts AS at FROM events)",
            "SELECT ts FROM events UNION ALL SELECT ts FROM events",
            "SELECT ts FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY _offset) AS n "
            "FROM events) WHERE n = 1",
            "SELECT max(ts) AS ts FROM TUMBLE(events, ts, 10) GROUP BY window_start",
            "SELECT length(k) AS ts FROM events",
        ]
        for i, select in enumerate(selects):
            self.rows(f"CREATE MATERIALIZED VIEW first{i} AS {select}")

        def given():
            return ["that of its view" in self.rows(
                "EXPLAIN CREATE MATERIALIZED VIEW second AS SELECT count(*) AS n "
                f"FROM TUMBLE(first{i}, ts, 10) GROUP BY window_start")[1]["plan"]
                for i in range(len(selects))]

        self.assertEqual(given(), [True] * (len(selects) - 1) + [False])

    def test_a_watermark_passes_through_several_views(self):
        self.declare("clicks")
        for name, select in (("copy1", "SELECT * FROM clicks"), ("copy2", "SELECT * FROM copy1"),
                             ("once", "SELECT ts AS at FROM (SELECT *, row_number() OVER "
                              "(PARTITION BY k ORDER BY _offset) AS n FROM copy2) WHERE n = 1"),
                             ("twice", "SELECT at FROM once UNION ALL SELECT at FROM once")):
            self.rows(f"CREATE MATERIALIZED VIEW {name} AS {select}")
        self.assertIn("that of its view", self.rows(
            "EXPLAIN CREATE MATERIALIZED VIEW last AS SELECT count(*) AS n "
            "FROM TUMBLE(twice, at, 10) GROUP BY window_start")[1]["plan"])

    def test_a_union_names_its_time_by_position(self):
        self.declare("taps")
        self.assertEqual(self.rows(
            'EXPLAIN CREATE MATERIALIZED VIEW united AS SELECT count(*) AS n FROM TUMBLE((SELECT '
            'ts AS w FROM taps UNION ALL SELECT ts FROM taps), w, 10) GROUP BY window_start'
        )[-1]["plan"], "output: final records")

    def test_a_star_needs_known_fields(self):
        self.make_topic(name="empty")
        create = "CREATE MATERIALIZED VIEW more AS SELECT *, total * 2 AS twice FROM empty"
        self.refused(create, 400, "fields of * are not known")
        self.rows("CREATE MATERIALIZED VIEW copied AS SELECT * FROM empty")
        self.rows("CREATE MATERIALIZED VIEW named AS SELECT total FROM (SELECT * FROM empty)")
        self.rows("CREATE SOURCE empty (shop TEXT, total INTEGER)")
        self.rows(create)
        self.write("empty", [{"shop": "oslo", "total": 5}])
        self.until("more", records_out=1)
        self.assertEqual(self.values("more"), [{"shop": "oslo", "total": 5, "twice": 10}])

    def test_a_rank_with_a_named_window(self):
        self.declare("laps")
        self.write("laps", [{"k": "ab"[ts % 2], "ts": 9 - ts} for ts in range(6)])
        self.rows("CREATE MATERIALIZED VIEW best AS SELECT k, ts FROM (SELECT k, ts, row_number() "
                  "OVER (w ORDER BY ts) AS n FROM laps WINDOW w AS (PARTITION BY k)) WHERE n = 1")
        self.until("best", records_in=6)
        self.assertCountEqual(self.rows("SELECT k, ts FROM best"),
                              [{"k": "a", "ts": 5}, {"k": "b", "ts": 4}])

    def test_a_query_that_relates_different_windows_is_a_chain(self):
        self.declare("ticks")
        explain = "EXPLAIN CREATE MATERIALIZED VIEW related AS SELECT "
        for select in (
                f"c.n FROM {COUNTS} c JOIN {COUNTS} p ON p.window_end = c.window_start",
                f"c.n FROM {COUNTS} c JOIN {COUNTS} p ON p.n = c.n",
                f"n FROM {COUNTS} WHERE n NOT IN (SELECT n FROM {COUNTS})",
                f"lag(n) OVER (ORDER BY window_start) AS before FROM {COUNTS}"):
            self.assertEqual(self.rows(explain + select)[0]["plan"], "operator: chain")
        for select in (
                f"c.n FROM {COUNTS} c JOIN {COUNTS} p ON p.window_end = c.window_end",
                f"c.n FROM {COUNTS} c JOIN {COUNTS} p USING (window_start)",
                f"n FROM {COUNTS} WHERE (n, window_end) IN (SELECT n, window_end FROM {COUNTS})",
                f"n FROM {COUNTS} c WHERE EXISTS "
                f"(SELECT 1 FROM {COUNTS} p WHERE p.window_start = c.window_start)"):
            self.assertEqual(self.rows(explain + select)[0]["plan"], "operator: hold")


if __name__ == "__main__":
    unittest.main()
