"""Types, casts, windows and other forms that the binder translates for SQLite."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import json
import unittest

from lib import batch
from lib import sql

HOUR = 3600000
NEW_YEAR = 1577836800000  # 2020-01-01T00:00:00Z


class DialectTest(sql.SqlCase):
    kafka = "log.retention.ms: -1"  # The records have old timestamps.

    def topic(self, values, time=NEW_YEAR):
        name = self.make_topic(1)
        self.write(name, values, time)
        return f'"{name}"'

    def write(self, name, values, time):
        records = [(None, json.dumps(value).encode(), ()) for value in values]
        with self.raw() as client:
            self.assertEqual(client.produce(name.strip('"'), 0, batch.build(records, time))[0], 0)

    def tuples(self, query, **more):
        answer = self.sql(query, **more)
        self.assertEqual((answer.status, answer.error), (200, None), query)
        return [tuple(row.values()) for row in answer.rows]

    def check(self, table, cases, **more):
        for expression, expected in cases:
            with self.subTest(expression):
                self.assertEqual(self.tuples(f"SELECT {expression} FROM {table}", **more),
                                 [(expected,)])

    def test_casts_and_subscripts(self):
        t = self.topic([{"name": "Ann", "flag": "true", "day": "2024-03-05", "n": 7,
                         "price": 12.345, "list": [5, 6], "o": {"p": {"q": 3}}}])
        self.check(t, (
            ("CAST(name AS STRING)", "Ann"), ("CAST(flag AS BOOLEAN)", True),
            ("CAST(day AS DATE)", "2024-03-05"), ("CAST(n AS DECIMAL(10, 2)) / 2", 3.5),
            ("CAST(price AS DECIMAL(10, 1))", 12.3), ("list[1]", 5), ("list[3]", None),
            ("o.p.q", 3), ("TRY_CAST(name AS INT)", None), ("CAST(name AS INT)", 0),
            ("day::date + 27", "2024-04-01"), ("day::date - DATE '2024-02-28'", 6),
            ("day + INTERVAL '1' DAY > DATE '2024-03-05'", 1),
            ("day::timestamp - INTERVAL '13' MONTH", "2023-02-05T00:00:00.000Z"),
            ("'$' || n::decimal(5, 2)", "$7.00"), ("length(n::decimal(5, 2))", 4),
            ("json_object('p', n::decimal(5, 2), 'd', day::date) || ''",
             '{"p":7.00,"d":"2024-03-05"}'),
            ("0.1::decimal(2, 1) + 0.2 = 0.3", 1), ("iif(0::decimal(3, 1), 1, 2)", 2),
            ("n::decimal(5, 2) IN (SELECT 7)", 1),
            ("(n::decimal(5, 2), 1) = (SELECT 7.0::decimal(3, 1), 1)", 1)))
        for expression, words in (("CAST(name AS NO_SUCH_TYPE)", "There is no type"),
                                  ("name + ' ' + name", "||"), ("DATE '2024-02-30'", "not a date")):
            error = self.sql(f"SELECT {expression} FROM {t}").error
            self.assertIn(words, error["message"])
            self.assertIsNotNone(error["offset"])

    def test_a_substring_of_bytes_follows_postgresql(self):
        self.check(self.topic([{}]), (
            (r"hex(substring('\xc3a4ff'::bytea FROM -1 FOR 3))", "C3"),
            (r"hex(substring('\xc3a4ff'::bytea FROM 2))", "A4FF"),
            (r"hex(substring('\xc3a4ff'::bytea FROM 9))", "")), dialect="postgres")

    def test_a_long_literal_is_exact_as_a_numeric(self):
        self.assertEqual(self.tuples("SELECT mod(-999999999999999999999::numeric, 1000)::text, "
                                     "('0.12345678901234567891'::numeric + 1)::text",
                                     dialect="postgres"), [("-999", "1.12345678901234567891")])

    def test_the_clock(self):
        t = self.topic([{"ts": NEW_YEAR, "iso": "2020-01-01T01:00:00+01:00"}])
        self.check(t, (
            ("_timestamp > CURRENT_TIMESTAMP - INTERVAL '1' HOUR", 0),
            ("ts > now() - INTERVAL '1' HOUR", 0), ("iso < now()", 1), ("iso = _timestamp", 1),
            ("_timestamp < CAST('2024-01-01 00:00:00' AS TIMESTAMP)", 1),
            ("_timestamp >= '2020-01-01T00:00:00.0001Z'", 0),
            ("_timestamp = '2020-01-01'", 1), ("_timestamp", NEW_YEAR),
            ("_timestamp > datetime('now', '-1 hour')", 0), ("_timestamp < CURRENT_DATE", 1),
            ("datetime(_timestamp / 1000, 'unixepoch')", "2020-01-01 00:00:00"),
            ("datetime(_timestamp, '+1 day')", "2020-01-02 00:00:00"),
            ("datetime('now', '+1 hour') > CURRENT_TIMESTAMP", 1),
            ("datetime('now', '-1 hour') > CURRENT_TIMESTAMP", 0),
            ("strftime('%s', '2020-01-01') + 1", NEW_YEAR // 1000 + 1)))
        before = datetime.datetime.now(datetime.UTC).date().isoformat()
        row = self.tuples("SELECT date(CURRENT_TIMESTAMP), CURRENT_DATE")[0]
        after = datetime.datetime.now(datetime.UTC).date().isoformat()
        self.assertLessEqual(set(row), {before, after})

    def test_a_request_names_its_time_zone(self):
        t = self.topic([{}])
        self.check(t, (("_timestamp = '2019-12-31 19:00'", 1), ("_timestamp::date", "2019-12-31"),
                       ("extract(hour FROM _timestamp)", 19),
                       ("datetime(_timestamp) = _timestamp::timestamp", 1),
                       ("datetime(_timestamp) = _timestamp", 1)), time_zone="America/New_York")
        self.assertIn("no time zone", self.sql("SELECT 1", time_zone="Mars").error["message"])

    def test_times_limit_the_scan(self):
        t = self.topic([{"n": n} for n in range(500)])
        self.write(t, [{"n": -1}], NEW_YEAR + 48 * HOUR)
        for bound, more in (("'2020-01-02'", {}), ("DATE '2020-01-03' - INTERVAL '1' DAY", {}),
                            ("'2020-01-02T00:00:00.0001Z'::timestamp", {}),
                            ("date_trunc('day', TIMESTAMP '2020-01-02 05:00')", {}),
                            ("'2020-01-02'", {"time_zone": "Asia/Tokyo"}),
                            (":since", {"params": {"since": "2020-01-02"}})):
            answer = self.sql(f"SELECT n FROM {t} WHERE _timestamp >= {bound}", stats=True, **more)
            self.assertEqual((answer.rows, answer.end["records"]), ([{"n": -1}], 1), bound)

    def test_windows(self):
        t = self.topic([{"k": "a", "ts": ts} for ts in (1, 4, 9, 14, 20)])
        micros = f"(SELECT k, ts::timestamp(6) AS ts FROM {t})"
        for table, expected in (
                (f"TUMBLE({t}, ts, 10, 5)", [(-5, 5, 2), (5, 15, 2), (15, 25, 1)]),
                (f"CUMULATE({t}, ts, 5, 10)",
                 [(0, 5, 2), (0, 10, 3), (10, 15, 1), (10, 20, 1), (20, 25, 1), (20, 30, 1)]),
                (f"HOP({micros}, ts, 10, 20)",
                 [(-10, 10, 3), (0, 20, 4), (10, 30, 2), (20, 40, 1)]),
                (f"SESSION({micros} PARTITION BY k, ts, 5)", [(1, 19, 4), (20, 25, 1)]),
                (f"TUMBLE({t}, ts, INTERVAL '1' DAY, 'Asia/Tokyo')", [(-9 * HOUR, 15 * HOUR, 5)])):
            self.assertEqual(self.tuples("SELECT epoch_ms(window_start), epoch_ms(window_end), "
                                         f"count(*) FROM {table} GROUP BY 1, 2"), expected, table)
        self.assertEqual(self.tuples("SELECT TUMBLE_START(ts, 10), TUMBLE_ROWTIME(ts, 10), "
                                     f"count(*) FROM {t} x WHERE x.ts < 20 "
                                     "GROUP BY TUMBLE(ts, 10)"),
                         [(0, 9, 3), (10, 19, 1)])
        self.assertEqual(self.tuples(f"SELECT SESSION_START(ts, 5), count(*) FROM {t} "
                                     "WHERE ts <> 9 GROUP BY k, SESSION(ts, 5)"),
                         [(1, 2), (14, 1), (20, 1)])
        self.assertEqual(self.tuples(f"SELECT count(*) FROM TUMBLE({t}, ts, 10) "
                                     "WHERE window_start >= '1970-01-01 00:00:00.010'"), [(2,)])

    def test_unnest_and_lateral(self):
        t = self.topic([{"id": 1, "tags": ["a", "b"], "x": 0.1 + 0.2}, {"id": 2, "tags": []}])
        self.assertEqual(self.tuples(f"SELECT id, u.* FROM {t} LEFT JOIN UNNEST(tags) "
                                     "WITH ORDINALITY AS u(tag, n) ON TRUE"),
                         [(1, "a", 1), (1, "b", 2), (2, None, None)])
        self.assertEqual(self.rows(f"SELECT tag FROM {t}, UNNEST(tags) tag WHERE id = 1 LIMIT 1"),
                         [{"tag": "a"}])
        self.assertEqual(self.rows(f"SELECT id, l.* FROM {t} a, LATERAL (SELECT b.x, b.id::decimal"
                                   f"(3, 1) / 2 AS half FROM {t} b WHERE b.id < a.id) l"),
                         [{"id": 2, "x": 0.1 + 0.2, "half": 0.5}])

    def test_ordered_aggregates(self):
        t = self.topic([{"v": v, "k": k} for v, k in (("b", 2), (None, 3), ("a", 1), ("a", None))])
        self.check(t, (("array_agg(v ORDER BY k DESC) || ''", '[null,"b","a","a"]'),
                       ("string_agg(v, '-' ORDER BY k NULLS LAST)", "a-b-a"),
                       ("string_agg(DISTINCT v, '' ORDER BY v DESC)", "ba")))

    def test_types_follow_a_star_that_grows(self):
        t = self.topic([{"old": 1}] + [{"n": 2}] * 200)
        for table in (t, f"SESSION({t}, _timestamp, 5)"):
            row = self.rows(f"SELECT *, 1.5::decimal(3, 2) AS d, _raw_key AS r FROM {table} "
                            "WHERE old = 1")[0]
            self.assertEqual((row["old"], row["d"]), (1, 1.5))

    def test_errors_point_into_the_original_text(self):
        t = self.topic([{"n": 1}])
        for query in (f"SELECT n::date, nothing FROM {t}", f"SELECT n::text, nothing(n) FROM {t}",
                      f"SELECT n::text FROM {t} WHERE n 1 nothing"):
            offset = query.index("1 nothing" if "WHERE" in query else "nothing")
            self.assertEqual(self.sql(query).error["offset"], offset, query)


if __name__ == "__main__":
    unittest.main()
