"""Functions in continuous queries: time zones, dead letters and aggregates."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib.sql_cases import continuous


class FunctionsTest(continuous.ContinuousCase):

    def test_a_view_parses_text_and_rejects_a_bad_time(self):
        self.write("visits", [{"url": "/a/größe?id=7", "at": "29.03.2026 02:30"},
                              {"url": "/b", "at": "30.02.2026 00:00"},
                              {"url": "/c/d", "at": "25.10.2026 02:30"}])
        self.rows(f"""CREATE MATERIALIZED VIEW pages WITH ({continuous.QUICK}) AS
            SELECT split(url, '/') AS parts, regexp_extract(url, '[?&]id=(\\d+)', 1) AS id,
                   right(url, 1) AS last,
                   to_timestamp(at, 'DD.MM.YYYY HH24:MI', 'Europe/Berlin') AS at FROM visits""")
        self.until("pages", records_out=2, dead_letters=1)
        self.assertEqual(self.values("pages"), [
            {"at": "2026-03-29T01:30:00.000000Z", "id": "7", "last": "7",
             "parts": ["", "a", "größe?id=7"]},
            {"at": "2026-10-25T01:30:00.000000Z", "id": None, "last": "d",
             "parts": ["", "c", "d"]}])

    def test_a_window_has_the_new_aggregates(self):
        readings = ((3, 1), (1, 9), (2, 5), (9999, 0))
        self.write("readings", [{"ts": ts, "x": x} for ts, x in readings], partition=0)
        self.rows(f"""CREATE MATERIALIZED VIEW spread WITH ({continuous.QUICK}) AS
            SELECT stddev(x) AS deviation, median(x) AS middle, arg_max(x, ts) AS latest,
                   array_agg(x ORDER BY ts) AS series
            FROM TUMBLE(readings, ts, INTERVAL '10' MILLISECOND) GROUP BY window_start""")
        self.until("spread", records_out=1)
        self.assertEqual(self.values("spread"),
                         [{"deviation": 4.0, "middle": 5.0, "latest": 1, "series": [9, 5, 1]}])


if __name__ == "__main__":
    unittest.main()
