"""The results that version 0.6 corrects, in ad-hoc queries and in views."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import unittest

from lib.sql_cases.corrected import CorrectedCase

TRIPS = [{"id": 1, "trip": {"began": "2026-01-01T12:00:00+02:00", "ended": "2026-01-01T10:30:00Z",
                            "days": ["2026-01-30", "2026-02-02"]}},
         {"id": 2, "trip": {"began": "2026-01-01T10:01:00Z", "ended": "2026-01-01T10:02:00Z"}},
         {"id": 3, "trip": {"began": 1767261780000, "ended": 1767261781000}}]


class CorrectedTest(CorrectedCase):
    def test_nested_times_compare_and_compute_as_times(self):
        self.fill("trips", "id INT, trip ROW<began TIMESTAMP, ended TIMESTAMP, days ARRAY<DATE>>",
                  TRIPS)
        self.check("id", "trips WHERE trip.ended - trip.began > INTERVAL '10' MINUTE", [1], 3)
        self.check("id", "trips WHERE trip.began < trip.ended", [1, 2, 3], 3)
        self.check("id", "trips WHERE trip.began = '2026-01-01 10:00:00'", [1], 3)
        self.check("trip.days[2] - trip.days[1]", "trips WHERE id = 1", [3], 3)
        self.check("min(trip.began)", "trips", [TRIPS[0]["trip"]["began"]], 3)
        self.check("trip.began", "trips", [each["trip"]["began"] for each in TRIPS], 3)
        self.assertEqual([row[0] for row in self.values(
            "SELECT id, trip.began FROM trips ORDER BY 2 DESC")], [3, 2, 1])

    def test_a_window_reads_times_in_iso_8601(self):
        rows = [{"ts": f"2026-01-01T10:0{n}:00Z", "e": {"at": f"2026-01-01T10:0{n}:00Z"}}
                for n in range(4)]
        self.fill("plain", None, rows)
        self.fill("typed", "e ROW<at TIMESTAMP(3)>, ts AS e.at, WATERMARK FOR ts AS ts", rows)
        for topic in "plain", "typed":
            select = (f"SELECT window_start AS w FROM TUMBLE({topic}, ts, INTERVAL '1' MINUTE) "
                      "WHERE ts < '2026-01-01T10:02:00Z' GROUP BY window_start")
            wanted = [(1767261600000,), (1767261660000,)]
            self.assertEqual(self.values(select), wanted)
            self.assertCountEqual(self.values(f"SELECT w FROM {self.view(select, 4)}"), wanted)
            self.check("ts", topic, [row["ts"] for row in rows], 4, ["sqlite"])

    def test_elements_have_their_declared_types(self):
        self.fill("parts", "a ARRAY<DOUBLE>, n MAP<STRING, BIGINT>, s ARRAY<STRING>",
                  [{"a": [3, 4], "n": {"x": "7", "y": 5.0}, "s": [10, 9]}])
        self.check("a[1] / a[2]", "parts", [0.75], 1)
        self.check("n['x'] / 2 + n['y'] / 2", "parts", [5], 1)
        self.check("s[1]", "parts WHERE s[1] < s[2]", ["10"], 1)
        self.check("e / 2", "parts, UNNEST(a) AS u(e)", [1.5, 2], 1)
        self.check("e", "parts, UNNEST(s) AS u(e)", ["10", "9"], 1)

    def test_a_random_column_has_one_value(self):
        self.fill("ids", "id INT", [{"id": n} for n in range(200)])
        self.assertEqual(self.values("SELECT count(*) FROM ids WHERE random() BETWEEN 0 AND 1",
                                     dialect="postgres"), [(200,)])
        for select in ("SELECT r - r AS x FROM (SELECT rand() AS r FROM ids) s",
                       "WITH s AS (SELECT rand() AS r FROM ids) SELECT r - r AS x FROM s"):
            self.assertEqual(self.values(select), [(0,)] * 200)
            self.assertEqual(self.values(f"SELECT x FROM {self.view(select, 200)}"), [(0,)] * 200)
        self.assertEqual(self.values(
            "WITH s AS (SELECT id, random() AS r FROM ids) SELECT count(*) FROM s a JOIN s b "
            "ON a.id = b.id AND a.r = b.r", dialect="postgres"), [(200,)])

    def test_json_sorts_by_value_in_the_dialect_postgres(self):
        sizes = [True, 10, "b", -1.5, None, 2**53 + 1, 9, 2**53]
        self.fill("sized", "id INT, doc JSON", [{"id": n, "doc": {"size": size}}
                                                for n, size in enumerate(sizes)])
        self.assertEqual(self.values("SELECT id FROM sized ORDER BY doc -> 'size'",
                                     dialect="postgres"), [(n,) for n in (4, 2, 3, 6, 1, 7, 5, 0)])
        self.check("id", "sized WHERE doc -> 'size' BETWEEN '9.0' AND '11'", [1, 6], 8,
                   ["postgres"])

    def test_timestamptz_has_microseconds_unless_it_is_stored_without(self):
        row = [{"t": "2026-01-01T10:00:00.123456Z"}]
        self.fill("fine", "t timestamptz", row, dialect="postgres")
        self.fill("coarse", "t timestamptz", row, dialect="sqlite")
        self.values("CREATE OR REPLACE SOURCE coarse (t timestamptz)", dialect="postgres")
        self.assertEqual(self.values("SELECT epoch_us(f.t) % 1000, epoch_us(c.t) % 1000 "
                                     "FROM fine f, coarse c"), [(456, 0)])

    def test_narrow_casts_and_wrong_patterns_are_refused(self):
        self.fill("wide", "n BIGINT", [{"n": 40000}])
        self.assertIn("int2", self.sql("SELECT n::int2 FROM wide", dialect="postgres").text)
        self.assertEqual(self.values("SELECT n::int4, TRY_CAST(n AS smallint) FROM wide",
                                     dialect="postgres"), [(40000, None)])
        for call in "date_format(_timestamp, 'zzz')", "to_timestamp(_value, 'zzz')":
            self.assertIn("not a supported pattern",
                          self.sql(f"CREATE MATERIALIZED VIEW no AS SELECT {call} FROM wide").text)

    def test_doubtful_results_have_a_note(self):
        schema = {"type": "struct", "fields": [{"field": "amount", "type": "int32"}]}
        self.fill("renamed", "total INT", [{"schema": schema, "payload": {"amount": 1}}])
        for query, words in (("SELECT total FROM renamed", "schema has no column total"),
                             ("SELECT count(*) FROM LATEST(renamed)", "has no key"),
                             ("SELECT sum(1) / count(*) FROM renamed", "drops the fraction")):
            self.assertIn(words, self.sql(query, stats=True, dialect="postgres").end["note"])
        for select in "total", "sum(total) AS s", "median(total) AS m":
            name = self.view(f"SELECT {select} FROM renamed", 1)
            (reason,), = self.values(f"SELECT reason FROM sys.queries WHERE name = '{name}'")
            self.assertIn("has no column total", reason)
        client = http.client.HTTPConnection("127.0.0.1", self.http_port)
        self.addCleanup(client.close)
        body = json.dumps({"sql": "SELECT total FROM renamed", "format": "csv"})
        client.request("POST", "/api/v1/sql", body, {"TE": "trailers", "Connection": "close"})
        with client.getresponse() as response:
            self.assertIn(b'\r\n0\r\nLeat-Note: "Offset 0 ', response.fp.read())


if __name__ == "__main__":
    unittest.main()
