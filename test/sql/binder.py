"""Forms that the binder must treat alike in ad-hoc and continuous queries."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import case
from lib.sql_cases import typed


class BinderTest(typed.TypedCase):
    memory = "256m"

    def results(self, name, select, count):
        return sorted(list(json.loads(record.value()).values())
                      for record in self.view(name, select, records_out=count))

    def test_long_lists_of_constants(self):
        t = self.source(None, {"n": 77}, {"n": "x"}, {"n": 100})
        numbers = ",".join(str(n % 10) for n in range(120000))
        self.assertEqual(self.table(f"SELECT n FROM {t} WHERE n IN ({numbers},77,'x',1)"),
                         [[77], ["x"]])
        rows = ",".join(f"({n % 10},'a',{n % 7},1,2,3)" for n in range(18000))
        self.assertEqual(self.table(f"SELECT count(*), sum(column1) FROM (VALUES {rows})"),
                         [[18000, 81000]])
        numbers = ",".join(str(n) for n in range(-2000, 80))
        for value in ("n::int", "TRY_CAST(n AS decimal(5, 1))"):
            self.assertEqual(self.table(f"SELECT n FROM {t} WHERE n <> 'x' AND {value} "
                                        f"IN ({numbers})"), [[77]])
        rows = ",".join(f"({n})" for n in range(2000))
        self.assertEqual(self.table("SELECT sum(n) FROM (SELECT 0.5::decimal(2, 1) AS n "
                                    f"UNION ALL VALUES {rows})"), [[1999000.5]])

    def test_idioms_of_standard_sql(self):
        a = self.source("(id INT PRIMARY KEY, x INT)", (1, {"x": 10}), (2, {"x": 20}))
        b = self.source("(id INT, y INT)", {"id": 2, "y": 7})
        select = f"SELECT id, x, y, 2 * x::numeric / 16 AS ratio FROM {a} NATURAL JOIN {b}"
        self.assertEqual(self.table(select), [[2, 20, 7, 2.5]])
        self.assertEqual(self.results("natural_pairs", select, 1), [[2, 20, 7, 2.5]])
        self.assertEqual(
            self.table("SELECT max(value) FILTER (WHERE value <> 2) OVER (ORDER BY value "
                       "ROWS 1 PRECEDING) FROM generate_series(1, 3)"), [[1], [1], [3]])
        self.assertEqual(
            self.table("SELECT string_agg(g, ',') OVER (ORDER BY n ROWS 1 PRECEDING) "
                       "FROM (VALUES (1, ''), (2, 'ab'), (3, 'cd'), (4, 'ef')) AS t(n, g)")[2:],
            [["ab,cd"], ["cd,ef"]])
        self.assertEqual(self.table(f"SELECT count(*) FROM {b} p JOIN {b} q ON p.y = q.y AND 1 = 0 "
                                    f"RIGHT JOIN {b} r ON r.y = p.y"), [[1]])
        self.assertEqual(self.table("SELECT " + ", ".join(
            f"hour(TIMESTAMP '2024-06-10 12:00{offset}' AT TIME ZONE 'America/Los_Angeles')"
            for offset in ("", "Z"))), [[19, 5]])
        self.refused(f"SELECT string_agg(id, y::text ORDER BY id) FROM {b}", 400, "a constant")
        self.refused(f"CREATE MATERIALIZED VIEW sets AS SELECT * FROM {b} UNION SELECT * FROM {b}",
                     400, "Name the columns")

    def test_escaped_names_of_members(self):
        t = self.source(None, b'{"gr\\u00f6\\u00dfe": 1, "a\\/b": {"\\u00e4": "\\u00f6"}}')
        select = ("SELECT _value ->> 'größe' AS a, json_extract(_value, '$.größe') AS b, "
                  f"_value -> 'a/b' ->> 'ä' AS c, _value.größe AS d FROM {t}")
        self.assertEqual(self.table(select), [[1, 1, "ö", 1]])
        self.assertEqual(self.results("escaped", select, 1), [[1, 1, "ö", 1]])

    def test_iso_strings_in_the_condition_of_a_join(self):
        a = self.source(None, *({"k": "x", "n": n, "at": f"2024-03-05T1{n}:00:00Z"}
                                for n in range(3)))
        b = self.source(None, (b"x", {"since": "2024-03-05T10:30:00+01:00"}))
        select = (f"SELECT a.n FROM {a} a JOIN LATEST({b}) b ON b._key = a.k AND a.at > b.since + "
                  "INTERVAL '1' HOUR AND b.since < a._timestamp")
        self.assertEqual(self.table(select), [[1], [2]])
        self.assertEqual(self.results("since", select, 2), [[1], [2]])

    def test_a_wrong_alias(self):
        for t in (self.source(None, {"id": 1}), self.source("(id INT)", {"id": 1})):
            for before in ("", "CREATE MATERIALIZED VIEW wrong AS "):
                self.refused(f"{before}SELECT o.id FROM {t} x", 400, "no table or alias o")

    def test_a_topic_with_the_name_of_a_function(self):
        self.put(self.make_topic(name="generate_series"), {"n": 1})
        self.assertEqual(self.table("SELECT n FROM generate_series"), [[1]])
        self.assertEqual(self.table("SELECT count(*) FROM generate_series(1, 3)"), [[3]])
        self.assertEqual(self.results("series", "SELECT n FROM generate_series", 1), [[1]])

    def test_an_unknown_time_zone_in_a_record_is_a_dead_letter(self):
        t = self.source(None, {"ts": 1, "zone": "Mars/Olympus"}, {"ts": 1, "zone": "Asia/Tokyo"})
        self.assertEqual(self.results("zoned", f"SELECT date_format(ts, 'H', zone) FROM {t}", 1),
                         [["9"]])
        self.assertEqual(self.reasons("zoned"), ["sql_error"])

    def test_a_join_with_the_version_at_an_event_time(self):
        prices = self.source(
            "(item TEXT PRIMARY KEY, price INT, ts INT, WATERMARK FOR ts AS ts - 100)",
            *((item.encode(), price and {"item": item, "price": price, "ts": typed.MS + ts})
              for item, price, ts in (("a", 2, -20), ("a", 1, -30), ("b", 7, -25), ("a", 30, -10),
                                      ("b", None, 0))))
        sales = self.source(
            "(n INT, item TEXT, ts INT, WATERMARK FOR ts AS ts - 100)",
            *({"n": n, "item": item, "ts": typed.MS + ts} for n, (item, ts) in enumerate((
                ("a", -31), ("a", -30), ("a", -21), ("a", -20), ("a", -5), ("b", -1), ("b", 0),
                (None, 0), ("a", 500)))))
        join = f"JOIN {prices} FOR SYSTEM_TIME AS OF s.ts AS p ON p.item = s.item AND p.price < 10"
        select = f"SELECT s.n, p.price FROM {sales} s"
        self.assertEqual(self.view("padded", f"{select} LEFT {join}", records_in=14), [])
        self.server.stop()
        self.server.start()
        self.put(prices.strip('"'), (b"c", {"item": "c", "price": 1, "ts": typed.MS + 500}))
        self.assertEqual(self.results("matched", f"{select} {join}", 4),
                         [[1, 1], [2, 1], [3, 2], [5, 7]])
        case.eventually_equal(
            lambda: [row["price"] for row in self.values("padded")],
            [None, 1, 1, 2, None, 7, None, None], 60)
        # Both versions are late, and only the first is newer than the current one of its key.
        self.put(prices.strip('"'), *((b"a", {"item": "a", "price": price, "ts": typed.MS + ts})
                                      for price, ts in ((5, 10), (6, -15))),
                 (b"c", {"item": "c", "price": 1, "ts": typed.MS + 900}))
        self.put(sales.strip('"'), {"n": 9, "item": "c", "ts": typed.MS + 900})
        self.until("matched", records_out=5, dead_letters=0)
        self.assertIn({"n": 8, "price": 5}, self.values("matched"))
        self.refused(f"{select} {join}", 400, "Only a continuous query")
        for wrong, words in ((f"RIGHT {join}", "inner or a left join"),
                             (join.replace("p.item = s.item", "p.price = s.n"), "PRIMARY KEY"),
                             (join.replace("OF s.ts", "OF s.n"), "its WATERMARK"),
                             (f"JOIN {sales} FOR SYSTEM_TIME AS OF s.ts p ON p.n = s.n",
                              "needs a source with a PRIMARY KEY")):
            self.refused(f"CREATE MATERIALIZED VIEW wrong AS {select} {wrong}", 400, words)

    def test_a_column_that_is_the_processing_time(self):
        t = self.source("(k TEXT, v INT, seen AS PROCTIME())", {"k": "x", "v": 1})
        names = self.source(None, (b"x", {"name": "old"}), (b"x", {"name": "new"}))
        self.assertEqual(self.table(f"SELECT name FROM {t} t JOIN {names} FOR SYSTEM_TIME AS OF "
                                    "t.seen n ON n._key = t.k"), [["new"]])
        self.assertIn("over of", self.sql("EXPLAIN CREATE MATERIALIZED VIEW previous AS SELECT "
                                          f"lag(v) OVER (ORDER BY seen) FROM {t}").text)

    def test_a_missing_time_zone_of_the_query_stops_it(self):
        t = self.source(None, {"ts": 1})
        self.rows("CREATE MATERIALIZED VIEW local AS SELECT window_start FROM "
                  f"TUMBLE({t}, ts, INTERVAL '1' DAY, 'Mars/Olympus')")
        error = case.eventually(lambda: self.status("local")["reason"], 60)
        self.assertIn("cannot read a time zone", error)
        self.assertEqual(self.reasons("local"), [])
        self.rows("DROP MATERIALIZED VIEW local")

    def test_a_timestamp_without_a_watermark_is_never_late(self):
        t = self.source("(n INT, at TIMESTAMP)",
                        *({"n": n, "at": typed.MS - n * 3600000} for n in range(3)))
        select = (f"SELECT a.n, b.n AS m FROM {t} a JOIN {t} b ON a.n = b.n AND "
                  "b.at BETWEEN a.at AND a.at + INTERVAL '1' HOUR")
        self.assertEqual(self.results("unordered", select, 3), [[0, 0], [1, 1], [2, 2]])

    def test_an_ordered_view_has_one_partition(self):
        self.rows(f'CREATE MATERIALIZED VIEW sorted AS SELECT _key FROM "{self.make_topic(3)}" '
                  "ORDER BY _timestamp")
        self.assertEqual(self.table("SELECT partitions FROM sys.topics WHERE name = 'sorted'"),
                         [[1]])

    def test_similar_to(self):
        for text, pattern, expected in (
                ("404", "'4[0-9][0-9]'", 1), ("4040", "'4[0-9]{2}'", 0), ("ab", "'a|b'", 0),
                ("a\nb", "'a%'", 1), ("abc", "'(a|x)_+'", 1), ("axb", "'a.b'", 0),
                ("a%", "'a#%' ESCAPE '#'", 1), ("ab", r"'a\_'", 0), ("x", "'[%_]'", 0),
                ("_", "'[[:digit:]_]'", 1), ("$^", "'$^'", 1), ("\\", r"'\' ESCAPE ''", 1)):
            self.assertEqual(self.table(f"SELECT '{text}' SIMILAR TO {pattern} AS a, '{text}' NOT "
                                        f"SIMILAR TO {pattern} AS b"),
                             [[expected, not expected]], pattern)


if __name__ == "__main__":
    unittest.main()
